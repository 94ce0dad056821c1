"""SwarmConfigs on a real API server with real agents."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest

from gossipswarm_agent.runtime.config import Tokens
from gossipswarm_agent.runtime.drops import DropList
from gossipswarm_client import TimedOut
from gossipswarm_operator.agents import Agent, Agents
from gossipswarm_operator.client import NAMESPACES, SWARMS, KubeClient
from gossipswarm_operator.handlers import of_configs, of_swarms
from gossipswarm_operator.metrics import Metrics
from gossipswarm_operator.queue import Queue
from gossipswarm_operator.swarmconfig.following import Following
from gossipswarm_operator.watching import Watches
from support.agent.agents import put
from support.kube.cluster import Cluster
from support.kube.objects import until_gone
from support.operator.swarmconfig_world import World, world
from support.waiting import until

pytestmark = pytest.mark.kube


@pytest.fixture
async def demo(cluster: Cluster, namespace: str) -> AsyncIterator[World]:
    async with world(cluster, namespace, "east", "east", "west") as made:
        yield made


def values(demo: World, key: str = "app") -> list[Any]:
    """By agent."""
    readings = [one.agent.read(key) for one in demo.agents]
    return [reading and reading.value for reading in readings]


async def test_data_is_delivered_changed_and_taken_back(demo: World) -> None:
    await demo.agents[2].agent.write(put("app.theirs", "kept"))
    demo.apply("settings", data={"ttl": 60, "db": {"host": "a", "off": None}, "a.b": []})
    await demo.converged()
    wanted = {"ttl": 60, "db": {"host": "a", "off": None}, "a.b": [], "theirs": "kept"}
    assert values(demo) == [wanted] * 3
    found = demo.get("settings")
    status = found["status"]
    assert (status["keys"], status["convergedAgents"]) == (4, "3/3")
    assert status["observedGeneration"] == found["metadata"]["generation"]
    assert status["version"] == status["convergedVersion"]
    assert demo.condition("settings", "Synced")[:2] == ("True", "Delivered")
    assert demo.condition("settings", "Drifted")[:2] == ("False", "InSync")
    assert ("Normal", "Delivered") in demo.events("settings")

    # Nothing changed: nothing is written, to the API server or to an agent.
    readings = [one.agent.read("app") for one in demo.agents]
    for _ in range(3):
        assert await demo.reconcile() == 3600.0
    assert demo.get("settings") == found
    assert [one.agent.read("app") for one in demo.agents] == readings

    demo.apply("settings", data={"ttl": 60})
    await demo.until(lambda: values(demo) == [{"ttl": 60, "theirs": "kept"}] * 3)
    await demo.converged()
    assert demo.get("settings")["status"]["keys"] == 1

    demo.remove("settings")
    assert await demo.reconcile() is None
    await until(lambda: values(demo) == [{"theirs": "kept"}] * 3)


async def test_deletion_keeps_what_it_is_to_keep_for_anybody_to_have(demo: World) -> None:
    demo.apply("settings", data={"a": 1}, prune="Disabled")
    await demo.converged()
    demo.remove("settings")
    assert await demo.reconcile() is None
    demo.apply("other", data={"a": 1})
    await demo.converged("other")
    assert values(demo) == [{"a": 1}] * 3

    demo.apply("other", data={"a": 1, "b": 1}, conflictPolicy="KeepLive")
    await demo.converged("other")
    await demo.agents[0].agent.write(put("app.a", "changed"))
    demo.remove("other")
    assert await demo.reconcile("other") is None
    await until(lambda: values(demo) == [{"a": "changed"}] * 3)


async def test_keys_are_deleted_once_an_agent_answers(demo: World) -> None:
    demo.apply("settings", data={"a": 1})
    await demo.converged()
    for one in demo.agents:
        one.agent.driver.degrade(True)
    demo.remove("settings")
    assert await demo.reconcile() == 30.0
    for one in demo.agents:
        one.agent.driver.degrade(False)
    demo.restart()
    assert await demo.reconcile() is None
    await until(lambda: values(demo) == [None] * 3)


async def test_swarmconfigs_do_not_block_namespace_deletion(demo: World, admin: KubeClient) -> None:
    """Its Role may be the first that is deleted there."""
    demo.apply("settings", data={"a": 1})
    await demo.converged()
    await admin.delete(NAMESPACES, "", demo.namespace)
    await until_gone(admin, NAMESPACES, "", demo.namespace)


async def test_sources_are_merged_and_their_versions_told(demo: World) -> None:
    demo.config_map("base", {"app.yaml": "ttl: 1\ndb: {host: a}"})
    demo.secret("db", {"password": "hunter2"})
    sources = [
        {"configMapRef": {"name": "base", "key": "app.yaml"}},
        {"secretRef": {"name": "db"}, "path": "db"},
    ]
    demo.apply("settings", valuesFrom=sources, data={"ttl": 2})
    await demo.converged()
    assert values(demo) == [{"ttl": 2, "db": {"host": "a", "password": "hunter2"}}] * 3
    assert "hunter2" not in str(demo.get("settings"))

    demo.secret("db", {"password": "new"})
    secret = demo.cluster.request("GET", f"/api/v1/namespaces/{demo.namespace}/secrets/db")
    version = secret["metadata"]["resourceVersion"]
    path = '{.status.sources[?(@.name=="db")].resourceVersion}'
    wait = ("wait", "scfg/settings", "-n", demo.namespace, f"--for=jsonpath={path}={version}")
    demo.cluster.kubectl(*wait, "--timeout=0", code=1)
    await demo.reconcile()
    demo.cluster.kubectl(*wait, "--timeout=0")
    await demo.converged()
    assert values(demo, "app.db.password") == ["new"] * 3


async def test_live_changes_are_reverted_or_kept(demo: World) -> None:
    demo.apply("settings", data={"a": 1, "b": 2})
    await demo.converged()
    await demo.agents[2].agent.write(put("app.a", "changed"))
    await demo.until(lambda: demo.condition("settings", "Drifted")[1] == "Repaired")
    await demo.until(lambda: values(demo, "app.a") == [1, 1, 1])
    assert demo.condition("settings", "Drifted")[2].endswith(": app.a")
    assert ("Warning", "Repaired") in demo.events("settings")

    demo.apply("settings", data={"a": 1, "b": 2}, conflictPolicy="KeepLive")
    await demo.converged()
    await demo.agents[2].agent.write(put("app.a", "changed"))
    await demo.until(lambda: demo.condition("settings", "Drifted")[1] == "KeptLive")
    demo.apply("settings", data={"a": 5, "b": 6}, conflictPolicy="KeepLive")
    await demo.until(lambda: values(demo) == [{"a": "changed", "b": 6}] * 3)
    await demo.converged()
    assert demo.condition("settings", "Drifted")[:2] == ("True", "KeptLive")
    demo.apply("settings", data={"a": 5, "b": 6})
    await demo.until(lambda: values(demo) == [{"a": 5, "b": 6}] * 3)


async def test_edits_after_a_token_rotation_are_delivered(demo: World) -> None:
    """Also where live changes are kept: what the operator wrote itself is none."""
    demo.apply("settings", data={"a": 1}, conflictPolicy="KeepLive")
    await demo.converged()
    demo.secret("demo-tokens", {"write": "rotated"})
    for one in demo.agents:
        one.server.set_tokens(Tokens(read="reads", write="rotated"))
    demo.apply("settings", data={"a": 2}, conflictPolicy="KeepLive")
    await demo.converged()
    assert values(demo) == [{"a": 2}] * 3
    assert demo.condition("settings", "Drifted")[0] == "False"


async def test_a_key_belongs_to_whom_had_it_first_until_that_is_deleted(demo: World) -> None:
    demo.apply("first", data={"x": 1})
    await demo.converged("first")
    demo.apply("second", prefix="app.sub", data={"y": 2})
    await demo.converged("second")
    assert values(demo) == [{"x": 1, "sub": {"y": 2}}] * 3, "prefixes may overlap"
    demo.apply("third", data={"x": 3})
    await demo.until(lambda: demo.condition("third", "Synced")[1] == "HeldByOthers", "third")
    assert "SwarmConfig/first" in demo.condition("third", "Synced")[2]
    assert values(demo, "app.x") == [1] * 3
    demo.remove("first")
    assert await demo.reconcile("first") is None
    await demo.converged("third")
    assert values(demo) == [{"x": 3, "sub": {"y": 2}}] * 3


# --- what goes wrong ------------------------------------------------------------------------------


async def test_obstacles_are_reported_until_they_are_removed(
    cluster: Cluster, namespace: str
) -> None:
    async with world(cluster, namespace) as empty:
        sources = [{"configMapRef": {"name": "base", "key": "v.json"}}]
        empty.apply("settings", valuesFrom=sources)

        async def reason() -> str:
            await empty.reconcile()
            before = (empty.get("settings"), empty.events("settings"))
            wait = await empty.reconcile()
            assert wait is not None
            assert wait >= 1
            assert (empty.get("settings"), empty.events("settings")) == before, "said once"
            status, reason, _ = empty.condition("settings", "Synced")
            assert status == "False"
            return reason

        assert await reason() == "SwarmNotFound"
        empty.swarm("east")
        assert await reason() == "SourceNotFound"
        empty.config_map("base", {"other": "x"})
        assert await reason() == "SourceKeyNotFound"
        empty.config_map("base", {"v.json": "{"})
        assert await reason() == "SourceUnreadable"
        empty.config_map("base", {"v.json": "1"})
        assert await reason() == "NoAgents"
        events = [event for _, event in empty.events("settings")]
        assert events[:2] == ["SwarmNotFound", "SourceNotFound"]
        empty.delete("secrets", "demo-tokens")
        assert await reason() == "NoCredentials"


async def test_a_megabyte_is_delivered_and_more_is_refused(demo: World) -> None:
    for part in range(5):
        demo.config_map(f"part{part}", {f"k{part}-{n}": "x" * 1000 for n in range(240)})
    sources = [{"configMapRef": {"name": f"part{part}"}} for part in range(5)]
    demo.apply("settings", valuesFrom=sources)
    await demo.until(lambda: demo.condition("settings", "Synced")[1] == "TooLarge")
    assert "bytes; give parts of it to SwarmConfigs" in demo.condition("settings", "Synced")[2]
    assert values(demo) == [None] * 3
    demo.apply("settings", valuesFrom=sources[:4])
    await demo.converged()
    assert [len(value) for value in values(demo)] == [960] * 3


async def test_a_silent_agent_is_named(demo: World) -> None:
    lost = demo.agents[2]
    await lost.agent.stop(leave=False)
    demo.apply("settings", data={"a": 1})
    await demo.until(lambda: demo.condition("settings", "Converged")[1] == "Spreading")
    await demo.until(lambda: demo.get("settings")["status"]["convergedAgents"] == "2/3")
    assert lost.agent.config.name in demo.condition("settings", "Converged")[2]
    assert demo.condition("settings", "Synced")[0] == "True"


async def test_agents_that_do_not_answer_are_waited_for_once(demo: World) -> None:
    """Or SwarmConfigs of a swarm that nobody reaches would keep those of others waiting."""
    asked = []

    class Silent(Agents):
        async def tell(self, agent: Agent, call: object) -> Any:
            asked.append(agent.name)
            raise TimedOut("no answer in time")

    demo.reconciler.api = Silent()
    for name in ("first", "second"):
        demo.apply(name, prefix=name, data={"a": 1})
        await demo.reconcile(name)
        assert demo.condition(name, "Synced")[1] == "AgentsUnreachable"
    assert sorted(asked) == sorted(one.agent.config.name for one in demo.agents)


async def test_writes_refused_by_a_read_only_swarm_follow_later(demo: World) -> None:
    demo.apply("settings", data={"a": 1, "b": 1})
    await demo.converged()
    for one in demo.agents:
        one.agent.driver.degrade(True)
    demo.apply("settings", data={"a": 2, "c": 2})
    await demo.until(lambda: demo.condition("settings", "Synced")[1] == "SwarmReadOnly")
    demo.apply("settings", data={"a": 3, "d": 3})
    await demo.reconcile()
    for one in demo.agents:
        one.agent.driver.degrade(False)
    await demo.converged()
    assert values(demo) == [{"a": 3, "d": 3}] * 3
    assert demo.condition("settings", "Drifted")[:2] == ("False", "InSync")
    assert "Repaired" not in [reason for _, reason in demo.events("settings")]


async def test_a_partitioned_region_is_brought_up_to_date_after_it(demo: World) -> None:
    demo.apply("settings", data={"a": 1})
    await demo.converged()
    for one in demo.agents:
        other = frozenset({"east", "west"} - {one.agent.config.region})
        one.agent.transport.set_drops(DropList(other, other, None))
    demo.apply("settings", data={"a": 2})
    await demo.until(lambda: values(demo, "app.a") == [2, 2, 1])
    await demo.until(lambda: demo.condition("settings", "Converged")[2].endswith(": agent-2"))
    assert demo.condition("settings", "Converged")[1] == "Spreading"
    await demo.agents[2].agent.write(put("app.a", "changed beyond the partition"))
    for one in demo.agents:
        one.agent.transport.set_drops(DropList(frozenset(), frozenset(), None))
    await demo.until(lambda: values(demo, "app.a") == [2, 2, 2])
    await demo.converged()


# --- canaries -------------------------------------------------------------------------------------

CANARY = {"canaryRegions": ["east"], "timeout": "10s", "soak": "5s"}


class Time:
    """The operator's wall clock, which only the test moves on."""

    def __init__(self) -> None:
        self._now = datetime.now(UTC).replace(microsecond=0)

    def __call__(self) -> datetime:
        return self._now

    def passes(self, seconds: float) -> None:
        self._now += timedelta(seconds=seconds)


