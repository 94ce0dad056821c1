"""The swarm records how writes converge and partitions heal; agents export metrics."""

from __future__ import annotations

import pytest
from prometheus_client import generate_latest
from prometheus_client.parser import text_string_to_metric_families

from gossipswarm_agent.core.effects import Notify
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.runtime import partitions, records
from gossipswarm_agent.runtime.drops import DropList
from gossipswarm_agent.runtime.metrics import Metrics
from gossipswarm_agent.runtime.records import HISTORY_KEY, METRICS_KEY
from support import ROOT
from support.agent.agents import drop_regions, put, samples, swarm
from support.waiting import SECONDS, until

PROMISED = {
    "convergence_seconds", "bytes", "frames", "batches", "updates", "hops", "dropped_packets", "members",
    "region_cut", "cut_detection_seconds", "heal_seconds", "conflicts", "journal_fsync_seconds",
    "journal_bytes", "leaves", "tombstones", "event_loop_lag_seconds", "queue_depth",
    "clock_skew_seconds", "degraded", "build_info",
}  # fmt: skip


@pytest.fixture(autouse=True)
def promptly(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(records, "GATHER_SECONDS", 0.01)


@pytest.mark.parametrize("origin", [0, 2])
async def test_convergence_of_traced_writes_is_recorded(origin: int) -> None:
    async with swarm(["us-east", "us-west", "eu-central"]) as agents:
        await agents[origin].write(put("app.config", {"x": 1}), traced=True)
        await until(lambda: all(agent.read(METRICS_KEY) is not None for agent in agents))
        figures = agents[0].read(METRICS_KEY).value
        assert (figures["agents_count"], figures["fanout"]) == (3, 3)
        assert figures["convergence_rounds"] >= 1
        assert figures["convergence_time_ms"] >= 0
        assert figures["timestamp"].endswith("Z")
        assert agents[0].node.state.conflicts() == ([], [])


async def test_healed_partitions_are_recorded(monkeypatch) -> None:
    monkeypatch.setattr(partitions, "SETTLE_SECONDS", 3600.0)
    async with swarm(["us-east", "us-west"]) as (east, west):
        drop_regions(east, "us-west")
        await until(lambda: east.partitions.history and west.partitions.history)
        await east.write(put("k", 1))
        await west.write(put("k", 2))
        east.transport.set_drops(DropList())
        for agent in (east, west):
            [partition] = agent.partitions.history
            await until(lambda: partition.end_ms is not None and partition.conflicts)  # noqa: B023
            agent.partitions.close()
        await until(lambda: west.read(HISTORY_KEY) is not None)
        [entry] = west.read(HISTORY_KEY).value
        assert entry["affected_regions"] == ["us-east", "us-west"]
        assert entry["conflicts_resolved"] == 1
        assert entry["healing_time_ms"] >= 0
        assert entry["partition_start"] < entry["partition_end"]
        values = samples(west)
        assert values["gossipswarm_heal_seconds_count"][()] == 1
        assert values["gossipswarm_region_cut"][("us-east", "us-west")] == 0
        assert values["gossipswarm_cut_detection_seconds_count"][()] == 1
        assert sum(values["gossipswarm_conflicts_total"].values()) >= 1


async def test_values_that_break_a_schema_only_together_are_told(monkeypatch) -> None:
    monkeypatch.setattr(partitions, "SETTLE_SECONDS", 3600.0)
    schema = Mutation("leaf", "$schema.app", {"maxProperties": 1})
    async with swarm(["us-east", "us-west"]) as (east, west):
        told: list[Notify] = []
        for agent in (east, west):
            agent.subscribe(told.append)
        await east.write([schema], system=True)
        await until(lambda: west.read("$schema") is not None)
        drop_regions(east, "us-west")
        await until(lambda: east.partitions.history and west.partitions.history)
        await east.write(put("app.a", 1))
        await west.write(put("app.b", 2))
        east.transport.set_drops(DropList())
        for agent in (east, west):
            [partition] = agent.partitions.history
            await until(lambda: partition.end_ms is not None and len(agent.read("app").value) == 2)  # noqa: B023
            agent.partitions.close()
        await until(lambda: any(each.event == "schema-violated" for each in told))
        [found] = [each.detail for each in told if each.event == "schema-violated"]
        assert (found["key"], found["path"], found["count"]) == ("app", "app", 1)


async def test_metrics_are_exported_and_documented(tmp_path) -> None:
    async with swarm(["us-east", "us-west"], tmp_path) as (east, west):
        [result] = await east.write(put("app.config", {"x": 1, "y": 2}), traced=True)
        await east.driver.wait_converged(result.dot, 1.0, SECONDS)
        values, received = samples(east), samples(west)
        assert values["gossipswarm_convergence_seconds_count"][("1",)] == 1
        assert values["gossipswarm_journal_fsync_seconds_count"][()] >= 1
        assert values["gossipswarm_journal_bytes"][()] > 0
        assert values["gossipswarm_leaves"][()] >= 2
        assert values["gossipswarm_members"][("us-west", "alive")] == 1
        assert values["gossipswarm_frames_total"][("in", "datagram")] > 0
        assert received["gossipswarm_updates_total"][("in", "spread")] >= 1
        assert values["gossipswarm_updates_total"][("out", "spread")] >= 1

        families = {
            family.name.removeprefix("gossipswarm_"): family.type
            for family in text_string_to_metric_families(generate_latest(Metrics(east)).decode())
        }
        assert families.keys() >= PROMISED
        page = (ROOT / "docs/agent.md").read_text()
        for name, kind in families.items():
            assert f"`{name}{'_total' if kind == 'counter' else ''}`" in page
