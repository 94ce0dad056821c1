"""What running agents get from ConfigMaps, Secrets and images: which of them start again for a change, in which order."""

from __future__ import annotations

import base64
import contextlib
import secrets
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from gossipswarm_operator.client import CONFIG_MAPS, PODS, SECRETS, KubeClient
from gossipswarm_operator.keyring import Key
from support.certificates import Certificate
from support.kube.asking import Api, ask_all
from support.kube.load import under_load
from support.kube.objects import becomes, existing
from support.kube.podlet import Podlet
from support.kube.reconciler import IMAGE, followed, swarm
from support.kube.swarm import SETTLED, addresses, change, operating, rests, says, stands, uids
from support.waiting import until

pytestmark = pytest.mark.kube

REGIONS = [{"name": "us-east", "replicas": 2}, {"name": "eu-west", "replicas": 1}]
ORDER = ["demo-us-east-1", "demo-us-east-0", "demo-eu-west-0"]


async def replaced(
    changes: list[tuple[str, Any]], before: dict[str, str], count: int = 3
) -> list[str]:
    """Wait until so many pods are others than before; their names in the order in which they were made."""

    async def are() -> list[str] | None:
        made = [pod["metadata"] for kind, pod in changes if kind == "ADDED"]
        last = max(n for n, metadata in enumerate(made) if metadata["uid"] in before.values())
        order = list(dict.fromkeys(metadata["name"] for metadata in made[last + 1 :]))
        return order if len(order) >= count else None

    order: list[str] = await until(are)
    return order


async def put(admin: KubeClient, namespace: str, body: dict[str, Any]) -> None:
    """Create an object of the user's, or replace it."""
    resource = {"ConfigMap": CONFIG_MAPS, "Secret": SECRETS}[body["kind"]]
    name = body["metadata"]["name"]
    body = {"apiVersion": "v1", **body, "metadata": {"name": name, "namespace": namespace}}
    await admin.delete(resource, namespace, name)
    await admin.create(body)


def hooks(name: str) -> dict[str, Any]:
    """Hooks by which an agent is recognised."""
    text = f"hooks:\n  post-edit:\n    - http: http://{name}.invalid/\n"
    return {"kind": "ConfigMap", "metadata": {"name": "hooks"}, "data": {"hooks.yaml": text}}


async def have_hooks(admin: KubeClient, namespace: str, name: str) -> bool:
    """Whether every agent has these."""
    found = []
    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(30)) as session:
        for agent in await addresses(admin, namespace):
            headers = {"Authorization": f"Bearer {agent.token}"}
            async with session.get(f"{agent.url}/v1/hooks", headers=headers) as answer:
                found.append(name in await answer.text())
    return len(found) == 3 and all(found)


