"""Dots and version vectors: which writes an agent has seen.

A dot is (origin, sequence). The vector holds, per origin, the contiguous part and the ranges above a gap,
so rows may be applied in any order and a gap is visible at once.
"""

from __future__ import annotations

from collections.abc import Sequence

from gossipswarm_agent.core.wire.rows import MASK, Batch, Ranges, Run, salt_of


def agent_of(origin: str) -> str:
    """The agent's name in an origin (``name/epoch``)."""
    return origin.rpartition("/")[0]


def parse_dot(text: str) -> tuple[str, int]:
    """A dot as people write it, ``origin:sequence``; one that nobody has for anything else."""
    origin, _, digits = text.rpartition(":")
    is_number = digits.isascii() and digits.isdigit() and len(digits) < 20
    return (origin, int(digits)) if is_number else (text, 0)


class VersionVector:
    """What was seen, and an order-independent 64-bit hash of its contiguous part."""

    __slots__ = ("_hash", "ahead", "seen")

    def __init__(self, seen: dict[str, int] | None = None) -> None:
        self.seen: dict[str, int] = {}
        """Origin to the last sequence of the contiguous part."""
        self.ahead: Ranges = {}
        """What was seen above a gap."""
        self._hash: int | None = None
        """None = out of date: asking for the hash is rarer than adding."""
        for origin, last in (seen or {}).items():
            self.add(origin, 1, last)

    @property
    def hash(self) -> int:
        """Hash of the contiguous part."""
        if self._hash is None:
            # Tuples of integers hash alike in every process, and in C.
            salted = zip(map(salt_of, self.seen), self.seen.values(), strict=True)
            self._hash = sum(map(hash, salted)) & MASK
        return self._hash

    @property
    def total(self) -> int:
        """How many dots were seen."""
        above = (high - low + 1 for ranges in self.ahead.values() for low, high in ranges)
        return sum(self.seen.values()) + sum(above)

    def covers(self, origin: str, sequence: int) -> bool:
        """Whether this dot was seen; there is none with sequence 0."""
        if not sequence:
            return False
        if sequence <= self.seen.get(origin, 0):
            return True
        ranges = self.ahead.get(origin)
        return ranges is not None and any(low <= sequence <= high for low, high in ranges)

    def includes(self, seen: dict[str, int], ahead: Ranges) -> bool:
        """Whether everything that this other vector has seen was seen here."""
        return not any(self._unseen(origin, 1, last) for origin, last in seen.items()) and not any(
            self._unseen(origin, *span) for origin, spans in ahead.items() for span in spans
        )

    def add_batch(self, batch: Batch) -> Ranges:
        """Mark the dots of a batch as seen; those of them that were seen before."""
        before = batch.before
        if before is not None and not self.ahead and before.items() <= self.seen.items():
            self.seen.update(batch.last)  # each origin goes on where it was, as is the rule
            self._hash = None
            return {}
        return self.add_runs(batch.runs)

    def add_runs(self, runs: Sequence[Run]) -> Ranges:
        """Mark the dots of these runs as seen; those of them that were seen before."""
        seen, ahead, self._hash = self.seen, self.ahead, None
        known: Ranges = {}
        for origin, first, dots, _ in runs:
            last = first + dots - 1
            if seen.get(origin, 0) == first - 1 and origin not in ahead:
                seen[origin] = last
            elif spans := _subtract([(first, last)], self.add(origin, first, last)):
                known[origin] = sorted(known.get(origin, []) + spans)
        return known

    def add(self, origin: str, first: int, last: int) -> list[tuple[int, int]]:
        """Mark ``first..last`` as seen; the ranges of it that were not seen before."""
        top = self.seen.get(origin, 0)
        if last <= top:
            return []
        if first == top + 1 and origin not in self.ahead:
            self.seen[origin], self._hash = last, None
            return [(first, last)]
        return self._add_spans(origin, [(first, last)])

    def merge(self, ranges: Ranges) -> Ranges:
        """Mark all of these ranges as seen; what of them was not seen before."""
        fresh: Ranges = {}
        for origin, spans in ranges.items():
            if added := self._add_spans(origin, _join(sorted(spans))):
                fresh[origin] = added
        return fresh

    def _add_spans(self, origin: str, spans: list[tuple[int, int]]) -> list[tuple[int, int]]:
        """Like ``add``, for several ranges in order. Whoever sends them chooses how many: each is looked at once."""
        top = self.seen.get(origin, 0)
        known = self.ahead.get(origin, [])
        fresh = _subtract(spans, [(spans[0][0], top), *known]) if spans else []
        if not fresh:
            return []
        ranges = _join(sorted([*known, *fresh]))
        if ranges[0][0] == top + 1:
            self.seen[origin], self._hash = ranges.pop(0)[1], None
        if ranges:
            self.ahead[origin] = ranges
        else:
            self.ahead.pop(origin, None)
        return fresh

    def _unseen(self, origin: str, first: int, last: int) -> list[tuple[int, int]]:
        """The ranges of ``first..last`` that were not seen yet."""
        top = self.seen.get(origin, 0)
        if last <= top:
            return []
        return _subtract([(max(first, top + 1), last)], self.ahead.get(origin, []))

    def known(self, ranges: Ranges) -> Ranges:
        """The part of these ranges that was seen."""
        seen, ahead = self.seen, self.ahead
        return common(ranges, {o: [(1, seen.get(o, 0)), *ahead.get(o, ())] for o in ranges})

    def ranges(self) -> Ranges:
        """Everything that was seen."""
        ranges: Ranges = {origin: [(1, last)] for origin, last in self.seen.items()}
        for origin, spans in self.ahead.items():
            ranges.setdefault(origin, []).extend(spans)
        return ranges

    def highest(self, origin: str) -> int:
        """Largest sequence seen of this origin; 0 if none."""
        ranges = self.ahead.get(origin)
        return ranges[-1][1] if ranges else self.seen.get(origin, 0)

    def truncate(self, origin: str, last: int) -> None:
        """Forget everything of this origin above ``last``."""
        self.ahead.pop(origin, None)
        self._hash = None
        if kept := min(last, self.seen.get(origin, 0)):
            self.seen[origin] = kept
        else:
            self.seen.pop(origin, None)

    def missing_from(self, seen: dict[str, int], ahead: Ranges) -> Ranges:
        """Ranges seen here that the other vector lacks."""
        lacking: Ranges = {}
        for origin, last in self.seen.items():
            other = seen.get(origin, 0)
            if last > other:
                gaps = _subtract([(other + 1, last)], ahead.get(origin, []))
                if gaps:
                    lacking[origin] = gaps
        for origin, ranges in self.ahead.items():
            theirs = [(1, seen.get(origin, 0)), *ahead.get(origin, [])]
            gaps = _subtract(ranges, theirs)
            if gaps:
                lacking.setdefault(origin, []).extend(gaps)
        return lacking

    def gaps(self) -> Ranges:
        """Ranges that are missing below something seen."""
        return {
            origin: _subtract([(self.seen.get(origin, 0) + 1, ranges[-1][1])], ranges)
            for origin, ranges in self.ahead.items()
        }


