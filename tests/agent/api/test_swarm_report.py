"""One agent reports the whole swarm: what gossip told it, and what members say when it asks them."""

from __future__ import annotations

import asyncio
from typing import Any

import msgspec
import pytest

from gossipswarm_agent.api import types
from gossipswarm_agent.runtime import inquiry
from gossipswarm_agent.runtime.drops import DropList
from support.agent.agents import new_key
from support.agent.served import Served, served
from support.waiting import until

REGIONS = ("us-east", "us-east", "us-west")


async def report(agent: Served) -> types.SwarmReport:
    """The report, which must be exactly what its type says."""
    found = await agent.ask("GET", "/v1/swarm")
    assert found.status == 200, found.body
    return msgspec.json.decode(found.body, type=types.SwarmReport)


async def settled(agent: Served) -> types.SwarmReport:
    """The report once everybody has everything."""

    async def whole() -> Any:
        found = await report(agent)
        return found if found.convergence.converged else None

    return await until(whole)


@pytest.fixture(autouse=True)
def fresh(monkeypatch: pytest.MonkeyPatch) -> None:
    """Every report asks anew."""
    monkeypatch.setattr(inquiry, "FRESH_SECONDS", 0.0)


async def test_any_agent_reports_all_members():
    key = bytes(range(32))
    async with served(*REGIONS, keys=[key]) as agents:
        agents[1].agent.keys.install(new_key())  # so that members differ in their keys
        await agents[0].ask("PATCH", "/v1/config", {"fanout": 4})
        await until(lambda: len({a.agent.node.state.state_hash for a in agents}) == 1)
        for agent in agents:
            found = await settled(agent)
            assert (found.agent, found.swarm) == (agent.agent.config.name, "tests")
            assert found.config.settings.fanout == 4
            assert (found.convergence.agents, found.convergence.caught_up) == (3, 3)
            assert [(each.name, each.region) for each in found.members] == [
                (f"agent-{number}", region) for number, region in enumerate(REGIONS)
            ]
            for member, about in zip(found.members, agents, strict=True):
                said = member.report
                assert said.ready
                assert said.members_alive == 3
                assert said.keys == about.agent.keys.ids()
                assert said.state_hash == f"{about.agent.node.state.state_hash:016x}"


async def test_silent_members_cost_a_bounded_time_and_keep_their_last_word(monkeypatch):
    monkeypatch.setattr(inquiry, "PATIENCE_SECONDS", 0.2)
    async with served(*REGIONS) as agents:
        await settled(agents[0])
        agents[1].agent.transport.datagrams.answer = lambda _: None
        before = (await report(agents[0])).members[1].report.age_ms
        assert (await report(agents[0])).members[1].report.age_ms >= before + 200


async def test_a_member_that_never_answered_is_not_caught_up(monkeypatch):
    monkeypatch.setattr(inquiry, "PATIENCE_SECONDS", 0.2)
    async with served(*REGIONS) as agents:
        agents[1].agent.transport.datagrams.answer = lambda _: None
        found = await report(agents[0])
        assert (found.members[1].report, found.members[1].why_not) == (None, "it does not answer")
        assert not found.convergence.converged


async def test_members_beyond_a_cut_are_not_waited_for():
    async with served(*REGIONS) as agents:
        east = agents[0]
        await settled(east)
        for agent in agents[:2]:
            agent.agent.transport.set_drops(
                DropList(frozenset({"us-west"}), frozenset({"us-west"}), by="a test")
            )

        async def cut() -> Any:
            found = await report(east)
            return found if found.partition.status == "partitioned" else None

        found = await until(cut)
        assert found.partition.groups == [["us-east"], ["us-west"]]
        assert [member.why_not for member in found.members] == [
            None,
            None,
            "its region is cut off from here",
        ]
        assert found.members[1].report.cut_by == "a test"
        for agent in agents[:2]:
            agent.agent.transport.set_drops(DropList())
        await settled(east)


async def test_answers_are_shared_for_a_moment(monkeypatch):
    monkeypatch.setattr(inquiry, "FRESH_SECONDS", 600.0)
    async with served(*REGIONS) as agents:
        first = await report(agents[0])
        second = await report(agents[0])
        assert second.members[1].report.age_ms > first.members[1].report.age_ms


async def test_writes_on_their_way_leave_nobody_behind():
    async with served(*REGIONS) as agents:
        await settled(agents[0])
        writing = True

        async def write() -> None:
            number = 0
            while writing:
                number += 1
                await agents[number % 3].ask("PUT", f"/v1/state/k{number % 5}", number)

        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(write())
            for _ in range(20):
                found = await report(agents[0])
                assert [member.why_not for member in found.members] == [None] * 3
            writing = False
