"""What cannot be done: a condition and an event say why, and once the cause is gone the swarm comes about by itself."""

from __future__ import annotations

import base64
import contextlib
import itertools
import random
from collections import Counter
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any, Final

import pytest
import yaml

from gossipswarm_operator.builders import Common
from gossipswarm_operator.client import (
    EVENTS,
    STATEFUL_SETS,
    KubeClient,
    load_configuration,
)
from gossipswarm_operator.errors import ApiError
from gossipswarm_operator.events import Events
from gossipswarm_operator.metrics import Metrics
from gossipswarm_operator.reconcile import SwarmReconciler
from support.kube.asking import Api
from support.kube.cluster import Cluster, Refused
from support.kube.proxy import Fault, proxying
from support.kube.reconciler import (
    IMAGE,
    NO_AGENTS,
    RULES,
    Calls,
    all_made,
    reconciler,
    swarm,
)
from support.kube.swarm import says
from support.waiting import until, wait_until

pytestmark = pytest.mark.kube

MERGE: Final = "application/merge-patch+json"
FAULTS: Final[tuple[Fault, ...]] = (409, 410, 429, 500, 503, "timeout", "cut")


class Demo:
    """The swarm ``demo``, with an operator that looks when it is told to."""

    def __init__(
        self, admin: KubeClient, namespace: str, operator: SwarmReconciler, calls: Calls
    ) -> None:
        self.admin = admin
        self.namespace = namespace
        self.calls = calls
        self._operator = operator

    async def create(self, **spec: Any) -> None:
        await self.admin.create(swarm(self.namespace, **spec))

    async def look(self) -> float:
        """Seconds until the next look is due."""
        return await self._operator.reconcile((self.namespace, "demo")) or 0

    async def says(self, kind: str, *words: str) -> None:
        """Look until status, reason and message of a condition have all of these words."""
        await says(self.admin, self.namespace, kind, *words, look=self.look)

    async def events(self, *words: str) -> list[dict[str, Any]]:
        """What was told of the swarm in these words."""
        found = await self.admin.list_all(
            EVENTS, self.namespace, fields="involvedObject.kind=GossipSwarm"
        )
        texts = [(event, f"{event['reason']} {event['message']}") for event in found]
        return [event for event, text in texts if all(word in text for word in words)]

    async def complains(self, kind: str, *words: str) -> None:
        """``says`` so, with an event; then it looks only now and then, and writes nothing."""

        async def rests() -> float:
            self.calls.seen.clear()
            seconds = await self.look()
            return 0 if self.calls.writes else seconds

        await self.says(kind, "False", *words)
        assert await until(rests) >= 2
        assert await self.events(*words)


@pytest.fixture
async def demo(admin: KubeClient, namespace: str, account: Path) -> AsyncIterator[Demo]:
    async with reconciler(account) as (operator, calls):
        yield Demo(admin, namespace, operator, calls)


@pytest.fixture
def put(cluster: Cluster, namespace: str) -> Any:
    """Creates or replaces an object of the core API."""

    def put(kind: str, name: str, **body: Any) -> None:
        path, whole = f"/api/v1/namespaces/{namespace}/{kind}", {"metadata": {"name": name}, **body}
        try:
            cluster.request("POST", path, whole)
        except Refused:
            cluster.request("PUT", f"{path}/{name}", whole)

    return put


async def test_missing_and_broken_references_are_reported(demo: Demo, put: Any):
    def encoded(value: bytes) -> str:
        return base64.b64encode(value).decode()

    await demo.create(
        regions=NO_AGENTS,
        encryption={"secretName": "ring"},
        api={"tls": {"secretName": "tls"}},
        hooks={"configMapName": "hooks"},
    )
    await demo.complains("Progressing", "ReferenceMissing", "ConfigMap hooks", "Secret tls")
    put("configmaps", "hooks", data={"values": "1"})
    put("secrets", "tls", data={"tls.crt": ""})
    await demo.says("Progressing", "key hooks.yaml of ConfigMap hooks", "key tls.key of Secret tls")
    put("configmaps", "hooks", data={"hooks.yaml": "hooks: []"})
    put("secrets", "tls", data={"tls.crt": "", "tls.key": ""})
    await demo.complains("Progressing", "NoKeys", "Secret ring", "not there")
    await demo.says("KeyringInSync", "NoKeys")
    put("secrets", "ring", data={"primary": encoded(b"secret")})
    await demo.says("Progressing", "NoKeys", "primary is not a key: 32 bytes")
    put("secrets", "ring", data={"primary": encoded(encoded(b"k" * 32).encode())})
    await demo.says("Progressing", "UpToDate")
    await demo.says("KeyringInSync", "True")


