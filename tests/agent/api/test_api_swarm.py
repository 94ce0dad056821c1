"""Agents describe themselves and their swarm, and administer both."""

from __future__ import annotations

import base64
from typing import Any

import msgspec

from gossipswarm_agent.api import types
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.runtime import partitions
from gossipswarm_agent.runtime.times import now_ms
from support.agent.served import Served, cut, one_agent, served
from support.waiting import until

KEY = bytes(range(32))
OTHER_KEY = base64.b64encode(bytes(range(1, 33))).decode()
REGIONS = ("us-east", "us-west", "eu-central")


async def _get(agent: Served, path: str, kind: Any) -> Any:
    """The answer, which must be exactly what the type says."""
    answer = await agent.ask("GET", path)
    assert answer.status == 200, answer
    return msgspec.json.decode(answer.body, type=kind)


async def _post(agent: Served, path: str, document: Any, kind: Any) -> Any:
    answer = await agent.ask("POST", path, document)
    assert answer.status == 200, answer
    return msgspec.json.decode(answer.body, type=kind)


async def test_agents_describe_themselves(tmp_path):
    async with one_agent(data_dir=tmp_path) as agent:
        await agent.ask("PUT", "/v1/state/app", {"a": 1, "b": 2})
        await agent.ask("DELETE", "/v1/state/app.b")
        found = await _get(agent, "/v1/agent", types.AgentInfo)
        assert (found.name, found.region, found.swarm) == ("agent-0", "us-east", "tests")
        assert (found.status, found.ready, found.degraded) == ("alive", True, False)
        assert found.api == agent.server.address
        assert found.gossip == agent.agent.gossip_address
        assert (found.leaves, found.tombstones, found.sequence) == (1, 1, 2)
        assert len(found.state_hash) == 16
        assert found.journal.bytes > 0
        assert found.groups == [["us-east"]]
        assert found.newest_trace is None

        written = await agent.ask("PUT", "/v1/state/app.c?trace=1", 3)
        newest = (await _get(agent, "/v1/agent", types.AgentInfo)).newest_trace
        assert (newest.key, newest.dot) == ("app.c", written.document["dot"])


async def test_members_and_regions_are_listed():
    async with served(*REGIONS) as agents:
        members = (await _get(agents[1], "/v1/members", types.Members)).members
        assert [(member.name, member.region) for member in members] == [
            ("agent-0", "us-east"),
            ("agent-1", "us-west"),
            ("agent-2", "eu-central"),
        ]
        assert {member.status for member in members} == {"alive"}
        assert [member.api for member in members] == [each.server.address for each in agents]

        regions = (await _get(agents[0], "/v1/regions", types.Regions)).regions
        assert [region.name for region in regions] == sorted(REGIONS)
        east = regions[1]
        assert east.relays == ["agent-0"]
        assert (east.agents, east.alive, east.reachable) == (1, 1, True)
        assert east.links == {"us-west": "up", "eu-central": "up"}


async def test_partitions_are_reported_until_healed(monkeypatch):
    monkeypatch.setattr(partitions, "SETTLE_SECONDS", 0.1)
    async with served(*REGIONS) as agents:
        east = agents[0]

        async def partition() -> types.Partition:
            return await _get(east, "/v1/partition", types.Partition)

        async def is_cut_from_both() -> bool:
            return len((await partition()).cuts) == 2  # declared one after the other

        async def is_healed() -> bool:
            found = await partition()
            return not found.cuts and found.history[0].healing_time_ms is not None

        assert (await partition()).status == "healthy"
        away = {"inbound": ["us-west", "eu-central"], "outbound": ["us-west", "eu-central"]}
        await _post(east, "/v1/admin/drop-list", away, types.DropList)
        await until(is_cut_from_both)
        found = await partition()
        assert found.status == "partitioned"
        assert sorted(found.groups) == [["eu-central", "us-west"], ["us-east"]]
        assert [(each.a, each.b) for each in found.cuts] == [
            ("eu-central", "us-east"),
            ("us-east", "us-west"),
        ]
        [current] = found.history
        assert current.partition_end is None
        assert current.affected_regions == sorted(REGIONS)
        assert current.detection_ms >= 300
        members = (await _get(east, "/v1/members", types.Members)).members
        assert [member.status for member in members] == ["alive", "unreachable", "unreachable"]
        await agents[1].ask("PUT", "/v1/state/written.meanwhile", 1)

        await _post(east, "/v1/admin/drop-list", {}, types.DropList)
        await until(is_healed)
        healed = await partition()
        assert healed.status == "healthy"
        assert healed.history[0].partition_end > healed.history[0].partition_start
        await until(lambda: east.agent.read("written.meanwhile"))


async def test_conflicts_are_listed_with_winner_and_loser(pair):
    east, west = pair
    async with cut(pair):
        await east.put("app.ttl", 7200)
        written = now_ms()
        await until(lambda: now_ms() > written)
        await west.put("app.ttl", 1800)

    async def history() -> list[types.Conflict]:
        return (await _get(east, "/v1/conflicts?limit=5", types.Conflicts)).history

    [found] = await until(history)
    assert (found.key, found.winning_value, found.losing_value) == ("app.ttl", 1800, 7200)
    assert (found.winning_origin, found.losing_origin) == ("agent-1", "agent-0")
    assert found.resolution_strategy == "last-write-wins"
    assert found.winning_timestamp >= found.losing_timestamp
    assert found.affected_agents == 2