@pytest.fixture
async def time(demo: World) -> Time:
    """The clock of an operator that has delivered ``a: 1`` everywhere, and ``a: 2`` to a canary region."""
    found = Time()
    demo.restart(now=found)
    demo.apply("settings", data={"a": 1, "old": True})
    await demo.converged()
    demo.apply("settings", data={"a": 2}, rollout=CANARY)
    await demo.until(lambda: values(demo, "canary.east.app") == [{"a": 2, "old": None}] * 3)
    return found


async def test_a_canary_succeeds_though_the_operator_restarts(demo: World, time: Time) -> None:
    await demo.until(lambda: demo.condition("settings", "Synced")[2].endswith("; 5 s to go"))
    assert values(demo) == [{"a": 1, "old": True}] * 3
    assert demo.condition("settings", "Synced")[1] == "CanaryInProgress"
    assert demo.condition("settings", "Converged")[0] == "False"
    began = demo.get("settings")["status"]["rollout"]["startedAt"]
    time.passes(2)
    demo.restart(now=time)
    await demo.reconcile()
    assert demo.get("settings")["status"]["rollout"]["startedAt"] == began
    time.passes(5)
    await demo.converged()
    assert values(demo) == [{"a": 2}] * 3
    assert values(demo, "canary") == [None] * 3
    assert "rollout" not in demo.get("settings")["status"]


