"""A mapping that refers to large updates instead of copying them, until one of their keys changes.

The agents of a process all remember the same of a large write, and seldom touch it again.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator, Mapping, Sequence
from collections.abc import Set as AbstractSet
from itertools import chain, repeat
from typing import Final, TypeVar

SHARED_FROM: Final = 1024
"""Entries of an update from which on it is not copied."""
_MOST_SHARED: Final = 3
"""Updates referred to at a time: each costs a missing key one more lookup."""

_Value = TypeVar("_Value")


def without(entries: dict[str, _Value], keys: Collection[str]) -> dict[str, _Value]:
    """Take these keys out. What is left may be a new dictionary: one keeps the room that it once took."""
    deque(map(entries.pop, keys, repeat(None)), maxlen=0)
    return dict(entries) if len(keys) > len(entries) // 2 else entries


class CopyOnWrite(Mapping[str, _Value]):
    """Each key is in one place: among its own entries, or in one shared dictionary, which is never changed."""

    def __init__(self) -> None:
        self._own: dict[str, _Value] = {}
        self._shared: list[dict[str, _Value]] = []

    def __getitem__(self, key: str) -> _Value:
        for shared in self._shared:
            if key in shared:
                return shared[key]
        return self._own[key]

    def __contains__(self, key: object) -> bool:
        for shared in self._shared:
            if key in shared:
                return True
        return key in self._own

    def __iter__(self) -> Iterator[str]:
        return chain(self._own, *self._shared)

    def __len__(self) -> int:
        return sum(map(len, self._shared), len(self._own))

    def all_values(self) -> Iterator[_Value]:
        """Like ``values``, without a lookup for each."""
        return chain(self._own.values(), *(shared.values() for shared in self._shared))

    def among(self, keys: Collection[str]) -> set[str]:
        """Those of these keys that are there."""
        found: set[str] = set()
        for entries in filter(None, (self._own, *self._shared)):
            found |= entries.keys() & keys
        return found

    def get_all(self, keys: Collection[str]) -> Sequence[_Value | None]:
        """The value of each key; None for one that is not there."""
        values = map(self._own.get, keys)
        for shared in self._shared:
            values = map(shared.get, keys, values)
        return list(values)

    def update(self, entries: dict[str, _Value]) -> None:
        """Add or replace these entries. The caller must not change them afterwards."""
        self._unshare(entries.keys())
        if len(entries) >= SHARED_FROM and len(self._shared) < _MOST_SHARED:
            self._discard_own(entries.keys())
            self._shared.append(entries)
        else:
            self._own.update(entries)

    def discard(self, keys: AbstractSet[str]) -> None:
        """Take out those of these keys that are there."""
        self._unshare(keys)
        self._discard_own(keys)

    def _discard_own(self, keys: AbstractSet[str]) -> None:
        self._own = without(self._own, self._own.keys() & keys)

    def _unshare(self, changing: AbstractSet[str]) -> None:
        """Let go of the shared dictionaries that have one of these keys; what has others, too, is copied."""
        kept = []
        for shared in self._shared:
            if shared.keys().isdisjoint(changing):
                kept.append(shared)
            elif not shared.keys() <= changing:
                self._own.update(shared)
        self._shared = kept
