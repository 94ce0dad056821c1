"""Whether packets get to another agent's gossip port, by asking it to answer: how a cut is shown to hold, or not to.

A probe by datagram travels like gossip, sealed, but with the hop 0 that gossip never has, and the core never sees it. One by
TCP is the hello that every stream begins with. Both are answered on the flow that they came by: whatever let them in lets the
answer out, so each probe tells of one direction. Both ends keep to their drop lists.
"""

from __future__ import annotations

import asyncio
import contextlib
import secrets
import socket
import time
from collections.abc import Callable, Collection
from typing import Final, Literal

import msgspec

from gossipswarm_agent.api.types import ProbedFlow
from gossipswarm_agent.core.wire.frames import Address, Inbound
from gossipswarm_agent.core.wire.messages import UNREADABLE
from gossipswarm_agent.runtime.admission import PREFIX_BYTES
from gossipswarm_agent.runtime.keyring import Rejected
from gossipswarm_agent.runtime.ports import bind_sender
from gossipswarm_agent.runtime.streams import LENGTH_BYTES
from gossipswarm_agent.runtime.transport import Transport

PROBE_SECONDS: Final = 0.8
SENDS: Final = 3
"""A datagram is sent so often before the probe counts as lost."""
_LARGEST_ANSWER: Final = 2048


class Figures(msgspec.Struct, array_like=True, frozen=True):
    """What one agent says of itself. Fields may be appended, never reordered."""

    version: str
    started_ms: int
    ready: bool
    behind: str | None
    """Why it may lack what its swarm has."""
    state_hash: int
    newest_ms: int
    """When the newest write that it knows was made, milliseconds since the epoch."""
    members: int
    """Live members that it knows, itself included."""
    settings_version: int
    degraded: bool
    keys: tuple[str, ...] = ()
    cut_by: str | None = None
    journal_trouble: str | None = None


class Knock(msgspec.Struct, array_like=True, frozen=True, tag=120):
    """Are you there? And how are you, if ``asks``?"""

    sender: str
    nonce: bytes
    region: str
    asks: bool = False


class Here(msgspec.Struct, array_like=True, frozen=True, tag=121):
    """I am, and this is how."""

    sender: str
    nonce: bytes
    figures: Figures | None = None


_encode: Final = msgspec.msgpack.Encoder().encode
_decode_knock: Final = msgspec.msgpack.Decoder(Knock).decode
decode_here: Final = msgspec.msgpack.Decoder(Here).decode


