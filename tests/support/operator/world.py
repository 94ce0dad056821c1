"""A simulated cluster for tests of the operator's planner: no API server, no real time, no randomness.

StatefulSets create and replace pods by ordinal, revision and partition; agents hold keys, settings and a state.
"""

from __future__ import annotations

import base64
import functools
import json
import pickle
from collections.abc import Callable
from dataclasses import dataclass, field
from datetime import UTC, datetime, timedelta
from typing import Any, TypeVar

import msgspec
import yaml

from gossipswarm_operator import drift, keyring, model, names, planner, status
from gossipswarm_operator.actions import (
    Action,
    Apply,
    ChangeSettings,
    Delete,
    Drain,
    Drop,
    Record,
    ResizeClaim,
)
from gossipswarm_operator.apply import Result
from gossipswarm_operator.builders import Common
from gossipswarm_operator.client import data_of
from gossipswarm_operator.conditions import find
from gossipswarm_operator.keyring import ChangeKey, Key, Ring
from gossipswarm_operator.narrowing import Part
from gossipswarm_operator.observed import Memory, Observed, Pod
from gossipswarm_operator.parameters import DEFAULTS
from gossipswarm_operator.partition.model import SwarmPartition
from gossipswarm_operator.reports import Member, View

IMAGE = "registry.example/gossipswarm-agent:1.0.0"
START = datetime(2026, 1, 1, tzinfo=UTC)
CERTIFICATE = {"ca.crt": b"authority", "tls.crt": b"certificate", "tls.key": b"key"}
Json = TypeVar("Json")


def copied(value: Json) -> Json:
    """A deep copy of JSON, ten times as fast as ``copy.deepcopy``."""
    found: Json = msgspec.json.decode(msgspec.json.encode(value))
    return found


@dataclass
class Agent:
    """A running agent."""

    pod: Pod
    keys: list[str]
    broken: bool = False
    cut_by: str | None = None
    """Who told it to drop the traffic of other regions."""


def swarm_source(name: str = "demo", **spec: Any) -> dict[str, Any]:
    """A GossipSwarm as the API server returns it."""
    return {
        "apiVersion": names.API_VERSION,
        "kind": "GossipSwarm",
        "metadata": {"name": name, "namespace": "prod", "uid": f"uid-{name}", "generation": 1},
        "spec": {"regions": [{"name": "us-east"}, {"name": "eu-west"}], **spec},
    }


def is_settled(plan: planner.Plan) -> bool:
    """Everything is as the spec wants it."""
    return not plan.actions and not plan.waits


