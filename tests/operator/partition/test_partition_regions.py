"""Regions that are added, removed or resized while a partition is in force."""

from __future__ import annotations

from datetime import timedelta

import pytest

from support.operator.partition_world import World, foreign_policy, partitioned


async def change_regions(world: World, *regions: str) -> None:
    world.change("GossipSwarm", "demo", regions=[{"name": region} for region in regions])
    await world.reconcile()


def stop_region(world: World, region: str) -> None:
    for agent in [each for each in world.agents.values() if each.region == region]:
        world.stop(agent)


def narrowed(world: World) -> set[str]:
    """Regions whose policy is narrowed by a partition."""
    region, partition = "gossipswarm.io/region", "gossipswarm.io/partition"
    found = [policy["metadata"]["labels"] for policy in world.policies()]
    return {labels[region] for labels in found if {region, partition} <= labels.keys()}


async def test_added_region_joins_the_unnamed_group():
    world = await partitioned("us-east", "us-west")
    await change_regions(world, "us-east", "us-west", "eu-central")
    agent = world.start("eu-central", 0)
    assert agent.drops == {"us-east"}, "before any look of the operator"
    assert narrowed(world) == {"us-east", "us-west", "eu-central"}
    await world.settle()
    assert world.status()["groups"] == "us-east | eu-central,us-west"
    assert world.condition("Enforced") == "True/Probed"
    assert world.heard("eu-central", "us-west")
    assert not world.heard("eu-central", "us-east")
    assert narrowed(world) == {"us-east", "us-west", "eu-central"}


async def test_removed_region_leaves_no_policies():
    world = World("us-east", "us-west", "eu-central")
    world.partition("drill", ["us-east"], ["us-west"], ["eu-central"])
    await world.settle()
    await change_regions(world, "us-east", "us-west")
    await world.settle()
    assert world.status()["groups"] == "us-east | us-west | eu-central", "it has agents"
    stop_region(world, "eu-central")
    world.delete("NetworkPolicy", "demo-eu-central")  # as the swarm's reconcile does then
    await world.settle()
    assert world.status()["groups"] == "us-east | us-west"
    assert {policy["metadata"]["name"] for policy in world.policies()} == {
        "demo-us-east",
        "demo-us-west",
    }
    assert world.condition("Enforced") == "True/Probed"


async def test_leaving_region_is_reconnected_when_it_ends():
    world = await partitioned("us-east", "us-west")
    await change_regions(world, "us-west")
    await world.settle()
    assert narrowed(world) == {"us-east", "us-west"}
    world.delete("SwarmPartition", "drill")
    await world.reconcile()
    assert narrowed(world) == set()
    assert world.heard("us-west", "us-east"), "or it could never hand over what it holds"


async def test_region_scaled_to_zero_and_back_stays_partitioned():
    world = await partitioned("us-east", "us-west")
    for ordinal in (1, 0):
        world.stop(world.agents[f"demo-us-east-{ordinal}"])
    await world.settle(30)
    assert world.status()["groups"] == "us-east | us-west"
    assert world.condition("Applied") == "True/PoliciesApplied"
    assert world.start("us-east", 0).drops == {"us-west"}
    await world.settle(30)
    assert not world.heard("us-east", "us-west")
    assert world.condition("Enforced") == "True/Probed"
    world.delete("SwarmPartition", "drill")
    await world.settle()
    assert world.heard("us-east", "us-west")


async def test_partition_with_one_group_left_has_nothing_to_cut():
    world = await partitioned("us-east", "us-west")
    stop_region(world, "us-east")
    world.delete("NetworkPolicy", "demo-us-east")
    await change_regions(world, "us-west")
    await world.settle()
    assert world.condition("Applied") == "False/NothingToCut"
    assert world.condition("Enforced") == "False/NotApplied"
    await world.settle(60)
    assert await world.reconcile() == 5.0
    assert world.policies(of_cuts=True) == []
    assert narrowed(world) == set()

    await change_regions(world, "us-west", "us-east")
    world.start("us-east", 0)
    await world.reconcile()
    assert world.condition("Enforced") == "False/Probing", "nobody has tried this yet"
    await world.settle()
    assert world.condition("Enforced") == "True/Probed", "it lives on"


