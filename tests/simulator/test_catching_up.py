"""Caught up is true: who says so shows everything that a live peer had shown then."""

from __future__ import annotations

import pytest

from gossipswarm_agent.core.replication import catching_up
from gossipswarm_simulator.network import Link
from gossipswarm_simulator.world import World
from support.core.swarms import EAST, WEST, isolate, node, small_world, traffic, values

CENTRAL = "eu-central"


def names(region: str) -> list[str]:
    return [f"{region}-{number}" for number in (1, 2, 3)]


def forget(world: World, *agents: str) -> None:
    """Restart these agents without their data, together."""
    for name in agents:
        world.crash(name)
        world.agents[name].disk.records.clear()
    for name in agents:
        world.start(name)


def caught_up(world: World, *agents: str) -> bool:
    return all(node(world, name).catching_up.why_not is None for name in agents)


@pytest.fixture
def world() -> World:
    """Three regions of three, with something to lose."""
    world = small_world(4)
    world.write(f"{WEST}-1", "app", {"db": "prod"})
    world.run_until(world.converged, 5.0)
    assert caught_up(world, *world.agents)
    return world


@pytest.mark.parametrize("restarted", [1, 3, 5, 8])
def test_agents_without_data_show_everything_once_they_say_so(world: World, restarted: int) -> None:
    agents = [*world.agents][:restarted]
    forget(world, *agents)
    left = set(agents)
    while left:
        world.run(0.005)
        for name in [name for name in left if caught_up(world, name)]:
            left.remove(name)
            assert node(world, name).read("app") is not None, name
        assert world.now < 20.0


def test_suspended_agent_catches_up_before_it_says_so(world: World) -> None:
    name = f"{EAST}-1"
    world.pause(name, 60.0)
    world.write(f"{WEST}-1", "app", {"db": "new"})
    world.run(59.9)
    agent = node(world, name)
    seen = agent.state.vector.total
    world.run_until(lambda: agent.state.vector.total > seen or not caught_up(world, name), 1.0)
    assert not caught_up(world, name)
    world.run_until(lambda: caught_up(world, name), 5.0)
    assert agent.read("app").value == {"db": "new"}


def test_region_without_data_behind_a_cut_never_says_that_there_is_nothing(world: World) -> None:
    world.network.cut((EAST,), (WEST, CENTRAL))
    world.run(2.0)
    forget(world, *names(EAST))
    world.run(3 * catching_up.ALONE)
    assert not any(caught_up(world, name) for name in names(EAST))
    assert "know nothing of the swarm's state" in str(
        node(world, names(EAST)[0]).catching_up.why_not
    )
    world.network.heal()
    world.run_until(lambda: caught_up(world, *names(EAST)), 20.0)
    assert node(world, names(EAST)[0]).read("app") is not None


def test_region_with_its_data_goes_on_behind_a_cut(world: World) -> None:
    world.network.cut((EAST,), (WEST, CENTRAL))
    world.run(2.0)
    for name in names(EAST):
        world.crash(name)
    for name in names(EAST):
        world.start(name)
    forget(world, names(EAST)[2])
    took = world.run_until(lambda: caught_up(world, *names(EAST)), 2 * catching_up.ALONE)
    assert took >= catching_up.ALONE
    assert all(node(world, name).read("app") is not None for name in names(EAST))


def test_swarm_starts_again_from_its_disks_at_once(world: World) -> None:
    for name in [*world.agents]:
        world.crash(name)
    for name in [*world.agents]:
        world.start(name)
    assert world.run_until(lambda: caught_up(world, *world.agents), 5.0) < 5.0


def test_everything_is_sent_once_however_long_it_travels(world: World) -> None:
    world.run(1.0)  # nothing is under way
    world.network.home = world.network.away = Link(latency=0.1)
    received = traffic(world)
    name = names(EAST)[0]
    forget(world, name)
    world.run_until(lambda: caught_up(world, name), 5.0)
    world.run(1.0)
    assert received["Delta"] == 1


def test_journal_with_holes_is_refilled_first(world: World) -> None:
    name = names(EAST)[0]
    world.crash(name)
    world.network.cut((EAST,), (WEST, CENTRAL))
    for other in names(EAST)[1:]:
        world.crash(other)
    world.start(name, damaged=True)
    world.run(2 * catching_up.ALONE)
    assert not caught_up(world, name)
    world.network.heal()
    world.run_until(lambda: caught_up(world, name), 20.0)


@pytest.mark.parametrize("had_spread", [True, False])
@pytest.mark.parametrize("has_snapshot", [True, False])
def test_own_write_lost_to_damage_leaves_no_gap(had_spread: bool, has_snapshot: bool) -> None:
    world, name = small_world(1, anti_entropy=False), f"{EAST}-1"
    disk = world.agents[name].disk
    if has_snapshot:
        disk.records = list(node(world, name).snapshot())
    if not had_spread:
        isolate(world, name)
    for key in "abc":
        world.write(name, key, 1)
        world.run(0.01)
    world.run(0.05)
    world.crash(name)
    disk.records.remove(world.written[1])
    world.network.heal()
    world.start(name, damaged=True)
    world.run_until(world.converged, 5.0)
    assert [values(world, key) for key in "abc"] == [{1}, {1 if had_spread else None}, {1}]