def common(one: Ranges, other: Ranges) -> Ranges:
    """Dots that are in both."""
    shared: Ranges = {}
    for origin, spans in one.items():
        if both := _subtract(spans, _subtract(spans, other.get(origin, []))):
            shared[origin] = both
    return shared


def without(ranges: Ranges, others: Ranges) -> Ranges:
    """Dots of ``ranges`` that are not in ``others``."""
    left = {origin: _subtract(spans, others.get(origin, [])) for origin, spans in ranges.items()}
    return {origin: spans for origin, spans in left.items() if spans}


def _subtract(
    spans: Sequence[tuple[int, int]], known: Sequence[tuple[int, int]]
) -> list[tuple[int, int]]:
    """The parts of these ranges that are in none of the others; both in order."""
    rest = []
    index = 0
    for low, high in spans:
        while index < len(known) and known[index][1] < low:
            index += 1
        while index < len(known) and known[index][0] <= high:
            first, last = known[index]
            if first > low:
                rest.append((low, first - 1))
            low = last + 1
            if last > high:
                break  # the next range may begin in it
            index += 1
        if low <= high:
            rest.append((low, high))
    return rest


def _join(ranges: Sequence[tuple[int, int]]) -> list[tuple[int, int]]:
    joined: list[tuple[int, int]] = []
    for low, high in ranges:
        if joined and low <= joined[-1][1] + 1:
            joined[-1] = (joined[-1][0], max(high, joined[-1][1]))
        else:
            joined.append((low, high))
    return joined
