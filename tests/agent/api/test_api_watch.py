"""Changes as Server-Sent Events."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

from gossipswarm_agent.api import limits, watch
from gossipswarm_agent.api import server as api_server
from gossipswarm_agent.core.results import Change, Current, Reset
from support.agent.served import Served
from support.waiting import SECONDS, until


class Event(NamedTuple):
    name: str
    id: str
    data: Any


class Stream:
    """A watch as its client sees it."""

    def __init__(self, content: Any) -> None:
        self._content = content
        self.last_id = ""

    async def next(self) -> Event:
        """The next event; heartbeats only move the id."""
        name, data = "", None
        async with asyncio.timeout(SECONDS):
            while True:
                line = (await self._content.readline()).decode()
                assert line, "the stream ended"
                field, _, value = line.rstrip("\n").partition(": ")
                if field == "id":
                    self.last_id = value
                elif field == "event":
                    name = value
                elif field == "data":
                    data = json.loads(value)
                elif line == "\n" and data is not None:
                    return Event(name, self.last_id, data)

    async def heartbeat(self) -> str:
        """The id to resume from that the next heartbeat tells."""
        async with asyncio.timeout(SECONDS):
            while not (await self._content.readline()).startswith(b": alive"):
                pass
            return (await self._content.readline()).decode().removeprefix("id: ").rstrip()

    async def end(self) -> None:
        """Returns when the stream has ended."""
        async with asyncio.timeout(SECONDS):
            await self._content.read()


@asynccontextmanager
async def watching(agent: Served, path: str, since: str = "") -> AsyncIterator[Stream]:
    headers = {"Last-Event-ID": since} if since else {}
    async with agent.session.get(f"{agent.url}{path}", headers=headers) as response:
        assert response.status == 200, await response.text()
        assert response.headers["Content-Type"] == "text/event-stream"
        assert response.headers["Cache-Control"] == "no-store"
        yield Stream(response.content)


async def test_changes_below_the_key_are_streamed(agent):
    async with watching(agent, "/v1/state/app?watch") as stream:
        await agent.ask("PUT", "/v1/state/application", 1)
        await agent.ask("PUT", "/v1/state/app.ttl", 7200)
        event = await stream.next()
        assert event.name == "change"
        assert (event.data["key"], event.data["value"]) == ("app.ttl", 7200)
        assert (event.data["deleted"], event.data["version"]) == (False, 1)
        assert event.data["origin"] == "agent-0"
        assert event.data["last_updated"].endswith("Z")
        await agent.ask("DELETE", "/v1/state/app")
        event = await stream.next()
        assert (event.data["key"], event.data["deleted"]) == ("app.ttl", True)


async def test_changes_of_other_agents_are_streamed(pair):
    async with watching(pair[1], "/v1/state?watch") as stream:
        await pair[0].ask("PUT", "/v1/state/a", 1)
        event = await stream.next()
        assert (event.data["key"], event.data["origin"]) == ("a", "agent-0")


async def test_watches_resume_after_the_last_event(agent):
    async with watching(agent, "/v1/state?watch") as stream:
        start = await stream.heartbeat()
        await agent.ask("PUT", "/v1/state/a", 1)
        seen = (await stream.next()).id
    await agent.ask("PUT", "/v1/state/b", 2)
    await agent.ask("PUT", "/v1/state/c", 3)
    async with watching(agent, "/v1/state?watch", since=seen) as stream:
        assert [(await stream.next()).data["key"] for _ in "bc"] == ["b", "c"]
    async with watching(agent, f"/v1/state?watch&since={start}") as stream:
        assert (await stream.next()).data["key"] == "a"


async def test_heartbeats_move_the_id_to_resume_from(agent, monkeypatch):
    monkeypatch.setattr(watch, "HEARTBEAT_SECONDS", 0.05)
    async with watching(agent, "/v1/state/quiet?watch") as stream:
        before = await stream.heartbeat()
        await agent.ask("PUT", "/v1/state/elsewhere", 1)
        while await stream.heartbeat() == before:
            pass
    async with watching(agent, "/v1/state/elsewhere?watch", since=before) as stream:
        assert (await stream.next()).data["key"] == "elsewhere"


async def test_stalled_clients_are_dropped_and_can_resume(agent, monkeypatch):
    monkeypatch.setattr(watch, "STALLED_SECONDS", 0.1)
    reader, writer = await agent.connect(limit=1024)
    writer.write(b"GET /v1/state?watch HTTP/1.1\r\nHost: localhost\r\n\r\n")
    async with asyncio.timeout(SECONDS):
        await reader.readuntil(b"\r\n\r\n")
    # From here on nothing is read, until the buffers on the way are full.
    for number in range(250):
        await agent.ask("PUT", f"/v1/state/k{number}", "x" * 50_000)
    await until(lambda: len(agent.agent.watchers) == 0)
    monkeypatch.setattr(watch, "STALLED_SECONDS", 3600.0)
    async with asyncio.timeout(SECONDS):
        received = await reader.read()
    writer.close()

    whole = received[: received.rfind(b"\n\n")]  # the last event may be cut off
    last = re.findall(rb"^id: (.*)$", whole, re.MULTILINE)[-1].decode()
    seen = set(re.findall(rb'"key":"(k\d+)"', whole))
    assert len(seen) < 250
    async with watching(agent, "/v1/state?watch", since=last) as stream:
        while len(seen) < 250:
            event = await stream.next()
            assert event.name == "change"
            seen.add(event.data["key"].encode())


async def test_streams_end_when_the_server_closes(agent, monkeypatch):
    monkeypatch.setattr(api_server, "CLOSE_SECONDS", 3600.0)
    async with watching(agent, "/v1/state?watch") as stream:
        await stream.heartbeat()
        async with asyncio.timeout(SECONDS):
            await agent.server.close()
        await stream.end()


async def test_watchers_end_with_their_client(agent):
    async with watching(agent, "/v1/state?watch") as stream:
        await stream.heartbeat()
        assert len(agent.agent.watchers) == 1
    await until(lambda: len(agent.agent.watchers) == 0)


def test_events_are_encoded_in_one_block():
    change = Change("s-1", "a", {"x": "line\nbreak"}, False, 1, 1_700_000_000_123, "agent-0")

    assert watch.encode_event(change) == (
        b"id: s-1\nevent: change\n"
        b'data: {"key":"a","value":{"x":"line\\nbreak"},"deleted":false,"version":1,'
        b'"last_updated":"2023-11-14T22:13:20.123Z","origin":"agent-0"}\n\n'
    )
    assert watch.encode_event(Reset("s-2")) == b"id: s-2\nevent: reset\ndata: {}\n\n"
    assert watch.encode_event(Current("s-3")) == b"id: s-3\nevent: current\ndata: {}\n\n"
    assert limits.HEARTBEAT_SECONDS == 15.0
