"""What the operator does to a swarm while a SwarmPartition is in force, and afterwards."""

from __future__ import annotations

from typing import Any

from gossipswarm_operator.actions import Drop
from gossipswarm_operator.partition.model import SwarmPartition, parse
from support.operator.world import is_settled, partition_source


def cut(**spec: Any) -> tuple[SwarmPartition, ...]:
    """A SwarmPartition in force, between us-east and eu-west."""
    source = partition_source(**spec)
    source["metadata"]["uid"] = "uid-drill"
    return (parse({**source, "status": {"appliedAt": "2026-01-01T00:00:00.000Z"}}),)


def test_leftover_drop_lists_are_cleared(world):
    world.partitions = cut()
    for agent, who in zip(
        world.agents.values(), ("gossipswarm-operator", "configuration"), strict=False
    ):
        agent.cut_by = who
    world.reconcile()
    assert all(agent.cut_by for agent in list(world.agents.values())[:2])
    world.partitions = ()
    world.reconcile()
    assert isinstance(world.actions[-1], Drop)
    assert not any(agent.cut_by for agent in world.agents.values())


def test_drop_lists_of_others_are_kept(world):
    next(iter(world.agents.values())).cut_by = "drill of Tuesday"
    assert is_settled(world.plan())


def test_updates_and_key_rotations_wait_for_the_end(world):
    """Also where the regions still hear each other by way of a third."""
    before = {name: (agent.pod.image, agent.keys) for name, agent in world.agents.items()}
    world.partitions = cut()
    world.change(image={"tag": "2.0.0"}, encryption={"rotation": {"generation": 1}})
    for _ in range(10):
        made = world.reconcile()
    for name, agent in world.agents.items():
        assert (agent.pod.image, agent.keys[:1]) == before[name]
    for kind in ("Progressing", "KeyringInSync"):
        assert "waits until the partition is over" in world.message(kind)
    assert any(wait.reason == "KeyRotation" for wait in made.waits)
    world.partitions = ()
    world.settle()
    assert {agent.pod.image for agent in world.agents.values()} == {
        "registry.example/gossipswarm-agent:2.0.0"
    }
    assert world.observe().ring.generation == 1
