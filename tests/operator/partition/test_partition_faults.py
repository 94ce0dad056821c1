"""Partitions that cannot be made or undone: the status says why, and nothing gets stuck."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest

from gossipswarm_operator.client import PARTITIONS, Resource
from gossipswarm_operator.errors import ApiError
from support.operator.partition_world import THREE, World, is_clean, partitioned


@pytest.mark.parametrize(
    ("groups", "reason", "said"),
    [
        ([["us-eats"]], "UnknownRegion", "did you mean us-east?"),
        ([["us-east", "us-west", "eu-central"]], "NothingToCut", "one side"),
    ],
)
async def test_invalid_groups_are_refused(groups, reason, said):
    world = World(*THREE)
    world.partition("drill", *groups)
    await world.settle()
    assert world.condition("Applied") == f"False/{reason}"
    assert said in world.message("Applied")
    assert is_clean(world)


async def test_host_network_needs_the_agent_mechanism():
    world = World(*THREE)
    world.objects["Pod", "demo-us-east-1"]["spec"]["hostNetwork"] = True
    world.partition("drill", ["us-east"])
    await world.settle()
    assert world.condition("Applied") == "False/HostNetwork"
    assert "demo-us-east-1" in world.message("Applied")
    world.delete("SwarmPartition", "drill")
    world.partition("other", ["us-east"], mechanism="Agent")
    await world.settle()
    assert world.condition("Enforced", "other") == "True/AgentsDrop"


async def test_partition_waits_for_its_swarm_and_ends_with_it():
    world = World(*THREE)
    swarm = world.objects.pop(("GossipSwarm", "demo"))
    world.partition("drill", ["us-east"])
    await world.settle()
    assert world.condition("Applied") == "False/SwarmNotFound"
    world.put(swarm)
    await world.settle(30)
    assert world.condition("Enforced") == "True/Probed"
    world.delete("GossipSwarm", "demo")
    await world.settle()
    assert world.policies(of_cuts=True) == []
    assert world.condition("Applied") == "False/SwarmNotFound"


async def test_partition_edited_to_be_invalid_is_undone():
    world = await partitioned(*THREE)
    world.change(duration="soon")
    await world.settle()
    assert world.condition("Applied") == "False/InvalidSpec"
    assert "spec.duration" in world.message("Applied")
    assert is_clean(world)


async def test_finalizers_of_earlier_versions_are_taken_off(monkeypatch):
    world = World(*THREE)
    world.partition("drill", ["us-east"], duration="soon")
    held = world.objects["SwarmPartition", "drill"]
    held["metadata"]["finalizers"] = ["gossipswarm.io/partition"]
    world.delete("SwarmPartition", "drill")
    listing = world.api.list_all

    async def adding_a_finalizer(resource: Resource, *where: str, **more: Any) -> list[Any]:
        found = await listing(resource, *where, **more)
        if resource is PARTITIONS and "example.com/audit" not in held["metadata"]["finalizers"]:
            held["metadata"]["finalizers"].append("example.com/audit")
            world.version(held)
        return found

    monkeypatch.setattr(world.api, "list_all", adding_a_finalizer)
    with pytest.raises(ApiError) as refused:
        await world.reconcile()
    assert refused.value.status == 409
    await world.reconcile()
    assert held["metadata"]["finalizers"] == ["example.com/audit"]


async def test_partition_may_be_deleted_while_it_is_looked_at(monkeypatch):
    world = await partitioned(*THREE, duration="10m")
    listing = world.api.list_all

    async def deleting(resource: Resource, *where: str, **more: Any) -> list[Any]:
        found = await listing(resource, *where, **more)
        if resource is PARTITIONS:
            world.delete("SwarmPartition", "drill")
        return found

    monkeypatch.setattr(world.api, "list_all", deleting)
    world.now += timedelta(minutes=1)  # there is something to write to it
    await world.reconcile()
    await world.settle()
    assert is_clean(world)


async def test_silent_agents_hear_everybody_once_they_answer():
    world = World(*THREE, enforces=False)
    world.partition("drill", ["us-east"], mechanism="Agent", duration="1h")
    await world.settle()
    for agent in world.agents.values():
        agent.silent = True
    world.delete("SwarmPartition", "drill")
    await world.reconcile()
    for agent in world.agents.values():
        agent.silent = False
    await world.settle(60)
    assert is_clean(world)


async def test_policies_are_widened_as_soon_as_that_is_allowed():
    world = await partitioned(*THREE, duration="20s")
    world.api.refused["apply", "demo-us-east"] = ApiError(403, "Forbidden", "not allowed")
    await world.settle(30)
    assert world.condition("Healed") == "False/Healing"
    assert "not allowed" in world.message("Healed")
    world.delete("SwarmPartition", "drill")
    await world.settle()
    assert not is_clean(world)
    world.api.refused.clear()
    await world.settle(60)
    assert is_clean(world)


async def test_partitions_say_which_policy_is_forbidden():
    world = World(*THREE)
    world.partition("one", ["us-east"])
    await world.settle()
    world.api.refused["apply", "demo-eu-central"] = ApiError(403, "Forbidden", "not allowed")
    world.partition("two", ["eu-central"])
    await world.settle()
    assert world.condition("Applied", "two") == "False/Forbidden"
    assert "NetworkPolicy demo-eu-central" in world.message("Applied", "two")
    assert not world.heard("us-east", "us-west")
    world.api.refused.clear()
    await world.settle(30)
    assert world.condition("Enforced", "two") == "True/Probed"
