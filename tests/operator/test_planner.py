"""What the operator does to a swarm, in a simulated cluster."""

from __future__ import annotations

from datetime import timedelta
from typing import Any

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gossipswarm_operator import planner
from gossipswarm_operator.actions import Apply, ChangeSettings, Delete, Drain, ResizeClaim
from gossipswarm_operator.builders import HOLD
from gossipswarm_operator.narrowing import Part
from support.operator.world import World, is_settled, ready_world, replaced, swarm_source

ONE_OF_EACH = ["ServiceAccount", "Secret", "ConfigMap", "Service"]


def applied(world: World) -> list[str]:
    return [
        f"{action.why} {action.body['kind']} {action.body['metadata']['name']}"
        for action in world.actions
        if isinstance(action, Apply)
    ]


def stateful_set(world: World, region: str) -> dict[str, Any]:
    return world.objects["StatefulSet", f"demo-{region}"]


def pods_of(world: World, region: str) -> list[str]:
    return sorted(name for name in world.agents if name.startswith(f"demo-{region}-"))


def test_minimal_spec_creates_a_running_swarm():
    world = World(swarm_source())
    world.settle()
    kinds = sorted(kind for kind, _ in world.objects)
    per_region = ["NetworkPolicy", "PodDisruptionBudget", "Service", "StatefulSet"]
    assert kinds == sorted([*ONE_OF_EACH, "Secret", "Secret", *per_region, *per_region])
    assert len(world.agents) == 6
    assert world.condition("Ready") == ("True", "AgentsReady")
    assert world.condition("Converged") == ("True", "AllCaughtUp")
    assert world.condition("Progressing") == ("False", "UpToDate")
    assert world.condition("KeyringInSync") == ("True", "InSync")
    assert world.plan().actions == ()


def test_deleted_objects_are_recreated():
    for identity in ready_world().objects:
        world = ready_world()
        del world.objects[identity]
        world.settle()
        assert identity in world.objects
        assert identity[0] == "Secret" or f"Created {' '.join(identity)}" in applied(world)


def test_only_drift_of_our_own_fields_is_repaired(world):
    world.objects["Service", "demo"]["metadata"]["annotations"]["example.com/mine"] = "yes"
    world.objects["Service", "demo"]["spec"]["sessionAffinity"] = "None"
    assert is_settled(world.plan())
    world.objects["Service", "demo"]["metadata"]["managedFields"] = []
    (action,) = world.plan().actions
    assert (action.why, action.body["kind"]) == ("Repaired", "Service")
    found = stateful_set(world, "us-east")
    found["spec"]["replicas"] = 7
    found["metadata"]["managedFields"] = []
    # More than wanted: the surplus agents have to hand over their data before they go.
    assert all(isinstance(action, Apply) for action in world.plan().actions)


def test_parameters_change_without_a_restart(world):
    revision = {a.pod.revision for a in world.agents.values()}
    world.change(gossip={"fanout": 5, "antiEntropyInterval": "30s"})
    world.settle()
    assert world.settings == {"fanout": 5, "anti_entropy_interval": 30_000}
    assert [a.why for a in world.actions if isinstance(a, Apply)] == ["Updated"]
    world.change(gossip={"antiEntropyInterval": "30s"})
    world.settle()
    assert world.settings["fanout"] == 3, "the default"
    assert {a.pod.revision for a in world.agents.values()} == revision


def test_live_changes_last_unless_the_spec_sets_the_parameter():
    world = ready_world(gossip={"fanout": 5})
    world.settings["degraded_mode"] = True
    assert is_settled(world.plan())
    world.settings["fanout"] = 2
    world.settle()
    assert world.settings == {"degraded_mode": True, "fanout": 5}
    assert [type(a) for a in world.actions] == [ChangeSettings]


def test_scaling_up_declares_agents_before_creating_them(world):
    world.change(replicasPerRegion=5)
    world.settle()
    assert len(world.agents) == 10
    assert "Updated ConfigMap demo-config" in applied(world)
    kinds = [a.body["kind"] for a in world.actions if isinstance(a, Apply)]
    assert kinds.index("ConfigMap") < kinds.index("StatefulSet")


def test_scaling_down_drains_agents_first(world):
    world.change(replicasPerRegion=1)
    world.settle()
    assert sorted(world.agents) == ["demo-eu-west-0", "demo-us-east-0"]
    drained = {action.agent for action in world.actions if isinstance(action, Drain)}
    assert drained == {f"demo-{r}-{n}" for r in ("us-east", "eu-west") for n in (1, 2)}
    config = world.objects["ConfigMap", "demo-config"]["data"]["agent.yaml"]
    assert "demo-us-east-1" not in config
    world.change(replicasPerRegion=0)
    world.settle()
    assert world.agents == {}
    assert world.condition("Available") == ("False", "NoAgents")
    world.change(replicasPerRegion=1)
    world.settle()
    assert world.condition("Ready") == ("True", "AgentsReady")


