"""Deletions are kept until every declared member has them on disk, and are then collected.

The first of the live members by name asks all others for a receipt (holders.py). Once every
declared member has given one, it tells everybody (``Stable``): nothing of what they hold can be
news to anybody, so the deletions among it may go (causal stability, Baquero et al., "Making
operation-based CRDTs operation-based", 2014). A declared member that is away holds them up,
whatever happened to it; only its removal from the declaration does not.
"""

from __future__ import annotations

from math import inf
from typing import Final

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.membership.members import DEAD, LEFT
from gossipswarm_agent.core.membership.membership import Membership
from gossipswarm_agent.core.replication.holders import Holders
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.messages import Stable

LOOK: Final = 0.5
"""Seconds between two looks, at first: the next asks about what one finds, when most have it."""
LOOK_LIMIT: Final = 5.0
"""The same where deletions do not end."""
AWAY: Final = 1.0
"""The same while somebody is not here, or the first one asks."""
SPREADING: Final = 5000
"""Deletions for which the first look comes a second later."""
PATIENCE: Final = 7.0
"""Seconds without a question after which others ask, too: they missed what the first one said."""
SPREAD: Final = 0.5
"""Seconds within which agents collect what all of them may..."""
PACE: Final = 2500
"""...and one more for each so many deletions. Agents of a machine share its processors, and nobody waits for this."""
_TOKEN: Final = 0
"""Callers' tokens are above."""


class Stability:
    """Collects deletions, and knows up to where everybody has everything."""

    def __init__(
        self, ctx: Context, membership: Membership, state: State, holders: Holders
    ) -> None:
        self._ctx = ctx
        self._membership = membership
        self._state = state
        self._holders = holders
        self.stable: dict[str, int] = {}
        """Origin to a sequence up to which every member has its writes."""
        self._deleted: dict[str, int] = {}
        """What the last look found."""
        self._delay = LOOK
        self._patient_until = inf
        self._collecting = ctx.timers.add(self._collect)
        self._looking = ctx.timers.add(self._look)

    def watch(self) -> None:
        """There may be deletions now."""
        if not self._looking.is_set and self._state.tombstone_count:
            # Whoever is asked about a large deletion that is still on its way fetches it a second time.
            self._looking.set(self._ctx.now.mono + LOOK + self._state.tombstone_count / SPREADING)
            self._wait()

    def handle(self, message: Stable) -> None:
        """Every member has this."""
        for origin, last in message.seen.items():
            self.stable[origin] = max(last, self.stable.get(origin, 0))
        if not self._collecting.is_set:
            within = SPREAD + self._state.tombstone_count / PACE
            self._collecting.set(self._ctx.now.mono + self._ctx.rng.uniform(0.0, within))
        self._wait()

    def _collect(self) -> None:
        self._ctx.count("tombstones_collected", self._state.collect(self.stable))

    def _look(self) -> None:
        now = self._ctx.now.mono
        if not self._state.tombstone_count:
            self._delay, self._deleted = LOOK, {}
        elif not self._is_to_ask():
            self._looking.set(now + AWAY)
        else:
            asked, self._deleted = self._deleted, self._state.deletions()
            self._looking.set(now + (self._delay if self._deleted else AWAY))
            if asked:
                self._delay = min(LOOK_LIMIT, 2 * self._delay)
                everybody = len(self._membership.live())
                self._holders.ask(
                    _TOKEN, everybody, lambda names: self._held(asked, names), seen=asked
                )

    def _wait(self) -> None:
        self._patient_until = self._ctx.now.mono + PATIENCE * self._ctx.rng.uniform(1.0, 2.0)

    def _is_to_ask(self) -> bool:
        membership = self._membership
        if membership.seeking:
            return False  # alone for now: what others have is not known
        others = [each for each in membership.live() if membership.reachable(each.region)]
        is_first = all(self._ctx.name < each.name for each in others)
        patient_until = max(self._patient_until, self._holders.asked_at + PATIENCE)
        if not is_first and self._ctx.now.mono < patient_until:
            return False
        return self._awaited() <= {each.name for each in others}

    def _held(self, seen: dict[str, int], holders: list[str]) -> None:
        if self._awaited() <= set(holders):
            message = Stable(self._ctx.name, seen)
            self._ctx.flood(message)
            self.handle(message)

    def _awaited(self) -> set[str]:
        """Who must have a deletion before it goes: all that are declared or here.

        Without a declaration the dead may come back, too.
        """
        membership = self._membership
        gone = LEFT if membership.declared is None else DEAD
        names = {each.name for each in membership.members.values() if each.status < gone}
        return names.union(membership.declared or ()) - {self._ctx.name}
