"""Failure detection: dead agents are found in time, slow ones are left alone, and idle ones cost little."""

from __future__ import annotations

import pytest

from gossipswarm_agent.core.membership.members import DEAD
from gossipswarm_agent.core.settings import Settings
from gossipswarm_agent.core.wire.messages import Ping
from gossipswarm_simulator.network import Link
from gossipswarm_simulator.scaling import settled_world
from gossipswarm_simulator.world import World
from support.core.swarms import EAST, REGIONS, WEST, count, events, node, small_world, traffic

KNOWN_WITHIN = 2.0


def known_dead(world: World, *names: str) -> bool:
    return all(
        each.membership.members[name].status == DEAD for each in world.nodes() for name in names
    )


def declared_dead(world: World) -> set[str]:
    return {each.detail["member"] for each in events(world, "member-down")}


@pytest.mark.parametrize(
    ("agents", "seed"),
    [(36, 0), (36, 1), (36, 2), pytest.param(211, 18, marks=pytest.mark.slow)],
)
def test_deaths_are_known_within_two_seconds(agents: int, seed: int) -> None:
    world = settled_world(agents, seed, Settings())
    victims = world.rng.sample(sorted(world.agents), 3)
    for victim in victims:
        received = traffic(world)
        world.crash(victim)
        world.run_until(lambda name=victim: known_dead(world, name), KNOWN_WITHIN)
        assert received["Members"] <= 8 * agents
        world.run(world.rng.random())
    assert declared_dead(world) == set(victims)


def test_death_is_detected_although_no_two_clocks_agree() -> None:
    world = World(4)
    for number in range(30):
        agent = world.add(f"{REGIONS[number % 3]}-{number}", REGIONS[number % 3])
        agent.clock_offset_ms = world.rng.randint(-3_600_000, 3_600_000)
    for name in world.agents:
        world.start(name)
    world.run_until(world.joined, 5.0)
    took = []
    for victim in world.rng.sample(sorted(world.agents), 5):
        world.crash(victim)
        took.append(world.run_until(lambda name=victim: known_dead(world, name), 6.0))
    # Probes follow no common schedule then, as in plain SWIM: soon on average, and in the end for sure.
    assert sorted(took)[2] < 2.5


def test_many_deaths_at_once_are_known_within_four_seconds() -> None:
    world = small_world(5, per_region=20)
    victims = world.rng.sample(sorted(world.agents), 6)
    for victim in victims:
        world.crash(victim)
    world.run_until(lambda: known_dead(world, *victims), 4.0)
    assert declared_dead(world) == set(victims)


def test_agents_paused_for_a_second_are_not_declared_dead() -> None:
    world = small_world(6, per_region=12)
    for _ in range(20):
        for name in world.rng.sample(sorted(world.agents), 2):
            if world.agents[name].paused_until <= world.now:
                world.pause(name, 1.0)
        world.run(0.25 + world.rng.random() / 2)
    world.run(2.0)
    assert count(world, "suspicions") > 0
    assert declared_dead(world) == set()


@pytest.mark.parametrize("seconds", [1.0, 30.0])
def test_suspended_machine_wakes_up_with_everybody_alive(seconds: float) -> None:
    world = small_world(7)
    for name in world.agents:
        world.pause(name, seconds + world.rng.uniform(0.0, 0.1))
    world.run(seconds + 3.0)
    assert declared_dead(world) == set()


def test_starved_agents_are_neither_dead_nor_cut_off() -> None:
    """Each runs for a quarter of the time."""
    world = small_world(8, per_region=8)

    def stutter(name: str) -> None:
        pause = world.rng.uniform(0.0, 0.6)
        world.pause(name, pause)
        world.at(world.now + pause + world.rng.uniform(0.0, 0.2), lambda: stutter(name))

    for name in world.agents:
        stutter(name)
    world.run(10.0)
    assert count(world, "late_ticks") > 100
    assert events(world, "member-down", "region-cut") == []


def test_30_percent_loss_hides_no_death_and_causes_none() -> None:
    world = small_world(9, per_region=12, link=Link(loss=0.3))
    world.run(15.0)
    assert declared_dead(world) == set()
    world.crash(f"{WEST}-7")
    world.run_until(lambda: known_dead(world, f"{WEST}-7"), 6.0)
    assert declared_dead(world) == {f"{WEST}-7"}


def test_agent_declared_dead_returns_in_a_higher_incarnation() -> None:
    world = small_world(10, per_region=5)
    name = f"{EAST}-3"
    before = node(world, name).membership.me.incarnation
    world.pause(name, 5.0)
    others = [each for each in world.nodes() if each.identity.name != name]
    world.run_until(
        lambda: all(each.membership.members[name].status == DEAD for each in others), 3.0
    )
    world.run(5.0 - (world.now - 1.0))
    world.run_until(world.joined, 0.5)
    assert {each.membership.members[name].incarnation for each in others} == {before + 1}


def test_negative_lag_is_refused() -> None:
    """It put the timeout of the next probe into the distant past."""
    world = small_world(1)
    world.hand_over(world.agents[f"{EAST}-1"], Ping(f"{EAST}-2", 1, f"{EAST}-1", lag=-(1 << 63)))
    assert count(world, "dropped_malformed") == 1


def test_idle_agents_send_little_and_hardly_wake() -> None:
    world = small_world(12, per_region=20)
    world.run(3.0)
    received = traffic(world)
    world.run(10.0)
    pairs = 60 / 2 / (Settings().probe_interval / 1000)
    assert received["Ping"] / 10 == pytest.approx(pairs, rel=0.02)
    assert received["Ack"] / 10 == pytest.approx(pairs, rel=0.02)
    assert received["Heartbeat"] / 10 <= 720
    assert received["HoldRequest"] + received["Stable"] == 0
    assert received["Members"] == 0
    assert received["Tick"] / 10 <= 60 * 3.5
