"""CRDs that are replaced while objects of theirs exist and the operator works."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from gossipswarm_operator.client import CONFIGS, EVENTS, SWARMS, KubeClient
from support.kube.cluster import CRDS, Cluster, KubeError
from support.kube.objects import existing, manifest
from support.kube.reconciler import OWNED, reconciler, settled, swarm
from support.waiting import until

pytestmark = pytest.mark.kube

NEWER_SPEC = ("pdb", "networkPolicy", "reconciliation")
"""Fields of GossipSwarm's spec that the older CRD does not have; all of them have defaults."""
NEWER_COLUMNS = ("Partition", "Version")


@pytest.fixture(scope="module")
def cluster(own_cluster: Cluster) -> Cluster:
    """Not the shared one: CRDs belong to all namespaces."""
    return own_cluster


@pytest.fixture
def older(tmp_path: Path) -> Path:
    """A directory with the CRDs as they were before the fields that later versions added."""
    for file in CRDS.glob("*.yaml"):
        document = yaml.safe_load(file.read_text("utf-8"))
        version = document["spec"]["versions"][0]
        properties = version["schema"]["openAPIV3Schema"]["properties"]
        if document["spec"]["names"]["kind"] == "GossipSwarm":
            for name in NEWER_SPEC:
                del properties["spec"]["properties"][name]
            del properties["status"]["properties"]["settingsVersion"]
            columns = version["additionalPrinterColumns"]
            columns[:] = [column for column in columns if column["name"] not in NEWER_COLUMNS]
        if document["spec"]["names"]["kind"] == "SwarmConfig":
            del properties["spec"]["properties"]["conflictPolicy"]
        (tmp_path / file.name).write_text(yaml.safe_dump(document), "utf-8")
    return tmp_path


async def install(cluster: Cluster, admin: KubeClient, namespace: str, directory: Path) -> None:
    """Replace the CRDs as the guide says, and wait until the API server judges by them."""
    cluster.kubectl("apply", "--server-side", "--force-conflicts", f"--filename={directory}")
    probe = swarm(namespace, replicasPerRegion=0)
    probe["metadata"]["name"] = "probe"

    async def is_served() -> bool:
        await admin.delete(SWARMS, namespace, "probe")
        found = await admin.create(probe)
        return ("pdb" in found["spec"]) == (directory == CRDS)

    await until(is_served)
    await admin.delete(SWARMS, namespace, "probe")


def columns(cluster: Cluster, namespace: str) -> set[str]:
    shown = cluster.kubectl("get", "gossipswarms", "--namespace", namespace).stdout
    return set(shown.splitlines()[0].split())


async def owned(admin: KubeClient, namespace: str) -> list[Any]:
    """What the swarm consists of, without what others than the operator set."""
    found = [await admin.get(resource, namespace, name) for resource, name in OWNED]
    assert all(body is not None for body in found)
    return [[body["metadata"]["uid"], body.get("spec"), body.get("data")] for body in found if body]


async def test_swarms_survive_a_rollback_and_an_upgrade_of_the_crds(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, older: Path
):
    wanted = swarm(namespace, replicasPerRegion=0, pdb={"mode": "Enabled", "maxUnavailable": 2})
    await admin.create(wanted)
    key = (namespace, "demo")
    async with reconciler(account) as (operator, calls):
        await settled(operator, key, 3)
        await install(cluster, admin, namespace, older)
        assert {"PARTITION", "VERSION"}.isdisjoint(columns(cluster, namespace))
        # Whoever applies the manifest again is told what is dropped, before anything is stored.
        with pytest.raises(KubeError, match=r'unknown field "spec.pdb"'):
            cluster.kubectl("apply", "--filename=-", stdin=yaml.safe_dump(wanted))
        # The operator reports what it could not store, and goes on.
        await settled(operator, key, 3)
        (event,) = [
            each
            for each in await admin.list_all(EVENTS, namespace)
            if each["reason"] == "CRDOutdated"
        ]
        assert "status.settingsVersion" in event["message"]
        calls.seen.clear()
        await settled(operator, key, 2)
        assert {verb for verb, kind in calls.writes if kind != "events"} <= {"patch"}
        before = await owned(admin, namespace)
        spec = {"swarmRef": {"name": "demo"}, "prefix": "app", "data": {"ttl": 60}}
        await admin.create(manifest(CONFIGS, namespace, "settings", spec=spec))

        await install(cluster, admin, namespace, CRDS)
        assert {"PARTITION", "VERSION"} <= columns(cluster, namespace)
        config = await existing(admin, CONFIGS, namespace, "settings")
        assert config["spec"]["conflictPolicy"] == "Override"
        await settled(operator, key, 2)
        assert await owned(admin, namespace) == before
        calls.seen.clear()
        await settled(operator, key, 2)
        assert calls.writes == []
    found = await existing(admin, SWARMS, namespace, "demo")
    assert found["spec"]["pdb"] == {"mode": "Enabled", "maxUnavailable": 1}, "2 was dropped"
    assert found["spec"]["networkPolicy"] == {"mode": "Enabled"}
    assert found["spec"]["reconciliation"] == "Active"
    assert found["status"]["settingsVersion"] == 0
    assert found["status"]["observedGeneration"] == found["metadata"]["generation"]
    await admin.merge(SWARMS, namespace, "demo", {"spec": {"pdb": {"maxUnavailable": 2}}})
    with pytest.raises(Exception, match="maxUnavailable"):
        await admin.merge(SWARMS, namespace, "demo", {"spec": {"pdb": {"maxUnavailable": -1}}})