@dataclass
class World:
    source: dict[str, Any]
    now: datetime = START
    objects: dict[tuple[str, str], dict[str, Any]] = field(default_factory=dict)
    agents: dict[str, Agent] = field(default_factory=dict)
    claims: dict[str, dict[str, Any]] = field(default_factory=dict)
    settings: dict[str, Any] = field(default_factory=dict)
    """Parameters that were changed at run time."""
    groups: list[list[str]] | None = None
    """Regions that hear each other; None = all of them."""
    partitions: tuple[SwarmPartition, ...] = ()
    memory: Memory = field(default_factory=Memory)
    ahead: tuple[str, ...] = ()
    """Swarms that are to replace their agents first."""
    parts: frozenset[Part] = frozenset()
    """What sidecars need tokens for."""
    unequal: bool = False
    """Agents hold different states."""
    broken_images: set[str] = field(default_factory=set)
    """Images whose pods never become ready."""
    actions: list[Action] = field(default_factory=list)
    """Everything the operator has done."""
    _key: int = 0
    _uids: int = 0
    _images: dict[str, str] = field(default_factory=dict)
    """By revision."""

    # --- the operator -------------------------------------------------------------------------

    def plan(self) -> planner.Plan:
        return planner.plan(self.swarm, self.observe(), self.fresh(), Common(IMAGE), self.now)

    def fresh(self) -> planner.Fresh:
        self._key += 1
        key = numbered_key(self._key)
        return planner.Fresh(
            key, {"read": f"read-{key.id}", "write": f"write-{key.id}"}, CERTIFICATE
        )

    def reconcile(self, *, killed: bool = False) -> planner.Plan:
        """Plan, act, and let the controllers react. ``killed``: the operator dies after its first action."""
        seen = self.observe()
        made = planner.plan(self.swarm, seen, self.fresh(), Common(IMAGE), self.now)
        killed = killed and bool(made.actions)
        for action in made.actions[: 1 if killed else None]:
            self.do(action)
            self.actions.append(action)
        self.controllers()
        self.now += timedelta(seconds=5)
        if not killed:
            result = Result(list(made.actions))
            self.source["status"] = status.status(self.swarm, seen, made, result, self.now)
        return made

    def settle(
        self, rounds: int = 200, check: Callable[[], None] = lambda: None, *, killed: bool = False
    ) -> planner.Plan:
        """Reconcile until nothing is left to do."""
        for _ in range(rounds):
            made = self.reconcile(killed=killed)
            check()
            if is_settled(made):
                return made
        raise AssertionError(f"not settled: {made.actions} {made.waits}")

    @property
    def swarm(self) -> model.Swarm:
        return model.parse(copied(self.source))

    def change(self, **spec: Any) -> None:
        """Change the spec."""
        self.source["spec"] = {**self.source["spec"], **spec}
        self.source["metadata"]["generation"] += 1

    def condition(self, kind: str) -> tuple[str, str]:
        """Status and reason of a condition."""
        found = self._condition(kind)
        return found["status"], found["reason"]

    def message(self, kind: str) -> str:
        return str(self._condition(kind)["message"])

    def _condition(self, kind: str) -> dict[str, Any]:
        found = find(self.source["status"], kind)
        assert found is not None
        return dict(found)

    # --- what is seen -------------------------------------------------------------------------

    def observe(self) -> Observed:
        secret = self.objects.get(("Secret", "demo-keyring"))
        tokens = {
            name: text.decode()
            for name, text in data_of(self.objects.get(("Secret", "demo-tokens"))).items()
        }
        ring, error = None, None
        if secret is not None:
            try:
                ring = keyring.read_ring(secret)
            except keyring.InvalidKeyring as invalid:
                error = str(invalid)
        alive = {name: agent for name, agent in self.agents.items() if not agent.broken}
        return Observed(
            objects={
                identity: copied(found)
                for identity, found in self.objects.items()
                if names.is_owned(found, "demo")
            },
            pods=tuple(agent.pod for agent in self.agents.values()),
            claims=copied(self.claims),
            agents={name: self._info(agent, len(alive)) for name, agent in alive.items()},
            silent=dict.fromkeys(self.agents.keys() - alive.keys(), "refused"),
            views=self._views(),
            settings={**DEFAULTS, **self._base(), **self.settings} if alive else None,
            ring=ring,
            ring_error=error,
            partitions=self.partitions,
            memory=self.memory,
            ahead=self.ahead,
            sources=({"kind": "Secret", "name": "agents-tls", "resourceVersion": "7"},),
            tokens=tokens,
            parts=self.parts,
        )

    def _info(self, agent: Agent, alive: int) -> Member:
        return Member(
            name=agent.pod.name,
            region=agent.pod.region,
            started_at="",
            ready=agent.pod.ready,
            why_not="it holds something else" if self.unequal else None,
            keys=tuple(agent.keys),
            cut_by=agent.cut_by,
            members_alive=alive,
            settings_version=len(self.settings),
        )

    def _views(self) -> dict[str, View]:
        regions = sorted({agent.pod.region for agent in self.agents.values()})
        groups = tuple(map(tuple, self.groups or [regions]))
        return {region: View(True, groups) for region in regions}

    def _base(self) -> dict[str, Any]:
        config = self.objects.get(("ConfigMap", "demo-config"))
        if config is None:
            return {}
        return settings_of(config["data"]["agent.yaml"])

    # --- what actions do ----------------------------------------------------------------------

    def do(self, action: Action) -> None:
        match action:
            case Apply(body=body, first=orders):
                for order in orders:
                    self._rotate(order)
                self._apply(body)
            case Delete(kind=kind, name=name, uid=uid):
                assert self.objects[kind, name]["metadata"]["uid"] == uid
                del self.objects[kind, name]
                if kind == "StatefulSet" and action.propagation != "Orphan":
                    for pod in [n for n in self.agents if n.rpartition("-")[0] == name]:
                        self._leave(pod)
            case ResizeClaim(name=name, size=size):
                self.claims[name]["spec"]["resources"]["requests"]["storage"] = size
            case ChangeSettings(changes=changes):
                self.settings.update(changes)
            case ChangeKey():
                self._rotate(action)
            case Drop(regions=regions):
                for name, dropped in regions.items():
                    self.agents[name].cut_by = "gossipswarm-operator" if dropped else None
            case Record():
                pass
            case Drain(agent=name, leaving=leaving):
                assert name in leaving
                agent = self.agents[name]
                until = None if agent.broken else self.now + timedelta(minutes=1)
                agent.pod = replaced(agent.pod, draining_since=self.now, drained_until=until)
        self._check_hearing()

    def _rotate(self, order: ChangeKey) -> None:
        held = self.agents[order.agent].keys
        if order.step == "install":
            held.append(order.id)
        elif order.step == "use":
            held.sort(key=lambda name: name != order.id)
        else:
            assert held[0] != order.id, "the key in use was removed"
            held.remove(order.id)

    def _check_hearing(self) -> None:
        """Every agent can decrypt what any other sends."""
        held = [agent.keys for agent in self.agents.values() if agent.keys]
        assert all(sender[0] in receiver for sender in held for receiver in held)

    def _apply(self, body: dict[str, Any]) -> None:
        identity = (body["kind"], body["metadata"]["name"])
        before = self.objects.get(identity)
        self._uids += 1
        after = copied(body)
        after["metadata"]["uid"] = before["metadata"]["uid"] if before else f"o{self._uids}"
        generation = before["metadata"]["generation"] if before else 0
        changed = before is None or before.get("spec") != after.get("spec")
        after["metadata"]["generation"] = generation + changed
        if before is not None and "status" in before:
            after["status"] = before["status"]
        after["metadata"]["managedFields"] = managed(self._uids)
        self.memory.applied[identity] = drift.ours(after)
        self.objects[identity] = after

    # --- what controllers do ------------------------------------------------------------------

    def controllers(self) -> None:
        for (kind, name), found in list(self.objects.items()):
            if kind == "StatefulSet":
                self._stateful_set(name, found)

    def _stateful_set(self, name: str, found: dict[str, Any]) -> None:
        spec = found["spec"]
        update = drift.digest(spec["template"])
        before = found.get("status") or {"currentRevision": update}
        found["status"] = {
            "observedGeneration": found["metadata"]["generation"],
            "updateRevision": update,
            "currentRevision": before["currentRevision"],
        }
        for pod in [n for n in self.agents if n.rpartition("-")[0] == name]:
            if names.ordinal_of(pod) >= spec["replicas"]:
                self._leave(pod)
        partition = spec["updateStrategy"].get("rollingUpdate", {}).get("partition", 1_000_000)
        for ordinal in range(spec["replicas"]):
            if f"{name}-{ordinal}" not in self.agents:
                held = ordinal < partition and before["currentRevision"] != update
                self._start(found, ordinal, before["currentRevision"] if held else update)
        self._replace_one(found, update, partition)
        pods = [a.pod for n, a in self.agents.items() if n.rpartition("-")[0] == name]
        whole = len(pods) == spec["replicas"]
        if whole and all(pod.revision == update and pod.ready for pod in pods):
            found["status"]["currentRevision"] = update

    def _replace_one(self, found: dict[str, Any], update: str, partition: int) -> None:
        name = found["metadata"]["name"]
        for ordinal in reversed(range(partition, found["spec"]["replicas"])):
            agent = self.agents.get(f"{name}-{ordinal}")
            if agent is None:
                return
            if agent.pod.revision != update:
                # Its successor is created by the next reconcile.
                del self.agents[f"{name}-{ordinal}"]
                return
            if not agent.pod.ready:
                return

    def _start(self, found: dict[str, Any], ordinal: int, revision: str) -> None:
        name = f"{found['metadata']['name']}-{ordinal}"
        template = found["spec"]["template"]
        labels = template["metadata"]["labels"]
        image = template["spec"]["containers"][0]["image"]
        known = self._images.setdefault(revision, image)
        broken = known in self.broken_images
        self._uids += 1
        pod = Pod(
            name=name,
            region=labels[names.REGION_LABEL],
            ordinal=ordinal,
            uid=f"p{self._uids}",
            address="10.0.0.1",
            ready=not broken,
            deleting=False,
            revision=revision,
            image=known,
            since=self.now,
        )
        self.agents[name] = Agent(pod, list(self._ring().ids), broken)
        for claim in copied(found["spec"].get("volumeClaimTemplates", ())):
            claim["metadata"]["labels"] = found["spec"]["selector"]["matchLabels"]
            self.claims.setdefault(f"data-{name}", copied(claim))

    def _ring(self) -> Ring:
        secret = self.objects.get(("Secret", "demo-keyring"))
        return keyring.read_ring(secret) if secret is not None else Ring(())

    def _leave(self, name: str) -> None:
        pod = self.agents.pop(name).pod
        drained = pod.drained_until is not None and pod.drained_until > self.now
        stays = any(map(self._stays, self.agents))
        assert drained or not pod.ready or not stays, f"{name} left with data that only it held"

    def _stays(self, name: str) -> bool:
        owner = self.objects.get(("StatefulSet", name.rpartition("-")[0]))
        return owner is not None and names.ordinal_of(name) < owner["spec"]["replicas"]


