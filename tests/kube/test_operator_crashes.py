"""The operator's program, killed by SIGKILL after every write of every plan; with real agents, which serve all the while."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_operator.client import CONFIGS, PODS, SECRETS, SWARMS, KubeClient
from gossipswarm_operator.keyring import read_ring
from support.kube.asking import Api, ask_all
from support.kube.cluster import Cluster
from support.kube.load import under_load
from support.kube.objects import existing, manifest
from support.kube.operator_crashes import (
    Operators,
    Write,
    crash_after_every_write,
    crashing_operators,
    steps,
)
from support.kube.podlet import Podlet
from support.kube.reconciler import OWNED, condition, swarm
from support.kube.swarm import SETTLED, addresses, change, is_as_wanted, stands
from support.waiting import until

pytestmark = [pytest.mark.kube, pytest.mark.slow]


@pytest.fixture
def storage_class(cluster: Cluster, namespace: str) -> Iterator[str]:
    """A class whose volumes can grow."""
    path, name = "/apis/storage.k8s.io/v1/storageclasses", namespace.replace("test", "class")
    body = {
        "metadata": {"name": name},
        "provisioner": "example.com/none",
        "allowVolumeExpansion": True,
    }
    cluster.request("POST", path, body)
    yield name
    cluster.request("DELETE", f"{path}/{name}")


@pytest.fixture
async def operators(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet, tmp_path: Path
) -> AsyncIterator[Operators]:
    async with crashing_operators(admin, account, namespace, tmp_path) as found:
        yield found


def repeated(runs: list[list[Write]]) -> list[Write]:
    """What was written though it was what its target had been told last, other than by a crash within a step."""
    last: dict[str, Write] = {}
    found = []
    for write in steps([writes for writes in runs if len(writes) == 1]):
        if last.get(write.target) == write:
            found.append(write)
        last[write.target] = write
    return found


async def is_settled(admin: KubeClient, namespace: str) -> bool:
    found = await existing(admin, SWARMS, namespace, "demo")
    return is_as_wanted(found, SETTLED)


async def ring(admin: KubeClient, namespace: str) -> tuple[str, ...]:
    secret = await existing(admin, SECRETS, namespace, "demo-keyring")
    return read_ring(secret).ids


def rings(runs: list[list[Write]]) -> list[tuple[str, ...]]:
    """What the Secret was told to hold, each time."""
    return [
        read_ring(write.body).ids
        for write in steps(runs)
        if write.target.endswith("/secrets/demo-keyring")
    ]


async def test_crashes_while_a_swarm_is_created_configured_and_deleted(
    admin: KubeClient, namespace: str, operators: Operators
):
    name = "demo-settings"

    async def is_delivered() -> bool:
        found = await existing(admin, CONFIGS, namespace, name)
        if found.get("status", {}).get("observedGeneration") != found["metadata"]["generation"]:
            return False
        return bool(condition(found, "Converged")["status"] == "True")

    async def is_removed() -> bool:
        """Its keys, too: the swarm knows it until then."""
        found = await existing(admin, SWARMS, namespace, "demo")
        return name not in (found["status"].get("configs") or {})

    async def held() -> list[Any]:
        """Value of every agent, and how often it was written."""
        async with Api() as api:
            agents = await addresses(admin, namespace)
            found = await ask_all(agents, lambda agent: api.read(agent, "app.ttl"))
        return [
            value and (getattr(value, "value", value), getattr(value, "version", None))
            for value in found.values()
        ]

    await admin.create(swarm(namespace, replicasPerRegion=2))
    runs = await crash_after_every_write(operators, lambda: is_settled(admin, namespace))
    assert repeated(runs) == []
    assert len(steps(runs)) >= len(OWNED), "a crash after each object"

    async with under_load(admin, namespace):
        spec = {"swarmRef": {"name": "demo"}, "prefix": "app", "data": {"ttl": 60, "host": "a"}}
        await admin.create(manifest(CONFIGS, namespace, name, spec=spec))
        assert await crash_after_every_write(operators, is_delivered)
        assert await held() == [(60, 1)] * 2
        changes = {"spec": {"data": {"ttl": 61, "host": None}}}
        await admin.merge(CONFIGS, namespace, name, changes)
        assert await crash_after_every_write(operators, is_delivered)
        assert await held() == [(61, 2)] * 2, "written once more, and once only"
        await admin.delete(CONFIGS, namespace, name)
        assert await crash_after_every_write(operators, is_removed)
        assert await held() == [None] * 2

    async def is_gone() -> bool:
        found = [
            await admin.get(kind, namespace, name) for kind, name in (*OWNED, (SWARMS, "demo"))
        ]
        return not any(found) and not await admin.list_all(PODS, namespace)

    await change(admin, namespace, image={"tag": "2.0.0"})
    crashing = await operators.begin(1)
    await until(lambda: crashing.status is not None)
    await admin.delete(SWARMS, namespace, "demo")
    last = await operators.begin()
    await until(is_gone)
    await operators.end()
    assert last.writes == [], "what is deleted is not made again"


async def test_crashes_while_a_swarm_is_changed(
    admin: KubeClient, namespace: str, operators: Operators, storage_class: str
):
    """Its keys, parameters, image, volumes and size."""

    async def interrupted(**spec: Any) -> list[list[Write]]:
        """Change the spec and let operators crash at every write; what each of them wrote."""
        await change(admin, namespace, **spec)
        return await crash_after_every_write(operators, lambda: is_settled(admin, namespace))

    storage = {"size": "1Gi", "storageClassName": storage_class}
    await admin.create(swarm(namespace, replicasPerRegion=2, storage=storage))
    await operators.begin()
    await stands(admin, namespace, **SETTLED)
    await operators.end()
    first = await ring(admin, namespace)
    async with under_load(admin, namespace) as load:
        runs = await interrupted(encryption={"rotation": {"generation": 1}})
        second = await ring(admin, namespace)
        assert rings(runs) == [(*first, *second), (*second, *first), second], (
            "one key, each step once"
        )
        assert repeated(runs) == []

        await admin.delete(SECRETS, namespace, "demo-keyring")
        runs = await interrupted()
        third = await ring(admin, namespace)
        assert rings(runs) == [third]
        assert len({*first, *second, *third}) == 3
        assert [len(writes) for writes in runs][:3] == [1, 2, 3], (
            "crashes before the first agent, the second and the Secret had it"
        )

        runs = await interrupted(gossip={"fanout": 5})
        assert repeated(runs) == []
        assert sum(write.target.endswith("/v1/config") for write in steps(runs)) == 1

        runs = await interrupted(
            image={"tag": "2.0.0"}, podTemplate={"metadata": {"annotations": {"team": "gossip"}}}
        )
        assert repeated(runs) == []
        assert [len(uids) for uids in load.uids.values()] == [2, 2], "each pod replaced once"
        assert load.least_ready == 1, "one after the other"

        runs = await interrupted(storage={"size": "2Gi"})
        assert repeated(runs) == []
        assert len(steps(runs)) >= 2 + 2, "claims, and the StatefulSet deleted and made again"

        runs = await interrupted(replicasPerRegion=1)
        assert any(len(writes) > 2 for writes in runs), "crashes within a drain, too"
        assert [len(uids) for uids in load.uids.values()] == [2, 2]
