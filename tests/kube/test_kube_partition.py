"""SwarmPartitions on a real API server, whose network knows no policies: with agents in pods, and as mere objects."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_client import GossipSwarmError
from gossipswarm_operator.agents import Agent
from gossipswarm_operator.client import (
    CONFIG_MAPS,
    NAMESPACES,
    NETWORK_POLICIES,
    PARTITIONS,
    PODS,
    STATEFUL_SETS,
    SWARMS,
    KubeClient,
)
from support.kube import gossipctl
from support.kube.asking import Api, ask_all
from support.kube.cluster import Cluster
from support.kube.objects import becomes, existing, manifest, until_gone
from support.kube.operator_program import program
from support.kube.podlet import Podlet
from support.kube.reconciler import condition, regions, swarm
from support.kube.swarm import SETTLED, addresses, change, operating, stands
from support.waiting import until

pytestmark = pytest.mark.kube

IN_FORCE = {"Applied": "True", "Healed": "False/InForce"}


EMPTY = regions(us_east=0, us_west=0)


async def create(admin: KubeClient, namespace: str, name: str = "drill", **spec: Any) -> None:
    """Cut us-east off from the rest."""
    spec = {"swarmRef": {"name": "demo"}, "groups": [["us-east"]], **spec}
    await admin.create(manifest(PARTITIONS, namespace, name, spec=spec))


async def said(
    admin: KubeClient, namespace: str, name: str = "drill", **wanted: str
) -> dict[str, Any]:
    """Wait until the conditions are as wanted, each ``Status`` or ``Status/Reason``; the object then."""

    async def holds() -> Any:
        found = await existing(admin, PARTITIONS, namespace, name)
        told = {
            each["type"]: f"{each['status']}/{each['reason']}/"
            for each in (found.get("status") or {}).get("conditions") or ()
        }
        is_so = all(told.get(kind, "").startswith(f"{text}/") for kind, text in wanted.items())
        return found if is_so else None

    found: dict[str, Any] = await until(holds)
    return found


async def healed(admin: KubeClient, namespace: str) -> None:
    """Delete the partition and wait until no policy cuts regions off any more."""
    await admin.delete(PARTITIONS, namespace, "drill")
    await becomes(lambda: of_partitions(admin, namespace), set())


async def policies(admin: KubeClient, namespace: str, labels: str = "") -> set[str]:
    found = await admin.list_all(NETWORK_POLICIES, namespace, labels=labels)
    return {policy["metadata"]["name"] for policy in found}


async def of_partitions(admin: KubeClient, namespace: str) -> set[str]:
    """The policies that exist because of partitions."""
    return await policies(admin, namespace, "gossipswarm.io/partition")


async def dropping(admin: KubeClient, namespace: str, api: Api) -> set[str | None]:
    """On whose behalf agents drop gossip; None for those that do not."""
    found = await ask_all(await addresses(admin, namespace), api.info)
    return {getattr(info, "cut_by", "silent") for info in found.values()}


async def whole(admin: KubeClient, namespace: str, api: Api) -> None:
    """Wait until nothing of a partition is left in policies, ConfigMaps and agents."""

    async def nothing_left() -> bool:
        baseline = await existing(admin, NETWORK_POLICIES, namespace, "demo-us-east")
        (_, gossip) = baseline["spec"]["ingress"]
        # Also of the swarm's own reconcile, which may have looked before the partition was undone.
        return (
            await of_partitions(admin, namespace) == set()
            and await admin.get(CONFIG_MAPS, namespace, "demo-cut") is None
            and await dropping(admin, namespace, api) == {None}
            and "matchExpressions" not in gossip["from"][0]["podSelector"]
        )

    await until(nothing_left)


# --- with agents ----------------------------------------------------------------------------------


async def test_agents_enforce_partitions_where_the_network_does_not(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    await admin.create(swarm(namespace, regions=regions(us_east=1, us_west=1)))
    async with operating(account, namespace), Api() as api:
        await stands(admin, namespace, **SETTLED)
        await create(admin, namespace, onUnenforced="Fail")
        found = await said(admin, namespace, Applied="False/NotEnforced", Healed="True/Whole")
        assert "reaches demo-us-" in condition(found, "Enforced")["message"]
        await whole(admin, namespace, api)
        await healed(admin, namespace)

        await create(admin, namespace, duration="10m")
        wanted = {"Applied": "True", "Enforced": "True/AgentsDrop", "Detected": "True"}
        status = (await said(admin, namespace, **wanted))["status"]
        assert (status["mechanism"], status["groups"]) == ("Agent", "us-east | us-west")
        assert status["expiresAt"] > status["appliedAt"]
        assert await dropping(admin, namespace, api) == {"gossipswarm-operator"}
        assert await of_partitions(admin, namespace) == {"demo-us-east", "demo-us-west"}
        divided = await stands(admin, namespace, Partitioned="True")
        assert divided["status"]["partition"] == "us-east | us-west"

        # An agent that starts now starts partitioned. Its log tells, as the operator soon orders it again.
        pod = podlet.pod("demo-us-west-0")
        pod.crash()

        def starts() -> list[Any]:
            lines = map(json.loads, pod.log.read_text("utf-8").splitlines())
            return [line["cut_off"] for line in lines if line["message"] == "agent started"]

        await until(lambda: len(starts()) > 1)
        assert starts() == [[], ["us-east"]]

    await admin.merge(PARTITIONS, namespace, "drill", {"spec": {"duration": "1s"}})
    async with operating(account, namespace), Api() as api:
        await said(admin, namespace, Healed="True/Whole", Applied="False/Expired")
        await whole(admin, namespace, api)
        await stands(admin, namespace, Partitioned="False", Converged="True")


async def at_first(
    admin: KubeClient, namespace: str, api: Api, name: str
) -> tuple[Agent, str | None]:
    """An agent, and on whose behalf it drops gossip when it answers for the first time."""

    async def answered() -> Any:
        found = {agent.name: agent for agent in await addresses(admin, namespace)}.get(name)
        if found is None:
            return None
        try:
            return found, (await api.info(found)).cut_by
        except GossipSwarmError:
            return None

    agent, who = await until(answered)
    return agent, who


async def test_regions_can_be_added_and_removed_during_a_partition(
    admin: KubeClient, namespace: str, account: Path, podlet: Podlet
):
    await admin.create(swarm(namespace, regions=regions(us_east=1, us_west=1)))
    async with operating(account, namespace), Api() as api:
        await stands(admin, namespace, **SETTLED)
        await create(admin, namespace)
        wanted = {**IN_FORCE, "Enforced": "True/AgentsDrop"}
        await said(admin, namespace, **wanted, Detected="True")

        async def grouped(groups: str) -> None:
            async def holds() -> bool:
                found = await admin.get(PARTITIONS, namespace, "drill")
                return found is not None and found["status"]["groups"] == groups

            await until(holds)
            await said(admin, namespace, **wanted)

        # A region that no group names, and one more agent for one that a group does.
        await change(admin, namespace, regions=regions(us_east=2, us_west=1, eu_central=1))
        for name in ("demo-us-east-1", "demo-eu-central-0"):
            agent, who = await at_first(admin, namespace, api, name)
            assert who is not None, f"{name} started outside the partition"
            side = {"us-east"} if agent.region == "us-east" else {"us-west", "eu-central"}

            async def hears_its_side(agent: Agent = agent, side: set[str] = side) -> bool:
                groups = (await api.partition(agent)).groups
                return [set(group) for group in groups if agent.region in group] == [side]

            await until(hears_its_side)
        await grouped("us-east | eu-central,us-west")
        narrowed = {"demo-us-east", "demo-us-west", "demo-eu-central"}
        assert await of_partitions(admin, namespace) == narrowed
        found = await existing(admin, CONFIG_MAPS, namespace, "demo-cut")
        assert "eu-central|us-east" in found["data"]["cut.yaml"]

        # Of two regions that are removed, one can hand its writes over, the other not before the partition ends.
        last = next(a for a in await addresses(admin, namespace) if a.region == "us-east")
        await api.put(last, "last", "words")
        await change(admin, namespace, regions=regions(us_west=1))
        await grouped("us-east | us-west")
        await until_gone(admin, NETWORK_POLICIES, namespace, "demo-eu-central")
        assert await admin.get(PODS, namespace, "demo-us-east-0") is not None
        await healed(admin, namespace)
        await until_gone(admin, STATEFUL_SETS, namespace, "demo-us-east")
        (kept,) = [a for a in await addresses(admin, namespace) if a.region == "us-west"]
        assert (await api.read(kept, "last")).value == "words"
        await stands(admin, namespace, **SETTLED, Partitioned="False")
        await becomes(lambda: policies(admin, namespace), {"demo-us-west"})


# --- without agents -------------------------------------------------------------------------------


async def test_a_partition_ends_with_its_swarm_and_its_namespace(
    admin: KubeClient, namespace: str, account: Path
):
    await admin.create(swarm(namespace, regions=EMPTY))
    async with operating(account, namespace):
        await create(admin, namespace)
        found = await said(admin, namespace, Enforced="Unknown/NotProbed", **IN_FORCE)
        assert "no agents on both sides" in condition(found, "Enforced")["message"]

        await becomes(lambda: of_partitions(admin, namespace), {"demo-us-east", "demo-us-west"})

        await admin.delete(SWARMS, namespace, "demo")
        await said(admin, namespace, Applied="False/SwarmNotFound")
        await becomes(lambda: of_partitions(admin, namespace), set())

    await admin.create(swarm(namespace, regions=EMPTY))
    async with operating(account, namespace):
        await create(admin, namespace, "second")
        await said(admin, namespace, "second", Applied="True")

    # Nothing of ours keeps a namespace, whatever becomes of the operator's rights in it.
    await admin.delete(NAMESPACES, "", namespace)
    await until_gone(admin, NAMESPACES, "", namespace)


async def test_the_program_heals_what_expired_while_it_was_down(
    admin: KubeClient, namespace: str, account: Path, tmp_path: Path
):
    await admin.create(swarm(namespace, regions=EMPTY))
    async with program(account, namespace, tmp_path, "first") as first:
        for name in ("drill", "lasting"):
            await create(admin, namespace, name, duration="1h")
            await said(admin, namespace, name, Applied="True")
        applied = f'name="lasting",namespace="{namespace}",type="Applied"'
        metric = f'gossipswarm_operator_condition{{kind="SwarmPartition",{applied}}}'
        await becomes(lambda: first.metric(metric), 1)
        first.process.kill()
    await admin.merge(PARTITIONS, namespace, "drill", {"spec": {"duration": "1s"}})
    async with program(account, namespace, tmp_path, "second"):
        await said(admin, namespace, Applied="False/Expired", Healed="True")
        assert len(await policies(admin, namespace, "gossipswarm.io/partition=lasting")) == 2
        # Changes are seen at once, by their events.
        await admin.merge(PARTITIONS, namespace, "lasting", {"spec": {"duration": "1s"}})
        await said(admin, namespace, "lasting", Applied="False/Expired")


async def test_gossipctl_heals_partitions_without_an_operator(
    admin: KubeClient, namespace: str, account: Path, tmp_path: Path, cluster: Cluster
):
    await admin.create(swarm(namespace, regions=EMPTY))

    async def baseline() -> Any:
        return await admin.get(NETWORK_POLICIES, namespace, "demo-us-east")

    async with operating(account, namespace):
        before = await until(baseline)
        await create(admin, namespace)
        await said(admin, namespace, Applied="True")
    command = gossipctl.as_admin(cluster, namespace, tmp_path)
    done = command("--backend", "kubernetes", "--swarm", "demo", "network", "heal-partition")
    assert "the operator does not heal it" in done.stderr
    assert await of_partitions(admin, namespace) == set()
    assert await admin.get(CONFIG_MAPS, namespace, "demo-cut") is None
    assert await admin.get(PARTITIONS, namespace, "drill") is None
    # The region's own policy still keeps out whoever is no agent of the swarm.
    found = await baseline()
    assert found["metadata"]["uid"] == before["metadata"]["uid"]
    assert found["spec"] == before["spec"]
    async with operating(account, namespace):

        async def is_taken_over() -> bool:
            found = await baseline()
            same = found["metadata"]["annotations"] == before["metadata"]["annotations"]
            return bool(same and found["spec"] == before["spec"])

        await until(is_taken_over)
