"""A simulated cluster for SwarmPartitions: an API server, a network that may enforce NetworkPolicies, and agents.

The operator's own reconcilers run on it. Connections from before a policy stay open until their agent closes them, as on
most networks.
"""

from __future__ import annotations

import base64
from collections.abc import Sequence
from datetime import datetime, timedelta
from itertools import count
from typing import Any

from gossipswarm_client import NotConverged, Unreachable
from gossipswarm_operator import names
from gossipswarm_operator.actions import Action, Apply, Delete, Finish, Probe, Record
from gossipswarm_operator.builders import Common
from gossipswarm_operator.builders.ports import RANGES
from gossipswarm_operator.client import Object
from gossipswarm_operator.conditions import find, timestamp
from gossipswarm_operator.metrics import Metrics
from gossipswarm_operator.partition.severing import pair
from gossipswarm_operator.reconcile import SwarmReconciler
from support.operator.answers import Answering
from support.operator.partition_server import NAMESPACE, Server
from support.operator.policy_semantics import passes
from support.operator.world import IMAGE, START, partition_source, swarm_report, swarm_source

KEY = (NAMESPACE, "demo")
PORT = 7600
THREE = ("us-east", "us-west", "eu-central")


class OperatorKilled(Exception):
    """The operator does not get any further."""


