"""Taking rows out for others: by dot for repair, all of them for a snapshot."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Any, Final

from msgspec.structs import replace

from gossipswarm_agent.core.store.history import age_of
from gossipswarm_agent.core.store.store import Store
from gossipswarm_agent.core.store.versions import VersionVector
from gossipswarm_agent.core.wire.batch import pack
from gossipswarm_agent.core.wire.messages import Delta, encode
from gossipswarm_agent.core.wire.rows import Ranges, Row, dot_of

SNAPSHOT_BYTES: Final = 256 << 10
"""Of one record of a snapshot, about."""


def without_rows(ranges: Ranges, rows: Iterable[Row]) -> Ranges:
    """The part of these ranges that none of these rows belongs to."""
    present = VersionVector()
    for row in rows:
        present.add(row.origin, row.sequence, row.sequence)
    rest: Ranges = {}
    for origin, spans in ranges.items():
        gaps = [gap for low, high in spans for gap in present.unseen(origin, low, high)]
        if gaps:
            rest[origin] = gaps
    return rest


def in_parts(bodies: Iterable[bytes], rest: Delta) -> Iterator[Delta]:
    """One part a batch, and what is beside the batches with the last."""
    previous: list[bytes] = []
    for body in bodies:
        if previous:
            yield Delta(rest.sender, previous)
        previous = [body]
    yield replace(rest, batches=previous)


def encoded_parts(rows: Iterable[Row], limit_bytes: int) -> Iterator[bytes]:
    """These rows as encoded batches of about ``limit_bytes``; larger only where one dot is."""
    return map(encode, pack(rows, limit_bytes))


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
    yield from encoded_parts(rows, SNAPSHOT_BYTES)
