"""Turning what a caller wants into rows: which leaves a write sets and deletes, and what it has seen of them.

Mutations of one write are planned one after the other, each on top of the one before, and nothing touches
the store until all of them are known to be good.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Any, Final

import msgspec

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation, SetOrder
from gossipswarm_agent.core.results import SetChanges
from gossipswarm_agent.core.store import flags, owned_sets, schemas, tokens
from gossipswarm_agent.core.store.claims import BELOW
from gossipswarm_agent.core.store.reading import Reader, Summary, etag_of
from gossipswarm_agent.core.store.resolution import EMPTY_OBJECT, Policies, decode_value
from gossipswarm_agent.core.store.store import Store, has_value
from gossipswarm_agent.core.wire.batch import MAX_ROWS, MAX_VALUE_BYTES, NIL
from gossipswarm_agent.core.wire.rows import NO_CONTEXT, Note, Row, hash_of

MAX_WRITE_BYTES: Final = 16 << 20
"""Values of one write together: it travels as one message."""
MAX_NESTING: Final = 64
"""Arrays and objects inside of each other within one leaf."""
_INTEGERS: Final = range(-(1 << 63), 1 << 64)
_SCALARS: Final = frozenset((str, int, float, bool))

_encode: Final = msgspec.msgpack.Encoder().encode
_is_deleted: Final = attrgetter("deleted")
_version_of: Final = attrgetter("version")


class Overlay:
    """The store as it will be once the rows planned so far are in it."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._planned: dict[str, Row] = {}
        self._interior: set[str] = set()
        self._overlaps: set[str] = set()
        """Those that planned rows have made."""
        self._undo: list[tuple[str, Row | None]] = []
        """What the rows of the latest write have replaced here."""

    @property
    def overlaps(self) -> Collection[str]:
        """Leaves that have a value and may have leaves below them."""
        return self._store.overlaps | self._overlaps if self._overlaps else self._store.overlaps

    def rows(self, key: str) -> tuple[Row, ...]:
        """Current rows of a leaf; a collected tombstone if that is all that is known of it."""
        row = self._planned.get(key)
        if row is not None:
            return (row,)
        store = self._store
        if key in store.leaves:
            return store.rows(key)
        return (store.collected[key],) if key in store.collected else ()

    def has_any(self, keys: Sequence[str]) -> bool:
        """Whether one of these keys is a leaf, deleted or not; costs next to nothing."""
        return not (
            self._planned.keys().isdisjoint(keys) and self._store.leaves.keys().isdisjoint(keys)
        )

    def below(self, key: str, after: str = "") -> Sequence[str]:
        """Leaves strictly below a key, in order."""
        stored = self._store.below(key, after)
        if key not in self._interior:
            return stored
        start = key + "."
        planned = {leaf for leaf in self._planned if leaf.startswith(start) and leaf > after}
        return sorted(planned.union(stored))

    def has_below(self, key: str) -> bool:
        """Whether there may be leaves below a key; costs next to nothing."""
        return key in self._interior or key in self._store.index.interior

    def claims(self, owner: str) -> Collection[str]:
        """Leaves that may name this owner."""
        planned = {leaf for leaf in self._planned if leaf.startswith(BELOW)}
        return planned.union(self._store.claims(owner))

    def put(self, row: Row) -> None:
        """Plan a row."""
        key = row.key
        self._undo.append((key, self._planned.get(key)))
        self._planned[key] = row
        if self.has_below(key) and has_value((row,)):
            self._overlaps.add(key)
        above = paths.ancestors(key)
        if above and above[0] not in self._interior:  # or all above it are, too
            if self.has_any(above):
                self._overlaps.update(each for each in above if has_value(self.rows(each)))
            self._interior.update(above)

    def begin(self) -> None:
        """``undo`` goes back to here."""
        self._undo.clear()

    def undo(self, rows: int | None = None) -> None:
        """Plan nothing of the latest write, or not its last ``rows``."""
        left = 0 if rows is None else len(self._undo) - rows
        while len(self._undo) > left:
            key, former = self._undo.pop()
            if former is None:
                del self._planned[key]
            else:
                self._planned[key] = former


