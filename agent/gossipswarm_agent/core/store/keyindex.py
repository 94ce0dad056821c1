"""Which keys lie below which: kept cheap where rows come in, put in order only when somebody reads."""

from __future__ import annotations

from bisect import bisect_left, bisect_right, insort
from collections.abc import Collection, Iterable, Sequence
from collections.abc import Set as AbstractSet
from itertools import chain, filterfalse
from typing import Final

from gossipswarm_agent.core.wire.rows import parents_of

_ONE_BY_ONE: Final = 64
"""Up to this many keys are inserted or removed singly; going through all pays above."""

_GONE_FACTOR: Final = 3
"""Once so many times more leaves went than there are, their prefixes are swept up."""


class KeyIndex:
    """The keys of all leaves: in order, and as the set of their proper prefixes.

    ``interior`` has every key that some leaf lies below, and may have some that none does any more.
    """

    __slots__ = ("_gone", "_new", "_ordered", "interior")

    def __init__(self) -> None:
        self.interior: set[str] = set()
        self._ordered: list[str] = []
        self._new: list[Collection[str]] = []
        """As they came: the agents of a process share them."""
        self._gone = 0
        """Leaves that went since ``interior`` was exact."""

    def add(self, keys: Collection[str], parents: AbstractSet[str]) -> Sequence[str]:
        """Note leaves that were not there before, and the keys one step above them; the prefixes that became interior."""
        self._new.append(keys)
        return self._raise(parents)

    def _raise(self, parents: AbstractSet[str]) -> Sequence[str]:
        """Note that there are leaves one step below these keys; those that became interior by it."""
        interior = self.interior
        risen: list[str] = []
        for prefix in parents - interior:
            while prefix and prefix not in interior:
                interior.add(prefix)
                risen.append(prefix)
                prefix = prefix.rpartition(".")[0]
        return risen

    def remove(self, keys: AbstractSet[str]) -> None:
        """Note that these leaves, which were there, went."""
        if len(keys) <= _ONE_BY_ONE:
            ordered = self._in_order()
            for key in keys:
                del ordered[bisect_left(ordered, key)]
        else:
            self._ordered = list(filterfalse(keys.__contains__, self._ordered))
            self._new = [list(filterfalse(keys.__contains__, chain(*self._new)))]
        self._gone += len(keys)
        if self._gone > _GONE_FACTOR * sum(map(len, self._new), len(self._ordered)):
            self._gone, self.interior = 0, set()
            self._raise(parents_of(chain(self._ordered, *self._new)))

    def forget_empty(self, keys: Iterable[str]) -> set[str]:
        """Take those of these keys for interior no more that no leaf lies below; which they are."""
        empty = {key for key in keys if not self.below(key)}
        if empty:
            # With all prefixes below them: where one is interior, ``add`` takes those above it for interior, too.
            self.interior = {prefix for prefix in self.interior if not _is_within(prefix, empty)}
        return empty

    def below(self, key: str, after: str = "") -> Sequence[str]:
        """Leaves strictly below ``key`` (``""``: all but the swarm's own), in order, from ``after`` on."""
        if not key:
            return self._span("", "$", after) + self._span("%", "", after)
        if key not in self.interior:
            return ()
        # "/" is the character after ".", so this span is exactly what starts with "key.".
        return self._span(key + ".", key + "/", after)

    def _span(self, start: str, end: str, after: str) -> list[str]:
        ordered = self._in_order()
        first = bisect_left(ordered, start)
        if after:
            first = max(first, bisect_right(ordered, after))
        return ordered[first : bisect_left(ordered, end) if end else None]

    def _in_order(self) -> list[str]:
        if self._new:
            new, self._new = list(chain(*self._new)), []
            if len(new) <= _ONE_BY_ONE:
                for key in new:
                    insort(self._ordered, key)
            else:
                self._ordered += new
                self._ordered.sort()
        return self._ordered


def _is_within(prefix: str, keys: AbstractSet[str]) -> bool:
    while prefix and prefix not in keys:
        prefix = prefix.rpartition(".")[0]
    return bool(prefix)