class World:
    """A namespace with a swarm ``demo`` that has agents in these regions."""

    def __init__(self, *regions: str, enforces: bool = True, per_region: int = 2) -> None:
        self.now = START
        self.seconds = 0
        self.enforces = enforces
        """The network applies NetworkPolicies."""
        self.probe_seconds = 0.0
        """How long the next probe takes."""
        self.ports = RANGES
        """Those that policies leave open."""
        self.api = Server(lambda: self.now)
        self.objects, self.put = self.api.objects, self.api.put
        self.version, self.delete = self.api.version, self.api.remove
        self.agents: dict[str, Agent] = {}
        self.flows: set[tuple[str, str]] = set()
        """Open connections, from sender to receiver."""
        self._numbers = count()
        self.events: list[tuple[str, str]] = []
        self.kills: set[object] | None = None
        """Set to have the operator killed after every action that is not in it yet."""
        self._passing: dict[tuple[str, str], bool] = {}
        """Whether new flows pass, as long as no object changes."""
        self._passing_at = 0
        self._operator = self._new_operator()
        spec = {"replicasPerRegion": per_region, "encryption": {"mode": "Disabled"}}
        self.put(swarm_source(regions=[{"name": region} for region in regions], **spec))
        token = base64.b64encode(b"token").decode()
        self.put(
            {
                "apiVersion": "v1",
                "kind": "Secret",
                "metadata": {"name": "demo-tokens", "labels": names.labels("demo", "tokens")},
                "data": {"read": token, "write": token},
            }
        )
        for region in regions:
            for ordinal in range(per_region):
                self.start(region, ordinal)
        self.talk()

    # --- objects ----------------------------------------------------------------------------------

    def partition(self, name: str = "drill", *groups: list[str], **spec: Any) -> None:
        """Create a SwarmPartition."""
        self.put(partition_source(name, *groups, **spec))

    def change(self, kind: str = "SwarmPartition", name: str = "drill", **spec: Any) -> None:
        found = self.objects[kind, name]
        found["spec"] |= spec
        found["metadata"]["generation"] += 1
        self.version(found)

    def status(self, name: str = "drill") -> dict[str, Any]:
        found: dict[str, Any] = self.objects["SwarmPartition", name].get("status") or {}
        return found

    def condition(self, kind: str, name: str = "drill") -> str:
        """``Status/Reason``."""
        found = find(self.status(name), kind) or {"status": "", "reason": ""}
        return f"{found['status']}/{found['reason']}"

    def message(self, kind: str, name: str = "drill") -> str:
        found = find(self.status(name), kind)
        assert found is not None
        return str(found["message"])

    def policies(self, *, of_cuts: bool = False) -> list[dict[str, Any]]:
        return [
            found
            for (kind, _), found in sorted(self.objects.items())
            if kind == "NetworkPolicy"
            and (not of_cuts or names.PARTITION_LABEL in found["metadata"]["labels"])
        ]

    # --- agents and their network -----------------------------------------------------------------

    def start(self, region: str, ordinal: int) -> Agent:
        """Create a pod; its agent starts with the partition in the mounted ConfigMap."""
        agent = Agent(self, region, ordinal, next(self._numbers))
        self.agents[agent.name] = agent
        self.put(agent.pod())
        found = self.objects.get(("ConfigMap", "demo-cut"))
        if found is not None:
            links = [line[2:] for line in found["data"]["cut.yaml"].splitlines() if "|" in line]
            ends = [link.split("|") for link in links]
            agent.restart(frozenset(a if b == region else b for a, b in ends if region in (a, b)))
        return agent

    def stop(self, agent: Agent) -> None:
        """Its pod goes, for good."""
        del self.agents[agent.name]
        self.api.remove("Pod", agent.name)
        self.flows = {flow for flow in self.flows if agent.name not in flow}

    def reaches(self, source: Agent, target: Agent, protocol: str, port: int) -> bool:
        """Whether policies allow a new connection."""
        there = [self.objects["Pod", each.name] for each in (source, target)]
        labels = {"kubernetes.io/metadata.name": NAMESPACE}
        return passes(self.policies(), *there, protocol, port, labels)

    def passes(self, source: Agent, target: Agent) -> bool:
        """Whether a new gossip connection opens."""
        if not self.enforces:
            return True
        if self._passing_at != self.api.changes:
            self._passing.clear()
            self._passing_at = self.api.changes
        way = (source.name, target.name)
        if way not in self._passing:
            self._passing[way] = self.reaches(source, target, "UDP", PORT)
        return self._passing[way]

    def talk(self) -> None:
        """Everybody sends to everybody, which opens all connections that are allowed."""
        for source in self.agents.values():
            for target in self.agents.values():
                if source is not target and self.passes(source, target):
                    self.flows.add((source.name, target.name))

    def talks(self, one: Agent, other: Agent) -> bool:
        """Whether two agents hear each other."""
        return all(
            not a.drops_frames_of(b) and ((a.name, b.name) in self.flows or self.passes(a, b))
            for a, b in ((one, other), (other, one))
        )

    def heard(self, a: str, b: str) -> bool:
        """Whether any agents of two regions hear each other."""
        return any(
            self.talks(one, other)
            for one in self.agents.values()
            for other in self.agents.values()
            if (one.region, other.region) == (a, b)
        )

    # --- the operator -----------------------------------------------------------------------------

    def _new_operator(self) -> SwarmReconciler:
        made = SwarmReconciler(
            self.api,  # type: ignore[arg-type]
            Answering(self._answer),
            self,  # type: ignore[arg-type]
            Metrics(),
            Common(IMAGE, self.ports),
            checkpoint=self._did,
            now=lambda: self.now,
        )
        made._observer.knock = _closed  # nobody is at these addresses
        return made

    def _answer(self, name: str, method: str, path: str, body: Any) -> Any:
        """What an agent answers the operator."""
        agent = self.agents[name]
        if agent.silent:
            raise Unreachable("no answer in time")
        match path:
            case "/v1/swarm":
                return agent.report()
            case "/v1/admin/probe":
                return {"flows": self._probe(agent, body["address"])}
            case "/v1/admin/reset-peers":
                self.flows = {flow for flow in self.flows if name not in flow}
                self.talk()
                return {"closed": 0}
            case "/v1/admin/drop-list":
                left = body["duration_ms"]
                until = None if left is None else self.now + timedelta(milliseconds=left)
                agent.drops, agent.drops_until = frozenset(body["inbound"]), until
                agent.cut_by = body["by"]
                return {}
        raise NotConverged(504, {"detail": "nobody has taken over what it holds"})

    def _probe(self, source: Agent, address: str) -> list[dict[str, Any]]:
        self.now += timedelta(seconds=self.probe_seconds)
        self.probe_seconds = 0.0
        host = address.rpartition(":")[0]
        other = next(a for a in self.agents.values() if a.address == host)
        dropped = source.drops_frames_of(other) or other.drops_frames_of(source)
        fresh = not dropped and self.passes(source, other)
        live = not dropped and (fresh or (source.name, other.name) in self.flows)
        return [
            {"kind": "udp", "age": "fresh", "open": fresh},
            {"kind": "tcp", "age": "fresh", "open": fresh},
            {"kind": "udp", "age": "live", "open": live},
        ]

    def _did(self, action: Action) -> None:
        if self.kills is not None and (done := _identity(action)) not in self.kills:
            self.kills.add(done)
            raise OperatorKilled

    def restart_operator(self) -> None:
        """Start another operator, without memory."""
        self._operator = self._new_operator()

    async def reconcile(self) -> float | None:
        """One reconcile; then the time passes until the next is due."""
        try:
            due = await self._operator.reconcile(KEY)
        except OperatorKilled:
            self.restart_operator()
            due = 0.0
        finally:
            self.talk()
        self.now += timedelta(seconds=max(0.5, due or 0.5))
        return due

    async def settle(self, seconds: float = 15.0) -> None:
        """Reconcile for so long, as often as the operator asks for."""
        ends = self.now + timedelta(seconds=seconds)
        while self.now < ends and await self.reconcile() is not None:
            pass

    async def normal(self, about: Object, reason: str, message: str) -> None:
        self.events.append(("Normal", reason))

    async def warning(self, about: Object, reason: str, message: str) -> None:
        self.events.append(("Warning", reason))


