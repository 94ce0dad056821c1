"""How writes spread, and what each parameter does to it."""

from __future__ import annotations

from statistics import median
from typing import Any

import pytest
from msgspec.structs import replace

from gossipswarm_agent.core.events import Received
from gossipswarm_agent.core.replication.broadcast import UPLINK
from gossipswarm_agent.core.replication.receipts import ASK_AFTER
from gossipswarm_agent.core.replication.relay import STREAM_DATAGRAMS, UPLINK_SECONDS
from gossipswarm_agent.core.settings import Settings, merge
from gossipswarm_agent.core.wire.frames import Frame, Inbound
from gossipswarm_agent.core.wire.messages import Ack, Delta, LinkState, decode, encode
from gossipswarm_simulator.network import Link
from gossipswarm_simulator.scaling import Spreading, introduce, measure
from gossipswarm_simulator.world import EPOCH_MS, World
from support.core.replicas import new_state, put
from support.core.swarms import (
    CENTRAL,
    EAST,
    WEST,
    count,
    events,
    node,
    relays,
    small_world,
    traffic,
    values,
)


def spread(agents: int, *, writes: int = 1, **settings: Any) -> Spreading:
    """Medians over a few writes."""
    return measure(agents, 1, merge(Settings(), settings), writes=writes)


def seconds_to_all(world: World, key: str = "app.x") -> float:
    world.write(f"{EAST}-1", key, 1)
    return world.run_until(lambda: all(each.read(key) for each in world.nodes()), 60.0)


@pytest.mark.slow
def test_150_agents_hold_a_write_within_ten_milliseconds() -> None:
    found = spread(150, writes=3)
    assert found.full_ms < 10
    # Two trees and a receipt from everybody.
    assert found.messages < 3.3 * 150


@pytest.mark.slow
def test_textbook_mode_needs_about_seven_rounds_at_150() -> None:
    found = spread(150, eager=False)
    assert 5 <= found.rounds <= 9
    assert found.full_ms >= 400


def test_rounds_grow_with_the_logarithm_of_the_size() -> None:
    rounds = [spread(size).rounds for size in (10, 30, 90)]
    assert rounds[0] < rounds[1] <= rounds[2] <= rounds[0] + 4


def test_interval_sets_the_pace_of_rounds_and_eager_does_without() -> None:
    eager, fast, slow = (
        spread(30, **settings).full_ms
        for settings in ({}, {"eager": False, "interval": 50}, {"eager": False, "interval": 400})
    )
    assert slow > 4 * fast > 20 * eager


def test_fanout_widens_the_trees() -> None:
    assert spread(30, fanout=1).rounds > 2 * spread(30, fanout=8).rounds


def test_redundancy_costs_messages_and_rides_out_loss() -> None:
    def run(redundancy: int) -> tuple[int, float]:
        """Copies of a write that arrive without loss; median time to everybody with it."""
        world = small_world(1, per_region=10, redundancy=redundancy)
        received = traffic(world)
        seconds_to_all(world)
        world.run(0.05)
        copies = received["Batch"]
        world.network.home = world.network.away = Link(loss=0.1)
        return copies, median(seconds_to_all(world, f"app.{number}") for number in range(33))

    (few, slow), (many, fast) = run(1), run(3)
    assert many > few + 1.5 * 30
    assert fast < slow / 2


def test_cross_region_fanout_is_the_number_of_doors_into_a_region() -> None:
    def crossings(doors: int) -> int:
        world = small_world(1, per_region=20, cross_region_fanout=doors, redundancy=1)
        sent = []
        arrivals = world.network.arrivals

        def counting(source: str, target: str, size: int) -> list[float]:
            sent.append(source != target)
            return arrivals(source, target, size)

        world.network.arrivals = counting  # type: ignore[method-assign]
        world.write(f"{EAST}-1", "app.x", 1)
        world.run(0.02)
        return sum(sent)

    assert crossings(4) >= crossings(1) + 4


