"""What an agent has for its edges, as frames: what one of them lacks, everything, and what is new for all; no input or output.

*Sent* is what every level edge was sent. An edge is told of each write, by a row or by a claim that it needs none, so that its version
vector means the same at any agent. Claims without any row can wait: edges of some prefixes are told of writes elsewhere a few times a
second, with the beat, and are *owed* them until then.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from itertools import islice
from typing import Final, TypeAlias

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.store.change_feed import within
from gossipswarm_agent.core.store.extraction import in_parts, without_rows
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.tokens import TOKENS
from gossipswarm_agent.core.store.versions import VersionVector, without
from gossipswarm_agent.core.wire.batch import pack
from gossipswarm_agent.core.wire.messages import encode as encode_message
from gossipswarm_agent.core.wire.rows import MASK, Ranges, Row, dot_of
from gossipswarm_agent.edge.frames import PIECE_BYTES, Begin, End, Rows, encode

PORTION_DOTS: Final = 2048
"""Writes of which the rows are looked for in one go."""

GATHERED_ROWS: Final = 512
"""Rows of the whole that are put in order together: a batch must not have one write in two places."""

Prefixes: TypeAlias = tuple[str, ...] | None
"""Subtrees that an edge holds; None = everything."""


class Feed:
    """Frames about one state."""

    def __init__(self, state: State) -> None:
        self.number = 1
        """Of the last round; an edge that says 0 has not taken all that there was when it came."""
        self.sent = copied(state.vector)
        self._state = state
        self._mended = state.feed.mended
        self._new = VersionVector()
        """What was sent since the last beat."""
        self._owed: set[Prefixes] = set()
        """Prefixes whose level edges were not told all of that."""

    # --- one edge ---------------------------------------------------------------------------------

    def must_begin_again(self, seen: dict[str, int]) -> bool:
        """Whether a version vector does not tell what an edge with it lacks: it has nothing yet, or it may have what a
        tombstone deleted that is collected here."""
        return not seen or self._state.collected_beyond(seen)

    def lacking(self, vector: VersionVector) -> Ranges:
        """Some of what an edge with this vector lacks of what was sent; empty = it is level."""
        return _portion(self.sent.missing_from(vector.seen, vector.ahead))

    def rows(self, ranges: Ranges, prefixes: Prefixes) -> list[bytes] | None:
        """What an edge lacks, in pieces; None if it has to begin again."""
        rows = _shown(self._state.feed.rows(self._state.vector.known(ranges)), prefixes)
        claims = without_rows(ranges, rows)
        return None if self._state.lost_among(claims) else list(_pieces(rows, claims, 0))

    def everything(self, prefixes: Prefixes) -> tuple[VersionVector, Iterator[bytes]]:
        """The whole in pieces, as of now whatever happens while they are taken, and what an edge has seen with it."""
        vector = copied(self.sent)
        end = encode(End(self.sent.seen, self.sent.ahead))
        return vector, self._whole(_shown(self._state.feed.everything(prefixes), None), end)

    def _whole(self, rows: Iterable[Row], end: bytes) -> Iterator[bytes]:
        yield encode(Begin())
        taken = iter(rows)
        while some := sorted(islice(taken, GATHERED_ROWS), key=dot_of):
            for batch in pack(some, PIECE_BYTES):
                yield encode(Rows(0, [encode_message(batch)]))
        yield end

    # --- all of them ------------------------------------------------------------------------------

    @property
    def state_hash(self) -> int:
        """Hash of all that edges hold who hold everything."""
        return (self._state.state_hash - self._state.feed.hash_below(TOKENS)) & MASK

    def begin_again(self) -> bool:
        """Whether the state was mended, so that every edge has to begin again; said once."""
        mended = self._state.feed.mended
        if mended == self._mended:
            return False
        self._mended = mended
        self.sent = copied(self._state.vector)
        self._forget_debts()
        return True

    def upcoming(self) -> Ranges:
        """Some of what is new; to be passed to ``round`` and then to ``was_sent``."""
        vector, sent = self._state.vector, self.sent
        return _portion(vector.missing_from(sent.seen, sent.ahead))

    def round(
        self, ranges: Ranges, groups: Collection[Prefixes]
    ) -> Iterator[tuple[Prefixes, list[bytes]]]:
        """What is new, in pieces for the level edges of each of these prefixes; none where it is elsewhere. There may be pauses
        between them, if no edge becomes level meanwhile.
        """
        self.number += 1
        rows = _shown(self._state.feed.rows(ranges), None)
        places: list[frozenset[str]] = []
        for prefixes in groups:
            held = rows
            if prefixes is not None:
                # Once for all groups: there may be hundreds, of dozens of prefixes each.
                places = places or [frozenset((row.key, *paths.ancestors(row.key))) for row in rows]
                wanted = frozenset(prefixes)
                held = [
                    row
                    for row, place in zip(rows, places, strict=True)
                    if not wanted.isdisjoint(place)
                ]
                if not held:
                    self._owed.add(prefixes)
                    yield prefixes, []
                    continue
            pieces = list(_pieces(held, without_rows(ranges, held), self.number))
            if prefixes in self._owed:
                self._owed.discard(prefixes)
                pieces.insert(0, encode(Rows(0, [], self._new.ranges())))
            yield prefixes, pieces

    def was_sent(self, ranges: Ranges) -> None:
        """Every level edge was sent this, or is owed it."""
        self.sent.merge(ranges)
        self._new.merge(ranges)

    def told(self, prefixes: Prefixes) -> VersionVector:
        """What level edges of these prefixes have at least, as a vector of its own."""
        if prefixes is None:
            return copied(self.sent)
        vector = VersionVector()
        vector.merge(without(self.sent.ranges(), self._new.ranges()))
        return vector

    def debts(self) -> Iterator[tuple[Prefixes, bytes]]:
        """What level edges are owed, by their prefixes; with the last of them all is paid."""
        claims = encode(Rows(self.number, [], self._new.ranges()))
        for prefixes in self._owed:
            yield prefixes, claims
        self._forget_debts()

    def _forget_debts(self) -> None:
        self._new = VersionVector()
        self._owed.clear()


def _shown(rows: Iterable[Row], prefixes: Prefixes) -> list[Row]:
    """What of these rows goes to edges of these prefixes. Tokens go to none."""
    return [row for row in within(rows, prefixes) if not paths.covers(TOKENS, row.key)]


def _pieces(rows: Iterable[Row], claims: Ranges, number: int) -> Iterator[bytes]:
    """Frames with these rows; the last one has the claims and the number."""
    for batches, is_last in in_parts(rows, PIECE_BYTES):
        yield encode(Rows(number, batches, claims) if is_last else Rows(0, batches))


def _portion(ranges: Ranges) -> Ranges:
    """Some of these dots."""
    left = PORTION_DOTS
    portion: Ranges = {}
    for origin, spans in ranges.items():
        for first, last in spans:
            taken = min(left, last - first + 1)
            if not taken:
                return portion
            portion.setdefault(origin, []).append((first, first + taken - 1))
            left -= taken
    return portion


def copied(vector: VersionVector) -> VersionVector:
    """A vector of its own."""
    copy = VersionVector()
    copy.merge(vector.ranges())
    return copy