async def test_traced_writes_are_listed_latest_first(pair):
    agent, _ = pair
    stats = await _get(agent, "/v1/convergence-stats", types.ConvergenceStats)
    assert (stats.samples, stats.p99_ms) == (0, None)
    first = (await agent.ask("PUT", "/v1/state/a?trace=1", 1)).document["dot"]
    second = (await agent.ask("PUT", "/v1/state/b?trace", 2)).document["dot"]
    await agent.ask("PUT", "/v1/state/c", 3)
    path = f"/v1/convergence/{second}?wait&threshold=1&timeout=60s"
    reached = await _get(agent, path, types.Convergence)
    assert (reached.converged, reached.received, reached.share) == (True, 2, 1.0)
    assert reached.full_ms is not None
    listed = (await _get(agent, "/v1/convergence", types.ConvergenceList)).writes
    assert [write.dot for write in listed] == [second, first]
    stats = await _get(agent, "/v1/convergence-stats", types.ConvergenceStats)
    assert stats.samples >= 1
    assert stats.max_ms >= stats.p50_ms


async def test_settings_change_on_every_agent(pair):
    changes = {"fanout": 5, "anti-entropy-interval": 20_000}
    changed = (await pair[0].ask("PATCH", "/v1/config", changes)).document
    assert changed["settings"]["fanout"] == 5
    assert changed["version"] >= 1
    assert (await pair[0].ask("PATCH", "/v1/config", {})).document == changed

    async def is_changed() -> bool:
        found = await _get(pair[1], "/v1/config", types.Config)
        return found.settings.anti_entropy_interval == 20_000

    await until(is_changed)


async def test_admin_calls_report_what_they_did(pair):
    agent, _ = pair
    document = {"peer": "agent-1", "timeout": "60s"}
    found = await _post(agent, "/v1/admin/anti-entropy", document, types.AntiEntropyReport)
    assert (found.peer, found.buckets_compared, found.buckets_different) == ("agent-1", 256, 0)
    assert (await _post(agent, "/v1/admin/reset-peers", {}, types.ResetPeers)).closed >= 0
    assert (await _post(agent, "/v1/admin/release", {}, types.Released)).regions == []
    assert (await agent.ask("POST", "/v1/admin/reset-peers")).status == 200, "no body is fine"


async def test_keys_are_rotated_in_three_steps():
    async with one_agent(keys=[KEY]) as agent:
        [old] = (await _post(agent, "/v1/admin/keyring", {}, types.Keyring)).keys
        assert await _get(agent, "/v1/admin/keyring", types.Keyring) == types.Keyring([old], old)
        install = {"action": "install", "key": OTHER_KEY}
        first, new = (await _post(agent, "/v1/admin/keyring", install, types.Keyring)).keys
        assert first == old
        await _post(agent, "/v1/admin/keyring", {"action": "use", "id": new}, types.Keyring)
        remove = {"action": "remove", "id": old}
        assert (await _post(agent, "/v1/admin/keyring", remove, types.Keyring)).keys == [new]


async def test_drop_lists_are_shown_until_they_expire(agent):
    wanted = {"inbound": ["us-west"], "duration_ms": 200}
    told = await _post(agent, "/v1/admin/drop-list", wanted, types.DropList)
    assert (told.inbound, told.outbound) == (["us-west"], [])
    assert told.until is not None

    async def is_over() -> bool:
        return not (await _get(agent, "/v1/admin/drop-list", types.DropList)).inbound

    await until(is_over)


async def test_readiness_and_health(agent):
    assert (await agent.ask("GET", "/readyz")).document == {"status": "ready"}
    await agent.agent.set_peers([], {"agent-0": "us-east", "agent-1": "us-east"})
    assert (await agent.ask("GET", "/readyz")).status == 200, "it was alone, and has all there is"
    agent.agent.node.catching_up.begin_again()
    answer = await agent.ask("GET", "/readyz")
    assert (answer.status, answer.reason) == (503, "not-ready")
    assert "Retry-After" in answer.headers
    assert (await agent.ask("GET", "/healthz")).document == {"status": "ok"}


async def test_parameters_are_taken_back_by_null(agent):
    """Also what is stored there and is none, which could not be removed otherwise."""
    stray = [Mutation("leaf", "$swarm.config.colour", "red")]
    await agent.agent.write(stray, system=True)
    assert agent.agent.node.parameters.invalid
    before = agent.agent.node.settings.fanout
    assert (await agent.ask("PATCH", "/v1/config", {"fanout": before + 1})).status == 200
    answer = await agent.ask("PATCH", "/v1/config", {"colour": None, "fanout": None})
    assert answer.document["settings"]["fanout"] == before
    assert agent.agent.node.parameters.invalid == []


async def test_metrics_are_prometheus_text(agent):
    answer = await agent.ask("GET", "/metrics")
    assert answer.headers["Content-Type"].startswith("text/plain; version=0.0.4")
    assert b"# TYPE gossipswarm_leaves gauge" in answer.body
