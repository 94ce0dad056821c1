"""Frames too large for a datagram, over TCP: one connection a peer and direction, made on demand.

The receiver begins, with a challenge of 16 random bytes. The sender answers with records of length (4, big-endian,
of what follows), hop (1), tree (1) and a sealed frame. The first of them is a hello that repeats the challenge, so
that a recorded one opens no other connection, and says whose stream this is before anything large is read.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable, Iterable
from contextlib import suppress
from typing import Final

import msgspec

from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.runtime.admission import PREFIX_BYTES, Counters
from gossipswarm_agent.runtime.keyring import Keyring
from gossipswarm_agent.runtime.tasks import end, pauses

LARGEST_FRAME: Final = 64 << 20
"""Bytes of a sealed frame on a stream."""
QUEUE_BYTES: Final = 16 << 20
"""Bytes that wait for one peer; a frame beyond that is dropped, unless it would wait alone."""
IDLE_SECONDS: Final = 30.0
CONNECT_SECONDS: Final = 5.0
GIVE_UP_SECONDS: Final = 30.0
"""A peer that cannot be connected to for this long loses what waits for it; repair makes up for it."""
BACKOFF_SECONDS: Final = (0.05, 5.0)

LENGTH_BYTES: Final = 4
CHALLENGE_BYTES: Final = 16


class Hello(msgspec.Struct, array_like=True, frozen=True, tag=122):
    """Who makes a connection. The tag keeps a receiver from choosing how the sealed bytes begin."""

    challenge: bytes
    """Of this connection, by its receiver."""
    nonce: bytes
    """Repeated in the answer, which shows that the receiver holds a key of the swarm; only probes look at it."""
    host: str
    port: int
    region: str


_encode_hello = msgspec.msgpack.Encoder().encode


def record(data: bytes) -> bytes:
    """Prefix and sealed frame as they go down a stream."""
    return len(data).to_bytes(LENGTH_BYTES, "big") + data


class _PeerStream:
    """What waits for one peer, and the task that brings it there."""

    def __init__(self, peer: Address, streams: Streams) -> None:
        self.peer = peer
        self.queued_bytes = 0
        self.connected = False
        self._streams = streams
        self._queue: deque[bytes] = deque()
        self._changed = asyncio.Event()
        """Set when there may be something to do: a frame came, or the connection is lost."""
        self.task = asyncio.create_task(self._run(), name=f"stream to {peer[0]}:{peer[1]}")

    def offer(self, data: bytes) -> bool:
        """Queue ``data``; False if the peer's queue is full."""
        if self._queue and self.queued_bytes + len(data) > QUEUE_BYTES:
            return False
        self._queue.append(data)
        self.queued_bytes += len(data)
        self._changed.set()
        return True

    def discard(self) -> int:
        """Forget what waits; how many frames that were."""
        count = len(self._queue)
        self._queue.clear()
        self.queued_bytes = 0
        return count

    async def _run(self) -> None:
        try:
            while self._queue:
                connection = await self._connect()
                if connection is None:
                    self._streams.counters.drop("unreachable", self.discard())
                    return
                reader, writer = connection
                ended = asyncio.create_task(self._until_end(reader), name="end of a stream")
                self.connected = True
                try:
                    await self._feed(writer, ended)
                finally:
                    self.connected = False
                    writer.transport.abort()
                    await end((ended,))
        finally:
            self._streams.forget(self)

    async def _connect(self) -> tuple[asyncio.StreamReader, asyncio.StreamWriter] | None:
        """A connection that has said hello, or None once the peer is given up."""
        loop = asyncio.get_running_loop()
        give_up = loop.time() + GIVE_UP_SECONDS
        for pause in pauses(*BACKOFF_SECONDS):
            if not self._queue:
                break
            try:
                async with asyncio.timeout(CONNECT_SECONDS):
                    return await self._streams.connect(self.peer)
            except (OSError, EOFError, OverflowError, ValueError):  # TimeoutError is an OSError
                if loop.time() + pause > give_up:
                    return None
                await asyncio.sleep(pause)
        return None

    async def _until_end(self, reader: asyncio.StreamReader) -> None:
        """Return once the connection is lost: but for the challenge nothing that it brings is of use."""
        with suppress(OSError):
            while await reader.read(1024):
                pass
        self._changed.set()

    async def _feed(self, writer: asyncio.StreamWriter, ended: asyncio.Task[None]) -> None:
        """Write what waits, and what comes, until the connection is lost or has been idle for long."""
        counters = self._streams.counters
        # Idle, or the peer has read nothing for as long: either way it is over.
        with suppress(OSError):
            while not ended.done():
                self._changed.clear()
                while self._queue and not ended.done():
                    data = self._queue.popleft()
                    self.queued_bytes -= len(data)
                    counters.stream_frames_out += 1
                    counters.bytes_out += len(data)
                    writer.write(data)
                    del data  # or an idle connection would keep megabytes
                    async with asyncio.timeout(IDLE_SECONDS):
                        await writer.drain()
                async with asyncio.timeout(IDLE_SECONDS):
                    await self._changed.wait()