async def test_overridden_partition_does_not_weaken_others():
    world = World("us-east", "us-west", "eu-central", enforces=False)
    regions = ["us-west", "eu-central"]
    western = {"key": "gossipswarm.io/region", "operator": "In", "values": regions}
    selector = {"matchExpressions": [western]}
    world.put(foreign_policy("west", selector, [{"podSelector": selector}]))
    world.partition("west", ["us-west"], ["eu-central"], transit="Enabled", onUnenforced="Warn")
    world.partition("east", ["us-east"])
    await world.settle(2)
    world.enforces = True  # it took the network so long, and flows were opened meanwhile
    await world.settle(20)
    assert world.condition("Enforced", "west") == "False/NotEnforced"
    assert world.condition("Enforced", "east") == "True/Probed"
    assert not world.heard("us-east", "us-west")


async def test_unprobed_partition_does_not_weaken_others():
    world = World("us-east", "us-west", "eu-central", enforces=False)
    stop_region(world, "eu-central")
    world.partition("central", ["eu-central"], ["us-west"], transit="Enabled")
    world.partition("east", ["us-east"])
    await world.settle(2)
    world.enforces = True
    await world.settle(40)
    assert world.condition("Enforced", "central") == "Unknown/NotProbed"
    assert "no agents on both sides" in world.message("Enforced", "central")
    assert world.condition("Enforced", "east") == "True/Probed"
    assert (await world.reconcile() or 0) > 2, "no hurry"


async def test_invalid_swarm_spec_does_not_affect_the_partition():
    world = await partitioned("us-east", "us-west")
    world.change("GossipSwarm", "demo", update={"timeout": "soon"})
    await world.settle()
    assert world.condition("Healed") == "False/InForce"
    assert world.condition("Enforced") == "True/Probed"
    assert not world.heard("us-east", "us-west")
    world.delete("SwarmPartition", "drill")
    await world.settle()
    assert world.heard("us-east", "us-west")
    assert narrowed(world) == set()


async def test_foreign_policy_with_the_same_name_is_kept():
    world = World("us-east", "us-west")
    world.partition("drill", ["us-east"], ["us-west"])
    await world.settle()
    stranger = foreign_policy("demo-eu-central", {"matchLabels": {"app": "other"}}, [])
    world.put(stranger)
    await change_regions(world, "us-east", "us-west", "eu-central")
    world.start("eu-central", 0)
    await world.settle()
    held = world.objects["NetworkPolicy", "demo-eu-central"]
    assert held["spec"] == stranger["spec"]
    assert world.condition("Applied") == "False/NameTaken"
    assert not world.heard("us-east", "us-west")
    world.delete("NetworkPolicy", "demo-eu-central")
    await world.settle()
    assert world.condition("Enforced") == "True/Probed"


async def test_healed_needs_the_word_of_an_agent():
    world = await partitioned("us-east", "us-west")
    for agent in world.agents.values():
        agent.silent = True
    world.change(duration="1s")
    await world.settle(5)
    assert world.condition("Healed") == "False/Merging"
    for agent in world.agents.values():
        agent.silent = False
    await world.settle(5)
    assert world.condition("Healed") == "True/Whole"


async def test_probe_that_outlasts_the_partition_does_not_count():
    world = World("us-east", "us-west", enforces=False)
    world.partition("drill", ["us-east"], mechanism="Agent", duration="1m")
    await world.settle(5)
    assert world.condition("Enforced") == "True/AgentsDrop"
    world.probe_seconds = 70.0
    seen = set()
    while world.condition("Applied") != "False/Expired":
        await world.reconcile()
        seen.add(world.condition("Enforced"))
    assert seen == {"True/AgentsDrop", "False/Expired"}


@pytest.mark.parametrize("policy", ["Fallback", "Fail"])
async def test_delayed_operator_probes_again_before_judging(policy):
    world = World("us-east", "us-west", enforces=False)
    world.partition("drill", ["us-east"], onUnenforced=policy)
    await world.settle(2)
    assert world.condition("Enforced") == "False/Probing"
    # The network takes a moment to apply the policies, and the operator is late.
    world.enforces = True
    world.now += timedelta(seconds=20)
    await world.settle(10)
    assert world.condition("Enforced") == "True/Probed"
    assert world.status()["mechanism"] == "NetworkPolicy"


async def test_restarted_operator_trusts_the_status_until_it_probes():
    world = await partitioned("us-east", "us-west", onUnenforced="Warn")
    world.restart_operator()
    await world.reconcile()
    assert world.condition("Enforced") == "True/Probed"
    world.enforces = False
    world.talk()
    world.restart_operator()
    await world.reconcile()
    assert world.condition("Enforced") == "False/Probing"
