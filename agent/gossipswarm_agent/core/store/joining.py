"""What a batch does to a store, worked out once for all that are alike.

Agents of one process get the same batches in much the same order, so the leaves that a batch is about mostly hold the same rows in
all of them. What joining it in comes to follows from these rows, and applying that is a few operations on whole dictionaries and
sets, where one row after the other would cost twenty times as much.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from collections.abc import Set as AbstractSet
from itertools import zip_longest
from operator import attrgetter
from typing import Final, TypeAlias

import msgspec

from gossipswarm_agent.core.store.history import Replaced
from gossipswarm_agent.core.wire.rows import Batch, Row, parents_of

Held: TypeAlias = Row | tuple[Row, ...] | None
"""What a leaf holds: nothing, a row, or concurrent ones."""

_MEMO: Final = "joined"
_NOTHING_REPLACED: Final = Replaced(())
_key_of: Final = attrgetter("key")
_hash_of: Final = attrgetter("hash")


class Deletions(msgspec.Struct, frozen=True):
    """Leaves that were deleted together, and the rows that say so."""

    rows: dict[str, Row]
    last: dict[str, int]
    """Origin to the last of its writes among them."""
    parents: AbstractSet[str]
    """The keys one step above these leaves."""


def deletions(rows: Iterable[Row]) -> Deletions:
    """Those of these rows that are deletions, the last of each leaf."""
    gone = {row.key: row for row in rows if row.deleted}
    in_order = sorted(gone.values(), key=attrgetter("sequence"))
    return Deletions(gone, {row.origin: row.sequence for row in in_order}, parents_of(gone))


class Joined(msgspec.Struct):
    """What becomes of the leaves of a batch."""

    rows: dict[str, Row]
    """Leaf to its only current row, where that is another now."""
    new: Sequence[str]
    """Leaves that held nothing."""
    changed: tuple[str, ...]
    """Leaves that are others to the eye, each once."""
    hash: int
    """By how much the hash of the store grows..."""
    tombstones: int = 0
    """...and the number of its deleted leaves."""
    deleted: Deletions | None = None
    """Leaves that are deleted now, if any."""
    replaced: Replaced = _NOTHING_REPLACED
    contended: Sequence[Row] = ()
    """Rows that do not simply take the place of what is there: these are joined in one by one."""


def join(batch: Batch, held: Sequence[Held]) -> Joined:
    """What the batch does to leaves that hold this."""
    known: tuple[Sequence[Held], Joined] | None = batch.__dict__.get(_MEMO)
    if known is None or known[0] != held:
        known = batch.__dict__[_MEMO] = held, _join(batch, held)
    return known[1]


def _join(batch: Batch, held: Sequence[Held]) -> Joined:
    if not held and not batch.deleted:
        rows = dict(zip(map(_key_of, batch.rows), batch.rows, strict=True))
        if len(rows) == len(batch.keys):
            keys = tuple(rows)
            return Joined(rows, keys, keys, sum(map(_hash_of, batch.rows)))
    return _join_row_by_row(batch, held)


def _join_row_by_row(batch: Batch, held: Sequence[Held]) -> Joined:
    rows: dict[str, Row] = {}
    new: list[str] = []
    changed: dict[str, None] = {}
    replaced: list[Row] = []
    contended: list[Row] = []
    grown = tombstones = 0
    for row, former in zip_longest(batch.rows, held):
        key = row.key
        former = rows.get(key, former)  # several writes of one leaf
        if former is None:
            new.append(key)
        elif isinstance(former, tuple) or not row.covers(former):
            contended.append(row)
            continue
        else:
            replaced.append(former)
            if former.deleted:
                tombstones -= 1
            else:
                grown -= former.hash
        rows[key] = row
        if row.deleted:
            tombstones += 1
        else:
            grown += row.hash
        if former is not None or not row.deleted:
            changed[key] = None
    deleted = deletions(rows.values()) if batch.deleted else None
    return Joined(
        rows, new, tuple(changed), grown, tombstones, deleted, Replaced(replaced), contended
    )