async def _closed(host: str, port: int) -> bool:
    return False


def foreign_policy(name: str, selector: Any, peers: Sequence[Any] = ()) -> dict[str, Any]:
    """A NetworkPolicy of somebody else that allows traffic with these peers, or with all."""
    return {
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": name, "namespace": NAMESPACE, "labels": {}},
        "spec": {
            "podSelector": selector,
            "policyTypes": ["Ingress", "Egress"],
            "ingress": [{"from": peers}],
            "egress": [{"to": peers}],
        },
    }


def _identity(action: Action) -> object:
    """What an action does, and to what: objects count in every version."""
    match action:
        case Apply(body=body):
            return body["metadata"]["name"], str(body)
        case Delete(name=name):
            return Delete, name
        case Record(partition=found):
            return Record, found.name, found.by_agents, found.given_up
        case Probe() | Finish():
            return type(action), action.partition.name
        case _:
            return type(action)


async def partitioned(*regions: str, **spec: Any) -> World:
    """A settled swarm in which the SwarmPartition ``drill`` cuts us-east off."""
    world = World(*regions)
    world.partition(**spec)
    await world.settle()
    return world


def is_clean(world: World) -> bool:
    """No partition has left anything behind."""
    return (
        world.policies(of_cuts=True) == []
        and ("ConfigMap", "demo-cut") not in world.objects
        and all(not agent.drops for agent in world.agents.values())
        and all(world.heard(a, b) for a in THREE for b in THREE if a != b)
    )


class Agent:
    """An agent of the swarm and its pod."""

    def __init__(self, world: World, region: str, ordinal: int, number: int) -> None:
        self.world = world
        self.region = region
        self.name = names.agent("demo", region, ordinal)
        self.address = f"10.0.{number // 250}.{number % 250 + 1}"
        self.started_at = timestamp(world.now)
        self.silent = False
        self.drops: frozenset[str] = frozenset()
        self.drops_until: datetime | None = None
        self.cut_by: str | None = None

    def drops_frames_of(self, other: Agent) -> bool:
        if self.drops_until is not None and self.drops_until <= self.world.now:
            self.drops, self.drops_until, self.cut_by = frozenset(), None, None
        return other.region in self.drops

    def restart(self, cut: frozenset[str] = frozenset()) -> None:
        """Start anew, born into a cut."""
        self.world.seconds += 1
        self.started_at = timestamp(self.world.now + timedelta(seconds=self.world.seconds))
        self.drops, self.drops_until = cut, None
        self.cut_by = "configuration" if cut else None

    def deaf_to(self) -> set[str]:
        """Regions of which it hears nobody."""
        others = {a.region for a in self.world.agents.values()} - {self.region}
        return {
            region
            for region in others
            if not any(
                self.world.talks(self, other)
                for other in self.world.agents.values()
                if other.region == region
            )
        }

    def report(self) -> dict[str, Any]:
        heard = [other for other in self.world.agents.values() if self.world.talks(self, other)]
        members = []
        for agent in heard:
            agent.drops_frames_of(agent)
            members.append(
                {
                    "name": agent.name,
                    "region": agent.region,
                    "started_at": agent.started_at,
                    "cut_by": agent.cut_by,
                }
            )
        pairs = [pair(self.region, other) for other in sorted(self.deaf_to())]
        cuts = [{"a": a, "b": b, "detection_ms": 300.0} for a, b in pairs]
        view = {"status": "partitioned" if cuts else "healthy", "groups": [], "cuts": cuts}
        return swarm_report(self.name, self.region, members, partition=view)

    def pod(self) -> dict[str, Any]:
        """Its pod as the API server returns it."""
        ports = [
            {"name": "gossip-udp", "containerPort": PORT, "protocol": "UDP"},
            {"name": "gossip-tcp", "containerPort": PORT, "protocol": "TCP"},
            {"name": "api", "containerPort": 7601, "protocol": "TCP"},
        ]
        labels = names.agent_selector("demo", self.region)
        return {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": self.name, "namespace": NAMESPACE, "labels": labels},
            "spec": {"containers": [{"name": "agent", "ports": ports}]},
            "status": {
                "podIP": self.address,
                "phase": "Running",
                "conditions": [{"type": "Ready", "status": "True"}],
            },
        }
