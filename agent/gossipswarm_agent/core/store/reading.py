"""What a reader sees: values assembled from leaves, with version, etag and conflicts.

A leaf that has a value and leaves below it (written concurrently) is an overlap: the side with the latest
write is visible, the other is hidden. An empty object is no value in this sense; it merely marks that the
object exists.
"""

from __future__ import annotations

import itertools
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Any, NamedTuple, Protocol, TypeAlias

import msgspec

from gossipswarm_agent.core import clock, paths
from gossipswarm_agent.core.results import Change, Reading
from gossipswarm_agent.core.store.resolution import EMPTY_OBJECT, Policies
from gossipswarm_agent.core.store.versions import agent_of
from gossipswarm_agent.core.wire.rows import MASK, Row


class Leaves(Protocol):
    """Where rows are read from: the store, or the store as it will be after a write."""

    @property
    def overlaps(self) -> Collection[str]:
        """Leaves that have a value and may have leaves below them."""

    def rows(self, key: str) -> tuple[Row, ...]:
        """Current rows of a leaf."""

    def below(self, key: str, after: str = "") -> Sequence[str]:
        """Leaves strictly below a key, in order."""


Contests: TypeAlias = dict[str, bool | None]
"""Overlaps that were decided while something is read: whether the value won."""


class Summary(msgspec.Struct, frozen=True, gc=False):
    """State of a key without its value. ``etag`` is empty where nothing is visible."""

    version: int
    etag: str


def etag_of(total: int) -> str:
    """The etag of rows whose hashes add up to this."""
    return f"{total & MASK:016x}"


class _Subtree(NamedTuple):
    visible: list[tuple[str, tuple[Row, ...]]]
    """Visible leaves and their current rows."""
    version: int
    contested: bool


class _Still:
    """A key and the leaves below it as they were at one moment. Nobody has decided what another hides."""

    overlaps: Collection[str] = ()

    def __init__(self, leaves: Leaves, key: str) -> None:
        self._below = leaves.below(key)
        self._rows = {leaf: leaves.rows(leaf) for leaf in (key, *self._below)}

    def rows(self, key: str) -> tuple[Row, ...]:
        return self._rows[key]

    def below(self, key: str, after: str = "") -> Sequence[str]:
        del key, after  # it is asked for everything
        return self._below