async def test_a_rejected_canary_leaves_the_base_alone(demo: World, time: Time) -> None:
    await demo.agents[1].agent.write(put("canary-rejected.east.app", "error rate 12 %"))
    await demo.until(lambda: demo.condition("settings", "Synced")[1] == "CanaryFailed")
    assert "error rate 12 %" in demo.condition("settings", "Synced")[2]
    await demo.until(lambda: values(demo, "canary") == [None] * 3)
    assert values(demo) == [{"a": 1, "old": True}] * 3
    await demo.until(lambda: values(demo, "canary-rejected") == [None] * 3)
    assert ("Warning", "CanaryFailed") in demo.events("settings")
    demo.apply("settings", data={"a": 3})
    await demo.converged()
    assert values(demo) == [{"a": 3}] * 3


async def test_a_canary_region_that_does_not_stay_ready_fails(demo: World, time: Time) -> None:
    demo.pod(demo.agents[0], ready=False)
    time.passes(10)
    await demo.until(lambda: demo.condition("settings", "Synced")[1] == "CanaryFailed")
    assert "agent-0" in demo.condition("settings", "Synced")[2]
    await demo.until(lambda: values(demo, "canary") == [None] * 3)
    assert values(demo) == [{"a": 1, "old": True}] * 3


async def test_deletion_and_unknown_regions_end_a_canary(demo: World, time: Time) -> None:
    demo.remove("settings")
    assert await demo.reconcile() is None
    await until(lambda: values(demo, "canary") == [None] * 3)
    demo.apply("settings", data={"a": 1}, rollout={"canaryRegions": ["north"]})
    await demo.until(lambda: demo.condition("settings", "Synced")[1] == "UnknownRegion")
    assert "north" in demo.condition("settings", "Synced")[2]


