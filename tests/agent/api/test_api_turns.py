"""Callers who ask for much take turns: probes and others are answered in between."""

from __future__ import annotations

import asyncio
import threading
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Any
from unittest.mock import DEFAULT, Mock

import pytest

from gossipswarm_agent.api import discovery, state, watch
from gossipswarm_agent.core.store.resolution import Policies
from gossipswarm_agent.edge import feed, frames
from gossipswarm_agent.runtime.turns import Turns
from support.agent.agents import put
from support.agent.served import Served
from support.waiting import SECONDS, until

CALLERS = 40
LEAVES = 4000


@asynccontextmanager
async def callers(agent: Served, path: str) -> AsyncIterator[None]:
    """So many who ask for this again and again."""

    async def ask() -> None:
        while True:
            async with agent.session.get(agent.url + path) as response:
                await response.read()

    tasks = [asyncio.create_task(ask()) for _ in range(CALLERS)]
    try:
        yield
    finally:
        for task in tasks:
            task.cancel()
        await asyncio.wait(tasks)


@pytest.mark.parametrize(
    ("path", "place", "work", "share"),
    [
        ("/v1/state/app?watch&since=x", watch, "encode_event", 300),
        ("/v1/state/app?keys&limit=10000", state, "_list_keys", 1),
        ("/v1/state/ap", state, "_not_found", 1),
        ("/openapi.json", discovery.web, "Response", 1),
        ("/ui/main.js", discovery.web, "FileResponse", 1),
    ],
    ids=["watches that begin again", "long lists", "unknown keys", "documents", "files"],
)
async def test_probes_do_not_wait_for_all_callers(
    agent: Served, monkeypatch: pytest.MonkeyPatch, path: str, place: Any, work: str, share: int
) -> None:
    monkeypatch.setattr(agent.agent.turns, "round_seconds", 0.0)
    counted = Mock(wraps=getattr(place, work))
    monkeypatch.setattr(place, work, counted)
    await agent.agent.write(put("app", {f"k{number}": number for number in range(LEAVES)}))
    async with callers(agent, path), asyncio.timeout(SECONDS):
        await until(lambda: counted.call_count > share * CALLERS)
        before = counted.call_count
        assert (await agent.ask("GET", "/healthz")).status == 200
        assert counted.call_count - before < share * CALLERS


async def test_probes_do_not_wait_for_edges_of_many_prefixes(
    agent: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each set of prefixes has its own frames, and whoever may read chooses them."""
    monkeypatch.setattr(agent.agent.turns, "round_seconds", 0.0)
    counted = Mock(wraps=feed._pieces)
    monkeypatch.setattr(feed, "_pieces", counted)
    async with AsyncExitStack() as stack:
        for number in range(CALLERS):
            following = agent.session.ws_connect(f"{agent.url}/v1/replica?swarm=tests&version=1")
            edge = await stack.enter_async_context(following)
            hello = frames.Hello(f"edge-{number}", "us-east", ["app", f"other-{number}"], {})
            await edge.send_bytes(frames.encode(hello))
        known = agent.agent.edges
        assert known is not None
        await until(lambda: sum(edge.vector is None for edge in known) == CALLERS)
        before = counted.call_count
        begun = asyncio.Event()  # all may be sent between two polls
        counted.side_effect = lambda *_: begun.set() or DEFAULT
        await agent.agent.write(put("app", 1))
        await begun.wait()
        assert (await agent.ask("GET", "/healthz")).status == 200
        assert counted.call_count - before < CALLERS
        await until(lambda: counted.call_count - before == CALLERS)


async def test_long_questions_are_answered_one_at_a_time(agent: Served) -> None:
    async with agent.agent.turns.long():
        asked = asyncio.create_task(agent.ask("GET", "/v1/conflicts"))
        for _ in range(5):
            assert (await agent.ask("GET", "/healthz")).status == 200
        assert not asked.done()
    assert (await asked).status == 200


async def test_gossip_goes_on_while_much_is_read(
    agent: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    await agent.agent.write(put("a", {f"k{number}": number for number in range(200)}))
    begun, others_had_their_turn = threading.Event(), threading.Event()
    value = Policies.value

    def slow(policies: Policies, rows: Any) -> Any:
        begun.set()
        assert others_had_their_turn.wait(10)
        return value(policies, rows)

    monkeypatch.setattr(Policies, "value", slow)
    for path in ("/v1/state/a", "/v1/history/a"):
        begun.clear()
        others_had_their_turn.clear()
        reading = asyncio.create_task(agent.ask("GET", path))
        await until(begun.is_set)
        assert (await agent.ask("GET", "/healthz")).status == 200
        others_had_their_turn.set()
        assert (await reading).status == 200


async def test_full_round_is_followed_by_its_pause() -> None:
    turns, begun = Turns(round_seconds=0.0, pause=0.05), time.monotonic()
    await turns.begin()
    await turns.begin()
    assert time.monotonic() - begun > 0.04
