"""The leaves: which rows are current, and the join that decides it.

A leaf holds the rows of which none has seen another; normally there is exactly one. An incoming row is
stale if a held one covers it; otherwise it takes the place of those it covers and stands beside the rest.
That makes the store a join-semilattice: what it holds depends on the set of rows that came, not on their
order or number.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final

import msgspec

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.store.claims import OWNERS, Claims
from gossipswarm_agent.core.store.copy_on_write import CopyOnWrite, without
from gossipswarm_agent.core.store.dotindex import DotIndex
from gossipswarm_agent.core.store.history import History, Replaced, age_of
from gossipswarm_agent.core.store.joining import Deletions, Held, deletions, join
from gossipswarm_agent.core.store.keyindex import KeyIndex
from gossipswarm_agent.core.store.resolution import EMPTY_OBJECT
from gossipswarm_agent.core.wire.rows import (
    BUCKETS,
    MASK,
    Batch,
    Dot,
    Ranges,
    Row,
    RowId,
    bucket_of,
    dot_of,
    parents_of,
)

COLLECTED_LIMIT: Final = 4096
"""Collected tombstones that are remembered at least, with what they deleted: the latest, and never half of a write."""
_SPARE: Final = 64
"""Deleted leaves that are noted, beyond twice as many as there are tombstones, from which on it is cheaper to begin anew."""


class Outcome(msgspec.Struct, gc=False):
    """What an insertion did."""

    changed: Sequence[str]
    """Leaves whose only current row is another now, or is the first."""
    contended: dict[str, tuple[Row, ...]]
    """Leaves that hold concurrent rows now or did before: their rows before."""
    overlapped: set[str]
    """Leaves with a value that have leaves below them, where either side changed."""


class Store:
    """Current rows by leaf."""

    def __init__(self) -> None:
        self.leaves: dict[str, Row] = {}
        """Leaf to its current row (one of them, where there are several)."""
        self.siblings: dict[str, tuple[Row, ...]] = {}
        """Leaf to all its current rows, where writes were concurrent."""
        self.tombstones = 0
        """Number of leaves with a deletion among their current rows."""
        self.deletions: list[Deletions] = []
        """Where that is the only row, by when they came: what is to be collected once everybody has it. Some of their leaves may be
        in use again."""
        self._deletions_size = 0
        """Leaves in them."""
        self.overlaps: set[str] = set()
        """Leaves that have a value and, perhaps, leaves below them."""
        self.collected: CopyOnWrite[Row] = CopyOnWrite()
        """Collected tombstones. A write that did not know one brings it back, and loses or wins like
        everywhere else; a new local write goes on from it."""
        self._collections: deque[Deletions] = deque()
        """These tombstones by when they came; some may be gone from above."""
        self._collections_size = 0
        """Tombstones in them."""
        self._collected_below: set[str] = set()
        """The keys one step above them: a batch that is about others needs no look at each row."""
        self.history = History()
        self.index = KeyIndex()
        self.hash = 0
        """Sum of the hashes of the current rows. A deletion counts only beside a concurrent write: agents collect the
        others at different moments, and are not different for that."""
        self._dots = DotIndex(self.remembered)
        self._claims = Claims(lambda: (row for key in self.below(OWNERS) for row in self.rows(key)))

    # --- reading ----------------------------------------------------------------------------------

    def __len__(self) -> int:
        return len(self.leaves)

    def rows(self, key: str) -> tuple[Row, ...]:
        """The current rows of a leaf: none, one, or several concurrent ones."""
        row = self.leaves.get(key)
        if row is None:
            return ()
        if self.siblings and key in self.siblings:
            return self.siblings[key]
        return (row,)

    def all_rows(self) -> list[Row]:
        """Every current row, in any order."""
        siblings = self.siblings
        if not siblings:
            return list(self.leaves.values())
        return [row for key, one in self.leaves.items() for row in siblings.get(key, (one,))]

    def bucket_hashes(self) -> list[int]:
        """The hash by groups of keys, for two agents that differ and want to know where. A look at every leaf."""
        sums = [0] * BUCKETS
        for row in self.all_rows():
            if not row.deleted or row.key in self.siblings:
                sums[bucket_of(row.key)] += row.hash
        return [each & MASK for each in sums]

    def remembered(self) -> list[Row]:
        """Every row there is: the current ones, the former ones, and tombstones that were collected."""
        return [*self.all_rows(), *self.history, *self.collected.all_values()]

    def versions(self, key: str) -> list[Row]:
        """All rows of a leaf that there are, the latest last."""
        collected = self.collected.get(key)
        current = self.rows(key) if collected is None else (collected,)
        return sorted((*self.history.of(key), *current), key=age_of)

    def written(self, ranges: Ranges, *, ever: bool = False) -> list[Row]:
        """Current rows of these writes, or all that there are (``ever``), in the order of their dots."""
        is_wanted = self._is_remembered if ever else self._is_current
        return sorted(filter(is_wanted, self._dots.rows(ranges)), key=dot_of)

    def _is_current(self, row: Row) -> bool:
        return row in self.rows(row.key)

    def _is_remembered(self, row: Row) -> bool:
        return (
            self._is_current(row) or self.collected.get(row.key) == row or self.history.holds(row)
        )

    def lacks(self, row: Row | RowId) -> bool:
        """Whether a row, if it was here before, went for no good reason: nothing here covers it, and it is no
        tombstone of a leaf that is not in use."""
        collected = self.collected.get(row.key)
        held = self.rows(row.key) if collected is None else (collected,)
        if any(other.dot == row.dot or other.covers(row) for other in held):
            return False
        return not row.deleted or (bool(held) and collected is None)

    def below(self, key: str, after: str = "") -> Sequence[str]:
        """Leaves strictly below ``key``, in order, from ``after`` on."""
        return self.index.below(key, after)

    def claims(self, owner: str) -> Collection[str]:
        """See ``Claims.of``."""
        return self._claims.of(owner)

    # --- joining ----------------------------------------------------------------------------------

    def insert(self, batch: Batch) -> Outcome:
        """Join every row of the batch in."""
        keys = batch.keys
        risen: list[str] = []
        held = self._held(keys)
        if (
            self._collected_below
            and not self._collected_below.isdisjoint(batch.parents)
            and not (held and all(held))
            and (collected := self.collected.among(keys))
        ):
            risen += self._restore(collected)
            held = self._held(keys)
        joined = join(batch, held)
        self.leaves.update(joined.rows)
        self.hash += joined.hash
        self.tombstones += joined.tombstones
        if joined.deleted is not None:
            self._note_deletions(joined.deleted)
        self.history.add(joined.replaced)
        if joined.new:
            risen += self.index.add(joined.new, batch.parents)
        outcome = Outcome(joined.changed, {}, set())
        for row in joined.contended:
            self._join(row, outcome)
        interior = self.index.interior
        # Between two sets, the smaller one is gone through.
        touched = set(keys) if joined.contended else joined.rows.keys()
        if risen or self.overlaps or not touched.isdisjoint(interior):
            self._note_overlaps(keys, risen, outcome)
        self._dots.note(batch)
        self._claims.note(batch)
        return outcome

    def _held(self, keys: Sequence[str]) -> Sequence[Held]:
        """What each of these leaves holds; empty where all are new."""
        if self.leaves.keys().isdisjoint(keys):
            return ()
        held = map(self.leaves.get, keys)
        return list(map(self.siblings.get, keys, held) if self.siblings else held)

    def _join(self, row: Row, outcome: Outcome) -> None:
        key, held = row.key, self.rows(row.key)
        if any(other.dot == row.dot for other in held):
            return
        if any(other.covers(row) for other in held):
            self.history.add_late(row)
            return
        outcome.contended.setdefault(key, held)
        self.history.forked.add(key)
        self.history.add(Replaced([other for other in held if row.covers(other)]))
        kept = [other for other in held if not row.covers(other)]
        self._change(key, held, (*kept, row))

    def _change(self, key: str, before: tuple[Row, ...], after: tuple[Row, ...]) -> None:
        """The current rows of a leaf become others."""
        for rows, sign in (before, -1), (after, 1):
            self.hash += sign * sum(row.hash for row in counted(rows))
            self.tombstones += sign * any(row.deleted for row in rows)
        self.siblings.pop(key, None)
        if not after:
            del self.leaves[key]
            self.overlaps.discard(key)
            self.index.remove({key})
            return
        self.leaves[key] = after[-1]
        if len(after) > 1:
            self.siblings[key] = after
        elif after[0].deleted:
            self._note_deletions(deletions(after))

    def _note_deletions(self, new: Deletions) -> None:
        self.deletions.append(new)
        self._deletions_size += len(new.rows)
        if self._deletions_size > _SPARE + 2 * self.tombstones:
            alone: dict[str, Row] = {}
            for each in self.deletions:
                alone |= self._still_deleted(each)
            self.deletions = [deletions(alone.values())]
            self._deletions_size = len(alone)

    def _still_deleted(self, noted: Deletions) -> dict[str, Row]:
        """Those of these tombstones that are all that their leaves hold."""
        rows = _unchanged(noted, list(map(self.leaves.get, noted.rows)))
        if self.siblings.keys().isdisjoint(rows.keys()):
            return rows
        return {key: row for key, row in rows.items() if key not in self.siblings}

    def _note_overlaps(self, keys: Sequence[str], risen: Iterable[str], outcome: Outcome) -> None:
        interior, leaves, overlaps = self.index.interior, self.leaves, self.overlaps
        for key in [*risen, *filter(interior.__contains__, keys)]:
            if key not in leaves:
                continue
            if has_value(self.rows(key)):
                overlaps.add(key)
                outcome.overlapped.add(key)
            else:
                overlaps.discard(key)
        if overlaps:
            parents = parents_of(keys)
            above = parents.union(*map(paths.ancestors, parents))
            outcome.overlapped |= above & overlaps

    # --- removing ---------------------------------------------------------------------------------

    def remove(self, key: str, dots: Collection[Dot]) -> None:
        """Take these rows of a leaf out, without trace."""
        held = self.rows(key)
        kept = tuple(row for row in held if row.dot not in dots)
        self.history.remove(key, dots)
        if len(kept) < len(held):
            self._change(key, held, kept)

    def collect(self, stable: Mapping[str, int]) -> list[Deletions]:
        """Collect the deletions up to here, and tell which. A concurrent write beside a tombstone keeps it."""
        ripe: list[Deletions] = []
        waiting: list[Deletions] = []
        for each in self.deletions:
            is_ripe = all(stable.get(origin, 0) >= last for origin, last in each.last.items())
            (ripe if is_ripe else waiting).append(each)
        size = sum(len(each.rows) for each in ripe)
        self.deletions = waiting
        self._deletions_size -= size
        gone: dict[str, Row] = {}
        for rows in map(self._still_deleted, ripe):
            self.collected.update(rows)
            gone |= rows
        if not gone:
            return []
        self._take_out(gone)
        self._collections.extend(ripe)
        self._collections_size += size
        self._forget_collected()
        self._collected_below = set().union(*(each.parents for each in self._collections))
        return ripe

    def _take_out(self, gone: dict[str, Row]) -> None:
        self.tombstones -= len(gone)
        self.leaves = without(self.leaves, gone)
        self.index.remove(gone.keys())
        if self.overlaps:
            self.overlaps.difference_update(gone)
            self.overlaps -= self.index.forget_empty(self.overlaps)

    def _forget_collected(self) -> None:
        collections = self._collections
        while collections and self._collections_size - len(collections[0].rows) >= COLLECTED_LIMIT:
            oldest = collections.popleft()
            self._collections_size -= len(oldest.rows)
            if gone := _unchanged(oldest, self.collected.get_all(oldest.rows)):
                self.collected.discard(gone.keys())
                self.history.forget(gone.keys())
                self._dots.begin_anew()

    def _restore(self, keys: set[str]) -> Sequence[str]:
        """Take collected tombstones back, as somebody writes to their leaves; the prefixes that became interior."""
        rows = {key: self.collected[key] for key in keys}
        self.collected.discard(keys)
        self.leaves.update(rows)
        self.tombstones += len(rows)
        self._note_deletions(deletions(rows.values()))
        return self.index.add(keys, parents_of(keys))


def _unchanged(noted: Deletions, held: Sequence[Row | None]) -> dict[str, Row]:
    """Those of these tombstones that their leaves, which hold this, still have."""
    rows = list(noted.rows.values())
    if rows == held:
        return noted.rows
    return {row.key: row for row, now in zip(rows, held, strict=True) if row == now}


def has_value(rows: Iterable[Row]) -> bool:
    """Whether some current row of a leaf is neither a deletion nor the mark of an empty object."""
    return any(not row.deleted and row.value != EMPTY_OBJECT for row in rows)


def counted(rows: Sequence[Row]) -> Sequence[Row]:
    """Those of the current rows of a leaf that are in the hashes."""
    return rows if len(rows) > 1 else [row for row in rows if not row.deleted]
