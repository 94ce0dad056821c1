"""The textbook mode (``eager: false``): news waits for the next round and goes to random peers.

Demers et al., "Epidemic Algorithms for Replicated Database Maintenance" (1987), rumor mongering with a
fixed number of rounds. Rounds are aligned to the wall clock, so agents with sane clocks step together and
a write's spread can be read as the table that the literature prints.
"""

from __future__ import annotations

from collections.abc import Sequence
from math import ceil, log
from typing import Final

import msgspec

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Send
from gossipswarm_agent.core.membership.membership import Member, Membership
from gossipswarm_agent.core.regions.regions import Regions
from gossipswarm_agent.core.replication.broadcast import DIRECT
from gossipswarm_agent.core.wire.frames import Address, Frame

HOT_LIMIT: Final = 2048
"""Rumors told at the same time; repair carries what does not fit."""
EXTRA_ROUNDS: Final = 3


class _Rumor(msgspec.Struct):
    frame: Frame
    hop: int
    heard_in: int
    left: int


class Peers:
    """Random choice of whom to talk to: ``region_affinity`` of the choices stay in the own region."""

    def __init__(self, ctx: Context, membership: Membership, regions: Regions) -> None:
        self._ctx = ctx
        self._membership = membership
        self._regions = regions
        self._version: tuple[object, ...] = ()
        self._home: Sequence[Member] = ()
        self._away: Sequence[Member] = ()

    def within_reach(self) -> list[Member]:
        """Every live member that may be talked to."""
        self._refresh()
        return [*self._home, *self._away]

    def choose(self, count: int) -> list[Member]:
        """Up to ``count`` different reachable live members."""
        self._refresh()
        home, away, rng = self._home, self._away, self._ctx.rng
        if len(home) + len(away) <= count:
            return [*home, *away]
        affinity = self._ctx.settings.region_affinity
        at_home = sum(rng.random() < affinity for _ in range(count)) if away else count
        at_home = max(min(at_home, len(home)), count - len(away))
        return rng.sample(home, at_home) + rng.sample(away, count - at_home)

    def _refresh(self) -> None:
        version = (self._membership.version, self._regions.version, self._regions.closed)
        if version != self._version:
            self._version = version
            live = self._membership.live()
            region = self._ctx.region
            self._home = [member for member in live if member.region == region]
            self._away = [
                member
                for member in live
                if member.region != region
                and member.region not in self._regions.closed
                and self._regions.linked(region, member.region)
            ]


class Rounds:
    """News of this agent, told to ``fanout`` random peers a round until it is old."""

    def __init__(self, ctx: Context, membership: Membership, peers: Peers) -> None:
        self._ctx = ctx
        self._membership = membership
        self._peers = peers
        self._hot: list[_Rumor] = []
        self._timer = ctx.timers.add(self._tell)

    @property
    def hot(self) -> bool:
        """Whether something is still being told."""
        return bool(self._hot)

    def hear(self, frame: Frame, hop: int) -> None:
        """A frame is news here: tell it from the next round on. ``hop`` is what the receivers will see."""
        settings = self._ctx.settings
        if settings.mode == "pull":
            return
        if len(self._hot) >= HOT_LIMIT:
            self._hot.pop(0)
            self._ctx.count("rumors_overflow")
        size = max(self._membership.size, 2)
        rounds = ceil(log(size) / log(settings.fanout + 1)) + EXTRA_ROUNDS
        self._hot.append(_Rumor(frame, hop, self._round(), rounds))
        self._timer.no_later_than(self._next_round())

    def _round(self) -> int:
        return self._ctx.now.wall // self._ctx.settings.interval

    def _next_round(self) -> float:
        """When the next round begins, on the monotonic clock."""
        interval = self._ctx.settings.interval
        return self._ctx.now.mono + (interval - self._ctx.now.wall % interval) / 1000

    def _tell(self) -> None:
        """Tell what was heard before this round began."""
        current = self._round()
        told = [rumor for rumor in self._hot if rumor.heard_in < current]
        if told:
            targets: tuple[Address, ...] = tuple(
                peer.address for peer in self._peers.choose(self._ctx.settings.fanout)
            )
            for rumor in told:
                if targets:
                    self._ctx.effects.append(Send(targets, rumor.frame, rumor.hop, DIRECT))
                rumor.left -= 1
        self._hot = [rumor for rumor in self._hot if rumor.left > 0]
        if self._hot:
            self._timer.set(self._next_round())
