"""The webhook that gives pods a sidecar, on a real API server. Pods are created whatever happens to it, unless they mind."""

from __future__ import annotations

import asyncio
import base64
import datetime as dt
import itertools
import json
import ssl
from pathlib import Path
from typing import Any

import pytest
from yarl import URL

from gossipswarm_operator.client import (
    NAMESPACES,
    PODS,
    SECRETS,
    WEBHOOKS,
    KubeClient,
    data_of,
)
from gossipswarm_operator.errors import ApiError
from gossipswarm_operator.events import utc_now
from gossipswarm_operator.narrowing import Parts, part_of
from support.kube.asking import Api
from support.kube.cluster import Cluster
from support.kube.injection import (
    HOST,
    NAME,
    SECRET,
    configuration,
    event_of,
    installed,
    is_injecting,
    pod,
    sidecar_of,
    webhook,
    webhook_settings,
)
from support.kube.operator_program import program
from support.kube.podlet import Podlet
from support.kube.reconciler import swarm
from support.kube.swarm import SETTLED, addresses, operating, stands
from support.ports import free_port
from support.waiting import until

pytestmark = pytest.mark.kube


@pytest.fixture
def port(cluster: Cluster, namespace: str, account: Path):
    """Where the webhook has to listen by its configuration."""
    found = free_port()
    with installed(cluster, namespace, found):
        yield found


def mounts(container) -> dict[str, str]:
    """Names of volumes by path."""
    return {mount["mountPath"]: mount["name"] for mount in container["volumeMounts"]}


async def test_a_sidecar_keeps_the_file_of_its_application_up_to_date(
    admin: KubeClient, namespace: str, account: Path, port: int, podlet: Podlet
):
    await admin.create(swarm(namespace, replicasPerRegion=1))
    parts = Parts()
    async with (
        operating(account, namespace, parts=parts),
        webhook(account, namespace, port),
        Api() as api,
    ):
        await until(lambda: is_injecting(admin, namespace))
        await stands(admin, namespace, **SETTLED)
        (agent,) = await addresses(admin, namespace)
        await api.put(agent, "app.config", {"colour": "green"})

        made = await admin.create(
            pod(namespace, annotations={"project": "app.config=/config/app.json"})
        )
        assert sidecar_of(made) is not None
        assert "/config" in mounts(made["spec"]["containers"][0])
        token = "/var/run/secrets/kubernetes.io/serviceaccount"
        assert token in mounts(made["spec"]["containers"][0])
        assert mounts(sidecar_of(made))[token] == "gossipswarm-no-account"
        parts.seen(made, gone=False)

        async def started() -> bool:
            found = await admin.get(PODS, namespace, "web")
            statuses = (found or {}).get("status", {}).get("initContainerStatuses", [])
            return any(each["ready"] for each in statuses)

        await until(started)
        file = podlet.pod("web").file("/config/app.json")
        assert json.loads(file.read_text("utf-8")) == {"colour": "green"}, "there at the start"
        assert file.stat().st_mode & 0o004, "the application runs as somebody else"

        await api.put(agent, "app.config", {"colour": "blue"})
        await until(lambda: json.loads(file.read_text("utf-8")) == {"colour": "blue"})


