"""The receiving end of streams: nothing large is read before the peer has shown that it holds a key of the swarm.

What incomplete frames may take is limited for all connections together, because their seals can only be checked once
they are whole, and whoever sits between two agents can put anything into a connection that was begun by one of them.
"""

from __future__ import annotations

import asyncio
import secrets
import socket
import weakref
from collections.abc import Callable
from typing import Final

import msgspec

from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.core.wire.messages import UNREADABLE
from gossipswarm_agent.runtime.admission import PREFIX_BYTES, Admission
from gossipswarm_agent.runtime.files import is_among_last
from gossipswarm_agent.runtime.keyring import Rejected
from gossipswarm_agent.runtime.streams import (
    CHALLENGE_BYTES,
    IDLE_SECONDS,
    LARGEST_FRAME,
    LENGTH_BYTES,
    Hello,
    record,
)
from gossipswarm_agent.runtime.turns import Turns

INBOUND_LIMIT: Final = 4096
"""Connections of peers at a time; one more is closed at once."""
STRANGERS_LIMIT: Final = 1024
"""Connections that have not said hello; one more closes the one that has been silent for longest."""
STRANGERS_KEPT: Final = 64
"""...or so many, where the process may hardly open further files."""
BUFFERED_BYTES: Final = 2 * LARGEST_FRAME
"""Of incomplete frames in all connections; beyond that the one that holds most is closed."""
HELLO_SECONDS: Final = 5.0
HELLO_BYTES: Final = 1024

LARGE_FRAME: Final = 16 << 10
"""Bytes of a frame that may take milliseconds."""
ROUND_SECONDS: Final = 0.002
"""In one round of an event loop no large frame is taken later than this after the first. A process may host a hundred agents, which all
get the same at once: what is small and came meanwhile would wait for seconds.
"""
PAUSE_SECONDS: Final = 0.002
"""After such a round: a small write goes several hops in that time, instead of one for each large frame."""
_turns: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Turns] = weakref.WeakKeyDictionary()

_decode_hello = msgspec.msgpack.Decoder(Hello).decode


class _Connection(msgspec.Struct, eq=False):
    """One that a peer made, or a stranger. After the hello nothing is answered."""

    reader: asyncio.StreamReader
    writer: asyncio.StreamWriter
    task: asyncio.Task[None] | None
    buffered: int = 0
    """Bytes of an incomplete frame."""
    peer: Address | None = None
    """Listening address of who is at the other end, once that is known."""

    def abort(self) -> None:
        """End it now."""
        self.writer.transport.abort()


