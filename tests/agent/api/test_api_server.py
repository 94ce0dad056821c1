"""Listeners and connections of the API, and how both end."""

from __future__ import annotations

import asyncio
import base64
import logging
import tracemalloc
from contextlib import suppress

import aiohttp
import pytest

from gossipswarm_agent.api import call, connections
from gossipswarm_agent.api import server as api_server
from gossipswarm_agent.api.server import Server, serve
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.edge import hub
from gossipswarm_agent.edge.frames import Hello, encode
from gossipswarm_agent.runtime.ports import bind_api
from support.agent.agents import drop_regions, put
from support.agent.served import Served, one_agent
from support.waiting import SECONDS, until


async def test_closing_waits_for_running_requests(pair, monkeypatch):
    monkeypatch.setattr(api_server, "CLOSE_SECONDS", 3600.0)
    agent, _ = pair
    drop_regions(agent.agent, "us-west")
    path = "/v1/state/a?wait=converged&threshold=1&timeout=500ms"
    waiting = asyncio.create_task(agent.ask("PUT", path, 1))
    await until(lambda: agent.agent.read("a") is not None)
    async with asyncio.timeout(
        SECONDS
    ):  # idle connections, like that of the first request, delay nothing
        await agent.server.close()
    assert (await waiting).reason == "not-converged"

    with pytest.raises(aiohttp.ClientConnectorError):
        await agent.ask("GET", "/healthz")
    await agent.server.close()  # once more does no harm


async def is_answered(agent: Served, path: str) -> int:
    """Status of a new connection's request; 0 if it was closed without an answer."""
    head = f"GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
    answer = await agent.raw(head.encode())
    return int(answer.split()[1]) if answer else 0


async def test_silent_connections_give_way_to_probes(agent, monkeypatch):
    monkeypatch.setattr(connections, "MAX_CONNECTIONS", 8)
    silent = [await agent.connect() for _ in range(20)]
    assert await is_answered(agent, "/healthz") == 200
    for reader, writer in silent[:12]:
        assert await reader.read() == b""
        writer.close()
    for _, writer in silent:
        writer.close()


