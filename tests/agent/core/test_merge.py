"""Merge is a join: what an agent holds depends on which writes it has seen and on nothing else."""

from __future__ import annotations

import random
from typing import Any

from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.store import dotindex
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.batch import merge, split
from gossipswarm_agent.core.wire.messages import decode
from gossipswarm_agent.core.wire.rows import Batch, Row
from support.core.replicas import (
    START_MS,
    facts,
    held_rows,
    history,
    maximal_rows,
    mutate,
    new_state,
    put,
    received,
    settle,
    steps,
)

thorough = settings(max_examples=50, suppress_health_check=[HealthCheck.too_slow])
POLICIES = ["vector-clock", "last-write-wins", "max", "min", "union", "manual"]


def fed(batches: list[Batch], **settings: Any) -> State:
    state = new_state(wall=START_MS + 1000, **settings)
    for batch in batches:
        state.apply(received(batch))
    return state


@thorough
@given(steps, st.randoms(use_true_random=False), st.sampled_from(POLICIES))
def test_merge_is_a_join(story: list[Any], rng: random.Random, policy: str) -> None:
    """The state depends on which writes were seen, not on their order or how often they came."""
    _, batches = history(story, conflict_resolution=policy)
    shuffled = batches + rng.choices(batches, k=len(batches)) if batches else []
    rng.shuffle(shuffled)
    one, other = fed(batches, conflict_resolution=policy), fed([], conflict_resolution=policy)
    for batch in shuffled:
        other.apply(received(batch))
        assert sum(other.bucket_hashes()) % (1 << 64) == other.state_hash
    assert facts(one) == facts(other)
    assert sorted(held_rows(one)) == sorted(maximal_rows(batches))
    assert one.conflicts() == other.conflicts()


@thorough
@given(steps, st.randoms(use_true_random=False), st.sampled_from(POLICIES))
def test_agents_of_one_process_hold_what_each_would_alone(
    story: list[Any], rng: random.Random, policy: str
) -> None:
    """They get the same objects, and what the first has worked out of them is taken over by the next."""
    _, batches = history(story, conflict_resolution=policy)
    shared = [received(batch) for batch in batches]
    for _ in range(4):
        rng.shuffle(shared)
        neighbour, alone = (fed([], conflict_resolution=policy) for _ in range(2))
        for batch in shared:
            ours, theirs = neighbour.apply(batch), alone.apply(received(batch))
            assert sorted(ours.changed) == sorted(theirs.changed)
        assert facts(neighbour) == facts(alone)
        assert neighbour.revisions("", 1000) == alone.revisions("", 1000)


@thorough
@given(steps, st.sampled_from(POLICIES))
def test_accounted_and_convergent_after_repair(story: list[Any], policy: str) -> None:
    """Replicas agree, and every write is current, superseded or in the conflict history."""
    replicas, batches = history(story, conflict_resolution=policy)
    settle(replicas, START_MS + 1000)
    assert all(facts(replica) == facts(replicas[0]) for replica in replicas)
    state = replicas[0]
    assert sorted(held_rows(state)) == sorted(maximal_rows(batches))
    lost = {(loss.loser.key, *loss.loser.dot) for loss in state.conflicts()[1]}
    for key in state._store.leaves:
        rows = state._store.rows(key)
        winner = state.reader.policies.winner(rows)
        assert all((key, *row.dot) in lost for row in rows if row is not winner)
        if state.reader.leaf(key) is None and not winner.deleted:
            assert (key, *winner.dot) in lost


@thorough
@given(steps, st.integers(1, 400), st.randoms(use_true_random=False))
def test_splitting_and_merging_batches_changes_nothing(
    story: list[Any], limit: int, rng: random.Random
) -> None:
    _, batches = history(story)
    parts = [decode(body) for batch in batches for body in split(batch, limit)]
    rng.shuffle(parts)
    cut = rng.randint(0, len(parts))
    joined = [merge(some, "relay") for some in (parts[:cut], parts[cut:]) if some]  # type: ignore[arg-type]
    assert facts(fed(parts)) == facts(fed(batches)) == facts(fed(joined))  # type: ignore[arg-type]


