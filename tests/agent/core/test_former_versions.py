"""Former versions: the same at everybody, whatever way they came, and back to what was."""

from __future__ import annotations

import random
from collections.abc import Iterator
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.results import Revision
from gossipswarm_agent.core.store import store
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.batch import merge, split
from gossipswarm_agent.core.wire.messages import decode
from gossipswarm_agent.core.wire.rows import Batch, Note, Row
from support.core.replicas import (
    START_MS,
    at,
    exchange,
    facts,
    history,
    maximal_rows,
    mutate,
    new_state,
    plain,
    put,
    received,
    remembered_rows,
    settle,
    steps,
)


def kept_rows(batches: list[Batch], versions: int, size: int) -> Iterator[tuple[Any, ...]]:
    """What the definition says: the current rows of each leaf, and the latest of those that were replaced."""
    current = maximal_rows(batches)
    former: dict[str, list[Row]] = {}
    for row in {(row.key, row.dot): row for batch in batches for row in batch.rows}.values():
        if plain(row) not in current:
            former.setdefault(row.key, []).append(row)
    yield from current
    for rows in former.values():
        later = 0
        for row in sorted(rows, key=lambda row: row.age, reverse=True)[:versions]:
            if later < size:
                yield plain(row)
            later += len(row.value)


@settings(max_examples=80, suppress_health_check=[HealthCheck.too_slow])
@given(steps, st.randoms(use_true_random=False), st.integers(0, 3), st.sampled_from([1, 3, 1000]))
def test_what_is_remembered_depends_only_on_what_was_written(
    story: list[Any], rng: random.Random, versions: int, size: int
) -> None:
    limits = {"history_versions": versions, "history_bytes": size}
    replicas, batches = history(story, **limits)
    settle(replicas, START_MS + 1000)
    late = new_state("late", START_MS + 1000, **limits)
    exchange(replicas[0], late)
    other = new_state("other", START_MS + 1000, **limits)
    for batch in rng.sample(batches, len(batches)):
        other.apply(received(batch))
    expected = sorted(kept_rows(batches, versions, size))
    for state in (*replicas, late, other):
        assert sorted(remembered_rows(state)) == expected


def of(state: State, key: str, limit: int = 100) -> list[tuple[Any, ...]]:
    return [(each.version, each.before, each.value) for each in state.revisions(key, limit)]


def test_versions_say_who_wrote_and_why_and_what_was_before() -> None:
    one, two = new_state("one"), new_state("two")
    two.apply(put(one, "app", {"ttl": 1, "ui": True}))
    batch = put(one, "app.ttl", 2, note=Note("alice", "too short"))
    two.apply(batch)
    latest, first = two.revisions("app.ttl", 10)
    assert latest == Revision(
        key="app.ttl",
        value=2,
        deleted=False,
        version=2,
        dot="one/1:2",
        updated_ms=START_MS,
        origin="one",
        author="alice",
        message="too short",
        before=1,
        lost_to="",
    )
    assert (first.author, first.message, first.before) == ("", "", None)
    assert [each.key for each in two.revisions("app", 10)] == ["app.ttl", "app.ui", "app.ttl"]
    assert two.revisions("app", 1) == [latest]


def test_notes_survive_merging_and_splitting() -> None:
    one, two, reader = new_state("one"), new_state("two"), new_state()
    batches = [
        put(one, "a", {"x": 1, "y": 2}, note=Note("alice")),
        put(two, "b", 1),
        put(two, "c", 1, note=Note("bob", "why not")),
    ]
    whole = merge(batches, "relay")
    for body in split(whole, 1):
        part = decode(body)
        assert isinstance(part, Batch)
        reader.apply(part)
    authors = {each.key: each.author for each in reader.revisions("", 10)}
    assert authors == {"a.x": "alice", "a.y": "alice", "b": "", "c": "bob"}


def test_a_lost_write_stands_among_the_versions() -> None:
    one, two = new_state("one"), new_state("two", START_MS + 5)
    two.apply(put(one, "k", 0))
    first, second = put(one, "k", 1), put(two, "k", 2)
    one.apply(second)
    two.apply(first)
    two.apply(put(one, "k", 3))
    assert one.revisions("k", 10) == two.revisions("k", 10)
    assert of(one, "k") == [(3, 2, 3), (2, 0, 2), (2, 0, 1), (1, None, 0)]
    assert [each.lost_to for each in one.revisions("k", 10)] == ["", "", "two/1:1", ""]


def test_excluded_keys_have_no_past() -> None:
    state = new_state(history_exclude=["counters"])
    for number in range(3):
        put(state, "counters.a", number)
        put(state, "countersign", number)
    assert of(state, "counters") == [(3, None, 2)]
    assert len(of(state, "countersign")) == 3


# --- the way back ---------------------------------------------------------------------------------


def was(state: State, key: str, version: str = "") -> Any:
    reading = state.as_it_was(key, version)
    return None if reading is None else reading.value


def test_a_value_is_found_as_it_was() -> None:
    state = new_state()
    put(state, "app", {"ttl": 1, "ui": {"new": True}})
    put(state, "app.ttl", 2)
    put(state, "app.ui", "plain")
    assert was(state, "app") == {"ttl": 2, "ui": {"new": True}}
    assert was(state, "app", "observer/1:1") == {"ttl": 1, "ui": {"new": True}}
    assert was(state, "app.ttl", "1") == 1
    assert was(state, "app.ui") == {"new": True}


def test_a_deletion_is_remembered_after_it_was_collected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(store, "COLLECTED_LIMIT", 2)
    one, two = new_state("one"), new_state("two")
    for wall, key in enumerate(("old", "app")):
        at(one, START_MS + wall)
        two.apply(put(one, key, {"a": 1, "b": 2, "c": 3}))
        two.apply(mutate(one, Mutation("delete", key)))
    for state in (one, two):
        assert state.collect(state.vector.seen) == 6
    late = new_state("late")
    exchange(one, late)
    for state in (one, two, late):
        # Of two that were deleted the later is remembered whole, though it alone is over the limit.
        assert was(state, "app") == {"a": 1, "b": 2, "c": 3}
        assert state.revisions("old", 10) == []
    two.apply(put(one, "app", was(one, "app")))
    assert facts(one) == facts(two)
    assert [each.version for each in two.revisions("app.a", 10)] == [3, 2, 1]


def test_what_is_not_remembered_is_refused() -> None:
    state = new_state(history_versions=2)
    for number in range(5):
        put(state, "app.ttl", number)
    dot = "observer/1:3"
    put(state, "app.ui", True)
    assert was(state, "app", dot) == {"ttl": 2}
    for number in range(5):
        put(state, "app.ui", number)
    for key, version in (("app", dot), ("app.ttl", "1"), ("nothing", ""), ("app.ttl", "x")):
        with pytest.raises(WriteRefused) as refused:
            state.as_it_was(key, version)
        assert (refused.value.status, refused.value.reason) == (404, "not-remembered")


def test_shared_joins_keep_histories_apart() -> None:
    writer, early, late = new_state("writer"), new_state("early"), new_state("late")
    first, second, third = (put(writer, "k", value) for value in (1, 2, 3))
    for batch in (first, second, third):
        early.apply(batch)
    for batch in (second, third):
        late.apply(batch)
    assert [each.value for each in early.revisions("k", 9)] == [3, 2, 1]
    assert [each.value for each in late.revisions("k", 9)] == [3, 2]