async def test_the_most_crowded_address_gives_way_first(agent, monkeypatch):
    monkeypatch.setattr(connections, "MAX_CONNECTIONS", 8)
    reader, writer = await agent.connect(local_addr=("127.0.0.2", 0))
    many = [(await agent.connect())[1] for _ in range(20)]
    writer.write(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
    for each in (writer, *many):
        each.close()


async def test_probes_and_writes_get_through_where_all_reads_are_taken(agent, monkeypatch):
    kept = connections.KEPT_FOR_PROBES + connections.KEPT_FOR_WRITES
    monkeypatch.setattr(connections, "MAX_CONNECTIONS", kept + 2)
    watches = [await agent.connect() for _ in range(2)]
    for reader, writer in watches:
        writer.write(b"GET /v1/state?watch HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
    assert await is_answered(agent, "/v1/agent") == 503
    assert await is_answered(agent, "/healthz") == 200
    assert (await agent.ask("PUT", "/v1/state/a", 1)).status == 200
    for _, writer in watches:
        writer.close()
    await until(lambda: answers(agent, "/v1/agent"))


async def answers(agent: Served, path: str) -> bool:
    return await is_answered(agent, path) == 200


@pytest.mark.parametrize("begun", [b"", b"GET /healthz HTTP/1.1\r\nHost:"])
async def test_late_heads_end_the_connection(monkeypatch, begun):
    monkeypatch.setattr(connections, "HEAD_SECONDS", 0.1)
    async with one_agent() as agent:
        assert await agent.raw(begun) == b""


async def test_idle_connections_are_kept_between_requests(monkeypatch):
    monkeypatch.setattr(connections, "HEAD_SECONDS", 0.1)
    request = b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n"
    async with one_agent() as agent:
        reader, writer = await agent.connect()
        for _ in range(2):
            writer.write(request)
            assert (await reader.readuntil(b"}\n")).startswith(b"HTTP/1.1 200 OK")
            assert await agent.raw(b"") == b"", "one that began later has ended"
        writer.write(request[:1])
        assert await reader.read() == b""
        writer.close()


async def test_long_heads_end_the_connection(agent):
    head = b"GET /healthz HTTP/1.1\r\n" + b"".join(
        b"A%d: %b\r\n" % (n, b"x" * 8000) for n in range(20)
    )
    with suppress(ConnectionError):
        assert await agent.raw(head) == b""


async def test_callers_who_take_no_answer_are_disconnected(monkeypatch):
    monkeypatch.setattr(api_server, "STALLED_SECONDS", 0.1)
    async with one_agent() as agent:
        await agent.agent.write(put("a", "x" * 1_000_000))
        _, writer = await agent.connect(limit=1024)
        writer.write(b"GET /v1/state/a HTTP/1.1\r\nHost: localhost\r\n\r\n" * 30)
        await until(lambda: len(agent.server.connections) == 1)
        await until(lambda: len(agent.server.connections) == 0)
        writer.close()


async def test_callers_who_hold_much_give_way(agent, monkeypatch):
    monkeypatch.setattr(connections, "HELD_BYTES", 1 << 20)
    for number in range(16):
        await agent.agent.write(put(f"a.{number}", "x" * 1_000_000))
    slow = []
    for _ in range(3):
        reader, writer = await agent.connect(limit=1024)
        writer.write(b"GET /v1/state/a HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert await reader.readline() == b"HTTP/1.1 200 OK\r\n"
        slow.append(writer)
    await until(lambda: len(agent.server.connections) == 1)
    assert len((await agent.ask("GET", "/v1/state/a")).body) > 16_000_000
    for writer in slow:
        writer.close()


async def test_messages_that_never_end_are_limited_over_all_connections(agent, monkeypatch):
    monkeypatch.setattr(connections, "HELD_BYTES", 45_000)
    monkeypatch.setattr(hub, "SILENT_SECONDS", 3600.0)
    upgrade = (
        b"GET /v1/replica?swarm=tests&version=1 HTTP/1.1\r\nHost: localhost\r\nConnection: Upgrade\r\n"
        b"Upgrade: websocket\r\nSec-WebSocket-Version: 13\r\nSec-WebSocket-Key: %b\r\n\r\n"
    ) % base64.b64encode(bytes(16))
    hello = encode(Hello("edge", "us-east", [], {}))
    frame = b"\x82" + bytes((0x80 | len(hello),)) + bytes(4) + hello
    begun = b"\x82\xff" + (3 << 20).to_bytes(8, "big") + bytes(4) + bytes(30_000)
    edges = [await agent.connect() for _ in range(2)]
    for reader, writer in edges:
        writer.write(upgrade)
        assert b" 101 " in await reader.readuntil(b"\r\n\r\n")
    (oldest, first), (_, second) = edges
    first.write(frame + begun)
    await until(lambda: len(agent.agent.edges or ()) == 1)
    await until(lambda: sum(each.held_bytes for each in agent.server.connections) > 30_000)
    second.write(frame + begun)
    with suppress(ConnectionError):
        async with asyncio.timeout(SECONDS):
            while await oldest.read(1 << 16):
                pass
    await until(lambda: len(agent.server.connections) == 1)
    first.close()
    second.close()


async def test_bodies_that_never_end_are_limited_over_all_connections(agent, monkeypatch):
    monkeypatch.setattr(connections, "HELD_BYTES", 1_000_000)
    head = b"PUT /v1/sets/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 4000000\r\n\r\n"
    senders = [await agent.connect() for _ in range(3)]
    for _, writer in senders:
        writer.write(head + bytes(600_000))
    for reader, writer in senders:
        if writer is senders[-1][1]:
            assert (await agent.ask("PUT", "/v1/sets/a", {"a": "x" * 900_000})).status == 200
        with suppress(ConnectionError):
            assert await reader.read() == b""
        writer.close()


async def test_incomplete_requests_time_out(monkeypatch):
    monkeypatch.setattr(call, "BODY_SECONDS", 0.2)
    monkeypatch.setattr(api_server, "LINGER_SECONDS", 0.1)
    head = b"PUT /v1/state/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 10\r\n\r\n"
    async with one_agent() as agent:
        answer = await agent.raw(head + b"[1")
    assert answer.startswith(b"HTTP/1.1 408 ")
    assert b'"reason":"request-timeout"' in answer


async def test_bugs_are_logged_and_answered_with_a_problem(agent, monkeypatch, caplog):
    monkeypatch.setattr(State, "read", lambda *_: 1 / 0)
    answer = await agent.ask("GET", "/v1/state/a")
    assert (answer.status, answer.reason) == (500, "internal-error")
    assert "ZeroDivisionError" in caplog.text
    assert "ZeroDivisionError" not in answer.body.decode()
    assert (await agent.ask("GET", "/healthz")).status == 200


async def test_requests_are_not_logged(agent, caplog):
    with caplog.at_level(logging.DEBUG):
        caplog.clear()
        await agent.ask("GET", "/healthz")
    assert [record for record in caplog.records if record.name.startswith("aiohttp")] == []


async def test_pipelined_requests_are_answered_in_order(agent):
    requests = [
        f"GET {path} HTTP/1.1\r\nHost: localhost\r\n" for path in ("/v1/agent", "/v1/config")
    ]
    last = "GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n"
    answer = await agent.raw("\r\n".join([*requests, last]).encode())
    assert answer.count(b"HTTP/1.1 200 OK") == 3
    assert answer.index(b'"incarnation"') < answer.index(b'"settings"') < answer.index(b'"ok"')


async def test_additional_listeners_take_little_memory(agent):
    async def listener() -> Server:
        return await serve(agent.agent, bind_api("127.0.0.1"))

    servers = [await listener()]
    tracemalloc.start()
    try:
        before, _ = tracemalloc.get_traced_memory()
        servers += [await listener() for _ in range(100)]
        after, _ = tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()
        for server in servers:
            await server.close()
    assert (after - before) / 100 < 10 << 10
