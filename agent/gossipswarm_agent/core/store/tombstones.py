"""Collecting deletions once everybody has them, and remembering that it was done."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from gossipswarm_agent.core.store.store import Store
from gossipswarm_agent.core.wire.rows import Dot, Ranges


class Tombstones:
    """Causal stability: a deletion may go when every declared member has it, never for its age."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.collected: dict[str, int] = {}
        """Highest sequence of a row that was collected, by origin."""

    def collect(self, stable: Mapping[str, int]) -> int:
        """Collect the deletions that are causally stable; how many leaves were deleted then."""
        before = self._store.tombstones
        for each in self._store.collect(stable):
            self.note(each.last.items())
        return before - self._store.tombstones

    def waiting(self) -> dict[str, int]:
        """Origin to the last of its tombstones that wait to become causally stable."""
        last: dict[str, int] = {}
        for each in self._store.deletions:
            for origin, sequence in each.last.items():
                last[origin] = max(sequence, last.get(origin, 0))
        return last

    def note(self, dots: Iterable[Dot]) -> None:
        """Rows of these writes went although nothing took their place."""
        for origin, sequence in dots:
            self.collected[origin] = max(self.collected.get(origin, 0), sequence)

    def beyond(self, seen: Mapping[str, int]) -> bool:
        """Whether somebody who has seen this much may hold what a tombstone deleted that was collected."""
        return any(seen.get(origin, 0) < last for origin, last in self.collected.items())

    def among(self, claims: Ranges) -> bool:
        """Whether a collected row may be one of these."""
        return any(
            low <= self.collected.get(origin, 0)
            for origin, spans in claims.items()
            for low, _ in spans
        )

    def forget_above(self, origin: str, last: int) -> None:
        """The dots of this origin above ``last`` stand for other writes from now on."""
        if self.collected.get(origin, 0) > last:
            self.collected[origin] = last
