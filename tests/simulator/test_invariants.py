"""The invariants of the design, over random schedules of faults and in the cases that are easy to get wrong."""

from __future__ import annotations

import pytest

from gossipswarm_agent.core.events import Compare
from gossipswarm_agent.core.store import store
from gossipswarm_agent.core.wire.messages import Inventory
from gossipswarm_agent.core.wire.rows import bucket_of
from gossipswarm_simulator.network import Link
from gossipswarm_simulator.world import World
from support.core.invariants import accounted, convergent, remembered
from support.core.replicas import new_state, put
from support.core.swarms import (
    EAST,
    WEST,
    Ledger,
    node,
    small_world,
    traffic,
    values,
)

OLD = "eu-central-2"
"""The agent whose disk is restored from an older copy."""
FAILED_ONCE = [
    # A context left out what everybody had replaced; a crash brought one replaced row back, for ever.
    724442664,
]
"""Seeds with which `make fuzz` found a bug."""


@pytest.mark.parametrize("seed", [*range(5), *FAILED_ONCE])
def test_accounted_every_acknowledged_write(seed: int) -> None:
    accounted(seed)


@pytest.mark.parametrize("seed", range(5))
def test_convergent_whatever_the_order(seed: int) -> None:
    convergent(seed)


@pytest.mark.parametrize("seed", range(5))
def test_remembered_the_same_by_everybody(seed: int) -> None:
    remembered(seed)


def test_monotonic_reads_survive_a_restart() -> None:
    world = small_world(3)
    for version in (1, 2):
        world.write(f"{EAST}-1", "app.version", version)
        world.run_until(world.converged, 5.0)
    world.crash(f"{WEST}-1")
    world.network.cut((WEST,), (EAST, "eu-central"))
    world.start(f"{WEST}-1")
    reading = node(world, f"{WEST}-1").read("app.version")
    assert reading is not None
    assert reading.value == 2


def restore(world: World, name: str, backup: list[bytes]) -> None:
    world.crash(name)
    world.agents[name].disk.records = backup
    world.start(name)


def test_accounted_after_an_old_disk_was_restored() -> None:
    world = small_world(5)
    ledger = Ledger(world)
    ledger.write(OLD, "a", 1)
    world.run(1.0)
    backup = list(world.agents[OLD].disk.records)
    for index in range(5):
        ledger.write(OLD, f"later.{index}", index)
    world.run(2.0)
    restore(world, OLD, backup)
    for index in range(3):
        ledger.write(OLD, f"new.{index}", index)
    world.run_until(lambda: world.joined() and world.converged(), 30.0)
    world.run(12.0)
    assert ledger.lost() == []


@pytest.fixture
def collected(monkeypatch: pytest.MonkeyPatch) -> tuple[World, list[bytes]]:
    """A swarm that deleted a leaf and forgot the tombstone, and a disk from before."""
    monkeypatch.setattr(store, "COLLECTED_LIMIT", 1)
    world = small_world(6)
    world.write(f"{EAST}-1", "doomed", 1)
    world.run(2.0)
    backup = list(world.agents[OLD].disk.records)
    world.write(f"{EAST}-1", "doomed", op="delete")
    world.write(f"{EAST}-1", "later", 1)
    world.write(f"{EAST}-1", "later", op="delete")
    world.run(1.0)
    world.run_until(lambda: all(each.state.tombstone_count == 0 for each in world.nodes()), 60.0)
    return world, backup


def test_no_resurrection_by_an_old_disk(collected: tuple[World, list[bytes]]) -> None:
    world, backup = collected
    restore(world, OLD, backup)
    world.run_until(lambda: world.joined() and world.converged(), 30.0)
    world.run(25.0)
    assert values(world, "doomed") == {None}


@pytest.fixture
def comparing(collected: tuple[World, list[bytes]]) -> World:
    """The old disk is back, and its agent waits for the answer to its comparison."""
    world, backup = collected
    received = traffic(world)
    restore(world, OLD, backup)
    world.run_until(lambda: received["Hashes"] > 0, 10.0)
    return world


def test_no_resurrection_when_the_peer_that_was_asked_dies(comparing: World) -> None:
    world = comparing
    for name in list(world.agents)[:-2]:
        if name != OLD:
            world.crash(name)
    assert node(world, OLD).read("doomed") is not None
    world.run_until(lambda: node(world, OLD).read("doomed") is None, 10.0)


def test_old_disk_keeps_a_write_that_its_peer_has_not_seen(comparing: World) -> None:
    world = comparing
    near = next(key for key in map(str, range(9999)) if bucket_of(key) == bucket_of("doomed"))
    world.hand_over(world.agents[OLD], put(new_state(f"{WEST}-1"), near, 1))
    world.run_until(lambda: node(world, OLD).read("doomed") is None, 10.0)
    assert node(world, OLD).read(near) is not None


def lose(world: World, name: str, *keys: str) -> None:
    """Damage that no version vector knows of."""
    rows = node(world, name).state._store
    for key in keys:
        rows.remove(key, [row.dot for row in rows.rows(key)])
    world.agents[name].disk.records = list(node(world, name).snapshot())


def test_comparison_repairs_both_sides_in_parts() -> None:
    world, keys = small_world(1, anti_entropy=False), [f"large.{number}" for number in range(3)]
    for key in keys:
        world.write(f"{EAST}-1", key, "x" * 200_000)
    world.write(f"{EAST}-1", "small", {"lost": 1, "kept": 2})
    world.run(2.0)
    lose(world, OLD, *keys)
    lose(world, f"{WEST}-1", "small.lost")
    received = traffic(world)
    world.feed(world.agents[OLD], Compare(10_000, f"{WEST}-1"))
    world.run_until(lambda: 10_000 in world.replies, 2.0)
    report = world.replies[10_000].result
    assert (report.rows_received, report.rows_sent, received["Delta"]) == (3, 1, 3)
    world.run_until(world.converged, 1.0)
    world.crash(OLD)
    world.start(OLD)
    assert world.converged(), "what was repaired is in the journal"


@pytest.mark.parametrize("seed", range(3))
def test_damage_is_repaired_on_schedule_under_loss(seed: int) -> None:
    world = small_world(seed, anti_entropy_interval=500, link=Link(loss=0.1, reordering=0.2))
    world.write(f"{EAST}-1", "app", dict.fromkeys(world.agents, 1))
    world.run(5.0)
    for name in world.agents:
        lose(world, name, f"app.{name}")
    world.run_until(world.converged, 120.0)
    assert all(values(world, f"app.{name}") == {1} for name in world.agents)


def test_no_resurrection_by_comparing_with_an_old_disk(
    collected: tuple[World, list[bytes]],
) -> None:
    world, backup = collected
    restore(world, OLD, backup)
    old, received = node(world, OLD).state, traffic(world)
    offer = Inventory(OLD, 0, [], old.inventory(range(256)), old.vector.seen)
    world.hand_over(world.agents["eu-central-1"], offer)
    world.run(1.0)
    assert not received["Pull"]
    assert node(world, "eu-central-1").read("doomed") is None


def test_comparison_ordered_at_every_agent_at_once_is_answered(
    collected: tuple[World, list[bytes]],
) -> None:
    world, _ = collected
    world.add("late", EAST)
    world.start("late")
    world.run_until(world.joined, 10.0)
    tokens = range(10_000, 10_000 + len(world.agents))
    for token, agent in zip(tokens, world.agents.values(), strict=True):
        world.feed(agent, Compare(token))
    world.run(3.0)
    assert [world.replies[token].error for token in tokens] == [None] * 10