class Reader:
    """Reads leaves under certain policies."""

    __slots__ = ("_leaves", "policies")

    def __init__(self, leaves: Leaves, policies: Policies) -> None:
        self._leaves = leaves
        self.policies = policies

    def still(self, key: str) -> Reader | None:
        """Reads this key as it is now, from any thread and whatever is written meanwhile; None where overlaps have to be decided."""
        return None if self._leaves.overlaps else Reader(_Still(self._leaves, key), self.policies)

    def read(self, key: str) -> Reading | None:
        """The visible value of a key, or None."""
        found = self._subtree(key)
        if not found.visible:
            return None
        policies = self.policies
        newest = max((policies.winner(rows) for _, rows in found.visible), key=lambda row: row.age)
        return Reading(
            key,
            self._assemble(key, found.visible),
            found.version,
            self._etag(found.visible),
            clock.milliseconds(newest.clock),
            agent_of(newest.origin),
            found.contested or any(policies.is_open(rows) for _, rows in found.visible),
            f"{newest.origin}:{newest.sequence}",
        )

    def summary(self, key: str) -> Summary:
        """Version and etag of a key; version 0 where nothing is known of it."""
        found = self._subtree(key)
        return Summary(found.version, self._etag(found.visible) if found.visible else "")

    def leaf(self, key: str) -> Reading | None:
        """The visible value of one leaf, whatever lies below it."""
        rows = self._leaves.rows(key)
        contests: Contests = {}
        if not self._is_live(rows) or self._is_hidden(key, contests):
            return None
        winner = self.policies.winner(rows)
        return Reading(
            key,
            self.policies.value(rows),
            max(row.version for row in rows),
            self._etag([(key, rows)]),
            clock.milliseconds(winner.clock),
            agent_of(winner.origin),
            self.policies.is_open(rows) or self.contest(key, contests) is not None,
            f"{winner.origin}:{winner.sequence}",
        )

    def leaves(self, prefix: str, after: str = "") -> Iterator[str]:
        """Keys of the visible leaves at and below ``prefix`` that come after ``after``, in order."""
        contests: Contests = {}
        candidates = self._leaves.below(prefix, after)
        for key in itertools.chain((prefix,) if prefix > after else (), candidates):
            if self._is_live(self._leaves.rows(key)) and not self._is_hidden(key, contests):
                yield key

    def assemble(self, key: str, leaves: Iterable[str]) -> Any:
        """The value of a key that has these visible leaves, of which there is one at least."""
        return self._assemble(key, [(leaf, self._leaves.rows(leaf)) for leaf in leaves])

    def hidden(self, prefix: str) -> Iterator[Row]:
        """What overlaps hide at and below ``prefix`` (``""``: anywhere), one row a leaf."""
        contests: Contests = {}
        start = f"{prefix}." if prefix else ""
        found = {leaf for key in self._leaves.overlaps for leaf in (key, *self._leaves.below(key))}
        for key in sorted(found):
            if key == prefix or key.startswith(start):
                rows = self._leaves.rows(key)
                if self._is_live(rows) and self._is_hidden(key, contests):
                    yield self.policies.winner(rows)

    def value(self, key: str) -> msgspec.Raw:
        """The encoded value of a leaf that has one."""
        return self.policies.winner(self._leaves.rows(key)).value

    def undeleted(self, key: str) -> msgspec.Raw | None:
        """The encoded value of a leaf; None where there is none, or where one of several concurrent writes deleted it."""
        rows = self._leaves.rows(key)
        if not rows or any(row.deleted for row in rows):
            return None
        return self.policies.winner(rows).value

    def change(self, key: str, contests: Contests | None = None) -> Change:
        """What a watcher is told of a leaf. ``contests``: an empty dictionary for all leaves that are read at one moment."""
        rows = self._leaves.rows(key)
        if not rows:
            return Change("", key, None, True, 0, 0, "")
        winner = self.policies.winner(rows)
        deleted = winner.deleted or self._is_hidden(key, {} if contests is None else contests)
        return Change(
            f"{winner.origin}:{winner.sequence}",
            key,
            None if deleted else self.policies.value(rows),
            deleted,
            max(row.version for row in rows),
            clock.milliseconds(winner.clock),
            agent_of(winner.origin),
        )

    def sides(self, key: str) -> tuple[Row | None, list[Row]]:
        """The two sides of an overlap: the value at ``key``, and the live rows below it."""
        rows = self._leaves.rows(key)
        at = self.policies.winner(rows) if self._is_live(rows) else None
        if at is not None and at.value == EMPTY_OBJECT:
            at = None
        rows_below = (self._leaves.rows(leaf) for leaf in self._leaves.below(key))
        return at, [self.policies.winner(rows) for rows in rows_below if self._is_live(rows)]

    def contest(self, key: str, known: Contests) -> bool | None:
        """Whether the value of a leaf won over what lies below it; None where there is nothing to decide."""
        if key not in self._leaves.overlaps:
            return None
        if key not in known:
            at, below = self.sides(key)
            known[key] = None if at is None or not below else all(at.age > row.age for row in below)
        return known[key]

    # --- parts ------------------------------------------------------------------------------------

    def _subtree(self, key: str) -> _Subtree:
        candidates = [(leaf, self._leaves.rows(leaf)) for leaf in self._leaves.below(key)]
        rows = self._leaves.rows(key)
        if rows:
            candidates.insert(0, (key, rows))
        visible = [(leaf, rows) for leaf, rows in candidates if self._is_live(rows)]
        contested = False
        if self._leaves.overlaps:
            contests: Contests = {}
            shown = [(leaf, rows) for leaf, rows in visible if not self._is_hidden(leaf, contests)]
            contested = len(shown) < len(visible) or any(
                self.contest(above, contests) is not None for above in paths.ancestors(key)
            )
            visible = shown
        version = sum(max(row.version for row in rows) - 1 for _, rows in candidates)
        return _Subtree(visible, 1 + version if candidates else 0, contested)

    def _assemble(self, key: str, visible: list[tuple[str, tuple[Row, ...]]]) -> Any:
        value = self.policies.value
        if len(visible) == 1 and visible[0][0] == key:
            return value(visible[0][1])
        start = len(key) + 1 if key else 0
        return paths.assemble(
            {tuple(paths.split(leaf[start:])): value(rows) for leaf, rows in visible}
        )

    def _etag(self, visible: list[tuple[str, tuple[Row, ...]]]) -> str:
        total = sum(row.hash for _, rows in visible for row in self.policies.visible(rows))
        return etag_of(total)

    def _is_live(self, rows: tuple[Row, ...]) -> bool:
        return bool(rows) and not self.policies.winner(rows).deleted

    def _is_hidden(self, key: str, contests: Contests) -> bool:
        """Whether an overlap is decided against this leaf."""
        if not self._leaves.overlaps:
            return False
        return self.contest(key, contests) is False or any(
            self.contest(above, contests) for above in paths.ancestors(key)
        )
