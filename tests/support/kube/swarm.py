"""The operator at work on a real API server, with real agents in pods: what its tests do and wait for."""

from __future__ import annotations

import asyncio
import base64
import contextlib
from collections.abc import AsyncIterator, Callable, Mapping
from pathlib import Path
from typing import Any

import msgspec

from gossipswarm_operator.agents import Agent, at
from gossipswarm_operator.client import PODS, SECRETS, STATEFUL_SETS, SWARMS, KubeClient, Object
from gossipswarm_operator.pods import read_pod
from gossipswarm_operator.queue import Queue
from support.kube.asking import Api, ask_all
from support.kube.objects import existing
from support.kube.reconciler import Calls, condition, reconciler
from support.waiting import until

SETTLED = {"Ready": "True", "Converged": "True", "Progressing": "False", "KeyringInSync": "True"}


@contextlib.asynccontextmanager
async def operating(account: Path, namespace: str, **options: Any) -> AsyncIterator[Calls]:
    """The reconcile in its queue, as in the program, but without watches."""
    settings = {"resync_seconds": 0.5, "progress_seconds": 0.25, **options}
    async with reconciler(account, **settings) as (found, calls):

        async def look(key: tuple[str, str]) -> float:
            return await found.reconcile(key) or settings["resync_seconds"]

        queue = Queue("GossipSwarm", look)
        queue.add((namespace, "demo"))
        task = asyncio.create_task(queue.run())
        try:
            yield calls
        finally:
            task.cancel()
            await asyncio.wait({task})


async def stands(admin: KubeClient, namespace: str, **wanted: str) -> Any:
    """Wait until the conditions are as wanted of the present generation; the object then."""

    async def holds() -> Any:
        found = await existing(admin, SWARMS, namespace, "demo")
        return is_as_wanted(found, wanted) and found

    return await until(holds)


def is_as_wanted(found: Object, wanted: Mapping[str, str]) -> bool:
    """Whether a swarm's conditions are so, and of its present generation."""
    status = found.get("status") or {}
    if status.get("observedGeneration") != found["metadata"]["generation"]:
        return False
    said = {c["type"]: c["status"] for c in status["conditions"]}
    return all(said[kind] == value for kind, value in wanted.items())


async def says(
    admin: KubeClient, namespace: str, kind: str, *words: str, look: Callable[[], Any] | None = None
) -> None:
    """Wait until status, reason and message of a condition have all of these words; ``look`` reconciles before each try."""
    text = ""

    async def holds() -> bool:
        nonlocal text
        if look is not None:
            await look()
        found = await existing(admin, SWARMS, namespace, "demo")
        if "status" in found:
            said = condition(found, kind)
            text = f"{said['status']} {said['reason']} {said['message']}"
        return all(word in text for word in words)

    try:
        await until(holds)
    except AssertionError:
        raise AssertionError(f"{kind} does not say {words}, but {text!r}") from None


async def rests(calls: Calls, looks: int = 4) -> None:
    """Wait until the operator has looked at the swarm so many times in a row and found nothing to write."""
    calls.seen.clear()
    await until(lambda: calls.idle_looks >= looks)


async def looked(calls: Calls, looks: int = 4) -> None:
    """Wait until the operator has looked at the swarm so many times more."""
    calls.seen.clear()
    await until(lambda: calls.seen.count(("list", STATEFUL_SETS.plural)) >= looks)


def address(pod: Object, token: str) -> Agent:
    """Where the agent of a pod is asked, by the port that is there unless TLS is required."""
    found = read_pod(pod)
    assert found is not None
    return at(msgspec.structs.replace(found, speaks_tls=False), token)


async def addresses(admin: KubeClient, namespace: str) -> list[Agent]:
    """The agents of all pods that have an address and are not about to go, by name."""
    secret = await existing(admin, SECRETS, namespace, "demo-tokens")
    token = base64.b64decode(secret["data"]["write"]).decode()
    pods = await admin.list_all(PODS, namespace)
    staying = [pod for pod in pods if "deletionTimestamp" not in pod["metadata"]]
    return [address(pod, token) for pod in staying if pod.get("status", {}).get("podIP")]


async def change(admin: KubeClient, namespace: str, **spec: Any) -> None:
    """Change the spec of the swarm."""
    await admin.merge(SWARMS, namespace, "demo", {"spec": spec})


async def uids(admin: KubeClient, namespace: str) -> dict[str, str]:
    """Of every pod; one that was replaced has another."""
    found = await admin.list_all(PODS, namespace)
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in found}


async def all_hold(admin: KubeClient, api: Api, namespace: str, key: str, value: Any) -> bool:
    """Whether every agent has this value."""
    found = await ask_all(await addresses(admin, namespace), lambda agent: api.read(agent, key))
    return all(getattr(read, "value", None) == value for read in found.values())