async def test_changes_roll_out_one_agent_at_a_time(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    """An image that cannot be pulled stops the rollout at its first agent."""
    await admin.create(swarm(namespace, regions=REGIONS, hooks={"configMapName": "hooks"}))
    async with (
        followed(admin, PODS, namespace) as changes,
        operating(account, namespace) as calls,
    ):
        await says(admin, namespace, "Progressing", "ReferenceMissing", "ConfigMap hooks")
        await put(admin, namespace, hooks("first"))
        await stands(admin, namespace, **SETTLED)
        assert await have_hooks(admin, namespace, "first")

        before = await uids(admin, namespace)
        await put(admin, namespace, hooks("second"))
        await until(lambda: have_hooks(admin, namespace, "second"))
        assert await uids(admin, namespace) == before, "agents take them up while they run"

        async with under_load(admin, namespace) as load:
            await change(admin, namespace, podTemplate={"metadata": {"labels": {"team": "a"}}})
            assert await replaced(changes, before) == ORDER
            await stands(admin, namespace, **SETTLED)
        assert load.least_ready == 2

        before = await uids(admin, namespace)
        await admin.delete(CONFIG_MAPS, namespace, "hooks")
        await says(admin, namespace, "Progressing", "ReferenceMissing", "ConfigMap hooks")
        await rests(calls)
        await put(admin, namespace, hooks("second"))
        await stands(admin, namespace, **SETTLED)
        assert await uids(admin, namespace) == before, "the same content again changes nothing"

        image = f"{IMAGE.rpartition(':')[0]}:2.0.0"
        podlet.broken_images.add(image)
        await change(admin, namespace, image={"tag": "2.0.0"}, update={"timeout": "1s"})
        await says(admin, namespace, "Ready", "ImagePullBackOff", f"no image {image}")
        await says(admin, namespace, "Progressing", "UpdateTimedOut", f"no image {image}")
        found = await stands(admin, namespace, Available="True")
        assert found["status"]["ready"] == "2/3"
        await rests(calls)
        assert await replaced(changes, before, 1) == ORDER[:1]
        podlet.broken_images.clear()
        found = await stands(admin, namespace, **SETTLED)
        assert found["status"]["version"] == "2.0.0"
        assert await replaced(changes, before) == ORDER


def secret_of(certificate: Certificate) -> dict[str, Any]:
    """The Secret that a tool for certificates makes."""
    files = (certificate.file, certificate.key, certificate.authority)
    return {
        "kind": "Secret",
        "metadata": {"name": "certificate"},
        "type": "kubernetes.io/tls",
        "data": {file.name: base64.b64encode(file.read_bytes()).decode() for file in files},
    }


async def test_agents_take_renewed_certificates_without_restart(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet, tmp_path: Path
):
    async def served_by(certificate: Certificate) -> int:
        """Agents whose certificate is of its authority."""
        context = certificate.trusted()
        context.check_hostname = False
        count = 0
        async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(30)) as session:
            for pod in await admin.list_all(PODS, namespace):
                url = f"https://{pod['status']['podIP']}:7603"
                with contextlib.suppress(aiohttp.ClientConnectorCertificateError):
                    async with session.get(f"{url}/readyz", ssl=context) as answer:
                        count += answer.status == 200
        return count

    first, other = (Certificate(tmp_path / name, "demo") for name in ("first", "other"))
    await put(admin, namespace, secret_of(first))
    references = {"api": {"tls": {"secretName": "certificate"}}}
    await admin.create(swarm(namespace, replicasPerRegion=2, **references))
    async with operating(account, namespace) as calls:
        await stands(admin, namespace, **SETTLED)
        assert await served_by(first) == 2
        plain = (await addresses(admin, namespace))[0]
        async with Api() as api:
            answers = await ask_all([plain], api.info)
        assert isinstance(answers[plain.name], Exception), "not without TLS"

        # The operator cannot ask agents that still serve by the old authority.
        before = await uids(admin, namespace)
        await put(admin, namespace, secret_of(other))
        await becomes(lambda: served_by(other), 2)
        await stands(admin, namespace, **SETTLED)

        await admin.delete(SECRETS, namespace, "certificate")
        await says(admin, namespace, "Progressing", "ReferenceMissing", "Secret certificate")
        await rests(calls)
        await put(admin, namespace, secret_of(other))
        await stands(admin, namespace, Converged="True", Ready="True")
        assert await uids(admin, namespace) == before


async def test_agents_follow_the_users_own_keys(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    async def hold(*keys: Key) -> None:
        """Put these into the user's Secret, the one to seal with first, and wait until every agent has them."""
        data = {
            f"{position}-key": base64.b64encode(f"{key.material}\n".encode()).decode()
            for position, key in enumerate(keys)
        }
        body = {"kind": "Secret", "metadata": {"name": "ours"}, "data": data}
        await put(admin, namespace, body)

        async def is_held() -> bool:
            held = await ask_all(await addresses(admin, namespace), api.keyring)
            return list(held.values()) == [[key.id for key in keys]] * 2

        await until(is_held)
        await stands(admin, namespace, **SETTLED)

    old, new = (Key(base64.b64encode(secrets.token_bytes(32)).decode()) for _ in range(2))
    spec = {"replicasPerRegion": 2, "encryption": {"secretName": "ours"}}
    await admin.create(swarm(namespace, **spec))
    async with operating(account, namespace), Api() as api:
        await says(admin, namespace, "KeyringInSync", "NoKeys", "Secret ours")
        await hold(old)
        assert await admin.get(SECRETS, namespace, "demo-keyring") is None
        before = await uids(admin, namespace)
        for keys in ((old, new), (new, old), (new,)):
            await hold(*keys)
        assert await uids(admin, namespace) == before
        mine = await existing(admin, SECRETS, namespace, "ours")
        assert len(mine["metadata"]["managedFields"]) == 1, "nobody else wrote to it"
