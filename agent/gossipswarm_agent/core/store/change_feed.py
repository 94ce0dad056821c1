"""Rows for those who follow an agent's state from outside the swarm: by dot while they follow, all of them to begin with."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from gossipswarm_agent.core.store.store import Store, counted
from gossipswarm_agent.core.wire.rows import Dot, Ranges, Row


class ChangeFeed:
    """Takes rows out of one state."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self.mended = 0
        """Times that rows came or went in a way that no version vector tells: who follows has to begin again."""

    def rows(self, ranges: Ranges) -> list[Row]:
        """Current rows of these dots, in the order of their dots."""
        return self._store.written(ranges)

    def everything(self, prefixes: Sequence[str] | None) -> Iterator[Row]:
        """Every current row at and below these keys (None: all there are), as of now, whatever happens while they are taken.

        Rows of one write need not follow each other.
        """
        store = self._store
        if prefixes is None:
            return iter(store.all_rows())
        keys = {key for prefix in prefixes for key in (prefix, *store.below(prefix))}
        return iter([row for key in sorted(keys) for row in store.rows(key)])

    def hash_below(self, key: str) -> int:
        """What the rows below a key add to the hash of the state."""
        store = self._store
        return sum(row.hash for leaf in store.below(key) for row in counted(store.rows(leaf)))

    def dots(self) -> dict[str, frozenset[Dot]]:
        """The writes that the current rows of each leaf belong to; leaves that are merely deleted left out."""
        store = self._store
        return {
            key: frozenset(row.dot for row in store.rows(key))
            for key, one in store.leaves.items()
            if not one.deleted or key in store.siblings
        }


def within(rows: Iterable[Row], prefixes: Sequence[str] | None) -> Iterable[Row]:
    """Those of the rows that are at or below one of these keys; None: all of them."""
    if prefixes is None:
        return rows
    exact, above = frozenset(prefixes), tuple(f"{prefix}." for prefix in prefixes)
    return [row for row in rows if row.key.startswith(above) or row.key in exact]