class Reaching:
    """Probes of one agent, and its answers to those of others."""

    def __init__(self, transport: Transport, figures: Callable[[], Figures]) -> None:
        self.figures = figures
        """What this agent says of itself to those who ask."""
        self._transport = transport
        # One at a time: all of them read from the socket that gossip leaves from.
        self._turn = asyncio.Lock()
        transport.answer_probes(self._answer, self._here)

    # --- answering --------------------------------------------------------------------------------

    def _answer(self, inbound: Inbound) -> bytes | None:
        """What to send back to an authenticated frame of hop 0; None if it is no probe, or from beyond a cut."""
        try:
            knock = _decode_knock(inbound.frame.body)
        except UNREADABLE:
            return None
        if knock.region in self._transport.drops.inbound:
            return None
        return self._here(knock.nonce, self.figures() if knock.asks else None)

    def _here(self, nonce: bytes, figures: Figures | None = None) -> bytes:
        """The answer to who sent this nonce."""
        return self._framed(Here(self._transport.name, nonce, figures))

    def _framed(self, message: Knock | Here) -> bytes:
        return bytes(PREFIX_BYTES) + self._transport.keyring.seal(_encode(message))

    # --- asking -----------------------------------------------------------------------------------

    async def ask(
        self,
        sock: socket.socket,
        missing: Callable[[], Collection[Address]],
        take: Callable[[Here], None],
        again_seconds: float,
        *,
        asks: bool = False,
    ) -> None:
        """Ask those who are ``missing`` again and again, until ``take`` has had answers that leave nobody."""
        loop = asyncio.get_running_loop()
        nonce, done = secrets.token_bytes(8), asyncio.Event()

        def receive() -> None:
            # Until all is read, or an earlier datagram is said to have met a closed port.
            with contextlib.suppress(OSError):
                while missing():
                    if answer := self._heard(sock.recv(_LARGEST_ANSWER), nonce):
                        take(answer)
            if not missing():
                done.set()

        loop.add_reader(sock.fileno(), receive)
        try:
            while addresses := missing():
                # Sealed anew each time: one that comes twice is taken for a replay.
                knock = Knock(self._transport.name, nonce, self._transport.region, asks)
                data = self._framed(knock)
                for address in addresses:
                    with contextlib.suppress(OSError, OverflowError, ValueError):
                        sock.sendto(data, address)
                with contextlib.suppress(TimeoutError):
                    async with asyncio.timeout(again_seconds):
                        await done.wait()
        finally:
            loop.remove_reader(sock.fileno())

    def _heard(self, data: bytes, nonce: bytes) -> Here | None:
        """The answer to the question with this nonce; None if it is none."""
        try:
            answer = decode_here(self._transport.keyring.open(data[PREFIX_BYTES:]))
        except (Rejected, *UNREADABLE):
            return None
        return answer if answer.nonce == nonce else None

    async def probe(self, target: Address) -> list[ProbedFlow]:
        """Try a numeric address by new flows, and by those that gossip has."""
        if self._transport.is_cut(target):
            return [_flow(kind, age) for age in ("fresh", "live") for kind in ("udp", "tcp")]
        async with self._turn:
            fresh, live, stream = await asyncio.gather(
                self._udp(target, own=True), self._udp(target, own=False), self._tcp(target)
            )
        return [
            _flow("udp", "fresh", fresh),
            _flow("tcp", "fresh", stream),
            _flow("udp", "live", live),
            ProbedFlow(
                kind="tcp",
                age="live",
                open=self._transport.streams.is_connected(target),
                rtt_ms=None,
            ),
        ]

    async def _udp(self, target: Address, *, own: bool) -> float | None:
        """Milliseconds until a datagram was answered; None if none was. From a socket of its own, or gossip's."""
        transport = self._transport
        try:
            sock = bind_sender(transport.host) if own else transport.datagrams.duplicate()
        except OSError:
            return None
        silent, begun = [target], time.monotonic()
        with sock, contextlib.suppress(TimeoutError):
            async with asyncio.timeout(PROBE_SECONDS):
                await self.ask(
                    sock, lambda: silent, lambda _: silent.clear(), PROBE_SECONDS / SENDS
                )
        return None if silent else _passed(begun)

    async def _tcp(self, target: Address) -> float | None:
        """Milliseconds until a new connection was answered; None if it was not."""
        nonce, begun = secrets.token_bytes(8), time.monotonic()
        writer: asyncio.StreamWriter | None = None
        try:
            async with asyncio.timeout(PROBE_SECONDS):
                reader, writer = await self._transport.streams.connect(target, nonce)
                length = int.from_bytes(await reader.readexactly(LENGTH_BYTES), "big")
                data = await reader.readexactly(min(length, _LARGEST_ANSWER))
        except (OSError, EOFError, OverflowError, ValueError):
            return None  # TimeoutError is an OSError
        finally:
            if writer is not None:
                writer.transport.abort()
        return _passed(begun) if self._heard(data, nonce) else None


def _flow(
    kind: Literal["udp", "tcp"], age: Literal["fresh", "live"], rtt_ms: float | None = None
) -> ProbedFlow:
    return ProbedFlow(kind=kind, age=age, open=rtt_ms is not None, rtt_ms=rtt_ms)


def _passed(begun: float) -> float:
    return round((time.monotonic() - begun) * 1000, 3)