class Plan:
    """The rows of some writes, mutation by mutation."""

    def __init__(self, store: Store, policies: Policies) -> None:
        self._overlay = Overlay(store)
        self._reader = Reader(self._overlay, policies)
        self._sparse = policies.settings.compression == "delta"
        self._draft: dict[str, msgspec.Raw | None] = {}
        """Leaves of the mutation in hand: their new value, None for deletion."""
        self._above_draft: set[str] = set()
        """Every key that a new value lies below: of thousands of members none needs a look at all others."""
        self._bytes = 0
        """Of the write in hand."""
        self._start = 0
        """Where its rows begin."""
        self._replaced: set[str] = set()
        """The keys that it gives another value."""
        self.rows: list[Row] = []
        self.set_changes: SetChanges | None = None
        """What the latest mutation does to the keys of an owner."""

    def begin(self) -> int:
        """The next write follows; how many rows there are before it."""
        self._overlay.begin()
        self._bytes, self._start, self._replaced = 0, len(self.rows), set()
        return self._start

    def undo(self) -> None:
        """Forget the write in hand."""
        self._overlay.undo()
        del self.rows[self._start :]

    def summary(self, key: str) -> Summary:
        """Version and etag of a key as planned so far."""
        overlay = self._overlay
        rows = overlay.rows(key)
        if len(rows) == 1 and not (rows[0].deleted or overlay.has_below(key) or overlay.overlaps):
            return Summary(
                rows[0].version, etag_of(rows[0].hash)
            )  # one value, as most writes leave
        return self._reader.summary(key)

    def add(
        self,
        mutation: Mutation,
        key: str,
        origin: str,
        sequence: int,
        clock: int,
        within: Sequence[str] | None = None,
    ) -> list[Row]:
        """Plan one mutation of ``key`` under this dot; its rows, none if it changes nothing.

        Raises:
            WriteRefused: 403 it would change what is not ``within``, 412 precondition, 413 too large, 422 not a value.
        """
        # A set is a plain object where it comes from a recording.
        order = msgspec.convert(mutation.value, SetOrder) if mutation.op == "own" else None
        if within is not None:
            for named in (key,) if order is None else order.values:
                if not tokens.reaches(within, named):
                    raise tokens.NotPermitted("write", within, named)
        if mutation.if_match is not None:
            self._check_precondition(key, mutation.if_match)
        self._draft.clear()
        self._above_draft.clear()
        self.set_changes = None
        match mutation.op:
            case "put":
                self._open_above(key)
                self._replace(key, mutation.value)
            case "merge":
                self._open_above(key)
                self._merge(key, mutation.value)
            case "delete":
                self._delete(key)
            case "leaf":
                self._open_above(key)
                self._delete(key)
                self._set(key, mutation.value)
            case "own":
                assert order is not None
                reached = ("",) if within is None else within
                edit, self.set_changes = owned_sets.plan(
                    self._reader,
                    order,
                    self._overlay.claims(order.owner),
                    lambda named: tokens.reaches(reached, named),
                )
                self._edit(edit)
            case _:
                raise WriteRefused(
                    422, "invalid-operation",
                    f"unknown operation {mutation.op!r}; expected put, merge, delete or leaf",
                )  # fmt: skip
        rows = [
            self._row(leaf, value, origin, sequence, clock, mutation.note)
            for leaf, value in self._draft.items()
            if mutation.op == "own" or not self._is_unchanged(leaf, value, key)
        ]
        if len(self.rows) - self._start + len(rows) > MAX_ROWS:
            raise WriteRefused(
                413, "too-many-leaves", f"one call changes at most {MAX_ROWS} leaves"
            )
        if within is not None:
            self._refuse_beyond(within, key)
        for row in rows:
            self._overlay.put(row)
        if mutation.op in ("put", "leaf"):
            self._replaced.add(key)
        self.rows += rows
        return rows

    def check(self, within: Sequence[str] | None = None) -> None:
        """Look at what the write in hand leaves, all its mutations together. Raises WriteRefused if schemas or flags forbid it."""
        rows = self.rows[self._start :]
        if self._overlay.has_below(schemas.SCHEMAS):
            self._check_schemas(rows, within)
        if any(map(self._overlay.has_below, flags.ROOTS)):
            flags.check(self._reader, [row.key for row in rows])

    def _refuse_beyond(self, within: Sequence[str], key: str) -> None:
        """Raises NotPermitted if the mutation in hand changes, or tells of, what lies elsewhere: a value above its key,
        or another key of an owner."""
        before = () if self.set_changes is None else self.set_changes.before
        if not all(tokens.reaches(within, leaf) for leaf in (*self._draft, *before)):
            raise tokens.NotPermitted("write", within, key, aside=True)

    def _check_schemas(self, rows: Sequence[Row], within: Sequence[str] | None) -> None:
        """Raises SchemaViolated if these rows, which are planned, make a value other than its schema says.

        What was wrong before is in nobody's way: values that regions wrote apart are repaired step by step.
        """
        touched = schemas.touched(self._reader, (row.key for row in rows))
        found = [each for place in touched for each in schemas.violations(self._reader, *place)]
        if not found:
            return
        self._overlay.undo(len(rows))
        before = [each for place in touched for each in schemas.violations(self._reader, *place)]
        for row in rows:
            self._overlay.put(row)
        written = {row.key for row in rows if not row.deleted}
        changed = {above for row in rows for above in (row.key, *paths.ancestors(row.key))}
        renewed = {
            key for key in changed if not self._replaced.isdisjoint((key, *paths.ancestors(key)))
        }
        if added := schemas.added(found, before, written, renewed):
            if within is not None:
                # A schema above the writer's keys may speak of values that are not for him.
                added = [
                    each if tokens.reaches(within, each.schema) else each.veiled() for each in added
                ]
            raise schemas.SchemaViolated(added, "nothing was written")

    def _check_precondition(self, key: str, expected: str) -> None:
        etag = self._reader.summary(key).etag
        if expected == "*":
            if not etag:
                raise WriteRefused(412, "precondition-failed", f"{key} does not exist")
        elif etag != expected:
            detail = f"{key} has etag {etag}" if etag else f"{key} does not exist"
            wanted = expected or "that it does not exist"
            raise WriteRefused(412, "precondition-failed", f"{detail}; expected {wanted}")

    # --- what is set and deleted ------------------------------------------------------------------

    def _replace(self, key: str, value: Any) -> None:
        if type(value) in _SCALARS and not self._below(key):
            self._set(key, value)  # as most writes are
            return
        leaves = paths.flatten(key, value)
        self._delete(key)
        for leaf, member in leaves.items():
            self._set(leaf, member)

    def _merge(self, key: str, patch: Any) -> None:
        """RFC 7396: members are merged, null deletes, anything but an object replaces."""
        if not isinstance(patch, Mapping):
            self._replace(key, patch)
            return
        self._open(key)
        for name, member in patch.items():
            child = paths.child(key, name)
            if member is None:
                self._delete(child)
            else:
                self._merge(child, member)
        if not self._is_live(key) and not any(map(self._is_live, self._below(key))):
            self._put(key, EMPTY_OBJECT)

    def _edit(self, edit: owned_sets.Edit) -> None:
        for leaf in edit.deletes:
            self._delete_leaf(leaf)
        for above in sorted({above for leaf in edit.sets for above in paths.ancestors(leaf)}):
            self._open(above)
        for leaf, value in edit.sets.items():
            if value != {}:
                for below in self._below(leaf):
                    self._delete_leaf(below)
            self._set(leaf, value)

    def _delete(self, key: str) -> None:
        for leaf in self._below(key):
            self._delete_leaf(leaf)
        self._delete_leaf(key)

    def _set(self, key: str, value: Any) -> None:
        encoded = encode_value(key, value)
        self._bytes += len(encoded)
        if self._bytes > MAX_WRITE_BYTES:
            raise WriteRefused(
                413, "write-too-large", f"the values of one call have over {MAX_WRITE_BYTES} bytes"
            )
        self._put(key, encoded)

    def _put(self, key: str, value: msgspec.Raw) -> None:
        self._draft[key] = value
        self._above_draft.update(paths.ancestors(key))

    def _open_above(self, key: str) -> None:
        above = paths.ancestors(key)
        if self._overlay.has_any(above):
            # The shortest first: what comes out of it may lie above ``key`` as well.
            for each in reversed(above):
                self._open(each)

    def _open(self, key: str) -> None:
        """Make way for leaves below ``key``: a value there goes, but the members of an object that was stored
        whole stay, as leaves of their own."""
        if not self._is_live(key):
            return
        value = self._draft[key] if key in self._draft else self._reader.value(key)
        if value == EMPTY_OBJECT:
            return
        self._delete_leaf(key)
        members = decode_value(value) if value is not None else None
        if isinstance(members, dict):
            for leaf, member in paths.flatten(key, members).items():
                self._set(leaf, member)

    def _delete_leaf(self, key: str) -> None:
        if self._stored_live(key):
            self._draft[key] = None
        else:
            self._draft.pop(key, None)

    def _is_live(self, key: str) -> bool:
        if key in self._draft:
            return self._draft[key] is not None
        return self._stored_live(key)

    def _stored_live(self, key: str) -> bool:
        return not all(map(_is_deleted, self._overlay.rows(key)))

    def _below(self, key: str) -> Sequence[str]:
        stored = self._overlay.below(key) if self._overlay.has_below(key) else ()
        if key not in self._above_draft:
            return stored
        start = key + "."
        return [*stored, *(leaf for leaf in self._draft if leaf.startswith(start))]

    # --- what was seen ----------------------------------------------------------------------------

    def _is_unchanged(self, leaf: str, value: msgspec.Raw | None, key: str) -> bool:
        """Under delta compression, whether this leaf of a larger write need not travel. A leaf that was named
        itself is always written: its caller wants a new version."""
        if not self._sparse or leaf == key or value is None:
            return False
        rows = self._overlay.rows(leaf)
        return (
            len(rows) == 1
            and not rows[0].deleted
            and rows[0].value == value
            and not any(has_value(self._overlay.rows(each)) for each in self._overlay.overlaps)
        )

    def _row(
        self,
        key: str,
        value: msgspec.Raw | None,
        origin: str,
        sequence: int,
        clock: int,
        note: Note | None,
    ) -> Row:
        seen = self._overlay.rows(key)
        return Row(
            key,
            NIL if value is None else value,
            origin,
            sequence,
            clock,
            _context(seen) if seen else NO_CONTEXT,
            1 + max(map(_version_of, seen)) if seen else 1,
            value is None,
            hash_of(key, origin, sequence),
            note,
        )


