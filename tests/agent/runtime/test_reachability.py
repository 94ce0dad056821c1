"""Probes tell whether an agent reaches another, by new connections and by those in use."""

from __future__ import annotations

import asyncio

from gossipswarm_agent.runtime import reaching
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.drops import DropList
from support.agent.agents import config_of, running, swarm
from support.agent.loopback import HOST, peers
from support.ports import free_port
from support.waiting import until


async def ways(source: Agent, target: Agent) -> dict[str, bool]:
    flows = await source.reaching.probe((HOST, target.node.identity.port))
    assert all((flow.rtt_ms is not None) == flow.open for flow in flows if flow.kind == "udp")
    return {f"{flow.age} {flow.kind}": flow.open for flow in flows}


async def test_probes_try_new_and_existing_connections(monkeypatch) -> None:
    monkeypatch.setattr(reaching, "PROBE_SECONDS", 60.0)  # a busy machine answers late
    async with peers(3) as (one, other, third):
        one.send(other, b"\x91" + b"x" * 5000)
        await until(lambda: other.inbound)
        probe = one.reaching.probe
        probed = [other, third, other, third]  # at once: they take turns
        for flows in await asyncio.gather(*(probe(peer.address) for peer in probed)):
            assert {(f.kind, f.age) for f in flows if f.open} >= {
                ("udp", "fresh"),
                ("tcp", "fresh"),
                ("udp", "live"),
            }
        assert [f.open for f in await probe(other.address) if f.age == "live"] == [True, True]
        one.transport.reset_peers()
        assert [f.open for f in await probe(other.address) if f.age == "live"] == [True, False]
        assert len(other.inbound) == 1, "the core sees no probe"


async def test_probes_respect_drop_lists() -> None:
    async with swarm(["us-east", "us-west"]) as (east, west):
        for agent, drops in [
            (east, DropList(outbound=frozenset({"us-west"}))),
            (west, DropList(inbound=frozenset({"us-east"}))),
        ]:
            agent.transport.set_drops(drops)
            assert not any((await ways(east, west)).values())
            agent.transport.set_drops(DropList())
            await until(lambda: can_reach(east, west))


async def test_unknown_agents_are_dropped_by_the_region_they_claim() -> None:
    async with running(config_of("a")) as east, running(config_of("b", "us-west")) as west:
        west.transport.set_drops(DropList(inbound=frozenset({"us-east"})))
        assert not any((await ways(east, west)).values())
        await until(lambda: can_reach(west, east))


async def can_reach(source: Agent, target: Agent) -> bool:
    return (await ways(source, target))["fresh tcp"]


async def test_other_swarms_and_closed_ports_do_not_answer() -> None:
    async with peers(1) as (one,), peers(1, swarm="other") as (other,):
        for address in (other.address, (HOST, free_port())):
            assert not any(f.open for f in await one.reaching.probe(address))
