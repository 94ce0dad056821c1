"""The operator's program: who leads, what it serves over HTTP, how it ends."""

from __future__ import annotations

import asyncio
import signal
from datetime import datetime
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_client import Unreachable
from gossipswarm_operator.agents import Agent
from gossipswarm_operator.client import (
    CONFIG_MAPS,
    LEASES,
    SERVICE_ACCOUNTS,
    STATEFUL_SETS,
    KubeClient,
    load_configuration,
)
from gossipswarm_operator.errors import ApiError
from gossipswarm_operator.leader import Leadership
from support.kube.asking import Api
from support.kube.cluster import Cluster
from support.kube.objects import becomes, existing, manifest
from support.kube.operator_program import by_way_of, program
from support.kube.proxy import Fault, proxying
from support.kube.reconciler import NO_AGENTS, OWNED, all_made, swarm
from support.waiting import until

pytestmark = pytest.mark.kube


async def lease(admin: KubeClient, namespace: str) -> dict[str, Any]:
    found = await existing(admin, LEASES, namespace, "gossipswarm-operator")
    return dict(found["spec"])


async def holder(admin: KubeClient, namespace: str) -> str:
    return str((await lease(admin, namespace))["holderIdentity"]).partition("_")[0]


async def test_standby_takes_over_when_the_leader_ends(
    admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    # The leader's lease is good for longer than anybody waits here.
    async with program(account, namespace, tmp_path, "first", lease_seconds=600) as first:
        await until(first.leads)
        await admin.create(swarm(namespace, regions=NO_AGENTS))
        await until(lambda: all_made(admin, namespace))
        async with program(account, namespace, tmp_path, "second", lease_seconds=15) as second:
            await until(second.metrics)
            assert await second.terminated() == 0
            assert second.alarms() == []
        assert await holder(admin, namespace) == "first"
        async with program(account, namespace, tmp_path, "third", lease_seconds=15) as third:

            async def follows() -> bool:
                return await third.requests(resource="leases") >= 2

            await until(follows)
            assert (await third.get("/healthz"))[0] == (await third.get("/readyz"))[0] == 200
            standby = await third.metrics()
            assert standby["gossipswarm_operator_leading"] == 0
            assert not any("_operator_condition{" in name for name in standby)
            assert await third.requests(verb="apply") == 0
            assert await first.terminated() == 0
            assert first.alarms() == []
            await until(third.leads)
            await admin.delete(STATEFUL_SETS, namespace, "demo-us-east")
            await until(lambda: all_made(admin, namespace))


async def test_releases_in_one_namespace_lead_side_by_side(
    cluster: Cluster, namespace: str, tmp_path: Path
):
    async with (
        program(cluster.kubeconfig, namespace, tmp_path, "first", lease="one") as first,
        program(cluster.kubeconfig, namespace, tmp_path, "second", lease="two") as second,
    ):
        await until(first.leads)
        await until(second.leads)


@pytest.mark.parametrize(
    ("number", "unanswered"),
    [(signal.SIGTERM, "/serviceaccounts/demo-agent"), (signal.SIGINT, "/swarmconfigs")],
)
async def test_shutdown_does_not_wait_for_the_api_server(
    cluster: Cluster,
    admin: KubeClient,
    namespace: str,
    account: Path,
    tmp_path: Path,
    number: signal.Signals,
    unanswered: str,
):
    """While it applies a plan, and while it begins to watch."""
    await admin.create(swarm(namespace, regions=NO_AGENTS))
    async with proxying(cluster.server) as proxy:
        never = asyncio.Event()
        proxy.choose = lambda method, path: never if path.endswith(unanswered) else None
        async with program(by_way_of(proxy.url, account), namespace, tmp_path) as leader:
            await until(lambda: any(fault is never for _, _, fault in proxy.requests))
            leader.process.send_signal(number)
            leader.process.send_signal(number)
            assert await leader.ended() == 0
            assert leader.alarms() == []
            assert not [line for line in leader.said() if "no answer in time" in str(line)]
            assert await holder(admin, namespace) == ""


async def test_the_leader_stops_writing_before_another_leads(
    admin: KubeClient, namespace: str, account: Path
):
    seconds = 9.0
    agent = Agent("demo-us-east-0", "us-east", "http://127.0.0.1:9", "token")
    body = manifest(CONFIG_MAPS, namespace, "written")
    configuration = await load_configuration(str(account))
    async with KubeClient(configuration) as elector:
        first, second = (
            Leadership(elector, namespace, name, seconds) for name in ("first", "second")
        )
        async with (
            KubeClient(configuration, before_write=first.check) as kube,
            Api(before_write=first.check) as agents,
        ):
            with pytest.raises(ApiError, match="does not lead"):
                await kube.create(body)
            await first.acquire()
            await kube.create(body)
            with pytest.raises(Unreachable):
                await agents.put(agent, "key", 1)
            following = asyncio.create_task(second.acquire())
            keeping = asyncio.create_task(first.keep())

            async def outlives_a_lease() -> bool:
                found = await lease(admin, namespace)
                return since(found, "renewTime", found["acquireTime"]) > 1.5 * seconds

            await until(outlives_a_lease)
            assert not following.done(), "the first renews its lease"
            keeping.cancel()
            await asyncio.wait({keeping})
            renewed = (await lease(admin, namespace))["renewTime"]
            await following
            found = await lease(admin, namespace)
            assert (found["holderIdentity"], found["leaseTransitions"]) == ("second", 2)
            # The first stops after two thirds of this time.
            assert since(found, "acquireTime", renewed) >= seconds
            with pytest.raises(ApiError, match="does not lead"):
                await kube.delete(CONFIG_MAPS, namespace, "written")
            with pytest.raises(ApiError, match="does not lead"):
                await agents.put(agent, "key", 1)
            assert await kube.get(CONFIG_MAPS, namespace, "written") is not None, "reading is free"


def since(found: dict[str, Any], field: str, start: str) -> float:
    """Seconds from a time to one of the lease's."""
    return (datetime.fromisoformat(found[field]) - datetime.fromisoformat(start)).total_seconds()


async def test_a_suspended_leader_writes_nothing_when_it_resumes(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    async with (
        proxying(cluster.server) as of_first,
        proxying(cluster.server) as of_second,
        program(
            by_way_of(of_first.url, account), namespace, tmp_path, "first", lease_seconds=15
        ) as first,
    ):
        await until(first.leads)
        held_back = asyncio.Event()

        def hold_back(method: str, path: str) -> Fault:
            return held_back if method == "PATCH" and "serviceaccounts" in path else None

        of_first.choose = hold_back
        way = by_way_of(of_second.url, account)
        async with program(way, namespace, tmp_path, "second", lease_seconds=15):
            await until(lambda: of_second.told("leases"))
            assert of_second.writes == [], "it stands by"
            await admin.create(swarm(namespace, regions=NO_AGENTS))
            # Suspended within its plan: the account is made, and it would make the Secrets next.
            await until(lambda: admin.get(SERVICE_ACCOUNTS, namespace, "demo-agent"))
            first.freeze()
            await until(lambda: all_made(admin, namespace))
            before = of_first.writes
            held_back.set()
            await until(lambda: of_first.pending == 0)
            first.thaw()
            assert await first.ended() == 1
            assert of_first.writes == before
            assert any("Lease was not renewed in time" in str(line) for line in first.said())
            assert await holder(admin, namespace) == "second"


async def test_an_operator_waits_for_the_api_server_and_its_crds(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    fault: Fault = None
    missing = True

    def choose(method: str, path: str) -> Fault:
        return 404 if missing and path.startswith("/apis/gossipswarm.io") else fault

    async with proxying(cluster.server) as proxy:
        proxy.choose = choose
        way = by_way_of(proxy.url, account)
        async with program(way, namespace, tmp_path, "first", lease_seconds=15) as first:
            await until(lambda: any("install the CRDs" in str(line) for line in first.said()))
            await admin.create(swarm(namespace, regions=NO_AGENTS))
            missing = False
            ready = (
                'gossipswarm_operator_condition{kind="GossipSwarm",name="demo",'
                f'namespace="{namespace}",type="Ready"}}'
            )
            await becomes(lambda: first.metric(ready), 1)

            async def made_each_object_once() -> bool:
                told = await first.requests(verb="apply", code="201", resource="events")
                return await first.requests(verb="apply", code="201") - told == len(OWNED)

            await until(made_each_object_once)  # an event may come between the two looks
            fault = "cut"
            assert await first.ended() == 1
        async with program(way, namespace, tmp_path, "again", lease_seconds=15) as again:

            async def has_failed() -> bool:
                return await again.requests(code="0") >= 2

            await until(has_failed)
            assert (await again.get("/healthz"))[0] == 200, "a restart would not help"
            assert not await again.leads()
            fault = None
            await until(again.leads)