async def test_a_missing_storage_class_is_reported(cluster: Cluster, demo: Demo):
    missing = f"class-{demo.namespace}"
    await demo.create(replicasPerRegion=1, storage={"storageClassName": missing})
    claim = "data-demo-us-east-0"
    await demo.complains("Ready", "VolumesMissing", claim, missing, "not found")
    volume = {
        "metadata": {"name": missing},
        "spec": {
            "accessModes": ["ReadWriteOnce"],
            "capacity": {"storage": "1Gi"},
            "claimRef": {"namespace": demo.namespace, "name": claim},
            "hostPath": {"path": "/nowhere"},
            "storageClassName": missing,
        },
    }
    cluster.request("POST", "/api/v1/persistentvolumes", volume)
    await demo.says("Ready", "AgentsNotReady")


async def test_quotas_are_reported_with_growing_delays(cluster: Cluster, demo: Demo, put: Any):
    def limit(**hard: str) -> None:
        """Set a quota, and wait until it counts."""
        put("resourcequotas", "small", spec={"hard": hard})
        path = f"/api/v1/namespaces/{demo.namespace}/resourcequotas/small"
        wait_until(lambda: cluster.request("GET", path).get("status", {}).get("hard") == hard)

    limit(services="0", pods="0")
    await demo.create(replicasPerRegion=1)
    delays = [await demo.look() for _ in range(4)]
    assert delays == sorted(set(delays)), "failures are tried again further and further apart"
    await demo.says("Progressing", "False", "QuotaExceeded", "Service demo", "exceeded quota")
    set_there = await demo.admin.get(STATEFUL_SETS, demo.namespace, "demo-us-east")
    assert set_there is not None, "the rest goes on"

    # One event for each Service, whose count rises.
    looks = Counter(demo.calls.seen)["get", "gossipswarms"]
    told = await demo.events("QuotaExceeded", "exceeded quota", "Service")
    assert [event["count"] for event in told if event["reason"] == "QuotaExceeded"] == [looks] * 2

    limit(services="5", pods="0")
    await demo.says("Ready", "PodsRefused", "demo-us-east", "exceeded quota: small")
    limit(services="5", pods="5")
    await demo.says("Ready", "AgentsNotReady")
    await demo.says("Progressing", "UpToDate")


async def test_forbidden_secrets_are_reported_with_the_missing_binding(
    cluster: Cluster, demo: Demo
):
    rules = yaml.safe_load(RULES.read_text("utf-8"))

    def allow(*groups: str) -> None:
        """Give the operator's Role just these rules, and wait until they count."""
        path = f"/apis/rbac.authorization.k8s.io/v1/namespaces/{demo.namespace}/roles/operator"
        granted = [rule for group in groups for rule in rules[group]]
        cluster.request("PATCH", path, {"rules": granted}, MERGE)
        wanted = "swarms" in groups
        wait_until(lambda: cluster.may(demo.namespace, "operator", "get", "secrets") is wanted)

    allow("watched")
    await demo.create(regions=NO_AGENTS)
    where = f"may make no swarm in namespace {demo.namespace}"
    await demo.says("Ready", "Forbidden", where, "gossipswarm-operator-swarms")
    allow("watched", "swarms")
    await demo.says("Ready", "True")
    told = await demo.events("Forbidden", where)
    assert len([event for event in told if event["reason"] == "Forbidden"]) == 1


async def test_a_swarm_is_created_though_most_writes_fail(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path
):
    """In every way in which an API server fails."""
    await admin.create(swarm(namespace, regions=NO_AGENTS))
    configuration = await load_configuration(str(account))
    ways, chance = itertools.cycle(FAULTS), random.Random(7)

    def choose(method: str, path: str) -> Fault:
        return next(ways) if method != "GET" and chance.random() < 2 / 3 else None

    async with proxying(cluster.server) as proxy:
        configuration.host, proxy.choose = proxy.url, choose
        async with KubeClient(configuration, seconds=2.0) as kube, Api() as agents:
            operator = SwarmReconciler(kube, agents, Events(kube), Metrics(), Common(IMAGE))

            async def is_whole() -> bool:
                with contextlib.suppress(ApiError):
                    await operator.reconcile((namespace, "demo"))
                return await all_made(admin, namespace)

            await until(is_whole)
        assert {fault for _, _, fault in proxy.requests} >= set(FAULTS)
