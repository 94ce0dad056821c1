"""The operator when the control plane itself stops or changes: on an API server that no other test uses."""

from __future__ import annotations

import asyncio
import base64
import json
import urllib.request
from pathlib import Path
from typing import Any, Final

import pytest

from gossipswarm_operator.client import CONFIG_MAPS, SWARMS, KubeClient
from gossipswarm_operator.errors import ApiError
from support.kube.cluster import Cluster
from support.kube.injection import (
    NAME,
    SECRET,
    installed,
    is_injecting,
    webhook_settings,
)
from support.kube.objects import existing, until_gone
from support.kube.operator_crashes import crash_after_every_write, crashing_operators, steps
from support.kube.operator_program import Program, by_way_of, program
from support.kube.proxy import proxying
from support.kube.reconciler import (
    NO_AGENTS,
    OWNED,
    all_made,
    condition,
    reconciler,
    retag,
    swarm,
    tagged,
)
from support.ports import free_port
from support.waiting import until

pytestmark = pytest.mark.kube

REQUESTS: Final = 400
"""More than an operator makes while the API server restarts, and far fewer than it would in a hot loop."""


@pytest.fixture(scope="module")
def cluster(own_cluster: Cluster) -> Cluster:
    return own_cluster


async def test_watches_resume_after_an_api_server_crash(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    async with program(account, namespace, tmp_path, resync_seconds=600) as running:
        await admin.create(swarm(namespace, regions=NO_AGENTS))
        await until(lambda: all_made(admin, namespace))
        await running.rests()
        await asyncio.to_thread(cluster.restart_apiserver, kill=True)
        await retag(admin, namespace, "2.0.0")
        await until(lambda: tagged(admin, namespace, "2.0.0"))
        await admin.delete(CONFIG_MAPS, namespace, "demo-config")
        await until(lambda: all_made(admin, namespace))
        assert running.process.poll() is None
        assert await running.leads()
        assert await running.requests() < REQUESTS


async def test_changes_lost_to_compaction_are_listed_again(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    async with (
        proxying(cluster.server) as proxy,
        program(by_way_of(proxy.url, account), namespace, tmp_path, resync_seconds=1) as running,
    ):
        await admin.create(swarm(namespace, regions=NO_AGENTS))
        await until(lambda: all_made(admin, namespace))
        watched = f"/namespaces/{namespace}/gossipswarms"
        proxy.choose = lambda method, path: "cut" if path.endswith(watched) else None
        proxy.cut_watches()
        # A resync notices that the swarm is gone; only the watch can tell of its successor.
        await admin.delete(SWARMS, namespace, "demo")
        await until(lambda: _forgotten(running))
        await admin.create(swarm(namespace, regions=NO_AGENTS))
        compact(cluster)
        await asyncio.to_thread(cluster.restart_apiserver)
        proxy.choose = lambda method, path: None

        async def is_served() -> bool:
            found = await existing(admin, SWARMS, namespace, "demo")
            return bool(found.get("status", {}).get("observedGeneration") == 1)

        await until(is_served)
        await until(lambda: all_made(admin, namespace))
        assert running.process.poll() is None
        with pytest.raises(ApiError) as gone:
            async with admin.watching(SWARMS, namespace, since="1") as changes:
                await anext(changes)
        assert gone.value.status == 410, "upon which everything is told anew"


async def _forgotten(running: Program) -> bool:
    metrics = await running.metrics()
    shown = any('condition{kind="GossipSwarm",name="demo"' in name for name in metrics)
    return bool(metrics) and not shown


def compact(cluster: Cluster) -> None:
    """Have etcd forget every version but the newest."""

    def call(method: str, **body: Any) -> Any:
        request = urllib.request.Request(
            f"{cluster.etcd}/v3/kv/{method}", json.dumps(body).encode(), method="POST"
        )
        with urllib.request.urlopen(request, timeout=60) as answer:
            return json.load(answer)

    found = call("range", key=base64.b64encode(b"none").decode())
    call("compaction", revision=found["header"]["revision"], physical=True)


async def test_a_terminating_namespace_is_reported(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path
):
    await admin.create(swarm(namespace, regions=NO_AGENTS))
    cluster.stop_program("kube-controller-manager")  # it would delete the swarm at once
    try:
        cluster.request("DELETE", f"/api/v1/namespaces/{namespace}")
        async with reconciler(account) as (operator, calls):
            delays = [await operator.reconcile((namespace, "demo")) or 0 for _ in range(3)]
        found = await existing(admin, SWARMS, namespace, "demo")
        progressing = condition(found, "Progressing")
        assert (progressing["status"], progressing["reason"]) == ("False", "NamespaceTerminating")
        assert f"namespace {namespace} because it is being terminated" in progressing["message"]
        assert delays[0] < delays[1] < delays[2]
        assert sum(v == "apply" and kind != "events" for v, kind in calls.seen) <= 3 * len(OWNED)
    finally:
        cluster.start_controllers()
    await until_gone(admin, SWARMS, namespace, "demo")


async def test_the_webhook_gets_its_certificate_though_operators_crash(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    """Here because webhooks belong to the whole cluster, and the operator may change only one by name."""
    port = free_port()
    settings = webhook_settings(port)
    await admin.create(swarm(namespace, regions=NO_AGENTS))

    with installed(cluster, namespace, port):
        async with crashing_operators(admin, account, namespace, tmp_path, **settings) as operators:
            runs = await crash_after_every_write(operators, lambda: is_injecting(admin, namespace))
    targets = [(write.method, write.target.rpartition("/")[2]) for write in steps(runs)]
    assert ("PATCH", NAME) in targets
    assert ("PATCH", SECRET) in targets
