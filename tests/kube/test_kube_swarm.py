"""What the operator makes of a GossipSwarm on a real API server; no pod runs."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_operator import names
from gossipswarm_operator.client import (
    BY_KIND,
    EVENTS,
    PODS,
    SECRETS,
    STATEFUL_SETS,
    SWARMS,
    KubeClient,
)
from support.kube.cluster import Cluster, Refused
from support.kube.objects import becomes, existing, until_gone
from support.kube.reconciler import (
    NO_AGENTS,
    OWNED,
    all_made,
    condition,
    reconciler,
    settled,
    swarm,
)
from support.kube.swarm import change
from support.waiting import until

pytestmark = pytest.mark.kube


async def test_a_minimal_spec_creates_everything_once(
    admin: KubeClient, namespace: str, account: Path
):
    key = (namespace, "demo")
    await admin.create(swarm(namespace))
    async with reconciler(account) as (operator, calls):
        await settled(operator, key)
        for resource, name in OWNED:
            found = await existing(admin, resource, namespace, name)
            assert found["metadata"]["ownerReferences"][0]["kind"] == "GossipSwarm"

        async def controllers_are_done() -> bool:
            made = await existing(admin, STATEFUL_SETS, namespace, "demo-us-east")
            pods = await admin.list_all(PODS, namespace)
            return len(pods) == made["status"].get("replicas") == 3

        await until(controllers_are_done)
        await settled(operator, key, 2)
        calls.seen.clear()
        await settled(operator, key, 3)
        assert calls.writes == []
    found = await existing(admin, SWARMS, namespace, "demo")
    assert condition(found, "Ready")["reason"] == "AgentsNotReady"
    assert len(found["status"]["conditions"]) == 8


async def test_autoscalers_count_the_agents_of_one_region(
    admin: KubeClient, namespace: str, account: Path
):
    """A HorizontalPodAutoscaler multiplies the number of selected pods, and writes the result into the spec."""
    regions = [{"name": "us-east", "replicas": 1}, {"name": "us-west"}, {"name": "eu-west"}]
    await admin.create(swarm(namespace, regions=regions, replicasPerRegion=2))
    where = SWARMS.path(namespace, "demo", "scale")
    async with reconciler(account) as (operator, _):

        async def counts() -> set[int]:
            await operator.reconcile((namespace, "demo"))
            scale = await admin._call("GET", "get", SWARMS, where)
            selector = scale["status"].get("selector", "")
            selected = await admin.list_all(PODS, namespace, labels=selector)
            return {scale["spec"]["replicas"], scale["status"]["replicas"], len(selected)}

        await becomes(counts, {2})


async def test_deleted_objects_are_recreated(admin: KubeClient, namespace: str, account: Path):
    await admin.create(swarm(namespace, regions=NO_AGENTS))
    async with reconciler(account) as (operator, _):

        async def is_whole() -> bool:
            await operator.reconcile((namespace, "demo"))
            return await all_made(admin, namespace)

        await until(is_whole)
        for resource, name in OWNED:
            await admin.delete(resource, namespace, name)
        await until(is_whole)

        # The garbage collector deletes what has an owner that does not exist.
        before = set()
        for resource, name in OWNED:
            found = await existing(admin, resource, namespace, name)
            before.add(found["metadata"]["uid"])
            (owner,) = found["metadata"]["ownerReferences"]
            metadata = {"ownerReferences": [{**owner, "uid": "nobody"}]}
            await admin.merge(resource, namespace, name, {"metadata": metadata})

        async def is_new() -> bool:
            await operator.reconcile((namespace, "demo"))
            found = [await admin.get(resource, namespace, name) for resource, name in OWNED]
            uids = {body and body["metadata"]["uid"] for body in found}
            return None not in uids and not uids & before

        await until(is_new)


async def test_lost_tokens_and_broken_keys_are_replaced(
    admin: KubeClient, namespace: str, account: Path
):
    async def patched(name: str, data: dict[str, str | None]) -> dict[str, str]:
        """What a Secret holds after a change that somebody made, once the operator is done."""
        await admin.merge(SECRETS, namespace, name, {"data": data})
        await settled(operator, (namespace, "demo"), 2)
        calls.seen.clear()
        await operator.reconcile((namespace, "demo"))
        assert calls.writes == []
        found = await existing(admin, SECRETS, namespace, name)
        return dict(found["data"])

    await admin.create(swarm(namespace, regions=NO_AGENTS))
    async with reconciler(account) as (operator, calls):
        await settled(operator, (namespace, "demo"), 3)
        mine = base64.b64encode(b"of my own").decode()
        assert (await patched("demo-tokens", {"write": mine}))["write"] == mine
        tokens = await patched("demo-tokens", {"write": None})
        assert tokens.keys() == {"read", "write"}
        assert "" not in tokens.values()
        (key,) = await patched("demo-keyring", {})
        after = await patched("demo-keyring", {"primary": mine})
        assert len(after) == 1
        assert key not in after
    events = [event["message"] for event in await admin.list_all(EVENTS, namespace)]
    assert any("primary is not a key: 32 bytes in base64" in message for message in events)


def strangers(namespace: str) -> Iterator[dict[str, Any]]:
    """An object of somebody else under each name that a swarm needs."""
    labels = {"app": "database"}
    pod = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": "a", "image": "b"}]}}
    selector = {"matchLabels": labels}
    specs: dict[str, dict[str, Any]] = {
        "Service": {"spec": {"ports": [{"port": 5432}], "selector": labels}},
        "NetworkPolicy": {"spec": {"podSelector": selector}},
        "PodDisruptionBudget": {"spec": {"minAvailable": 1, "selector": selector}},
        "ConfigMap": {"data": {"agent.yaml": "theirs"}},
        "Secret": {"data": {"password": base64.b64encode(b"theirs").decode()}},
        "StatefulSet": {
            "spec": {"replicas": 0, "serviceName": "x", "selector": selector, "template": pod}
        },
    }
    for resource, name in OWNED:
        yield {
            "apiVersion": resource.api_version,
            "kind": resource.kind,
            "metadata": {
                "name": name,
                "namespace": namespace,
                "labels": labels,
                "annotations": {"meta.helm.sh/release-name": "database"},
            },
            **specs.get(resource.kind, {}),
        }


async def test_objects_of_somebody_else_are_named_and_left_alone(
    admin: KubeClient, namespace: str, account: Path
):
    key = (namespace, "demo")
    theirs = [await admin.create(body) for body in strangers(namespace)]
    await admin.create(swarm(namespace, regions=NO_AGENTS))
    async with reconciler(account) as (operator, calls):
        await settled(operator, key, 2)
        found = await existing(admin, SWARMS, namespace, "demo")
        assert condition(found, "Ready")["reason"] == "NotCreated"
        progressing = condition(found, "Progressing")
        assert (progressing["status"], progressing["reason"]) == ("False", "NameTaken")
        events = "".join(event["message"] for event in await admin.list_all(EVENTS, namespace))
        for resource, name in OWNED:
            said = f"{resource.kind} {name}: it belongs to Helm release database, and is left alone"
            assert said in progressing["message"]
            assert said in events
        calls.seen.clear()
        assert (await operator.reconcile(key) or 0) >= 2
        assert set(calls.writes) <= {("apply", "events")}
        for before in theirs:
            resource, name = BY_KIND[before["kind"]], before["metadata"]["name"]
            after = await existing(admin, resource, namespace, name)
            for part in ("spec", "data"):
                assert after.get(part) == before.get(part)
            assert after["metadata"]["labels"] == before["metadata"]["labels"]
            await admin.delete(resource, namespace, name)

        async def is_whole() -> bool:
            await operator.reconcile(key)
            found = [await admin.get(resource, namespace, name) for resource, name in OWNED]
            return all(body and names.controller_of(body) for body in found)

        await until(is_whole)


async def test_names_may_have_47_characters_together(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path
):
    name, region = "s" * 24, "r" * 23
    body = swarm(namespace, regions=[{"name": region, "replicas": 1}])
    body["metadata"]["name"] = name
    await admin.create(body)
    async with reconciler(account) as (operator, _):
        await settled(operator, (namespace, name), 3)
    await until(lambda: admin.get(PODS, namespace, f"{name}-{region}-0"))
    body["spec"]["regions"][0]["name"] += "r"
    with pytest.raises(Refused, match="may have 47 characters together"):
        cluster.request("POST", f"{SWARMS.path(namespace)}?dryRun=All", body)


async def test_volumes_left_by_a_former_swarm_do_not_shrink(
    admin: KubeClient, namespace: str, account: Path
):
    async def says(reason: str) -> str:
        await settled(operator, key, 3)
        found = await existing(admin, SWARMS, namespace, "demo")
        progressing = condition(found, "Progressing")
        assert (progressing["status"], progressing["reason"]) == ("False", reason)
        return str(progressing["message"])

    key = (namespace, "demo")
    await admin.create(swarm(namespace, regions=NO_AGENTS, storage={"size": "2Gi"}))
    async with reconciler(account) as (operator, calls):
        await says("UpToDate")
        before = await admin.get(STATEFUL_SETS, namespace, "demo-us-east")
        await admin.delete(SWARMS, namespace, "demo", propagation="Orphan")
        await until_gone(admin, SWARMS, namespace, "demo")
        await admin.create(swarm(namespace, regions=NO_AGENTS, storage={"size": "1Gi"}))
        assert "they have 2Gi and cannot become 1Gi" in await says("StorageImmutable")
        calls.seen.clear()
        assert (await operator.reconcile(key) or 0) >= 2
        assert calls.writes == []
        await change(admin, namespace, storage={"size": "2Gi"})
        await says("UpToDate")
        after = await admin.get(STATEFUL_SETS, namespace, "demo-us-east")
        assert before and after
        assert after["metadata"]["uid"] == before["metadata"]["uid"]