@pytest.mark.parametrize(("affinity", "low", "high"), [(1.0, 0.0, 0.05), (0.0, 0.95, 1.0)])
def test_region_affinity_is_the_share_of_exchanges_kept_at_home(
    affinity: float, low: float, high: float
) -> None:
    world = small_world(1, per_region=5, region_affinity=affinity, eager=False, mode="pull")
    received = traffic(world)
    for number in range(10):
        world.write(f"{EAST}-1", "app.x", number)
        world.run(0.1)
    assert received["Digest"] > 100
    assert low <= received["Digest abroad"] / received["Digest"] <= high


@pytest.mark.parametrize(("mode", "asked"), [("push", False), ("pull", True), ("push-pull", False)])
def test_mode_decides_whether_news_is_told_or_asked_for(mode: str, asked: bool) -> None:
    world = small_world(1, per_region=5, mode=mode, eager=False)
    received = traffic(world)
    assert seconds_to_all(world) < 2.0
    assert (received["Vector"] > 0) is asked


def test_convergence_threshold_is_the_share_that_must_hold_a_write() -> None:
    world = small_world(1, per_region=4, convergence_threshold=0.6)
    world.network.cut((EAST, WEST), (CENTRAL,))
    world.run(1.0)
    world.write(f"{EAST}-1", "app.x", 1, traced=True)
    world.run(1.0)
    world.write(f"{EAST}-1", "$swarm.config.convergence_threshold", 0.9, system=True)
    world.run(0.5)
    assert {node(world, f"{WEST}-1").settings.convergence_threshold} == {0.9}
    world.write(f"{EAST}-1", "app.y", 1, traced=True)
    world.run(1.0)
    assert [each.detail["key"] for each in events(world, "convergence-reached")] == ["app.x"]


@pytest.mark.parametrize(
    ("enabled", "interval", "repaired"),
    [(True, 1000, True), (False, 1000, False), (True, 60_000, False)],
)
def test_anti_entropy_interval_bounds_how_long_damage_stays(
    enabled: bool, interval: int, repaired: bool
) -> None:
    world = small_world(1, anti_entropy=enabled, anti_entropy_interval=interval)
    seconds_to_all(world)
    damaged = node(world, f"{WEST}-1")
    store = damaged.state._store
    store.remove("app.x", [row.dot for row in store.rows("app.x")])
    world.run(6.0)
    assert (damaged.read("app.x") is not None) is repaired


def test_changed_parameters_are_applied_everywhere_but_invalid_ones() -> None:
    world = small_world(1, per_region=4)
    for name, value in ("colour", "red"), ("redundancy", 99), ("fanout", 5):
        world.write(f"{WEST}-2", f"$swarm.config.{name}", value, system=True)
    world.run(1.0)
    assert {(each.settings.fanout, each.settings.redundancy) for each in world.nodes()} == {(5, 2)}


def test_write_reaches_everybody_at_30_percent_loss() -> None:
    assert seconds_to_all(small_world(4, per_region=6, link=Link(loss=0.3))) < 3.0


def test_busy_swarm_loses_no_write_with_its_relay() -> None:
    world = small_world(2, per_region=6)
    relay = relays(world, EAST)[0]
    writers = [name for name in world.agents if name != relay]
    for index in range(600):
        if index == 300:
            world.crash(relay)
        world.write(writers[index % len(writers)], f"load.{index}", index)
        world.run(0.001)
    world.run_until(world.converged, 10.0)
    reading = world.nodes()[0].read("load")
    assert reading is not None
    assert len(reading.value) == 600
    assert count(world, "relay_batches") > 0


def test_write_handed_to_a_relay_twice_is_merged_once() -> None:
    world = small_world(1)
    body = encode(put(new_state("writer"), "app.x", 1))
    twice = [Inbound(Frame(body), 1, UPLINK, ("writer", 1), b"session", n) for n in (1, 2)]
    world.feed(world.agents[relays(world, EAST)[0]], Received(twice))
    world.run(0.05)
    assert values(world, "app.x") == {1}
    assert count(world, "dropped_invalid") == count(world, "updates_in_repair") == 0


