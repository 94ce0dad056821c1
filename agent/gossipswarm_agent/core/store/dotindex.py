"""Rows by the write that they belong to. Mostly somebody lacks what came last, which is looked through; all rows are put in order only for
who asks for earlier ones, and most agents never are."""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from operator import attrgetter
from typing import Final

from gossipswarm_agent.core.wire.batch import cut, within
from gossipswarm_agent.core.wire.rows import Batch, Ranges, Row, Run

_RECENT: Final = 4096
"""The latest rows, at least, that are looked through."""

_SPARE: Final = 4096
"""Rows noted, beyond twice as many as there were at first, from which on it is cheaper to begin anew."""

_sequence = attrgetter("sequence")


class DotIndex:
    """Finds rows by dot, among them some that are not kept any more."""

    def __init__(self, kept: Callable[[], Iterable[Row]]) -> None:
        self._kept = kept
        self._by_origin: dict[str, list[Row]] | None = None
        """In the order of their sequences; None = to be made of the rows that are kept."""
        self._latest: deque[tuple[Sequence[Run], Sequence[Row]]] = deque()
        """Rows that came together, and the runs that they are of."""
        self._count = 0
        """Rows in these."""
        self._earlier: dict[str, int] = {}
        """Highest sequence of a row that came before these, by origin."""
        self._new: list[Sequence[Row]] = []
        self._noted = 0
        self._limit = 0

    def note(self, batch: Batch) -> None:
        """These rows came."""
        rows = batch.rows
        self._latest.append((batch.runs, rows))
        self._count += len(rows)
        while self._count - len(self._latest[0][1]) >= _RECENT:
            runs, former = self._latest.popleft()
            self._count -= len(former)
            for origin, first, dots, _ in runs:
                if first + dots - 1 > self._earlier.get(origin, 0):
                    self._earlier[origin] = first + dots - 1
        if self._by_origin is not None:
            self._new.append(rows)
            self._noted += len(rows)
            if self._noted > self._limit:
                self.begin_anew()

    def begin_anew(self) -> None:
        """Many of the rows are not kept any more."""
        self._by_origin = None
        self._new = []

    def rows(self, ranges: Ranges) -> list[Row]:
        """All that is known of these writes."""
        earlier = self._earlier
        if all(
            low > earlier.get(origin, 0) for origin, spans in ranges.items() for low, _ in spans
        ):
            latest = {
                (row.key, row.dot): row  # once, however often it came
                for runs, rows in self._latest
                for row in cut(rows, within(runs, ranges))
            }
            return list(latest.values())
        found: list[Row] = []
        by_origin = self._up_to_date()
        for origin, spans in ranges.items():
            rows = by_origin.get(origin, [])
            for low, high in spans:
                first = bisect_left(rows, low, key=_sequence)
                found += rows[first : bisect_right(rows, high, first, key=_sequence)]
        return found

    def _up_to_date(self) -> dict[str, list[Row]]:
        if self._by_origin is None:
            self._by_origin = {}
            self._new = [list(self._kept())]
            self._noted = len(self._new[0])
            self._limit = 2 * self._noted + _SPARE
        by_origin = self._by_origin
        unsorted = set()
        for rows in self._new:
            for row in rows:
                known = by_origin.setdefault(row.origin, [])
                if known and known[-1].sequence > row.sequence:
                    unsorted.add(row.origin)
                known.append(row)
        for origin in unsorted:
            by_origin[origin].sort(key=_sequence)
        self._new = []
        return by_origin
