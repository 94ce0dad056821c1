"""Rows: one leaf of one write each. They travel in columns, and are held one by one.

``Batch`` has the columns, as they cross the network and lie in the journal. What follows from them is worked out once, when
somebody needs it, and shared by all agents of the process: none of it is ever changed.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from collections.abc import Set as AbstractSet
from functools import lru_cache
from hashlib import blake2b
from itertools import chain, repeat
from operator import attrgetter, itemgetter
from typing import Final, Generic, NamedTuple, TypeAlias, TypeVar
from zlib import crc32

import msgspec

Ranges: TypeAlias = dict[str, list[tuple[int, int]]]
"""Origin to inclusive ranges of sequence numbers."""
Run: TypeAlias = tuple[str, int, int, int]
"""(origin, first sequence, dots, rows per dot)"""
Dot: TypeAlias = tuple[str, int]
"""Origin and sequence: which write."""

_Cell = TypeVar("_Cell")

BUCKETS: Final = 256
"""Groups of keys by which two agents find out where they differ."""
MASK: Final = (1 << 64) - 1
"""The hash of a set of rows is the sum of theirs, cut to 64 bits: order does not matter, and subtraction takes one out."""
NO_CONTEXT: Final[dict[str, int]] = {}
"""Shared, never changed."""
_RECENT_ROWS: Final = 8192
_RECENT_BYTES: Final = 2 << 20
"""Rows, and bytes of their values, after which interning begins anew."""


@lru_cache(1 << 16)
def salt_of(origin: str) -> int:
    """64 bits that stand for an origin in hashes, the same on every agent."""
    return int.from_bytes(blake2b(origin.encode(), digest_size=8).digest(), "big")


def bucket_of(key: str) -> int:
    """Bucket of a key, the same on every agent."""
    return crc32(key.encode()) % BUCKETS


def parents_of(keys: Iterable[str]) -> set[str]:
    """What stands before the last dot of each key. Before an escaped dot that is no key, and is never looked up."""
    return {key.rpartition(".")[0] for key in keys}


def hash_of(key: str, origin: str, sequence: int) -> int:
    """Hash of one row, the same on every agent; it guards against differences, not against malice.

    Tuples of integers hash alike in every process, and in C.
    """
    return hash((crc32(key.encode()), salt_of(origin), sequence))


class Note(msgspec.Struct, array_like=True, frozen=True, gc=False):
    """What a write says of itself."""

    author: str
    """Who wrote; empty = not said."""
    message: str = ""
    """Why."""


class RowId(NamedTuple):
    """Names a row, without its value."""

    key: str
    origin: str
    sequence: int
    deleted: bool

    @property
    def dot(self) -> Dot:
        """Origin and sequence of the write."""
        return (self.origin, self.sequence)


class Row(msgspec.Struct, frozen=True, gc=False):
    """One row by itself."""

    key: str
    value: msgspec.Raw
    origin: str
    sequence: int
    clock: int
    context: dict[str, int]
    """What its writer had seen of this leaf: origin to highest sequence."""
    version: int
    deleted: bool
    hash: int
    """See ``hash_of``."""
    note: Note | None = None

    @property
    def dot(self) -> Dot:
        """Origin and sequence of the write."""
        return (self.origin, self.sequence)

    @property
    def age(self) -> tuple[int, str, int]:
        """Orders writes by time: later is larger, never equal for two writes."""
        return (self.clock, self.origin, self.sequence)

    def covers(self, other: Row | RowId) -> bool:
        """Whether the writer of this row had seen the other one."""
        return self.context.get(other.origin, 0) >= other.sequence


dot_of: Final[Callable[[Row], Dot]] = attrgetter("origin", "sequence")
"""``Row.dot``, without a call of Python's for each row."""


def id_of(row: Row) -> RowId:
    """What an inventory says of a row."""
    return RowId(row.key, row.origin, row.sequence, row.deleted)


