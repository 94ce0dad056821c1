"""Serves an agent over HTTP.

A process may host a hundred agents, so an agent costs a listener and a few small objects: the table of
operations is shared and idle listeners do nothing at all. This is aiohttp's low-level server: 1.3 KiB an
agent, where an application and its runner cost 30.
"""

from __future__ import annotations

import asyncio
import socket
import ssl
from ipaddress import ip_address
from typing import Final

from aiohttp import hdrs, web

from gossipswarm_agent.api.access import Gate, Holder
from gossipswarm_agent.api.call import Call, parse_parameters
from gossipswarm_agent.api.connections import Connection, Connections
from gossipswarm_agent.api.handshakes import Handshakes
from gossipswarm_agent.api.limits import CLOSE_SECONDS, STALLED_SECONDS
from gossipswarm_agent.api.operations import Table
from gossipswarm_agent.api.problems import Problem
from gossipswarm_agent.api.types import Nothing
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.runtime.addresses import host_and_port
from gossipswarm_agent.runtime.config import Tokens

BACKLOG: Final = 256
"""Connections that wait to be accepted."""
KEEPALIVE_SECONDS: Final = 75.0
LINGER_SECONDS: Final = 2.0
"""How long a body that is refused is read and thrown away, so that its sender gets to see the answer."""


class Server(web.Server):
    """The API of one agent or edge at one address. Made by ``serve``."""

    def __init__(self, holder: Holder, table: Table, gate: Gate) -> None:
        super().__init__(
            self._serve,
            handler_cancellation=True,
            access_log=None,
            keepalive_timeout=KEEPALIVE_SECONDS,
            lingering_time=LINGER_SECONDS,
            # A body of a megabyte can stand for a gigabyte, and would be unpacked whoever sent it.
            auto_decompress=False,
        )
        self._room = Connections()
        self._closing: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._holder = holder
        self._table = table
        self._gate = gate
        self._server: asyncio.Server | Handshakes | None = None

    def __call__(self) -> web.RequestHandler:
        return Connection(self._room, self, loop=self._loop, **self._kwargs)

    async def _serve(self, request: web.BaseRequest) -> web.StreamResponse:
        try:
            path, _, query = request.path_qs.partition("?")
            operation, tail = self._table.find(request.method, path)
            caller = self._gate.admit(request, operation.scope, parts=operation.parts)
            if operation.scope != "open":
                assert isinstance(request.protocol, Connection)
                self._room.serve(request.protocol, writes=operation.scope == "write")
                await self._holder.turns.begin()
            encoding = request.headers.get(hdrs.CONTENT_ENCODING, "identity")
            if encoding.lower() != "identity" and request.body_exists:
                detail = "the body is compressed; send it as it is"
                raise Problem(415, "unsupported-encoding", detail, close=True)
            if query and operation.query is None:
                parse_parameters(query, Nothing)
            call = Call(
                self._holder,
                request,
                tail,
                query,
                self._closing,
                self._openapi,
                self._gate,
                *caller,
            )
            return await operation.handler(call)
        except WriteRefused as refused:
            return Problem.of_refusal(refused).response()

    def _openapi(self) -> bytes:
        from gossipswarm_agent.api.openapi import encoded  # noqa: PLC0415 - hardly anybody asks

        return encoded(self._table)

    async def listen(self, bound: socket.socket, tls: ssl.SSLContext | None) -> None:
        """Accept connections from now on."""
        if hasattr(socket, "TCP_USER_TIMEOUT"):
            # Connections inherit it: the kernel ends those of callers who do not take their answers.
            milliseconds = round(STALLED_SECONDS * 1000)
            bound.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, milliseconds)
        if tls is None:
            self._server = await self._loop.create_server(self, sock=bound, backlog=BACKLOG)
        else:
            bound.setblocking(False)
            bound.listen(BACKLOG)
            self._server = Handshakes(bound, tls, self)

    @property
    def address(self) -> str:
        """``host:port`` where it listens."""
        assert self._server is not None
        return host_and_port(*self._server.sockets[0].getsockname()[:2])

    def set_tokens(self, tokens: Tokens | None) -> None:
        """Ask for these tokens from the next request on."""
        self._gate.tokens = tokens

    async def close(self) -> None:
        """Stop listening, end streams, let requests in flight finish for a few seconds."""
        assert self._server is not None
        self._server.close()
        if not self._closing.done():
            self._closing.set_result(None)
        self.pre_shutdown()
        await self.shutdown(CLOSE_SECONDS)
        await self._server.wait_closed()


async def serve(
    holder: Holder,
    bound: socket.socket,
    *,
    table: Table | None = None,
    tokens: Tokens | None = None,
    tls: ssl.SSLContext | None = None,
) -> Server:
    """Serve an agent, or with a table of its own an edge, on a socket that is bound already; it is closed with the server.

    ``tokens`` None asks nobody for a credential. Call it twice for listeners of different trust. A
    listener on loopback only takes requests that name it by a local name.
    """
    if table is None:
        from gossipswarm_agent.api.table import TABLE  # noqa: PLC0415 - an edge has no use for all of it

        table = TABLE
    local_only = ip_address(bound.getsockname()[0]).is_loopback
    gate = Gate(holder, tokens, local_only=local_only)
    server = Server(holder, table, gate)
    await server.listen(bound, tls)
    return server
