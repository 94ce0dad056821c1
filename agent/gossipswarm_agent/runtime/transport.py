"""An agent on the network: datagrams and streams under one address, and what is let through.

A frame that fits goes as a datagram, a larger one down a stream. It is sealed once, on the first send;
whoever passes it on sends the same sealed bytes.
"""

from __future__ import annotations

import asyncio
import random
from collections.abc import Callable
from typing import Final

from gossipswarm_agent.core.effects import Send
from gossipswarm_agent.core.wire.frames import Address, Frame, Inbound
from gossipswarm_agent.runtime.admission import PREFIX_BYTES, Admission, compress
from gossipswarm_agent.runtime.datagrams import LARGEST_DATAGRAM, Datagrams
from gossipswarm_agent.runtime.drops import DropList, InboundFilter
from gossipswarm_agent.runtime.keyring import HEADER_BYTES, TAG_BYTES, Keyring
from gossipswarm_agent.runtime.ports import GossipSockets
from gossipswarm_agent.runtime.stream_server import StreamServer
from gossipswarm_agent.runtime.streams import Hello, Streams
from gossipswarm_agent.runtime.times import now_ms

ENVELOPE_BYTES: Final = PREFIX_BYTES + HEADER_BYTES + TAG_BYTES
"""What a datagram holds besides the message."""
ROTATION_SECONDS: Final = 60.0
"""Mean time between changes of the source port; each is drawn from half to one and a half of it."""
_LARGEST_HOP: Final = 255


class Transport:
    """Both ways of an agent to its peers. Made by ``start``, given back by ``close``.

    ``name`` and ``region`` are its own, for peers that do not know it yet.
    """

    def __init__(
        self,
        sockets: GossipSockets,
        local: Address,
        host: str,
        keyring: Keyring,
        deliver: Callable[[list[Inbound]], None],
        *,
        name: str = "",
        region: str = "",
        datagram_limit: int,
        rng: random.Random,
        rotation_seconds: float = ROTATION_SECONDS,
    ) -> None:
        self.name = name
        self.region = region
        self.host = host
        """Address that it listens on and leaves from."""
        self.keyring = keyring
        self.compresses = False
        """Whether messages too large for a datagram are compressed."""
        self.region_of_address: Callable[[Address], str | None] = lambda _: None
        self.region_of_member: Callable[[str], str | None] = lambda _: None
        self.drops = DropList()
        """Regions that this agent is cut off from on purpose."""
        self._admission = Admission(keyring, deliver)
        self.counters = self._admission.counters
        self.streams = Streams(local, host, region, keyring, self.counters)
        self.datagrams = Datagrams(sockets.udp, host, self._admission)
        self._stream_server = StreamServer(self._admission)
        self._stream_server.refuses = self._refuses
        self._limit = min(datagram_limit, LARGEST_DATAGRAM)
        self._rng = rng
        self._rotation_seconds = rotation_seconds
        self._sockets = sockets
        self._loop = asyncio.get_running_loop()
        self._rotation: asyncio.TimerHandle | None = None
        self._expiry: asyncio.TimerHandle | None = None

    async def start(self) -> None:
        """Accept streams; datagrams are received from the construction on."""
        await self._stream_server.start(self._sockets.tcp)
        self._schedule_rotation()

    def answer_probes(
        self, by_datagram: Callable[[Inbound], bytes | None], by_stream: Callable[[bytes], bytes]
    ) -> None:
        """Send back what these make of a probe's frame, or of its nonce."""
        self.datagrams.answer, self._stream_server.answer = by_datagram, by_stream

    # --- sending and receiving --------------------------------------------------------------------

    def send(self, effect: Send) -> None:
        """Send a frame to each of its targets, by datagram or stream as its size demands."""
        frame = effect.frame
        sealed = frame.sealed
        if sealed is None:
            sealed = self._seal(frame)
            if frame.message is not None and len(effect.targets) > 1:
                self.keyring.share(frame)  # no other agent of this process needs to decode it
        data = bytes((min(effect.hop, _LARGEST_HOP), effect.tree)) + sealed
        targets = effect.targets
        if self.drops.outbound:
            kept = tuple(target for target in targets if not self.is_cut(target))
            self.counters.drop("region", len(targets) - len(kept))
            targets = kept
        if len(data) <= self._limit:
            self.datagrams.send(targets, data)
        else:
            self.streams.send(targets, data)

    def _seal(self, frame: Frame) -> bytes:
        body = frame.body
        if self.compresses and len(body) + ENVELOPE_BYTES > self._limit:
            body = compress(body)
        frame.sealed = self.keyring.seal(body)
        return frame.sealed

    # --- flows ------------------------------------------------------------------------------------

    @property
    def streams_open(self) -> int:
        """Streams in both directions."""
        return len(self.streams) + len(self._stream_server)

    def reset_peers(self) -> int:
        """Send from a new port and close all streams, so that every flow is judged afresh by the network.

        How many streams were closed.
        """
        self.datagrams.rotate()
        return self.streams.disconnect() + self._stream_server.disconnect()

    def disconnect(self, region: str) -> int:
        """Close all streams with agents of a region; how many. What comes back later gets fresh ones.

        A connection that was cut is silent for as long again once the cut is over (RFC 6298, section 5.5: each
        retransmission waits twice as long as the one before).
        """

        def is_there(peer: Address) -> bool:
            return self.region_of_address(peer) == region

        return self.streams.disconnect(is_there) + self._stream_server.disconnect(is_there)

    def _schedule_rotation(self) -> None:
        # Jitter: agents that were started together must not all change at once.
        pause = self._rotation_seconds * self._rng.uniform(0.5, 1.5)
        self._rotation = self._loop.call_later(pause, self._rotate)

    def _rotate(self) -> None:
        self.datagrams.rotate()
        self._schedule_rotation()

    # --- cuts made on purpose ---------------------------------------------------------------------

    def set_drops(self, drops: DropList) -> None:
        """Cut this agent off from regions, in place of what it was cut off from before."""
        if self._expiry is not None:
            self._expiry.cancel()
            self._expiry = None
        if drops.until_ms is not None:
            left = (drops.until_ms - now_ms()) / 1000
            if left > 0:
                self._expiry = self._loop.call_later(left, self.set_drops, DropList())
            else:
                drops = DropList()
        self.drops = drops
        if drops.inbound:
            self._admission.refuses = InboundFilter(drops.inbound, self.region_of_member).refuses
            self._stream_server.disconnect(self._refuses_peer)
        else:
            self._admission.refuses = None
        if drops.outbound:
            self.streams.disconnect(self.is_cut)

    def is_cut(self, target: Address) -> bool:
        """Whether nothing is sent there."""
        return self.region_of_address(target) in self.drops.outbound

    def _refuses(self, hello: Hello) -> bool:
        return hello.region in self.drops.inbound or self._refuses_peer((hello.host, hello.port))

    def _refuses_peer(self, peer: Address) -> bool:
        return self.region_of_address(peer) in self.drops.inbound

    # --- the end ----------------------------------------------------------------------------------

    async def close(self) -> None:
        """Stop sending and receiving, and give the port back."""
        for timer in (self._rotation, self._expiry):
            if timer is not None:
                timer.cancel()
        self.datagrams.close()
        await self.streams.close()
        await self._stream_server.close()