class StreamServer:
    """Listens on a bound TCP socket, which belongs to this from ``start`` on."""

    def __init__(self, admission: Admission) -> None:
        self.refuses: Callable[[Hello], bool] = lambda _: False
        """Whether a peer is beyond a cut that was made on purpose."""
        self.answer: Callable[[bytes], bytes] = lambda _: b""
        """Frame that answers the hello with this nonce."""
        self._admission = admission
        self._counters = admission.counters
        self._strangers: dict[_Connection, None] = {}
        """The oldest first."""
        self._connections: set[_Connection] = set()
        self._buffered = 0
        self._turns = _turns.setdefault(
            asyncio.get_running_loop(), Turns(ROUND_SECONDS, PAUSE_SECONDS)
        )
        self._server: asyncio.Server | None = None

    def __len__(self) -> int:
        return len(self._connections) + len(self._strangers)

    async def start(self, listening: socket.socket) -> None:
        """Accept connections from now on."""
        self._server = await asyncio.start_server(self._serve, sock=listening)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        connection = _Connection(reader, writer, asyncio.current_task())
        scarce = is_among_last(writer.get_extra_info("socket").fileno())
        if len(self._strangers) >= (STRANGERS_KEPT if scarce else STRANGERS_LIMIT):
            self._refuse(next(iter(self._strangers)), "connections")
        self._strangers[connection] = None
        try:
            await self._greet(connection)
            while True:
                frame = await self._read(connection, LARGEST_FRAME + PREFIX_BYTES)
                if len(frame) > LARGE_FRAME:
                    await self._turns.begin()
                self._take(connection, frame)
                del frame  # or an idle connection would keep megabytes
        except Rejected as rejected:
            self._counters.drop(rejected.reason)
        except (OSError, EOFError):
            pass  # it is over, or its maker vanished
        finally:
            self._account(connection, 0)
            self._strangers.pop(connection, None)
            self._connections.discard(connection)
            connection.abort()

    async def _greet(self, connection: _Connection) -> None:
        """Return once this is a peer who may go on. Raises Rejected."""
        challenge = secrets.token_bytes(CHALLENGE_BYTES)
        connection.writer.write(challenge)
        try:
            async with asyncio.timeout(HELLO_SECONDS):
                frame = await self._read(connection, HELLO_BYTES)
        except TimeoutError:
            raise Rejected("hello_timeout") from None
        # No replay window: no other connection has this challenge.
        body = self._admission.keyring.open(frame[PREFIX_BYTES:])
        try:
            hello = _decode_hello(body)
        except UNREADABLE:
            raise Rejected("hello") from None
        if hello.challenge != challenge:
            raise Rejected("duplicate")
        if self.refuses(hello):
            raise Rejected("region")
        if len(self._connections) >= INBOUND_LIMIT:
            raise Rejected("connections")
        connection.peer = (hello.host, hello.port)
        self._strangers.pop(connection, None)
        self._connections.add(connection)
        connection.writer.write(record(self.answer(hello.nonce)))

    async def _read(self, connection: _Connection, largest: int) -> bytes:
        """The next frame. Raises Rejected for one that is none: the boundaries of all that follows are lost."""
        reader = connection.reader
        # The maker of a connection closes it when idle; this is for makers that vanished.
        async with asyncio.timeout(3 * IDLE_SECONDS):
            length = int.from_bytes(await reader.readexactly(LENGTH_BYTES), "big")
        if not PREFIX_BYTES <= length <= largest:
            raise Rejected("oversized" if length > largest else "truncated")
        frame = bytearray()
        while len(frame) < length:
            async with asyncio.timeout(3 * IDLE_SECONDS):
                piece = await reader.read(length - len(frame))
            if not piece:
                raise EOFError
            frame += piece
            self._account(connection, len(frame))
        self._account(connection, 0)
        return bytes(frame)

    def _take(self, connection: _Connection, frame: bytes) -> None:
        assert connection.peer is not None
        self._counters.stream_frames_in += 1
        self._counters.bytes_in += len(frame)
        try:
            inbound = self._admission.admit(frame, connection.peer, ordered=True)
        except Rejected as rejected:
            self._counters.drop(rejected.reason)
        else:
            self._admission.deliver([inbound])

    def _refuse(self, connection: _Connection, reason: str) -> None:
        self._counters.drop(reason)
        self._strangers.pop(connection, None)
        connection.abort()

    def _account(self, connection: _Connection, size: int) -> None:
        """A connection holds so many bytes of an incomplete frame now."""
        self._buffered += size - connection.buffered
        connection.buffered = size
        if self._buffered > BUFFERED_BYTES:
            most = max((*self._connections, *self._strangers), key=lambda one: one.buffered)
            self._account(most, 0)
            self._refuse(most, "stream_buffer")

    def disconnect(self, of: Callable[[Address], bool] = lambda _: True) -> int:
        """Close the connections of these peers; how many that were. Who has not said hello yet goes too."""
        chosen = [one for one in self._connections if one.peer is not None and of(one.peer)]
        for connection in (*chosen, *self._strangers):
            connection.abort()
        return len(chosen)

    async def close(self) -> None:
        """Stop listening and close every connection."""
        if self._server is None:
            return
        self._server.close()
        self.disconnect()
        serving = [one.task for one in (*self._connections, *self._strangers) if one.task]
        if serving:
            await asyncio.wait(serving)
        await self._server.wait_closed()