def test_relay_wakes_up_for_a_write_that_came_with_a_probe() -> None:
    world = small_world(1)
    bodies = {UPLINK: encode(put(new_state("writer"), "app.x", 1)), 0: encode(Ack("writer", 1))}
    both = [Inbound(Frame(bodies[way]), 1, way, ("writer", 1), b"session", way) for way in bodies]
    name = relays(world, EAST)[0]
    world.feed(world.agents[name], Received(both))
    world.run(0.001)
    assert node(world, name).read("app.x") is not None


def test_stream_survives_loss_and_duplication() -> None:
    world = small_world(3, per_region=5, link=Link(loss=0.25, duplication=0.2))
    names = list(world.agents)
    for index in range(250):
        world.write(names[index % len(names)], f"load.{index}", index, traced=index % 10 == 0)
        world.run(0.002)
    world.run_until(world.converged, 20.0)
    assert count(world, "relay_echo_missed") > 0
    assert count(world, "dropped_invalid") == 0


def test_repaired_write_is_receipted_when_the_tree_comes() -> None:
    world = small_world(1, link=Link(latency=0.02))
    world.write(f"{EAST}-1", "app.x", 1, traced=True)
    world.run(0.001)
    rows = encode(replace(decode(world.written[-1]), traced=[]))
    world.hand_over(world.agents[f"{WEST}-1"], Delta(f"{WEST}-2", [rows]))
    assert node(world, f"{WEST}-1").read("app.x") is not None
    receipts = node(world, f"{EAST}-1").receipts
    [dot] = receipts.latest(1)
    took = world.run_until(lambda: receipts.report(dot, 1.0).converged, 1.0)
    assert took < min(ASK_AFTER), "nobody had to be asked"


@pytest.mark.parametrize("late", [True, False])
def test_write_right_after_the_start_waits_for_those_nobody_has_met(late: bool) -> None:
    world = World(1)
    for name in ("a", "b", "c"):
        world.add(name, EAST)
    world.start("a")
    world.start("b")
    world.run_until(lambda: node(world, "a").catching_up.done, 5.0)
    world.write("a", "app.x", 1, traced=True)
    world.run(0.5)
    receipts = node(world, "a").receipts
    [dot] = receipts.latest(1)
    said = receipts.report(dot, 1.0)
    assert (said.converged, said.agents, said.missing) == (False, 3, ["c"])
    if late:
        world.start("c")
        world.run_until(lambda: node(world, "c").read("app.x") is not None, 5.0)
    world.run_until(lambda: receipts.report(dot, 1.0).converged, 10.0)
    assert receipts.report(dot, 1.0).agents == 2 + late


@pytest.mark.parametrize("cut_seconds", [10, 100])
def test_write_during_a_cut_is_confirmed_soon_after_it(cut_seconds: int) -> None:
    world = small_world(1)
    world.network.cut((EAST,), (WEST, CENTRAL))
    world.run(1.0)
    world.write(f"{EAST}-1", "app.x", 1, traced=True)
    world.run(cut_seconds)
    receipts = node(world, f"{EAST}-1").receipts
    [dot] = receipts.latest(1)
    assert receipts.report(dot).received == 3
    world.network.heal()
    world.run_until(lambda: receipts.report(dot).received == 9, 3.0)


def test_receipted_write_survives_a_power_cut_of_all() -> None:
    world = small_world(1)
    world.write(f"{EAST}-1", "app.x", 1, traced=True)
    receipts = node(world, f"{EAST}-1").receipts
    world.run_until(lambda: bool(receipts.samples), 1.0)
    for name in world.agents:
        world.crash(name, machine=True)
    for name in world.agents:
        world.start(name)
    assert values(world, "app.x") == {1}


def test_returning_agent_is_not_reported_missing() -> None:
    world = small_world(1)
    world.crash(f"{WEST}-1")
    world.run(10.0)
    world.write(f"{EAST}-1", "app.x", 1, traced=True)
    world.run(1.0)
    world.start(f"{WEST}-1")
    world.run(5.0)
    assert node(world, f"{WEST}-1").read("app.x") is not None
    receipts = node(world, f"{EAST}-1").receipts
    [dot] = receipts.latest(1)
    said = receipts.report(dot, 1.0)
    assert (said.converged, said.agents, said.missing) == (True, 8, [])


