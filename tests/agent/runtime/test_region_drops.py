"""Agents drop the traffic of regions on purpose, as a firewall would: a way to test partitions."""

from __future__ import annotations

import os
import time

from msgspec.structs import replace

from gossipswarm_agent.core.wire.frames import Frame, Inbound
from gossipswarm_agent.core.wire.messages import Digest, Join, MemberRecord, encode
from gossipswarm_agent.runtime.drops import CONFIGURED, DropList, InboundFilter
from support.agent.agents import config_of, drop_regions, meet, put, running, seed_of, swarm
from support.agent.loopback import Peer
from support.waiting import until

REGIONS = {"here-1": "here", "there-1": "there", "third-1": "third"}


def digest(sender: str, *, hop: int = 1, source: int = 1) -> Inbound:
    return Inbound(Frame(encode(Digest(sender, 1, 2))), hop, 0, ("127.0.0.1", source), b"", 0)


def test_the_filter_refuses_dropped_regions() -> None:
    inbound = InboundFilter(frozenset({"there"}), REGIONS.get)
    assert inbound.refuses(digest("there-1"))
    assert not inbound.refuses(digest("third-1"))
    assert not inbound.refuses(digest("stranger-1"))
    assert not inbound.refuses(replace(digest("x"), frame=Frame(b"\x92\x01\x05")))
    record = MemberRecord("new", "there", "127.0.0.1", 1, "", 1, 0)
    assert inbound.refuses(replace(digest("new"), frame=Frame(encode(Join("new", record)))))


def test_the_filter_accepts_frames_relayed_by_a_third_region() -> None:
    inbound = InboundFilter(frozenset({"there"}), REGIONS.get)
    assert inbound.refuses(digest("there-1", hop=2, source=7)), "the relay is not known yet"
    inbound.refuses(digest("third-1", source=7))
    assert not inbound.refuses(digest("there-1", hop=2, source=7))
    inbound.refuses(digest("there-1", source=8))
    assert inbound.refuses(digest("third-1", hop=2, source=8)), "the relay is cut off"


async def test_nothing_is_sent_to_a_dropped_region(one: Peer, other: Peer) -> None:
    one.transport.region_of_address = {other.address: "there"}.get
    large = b"\x91" + os.urandom(5000)
    one.send(other, large)
    await until(lambda: len(other.inbound) == 1)
    one.transport.set_drops(DropList(outbound=frozenset({"there"})))
    await until(lambda: other.transport.streams_open == 0)
    one.send(other, b"\x91small")
    one.send(other, large)
    assert one.dropped == {"region": 2}
    one.transport.set_drops(DropList())
    one.send(other, b"\x91after")
    await until(lambda: len(other.inbound) == 2)
    assert other.bodies[1] == b"\x91after"


async def test_streams_from_a_dropped_region_are_closed(one: Peer, other: Peer) -> None:
    other.transport.region_of_address = {one.address: "there"}.get
    large = b"\x91" + os.urandom(5000)
    one.send(other, large)
    await until(lambda: len(other.inbound) == 1)
    other.transport.set_drops(DropList(inbound=frozenset({"there"})))
    await until(lambda: one.transport.streams_open == 0)
    one.send(other, large)
    await until(lambda: other.dropped.get("region"))
    assert len(other.inbound) == 1


async def test_drop_lists_expire(one: Peer) -> None:
    now = time.time_ns() // 1_000_000
    one.transport.set_drops(DropList(frozenset({"x"}), frozenset({"x"}), now + 50))
    assert one.transport.drops.inbound == {"x"}
    await until(lambda: one.transport.drops == DropList())
    one.transport.set_drops(DropList(frozenset({"x"}), frozenset({"x"}), now - 1))
    assert one.transport.drops == DropList()


async def test_a_third_region_relays_between_two_that_are_cut() -> None:
    async with swarm(["us-east", "us-west", "eu-central"]) as (east, west, central):
        drop_regions(east, "us-west")
        drop_regions(west, "us-east")
        await until(lambda: not central.node.regions.linked("us-east", "us-west"))
        await until(lambda: not east.node.regions.linked("us-east", "us-west"))
        assert len(east.node.regions.groups()) == 1
        await east.write(put("by.way", "of the third"))
        await until(lambda: west.read("by.way") is not None)


async def test_streams_to_a_silent_region_are_closed() -> None:
    async with swarm(["us-east", "us-west"]) as (east, west):
        await east.write(put("app.blob", os.urandom(80_000).hex()))
        await until(lambda: west.read("app.blob") is not None)
        assert east.transport.streams_open > 0
        # This leaves east's own connection alone, like a firewall that drops without a word.
        west.transport.set_drops(DropList(outbound=frozenset({"us-east"})))
        await until(lambda: not east.node.regions.linked("us-east", "us-west"))
        await until(lambda: east.transport.streams_open == 0)


async def test_agents_started_in_a_partition_stay_apart() -> None:
    async with running(config_of("a", "us-east")) as agent:
        apart = config_of(
            "b", "us-west", seeds=[seed_of(agent)], drops=DropList.configured(["us-east"])
        )
        async with running(apart) as other:
            assert (agent.transport.drops.by, other.transport.drops.by) == (None, CONFIGURED)
            assert not agent.transport.drops
            assert other.transport.drops.inbound == {"us-east"}
            await until(lambda: other.transport.counters.dropped.get("region", 0) > 3)
            assert not agent.node.membership.live()
            assert not other.node.membership.live()
            other.transport.set_drops(DropList())
            await meet([agent, other])