def test_scaling_down_waits_for_pods_to_leave(monkeypatch):
    world = ready_world(replicasPerRegion=2)
    world.change(replicasPerRegion=1)
    monkeypatch.setattr(world, "controllers", lambda: None)
    for _ in range(3):
        made = world.reconcile()
    assert made.actions == ()
    assert [wait.reason for wait in made.waits] == ["Leaving", "Leaving"]
    assert "demo-us-east-1" in made.waits[0].message


def test_an_agent_that_never_answers_can_be_scaled_away():
    world = ready_world(replicasPerRegion=2)
    lost = world.agents["demo-us-east-1"]
    lost.broken, lost.pod = True, replaced(lost.pod, ready=False)
    world.change(replicasPerRegion=1)
    asked = world.now
    world.settle()
    assert sorted(world.agents) == ["demo-eu-west-0", "demo-us-east-0"]
    assert world.now - asked > timedelta(minutes=10), "spec.update.timeout"


def test_removing_a_region_drains_its_agents_first(world):
    world.change(regions=[{"name": "us-east"}])
    world.settle()
    assert not pods_of(world, "eu-west")
    assert not [name for _, name in world.objects if "eu-west" in name]
    assert sum(isinstance(action, Drain) for action in world.actions) == 3
    order = [a.kind for a in world.actions if isinstance(a, Delete)]
    assert order[0] == "StatefulSet"


def narrowed(world: World) -> dict[str, str]:
    """Tokens of sidecars in the Secret."""
    tokens = world.observe().tokens
    return {name: tokens[name] for name in tokens.keys() - {"read", "write"}}


def token(part: Part, world: World) -> str:
    return part.token(*(world.observe().tokens[name] for name in ("read", "write")))


def test_sidecars_have_tokens_for_their_parts(world):
    app, web = Part("read", ("app",)), Part("write", ("web", "shop"))
    world.parts = frozenset([app])
    world.settle()
    first = narrowed(world)
    assert first == {app.name: token(app, world)}
    world.change(reconciliation="Paused")
    world.parts = frozenset([web])
    world.settle()
    assert narrowed(world) == first | {web.name: token(web, world)}
    world.change(reconciliation="Active")
    del world.objects["Secret", "demo-tokens"]
    world.settle()
    assert narrowed(world).keys() == {web.name}, "nobody needs the other one"
    assert narrowed(world) == {web.name: token(web, world)}, "by the new ones"


def test_tokens_that_no_sidecar_needs_stay_until_there_are_many(monkeypatch):
    monkeypatch.setattr(planner, "KEPT_TOKENS", 2)
    world = ready_world()
    parts = [Part("read", (name,)) for name in "abc"]
    for part, kept in zip(parts, ("a", "ab", "c"), strict=True):
        world.parts = frozenset([part])
        world.settle()
        assert narrowed(world).keys() == {Part("read", (name,)).name for name in kept}


def test_paused_swarm_is_left_alone(world):
    world.change(reconciliation="Paused", replicasPerRegion=1)
    stateful_set(world, "us-east")["spec"]["replicas"] = 3
    del world.objects["Service", "demo"]
    for _ in range(3):
        world.reconcile()
    assert world.actions == []
    assert world.condition("Paused")[0] == "True"
    assert world.condition("Progressing") == ("False", "Paused")
    world.change(reconciliation="Active")
    world.settle()
    assert len(world.agents) == 2
    assert ("Service", "demo") in world.objects


def test_growing_volumes_keeps_the_pods(world):
    before = {name: agent.pod.uid for name, agent in world.agents.items()}
    world.change(storage={"size": "2Gi"})
    world.settle()
    assert {c["spec"]["resources"]["requests"]["storage"] for c in world.claims.values()} == {"2Gi"}
    assert isinstance(world.actions[0], ResizeClaim), "before the StatefulSet is replaced"
    deleted = [a for a in world.actions if isinstance(a, Delete)]
    assert {(a.kind, a.propagation) for a in deleted} == {("StatefulSet", "Orphan")}
    assert len(deleted) == 2
    assert sum(isinstance(a, ResizeClaim) for a in world.actions) == 6
    assert {name: agent.pod.uid for name, agent in world.agents.items()} == before