def test_agent_wrong_about_a_cut_still_reaches_every_region() -> None:
    world = small_world(5, per_region=5)
    clock = (EPOCH_MS + 10_000) << 16
    world.hand_over(world.agents[f"{EAST}-1"], LinkState(f"{EAST}-2", EAST, clock, [WEST]))
    assert seconds_to_all(world) < 0.02


def load(world: World, writers: list[str], rate: int, writes: int) -> None:
    """Write in turn, so many times a second."""
    for index in range(writes):
        world.write(writers[index % len(writers)], f"load.{index}", index)
        world.run(1 / rate)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rate", "writes", "datagram", "pair_is_cut", "most_messages", "most_bytes"),
    [
        pytest.param(20, 200, 60_000, False, 50, 5500, id="trees"),
        pytest.param(100, 3000, 60_000, False, 16, 1800, id="stream"),
        pytest.param(200, 1000, 60_000, True, 14, 1600, id="stream by a third region"),
        pytest.param(4000, 6000, 1400, False, 1.2, 360, id="full datagrams"),
    ],
)
def test_bounded_under_sustained_load(
    rate: int, writes: int, datagram: int, pair_is_cut: bool, most_messages: float, most_bytes: int
) -> None:
    """Hops, and messages and bytes a write, of nine agents with their probes; nothing is lost, so nothing comes by repair."""
    world = World(4, datagram_limit=datagram)
    world.grow({EAST: 3, WEST: 3, CENTRAL: 3})
    introduce(world)
    if pair_is_cut:
        world.network.cut((EAST,), (WEST,))
    world.run(5.0)
    messages, size = world.network.sent, world.network.bytes
    load(world, list(world.agents), rate, writes)
    world.run_until(world.converged, 2.0)
    assert count(world, "updates_in_repair") == 0
    assert not any(count(world, f"hops_{hops}") for hops in range(7, 65))
    assert (world.network.sent - messages) / writes < most_messages
    assert (world.network.bytes - size) / writes < most_bytes


def test_start_of_a_burst_takes_one_tree() -> None:
    world = small_world(1, per_region=10)
    received = traffic(world)
    for name in world.agents:
        world.write(name, f"load.{name}", 1)
    world.run(0.1)
    assert world.converged()
    assert received["Batch"] == 30 * 29


def test_writes_after_a_burst_wait_for_no_window() -> None:
    world = small_world(1, per_region=10)
    load(world, list(world.agents), 1000, 200)
    world.run(0.3)
    assert all(each.relay.busy for each in world.nodes())
    assert max(seconds_to_all(world, key) for key in "ab") < 0.01


@pytest.mark.slow
def test_busy_write_waits_for_one_window() -> None:
    world = small_world(1, per_region=50)
    names, window = list(world.agents), 150 / STREAM_DATAGRAMS
    for index in range(150):
        world.write(names[index], f"load.{index}", index, traced=index >= 100)
        world.run(0.01)
    world.run(0.5)
    took = [ms for each in world.nodes() for ms in each.receipts.samples]
    assert len(took) == 50
    assert max(took) / 1000 < 1.4 * window


def test_fast_writer_sends_several_writes_in_a_datagram() -> None:
    world = small_world(1, per_region=5, regions=(EAST,))
    writer = next(name for name in world.agents if name not in relays(world, EAST))
    load(world, [writer], 1000, 1000)
    received = traffic(world)
    load(world, [writer], 1000, 500)
    world.run_until(world.converged, 2 * UPLINK_SECONDS)
    assert received["Batch"] < 500 / 2
    assert count(world, "updates_in_repair") == count(world, "relay_echo_missed") == 0


def test_one_write_of_many_leaves_is_no_burst() -> None:
    world = small_world(1)
    world.write(f"{EAST}-1", "app", {f"k{number}": number for number in range(100)})
    world.run_until(world.converged, 1.0)
    assert not any(each.relay.busy for each in world.nodes())


def test_equal_agents_compare_without_an_answer() -> None:
    world = small_world(1, anti_entropy_interval=500)
    seconds_to_all(world)
    received = traffic(world)
    world.run(2.0)
    assert received["Hashes"] > 0 == received["Inventory"]
