"""Watches: what the operator learns from them, and how it fares when they break.

Resyncs are rare here, so whatever happens within seconds was seen by a watch.
"""

from __future__ import annotations

import json
import time
from pathlib import Path
from typing import Final

import pytest

from gossipswarm_operator.client import CONFIG_MAPS, NETWORK_POLICIES, PODS, SECRETS, KubeClient
from support.kube.cluster import Cluster
from support.kube.many_swarms import Spent, are_made, at_rest, create_swarms
from support.kube.objects import manifest
from support.kube.operator_program import by_way_of, program
from support.kube.proxy import Fault, proxying
from support.kube.reconciler import (
    NO_AGENTS,
    OWNED,
    all_made,
    reconciler,
    retag,
    settled,
    swarm,
    tagged,
)
from support.waiting import until

pytestmark = pytest.mark.kube

FAULTS: Final[tuple[Fault, ...]] = (None, 429, 503, 403, "cut")
SELECTED: Final = 9
"""The six kinds that swarms consist of, ConfigMaps that they may refer to, agents' pods, and pods that ask for a sidecar."""
WATCHED: Final = SELECTED + 3
"""And GossipSwarms, SwarmConfigs and SwarmPartitions, which kopf watches."""


async def test_objects_are_listed_again_only_after_a_change(
    admin: KubeClient, namespace: str, account: Path
):
    key = (namespace, "demo")
    await admin.create(swarm(namespace, regions=NO_AGENTS))
    async with reconciler(account, relist_seconds=600.0) as (operator, calls):

        async def lists() -> int:
            calls.seen.clear()
            await operator.reconcile(key)
            # Partitions end by the clock, so they are always listed.
            return sum(verb == "list" and what != "swarmpartitions" for verb, what in calls.seen)

        assert await lists() > 0
        assert await lists() > 0, "its own writes may be missing from what it listed before"
        await settled(operator, key, 3)
        assert await lists() == 0
        await admin.delete(CONFIG_MAPS, namespace, "demo-config")
        assert await lists() == 0, "only a watch would tell"
        operator.notice(key)
        assert await lists() > 0
        assert await all_made(admin, namespace)
        await settled(operator, key, 2)
        assert await lists() == 0
        # Secrets are not watched: they are asked for by name.
        await admin.delete(SECRETS, namespace, "demo-tokens")
        await operator.reconcile(key)
        assert await all_made(admin, namespace)


