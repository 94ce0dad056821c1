"""Edges serve reads and watches like their agent, also without any agent, and recover from bugs."""

from __future__ import annotations

import asyncio
import threading
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_agent.edge import edge as edges
from gossipswarm_agent.edge import hub, saved, upstream
from gossipswarm_agent.runtime.times import now_ms
from support.agent.edges import edge_of
from support.agent.served import one_agent
from support.waiting import SECONDS, until


async def test_edges_mirror_their_agent(agent):
    await agent.ask("PUT", "/v1/state/app.config", {"ttl": 60, "flags": {"x": True}})
    async with edge_of(agent) as edge, edge_of(agent, name="two") as two:
        for path in ("/v1/state/app.config", "/v1/state/app.config.ttl", "/v1/state/?keys"):
            told, expected = await edge.ask("GET", path), await agent.ask("GET", path)
            assert {**told.document, "agent": ""} == {**expected.document, "agent": ""}
            assert told.headers.get("ETag") == expected.headers.get("ETag")
        missing = await edge.ask("GET", "/v1/state/app.confg")
        assert missing.reason == "not-found"
        assert missing.document["suggestions"] == ["app.config"]

        for value in (1, None):
            await agent.ask("DELETE" if value is None else "PUT", "/v1/state/k", value)
            await edge.has("k", value)
            await two.has("k", value)
        states = agent.agent.node.state, edge.edge.replica.state
        await until(lambda: [state.tombstone_count for state in states] == [0, 0])


async def test_watch_at_an_edge_resumes(agent, edge):
    watcher = edge.edge.watchers.watch("app", None)
    await agent.ask("PUT", "/v1/state/app.x", 1)
    change = await asyncio.wait_for(anext(watcher), 180)
    await watcher.aclose()
    assert (change.key, change.value) == ("app.x", 1)
    await agent.ask("PUT", "/v1/state/app.y", 2)
    await edge.has("app.y", 2)
    path = f"{edge.url}/v1/state/app?watch&since={change.id}"
    async with edge.session.get(path) as response, asyncio.timeout(180):
        lines = [await response.content.readline()]
        while not lines[-1].startswith(b"data:"):
            lines.append(await response.content.readline())
    assert b'"key":"app.y"' in lines[-1]
    assert b"event: reset\n" not in lines


async def test_edge_and_agent_describe_each_other():
    async with one_agent() as agent, edge_of(agent, labels={"app": "shop"}) as edge:
        info = (await edge.ask("GET", "/v1/agent")).document
        assert (info["role"], info["name"], info["ready"]) == ("edge", "edge", True)
        upstream = info["upstream"]
        assert (upstream["agent"], upstream["api"]) == ("agent-0", agent.url)
        assert upstream["connected"] is True
        assert upstream["age_ms"] >= 0

        async def acknowledged() -> bool:
            [known] = (await agent.ask("GET", "/v1/edges")).document["edges"]
            assert (known["name"], known["labels"]) == ("edge", {"app": "shop"})
            return known["level"] and known["lag_ms"] == 0.0

        await agent.ask("PUT", "/v1/state/k", 1)
        await until(acknowledged)
        assert b"gossipswarm_edges 1.0" in (await agent.ask("GET", "/metrics")).body
        assert b"gossipswarm_edge_connected 1.0" in (await edge.ask("GET", "/metrics")).body

        await agent.ask("PATCH", "/v1/config", {"conflict_resolution": "max"})
        await agent.ask("POST", "/v1/admin/degraded-mode", {"enabled": True, "scope": "agent"})
        replica = edge.edge.replica
        await until(
            lambda: replica._ctx.settings.conflict_resolution == "max" and edge.edge.degraded
        )
        shown = (await edge.ask("GET", "/v1/config")).document["settings"]
        assert shown["conflict_resolution"] == "max"


async def test_edge_without_agents_serves_reads_and_refuses_writes(agent):
    await agent.ask("PUT", "/v1/state/k", 1)
    async with edge_of(agent) as edge:
        await agent.server.close()
        await until(lambda: edge.follows is None)
        reading = (await edge.ask("GET", "/v1/state/k")).document
        assert (reading["value"], reading["degraded"]) == (1, True)
        assert (await edge.ask("GET", "/readyz")).status == 200
        refused = await edge.ask("PUT", "/v1/state/k", 2)
        assert (refused.status, refused.reason) == (503, "no-agent")
        assert int(refused.headers["Retry-After"]) >= 1
        upstream = (await edge.ask("GET", "/v1/agent")).document["upstream"]
        assert upstream["connected"] is False
        assert upstream["trouble"]


async def test_edge_that_has_never_met_an_agent_is_not_ready():
    async with one_agent() as agent, edge_of(agent, level=False, swarm="another") as edge:

        async def refused() -> bool:
            answer = await edge.ask("GET", "/readyz")
            assert answer.status == 503
            return "409" in answer.document["detail"]

        await until(refused)


