"""Batches: how rows travel, lie in the journal and stand in the store.

A row is one leaf of one write. A batch keeps rows in columns, and their dots as runs: ``(origin, first,
dots, rows)`` stands for ``dots * rows`` rows, ``rows`` for each of the sequences from ``first`` on. Decoding
columns costs a third of what one object a row does.

The rows of one dot never travel apart: a version vector knows a dot as seen or not, so half a write would
pass for all of it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import lru_cache
from itertools import accumulate, groupby, pairwise
from math import ceil
from operator import itemgetter
from typing import Final, TypeVar

import msgspec

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.errors import InvalidKey
from gossipswarm_agent.core.wire.messages import UNREADABLE, decode, encode
from gossipswarm_agent.core.wire.rows import Batch, Dot, Ranges, Row, Run, dot_of, expand

MAX_ROWS: Final = 1 << 16
"""Rows of one batch."""
MAX_VALUE_BYTES: Final = 1 << 20
MAX_ORIGIN_CHARACTERS: Final = 300
MAX_AUTHOR_CHARACTERS: Final = 256
MAX_MESSAGE_CHARACTERS: Final = 1000
MAX_CLOCK: Final = (1 << 64) - 1
MAX_COUNT: Final = 1 << 53
"""Largest sequence number and version: what every JSON reader takes for an exact number."""
NIL: Final = msgspec.Raw(b"\xc0")

_ROW_OVERHEAD: Final = 24
"""Encoded bytes of a row beside its key, value and context, at most: two headers, the clock, its share of runs."""
_BATCH_OVERHEAD: Final = 320
_FILL: Final = 0.88
"""Of a datagram that a part is meant to take: rows differ in size, and each part names its sender and origins."""
_MOST_PARTS: Final = 16
"""Into which a batch is cut at once; those that are too large are cut again."""
_LONGEST_FLAT_KEY: Final = 2 * paths.MAX_DEPTH
"""A key with more segments than allowed is longer than this."""

_CONTROL_CHARACTERS: Final = bytes(range(32))

_Cell = TypeVar("_Cell")


def runs_of(rows: Iterable[Row]) -> list[Run]:
    """The dots of these rows, the inverse of ``expand``; rows of one dot stand together."""
    runs: list[Run] = []
    for (origin, sequence), same in groupby(map(dot_of, rows)):
        append_run(runs, (origin, sequence, 1, len(list(same))))
    return runs


def append_run(runs: list[Run], run: Run) -> None:
    """Append, or lengthen the last run if this one goes on where it ended."""
    if runs:
        origin, first, dots, rows = runs[-1]
        if origin == run[0] and first + dots == run[1] and rows == run[3]:
            runs[-1] = (origin, first, dots + run[2], rows)
            return
    runs.append(run)


def ranges_of(runs: Iterable[Run]) -> Ranges:
    """The dots of these runs, neighbours joined."""
    ranges: Ranges = {}
    for origin, first, dots, _ in runs:
        spans = ranges.setdefault(origin, [])
        if spans and spans[-1][1] == first - 1:
            spans[-1] = (spans[-1][0], first + dots - 1)
        else:
            spans.append((first, first + dots - 1))
    return ranges


def within(runs: Iterable[Run], ranges: Ranges) -> list[slice]:
    """Where those rows of these runs stand whose dots are in the ranges."""
    slices, start = [], 0
    for origin, first, dots, rows in runs:
        for low, high in ranges.get(origin, ()):
            begin, end = max(0, low - first), min(dots, high + 1 - first)
            if begin < end:
                slices.append(slice(start + begin * rows, start + end * rows))
        start += dots * rows
    return slices


def cut(column: Sequence[_Cell], slices: Iterable[slice]) -> list[_Cell]:
    """These slices of a column, one after the other."""
    cells: list[_Cell] = []
    for each in slices:
        cells += column[each]
    return cells


def leave_out(batch: Batch, ranges: Ranges) -> Batch:
    """A batch without these writes. It shares its rows with the whole."""
    runs: list[Run] = []
    edges, start = [0], 0
    for run in batch.runs:
        origin, first, dots, rows = run
        if origin in ranges:
            kept, after = first, first + dots
            for low, high in ranges[origin]:
                begin, end = max(first, low), min(after, high + 1)
                if begin < end:
                    runs.append((origin, kept, begin - kept, rows))
                    edges += start + (begin - first) * rows, start + (end - first) * rows
                    kept = end
            run = (origin, kept, after - kept, rows)
        runs.append(run)
        start += dots * rows
    runs = list(filter(itemgetter(2), runs))
    slices = list(map(slice, edges[::2], [*edges[1::2], start]))
    part = _part(batch, runs, slices)
    if runs:
        part.__dict__.update(rows=cut(batch.rows, slices), parents=batch.parents)
    return part


def _part(batch: Batch, runs: list[Run], slices: Sequence[slice]) -> Batch:
    keys, values = cut(batch.keys, slices), cut(batch.values, slices)
    part = Batch(batch.sender, runs, keys, values, cut(batch.clocks, slices))
    if batch.contexts or batch.versions or batch.deleted:
        deleted = frozenset(batch.deleted)
        for new, old in enumerate(cut(range(len(batch.keys)), slices)):
            if old in batch.contexts:
                part.contexts[new] = batch.contexts[old]
            if old in batch.versions:
                part.versions[new] = batch.versions[old]
            if old in deleted:
                part.deleted.append(new)
    if batch.traced or batch.notes:
        origins = {origin for origin, _ in (*batch.traced, *batch.notes)}
        dots = set(zip(*expand([run for run in runs if run[0] in origins]), strict=True))
        part.traced.extend(dot for dot in batch.traced if dot in dots)
        part.notes.update(each for each in batch.notes.items() if each[0] in dots)
    return part


def from_rows(rows: Sequence[Row], sender: str, traced: Iterable[Dot] = ()) -> Batch:
    """A batch of these rows; those of one dot stand together."""
    batch = Batch(sender, runs_of(rows), [], [], [], traced=list(traced))
    for index, row in enumerate(rows):
        batch.keys.append(row.key)
        batch.values.append(row.value)
        batch.clocks.append(row.clock)
        if row.context:
            batch.contexts[index] = row.context
        if row.version != 1:
            batch.versions[index] = row.version
        if row.deleted:
            batch.deleted.append(index)
        if row.note is not None:
            batch.notes[row.dot] = row.note
    batch.__dict__["rows"] = rows  # they need not be made again
    return batch


def pack(rows: Iterable[Row], limit_bytes: int) -> Iterator[Batch]:
    """Batches of about ``limit_bytes`` each, encoded, of rows in the order of their dots.

    Larger only where the rows of one dot alone are. They name no sender: the same rows are the same bytes, whoever they are from.
    """
    pending: list[Row] = []
    size = _BATCH_OVERHEAD
    for _, same in groupby(rows, dot_of):
        write = list(same)
        more = sum(map(_row_bytes, write))
        if pending and (size + more > limit_bytes or len(pending) + len(write) > MAX_ROWS):
            yield from_rows(pending, "")
            pending, size = [], _BATCH_OVERHEAD
        pending += write
        size += more
    if pending:
        yield from_rows(pending, "")


def _row_bytes(row: Row) -> int:
    size = _ROW_OVERHEAD + 3 * len(row.key) // 2 + len(row.value)
    if row.note is not None:
        size += len(row.origin) + 3 * len(row.note.author + row.note.message) // 2
    for origin in row.context:
        size += len(origin) + 12
    return size


def split(batch: Batch, limit_bytes: int) -> list[bytes]:
    """The batch encoded, in parts of at most ``limit_bytes``; only a dot that alone is larger makes a larger part."""
    whole = encode(batch)
    if len(whole) <= limit_bytes or batch.writes == 1:
        return [whole]
    parts = min(_MOST_PARTS, ceil(len(whole) / (_FILL * limit_bytes)))
    return [
        body
        for part in _in_parts(batch, ceil(batch.writes / parts))
        for body in split(part, limit_bytes)
    ]


def _in_parts(batch: Batch, writes: int) -> Iterator[Batch]:
    """Parts of so many writes each, and the rest."""
    runs: list[Run] = []
    room, start, end = writes, 0, 0
    for origin, first, dots, rows in batch.runs:
        while dots:
            taken = min(room, dots)
            runs.append((origin, first, taken, rows))
            first, dots, room, end = first + taken, dots - taken, room - taken, end + taken * rows
            if not room or end == len(batch.keys):
                yield _part(batch, runs, [slice(start, end)])
                runs, room, start = [], writes, end


def merge(batches: Sequence[Batch], sender: str) -> Batch:
    """All rows of these batches in one. They are put in the order of their dots, so that runs join."""
    if len(batches) == 1 and batches[0].sender == sender:
        return batches[0]
    merged = Batch(sender, [], [], [], [], {}, {}, [], [], {})
    keys = merged.keys
    for batch in batches:
        offset = len(keys)
        keys.extend(batch.keys)
        merged.values.extend(batch.values)
        merged.clocks.extend(batch.clocks)
        merged.runs.extend(batch.runs)
        for index, context in batch.contexts.items():
            merged.contexts[offset + index] = context
        for index, version in batch.versions.items():
            merged.versions[offset + index] = version
        if batch.deleted:
            merged.deleted.extend([offset + index for index in batch.deleted])
        merged.traced.extend(batch.traced)
        merged.notes.update(batch.notes)
    edges = accumulate((dots * rows for _, _, dots, rows in merged.runs), initial=0)
    runs: list[Run] = []
    slices = []
    for run, (start, end) in sorted(zip(merged.runs, pairwise(edges), strict=True)):
        append_run(runs, run)
        slices.append(slice(start, end))
    return _part(merged, runs, slices)


def validate(batch: Batch) -> None:
    """Refuse what no sound agent sends: a peer is authenticated, yet not trusted to be free of bugs.

    Raises:
        ValueError: columns of different lengths, dots twice, rows that do not exist, invalid keys,
            values above the limit, numbers out of range.
    """
    count = len(batch.keys)
    if not 0 < count <= MAX_ROWS:
        raise ValueError(f"a batch holds 1 to {MAX_ROWS} rows, not {count}")
    if len(batch.values) != count or len(batch.clocks) != count:
        raise ValueError("columns of different lengths")
    _validate_runs(batch.runs, count)
    _validate_keys(batch.keys)
    if max(map(len, batch.values)) > MAX_VALUE_BYTES:
        raise ValueError(f"a value has over {MAX_VALUE_BYTES} bytes")
    if min(batch.clocks) < 0 or max(batch.clocks) > MAX_CLOCK:
        raise ValueError("a clock is out of range")
    if batch.contexts:
        _validate_contexts(batch.contexts, count)
    for index, version in batch.versions.items():
        if not (0 <= index < count and 1 <= version <= MAX_COUNT):
            raise ValueError(f"row {index} has version {version}")
    if batch.deleted:
        rows = set(batch.deleted)
        if len(rows) != len(batch.deleted) or not (min(rows) >= 0 and max(rows) < count):
            raise ValueError("deleted rows are named twice or do not exist")
    for origin, sequence in batch.traced:
        if not any(o == origin and f <= sequence < f + dots for o, f, dots, _ in batch.runs):
            raise ValueError(f"traced dot {origin}:{sequence} is not in the batch")
    if batch.notes:
        _validate_notes(batch)


def _validate_runs(runs: Sequence[Run], count: int) -> None:
    rows = 0
    for origin, first, dots, each in runs:
        if first < 1 or dots < 1 or each < 1 or first + dots > MAX_COUNT:
            raise ValueError(f"run ({origin!r}, {first}, {dots}, {each}) is out of range")
        if len(origin) > MAX_ORIGIN_CHARACTERS or origin.find("/") < 1:
            raise ValueError(f"origin {origin[:40]!r} is not name/epoch")
        rows += dots * each
    if rows != count:
        raise ValueError(f"runs stand for {rows} rows, columns for {count}")
    if len({run[0] for run in runs}) == len(runs):
        return
    for (origin, first, dots, _), after in pairwise(sorted(runs)):
        if after[0] == origin and after[1] < first + dots:
            raise ValueError(f"a dot of {origin!r} is there twice")


def _validate_keys(keys: Sequence[str]) -> None:
    # One look at all of them; one by one only those of a batch where something stands out. An empty segment
    # anywhere, or an empty key, makes two dots in a row.
    text = f".{'.'.join(keys)}."
    plain = (
        text.isascii()
        and ".." not in text
        and "\\" not in text
        and len(text.encode().translate(None, _CONTROL_CHARACTERS)) == len(text)
        and max(map(len, keys)) <= _LONGEST_FLAT_KEY
    )
    if plain:
        return
    for key in keys:
        try:
            canonical = paths.check(key, system=True)
        except InvalidKey as refused:
            raise ValueError(refused.detail) from None
        if canonical != key:
            raise ValueError(f"key {key!r} is not in its canonical form")


def _validate_contexts(contexts: dict[int, dict[str, int]], count: int) -> None:
    if min(contexts) < 0 or max(contexts) >= count:
        raise ValueError("a context of a row that does not exist")
    for context in contexts.values():
        if not context:
            raise ValueError("an empty context")
        for origin, sequence in context.items():
            if not 1 <= sequence <= MAX_COUNT:
                raise ValueError(f"sequence {sequence} in a context is out of range")
            if len(origin) > MAX_ORIGIN_CHARACTERS:
                raise ValueError("an origin in a context is too long")


def _validate_notes(batch: Batch) -> None:
    if not batch.notes.keys() <= set(zip(*expand(batch.runs), strict=True)):
        raise ValueError("a note on a write that is not in the batch")
    for note in batch.notes.values():
        if len(note.author) > MAX_AUTHOR_CHARACTERS or len(note.message) > MAX_MESSAGE_CHARACTERS:
            raise ValueError("an author or a message is too long")


@lru_cache(8)
def open_batch(body: bytes) -> Batch | None:
    """A batch that came inside another message; None if it is none, or not sound.

    Agents of one process that lack the same get the same bytes: they are read once.
    """
    try:
        batch = decode(body)
        if isinstance(batch, Batch):
            validate(batch)
            return batch
    except (*UNREADABLE, ValueError):
        pass
    return None
