"""Former versions of every key: the rows that others took the place of, and who wrote them, when and why.

Of the former rows of a leaf one is kept while fewer than ``history_versions`` are later and the values of those have less than
``history_bytes``. That depends on which rows there were and on nothing else, so agents that have seen the same remember the same.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from collections.abc import Set as AbstractSet
from itertools import chain
from operator import attrgetter
from typing import TypeAlias

from gossipswarm_agent.core.settings import DEFAULTS, Settings
from gossipswarm_agent.core.store.copy_on_write import CopyOnWrite
from gossipswarm_agent.core.wire.rows import Dot, Row

age_of: Callable[[Row], tuple[int, str, int]] = attrgetter("clock", "origin", "sequence")
"""``Row.age``, without a call of Python's for each row."""
_limits_of = attrgetter("history_versions", "history_bytes", "history_exclude")

_Versions: TypeAlias = tuple[Row, ...]


class Replaced:
    """Rows that others took the place of at once, and what that does to a history: worked out once for all that are alike."""

    __slots__ = ("after", "before", "keys", "limits", "rows")

    def __init__(self, rows: Sequence[Row]) -> None:
        self.rows = rows
        self.keys = [row.key for row in rows]
        self.limits: tuple[int, int, Sequence[str]] | None = None
        self.before: Sequence[_Versions | None] = []
        """What was remembered of their leaves..."""
        self.after: dict[str, _Versions] = {}
        """...and is then."""


class History:
    """The former rows of one store, by leaf."""

    def __init__(self) -> None:
        self._rows: CopyOnWrite[_Versions] = CopyOnWrite()
        """The latest last."""
        self.forked: set[str] = set()
        """Leaves that had concurrent writes, or may have had."""
        self._settings = DEFAULTS
        self._limits = _limits_of(DEFAULTS)
        self._excluded: tuple[str, ...] = ()

    def keep(self, settings: Settings) -> None:
        """Remember as much as these say, from now on."""
        if settings is self._settings:
            return
        self._settings = settings
        before, self._limits = self._limits, _limits_of(settings)
        self._excluded = tuple(f"{prefix}." for prefix in settings.history_exclude)
        if before != self._limits:
            kept = {key: self._cut(key, rows) for key, rows in self._rows.items()}
            self._rows = CopyOnWrite()
            self._rows.update({key: rows for key, rows in kept.items() if rows})

    def add(self, replaced: Replaced) -> None:
        """Others took the place of these rows."""
        if not replaced.rows or not self._limits[0]:
            return
        before = self._rows.get_all(replaced.keys)
        if replaced.limits != self._limits or replaced.before != before:
            replaced.limits, replaced.before = self._limits, before
            replaced.after = self._after(replaced)
        self._rows.update(replaced.after)

    def _after(self, replaced: Replaced) -> dict[str, _Versions]:
        most, room, _ = self._limits
        large = 0 if self._excluded else room // most
        after: dict[str, _Versions] = {}
        for key, row, former in zip(replaced.keys, replaced.rows, replaced.before, strict=True):
            former = after.get(key, former) or ()
            if len(row.value) > large or (former and former[-1].clock >= row.clock):
                former = self._cut(key, (*former, row))
            elif len(former) < most:
                former += (row,)
            else:
                former = former[1:] + (row,)  # noqa: RUF005 - half the time of what looks better
            if former:
                after[key] = former
        return after

    def add_late(self, row: Row) -> None:
        """This row came after others that had taken its place."""
        for each in self._rows.get(row.key, ()):
            if each.sequence == row.sequence and each.origin == row.origin:
                return
            if not each.covers(row) and not row.covers(each):
                self.forked.add(row.key)
        self.add(Replaced((row,)))

    def excludes(self, key: str) -> bool:
        """Whether former versions of this leaf are not to be remembered."""
        return bool(self._excluded) and f"{key}.".startswith(self._excluded)

    def _cut(self, key: str, rows: Iterable[Row]) -> _Versions:
        """Those of these rows of a leaf that are to be kept, the latest last."""
        most, room, _ = self._limits
        if self.excludes(key):
            return ()
        ordered = sorted(rows, key=age_of)
        start = len(ordered)
        while start > max(0, len(ordered) - most) and room > 0:
            start -= 1
            room -= len(ordered[start].value)
        return tuple(ordered[start:])

    def __iter__(self) -> Iterator[Row]:
        """Every former row, in any order."""
        return chain.from_iterable(self._rows.all_values())

    def keys(self) -> AbstractSet[str]:
        """The leaves that have former rows, as of now."""
        return set(self._rows)

    def of(self, key: str) -> Sequence[Row]:
        """The former rows of a leaf, the latest last."""
        return self._cut(key, self._rows.get(key, ()))

    def holds(self, row: Row) -> bool:
        """Whether this is a former row."""
        return row in self._rows.get(row.key, ())

    def forget(self, keys: AbstractSet[str]) -> None:
        """Drop the former rows of these leaves."""
        self.forked.difference_update(keys)
        self._rows.discard(keys)

    def remove(self, key: str, dots: Collection[Dot]) -> None:
        """Drop the former rows of a leaf that belong to these writes."""
        rows = tuple(row for row in self._rows.get(key, ()) if row.dot not in dots)
        self._rows.discard({key})
        if rows:
            self._rows.update({key: rows})