# --- as the operator runs it ----------------------------------------------------------------------


@pytest.fixture
async def queue(demo: World) -> Queue:
    return Queue("SwarmConfig", demo.reconciler.reconcile)


@pytest.fixture
async def operated(demo: World, admin: KubeClient, queue: Queue) -> AsyncIterator[World]:
    """The same with watches."""
    watches, index = Watches(admin, (demo.namespace,), lambda: None), demo.reconciler.index
    of_configs(watches, index, queue)
    following = Following(admin, Agents(), index, queue.add)
    tasks = {asyncio.create_task(each.run()) for each in (queue, watches, following)}
    yield demo
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


async def test_what_was_deleted_while_no_operator_ran_is_taken_back(
    demo: World, admin: KubeClient, queue: Queue
) -> None:
    demo.apply("settings", data={"a": 1})
    await demo.converged()
    demo.remove("settings")
    watches = Watches(admin, (demo.namespace,), lambda: None)
    nobody = Queue("GossipSwarm", demo.reconciler.reconcile)
    of_swarms(watches, nobody, queue, Metrics())
    tasks = {asyncio.create_task(each.run()) for each in (queue, watches)}
    await until(lambda: values(demo) == [None] * 3)
    for task in tasks:
        task.cancel()
    await asyncio.wait(tasks)