def _context(seen: Iterable[Row]) -> dict[str, int]:
    """Everything that was seen of a leaf, and what that had seen.

    Not even what all agents have replaced may be left out: one that a crash sets back holds it again, and
    may never see the row that replaced it if that has been replaced in turn.
    """
    context: dict[str, int] = {}
    for row in seen:
        for origin, sequence in (*row.context.items(), (row.origin, row.sequence)):
            if sequence > context.get(origin, 0):
                context[origin] = sequence
    return context


def encode_value(key: str, value: Any) -> msgspec.Raw:
    """The value of one leaf, encoded.

    Raises:
        WriteRefused: 413 above ``MAX_VALUE_BYTES``; 422 for what JSON cannot say (NaN, infinity, a byte
            string, members that are no strings) and for integers beyond 64 bits.
    """
    _check_value(key, value, 0)
    try:
        encoded = msgspec.Raw(_encode(value))
    except (TypeError, ValueError, OverflowError) as error:
        raise _invalid(key, str(error)) from None
    if len(encoded) > MAX_VALUE_BYTES:
        raise WriteRefused(
            413, "value-too-large", f"the value of {key} has over {MAX_VALUE_BYTES} bytes"
        )
    return encoded


def _check_value(key: str, value: Any, depth: int) -> None:
    if value is None or isinstance(value, (str, bool)):
        return
    if isinstance(value, int):
        if value not in _INTEGERS:
            raise _invalid(key, f"{value} does not fit in 64 bits")
    elif isinstance(value, float):
        if not math.isfinite(value):
            raise _invalid(key, f"{value} is no JSON number")
    elif depth >= MAX_NESTING:
        raise _invalid(key, f"it is nested more than {MAX_NESTING} levels deep")
    elif isinstance(value, (list, tuple)):
        for member in value:
            _check_value(key, member, depth + 1)
    elif isinstance(value, Mapping):
        for name, member in value.items():
            if not isinstance(name, str):
                raise _invalid(key, f"the member name {name!r} is no string")
            _check_value(key, member, depth + 1)
    else:
        raise _invalid(key, f"{type(value).__name__} is no JSON type")


def _invalid(key: str, detail: str) -> WriteRefused:
    return WriteRefused(422, "invalid-value", f"the value of {key} is not valid: {detail}")
