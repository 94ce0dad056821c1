"""Edges fail over between agents, and agents bear whatever edges do."""

from __future__ import annotations

import asyncio
import time
from unittest.mock import AsyncMock, Mock

import aiohttp
import pytest

from gossipswarm_agent.edge import attended, frames, hub, upstream, writes
from gossipswarm_agent.runtime.config import Tokens
from support.agent.edges import ServedEdge, api_of, edge_of
from support.agent.served import Served, one_agent, served
from support.waiting import until


def followed_first(agents: list[Served], edge: ServedEdge) -> list[Served]:
    return sorted(agents, key=lambda agent: agent.agent.config.name != edge.follows)


async def test_failover_fetches_only_what_is_missing():
    async with served("us-east", "us-east") as agents:
        for number in range(20):
            await agents[0].ask("PUT", f"/v1/state/k{number}", number)
        await until(lambda: all(agents[1].agent.read(f"k{number}") for number in range(20)))
        async with edge_of(*agents) as edge:
            lost, other = followed_first(agents, edge)
            rows = edge.edge.replica.rows
            await lost.server.close()
            await until(lambda: edge.follows == other.agent.config.name)
            await other.ask("PUT", "/v1/state/late", 1)
            await edge.has("late", 1)
            assert edge.edge.replica.rows == rows + 1
            assert edge.edge.upstream.failovers == 1


def silence_agent(agent: Served, monkeypatch: pytest.MonkeyPatch) -> None:
    """Let it say nothing more to its edges, as if it hung."""
    for said in ("_beat", "_round"):
        monkeypatch.setattr(agent.agent.edges, said, AsyncMock())


async def test_successor_takes_over_from_a_silent_agent(monkeypatch: pytest.MonkeyPatch):
    async with served("us-east", "us-east") as agents, edge_of(*agents) as edge:
        silent, other = followed_first(agents, edge)
        silence_agent(silent, monkeypatch)
        await until(lambda: other.agent.edges)
        assert edge.follows == silent.agent.config.name
        [waiting] = other.agent.edges

        monkeypatch.setattr(upstream, "LOST_TICKS", 1)
        await until(lambda: edge.follows == other.agent.config.name)

        assert list(other.agent.edges) == [waiting], "the connection was there before"
        await other.ask("PUT", "/v1/state/k", 1)
        await edge.has("k", 1)


async def test_successor_is_dropped_when_the_agent_speaks_again(monkeypatch: pytest.MonkeyPatch):
    async with served("us-east", "us-east") as agents, edge_of(*agents) as edge:
        slow, other = followed_first(agents, edge)
        with monkeypatch.context() as silenced:
            silence_agent(slow, silenced)
            await until(lambda: other.agent.edges)
        await until(lambda: not other.agent.edges)
        assert edge.follows == slow.agent.config.name
        assert edge.edge.upstream.failovers == 0


async def test_edge_that_was_suspended_keeps_its_agent(edge, monkeypatch):
    monkeypatch.setattr(upstream, "LOST_TICKS", 4)
    for _ in range(3):
        time.sleep(1.0)  # noqa: ASYNC251 - nothing runs meanwhile, as after SIGSTOP
        await asyncio.sleep(frames.BEAT_SECONDS)
    assert edge.edge.upstream.failovers == 0, "what the agent said meanwhile was read first"


async def test_leaving_agent_is_followed_until_another_is_found():
    async with served("us-east", "us-east") as agents, edge_of(*agents) as edge:
        leaving, other = followed_first(agents, edge)
        seen = set()
        draining = asyncio.ensure_future(
            leaving.ask("POST", "/v1/admin/drain", {"timeout": "60s", "hold": "60s"})
        )

        def turned() -> bool:
            seen.add(edge.follows)
            return edge.follows == other.agent.config.name

        await until(turned)
        assert None not in seen
        assert (await draining).status == 200
        assert (await edge.ask("PUT", "/v1/state/k", 1)).status == 200


async def test_write_goes_to_another_agent_if_the_first_is_leaving(
    monkeypatch: pytest.MonkeyPatch,
):
    monkeypatch.setattr(writes, "FAILOVER_SECONDS", 60.0)
    async with served("us-east", "us-east") as agents, edge_of(*agents) as edge:
        leaving, other = followed_first(agents, edge)
        leaving.agent.node.holders.leaving = True
        written = await edge.ask("PUT", "/v1/state/k", 1)
        assert written.status == 200
        assert written.document["agent"] == other.agent.config.name