class Streams:
    """Every connection that this agent has made, by the peer's address.

    ``local`` is the address that this agent listens on, which each stream starts by saying, as its ``region``.
    """

    def __init__(
        self, local: Address, host: str, region: str, keyring: Keyring, counters: Counters
    ) -> None:
        self.counters = counters
        self._host = host
        """Connections are made from this interface."""
        self._local = local
        self._region = region
        self._keyring = keyring
        self._peers: dict[Address, _PeerStream] = {}
        self._ending: set[asyncio.Task[None]] = set()

    def __len__(self) -> int:
        return len(self._peers)

    @property
    def queued_bytes(self) -> int:
        """What waits for all peers together."""
        return sum(stream.queued_bytes for stream in self._peers.values())

    def send(self, targets: Iterable[Address], data: bytes) -> None:
        """Queue prefix and sealed frame for each target, connecting where there is no stream yet."""
        if len(data) > LARGEST_FRAME + PREFIX_BYTES:
            self.counters.drop("oversized", len(tuple(targets)))
            return
        whole = record(data)
        for target in targets:
            stream = self._peers.get(target)
            if stream is None:
                stream = self._peers[target] = _PeerStream(target, self)
            if not stream.offer(whole):
                self.counters.drop("stream_queue")

    def is_connected(self, peer: Address) -> bool:
        """Whether there is a connection to this peer that is not known to be lost."""
        stream = self._peers.get(peer)
        return stream is not None and stream.connected

    async def connect(
        self, peer: Address, nonce: bytes = b""
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """A new connection that has said hello. Raises OSError, EOFError, and OverflowError or ValueError for what is no address."""
        reader, writer = await asyncio.open_connection(*peer, local_addr=(self._host, 0))
        try:
            challenge = await reader.readexactly(CHALLENGE_BYTES)
            hello = _encode_hello(Hello(challenge, nonce, *self._local, self._region))
            writer.write(record(bytes(PREFIX_BYTES) + self._keyring.seal(hello)))
        except BaseException:
            writer.transport.abort()
            raise
        return reader, writer

    def forget(self, stream: _PeerStream) -> None:
        """A peer's task is over: the next frame for that peer starts another."""
        if self._peers.get(stream.peer) is stream:
            del self._peers[stream.peer]

    def disconnect(self, to: Callable[[Address], bool] = lambda _: True) -> int:
        """Close the connections to these peers and drop what waits for them; how many peers that were."""
        streams = [stream for peer, stream in self._peers.items() if to(peer)]
        for stream in streams:
            self.counters.drop("disconnected", stream.discard())
            self.forget(stream)
            stream.task.cancel()
            self._ending.add(stream.task)
            stream.task.add_done_callback(self._ending.discard)
        return len(streams)

    async def close(self) -> None:
        """Close every connection and await the tasks that kept them."""
        self.disconnect()
        if self._ending:
            await asyncio.wait(self._ending)
