"""Conflicts: concurrent rows of one leaf, or a leaf that has a value while leaves below it have some too.

The policy picks what is visible at once. What lost stays among the versions of its leaf, and there it can be told from what was
merely replaced: its successor had found it beside others. So nothing has to be written down, and all agents tell the same.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

import msgspec

from gossipswarm_agent.core.store.reading import Reader
from gossipswarm_agent.core.store.resolution import LAST_WRITE, Policies
from gossipswarm_agent.core.store.store import Outcome, Store
from gossipswarm_agent.core.wire.rows import Dot, Row


class Conflict(msgspec.Struct, frozen=True):
    """A write that lost against a concurrent one."""

    loser: Row
    winner: Row
    resolution: str
    """The policy that decided."""


def uncovered(rows: Sequence[Row]) -> list[Row]:
    """Those of the rows of a leaf that no other one of them has replaced: one, or several concurrent ones."""
    return [row for row in rows if not any(other.covers(row) for other in rows)]


def found_by(versions: Sequence[Row]) -> dict[Dot, list[Row]]:
    """What the writer of each version of a leaf had found there."""
    return {row.dot: uncovered([each for each in versions if row.covers(each)]) for row in versions}


def beaten(versions: Sequence[Row], policies: Policies) -> dict[Dot, Row]:
    """Which of all the rows of a leaf lost, and against which: of those that stand side by side, or that a writer found so."""
    found: dict[Dot, Row] = {}
    for heads in (*found_by(versions).values(), uncovered(versions)):
        if len(heads) > 1:
            winner = policies.winner(heads)
            found |= {row.dot: winner for row in heads if row is not winner}
    return found


def settle(
    store: Store, rows: Collection[Row], outcome: Outcome, reader: Reader
) -> tuple[Sequence[str], list[Conflict]]:
    """Leaves whose visible value the insertion of these rows may have changed, and the conflicts that it made."""
    changed = list(outcome.changed)
    found: list[Conflict] = []
    for key, before in outcome.contended.items():
        after = store.rows(key)
        if _dots(reader.policies.visible(before)) != _dots(reader.policies.visible(after)):
            changed.append(key)
        found += _hidden_siblings(after, reader.policies)
    for key in outcome.overlapped:
        changed += [key, *store.below(key)]
        found += _hidden_side(key, reader)
    new = _dots(rows)
    made = [each for each in found if new & {each.loser.dot, each.winner.dot}]
    return tuple(dict.fromkeys(changed)), made


def open_and_recorded(store: Store, reader: Reader) -> tuple[list[Conflict], list[Conflict]]:
    """Conflicts that nobody has written over since, and all that are remembered, latest first."""
    policies = reader.policies
    overlaps = [each for key in store.overlaps for each in _hidden_side(key, reader)]
    unsettled = [
        each
        for key, rows in store.siblings.items()
        if policies.is_open(rows)
        for each in _hidden_siblings(rows, policies)
    ]
    recorded = [*overlaps, *_past(store, policies)]
    return _latest_first([*overlaps, *unsettled]), _latest_first(recorded)


def _past(store: Store, policies: Policies) -> Iterator[Conflict]:
    for key in sorted(store.history.forked):
        versions = store.versions(key)
        lost = beaten(versions, policies)
        if not lost:
            store.history.forked.discard(key)
        label = policies.label(key)
        for row in versions:
            if row.dot in lost:
                yield Conflict(row, lost[row.dot], label)


def _latest_first(conflicts: list[Conflict]) -> list[Conflict]:
    return sorted(conflicts, key=lambda each: (each.loser.age, each.loser.key), reverse=True)


def _hidden_siblings(rows: Sequence[Row], policies: Policies) -> list[Conflict]:
    winner = policies.winner(rows)
    label = policies.label(winner.key)
    return [Conflict(row, winner, label) for row in rows if row is not winner]


def _hidden_side(key: str, reader: Reader) -> list[Conflict]:
    at, below = reader.sides(key)
    if at is None or not below:
        return []
    youngest = max(below, key=lambda row: row.age)
    if youngest.age > at.age:
        return [Conflict(at, youngest, LAST_WRITE)]
    return [Conflict(row, at, LAST_WRITE) for row in below]


def _dots(rows: Collection[Row]) -> set[Dot]:
    return {row.dot for row in rows}
