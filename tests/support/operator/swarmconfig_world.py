"""A swarm of real agents, with pods of a real API server that name their addresses, and a reconciler of SwarmConfigs.

There is no kubelet: the agents run in this process, each on its own loopback address, as the pods' status says.
"""

from __future__ import annotations

import asyncio
import base64
import contextlib
import os
import random
import socket
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from datetime import UTC, datetime
from time import monotonic
from typing import Any

from gossipswarm_agent.runtime.config import Tokens
from gossipswarm_agent.runtime.ports import bind_api
from gossipswarm_operator.agents import Agents
from gossipswarm_operator.client import (
    CONFIG_MAPS,
    CONFIGS,
    EVENTS,
    PODS,
    SECRETS,
    SWARMS,
    KubeClient,
    Resource,
    load_configuration,
)
from gossipswarm_operator.conditions import find
from gossipswarm_operator.events import Events
from gossipswarm_operator.metrics import Metrics
from gossipswarm_operator.swarmconfig.reconciler import Reconciler
from support.agent.served import Served, served
from support.kube.cluster import Cluster, Refused
from support.waiting import SECONDS

TOKENS = Tokens(read="reads", write="writes")
API_PORT = 7601
MERGE = "application/merge-patch+json"


def listen() -> socket.socket:
    """The agents' port on a loopback address where nobody else serves it."""
    while True:
        host = f"127.{random.randint(40, 250)}.{os.getpid() % 250}.{random.randint(2, 250)}"
        with contextlib.suppress(OSError):
            return bind_api(host, API_PORT)


class World:
    """A namespace with a swarm ``demo``."""

    def __init__(self, cluster: Cluster, namespace: str, kube: KubeClient, api: Agents) -> None:
        self.cluster = cluster
        self.namespace = namespace
        self._kube = kube
        self._api = api
        self.restart()
        self.agents: list[Served] = []

    # --- the cluster ------------------------------------------------------------------------------

    def _apply(self, resource: Resource, name: str, **content: Any) -> None:
        """Create an object, or give it this content."""
        head = {"apiVersion": resource.api_version, "kind": resource.kind}
        path = f"{resource.path(self.namespace, name)}?fieldManager=tests&force=true"
        body = {**head, "metadata": {"name": name}, **content}
        self.cluster.request("PATCH", path, body, "application/apply-patch+yaml")

    def config_map(self, name: str, data: dict[str, str]) -> None:
        self._apply(CONFIG_MAPS, name, data=data)

    def secret(self, name: str, data: dict[str, str]) -> None:
        encoded = {key: base64.b64encode(text.encode()).decode() for key, text in data.items()}
        self._apply(SECRETS, name, data=encoded)

    def delete(self, kind: str, name: str) -> None:
        """Delete an object of the core API."""
        self.cluster.request("DELETE", f"/api/v1/namespaces/{self.namespace}/{kind}/{name}")

    def swarm(self, *regions: str) -> None:
        """Create the GossipSwarm, without an operator that would do anything about it."""
        self._apply(SWARMS, "demo", spec={"regions": [{"name": region} for region in regions]})
        self.secret("demo-tokens", {"write": "writes"})

    def pod(self, one: Served, *, ready: bool = True) -> None:
        """Create the pod of an agent, or change what its status says."""
        name, host = one.agent.config.name, one.server.address.partition(":")[0]
        labels = {"swarm": "demo", "role": "agent", "region": one.agent.config.region}
        path = PODS.path(self.namespace)
        metadata = {"name": name, "labels": {f"gossipswarm.io/{k}": v for k, v in labels.items()}}
        spec = {"containers": [{"name": "agent", "image": "agent"}]}
        with contextlib.suppress(Refused):
            self.cluster.request("POST", path, {"metadata": metadata, "spec": spec})
        status = {
            "phase": "Running",
            "podIP": host,
            "podIPs": [{"ip": host}],
            "conditions": [{"type": "Ready", "status": str(ready)}],
        }
        self.cluster.request("PATCH", f"{path}/{name}/status", {"status": status}, MERGE)

    def apply(self, name: str, **spec: Any) -> None:
        """Create a SwarmConfig, or replace its spec."""
        spec = {"swarmRef": {"name": "demo"}, "prefix": "app", **spec}
        self._apply(CONFIGS, name, spec=spec)

    def get(self, name: str) -> Any:
        """A SwarmConfig that exists."""
        return self.cluster.request("GET", CONFIGS.path(self.namespace, name))

    def remove(self, name: str) -> None:
        """Delete a SwarmConfig."""
        self.cluster.request("DELETE", CONFIGS.path(self.namespace, name))

    def events(self, name: str) -> list[tuple[str, str]]:
        """Type and reason of the events about a SwarmConfig, oldest first."""
        found = self.cluster.request("GET", EVENTS.path(self.namespace))
        return [
            (event["type"], event["reason"])
            for event in sorted(found["items"], key=lambda e: int(e["metadata"]["resourceVersion"]))
            if event["involvedObject"]["name"] == name
        ]

    def condition(self, name: str, kind: str) -> tuple[str, str, str]:
        """Status, reason and message of a condition."""
        condition = find(self.get(name).get("status"), kind)
        if condition is None:
            return ("Unknown", "", "")
        return condition["status"], condition["reason"], condition["message"]

    # --- the operator -----------------------------------------------------------------------------

    def restart(self, now: Callable[[], datetime] = lambda: datetime.now(UTC)) -> None:
        """Another operator, which remembers nothing."""
        events = Events(self._kube)
        self.reconciler = Reconciler(self._kube, self._api, events, Metrics(), now=now)

    async def reconcile(self, name: str = "settings") -> float | None:
        """One reconcile, as the operator's queue would do it."""
        return await self.reconciler.reconcile((self.namespace, name))

    async def until(self, holds: Callable[[], object], name: str = "settings") -> None:
        """Reconcile as often as is asked for, until something holds."""
        deadline = monotonic() + SECONDS
        while not holds():
            assert monotonic() < deadline, self.get(name)
            await asyncio.sleep(min(0.2, await self.reconcile(name) or 0.2))

    async def converged(self, name: str = "settings") -> None:
        """Until the status says that every agent has it, of the present spec."""

        def holds() -> bool:
            found = self.get(name)
            condition = find(found.get("status"), "Converged") or {}
            wanted = ("True", found["metadata"]["generation"])
            return (condition.get("status"), condition.get("observedGeneration")) == wanted

        await self.reconcile(name)
        await self.until(holds, name)


@asynccontextmanager
async def world(cluster: Cluster, namespace: str, *regions: str) -> AsyncIterator[World]:
    """A swarm with an agent for each region that is named, again where a region is named again."""
    async with KubeClient(await load_configuration(str(cluster.kubeconfig))) as kube:
        made = World(cluster, namespace, kube, Agents(seconds=15.0))
        if not regions:
            yield made
            return
        made.swarm(*dict.fromkeys(regions))
        places = [listen() for _ in regions]
        async with served(*regions, listening=places, tokens=TOKENS) as made.agents:
            for one in made.agents:
                made.pod(one)
            yield made