async def test_edge_returns_to_its_own_region(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(upstream, "AWAY_SECONDS", 0.1)
    async with served("us-east", "us-west") as [home, away]:
        seeds = [api_of(home, "us-east"), api_of(away, "us-west")]
        async with edge_of(upstream=seeds) as edge:
            assert edge.follows == "agent-0"
            home.agent.node.holders.leaving = True  # it says that it is leaving
            await until(lambda: edge.follows == "agent-1")
            home.agent.node.holders.leaving = False
            await until(lambda: edge.follows == "agent-0")


async def test_edges_change_agents_now_and_then_to_spread_load(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(upstream, "STAY_SECONDS", 0.05)
    async with served("us-east", "us-east") as agents:
        async with edge_of(*agents) as edge:
            for _ in range(2):
                _, other = followed_first(agents, edge)
                await until(lambda other=other: edge.follows == other.agent.config.name)
        async with edge_of(agents[0]) as edge:
            finder = edge.edge.upstream._finder
            looks = Mock(wraps=finder.order)
            monkeypatch.setattr(finder, "order", looks)
            await until(lambda: looks.call_count > 2)
            assert edge.edge.upstream.failovers == 0, "there is no other agent"


# --- what an agent bears --------------------------------------------------------------------------


def hello(**others: object) -> bytes:
    given = {"name": "raw", "region": "us-east", "prefixes": None, "seen": {}, **others}
    return frames.encode(frames.Hello(**given))


async def test_edge_that_stops_reading_is_dropped(agent, edge, monkeypatch):
    monkeypatch.setattr(attended, "STALLED_SECONDS", 3.0)
    reader, writer = await agent.connect(limit=1024)
    writer.transport.get_extra_info("socket").setsockopt(1, 8, 4096)  # SO_RCVBUF
    writer.write(
        b"GET /v1/replica?swarm=tests HTTP/1.1\r\nHost: 127.0.0.1\r\nConnection: Upgrade\r\n"
        b"Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\n"
        b"Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n"
    )
    said = hello()
    writer.write(bytes([0x82, 0x80 | len(said), 0, 0, 0, 0]) + said)
    await reader.readuntil(b"\r\n\r\n")
    writer.transport.pause_reading()
    await until(lambda: len(agent.agent.edges) == 2)

    for number in range(40):  # more than the buffers of a connection hold
        await agent.ask("PUT", f"/v1/state/big{number}", "x" * 200_000)
    await until(lambda: agent.agent.edges.dropped == 1)

    await edge.has("big39", "x" * 200_000)
    assert [each.name for each in agent.agent.edges] == ["edge"]
    writer.close()


async def test_agent_says_why_it_refuses_an_edge():
    tokens = Tokens(read="reader", write="writer")
    async with one_agent(tokens=tokens) as agent:
        path = "/v1/replica?swarm=tests&version=1"
        reader = {"Authorization": "Bearer reader"}
        assert (await agent.ask("GET", path)).status == 401
        assert (await agent.ask("GET", path, headers=reader)).reason == "no-websocket"
        other = await agent.ask("GET", "/v1/replica?swarm=x", headers=reader)
        assert (other.status, other.reason) == (409, "another-swarm")
        newer = await agent.ask("GET", "/v1/replica?swarm=tests&version=9", headers=reader)
        assert newer.reason == "another-version"
        agent.agent.node.holders.leaving = True
        leaving = await agent.ask("GET", path, headers=reader)
        assert (leaving.status, leaving.reason) == (503, "no-edges")


async def test_invalid_or_silent_edges_are_dropped(agent, edge, monkeypatch):
    async def say(message: bytes) -> None:
        """Say this, and listen until the agent closes the connection."""
        url = f"{agent.url}/v1/replica?swarm=tests&version=1"
        async with asyncio.timeout(180), agent.session.ws_connect(url) as socket:
            await socket.send_bytes(message)
            while (await socket.receive()).type is aiohttp.WSMsgType.BINARY:
                pass

    for said in (b"", b"\xc1", b"\x90", frames.encode(frames.Taken(1)), hello(name="x" * 300)):
        await say(said)
    await agent.ask("PUT", "/v1/state/k", 1)
    await edge.has("k", 1)
    monkeypatch.setattr(hub, "SILENT_SECONDS", 0.5)
    await say(hello())


async def test_full_agent_sends_edges_elsewhere(monkeypatch: pytest.MonkeyPatch):
    monkeypatch.setattr(hub, "EDGES_LIMIT", 1)
    async with (
        served("us-east", "us-east") as agents,
        edge_of(*agents) as one,
        edge_of(*agents, name="two") as two,
    ):
        assert {one.follows, two.follows} == {"agent-0", "agent-1"}
