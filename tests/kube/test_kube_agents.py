"""The operator with running agents: what they take while they run, and what it notices of them."""

from __future__ import annotations

import asyncio
import contextlib
import itertools
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Final

import pytest

from gossipswarm_client import ApiError as ApiRefused
from gossipswarm_client import GossipSwarmError
from gossipswarm_operator.agents import Agent
from gossipswarm_operator.client import SECRETS, SWARMS, KubeClient
from support.kube.asking import Api, ask_all
from support.kube.objects import existing
from support.kube.podlet import Podlet
from support.kube.reconciler import condition, swarm
from support.kube.swarm import (
    SETTLED,
    addresses,
    all_hold,
    change,
    operating,
    rests,
    says,
    stands,
    uids,
)
from support.waiting import until

pytestmark = pytest.mark.kube

PAUSE_SECONDS: Final = 0.02
"""Between two writes at an agent: agents that have no time left for each other do hear of writes too late."""


@contextlib.asynccontextmanager
async def written_to(api: Api, agents: list[Agent]) -> AsyncIterator[None]:
    """Write at every agent all the time, untraced, so that hardly a look finds them equal."""

    async def write(agent: Agent) -> None:
        for number in itertools.count():
            await api.put(agent, f"busy.{agent.name}", number)
            await asyncio.sleep(PAUSE_SECONDS)

    async with asyncio.TaskGroup() as group:
        writers = [group.create_task(write(agent)) for agent in agents]
        yield
        for writer in writers:
            writer.cancel()


async def test_agents_take_settings_keys_and_tokens_without_restart(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    await admin.create(swarm(namespace))
    async with operating(account, namespace) as calls, Api() as api:
        found = await stands(admin, namespace, **SETTLED, Available="True", Partitioned="False")
        assert found["status"]["ready"] == found["status"]["convergedAgents"] == "3/3"
        first = found["status"]["keyring"]["primary"]
        await rests(calls)
        pods, agents = await uids(admin, namespace), await addresses(admin, namespace)

        await change(admin, namespace, gossip={"fanout": 5})

        async def are_tuned() -> bool:
            configs = (await ask_all(agents, api.config)).values()
            return all(getattr(found, "settings", {}).get("fanout") == 5 for found in configs)

        await until(are_tuned)

        await change(admin, namespace, encryption={"rotation": {"generation": 1}})

        async def have_new_key() -> bool:
            rings = (await ask_all(agents, api.keyring)).values()
            return all(isinstance(r, list) and len(r) == 1 and r[0] != first for r in rings)

        await until(have_new_key)
        found = await stands(admin, namespace, **SETTLED)
        keyring = found["status"]["keyring"]
        assert (keyring["step"], keyring["generation"]) == ("Idle", 1)
        assert await api.keyring(agents[0]) == keyring["ids"] == [keyring["primary"]]

        await api.put(agents[0], "kept", "by everybody")
        await admin.delete(SECRETS, namespace, "demo-tokens")

        async def take_new_tokens_only() -> bool:
            if await admin.get(SECRETS, namespace, "demo-tokens") is None:
                return False
            refused = (await ask_all(agents, api.info)).values()
            allowed = (await ask_all(await addresses(admin, namespace), api.info)).values()
            return all(isinstance(answer, ApiRefused) for answer in refused) and not any(
                isinstance(answer, GossipSwarmError) for answer in allowed
            )

        await until(take_new_tokens_only)
        await stands(admin, namespace, **SETTLED)
        assert await all_hold(admin, api, namespace, "kept", "by everybody")

        await change(admin, namespace, reconciliation="Paused", replicasPerRegion=4)
        await says(admin, namespace, "Paused", "True")
        await says(admin, namespace, "Progressing", "Paused")
        assert await uids(admin, namespace) == pods


async def test_a_swarm_stays_converged_under_writes(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    await admin.create(swarm(namespace))
    async with operating(account, namespace) as calls, Api(seconds=30.0) as api:
        before = condition(await stands(admin, namespace, **SETTLED), "Converged")
        async with written_to(api, await addresses(admin, namespace)):
            calls.seen.clear()

            async def looked_often() -> bool:
                found = await existing(admin, SWARMS, namespace, "demo")
                now = condition(found, "Converged")
                assert now["lastTransitionTime"] == before["lastTransitionTime"], now
                return calls.seen.count(("get", "gossipswarms")) > 12

            await until(looked_often)
