"""Draining an agent stops its writes and waits until others hold everything."""

from __future__ import annotations

import asyncio
from typing import Any

import msgspec
import pytest

from gossipswarm_agent.api import types
from gossipswarm_agent.runtime import departure
from support.agent.agents import drop_regions
from support.agent.served import Served, served
from support.waiting import SECONDS, until

HOME = ("us-east", "us-east", "us-east")
PATIENT = {"probe_interval": 60_000, "suspicion_timeout": 600_000}


async def drain(agent: Served, **order: Any) -> types.Drained:
    answer = await agent.ask("POST", "/v1/admin/drain", order)
    assert answer.status == 200, answer
    return msgspec.json.decode(answer.body, type=types.Drained)


async def takes_writes(agent: Served) -> bool:
    answer = await agent.ask("PUT", "/v1/state/probe", 1)
    if answer.status == 200:
        return True
    assert (answer.status, answer.reason) == (503, "leaving")
    assert answer.headers["Retry-After"] == "1"
    return False


async def test_drained_agents_refuse_writes_until_the_hold_ends(tmp_path):
    async with served(*HOME, data_dir=tmp_path) as agents:
        one = agents[0]
        sent = {"value": {"a": 1}, "headers": {"X-Request-Id": "one"}}
        written = await one.ask("PUT", "/v1/state/app", **sent)
        drained = await drain(one, hold="1h")
        assert drained.holders == ["agent-1", "agent-2"]
        assert [each.agent.read("app").value for each in agents] == [{"a": 1}] * 3
        assert not await takes_writes(one)
        assert await takes_writes(agents[1])
        refused = await one.ask("GET", "/readyz")
        assert refused.status == 503
        assert "about to leave" in refused.document["detail"]
        assert (await one.ask("GET", "/v1/state/app")).status == 200
        again = await one.ask("PUT", "/v1/state/app", **sent)
        assert (again.status, again.document) == (200, written.document), "a repeated write is done"

        shorter = await drain(one, hold="200ms")
        assert shorter.holders == ["agent-1", "agent-2"]
        assert shorter.until < drained.until
        await until(lambda: takes_writes(one))
        assert (await one.ask("GET", "/readyz")).status == 200

        await drain(one, hold="1h")
        ended = await drain(one, hold="0")
        assert (ended.holders, ended.until) == ([], None)
        assert await takes_writes(one)


async def test_holders_have_every_acknowledged_write(tmp_path):
    async with served(*HOME, data_dir=tmp_path) as agents:
        going, *others = agents
        writes = [going.ask("PUT", f"/v1/state/k{number}", number) for number in range(50)]
        answers, drained = await asyncio.gather(
            asyncio.gather(*writes), drain(going, copies=2, hold="1m")
        )
        acknowledged = [n for n, answer in enumerate(answers) if answer.status == 200]
        assert {answer.status for answer in answers} <= {200, 503}
        for other in others:
            assert other.agent.config.name in drained.holders
            assert [other.agent.read(f"k{n}").value for n in acknowledged] == acknowledged


async def test_leaving_agents_do_not_count_as_holders():
    async with served(*HOME) as agents:
        assert (await drain(agents[0], leaving=["agent-1"])).holders == ["agent-2"]
        order = {"leaving": ["agent-1", "agent-2"], "hold": "1m"}
        answer = await agents[0].ask("POST", "/v1/admin/drain", order)
        assert (answer.status, answer.reason) == (504, "not-drained")
        assert answer.document["holders"] == []
        assert "no other agent in reach" in answer.document["detail"]


async def test_a_failed_drain_names_those_who_confirmed():
    # A dead agent would not be waited for: nobody is declared dead here.
    async with served("us-east", "us-west", "us-west", settings=PATIENT) as agents:
        drop_regions(agents[2].agent, "us-east", "us-west")

        async def holders() -> list[str]:
            order = {"timeout": "300ms", "copies": 2, "hold": "1m"}
            answer = await agents[0].ask("POST", "/v1/admin/drain", order)
            assert (answer.status, answer.reason) == (504, "not-drained")
            return answer.document["holders"]

        assert await until(holders) == ["agent-1"]
        assert not await takes_writes(agents[0]), "whoever asked will ask again"


async def test_lone_agents_leave_at_once(agent, monkeypatch):
    monkeypatch.setattr(departure, "LEAVE_SECONDS", 3600.0)
    answer = await agent.ask("POST", "/v1/admin/drain", {"hold": "1m"})
    assert (answer.status, answer.reason) == (504, "not-drained")
    async with asyncio.timeout(SECONDS):
        await agent.agent.departure.leave()
    assert not await takes_writes(agent)
    await drain(agent, hold="0")
    assert not await takes_writes(agent), "leaving cannot be undone"


async def test_leaving_gives_up_on_silent_peers(pair, monkeypatch):
    monkeypatch.setattr(departure, "LEAVE_SECONDS", 0.1)
    east, west = pair
    drop_regions(west.agent, "us-east")
    async with asyncio.timeout(SECONDS):
        await east.agent.departure.leave()
    assert not await takes_writes(east)


@pytest.mark.parametrize(
    ("order", "field"),
    [({"copies": 0}, "copies"), ({"timeout": "soon"}, "timeout"), ({"leaving": "a"}, "leaving")],
)
async def test_invalid_orders_are_refused(agent, order, field):
    answer = await agent.ask("POST", "/v1/admin/drain", order)
    assert (answer.status, answer.document["field"]) == (422, field)
    assert await takes_writes(agent)