def test_shrinking_volumes_is_refused():
    world = ready_world(storage={"size": "2Gi"})
    world.change(storage={"size": "1Gi"})
    world.reconcile()
    world.reconcile()
    assert world.condition("Progressing") == ("False", "StorageImmutable")
    assert world.actions == []


NO_ROOM = {"type": "NodeResizeError", "status": "True", "message": "no room"}


@pytest.mark.parametrize(
    ("status", "said"),
    [
        ({"conditions": [NO_ROOM]}, "no room"),
        ({"allocatedResourceStatuses": {"storage": "X-ResizeInfeasible"}}, "X-ResizeInfeasible"),
    ],
)
def test_failed_volume_resize_is_reported_until_it_succeeds(status, said):
    world = ready_world(storage={"size": "2Gi"})
    world.claims["data-demo-us-east-1"]["status"] = status
    world.reconcile()
    assert world.condition("Progressing") == ("False", "VolumeNotGrown")
    assert world.message("Progressing") == f"volume claim data-demo-us-east-1: {said}"
    assert world.condition("Ready")[0] == "True"
    world.claims["data-demo-us-east-1"]["status"] = {}
    world.reconcile()
    assert world.condition("Progressing") == ("False", "UpToDate")


def test_disabled_budgets_and_policies_are_deleted(world):
    world.change(pdb={"mode": "Disabled"}, networkPolicy={"mode": "Disabled"})
    world.settle()
    assert not {"PodDisruptionBudget", "NetworkPolicy"} & {kind for kind, _ in world.objects}


SCENARIOS: dict[str, dict[str, Any]] = {
    "more": {"replicasPerRegion": 4},
    "fewer": {"replicasPerRegion": 1},
    "without a region": {"regions": [{"name": "us-east"}]},
    "another image": {"image": {"tag": "2.0.0"}},
    "larger volumes": {"storage": {"size": "2Gi"}},
    "another key": {"encryption": {"rotation": {"generation": 1}}},
    "parameters": {"gossip": {"fanout": 4}},
    "everything": {
        "replicasPerRegion": 2,
        "image": {"tag": "2.0.0"},
        "storage": {"size": "2Gi"},
        "encryption": {"rotation": {"generation": 1}},
        "gossip": {"fanout": 4},
        "regions": [{"name": "eu-west"}, {"name": "ap-south"}],
    },
}


def outcome(world: World) -> dict[str, Any]:
    """What must be the same, however often the operator was killed on the way."""
    ring = len(world.objects["Secret", "demo-keyring"]["data"])
    return {
        "objects": sorted(world.objects),
        "agents": sorted((n, a.pod.image) for n, a in world.agents.items()),
        "settings": world.settings,
        "keys": ring,
        "claims": world.claims,
        "partitions": {
            name: found["spec"]["updateStrategy"]["rollingUpdate"]["partition"]
            for (kind, name), found in world.objects.items()
            if kind == "StatefulSet"
        },
    }


@pytest.mark.parametrize("scenario", SCENARIOS)
def test_operator_killed_after_every_action_gets_there(scenario):
    world, interrupted = ready_world(), ready_world()
    for each in (world, interrupted):
        each.change(**SCENARIOS[scenario])
    world.settle()
    interrupted.settle(killed=True)
    assert world.actions
    assert outcome(interrupted) == outcome(world)


@pytest.mark.slow
@settings(max_examples=20)
@given(st.data())
def test_any_sequence_of_spec_changes_settles(data):
    """The simulated cluster fails if an agent leaves with data that only it held."""
    world = World(swarm_source())
    regions = ["us-east", "eu-west", "ap-south"]
    for _ in range(data.draw(st.integers(1, 4))):
        for _ in range(data.draw(st.integers(0, 6))):
            world.reconcile()
        chosen = data.draw(st.lists(st.sampled_from(regions), min_size=1, unique=True))
        sizes = {name: data.draw(st.integers(1, 3)) for name in chosen}
        tag = data.draw(st.sampled_from(["1.0.0", "2.0.0"]))
        world.change(
            regions=[{"name": name, "replicas": count} for name, count in sizes.items()],
            image={"tag": tag},
            encryption={"rotation": {"generation": data.draw(st.integers(0, 3))}},
        )
    world.settle(400)
    assert {name: agent.pod.image for name, agent in world.agents.items()} == {
        f"demo-{name}-{n}": f"registry.example/gossipswarm-agent:{tag}"
        for name, count in sizes.items()
        for n in range(count)
    }
    assert len(world.objects["Secret", "demo-keyring"]["data"]) == 1
    for name in sizes:
        update = stateful_set(world, name)["spec"]["updateStrategy"]["rollingUpdate"]
        assert update == {"partition": HOLD}
