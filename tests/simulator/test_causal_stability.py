"""Causal stability: deletions are collected once every declared member has them."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from gossipswarm_agent.core.replication.sync import LARGE_SETTLED
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.messages import Delta, Pull, Vector
from gossipswarm_agent.core.wire.rows import Ranges
from gossipswarm_simulator.network import Link
from gossipswarm_simulator.scaling import introduce
from gossipswarm_simulator.world import World
from support.core.swarms import (
    CENTRAL,
    EAST,
    WEST,
    count,
    declare,
    isolate,
    node,
    of_region,
    relays,
    small_world,
    traffic,
)

COLLECTED_WITHIN = 3.0


def delete(world: World, at: str = f"{EAST}-1") -> None:
    """A deletion that everybody has soon, and keeps as a tombstone for now."""
    world.write(at, "doomed", 1)
    world.write(at, "doomed", op="delete")
    world.run(0.1)


def tombstones(world: World) -> set[int]:
    return {each.state.tombstone_count for each in world.nodes()}


def collected(world: World) -> bool:
    return tombstones(world) == {0}


def test_deletion_is_collected_once_everybody_has_it() -> None:
    world = small_world(1, per_region=10)
    delete(world)
    assert tombstones(world) == {1}
    world.run_until(lambda: collected(world), COLLECTED_WITHIN)


def test_dead_member_keeps_deletions_until_it_is_undeclared() -> None:
    world = small_world(3)
    declare(world, list(world.agents))
    world.crash(f"{WEST}-3")
    delete(world)
    world.run(20.0)
    assert tombstones(world) == {1}
    declare(world, [each.identity.name for each in world.nodes()])
    world.run_until(lambda: collected(world), COLLECTED_WITHIN)


def test_declared_member_that_never_came_keeps_deletions() -> None:
    world = small_world(4)
    declare(world, [*world.agents, f"{WEST}-99"])
    delete(world)
    world.run(30.0)
    assert tombstones(world) == {1}


def test_deletions_are_collected_after_the_relay_died() -> None:
    world = small_world(5, per_region=5)
    delete(world)
    world.run_until(lambda: collected(world), 30.0)
    world.crash(relays(world, WEST)[0])
    declare(world, [each.identity.name for each in world.nodes()])
    delete(world)
    world.run_until(lambda: collected(world), COLLECTED_WITHIN)


def test_relay_whose_clock_is_behind_its_predecessor_is_believed() -> None:
    world = small_world(6, per_region=5)
    first = relays(world, EAST)[0]
    world.crash(first)
    for agent in world.agents.values():
        agent.clock_offset_ms = 0 if agent.name == first else 3_600_000
    world.run(3.0)
    world.start(first)
    world.run_until(world.joined, 5.0)
    assert relays(world, EAST)[0] == first
    delete(world, first)
    world.run_until(lambda: collected(world), COLLECTED_WITHIN)


def test_nothing_is_collected_during_a_cut_and_everything_after_it() -> None:
    world = small_world(7)
    world.network.cut((EAST,), (WEST, CENTRAL))
    world.run(1.0)
    delete(world)
    world.run(20.0)
    assert tombstones(world) == {0, 1}
    assert {node(world, name).state.tombstone_count for name in of_region(world, EAST)} == {1}
    world.network.heal()
    world.run_until(world.converged, 1.0)
    world.run_until(lambda: collected(world), COLLECTED_WITHIN)


def test_member_that_missed_that_all_have_a_deletion_asks_itself() -> None:
    world = small_world(10, per_region=5)
    delete(world)
    isolate(world, relays(world, WEST)[-1])
    world.run(0.9)
    world.network.heal()
    world.run_until(lambda: collected(world), 20.0)


def test_one_agent_asks_for_all_while_others_do_not_confirm() -> None:
    world = small_world(9, per_region=5)
    silent = [node(world, name).holders for name in (f"{WEST}-2", f"{WEST}-3")]
    for holders in silent:
        holders.leaving = True
    received = traffic(world)
    delete(world)
    world.run(60.0)
    assert tombstones(world) == {1}
    assert received["HoldRequest"] < 60 * len(world.agents)
    for holders in silent:
        holders.leaving = False
    world.run_until(lambda: collected(world), 10.0)


def test_questions_are_rare_under_steady_deletions() -> None:
    world = small_world(9, per_region=5)
    received = traffic(world)
    for number in range(100):
        world.write(f"{EAST}-1", f"k{number}", number)
        world.write(f"{EAST}-1", f"k{number}", op="delete")
        world.run(0.1)
    assert received["HoldRequest"] <= 15 * 5
    assert all(count < 70 for count in tombstones(world))


def test_a_large_write_is_given_on_as_it_came(monkeypatch: pytest.MonkeyPatch) -> None:
    """Many lack it at once while it is on its way. Agents that picked its rows out for each of them did nothing else."""
    picked, rows_for = [], State.rows_for

    def noting(state: State, ranges: Ranges, limit_bytes: int) -> Iterator[Delta]:
        picked.append(ranges)
        return rows_for(state, ranges, limit_bytes)

    monkeypatch.setattr(State, "rows_for", noting)
    world = small_world(3, per_region=5, link=Link(latency=0.4))
    writer = node(world, next(iter(world.agents)))
    world.write(writer.identity.name, "app", {f"key{number}": number for number in range(4000)})
    world.run(10.0)
    world.write(writer.identity.name, "app", op="delete")
    world.run(10.0)
    assert world.converged()
    assert count(world, "deltas_sent") > 0
    assert [ranges for ranges in picked if writer.state.origin in ranges] == []


def test_large_write_is_repaired_after_a_delay() -> None:
    world = small_world(3, per_region=5)
    one, other = list(world.agents)[:2]
    world.write(one, "app", {f"key{number}": number for number in range(4000)})
    world.run(1.0)
    for seconds, sent in ((0.0, 0), (LARGE_SETTLED, 1)):
        world.run(seconds)
        node(world, one).sync.handle_vector(Vector(other, {}, {}, True, False), ("sim", 1))
        assert count(world, "deltas_sent") == sent


@pytest.mark.parametrize(("overtaken", "sent"), [(True, 0), (False, 1)])
def test_gap_of_a_large_write_on_its_way_is_not_filled(overtaken: bool, sent: int) -> None:
    world = small_world(3, per_region=5)
    one, other = list(world.agents)[:2]
    world.write(one, "app", {f"key{number}": number for number in range(4000)})
    world.run(1.0)
    world.hand_over(
        world.agents[one], Pull(other, node(world, one).state.vector.ranges(), overtaken)
    )
    assert count(world, "deltas_sent") == sent


def test_lost_write_just_above_a_datagram_is_repaired_soon() -> None:
    world = World(3, datagram_limit=1400)
    world.grow({EAST: 3})
    introduce(world)
    world.run(1.0)
    isolate(world, f"{EAST}-3")
    world.write(f"{EAST}-1", "app", "x" * 2000)
    world.run(0.05)
    world.network.heal()
    world.run_until(world.converged, 1.0)
