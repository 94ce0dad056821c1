"""SwarmPartitions from creation to healing, in a simulated cluster."""

from __future__ import annotations

from datetime import timedelta
from itertools import combinations

import pytest

from gossipswarm_operator.builders.ports import listed
from support.operator.partition_world import THREE, World, foreign_policy, is_clean, partitioned


async def test_partition_is_applied_enforced_detected_and_healed():
    world = World(*THREE)
    assert ("demo-us-east-0", "demo-us-west-1") in world.flows
    world.partition("drill", ["us-east"], ["us-west", "eu-central"])
    await world.settle()
    assert world.condition("Applied") == "True/PoliciesApplied"
    assert world.condition("Enforced") == "True/Probed"
    assert world.condition("Detected") == "True/Noticed"
    assert world.condition("Healed") == "False/InForce"
    assert world.status()["groups"] == "us-east | us-west,eu-central"
    assert world.status()["mechanism"] == "NetworkPolicy"
    assert world.status()["remaining"] == "-"
    assert not world.heard("us-east", "us-west"), "connections from before are closed as well"
    assert not world.heard("us-east", "eu-central")
    assert world.heard("us-west", "eu-central")
    assert len(world.policies(of_cuts=True)) == 3

    world.api.writes.clear()
    await world.settle(60)
    assert world.api.writes == [], "neither the swarm's reconcile nor time changes anything"

    world.delete("SwarmPartition", "drill")
    await world.reconcile()
    assert is_clean(world)


@pytest.mark.parametrize(
    ("groups", "transit", "heard"),
    [
        ([["us-east"]], "Disabled", {("us-west", "eu-central")}),
        (
            [["us-east"], ["us-west"]],
            "Enabled",
            {("us-east", "eu-central"), ("us-west", "eu-central")},
        ),
        ([["us-east"], ["us-west"], ["eu-central"]], "Disabled", set()),
    ],
)
async def test_only_regions_of_one_group_hear_each_other(groups, transit, heard):
    world = World(*THREE)
    world.partition("drill", *groups, transit=transit)
    await world.settle()
    assert {pair for pair in combinations(THREE, 2) if world.heard(*pair)} == heard
    assert world.condition("Enforced") == "True/Probed"
    assert world.condition("Detected") == "True/Noticed"


async def test_overlapping_partitions_end_independently():
    world = World(*THREE)
    world.partition("one", ["us-east"], ["us-west"], transit="Enabled")
    world.partition("two", ["eu-central"])
    await world.settle()
    assert not any(world.heard(a, b) for a in THREE for b in THREE if a != b)
    assert {world.condition("Enforced", name) for name in ("one", "two")} == {"True/Probed"}

    world.delete("SwarmPartition", "two")
    await world.settle()
    assert not world.heard("us-east", "us-west")
    assert world.heard("us-east", "eu-central")
    assert world.heard("us-west", "eu-central")
    world.delete("SwarmPartition", "one")
    await world.settle()
    assert is_clean(world)


@pytest.mark.parametrize("operator_runs", [True, False])
async def test_partition_heals_when_its_duration_is_over(operator_runs):
    world = World(*THREE)
    world.partition("drill", ["us-east"], duration="2s")
    await world.settle(1)
    world.change(duration="30s")
    await world.settle(9)
    assert world.status()["remaining"] in ("20s", "25s")
    assert not world.heard("us-east", "us-west")
    if not operator_runs:
        world.restart_operator()
        world.now += timedelta(hours=1)
    await world.settle(60)
    assert world.condition("Healed") == "True/Whole"
    assert world.condition("Applied") == "False/Expired"
    assert is_clean(world)
    assert await world.reconcile() == 30.0, "nothing is left to do"


async def test_a_cut_of_a_paused_swarm_ends():
    world = await partitioned(*THREE)
    world.change("GossipSwarm", "demo", reconciliation="Paused")
    world.delete("SwarmPartition", "drill")
    await world.settle()
    assert is_clean(world)


async def test_new_agents_start_partitioned():
    world = await partitioned(*THREE, duration="10m")
    world.enforces = False  # the network does not cover a new address at once
    born = world.start("us-east", 2)
    assert born.cut_by == "configuration"
    assert not any(
        world.talks(born, other) for other in world.agents.values() if other.region != "us-east"
    )
    world.enforces = True
    await world.settle()
    assert born.drops == {"us-west", "eu-central"}
    world.delete("SwarmPartition", "drill")
    await world.settle()
    assert is_clean(world)


async def test_deleted_or_changed_policies_are_repaired():
    world = await partitioned(*THREE)
    policy = world.policies(of_cuts=True)[0]["metadata"]["name"]
    world.delete("NetworkPolicy", policy)
    widened = world.objects["NetworkPolicy", "demo-us-west"]
    widened["spec"]["ingress"] = [{}]
    world.version(widened)
    await world.reconcile()
    assert len(world.policies(of_cuts=True)) == 3
    assert not world.heard("us-east", "us-west")


# --- networks that do not ------------------------------------------------------------------------


