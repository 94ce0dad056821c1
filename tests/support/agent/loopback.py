"""Transports on loopback, without agents."""

from __future__ import annotations

import random
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager

from gossipswarm_agent.core.effects import Send
from gossipswarm_agent.core.wire.frames import Address, Frame, Inbound
from gossipswarm_agent.runtime.keyring import Keyring
from gossipswarm_agent.runtime.ports import bind_gossip
from gossipswarm_agent.runtime.reaching import Figures, Reaching
from gossipswarm_agent.runtime.transport import Transport

KEY = bytes(range(32))
HOST = "127.0.0.1"


class Peer:
    """A transport and all that it let through."""

    def __init__(self, keyring: Keyring, rotation_seconds: float) -> None:
        sockets = bind_gossip(HOST)
        self.address = (HOST, sockets.port)
        self.keyring = keyring
        self.inbound: list[Inbound] = []
        self.transport = Transport(
            sockets,
            self.address,
            HOST,
            keyring,
            self.inbound.extend,
            datagram_limit=1400,
            rng=random.Random(1),
            rotation_seconds=rotation_seconds,
        )
        self.reaching = Reaching(
            self.transport, lambda: Figures("", 0, True, None, 0, 0, 1, 0, False)
        )

    @property
    def source_port(self) -> int:
        """What datagrams leave from at the moment."""
        port: int = self.transport.datagrams._sending.getsockname()[1]
        return port

    @property
    def bodies(self) -> list[bytes]:
        return [inbound.frame.body for inbound in self.inbound]

    @property
    def dropped(self) -> dict[str, int]:
        return self.transport.counters.dropped

    def send(self, to: Peer | Address, body: bytes, hop: int = 1, tree: int = 0) -> Frame:
        frame = Frame(body)
        address = to.address if isinstance(to, Peer) else to
        self.transport.send(Send((address,), frame, hop, tree))
        return frame


@asynccontextmanager
async def peers(
    count: int, *, swarm: str = "test", rotation_seconds: float = 3600.0
) -> AsyncIterator[list[Peer]]:
    """That many started transports of one swarm."""
    async with AsyncExitStack() as stack:
        made = []
        for _ in range(count):
            peer = Peer(Keyring(swarm, [KEY]), rotation_seconds)
            stack.push_async_callback(peer.transport.close)
            await peer.transport.start()
            made.append(peer)
        yield made