async def test_objects_and_sources_are_watched(operated: World) -> None:
    operated.apply("settings", valuesFrom=[{"configMapRef": {"name": "base"}}])
    await until(lambda: operated.condition("settings", "Synced")[1] == "SourceNotFound")
    for value in ("1", "2"):
        operated.config_map("base", {"a": value})
        await until(lambda value=value: values(operated) == [{"a": value}] * 3)
    await until(lambda: operated.condition("settings", "Converged")[0] == "True")
    await operated.agents[0].agent.write(put("app.a", "drift"))
    await until(lambda: operated.condition("settings", "Drifted")[1] == "Repaired")
    operated.apply("younger", data={"a": 1})
    await until(lambda: operated.condition("younger", "Synced")[1] == "HeldByOthers")
    operated.remove("settings")
    await until(lambda: values(operated) == [{"a": 1}] * 3)
    # Secrets may not be watched: they are read again and again.
    operated.secret("db", {"password": "one"})
    operated.apply("younger", valuesFrom=[{"secretRef": {"name": "db"}}])
    await until(lambda: values(operated) == [{"password": "one"}] * 3)
    operated.secret("db", {"password": "two"})
    await until(lambda: values(operated) == [{"password": "two"}] * 3)


async def test_work_follows_events_and_not_the_number_of_objects(
    operated: World, queue: Queue
) -> None:
    names = [f"settings-{number}" for number in range(30)]
    for name in names:
        operated.apply(name, prefix=f"app.{name}", data={"a": 1})

    def rests() -> bool:
        """Every one is delivered, and nothing is to be looked at for a long time."""
        now = asyncio.get_running_loop().time()
        return len(queue._due) == len(names) and min(queue._due.values()) > now + 60

    def reconciles() -> float:
        labels = {"kind": "SwarmConfig", "outcome": "done"}
        registry = operated.reconciler.metrics.registry
        return registry.get_sample_value("gossipswarm_operator_reconciles_total", labels) or 0

    # Each is looked at once more when the swarm's state begins to be followed, which may be after the last was delivered.
    await until(lambda: reconciles() >= 2 * len(names) and rests())
    assert values(operated) == [{name: {"a": 1} for name in names}] * 3
    before = reconciles()
    operated.apply(names[7], prefix=f"app.{names[7]}", data={"a": 2})
    await until(lambda: values(operated, f"app.{names[7]}.a") == [2] * 3)
    await until(rests)
    assert reconciles() - before <= 3, "the edit, and its echo from the swarm"


async def test_a_swarm_is_told_of_all_its_swarmconfigs_at_once(demo: World) -> None:
    """Thousands of names that were written one by one kept the API server busy for minutes."""
    for name in "abc":
        demo.apply(name, prefix=f"app.{name}", data={"ttl": 1})
        demo.reconciler.index.config(demo.get(name), gone=False)
    await demo.reconcile("a")
    found = demo.cluster.request("GET", SWARMS.path(demo.namespace, "demo"))
    assert found["status"]["configs"] == dict.fromkeys("abc", "Nothing")
