"""The operator's reconciler on a real API server, as its ServiceAccount with the rights that it ships with."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import yaml

import gossipswarm_operator
from gossipswarm_operator.builders import Common
from gossipswarm_operator.client import (
    BUDGETS,
    CONFIG_MAPS,
    NETWORK_POLICIES,
    SECRETS,
    SERVICE_ACCOUNTS,
    SERVICES,
    STATEFUL_SETS,
    SWARMS,
    KubeClient,
    Object,
    Resource,
    load_configuration,
)
from gossipswarm_operator.events import Events
from gossipswarm_operator.metrics import Metrics
from gossipswarm_operator.reconcile import SwarmReconciler
from support.kube.asking import Api
from support.kube.cluster import Cluster
from support.kube.objects import existing, manifest

IMAGE = "registry.example/gossipswarm-agent:1.0.0"
RULES = Path(gossipswarm_operator.__file__).with_name("rbac.yaml")
OWNED = [
    (SERVICE_ACCOUNTS, "demo-agent"),
    (SECRETS, "demo-tokens"),
    (SECRETS, "demo-keyring"),
    (SECRETS, "demo-tls"),
    (CONFIG_MAPS, "demo-config"),
    (SERVICES, "demo"),
    (SERVICES, "demo-us-east"),
    (NETWORK_POLICIES, "demo-us-east"),
    (BUDGETS, "demo-us-east"),
    (STATEFUL_SETS, "demo-us-east"),
]
"""Everything that the operator makes for ``demo``, in this order."""
NO_AGENTS = [{"name": "us-east", "replicas": 0}]
"""Regions of a swarm that is only objects."""


def regions(**replicas: int) -> list[dict[str, Any]]:
    return [{"name": name.replace("_", "-"), "replicas": n} for name, n in replicas.items()]


def swarm(namespace: str, **spec: Any) -> dict[str, Any]:
    """The GossipSwarm ``demo``."""
    return manifest(SWARMS, namespace, "demo", spec={"regions": [{"name": "us-east"}], **spec})


def make_account(cluster: Cluster, namespace: str) -> Path:
    """Make the operator's ServiceAccount with its rights; its kubeconfig."""
    groups = yaml.safe_load(RULES.read_text("utf-8")).values()
    return cluster.account(namespace, "operator", [rule for group in groups for rule in group])


class Calls:
    """What was called, by verb and resource."""

    def __init__(self) -> None:
        self.seen: list[tuple[str, str]] = []

    def __call__(self, verb: str, resource: str, code: int, seconds: float) -> None:
        self.seen.append((verb, resource))

    @property
    def writes(self) -> list[tuple[str, str]]:
        return [call for call in self.seen if _writes(call)]

    @property
    def idle_looks(self) -> int:
        """Reconciles of one swarm since something was written last."""
        count = 0
        for call in reversed(self.seen):
            if _writes(call):
                break
            count += call == ("list", STATEFUL_SETS.plural)
        return count


def _writes(call: tuple[str, str]) -> bool:
    return call[0] not in ("get", "list")


@contextlib.asynccontextmanager
async def reconciler(account: Path, **options: Any) -> AsyncIterator[tuple[SwarmReconciler, Calls]]:
    """A reconciler that looks when it is told to, and what it calls."""
    calls = Calls()
    configuration = await load_configuration(str(account))
    async with KubeClient(configuration, observe=calls) as kube, Api() as agents:
        events = Events(kube)
        yield SwarmReconciler(kube, agents, events, Metrics(), Common(IMAGE), **options), calls


@contextlib.asynccontextmanager
async def followed(
    client: KubeClient, resource: Resource, namespace: str
) -> AsyncIterator[list[tuple[str, Object]]]:
    """Every change of these objects from now on, as the API server tells of it: ``ADDED`` and the like, and the object.

    A look now and then may miss what does not last, and the order of what happens between two looks.
    """
    listed = await client._call("GET", "list", resource, resource.path(namespace))
    now = listed["metadata"]["resourceVersion"]
    changes: list[tuple[str, Object]] = []
    async with client.watching(resource, namespace, since=now) as told:

        async def follow() -> None:
            async for change in told:
                if change[0] != "BOOKMARK":
                    changes.append(change)  # noqa: PERF401 - as soon as it comes

        task = asyncio.create_task(follow())
        try:
            yield changes
            assert not task.done(), "the API server told of no change any more"
        finally:
            task.cancel()
            await asyncio.wait({task})


def condition(found: dict[str, Any], kind: str) -> dict[str, Any]:
    """One condition of an object that has them all."""
    return next(c for c in found["status"]["conditions"] if c["type"] == kind)


async def settled(found: SwarmReconciler, key: tuple[str, str], rounds: int = 6) -> None:
    """Reconcile so often, which is enough for a swarm without agents."""
    for _ in range(rounds):
        await found.reconcile(key)


async def all_made(admin: KubeClient, namespace: str) -> bool:
    """Whether ``demo`` has all of its objects."""
    found = [await admin.get(resource, namespace, name) for resource, name in OWNED]
    return all(body is not None and "deletionTimestamp" not in body["metadata"] for body in found)


async def retag(admin: KubeClient, namespace: str, tag: str) -> None:
    """Want another version of the agent."""
    await admin.merge(SWARMS, namespace, "demo", {"spec": {"image": {"tag": tag}}})


async def tagged(admin: KubeClient, namespace: str, tag: str) -> bool:
    """Whether the StatefulSet has that version."""
    found = await existing(admin, STATEFUL_SETS, namespace, "demo-us-east")
    image = found["spec"]["template"]["spec"]["containers"][0]["image"]
    return bool(image.endswith(f":{tag}"))
