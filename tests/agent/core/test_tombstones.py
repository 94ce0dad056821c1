"""Deletions: kept until everybody knows of them, then collected, and never undone by stragglers."""

from __future__ import annotations

from typing import Any

import pytest
from hypothesis import HealthCheck, example, given, settings
from hypothesis import strategies as st

from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.store import store
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.rows import Batch, id_of
from support.core.replicas import (
    START_MS,
    at,
    exchange,
    facts,
    history,
    mutate,
    new_state,
    put,
    read_leaves,
    received,
    settle,
    steps,
    write,
)


def delete(state: State, key: str) -> Batch:
    return mutate(state, Mutation("delete", key))


def floor_of(*states: State) -> dict[str, int]:
    origins = {origin for state in states for origin in state.vector.seen}
    return {origin: min(state.vector.seen.get(origin, 0) for state in states) for origin in origins}


def test_tombstone_is_collected_once_everybody_has_it() -> None:
    one, two = new_state("one"), new_state("two")
    two.apply(put(one, "k", 1))
    gone = delete(one, "k")
    assert one.collect(floor_of(one, two)) == 0
    two.apply(gone)
    assert one.tombstone_count == two.tombstone_count == 1
    assert one.collect(floor_of(one, two)) == two.collect(floor_of(one, two)) == 1
    assert facts(one) == facts(two)
    assert (one.tombstone_count, one.leaf_count, one.state_hash) == (0, 0, 0)


def test_tombstone_counts_in_the_hash_only_beside_a_write() -> None:
    one, two = new_state("one"), new_state("two", START_MS + 5)
    two.apply(put(one, "k", 1))
    two.apply(put(one, "other", 1))
    gone = delete(one, "k")
    two.apply(gone)
    assert one.state_hash == two.state_hash
    one.collect(floor_of(one, two))
    assert one.state_hash == two.state_hash
    three, four = new_state("three", START_MS + 1), new_state("four", START_MS + 9)
    beside, deleted = put(three, "other", 2), delete_unseen(four, "other")
    two.apply(beside)
    before = two.state_hash
    two.apply(deleted)
    assert two.state_hash != before
    one.apply(deleted)
    one.apply(beside)
    assert one.state_hash == two.state_hash


def delete_unseen(state: State, key: str) -> Batch:
    put(state, key, "for a moment")
    return delete(state, key)


def test_tombstone_beside_a_concurrent_write_stays() -> None:
    one, two = new_state("one"), new_state("two", START_MS + 5)
    two.apply(put(one, "k", 1))
    gone, written = delete(one, "k"), put(two, "k", 2)
    one.apply(written)
    two.apply(gone)
    assert one.collect(floor_of(one, two)) == 0


def test_no_resurrection_by_old_batches() -> None:
    one, two = new_state("one"), new_state("two")
    old = [put(one, "k", 1), put(one, "k", 2)]
    gone = delete(one, "k")
    for batch in [*old, gone]:
        two.apply(batch)
    two.collect(floor_of(one, two))
    for batch in [*old, gone]:
        assert two.apply(received(batch)).rows == 0
    assert two.read("k") is None


def test_rewriting_a_collected_key_is_no_conflict() -> None:
    one, two = new_state("one"), new_state("two")
    two.apply(put(one, "k", 1))
    two.apply(delete(one, "k"))
    one.collect(floor_of(one, two))
    anew = put(one, "k", 2)
    assert two.apply(anew).conflicts == []
    reading = two.read("k")
    assert reading is not None
    assert (reading.value, reading.conflict, reading.version) == (2, False, 3)
    assert facts(one) == facts(two)


def test_late_concurrent_write_meets_a_collected_deletion() -> None:
    one, two = new_state("one", START_MS + 50), new_state("two")
    two.apply(put(one, "k", 1))
    straggler = put(two, "k", 2)
    at(one, START_MS + 60)
    gone = delete(one, "k")
    two.apply(gone)
    one.collect(floor_of(one, two))
    (loss,) = one.apply(straggler).conflicts
    assert loss.loser.origin == "two/1"
    assert one.read("k") is None
    assert two.read("k") is None
    assert facts(one) == facts(two)


def test_overlap_is_noticed_after_collection_below_it() -> None:
    one, two = new_state("one"), new_state("two", START_MS + 5)
    for batch in (put(one, "app", {"x": 1}), put(one, "app", 1)):
        two.apply(batch)
    for state in (one, two):
        state.collect(floor_of(one, two))
        state.read("")
    one.apply(put(two, "app.x", 2))
    below = put(new_state("three", START_MS + 9), "app.y", 3)
    for state in (one, two):
        state.apply(below)
    scalar = put(new_state("four", START_MS + 7), "app", "later")
    for state in (one, two):
        state.apply(scalar)
    assert facts(one) == facts(two)
    assert one.read("app").conflict  # type: ignore[union-attr]


def test_collected_deletion_reaches_a_restored_old_replica() -> None:
    one, two = new_state("one"), new_state("two")
    two.apply(put(one, "k", 1))
    old_disk = list(two.snapshot())
    two.apply(delete(one, "k"))
    one.collect(floor_of(one, two))
    revived = new_state("two")
    for record in old_disk:
        revived.restore(record)
    exchange(one, revived)
    assert revived.read("k") is None
    revived.collect(floor_of(one, two))
    assert facts(one) == facts(revived)