async def test_saved_state_is_served_at_a_start_without_agents(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    async with one_agent() as agent:
        await agent.ask("PUT", "/v1/state/k", {"x": 1})
        async with edge_of(agent, data_dir=tmp_path):
            pass
    async with edge_of(agent, data_dir=tmp_path, level=False) as edge:
        assert await edge.get("k") == {"x": 1}
        # It may be old: first an agent is looked for that has what followed.
        assert (await edge.ask("GET", "/readyz")).status == 503
        monkeypatch.setattr(edge.agent, "_alone_at", 0.0)
        assert (await edge.ask("GET", "/readyz")).status == 200
        upstream = (await edge.ask("GET", "/v1/agent")).document["upstream"]
        assert upstream["age_ms"] > 0
    for options in ({"swarm": "another"}, {"prefixes": ["k"]}):
        async with edge_of(agent, data_dir=tmp_path, level=False, **options) as edge:
            assert (await edge.ask("GET", "/readyz")).status == 503
    file = tmp_path / "replica"
    file.write_bytes(file.read_bytes()[:-1] + b"x")
    async with edge_of(agent, data_dir=tmp_path, level=False) as edge:
        assert (await edge.ask("GET", "/readyz")).status == 503


async def test_an_edge_that_stops_while_it_saves_saves_once_more_afterwards(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    save, under_way, most, may_end = saved.save, [], [], threading.Event()

    def save_to_a_slow_disk(directory: Path, state: saved.Saved) -> None:
        under_way.append(state)
        most.append(len(under_way))
        may_end.wait(SECONDS)
        save(directory, state)
        under_way.remove(state)

    monkeypatch.setattr(saved, "save", save_to_a_slow_disk)
    monkeypatch.setattr(edges, "SAVE_SECONDS", 0.1)
    async with one_agent() as agent, edge_of(agent, data_dir=tmp_path):
        await agent.ask("PUT", "/v1/state/k", 1)
        await until(lambda: under_way)
        asyncio.get_running_loop().call_later(0.1, may_end.set)
    assert most == [1, 1]


async def test_restarted_edge_fetches_only_what_is_missing(agent, tmp_path):
    for number in range(20):
        await agent.ask("PUT", f"/v1/state/k{number}", number)
    async with edge_of(agent, data_dir=tmp_path):
        pass
    await agent.ask("PUT", "/v1/state/late", 1)
    async with edge_of(agent, data_dir=tmp_path) as edge:
        await edge.has("late", 1)
        assert edge.edge.replica.rows == 1
        assert edge.edge.replica.wholes == 0


async def test_edge_with_prefixes_answers_for_no_other_keys(agent):
    await agent.ask("PUT", "/v1/state/app.config.x", 1)
    await agent.ask("PUT", "/v1/state/other", 1)
    async with edge_of(agent, prefixes=["app.config"]) as edge:
        assert await edge.get("app.config") == {"x": 1}
        for key in ("other", "app", "app.configuration"):
            assert (await edge.ask("GET", f"/v1/state/{key}")).reason == "not-held"
        await agent.ask("PUT", "/v1/state/canary.us-east.app.config.x", 2)
        await edge.has("canary.us-east.app.config.x", 2)
        assert edge.edge.state.keys("", 10, "") == [
            "app.config.x",
            "canary.us-east.app.config.x",
        ]


# --- bugs -----------------------------------------------------------------------------------------


async def test_age_of_an_edge_is_right_whatever_the_clock_does(edge, monkeypatch):
    monkeypatch.setattr(upstream, "now_ms", lambda: now_ms() + 3_600_000)
    age = edge.edge.upstream.silence_seconds()
    assert age is not None
    assert age < 3600


async def test_rows_lost_at_an_edge_are_noticed_and_fetched(agent, monkeypatch):
    monkeypatch.setattr(hub, "HASH_BEATS", 1)
    await agent.ask("PUT", "/v1/state/k", 1)
    async with edge_of(agent) as edge:
        state = edge.edge.replica.state
        state._store.remove("k", [row.dot for row in state._store.rows("k")])
        assert edge.value("k") is None
        await edge.has("k", 1)
        assert edge.edge.replica.wholes == 2


@pytest.mark.parametrize("broken", ["take", "publish", "_watch"])
async def test_edge_recovers_from_an_exception(agent, edge, broken, monkeypatch):
    """In applying a frame, in telling watchers of it, and in looking after the connection."""
    monkeypatch.setattr(upstream, "UNSOUND_SECONDS", 0.05)
    place = {
        "take": edge.edge.replica,
        "publish": edge.edge.watchers,
        "_watch": edge.edge.upstream,
    }
    sound = getattr(place[broken], broken)
    met = []

    def fails_once(*given: Any) -> Any:
        if not met:
            met.append(given)
            raise RuntimeError("for a test")
        return sound(*given)

    monkeypatch.setattr(place[broken], broken, fails_once)
    if broken == "_watch":
        edge.edge.upstream._finder.close(edge.edge.upstream.current.socket)
    await agent.ask("PUT", "/v1/state/k", 1)
    await until(lambda: met)
    await agent.ask("PUT", "/v1/state/k", 2)
    await edge.has("k", 2)
    if broken != "_watch":
        await until(lambda: edge.edge.replica.wholes == 2)