async def test_agents_drop_traffic_where_policies_are_not_enforced():
    world = World(*THREE, enforces=False)
    world.partition("drill", ["us-east"], duration="5m")
    await world.settle(8)
    assert world.condition("Enforced") == "False/Probing"
    assert world.heard("us-east", "us-west")
    await world.settle(15)
    assert world.condition("Enforced") == "True/AgentsDrop"
    assert ("Warning", "NotEnforced") in world.events
    assert world.condition("Detected") == "True/Noticed"
    assert world.status()["mechanism"] == "Agent"
    assert not world.heard("us-east", "us-west")
    assert world.heard("us-west", "eu-central")

    world.agents["demo-us-east-0"].restart()
    await world.settle(6)
    assert world.agents["demo-us-east-0"].drops == {"us-west", "eu-central"}
    world.delete("SwarmPartition", "drill")
    await world.reconcile()
    assert is_clean(world)


async def test_agent_mechanism_ends_without_an_operator():
    world = World(*THREE, enforces=False)
    world.partition("drill", ["us-east"], mechanism="Agent", duration="1m")
    await world.settle(5)
    assert world.condition("Enforced") == "True/AgentsDrop"
    assert world.policies(of_cuts=True) == []
    assert "matchExpressions" not in str(world.policies())
    assert ("ConfigMap", "demo-cut") in world.objects
    world.now += timedelta(minutes=1)
    assert world.heard("us-east", "us-west")


async def test_on_unenforced_fail_gives_up():
    world = World(*THREE, enforces=False)
    world.partition("drill", ["us-east"], onUnenforced="Fail")
    await world.settle(60)
    assert world.condition("Applied") == "False/NotEnforced"
    assert world.condition("Enforced") == "False/NotEnforced"
    assert "reaches" in world.message("Enforced")
    assert world.condition("Healed") == "True/Whole"
    assert is_clean(world)


async def test_on_unenforced_warn_keeps_trying():
    world = World(*THREE, enforces=False)
    world.partition("drill", ["us-east"], onUnenforced="Warn")
    await world.settle(40)
    assert world.condition("Applied") == "True/PoliciesApplied"
    assert world.condition("Enforced") == "False/NotEnforced"
    assert world.condition("Detected") == "False/NotNoticed"
    assert ("Warning", "NotEnforced") in world.events
    world.talk()
    world.enforces = True
    await world.settle(30)
    assert world.condition("Enforced") == "True/Probed", "old connections were closed"


@pytest.mark.parametrize("when", ["before", "after"])
async def test_policies_that_may_undo_the_partition_are_named(when):
    world = World(*THREE)
    if when == "before":
        world.put(foreign_policy("allow-all", {}))
    world.partition("drill", ["us-east"], onUnenforced="Warn")
    await world.settle(20)
    if when == "after":
        assert world.condition("Enforced") == "True/Probed"
        world.put(foreign_policy("allow-all", {}))
        await world.settle(40)
    assert world.condition("Enforced") == "False/NotEnforced"
    assert "allow-all" in world.message("Enforced")
    assert ("Warning", "NotEnforced") in world.events
    world.delete("NetworkPolicy", "allow-all")
    await world.settle(30)
    assert world.condition("Enforced") == "True/Probed"


async def test_agents_keep_the_partition_that_other_policies_undo():
    world = World(*THREE)
    world.put(foreign_policy("allow-all", {}))
    world.partition("drill", ["us-east"])
    await world.settle(20)
    assert world.condition("Enforced") == "True/AgentsDrop"


@pytest.mark.parametrize("killed", [False, True])
@pytest.mark.parametrize("enforces", [True, False])
async def test_partitions_survive_operator_crashes(enforces, killed):
    world = World(*THREE, enforces=enforces, per_region=1)
    world.kills = set() if killed else None
    world.partition("one", ["us-east"], duration="150s")
    world.partition("two", ["us-west"], onUnenforced="Fail")
    await world.settle(40)
    assert world.condition("Enforced", "one").startswith("True/")
    # Once agents drop traffic for one partition they do for both, so the other may hold as well.
    given_up = world.condition("Applied", "two") == "False/NotEnforced"
    assert not (given_up and enforces)
    assert given_up or world.condition("Enforced", "two").startswith("True/")
    assert not world.heard("us-east", "us-west")
    assert world.heard("us-west", "eu-central") is given_up

    world.kills = set() if killed else None
    world.delete("SwarmPartition", "two")
    await world.settle(20)
    assert not world.heard("us-east", "us-west")
    assert world.heard("us-west", "eu-central")

    world.kills = set() if killed else None
    await world.settle(150)
    assert world.condition("Healed", "one") == "True/Whole"
    assert is_clean(world)


# --- networks that ignore ``endPort`` and read a port range as its first port ------------------------


async def test_listed_ports_replace_ranges_and_stay_open():
    world = await partitioned(*THREE)
    uids = [policy["metadata"]["uid"] for policy in world.policies()]
    world.ports = listed(["53/UDP", "53/TCP", "443/TCP"])
    world.restart_operator()
    for _ in range(5):
        await world.reconcile()
        assert not world.heard("us-east", "us-west")
    assert world.condition("Enforced") == "True/Probed"
    assert [policy["metadata"]["uid"] for policy in world.policies()] == uids
    assert "endPort" not in str(world.policies())
    east, west = world.agents["demo-us-east-0"], world.agents["demo-us-west-0"]
    for protocol, port in (("TCP", 7601), ("UDP", 53), ("TCP", 53), ("TCP", 443)):
        assert world.reaches(east, west, protocol, port)

    world.delete("SwarmPartition", "drill")
    await world.settle()
    assert is_clean(world)
    assert "endPort" not in str(world.policies())