def test_known_batch_changes_nothing() -> None:
    writer, reader = new_state("writer"), new_state()
    batch = put(writer, "app", {"a": 1, "b": 2})
    assert reader.apply(batch).rows == 2
    again = reader.apply(batch)
    assert (again.rows, again.changed, again.fresh, again.batch) == (0, (), {}, None)


def test_only_the_new_rows_of_a_batch_are_applied() -> None:
    one, two, reader = new_state("one"), new_state("two"), new_state()
    first, second = put(one, "a", 1), put(two, "b", {"c": 2, "d": 3})
    reader.apply(first)
    applied = reader.apply(merge([first, second], "relay"))
    assert applied.fresh == {"two/1": [(1, 1)]}
    assert applied.changed == ("b.c", "b.d")
    assert applied.batch is not None
    assert applied.batch.keys == ["b.c", "b.d"]


def test_batch_may_write_a_key_twice() -> None:
    writer, reader = new_state("writer"), new_state()
    batch = mutate(
        writer, Mutation("put", "k", 1), Mutation("put", "other", 1), Mutation("put", "k", 2)
    )
    reader.apply(batch)
    assert reader.read("k") == writer.read("k")
    assert reader.read("k").value == 2  # type: ignore[union-attr]
    assert reader.read("k").version == 2  # type: ignore[union-attr]
    assert reader.state_hash == writer.state_hash


def test_write_out_of_order_leaves_a_gap_until_filled() -> None:
    writer, reader = new_state("writer"), new_state()
    first, second = put(writer, "k", 1), put(writer, "k", 2)
    reader.apply(second)
    assert reader.vector.gaps() == {"writer/1": [(1, 1)]}
    assert reader.apply(first).changed == ()
    assert reader.vector.gaps() == {}
    assert reader.read("k").value == 2  # type: ignore[union-attr]


def test_replacing_an_object_keeps_a_concurrent_member() -> None:
    one, two = new_state("one"), new_state("two", START_MS + 5)
    start = put(one, "app", {"seen": 1, "kept": 2})
    two.apply(start)
    replaced = put(one, "app", {"kept": 3})
    beside = put(two, "app.unseen", 4)
    one.apply(beside)
    two.apply(replaced)
    assert one.read("app").value == two.read("app").value == {"kept": 3, "unseen": 4}  # type: ignore[union-attr]


def test_later_write_survives_a_concurrent_deletion() -> None:
    one, two = new_state("one"), new_state("two", START_MS + 5)
    two.apply(put(one, "app", {"leaf": 1}))
    deleted, written = mutate(one, Mutation("delete", "app")), put(two, "app.leaf", 2)
    one.apply(written)
    applied = two.apply(deleted)
    assert one.read("app").value == two.read("app").value == {"leaf": 2}  # type: ignore[union-attr]
    (loss,) = applied.conflicts
    assert loss.loser.deleted
    assert loss.winner.origin == "two/1"


def test_rows_are_found_by_their_writes_however_long_ago_they_came(monkeypatch) -> None:
    monkeypatch.setattr(dotindex, "_RECENT", 5)
    writers = [new_state("one"), new_state("two")]
    rows: list[Row] = []
    index = dotindex.DotIndex(lambda: rows)
    for number in range(20):
        batch = put(writers[number % 2], f"key.{number % 7}", {"a": number, "b": number})
        for _ in range(1 + number % 2):  # some come twice
            index.note(batch)
        rows += batch.rows
        for low in range(1, 11):
            ranges = {"one/1": [(low, low + 1)], "two/1": [(1, 1), (low, 10)]}
            wanted = {
                (row.key, row.dot)
                for row in rows
                if any(first <= row.sequence <= last for first, last in ranges[row.origin])
            }
            assert {(row.key, row.dot) for row in index.rows(ranges)} == wanted
    assert index._count < 10
    assert index.rows({}) == []


def test_bounded_memory_under_endless_overwriting() -> None:
    writer, reader = new_state("writer"), new_state()
    for number in range(6000):
        reader.apply(put(writer, f"key.{number % 5}", number))
        if number % 10 == 0:
            list(reader.rows_for({"writer/1": [(1, 1)]}, 1000))
    assert reader._store._dots._noted < 5000
    assert reader.state_hash == writer.state_hash
    (extract,) = reader.rows_for({"writer/1": [(5990, 6000)]}, 10_000)
    assert len(extract.batches) == 1
