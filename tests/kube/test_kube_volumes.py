"""Volumes that grow: the StatefulSet is exchanged under its pods, whose agents serve all the while."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_operator.client import EVENTS, STATEFUL_SETS, VOLUME_CLAIMS, KubeClient
from support.kube.cluster import Cluster
from support.kube.load import under_load
from support.kube.objects import until_gone
from support.kube.podlet import Podlet
from support.kube.reconciler import swarm
from support.kube.swarm import SETTLED, change, operating, rests, says, stands, uids
from support.waiting import until

pytestmark = pytest.mark.kube

CLASSES = "/apis/storage.k8s.io/v1/storageclasses"


@pytest.fixture
def storage_class(cluster: Cluster, namespace: str) -> Iterator[str]:
    """A class whose volumes cannot grow yet."""
    body = {"metadata": {"name": namespace}, "provisioner": "example.com/none"}
    cluster.request("POST", CLASSES, body)
    yield namespace
    cluster.request("DELETE", f"{CLASSES}/{namespace}")


async def sizes(admin: KubeClient, namespace: str) -> set[str]:
    """What claims ask for."""
    found = await admin.list_all(VOLUME_CLAIMS, namespace)
    return {claim["spec"]["resources"]["requests"]["storage"] for claim in found}


async def stateful_set(admin: KubeClient, namespace: str) -> dict[str, Any]:
    """The StatefulSet, once there is one."""
    found: dict[str, Any] = await until(lambda: admin.get(STATEFUL_SETS, namespace, "demo-us-east"))
    return found


async def exchanged(admin: KubeClient, namespace: str, former: dict[str, Any]) -> dict[str, Any]:
    """The StatefulSet, once it is another one."""

    async def is_other() -> Any:
        found = await stateful_set(admin, namespace)
        return found["metadata"]["uid"] != former["metadata"]["uid"] and found

    found: dict[str, Any] = await until(is_other)
    return found


async def test_stateful_sets_are_exchanged_while_agents_serve(
    cluster: Cluster,
    admin: KubeClient,
    namespace: str,
    account: Path,
    podlet: Podlet,
    storage_class: str,
):
    """For larger volumes, once their class allows them to grow, and for a field that cannot be changed."""
    storage = {"size": "1Gi", "storageClassName": storage_class}
    await admin.create(swarm(namespace, replicasPerRegion=2, storage=storage))
    async with operating(account, namespace):
        await stands(admin, namespace, **SETTLED)
    pods, before = await uids(admin, namespace), await stateful_set(admin, namespace)
    async with under_load(admin, namespace):
        async with operating(account, namespace) as calls:
            await change(admin, namespace, storage={"size": "2Gi"})
            claim = "volume claim data-demo-us-east-0"
            await says(admin, namespace, "Progressing", "False", "Forbidden", claim, "storageclass")
            await stands(admin, namespace, Ready="True", Converged="True")
            calls.seen.clear()
            await until(lambda: calls.seen.count(("patch", VOLUME_CLAIMS.plural)) >= 2)
            assert await sizes(admin, namespace) == {"1Gi"}
            found = await stateful_set(admin, namespace)
            assert found["metadata"]["uid"] == before["metadata"]["uid"]

            media = "application/merge-patch+json"
            cluster.request(
                "PATCH", f"{CLASSES}/{storage_class}", {"allowVolumeExpansion": True}, media
            )
            grown = await exchanged(admin, namespace, before)
            assert await sizes(admin, namespace) == {"2Gi"}
            (template,) = grown["spec"]["volumeClaimTemplates"]
            assert template["spec"]["resources"]["requests"]["storage"] == "2Gi"
            await stands(admin, namespace, **SETTLED)
            await rests(calls)
        assert await uids(admin, namespace) == pods
        other = await replace_by_hand(admin, namespace)
        async with operating(account, namespace) as calls:
            found = await exchanged(admin, namespace, other)
            assert found["spec"]["podManagementPolicy"] == "Parallel"
            await stands(admin, namespace, **SETTLED)
            await rests(calls)
    assert await uids(admin, namespace) == pods
    told = [event["message"] for event in await admin.list_all(EVENTS, namespace)]
    assert any("data-demo-us-east-0" in message for message in told)
    assert any("spec.podManagementPolicy cannot be changed" in message for message in told)


async def replace_by_hand(admin: KubeClient, namespace: str) -> dict[str, Any]:
    """Put another StatefulSet over the same pods, as somebody might."""
    found = await stateful_set(admin, namespace)
    await admin.delete(STATEFUL_SETS, namespace, "demo-us-east", propagation="Orphan")
    await until_gone(admin, STATEFUL_SETS, namespace, "demo-us-east")
    kept = ("name", "namespace", "labels", "annotations", "ownerReferences")
    metadata = {name: found["metadata"][name] for name in kept}
    spec = {**found["spec"], "podManagementPolicy": "OrderedReady"}
    return await admin.create({**found, "metadata": metadata, "spec": spec, "status": {}})