class _RecentRows:
    """One object for equal rows. Each region gets a write in a batch of its own relay, and a process may host all regions."""

    def __init__(self) -> None:
        self._by_hash: dict[int, Row] = {}
        self._bytes = 0

    def intern(self, rows: list[Row], value_bytes: int) -> list[Row]:
        """Rows equal to these: earlier ones, where there are any."""
        known = list(map(self._by_hash.setdefault, map(attrgetter("hash"), rows), rows))
        self._bytes += value_bytes
        if len(self._by_hash) > _RECENT_ROWS or self._bytes > _RECENT_BYTES:
            self._by_hash, self._bytes = {}, 0
        return known if known == rows else rows


_recent: Final = _RecentRows()


class _Derived(Generic[_Cell]):
    """``functools.cached_property`` without the lock that it has before Python 3.12, which costs more than a small batch's columns."""

    def __init__(self, compute: Callable[[Batch], _Cell]) -> None:
        self._compute = compute

    def __get__(self, batch: Batch, _: object) -> _Cell:
        value = batch.__dict__[self._compute.__name__] = self._compute(batch)
        return value


class Batch(msgspec.Struct, array_like=True, tag=1, frozen=True, dict=True):
    """Rows of one or more writes, in columns. See ``batch.py`` for its meaning."""

    sender: str
    runs: list[Run]
    """In row order."""
    keys: list[str]
    values: list[msgspec.Raw]
    clocks: list[int]
    contexts: dict[int, dict[str, int]] = {}
    """Row to what its writer had seen of that leaf: origin to highest sequence."""
    versions: dict[int, int] = {}
    """Row to the key's version, where it is not 1."""
    deleted: list[int] = []
    """Rows that are tombstones; their value is nil."""
    traced: list[Dot] = []
    """Dots whose origin wants a receipt."""
    notes: dict[Dot, Note] = {}
    """Who wrote and why, for writes that say so."""

    @_Derived
    def parents(self) -> AbstractSet[str]:
        """The keys one step above those of the rows; of a part of a batch, those of the whole."""
        return parents_of(self.keys)

    @_Derived
    def rows(self) -> Sequence[Row]:
        """Each row by itself."""
        keys, count = self.keys, len(self.keys)
        origins, sequences = expand(self.runs)
        deleted = frozenset(self.deleted)
        checksums = map(crc32, map(str.encode, keys))
        hashed = zip(checksums, map(salt_of, origins), sequences, strict=True)
        rows = list(
            map(
                Row,
                keys,
                # A value is a view of the message that it came in; a copy lets go of the message.
                map(msgspec.Raw.copy, self.values),
                origins,
                sequences,
                self.clocks,
                _column(self.contexts, NO_CONTEXT, count),
                _column(self.versions, 1, count),
                [index in deleted for index in range(count)] if deleted else repeat(False, count),
                map(hash, hashed),
                map(self.notes.get, zip(origins, sequences, strict=True))
                if self.notes
                else repeat(None, count),
            )
        )
        return _recent.intern(rows, sum(map(len, self.values)))

    @_Derived
    def last(self) -> dict[str, int]:
        """Origin to the last of its sequences here."""
        return {origin: first + dots - 1 for origin, first, dots, _ in sorted(self.runs)}

    @_Derived
    def before(self) -> dict[str, int] | None:
        """Origin to the sequence before its first here; None where one has several runs."""
        before = {origin: first - 1 for origin, first, _, _ in self.runs}
        return before if len(before) == len(self.runs) else None

    @_Derived
    def writes(self) -> int:
        """Number of dots."""
        return sum(map(itemgetter(2), self.runs))

    @_Derived
    def newest(self) -> int:
        """The latest stamp."""
        return max(self.clocks, default=0)


def _column(sparse: dict[int, _Cell], default: _Cell, count: int) -> Iterable[_Cell]:
    if not sparse:
        return repeat(default, count)
    return [sparse.get(index, default) for index in range(count)]


def expand(runs: Iterable[Run]) -> tuple[list[str], list[int]]:
    """Origin and sequence of each row."""
    origins: list[str] = []
    sequences: list[int] = []
    for origin, first, dots, rows in runs:
        origins += [origin] * (dots * rows)
        span = range(first, first + dots)
        sequences += span if rows == 1 else chain.from_iterable(map(repeat, span, repeat(rows)))
    return origins, sequences
