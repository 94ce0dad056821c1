"""What members say of themselves: the part of a report about the swarm that gossip does not carry.

One question goes to everybody as a datagram of hop 0, which the core never sees, and each answers on the flow that it came by.
That costs some microseconds a member, needs no credentials but the swarm's key, and nobody is waited for longer than
``PATIENCE_SECONDS``. Whoever asks again within ``FRESH_SECONDS`` gets the same answers.
"""

from __future__ import annotations

import asyncio
import socket
import time
from collections.abc import Collection, Mapping
from typing import Final

import msgspec

from gossipswarm_agent.core.membership.membership import Member, Membership
from gossipswarm_agent.runtime.ports import bind_sender
from gossipswarm_agent.runtime.reaching import Figures, Here, Reaching
from gossipswarm_agent.runtime.transport import Transport

PATIENCE_SECONDS: Final = 1.0
AGAIN_SECONDS: Final = 0.2
"""Between two questions to those that have not answered."""
ARRIVAL_SECONDS: Final = 0.05
"""Before somebody is asked again who lacks writes that others have."""
FRESH_SECONDS: Final = 1.0


class Heard(msgspec.Struct, frozen=True):
    """An answer, and when it came on the monotonic clock."""

    figures: Figures
    at: float


class Answers(msgspec.Struct, frozen=True):
    """The latest word of each live member that ever answered."""

    heard: Mapping[str, Heard]
    late: Collection[str] = ()
    """Members that lacked writes that others had, although they were asked again."""


class Inquiry:
    """Questions of one agent."""

    def __init__(self, membership: Membership, transport: Transport, reaching: Reaching) -> None:
        self._membership = membership
        self._transport = transport
        self._reaching = reaching
        self._heard: dict[str, Heard] = {}
        self._asked_at = float("-inf")
        self._late: Mapping[str, Member] = {}
        self._turn = asyncio.Lock()

    async def ask(self) -> Answers:
        """How everybody is, this agent included."""
        async with self._turn:
            if time.monotonic() - self._asked_at >= FRESH_SECONDS:
                await self._ask_all()
                self._asked_at = time.monotonic()
            own = {self._transport.name: Heard(self._reaching.figures(), time.monotonic())}
            return Answers(self._heard | own, self._late)

    async def _ask_all(self) -> None:
        membership, outbound = self._membership, self._transport.drops.outbound
        live = {member.name: member for member in membership.live()}
        self._heard = {name: heard for name, heard in self._heard.items() if name in live}
        self._late = {}
        own = self._reaching.figures()
        asked = {
            name: member
            for name, member in live.items()
            if membership.reachable(member.region) and member.region not in outbound
        }
        if not asked:
            return
        sock = bind_sender(self._transport.host)
        try:
            async with asyncio.timeout(PATIENCE_SECONDS):
                await self._hear(sock, asked)
                first = [own, *(self._heard[name].figures for name in asked)]
                goal = max(figures.newest_ms for figures in first)
                current = {figures.state_hash for figures in first if figures.newest_ms == goal}
                self._late = self._lacking(asked, goal, current)
                # What was on its way then has arrived by the next answer, or somebody is left behind.
                while self._late:
                    await asyncio.sleep(ARRIVAL_SECONDS)
                    await self._hear(sock, self._late)
                    self._late = self._lacking(self._late, goal, current)
        except TimeoutError:
            pass  # the report says who did not answer, and how old their last word is
        finally:
            sock.close()

    def _lacking(
        self, asked: Mapping[str, Member], goal_ms: int, current: Collection[int]
    ) -> dict[str, Member]:
        """Who has no write as new as this one. Who holds the same as somebody who has it does, too: it was deleted since."""
        heard = {name: self._heard[name].figures for name in asked}
        return {
            name: asked[name]
            for name, figures in heard.items()
            if figures.newest_ms < goal_ms
            and figures.state_hash not in current
            and figures.behind is None
        }

    async def _hear(self, sock: socket.socket, asked: Mapping[str, Member]) -> None:
        """Return once all of these have answered."""
        missing = {name: member.address for name, member in asked.items()}

        def take(answer: Here) -> None:
            if answer.figures and missing.pop(answer.sender, None) is not None:
                self._heard[answer.sender] = Heard(answer.figures, time.monotonic())

        await self._reaching.ask(sock, missing.values, take, AGAIN_SECONDS, asks=True)