async def test_pods_and_jobs_get_a_sidecar_unless_they_opt_out(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, port: int
):
    restricted = {"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "restricted"}}}
    await admin.merge(NAMESPACES, "", namespace, restricted)
    await admin.create(swarm(namespace, api={"tls": {"secretName": "agents-tls"}}))
    async with webhook(account, namespace, port):
        await until(lambda: is_injecting(admin, namespace))
        asked = {"project": "app=/config/app.json", "access": "write"}
        sidecar = sidecar_of(await admin.create(pod(namespace, "everything", asked)))
        assert sidecar is not None
        assert sidecar["restartPolicy"] == "Always"
        out = pod(namespace, "out")
        out["metadata"]["labels"]["gossipswarm.io/inject"] = "false"
        assert sidecar_of(await admin.create(out)) is None

        template = pod(namespace, restartPolicy="Never")
        job = {
            "metadata": {"name": "migrate"},
            "spec": {
                "template": {
                    "metadata": {"labels": template["metadata"]["labels"]},
                    "spec": template["spec"],
                }
            },
        }
        jobs = f"/apis/batch/v1/namespaces/{namespace}/jobs"
        cluster.request("POST", jobs, job)
        labels = "batch.kubernetes.io/job-name=migrate"
        (made,) = await until(lambda: admin.list_all(PODS, namespace, labels=labels))
        assert sidecar_of(made) is not None
        # As a kubelet does when the application has ended: it ends the sidecar, which does not count.
        done = {"status": {"phase": "Succeeded"}}
        await admin.merge(PODS, namespace, made["metadata"]["name"], done, subresource="status")

        def is_complete() -> bool:
            status = cluster.request("GET", f"{jobs}/migrate")["status"]
            return any(each["type"] == "Complete" for each in status.get("conditions", ()))

        await until(is_complete)


async def test_pods_with_invalid_requests_are_created_with_a_warning(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, port: int
):
    await admin.create(swarm(namespace))
    async with webhook(account, namespace, port) as found:
        await until(lambda: is_injecting(admin, namespace))
        for label, path, reason, words in [
            ("demo", "/etc/app.json", "BadAnnotation", "gossipswarm.io/project"),
            ("dmeo", "/config/app.json", "NoSuchSwarm", "there is no GossipSwarm dmeo"),
            ("demo.elsewhere", "/config/app.json", "OtherNamespace", "run the pod in elsewhere"),
        ]:
            name = reason.lower()
            asked = pod(namespace, name, {"project": f"app={path}"})
            asked["metadata"]["labels"]["gossipswarm.io/inject"] = label
            text = json.dumps(asked)
            shown = await asyncio.to_thread(cluster.kubectl, "create", "-f", "-", stdin=text)
            assert f"pod/{name} created" in shown.stdout
            assert "Warning: no sidecar: " in shown.stderr
            assert words in shown.stderr
            assert await found.uninjected.reconcile((namespace, name)) is not None
            event = await event_of(admin, namespace, name)
            assert event["reason"] == reason
            assert words in event["message"]
            metric = f'uninjected_pods{{namespace="{namespace}",reason="{reason}"}} 1.0'
            assert metric in found.metrics.text().decode()
            await admin.delete(PODS, namespace, name)
            assert await found.uninjected.reconcile((namespace, name)) is None
            assert metric not in found.metrics.text().decode()


async def test_pods_that_require_their_sidecar_are_not_created_without(
    admin: KubeClient, namespace: str, account: Path, port: int
):
    def requiring(name: str) -> dict[str, Any]:
        asked = pod(namespace, name)
        asked["metadata"]["labels"]["gossipswarm.io/sidecar"] = "required"
        return asked

    async def refusal(name: str) -> str:
        """Why the pod is not made; nothing if it is."""
        try:
            await admin.create(requiring(name))
        except ApiError as error:
            return error.message
        return ""

    async with webhook(account, namespace, port):
        numbers = itertools.count()
        await until(lambda: refusal(f"probe-{next(numbers)}"))
        assert "there is no GossipSwarm demo" in await refusal("early")
        await admin.create(swarm(namespace))
        assert sidecar_of(await admin.create(requiring("web"))) is not None
    assert "failed calling webhook" in await refusal("late")
    assert sidecar_of(await admin.create(pod(namespace, "other"))) is None


async def test_certificates_are_rotated_without_missing_a_pod(
    admin: KubeClient, namespace: str, account: Path, port: int
):
    await admin.create(swarm(namespace))
    async with webhook(account, namespace, port) as found:
        # From now on the first certificate is two months old, and due.
        await admin.merge(SECRETS, namespace, SECRET, {"data": None})
        await found.rotate(utc_now() - dt.timedelta(days=61))
        await found.serving.look()
        await until(lambda: is_injecting(admin, namespace))
        first = await asyncio.to_thread(ssl.get_server_certificate, (HOST, port))
        made, done = [], asyncio.Event()

        async def keep_making() -> None:
            for number in itertools.count():
                made.append(await admin.create(pod(namespace, f"web-{number}")))
                if done.is_set():
                    return

        making = asyncio.create_task(keep_making())

        await found.rotate()
        await found.serving.look()
        served = await asyncio.to_thread(ssl.get_server_certificate, (HOST, port))
        assert served != first
        count = len(made)
        await until(lambda: len(made) > count + 10)
        done.set()
        await making
        assert [each["metadata"]["name"] for each in made if sidecar_of(each) is None] == []

        # What was lost or changed by others is restored.
        await admin.merge(SECRETS, namespace, SECRET, {"data": None})
        await found.rotate()
        held = data_of(await admin.get(SECRETS, namespace, SECRET))
        assert held.keys() == {"ca.crt", "ca.key", "tls.crt", "tls.key"}
        await admin.merge(WEBHOOKS, "", NAME, configuration(namespace, port))  # without caBundle
        await found.rotate()
        hooks = (await admin.get(WEBHOOKS, "", NAME) or {})["webhooks"]
        trusted = base64.b64encode(held["ca.crt"]).decode()
        assert {hook["clientConfig"]["caBundle"] for hook in hooks} == {trusted}


async def test_the_standby_serves_and_the_leader_reports_missed_pods(
    admin: KubeClient, namespace: str, account: Path, port: int, tmp_path: Path
):
    await admin.create(swarm(namespace))
    ports = (port, free_port())

    async def trusted() -> list[dict[str, Any]] | None:
        found = (await admin.get(WEBHOOKS, "", NAME) or {})["webhooks"]
        return found if all("caBundle" in hook["clientConfig"] for hook in found) else None

    async def asked_at(where: int) -> None:
        hooks = await until(trusted)
        for client in (hook["clientConfig"] for hook in hooks):
            client["url"] = str(URL(client["url"]).with_port(where))
        await admin.merge(WEBHOOKS, "", NAME, {"webhooks": hooks})

    async with (
        program(account, namespace, tmp_path, "first", **webhook_settings(ports[0])) as first,
        program(account, namespace, tmp_path, "second", **webhook_settings(ports[1])) as second,
    ):

        async def are_ready() -> bool:
            statuses = [(await each.get("/readyz"))[0] for each in (first, second)]
            return statuses == [200, 200] and (await first.leads() or await second.leads())

        await until(are_ready)
        leader, standby = (first, second) if await first.leads() else (second, first)
        await asked_at(ports[0] if standby is first else ports[1])
        injected = 'reviewed_pods_total{outcome="injected"}'

        async def answered() -> bool:
            await until(lambda: is_injecting(admin, namespace))
            return injected in (await standby.get("/metrics"))[1]

        await until(answered)
        part = part_of(await admin.create(pod(namespace, "narrow", {"prefixes": "app"})))
        assert part is not None

        async def has_its_token() -> bool:
            return part.name in data_of(await admin.get(SECRETS, namespace, "demo-tokens"))

        await until(has_its_token)
        await asked_at(free_port())

        async def made_without():
            name = f"lonely-{next(numbers)}"
            return name if sidecar_of(await admin.create(pod(namespace, name))) is None else None

        numbers = itertools.count()
        lonely = await until(made_without)
        event = await event_of(admin, namespace, lonely)
        assert event["reason"] == "NotInjected"
        assert "make the pod anew" in event["message"]
        wanted = f'uninjected_pods{{namespace="{namespace}",reason="NotInjected"}} 1.0'

        async def counted() -> bool:
            return wanted in (await leader.get("/metrics"))[1]

        await until(counted)
        assert await standby.terminated() == await leader.terminated() == 0
