"""What only an agent can answer: passed to the one that the edge follows, and its answer passed back.

A request is given up when the agent is lost. What was sent to it may stand then, or may not, and is not tried elsewhere: only
the caller knows whether to write again what others may have changed meanwhile.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Coroutine
from contextlib import AbstractAsyncContextManager, suppress
from typing import Any, Final, TypeVar

import aiohttp
import msgspec
from aiohttp import StreamReader, hdrs, web
from yarl import URL

from gossipswarm_agent.api.call import Call
from gossipswarm_agent.api.problems import Problem
from gossipswarm_agent.edge.edge import Edge
from gossipswarm_agent.edge.finding import Connection
from gossipswarm_agent.runtime.config import ConfigError
from gossipswarm_agent.runtime.tasks import end

T = TypeVar("T")

FAILOVER_SECONDS: Final = 1.5
"""How long a request waits for the next agent after one was lost."""
OWN_SECONDS: Final = 1.0
"""How long the answer to a write waits for the write to arrive here, so that its writer can read it."""
_LAST_BYTES: Final = 4096
"""Of the acknowledgements of a batch, to find the last write in."""
_PASSED: Final = (
    hdrs.CONTENT_TYPE, hdrs.IF_MATCH, hdrs.IF_NONE_MATCH, "X-Request-Id", hdrs.ACCEPT,
)  # fmt: skip
_RETURNED: Final = (
    hdrs.CONTENT_TYPE,
    hdrs.ETAG,
    hdrs.RETRY_AFTER,
    "X-Request-Id",
    hdrs.CACHE_CONTROL,
)
_ELSEWHERE: Final = re.compile(rb'"reason":"(leaving|stopped)"')
_DOT: Final = re.compile(rb'"dot":"((?:[^"\\]|\\.)*):([0-9]+)"')


class Forwarder:
    """Passes requests of one edge on."""

    def __init__(self, edge: Edge) -> None:
        self._edge = edge

    async def forward(self, call: Call, body: bytes | None = None) -> web.Response:
        """Have the agent answer. Raises Problem 503 without one, or where it was lost before it answered."""
        connection = await self._connection()
        response = await self._unless_lost(connection, self._ask(call, connection, body))
        assert isinstance(response.body, bytes)
        if response.status == 503 and _ELSEWHERE.search(response.body):
            # Nothing was done there, for sure: another agent may do it.
            self._edge.upstream.leave()
            other = await self._connection(connection)
            if other is not connection:
                response = await self._unless_lost(other, self._ask(call, other, body))
        self._edge.forwarded["done" if response.status < 400 else "refused"] += 1
        return response

    async def write(self, call: Call, body: bytes | None) -> web.Response:
        """A write; answered once the edge itself has it, if it holds such keys, so that its writer can read it."""
        response = await self.forward(call, body)
        concerned = self._edge.replica.concerns(call.key())
        if response.status == 200 and concerned:
            assert isinstance(response.body, bytes)
            found = _DOT.search(response.body)
            if found is not None:
                await self._arrived(found[1], found[2])
        return response

    async def _arrived(self, origin_json: bytes, digits: bytes) -> None:
        """Wait until a write has come back, or for ``OWN_SECONDS``."""
        replica = self._edge.replica
        origin: str = msgspec.json.decode(b'"%b"' % origin_json)
        sequence = int(digits)
        try:
            async with asyncio.timeout(OWN_SECONDS):
                while not replica.vector.covers(origin, sequence):
                    await self._edge.upstream.next_frame()
        except TimeoutError:
            pass  # the write stands; this edge is merely late

    async def batch(self, call: Call) -> web.StreamResponse:
        """Lines to the agent, and its acknowledgements back, both as they come."""
        connection = await self._connection()
        if hdrs.EXPECT in call.request.headers:
            await call.expect_continue()
        begun: list[web.StreamResponse] = []
        try:
            return await self._unless_lost(connection, self._pipe(call, connection, begun))
        except Problem:
            if not begun:
                raise
            # Lines that have no acknowledgement by now get none.
            call.request.protocol.force_close()
            return begun[0]

    async def _pipe(
        self, call: Call, connection: Connection, begun: list[web.StreamResponse]
    ) -> web.StreamResponse:
        async with self._request(call, connection, call.request.content) as answer:
            if answer.status != 200:
                self._edge.forwarded["refused"] += 1
                return await _returned(answer)
            response = web.StreamResponse(headers=_headers_of(answer))
            await response.prepare(call.request)
            begun.append(response)
            last = b""
            async for piece in answer.content.iter_any():
                last = (last + piece)[-_LAST_BYTES:]
                await response.write(piece)
        dots = _DOT.findall(last)
        if dots:
            await self._arrived(*dots[-1])
        self._edge.forwarded["done"] += 1
        return response

    # --- one request ------------------------------------------------------------------------------

    async def _connection(self, former: Connection | None = None) -> Connection:
        """The agent to ask, which is waited for if one was lost just now: another than ``former``, if there soon is one."""
        upstream = self._edge.upstream
        since = upstream.lost_at if former is None else asyncio.get_running_loop().time()
        with suppress(TimeoutError):
            async with asyncio.timeout_at(since + FAILOVER_SECONDS):
                while upstream.current in (None, former):
                    await upstream.next_frame()
        found = upstream.current or former
        if found is None:
            self._edge.forwarded["unreachable"] += 1
            raise _no_agent(upstream.trouble)
        return found

    async def _unless_lost(self, connection: Connection, asking: Coroutine[Any, Any, T]) -> T:
        """What comes of it. Raises Problem 503 if the agent is lost first, or cannot be reached."""
        task, why = asyncio.ensure_future(asking), "it fell silent"
        try:
            await asyncio.wait((task, connection.lost), return_when=asyncio.FIRST_COMPLETED)
            if task.done():
                return task.result()
        except aiohttp.ClientConnectorError as error:
            self._edge.forwarded["unreachable"] += 1
            raise _no_agent(str(error)) from None
        except (aiohttp.ClientError, OSError) as error:
            why = str(error)
        finally:
            await end((task,))
        self._edge.forwarded["unknown"] += 1
        raise Problem(
            503,
            "outcome-unknown",
            f"agent {connection.agent} was lost before it answered ({why}); a write may or may not stand",
            retry_after=1.0,
        )

    async def _ask(self, call: Call, connection: Connection, body: bytes | None) -> web.Response:
        async with self._request(call, connection, body) as answer:
            return await _returned(answer)

    def _request(
        self, call: Call, connection: Connection, body: bytes | StreamReader | None
    ) -> AbstractAsyncContextManager[aiohttp.ClientResponse]:
        """The same request to the agent, with this edge's credentials."""
        given, config = call.request.headers, self._edge.config
        passed = {name: given[name] for name in _PASSED if name in given}
        try:
            return self._edge.session.request(
                call.request.method,
                URL(f"{connection.url}{call.request.path_qs}", encoded=True),
                data=body,
                headers=passed | config.headers(),
                ssl=config.verification(),
                skip_auto_headers=(hdrs.CONTENT_TYPE, hdrs.USER_AGENT, hdrs.ACCEPT_ENCODING),
            )
        except ConfigError as error:
            raise Problem(503, "edge-unauthorised", str(error), retry_after=5.0) from None


async def _returned(answer: aiohttp.ClientResponse) -> web.Response:
    if answer.status == 401:
        detail = "the agent does not know this edge's token; see its upstream_token_file"
        raise Problem(503, "edge-unauthorised", detail, retry_after=5.0)
    body = await answer.read()
    return web.Response(status=answer.status, headers=_headers_of(answer), body=body)


def _headers_of(answer: aiohttp.ClientResponse) -> dict[str, str]:
    return {name: answer.headers[name] for name in _RETURNED if name in answer.headers}


def _no_agent(trouble: str | None) -> Problem:
    why = f" ({trouble})" if trouble else ""
    return Problem(
        503,
        "no-agent",
        f"this edge reaches no agent that could take it{why}; reads go on",
        retry_after=2.0,
    )