async def test_broken_watches_resume_without_a_storm_of_requests(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    """After a network failure, and after an API server has refused everything for a while."""
    settings = {"resync_seconds": 600}
    async with (
        proxying(cluster.server) as proxy,
        program(by_way_of(proxy.url, account), namespace, tmp_path, **settings) as running,
    ):
        await admin.create(swarm(namespace, regions=NO_AGENTS))
        await until(lambda: all_made(admin, namespace))
        for number, fault in enumerate(FAULTS):
            await running.rests()
            await until(lambda: proxy.open_watches == WATCHED)
            begun, tag = len(proxy.watches) - proxy.ended, f"1.0.{number}"
            proxy.requests.clear()
            proxy.choose = lambda method, path, fault=fault: fault
            assert proxy.cut_watches() == WATCHED
            cut_at = time.monotonic()
            if fault is not None:
                await until(lambda: len(proxy.requests) >= 2 * WATCHED)
            # Nobody may be watching at this moment.
            await retag(admin, namespace, tag)
            spent = time.monotonic() - cut_at
            if fault is not None:
                assert len(proxy.requests) <= WATCHED * (2 + spent), f"{fault}: one a second each"
            proxy.choose = lambda method, path: None
            await until(lambda tag=tag: tagged(admin, namespace, tag))
            await until(lambda: proxy.open_watches == WATCHED)
            resumed = len(proxy.watches) - proxy.ended - begun
            assert resumed == WATCHED, f"{fault}: each watch resumes once"
        await admin.delete(CONFIG_MAPS, namespace, "demo-config")
        await until(lambda: all_made(admin, namespace))

        await running.rests()
        looks = proxy.told("gossipswarms/demo")
        policy = {"podSelector": {}, "ingress": [{"ports": [{"port": 7600}]}]}
        await admin.create(manifest(NETWORK_POLICIES, namespace, "open", spec=policy))
        await until(lambda: proxy.told("gossipswarms/demo") > looks)
        assert running.process.poll() is None


async def test_a_namespace_that_is_gone_leaves_the_others_watched(
    admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    """The operator has no rights there any more, as they went with the namespace."""
    served = f"{namespace},gone"
    async with program(account, namespace, tmp_path, watch_namespaces=served) as running:

        async def gives_up() -> bool:
            """Whether each watch was refused more often than anybody would take for an accident."""
            return await running.requests(verb="watch", code="403") >= 5 * SELECTED

        await until(gives_up)
        await admin.create(swarm(namespace, regions=NO_AGENTS))
        await until(lambda: all_made(admin, namespace))
        status, body = await running.get("/healthz")
        assert status == 200
        unheard = json.loads(body)["unheard"]
        assert len(unheard) == WATCHED
        assert all(what.endswith(" gone") and "forbidden" in why for what, why in unheard.items())


async def test_a_leader_that_hears_of_nothing_is_not_healthy(
    namespace: str, account: Path, tmp_path: Path
):
    async with program(account, namespace, tmp_path, watch_namespaces="gone") as running:
        await until(running.leads)

        async def is_unhealthy() -> bool:
            return (await running.get("/healthz"))[0] == 503

        await until(is_unhealthy)


async def test_what_others_run_does_not_reach_the_operator(
    cluster: Cluster, admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    size, count = 200_000, 20
    container = {"name": "app", "image": "app", "env": [{"name": "A", "value": "a" * size}]}
    for number in range(count):
        name = f"foreign-{number}"
        await admin.create(manifest(PODS, namespace, name, spec={"containers": [container]}))
        await admin.create(manifest(CONFIG_MAPS, namespace, name, data={"a": "a" * size}))
    async with (
        proxying(cluster.server) as proxy,
        program(by_way_of(proxy.url, account), namespace, tmp_path) as running,
    ):
        await admin.create(swarm(namespace, regions=NO_AGENTS))
        await until(lambda: all_made(admin, namespace))
        await running.rests()
        await until(lambda: proxy.open_watches == WATCHED)
        assert proxy.answered < size * count / 2


COUNT: Final = 20
READS_TO_MAKE: Final = 60
"""Twelve a look, each object by name before it is made, for there may be a stranger's, and events before they are written."""
READS_AT_REST: Final = 6
"""The swarm, three Secrets, and events, since nobody binds its volume claims; and the lists now and then."""
UNDER_WAY: Final = COUNT // 2
"""Looks that end after the requests were counted, at most: they count by their requests only."""


async def test_many_swarms_cost_few_requests(
    admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    async with program(account, namespace, tmp_path, resync_seconds=5) as running:
        await until(running.leads)
        before = await Spent.by(running)
        await create_swarms(admin, namespace, COUNT)
        await until(lambda: are_made(admin, namespace, COUNT))
        made = (await Spent.by(running)).since(before)
        applied = sum(
            count
            for (verb, resource), count in made.writes.items()
            if verb == "apply" and resource != "events"
        )
        assert applied == COUNT * len(OWNED), "each object once"
        assert made.writes["apply", "events"] <= COUNT * 6
        assert made.writes["patch", "gossipswarms"] <= COUNT * 5
        assert made.reads <= COUNT * READS_TO_MAKE
        assert made.reconciles <= COUNT * 8

        rest = await at_rest(running, COUNT)
        assert rest.reads <= (rest.reconciles + UNDER_WAY) * READS_AT_REST
