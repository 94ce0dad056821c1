"""Real agents on loopback with their HTTP API."""

from __future__ import annotations

import asyncio
import json
import socket
from collections.abc import AsyncIterator, Mapping, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any, NamedTuple

import aiohttp

from gossipswarm_agent.api.server import Server, serve
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.config import Tokens
from gossipswarm_agent.runtime.drops import DropList
from gossipswarm_agent.runtime.ports import bind_api
from support.agent.agents import drop_regions, swarm
from support.agent.loopback import HOST
from support.waiting import SECONDS, until

JSON = "application/json"


class Answer(NamedTuple):
    """An answer read whole."""

    status: int
    headers: Mapping[str, str]
    body: bytes

    @property
    def document(self) -> Any:
        assert self.body.endswith(b"\n"), "a terminal would show its prompt behind the answer"
        return json.loads(self.body)

    @property
    def reason(self) -> str:
        """The reason of a problem document, which this must be."""
        assert self.headers["Content-Type"].startswith("application/problem+json"), self
        document = self.document
        assert document["status"] == self.status
        assert document["type"] == f"urn:gossipswarm:problem:{document['reason']}"
        assert document["title"]
        assert document["detail"]
        return str(document["reason"])


class Served:
    """One agent, its API and a session to ask it with."""

    def __init__(self, agent: Agent, server: Server, session: aiohttp.ClientSession) -> None:
        self.agent = agent
        self.server = server
        self.session = session
        self.url = f"http://{server.address}"

    async def ask(
        self,
        method: str,
        path: str,
        value: Any = None,
        *,
        body: Any = None,
        headers: Mapping[str, str] | None = None,
    ) -> Answer:
        """Send ``value`` as JSON, or ``body`` as it is."""
        sent = {"Content-Type": JSON} if value is not None else {}
        data = json.dumps(value).encode() if value is not None else body
        async with self.session.request(
            method,
            f"{self.url}{path}",
            data=data,
            headers={**sent, **(headers or {})},
            skip_auto_headers=["Content-Type"],
            timeout=aiohttp.ClientTimeout(total=SECONDS),
        ) as response:
            return Answer(response.status, response.headers, await response.read())

    async def get(self, key: str) -> Any:
        """The value at a key, which must exist."""
        return (await self.ask("GET", f"/v1/state/{key}")).document["value"]

    async def put(self, key: str, value: Any) -> Any:
        """The answer to a write, which must succeed."""
        answer = await self.ask("PUT", f"/v1/state/{key}", value)
        assert answer.status == 200, answer
        return answer.document

    async def connect(self, **options: Any) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """A connection that says nothing by itself."""
        host, _, port = self.server.address.rpartition(":")
        return await asyncio.open_connection(host, int(port), **options)

    async def raw(self, request: bytes) -> bytes:
        """Everything that comes back for these bytes until the agent closes the connection."""
        reader, writer = await self.connect()
        try:
            writer.write(request)
            async with asyncio.timeout(SECONDS):
                return await reader.read()
        finally:
            writer.close()


@asynccontextmanager
async def served(
    *regions: str,
    listening: Sequence[socket.socket] = (),
    data_dir: Path | None = None,
    tokens: Tokens | None = None,
    **others: Any,
) -> AsyncIterator[list[Served]]:
    """One agent in each of these regions, all of which know each other; one agent by default. ``listening``: for their APIs."""
    regions = regions or ("us-east",)
    listening = listening or [bind_api(HOST) for _ in regions]
    ports = [each.getsockname()[1] for each in listening]
    options = {
        "swarm": "tests",
        "keys": None,
        "declared": {f"agent-{number}": region for number, region in enumerate(regions)},
        **others,
    }
    async with (
        aiohttp.ClientSession() as session,
        swarm(regions, data_dir, ports, **options) as agents,
        AsyncExitStack() as stack,
    ):
        found = []
        for agent, bound in zip(agents, listening, strict=True):
            server = await serve(agent, bound, tokens=tokens)
            stack.push_async_callback(server.close)
            found.append(Served(agent, server, session))
        yield found


@asynccontextmanager
async def one_agent(**options: Any) -> AsyncIterator[Served]:
    """A single agent that is alone by declaration."""
    async with served(**options) as [agent]:
        yield agent


async def agree(pair: list[Served]) -> None:
    """Wait until both agents hold the same."""
    one, other = (each.agent.node.state for each in pair)
    await until(lambda: one.state_hash == other.state_hash)


@asynccontextmanager
async def cut(pair: list[Served]) -> AsyncIterator[None]:
    """Neither of two agents, in us-east and us-west, hears the other within; afterwards they agree."""
    east, west = pair
    drop_regions(east.agent, "us-west")
    drop_regions(west.agent, "us-east")
    yield
    for agent in pair:
        agent.agent.transport.set_drops(DropList())
    await agree(pair)
