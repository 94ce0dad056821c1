"""Regions that come, go, shrink and are cut off, with running agents: no write is lost."""

from __future__ import annotations

import asyncio
import json
import urllib.request
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_operator import names
from gossipswarm_operator.agents import Agent
from gossipswarm_operator.client import (
    BUDGETS,
    NETWORK_POLICIES,
    PODS,
    SERVICES,
    STATEFUL_SETS,
    VOLUME_CLAIMS,
    KubeClient,
)
from support.kube.asking import Api
from support.kube.objects import becomes
from support.kube.podlet import Podlet
from support.kube.reconciler import IMAGE, followed, regions, swarm
from support.kube.swarm import (
    SETTLED,
    addresses,
    all_hold,
    change,
    looked,
    operating,
    says,
    stands,
    uids,
)
from support.waiting import until

pytestmark = pytest.mark.kube


async def claims(admin: KubeClient, namespace: str) -> set[str]:
    return {found["metadata"]["name"] for found in await admin.list_all(VOLUME_CLAIMS, namespace)}


async def agent_named(admin: KubeClient, namespace: str, name: str) -> Agent:
    return next(agent for agent in await addresses(admin, namespace) if agent.name == name)


async def departed(changes: list[tuple[str, Any]], *pods: str) -> None:
    """Wait until these pods were deleted; no others were, and each had handed over its writes before."""

    def deleted() -> dict[str, bool]:
        found: dict[str, bool] = {}
        for _, pod in changes:
            metadata = pod["metadata"]
            if "deletionTimestamp" in metadata:
                handed_over = names.DRAINED_ANNOTATION in metadata.get("annotations", {})
                found.setdefault(metadata["name"], handed_over)
        return found

    await until(lambda: set(pods) <= deleted().keys())
    assert deleted() == dict.fromkeys(pods, True)


async def gone(admin: KubeClient, namespace: str, region: str) -> bool:
    """Nothing of a region is left but, perhaps, volumes."""
    kinds = (STATEFUL_SETS, SERVICES, NETWORK_POLICIES, BUDGETS)
    found = [await admin.get(kind, namespace, f"demo-{region}") for kind in kinds]
    label = f"{names.REGION_LABEL}={region}"
    return not any(found) and not await admin.list_all(PODS, namespace, labels=label)


async def cut_off(agents: list[Agent], region: str | None) -> None:
    """Have agents drop what comes from beyond a cut around one region; None = heal it."""
    everywhere = {agent.region for agent in agents}
    for agent in agents:
        inside = {region} if agent.region == region else everywhere - {region}
        beyond = sorted(everywhere - inside) if region is not None else []
        request = urllib.request.Request(
            f"{agent.url}/v1/admin/drop-list",
            data=json.dumps({"inbound": beyond, "outbound": beyond}).encode(),
            headers={
                "Authorization": f"Bearer {agent.token}",
                "Content-Type": "application/json",
            },
        )
        await asyncio.to_thread(lambda asked=request: urllib.request.urlopen(asked, timeout=30))


async def test_removed_regions_hand_over_their_writes(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    async def write(pod: str, key: str) -> None:
        await api.put(await agent_named(admin, namespace, pod), key, "written")

    async def is_held(*keys: str) -> bool:
        return all([await all_hold(admin, api, namespace, key, "written") for key in keys])

    await admin.create(swarm(namespace, regions=regions(us_east=1)))
    async with operating(account, namespace) as calls, Api() as api:
        await stands(admin, namespace, **SETTLED)
        await write("demo-us-east-0", "before")
        await change(admin, namespace, regions=regions(us_east=1, eu_west=2))
        found = await stands(admin, namespace, **SETTLED, Partitioned="False")
        assert found["status"]["ready"] == "3/3"
        assert [region["ready"] for region in found["status"]["regions"]] == [1, 2]
        assert await is_held("before")

        async with followed(admin, PODS, namespace) as changes:
            await write("demo-eu-west-1", "at the second")
            await change(admin, namespace, regions=regions(us_east=1, eu_west=1))
            await departed(changes, "demo-eu-west-1")
            await stands(admin, namespace, **SETTLED)

            agents = await addresses(admin, namespace)
            await cut_off(agents, "eu-west")
            found = await stands(admin, namespace, Partitioned="True", Converged="False")
            assert found["status"]["partition"] == "eu-west | us-east"
            await write("demo-eu-west-0", "beyond the cut")
            await change(admin, namespace, regions=regions(us_east=1))
            await says(admin, namespace, "Progressing", "False", "NotDrained", "demo-eu-west-0")
            await looked(calls)
            assert (await uids(admin, namespace)).keys() == {"demo-eu-west-0", "demo-us-east-0"}
            await cut_off(agents, None)
            await until(lambda: gone(admin, namespace, "eu-west"))
            await departed(changes, "demo-eu-west-1", "demo-eu-west-0")
        await stands(admin, namespace, **SETTLED)
        assert await is_held("at the second", "beyond the cut")
        kept = {"data-demo-eu-west-0", "data-demo-eu-west-1"}
        assert await claims(admin, namespace) == {"data-demo-us-east-0", *kept}


async def test_a_region_whose_agents_never_ran_can_be_removed(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    image = f"{IMAGE.rpartition(':')[0]}:wrong"
    podlet.broken_images.add(image)
    await admin.create(swarm(namespace, regions=regions(us_east=1), update={"timeout": "1s"}))
    async with operating(account, namespace):
        await stands(admin, namespace, **SETTLED)
        more = regions(us_east=1, eu_west=1)
        await change(admin, namespace, regions=more, image={"tag": "wrong"})
        await says(admin, namespace, "Ready", "ImagePullBackOff", f"no image {image}")
        await change(admin, namespace, regions=regions(us_east=1), image=None)
        await until(lambda: gone(admin, namespace, "eu-west"))
        await stands(admin, namespace, **SETTLED)


async def test_a_swarm_without_agents_comes_back_with_its_data(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    await admin.create(swarm(namespace, regions=regions(us_east=1, eu_west=1)))
    async with operating(account, namespace), Api() as api:
        await stands(admin, namespace, **SETTLED)
        (agent, _) = await addresses(admin, namespace)
        await api.put(agent, "kept", "on disk")
        await change(admin, namespace, regions=regions(us_east=0, eu_west=0))
        await stands(admin, namespace, Ready="True", Available="False", Progressing="False")
        await says(admin, namespace, "Available", "NoAgents")
        await becomes(lambda: uids(admin, namespace), {})
        wanted = {"regions": regions(us_east=1, eu_west=1), "storage": {"retention": "Delete"}}
        await change(admin, namespace, **wanted)
        await stands(admin, namespace, **SETTLED, Available="True")
        assert await all_hold(admin, api, namespace, "kept", "on disk")

        await change(admin, namespace, regions=regions(us_east=1))
        await until(lambda: gone(admin, namespace, "eu-west"))
        await becomes(lambda: claims(admin, namespace), {"data-demo-us-east-0"})
