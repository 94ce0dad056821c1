"""Taking rows out for others: by dot for repair, all of them for a snapshot."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Any, Final

from gossipswarm_agent.core.store.history import age_of
from gossipswarm_agent.core.store.store import Store
from gossipswarm_agent.core.store.versions import without
from gossipswarm_agent.core.wire.batch import pack, ranges_of, runs_of
from gossipswarm_agent.core.wire.messages import encode
from gossipswarm_agent.core.wire.rows import Ranges, Row, dot_of

SNAPSHOT_BYTES: Final = 256 << 10
"""Of one record of a snapshot, about."""


def without_rows(ranges: Ranges, rows: Iterable[Row]) -> Ranges:
    """The part of these ranges that none of these rows, which are in the order of their dots, belongs to."""
    return without(ranges, ranges_of(runs_of(rows)))


def in_parts(rows: Iterable[Row], limit_bytes: int) -> Iterator[tuple[list[bytes], bool]]:
    """One encoded batch of about ``limit_bytes`` a part, and whether that is the last. Without rows it is the only one, and empty."""
    previous: list[bytes] = []
    for batch in pack(rows, limit_bytes):
        if previous:
            yield previous, False
        previous = [encode(batch)]
    yield previous, True


def snapshot_batches(store: Store) -> Iterator[bytes]:
    """All rows that are remembered as encoded batches.

    Which these are is decided at once; sorting and encoding is done on the way, whatever happens to the store meanwhile.
    """
    rows, changed = store.remembered(), store.history.keys()
    once = [row for row in rows if row.key not in changed]
    often = [row for row in rows if row.key in changed]
    # By dot they take less space. By age each version replaces the one before, which is what a start does fastest.
    return chain(_sorted_parts(once, dot_of), _sorted_parts(often, age_of))


def _sorted_parts(rows: list[Row], order: Callable[[Row], Any]) -> Iterator[bytes]:
    rows.sort(key=order)
    yield from map(encode, pack(rows, SNAPSHOT_BYTES))