def test_no_resurrection_by_a_restored_old_replica(monkeypatch: pytest.MonkeyPatch) -> None:
    """Although nobody remembers the deletion itself."""
    monkeypatch.setattr(store, "COLLECTED_LIMIT", 1)
    one, two = new_state("one"), new_state("two")
    two.apply(put(one, "k", 1))
    old_disk = list(two.snapshot())
    for batch in (delete(one, "k"), put(one, "later", 1), delete(one, "later")):
        two.apply(batch)
    one.collect(floor_of(one, two))
    revived = new_state("two")
    for record in old_disk:
        revived.restore(record)
    assert one.collected_beyond(revived.vector.seen)
    (extract,) = one.rows_for(one.vector.missing_from(revived.vector.seen, {}), 1000)
    assert (extract.claims, extract.collected) == ({"one/1": [(2, 2)]}, True)
    exchange(one, revived)
    revived.collect(floor_of(one, two))
    buckets = differing(one, revived)
    assert revived.drop({*revived.inventory(buckets)} - {*one.inventory(buckets)}) == ["k"]
    assert facts(one) == facts(revived)


def test_comparison_repairs_damage() -> None:
    one, two = new_state("one"), new_state("two")
    batches = [put(one, f"k{number}", number) for number in range(20)]
    for batch in batches:
        two.apply(batch)
    two._store.remove("k7", [("one/1", 8)])
    buckets = differing(one, two)
    assert len(buckets) == 1
    assert two.recover(batches[7], one.inventory(buckets)).changed == ("k7",)
    assert facts(one) == facts(two)


def test_no_resurrection_by_comparison() -> None:
    one, two = new_state("one"), new_state("two")
    superseded, deleted = put(one, "a", 1), put(one, "b", 1)
    for batch in (superseded, put(one, "a", 2), deleted, delete(one, "b")):
        two.apply(batch)
    two.collect(floor_of(one, two))
    before = facts(two)
    assert not any(map(two.lacks, one.inventory(range(256))))
    for batch in (superseded, deleted):
        assert two.recover(batch, [*map(id_of, batch.rows)]).batch is None
    assert facts(two) == before


@settings(max_examples=50, suppress_health_check=[HealthCheck.too_slow])
@given(steps, steps, st.lists(st.booleans(), min_size=3, max_size=3))
@example(
    [
        (
            "write",
            0,
            [Mutation("put", "a"), Mutation("put", "a", {"b": {"b": None}}), Mutation("put", "a")],
        )
    ],
    [
        ("write", 0, [Mutation("put", "a"), Mutation("put", "a.b.c")]),
        ("write", 1, [Mutation("put", "a")]),
    ],
    [False, False, True],
)
def test_collection_changes_nothing_that_can_be_read(
    before: list[Any], after: list[Any], collects: list[bool]
) -> None:
    replicas, batches = history(before)
    settle(replicas, START_MS + 1000)
    control = new_state(wall=START_MS + 1000)
    for batch in batches:
        control.apply(batch)
    floor = floor_of(*replicas)
    for replica, collecting in zip(replicas, collects, strict=True):
        if collecting:
            replica.collect(floor)
    assert all(read_leaves(replica, "") == read_leaves(control, "") for replica in replicas)
    for turn, (action, who, what) in enumerate(after):
        at(replicas[who], START_MS + 2000 + 10 * turn)
        if action == "write":
            batch, _, _ = write(replicas[who], what, system=True)
            if batch is not None:
                batches.append(received(batch))
        elif batches:
            replicas[who].apply(batches[what % len(batches)])
    settle(replicas, START_MS + 9000)
    for replica in replicas:
        replica.collect(floor_of(*replicas))
    assert all(facts(replica) == facts(replicas[0]) for replica in replicas)


def differing(one: State, other: State) -> list[int]:
    pairs = zip(one.bucket_hashes(), other.bucket_hashes(), strict=True)
    return [bucket for bucket, (a, b) in enumerate(pairs) if a != b]


def test_many_deletions_are_collected_at_once() -> None:
    state = new_state()
    put(state, "app", {f"k{number}": number for number in range(5_000)})
    delete(state, "app")
    assert state.collect(floor_of(state)) == 5_000


@pytest.mark.parametrize("leaves", [1, 20])
def test_keys_that_come_and_go_while_a_member_is_away_are_noted_once(leaves: int) -> None:
    state = new_state()
    for _ in range(200):
        put(state, "app", {f"k{number}": number for number in range(leaves)})
        delete(state, "app")
    assert len(state._store.deletions) < 100
    assert sum(len(each.rows) for each in state._store.deletions) < 200
    assert state.deletions() == {"observer/1": 400}
    assert state.collect(floor_of(state)) == leaves


def test_a_key_that_comes_and_goes_leaves_nothing_behind() -> None:
    state = new_state()
    for number in range(20):
        put(state, "k", number)
        delete(state, "k")
        assert state.collect(floor_of(state)) == 1
    assert len(state._store.remembered()) == 1 + state._ctx.settings.history_versions
