"""The sidecar webhook beside a real API server, as the operator runs it and the chart installs it."""

from __future__ import annotations

import contextlib
import os
from collections.abc import AsyncIterator, Iterator
from datetime import datetime
from pathlib import Path
from typing import Any, Final

import yaml

from gossipswarm_operator.client import (
    EVENTS,
    PODS,
    SECRETS,
    WEBHOOKS,
    KubeClient,
    load_configuration,
)
from gossipswarm_operator.events import Events, utc_now
from gossipswarm_operator.injection.served import Serving, renew_certificate
from gossipswarm_operator.injection.server import Injector, WebhookServer
from gossipswarm_operator.injection.uninjected import Uninjected
from gossipswarm_operator.metrics import Metrics
from gossipswarm_operator.settings import Settings
from support import ROOT
from support.kube.cluster import Cluster
from support.kube.objects import until_gone
from support.kube.reconciler import IMAGE, RULES
from support.waiting import until

HOST: Final = "127.0.0.1"
NAME: Final = f"gossipswarm-operator-{os.getpid()}"
"""Of the webhook's configuration, which belongs to all namespaces: each test process has its own."""
SECRET: Final = "gossipswarm-operator-webhook"
CHART: Final = ROOT / "tests" / "golden" / "chart" / "default.yaml"


def configuration(namespace: str, port: int) -> dict[str, Any]:
    """The chart's webhook, of one namespace and at a port of this machine."""
    documents = yaml.safe_load_all(CHART.read_text("utf-8"))
    (found,) = [each for each in documents if each and each["kind"] == WEBHOOKS.kind]
    found["metadata"]["name"] = NAME
    only = {"key": "kubernetes.io/metadata.name", "operator": "In", "values": [namespace]}
    for hook in found["webhooks"]:
        hook["clientConfig"] = {"url": f"https://{HOST}:{port}"}
        hook["namespaceSelector"]["matchExpressions"].append(only)
    return found


@contextlib.contextmanager
def installed(cluster: Cluster, namespace: str, port: int) -> Iterator[None]:
    """The webhook's configuration, which the operator's account of the namespace may change."""
    body = configuration(namespace, port)
    account = {"kind": "ServiceAccount", "name": "operator", "namespace": namespace}
    (rule,) = yaml.safe_load(RULES.read_text("utf-8"))["webhook"]
    rbac, role = "rbac.authorization.k8s.io", {"metadata": {"name": f"webhook-{namespace}"}}
    reference = {"apiGroup": rbac, "kind": "ClusterRole", "name": f"webhook-{namespace}"}
    objects = {
        f"/apis/{rbac}/v1/clusterroles": {**role, "rules": [{**rule, "resourceNames": [NAME]}]},
        f"/apis/{rbac}/v1/clusterrolebindings": {
            **role,
            "roleRef": reference,
            "subjects": [account],
        },
        WEBHOOKS.path(""): body,
        SECRETS.path(namespace): {"metadata": {"name": SECRET}},
    }
    for path, made in objects.items():
        cluster.request("POST", path, made)
    try:
        yield
    finally:
        for path, made in objects.items():
            cluster.request("DELETE", f"{path}/{made['metadata']['name']}")


def webhook_settings(port: int) -> dict[str, Any]:
    """Settings of an operator that serves the installed webhook."""
    return {
        "webhook_port": port,
        "webhook_host": HOST,
        "webhook_secret": SECRET,
        "webhook_configuration": NAME,
    }


class Webhook:
    """One replica, whose leader's and follower's steps are taken by the test."""

    def __init__(self, kube: KubeClient, namespace: str, port: int) -> None:
        self.metrics = Metrics()
        injector = Injector(kube, IMAGE)
        self._kube = kube
        self._settings = Settings(
            agent_image=IMAGE, namespace=namespace, pod="operator", **webhook_settings(port)
        )
        self.server = WebhookServer(injector, self.metrics)
        self.serving = Serving(kube, self.server, self.metrics, self._settings)
        self.uninjected = Uninjected(kube, Events(kube), self.metrics, injector)

    async def rotate(self, now: datetime | None = None) -> None:
        """What the leader does every ten seconds."""
        await renew_certificate(self._kube, self._settings, now or utc_now())


@contextlib.asynccontextmanager
async def webhook(account: Path, namespace: str, port: int) -> AsyncIterator[Webhook]:
    """A replica that serves, trusted by the API server."""
    async with KubeClient(await load_configuration(str(account))) as kube:
        found = Webhook(kube, namespace, port)
        await until(lambda: _may(found))
        await found.serving.look()
        assert found.serving.ready
        try:
            yield found
        finally:
            await found.server.close()


async def _may(found: Webhook) -> bool:
    """Take the leader's first step, once its rights have come to count."""
    try:
        await found.rotate()
    except Exception as error:
        if getattr(error, "status", 0) == 403:
            return False
        raise
    return True


def pod(namespace: str, name: str = "web", annotations: dict[str, str] | None = None, **spec: Any):
    """A pod that asks for a sidecar of the swarm ``demo``, and that every namespace admits."""
    locked = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}
    return {
        "apiVersion": "v1",
        "kind": "Pod",
        "metadata": {
            "name": name,
            "namespace": namespace,
            "labels": {"gossipswarm.io/inject": "demo"},
            "annotations": {f"gossipswarm.io/{k}": v for k, v in (annotations or {}).items()},
        },
        "spec": {
            "securityContext": {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}},
            "containers": [{"name": "web", "image": "web:1", "securityContext": locked}],
            **spec,
        },
    }


def sidecar_of(found: dict[str, Any] | None) -> dict[str, Any] | None:
    """The sidecar of a pod as the API server has it."""
    assert found is not None
    containers = found["spec"].get("initContainers") or []
    return next((each for each in containers if each["name"] == "gossipswarm"), None)


async def is_injecting(admin: KubeClient, namespace: str) -> bool:
    """Whether a new pod gets its sidecar: the API server hears of a webhook a moment after it is there."""
    made = await admin.create(pod(namespace, "probe"))
    await admin.delete(PODS, namespace, "probe")
    await until_gone(admin, PODS, namespace, "probe")
    return sidecar_of(made) is not None


async def event_of(admin: KubeClient, namespace: str, name: str) -> dict[str, Any]:
    """The one warning about a pod."""

    async def told() -> list[dict[str, Any]]:
        fields = f"involvedObject.kind=Pod,involvedObject.name={name},type=Warning"
        events = await admin.list_all(EVENTS, namespace, fields=fields)
        return [each for each in events if each["source"]["component"] == "gossipswarm-operator"]

    (event,) = await until(told)
    return event
