"""Rolling updates: region by region, one agent at a time, only while the swarm is healthy."""

from __future__ import annotations

from datetime import timedelta

from gossipswarm_operator.builders import HOLD
from support.operator.world import World, ready_world, replaced

NEW = {"image": {"tag": "2.0.0"}}
NEW_IMAGE = "registry.example/gossipswarm-agent:2.0.0"


def images(world: World) -> dict[str, str]:
    return {name: agent.pod.image.rpartition(":")[2] for name, agent in world.agents.items()}


def order_of_update(world: World) -> list[str]:
    """Agents in the order in which they came to run the new image."""
    seen: list[str] = []

    def note() -> None:
        seen.extend(
            name for name, tag in images(world).items() if tag == "2.0.0" and name not in seen
        )

    world.settle(check=note)
    return seen


def partition(world: World, region: str) -> int:
    found = world.objects["StatefulSet", f"demo-{region}"]
    return found["spec"]["updateStrategy"]["rollingUpdate"]["partition"]


def test_updates_wait_for_other_swarms(world):
    world.ahead = ("prod/a", "prod/b")
    world.change(**NEW)
    for _ in range(5):
        assert not world.reconcile().updating
    assert set(images(world).values()) == {"1.0.0"}
    assert world.condition("Progressing") == ("True", "UpdateQueued")
    assert "6 agents run an older template until prod/a, prod/b" in world.message("Progressing")
    world.ahead = ()
    assert world.reconcile().updating
    world.ahead = ("prod/c",)
    assert world.reconcile().updating, "what was begun goes on, whoever leads"
    world.ahead = ()
    assert not world.settle().updating
    assert set(images(world).values()) == {"2.0.0"}


def test_regions_update_in_the_order_of_the_spec(world):
    world.change(**NEW)
    order = order_of_update(world)
    assert order == [f"demo-{r}-{n}" for r in ("us-east", "eu-west") for n in (2, 1, 0)]
    assert partition(world, "us-east") == partition(world, "eu-west") == HOLD


def test_all_regions_update_at_once_if_asked():
    world = ready_world(update={"strategy": "AllRegions"})
    world.change(**NEW)
    order = order_of_update(world)
    assert {order[0], order[1]} == {"demo-us-east-2", "demo-eu-west-2"}


def test_on_delete_strategy_replaces_nothing():
    world = ready_world(update={"strategy": "OnDelete"})
    world.change(**NEW)
    for _ in range(4):
        world.reconcile()
    assert set(images(world).values()) == {"1.0.0"}
    assert world.condition("Progressing") == ("False", "UpdatePending")


def test_update_pauses_while_agents_diverge(world):
    world.change(**NEW)
    world.reconcile()
    world.unequal = True
    for _ in range(5):
        world.reconcile()
    assert set(images(world).values()) == {"1.0.0"}
    assert "hold the same" in world.message("Progressing")
    world.unequal = False
    world.settle()
    assert set(images(world).values()) == {"2.0.0"}


def test_update_pauses_during_a_partition(world):
    world.change(**NEW)
    world.reconcile()
    assert set(images(world).values()) == {"1.0.0"}, "a new template alone replaces nobody"
    assert partition(world, "us-east") == HOLD
    world.reconcile()
    world.groups = [["us-east"], ["eu-west"]]
    for _ in range(5):
        world.reconcile()
    assert list(images(world).values()).count("2.0.0") == 1
    world.groups = None
    world.settle()
    assert set(images(world).values()) == {"2.0.0"}


def test_broken_image_stops_the_update_at_one_agent():
    world = ready_world(update={"timeout": "2m"})
    world.broken_images = {NEW_IMAGE}
    world.change(**NEW)
    for _ in range(4):
        world.reconcile()
    assert world.condition("Progressing")[1] == "Updating"
    world.now += timedelta(minutes=2)
    for _ in range(5):
        world.reconcile()
    assert list(images(world).values()).count("2.0.0") == 1
    assert world.condition("Progressing") == ("False", "UpdateTimedOut")
    assert "demo-us-east-2" in world.message("Progressing")
    assert world.source["status"]["version"] == "1.0.0 -> 2.0.0"


def test_rollback_from_a_broken_image_needs_no_help(world):
    world.broken_images = {NEW_IMAGE}
    world.change(**NEW)
    for _ in range(5):
        world.reconcile()
    world.change(image={})
    world.settle()
    assert set(images(world).values()) == {"1.0.0"}
    assert world.condition("Ready")[0] == "True"


def test_swarm_without_ready_agents_is_updated_at_once(world):
    for agent in world.agents.values():
        agent.broken = True
        agent.pod = replaced(agent.pod, ready=False)
    world.change(**NEW)
    world.settle()
    assert set(images(world).values()) == {"2.0.0"}


def test_min_ready_limits_how_many_agents_are_down(world):
    agent = world.agents["demo-us-east-0"]
    agent.broken = True
    agent.pod = replaced(agent.pod, ready=False)
    world.change(**NEW)
    for _ in range(5):
        world.reconcile()
    assert set(images(world).values()) == {"1.0.0"}
    assert "2 of 3 agents ready" in world.message("Progressing")
    world.change(update={"minReady": 1})
    world.settle()
    assert set(images(world).values()) == {"2.0.0"}


def test_disruption_budget_sets_the_pace():
    world = ready_world(replicasPerRegion=4, pdb={"maxUnavailable": 2})
    world.change(**NEW)
    world.reconcile()
    world.reconcile()
    assert partition(world, "us-east") == 2
    world.settle()