def managed(version: int) -> list[dict[str, Any]]:
    """What an API server says of an object whose fields are all as the operator applied them."""
    fields = {f"f:v{version}": {}}
    return [{"manager": names.FIELD_MANAGER, "operation": "Apply", "fieldsV1": fields}]


def swarm_report(
    name: str, region: str, members: list[dict[str, Any]], **more: Any
) -> dict[str, Any]:
    """What the agent of this name reports of its swarm. ``members``: whatever is not as usual of each."""
    usual = {
        "age_ms": 0.0,
        "started_at": "",
        "ready": True,
        "members_alive": len(members),
        "settings_version": 0,
        "keys": [],
        "cut_by": None,
    }
    return {
        "swarm": "uid-demo",
        "agent": name,
        "region": region,
        "partition": {"status": "healthy", "groups": [], "cuts": []},
        "config": {"version": 0, "settings": {}},
        "members": [
            {"status": "alive", "why_not": None, **each, "report": {**usual, **each}}
            for each in members
        ],
        **more,
    }


def partition_source(name: str = "drill", *groups: list[str], **spec: Any) -> dict[str, Any]:
    """A SwarmPartition as the API server returns it before the operator has seen it."""
    return {
        "apiVersion": names.API_VERSION,
        "kind": "SwarmPartition",
        "metadata": {"name": name, "namespace": "prod", "generation": 1},
        "spec": {"swarmRef": {"name": "demo"}, "groups": list(groups) or [["us-east"]], **spec},
    }


def replaced(pod: Pod, **changes: Any) -> Pod:
    return msgspec.structs.replace(pod, **changes)


def numbered_key(number: int) -> Key:
    return Key(base64.b64encode(number.to_bytes(32, "big")).decode())


@functools.cache
def settings_of(text: str) -> dict[str, Any]:
    """The parameters in an agent's configuration file."""
    return dict(yaml.safe_load(text)["settings"])


def ready_world(**spec: Any) -> World:
    """A swarm that runs and has settled."""
    found: World = pickle.loads(_settled(json.dumps(spec)))
    return found


@functools.cache
def _settled(spec: str) -> bytes:
    world = World(swarm_source(**json.loads(spec)))
    world.settle()
    world.actions.clear()
    return pickle.dumps(world)
