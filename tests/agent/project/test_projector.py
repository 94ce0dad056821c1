"""An agent keeps parts of the state in files: through bursts, trials, restarts and disk errors."""

from __future__ import annotations

import asyncio
import json
import os
import threading
import time
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.project import following
from gossipswarm_agent.project.projections import parse_projections
from support.agent.agents import config_of, put, running, seed_of
from support.agent.disks import small_disk
from support.agent.projection import document, follower_of, metric, projected, projecting, shows
from support.waiting import until

# --- following ------------------------------------------------------------------------------------


async def test_deleted_keys_leave_the_files(tmp_path: Path) -> None:
    file, directory = tmp_path / "app.json", tmp_path / "config"
    async with projecting(projected(file), projected(directory, format="dir")) as agent:
        await agent.write(put("app", {"a": 1, "b": {"c": 2}}))
        await until((directory / "b.c").exists)
        await agent.write([Mutation("delete", "app.b")])
        await until(lambda: shows(file, {"a": 1}) and not os.path.lexists(directory / "b.c"))
        assert (directory / "a").read_text() == "1"
        await agent.write([Mutation("delete", "app")])
        await until(lambda: shows(file, {}) and not os.path.lexists(directory / "a"))


async def test_only_changes_of_its_value_write_a_file(file: Path) -> None:
    async with projecting(projected(file, prefix="app.config")) as agent:
        await until(lambda: agent.ready)
        await agent.write(put("app.configuration", 1))
        await agent.write(put("app.con", 1))
        await agent.write(put("app.config.x", 1))
        await until(lambda: shows(file, {"x": 1}))
        await until(lambda: metric(agent, "writes_total") == 2)  # the empty one, and x
        await agent.write(put("app", 5))
        await until(lambda: shows(file, {}))


async def test_burst_of_updates_is_few_file_writes(file: Path) -> None:
    async with projecting(projected(file)) as agent:
        await until(lambda: agent.ready)
        begun = time.monotonic()
        for number in range(300):
            await agent.write(put("app.number", number))
        await until(lambda: shows(file, {"number": 299}))
        took = time.monotonic() - begun
        writes = metric(agent, "writes_total")
        assert writes is not None
        assert writes <= 3 + took / following.GAP_SECONDS


async def test_rendering_and_syncing_do_not_block_the_event_loop(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    directory, threads = tmp_path / "config", set()
    real_sync, real_render = os.fsync, following.render

    def sync(descriptor: int) -> None:
        threads.add(threading.current_thread())
        real_sync(descriptor)

    def render(*arguments: Any) -> Any:
        threads.add(threading.current_thread())
        return real_render(*arguments)

    monkeypatch.setattr(os, "fsync", sync)
    monkeypatch.setattr(following, "render", render)
    async with projecting(
        projected(directory, format="dir"),
        projected(tmp_path / "app.yaml", format="yaml"),
        projected(tmp_path / "app.env", format="env"),
    ) as agent:
        await until(lambda: agent.ready)
        leaves = {f"service-{number}": {"ttl": number} for number in range(300)}
        await agent.write(put("app", leaves))
        await until(lambda: len(list(directory.glob("service-*"))) == 300)
        assert (directory / "service-7.ttl").read_text() == "7"
        await until(lambda: b"SERVICE_299_TTL=299" in (tmp_path / "app.env").read_bytes())
    assert threads
    assert threading.current_thread() not in threads


async def test_changed_or_removed_file_is_restored(
    file: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(following, "CHECK_SECONDS", 0.05)
    async with projecting(projected(file)) as agent:
        await agent.write(put("app.x", 1))
        await until(lambda: shows(file, {"x": 1}))
        file.write_text("{}")  # noqa: ASYNC240 - nothing to wait for
        await until(lambda: shows(file, {"x": 1}))
        file.unlink()  # noqa: ASYNC240
        await until(lambda: shows(file, {"x": 1}))
        await until(lambda: "changed by somebody else" in caplog.text)


# --- trials ---------------------------------------------------------------------------------------


async def test_trial_shows_in_its_region_until_it_ends(tmp_path: Path) -> None:
    file, other = tmp_path / "app.json", tmp_path / "other.json"
    base = {"ttl": 60, "flags": {"new": False, "old": True}}
    async with projecting(projected(file), projected(other, prefix="other")) as agent:
        await agent.write(put("app", base))
        await until(lambda: shows(file, base))
        await agent.write([Mutation("leaf", "canary.us-west.app.ttl", 1)])
        await agent.write(
            [
                Mutation("leaf", "canary.us-east.app.flags.new", True),
                Mutation("leaf", "canary.us-east.app.flags.old", None),
            ]
        )
        trial = {"ttl": 60, "flags": {"new": True}}
        await until(lambda: shows(file, trial))
        await until(
            lambda: any(each.shown and each.shown.on_trial for each in agent.projector.followers)
        )
        # What others write below the prefix shows through.
        await agent.write(put("app.ttl", 61))
        await until(lambda: shows(file, {**trial, "ttl": 61}))
        await agent.write([Mutation("delete", "canary.us-east.app")])
        await until(lambda: shows(file, {**base, "ttl": 61}))
        assert document(other) == {}


async def test_trial_may_delete_a_parent_of_the_prefix(
    file: Path,
) -> None:
    async with projecting(projected(file, prefix="app.config.web")) as agent:
        await agent.write(put("app.config.web", {"ttl": 1}))
        await until(lambda: shows(file, {"ttl": 1}))
        await agent.write([Mutation("leaf", "canary.us-east.app.config", None)])
        await until(lambda: shows(file, {}))
        await agent.write([Mutation("delete", "canary")])
        await until(lambda: shows(file, {"ttl": 1}))


# --- readiness and restart ------------------------------------------------------------------------


async def test_agent_is_ready_once_its_files_are_written(tmp_path: Path) -> None:
    file = tmp_path / "config" / "app.json"
    async with projecting(projected(file)) as agent:
        await until(lambda: follower_of(agent).trouble)
        assert agent.unreadiness == (
            f"app is not yet projected to {file}: No such file or directory: {file.parent}/.app.json.gossipswarm"
        )
        file.parent.mkdir()
        await until(lambda: agent.ready)
        assert document(file) == {}


async def test_agent_that_has_met_no_peer_writes_no_file(file: Path) -> None:
    async with projecting(projected(file)) as agent:
        await agent.write(put("app.x", 1))
        await until(lambda: shows(file, {"x": 1}))
    # It starts with nothing, and the other that ought to exist does not answer.
    config = config_of(
        "one",
        project=parse_projections([projected(file)]),
        declared={"one": "us-east", "two": "us-east"},
    )
    async with running(config) as agent:
        await asyncio.sleep(0.3)  # it must not happen at any time: there is nothing to wait for
        assert str(agent.unreadiness).startswith("the agent has not yet met anybody of its swarm")
        assert document(file) == {"x": 1}


async def test_lone_agent_that_lost_its_data_keeps_its_files(
    file: Path,
) -> None:
    async with projecting(projected(file)) as agent:
        await agent.write(put("app.x", 1))
        await until(lambda: shows(file, {"x": 1}))
    async with projecting(projected(file)) as agent:
        await until(lambda: follower_of(agent).trouble)
        assert "or something is written" in str(agent.unreadiness)
        await agent.write(put("other", 1))
        failures = follower_of(agent).failures
        await until(lambda: follower_of(agent).failures > failures + 1 or agent.ready)
        assert document(file) == {"x": 1}
        await agent.write(put("app.x", 2))
        await until(lambda: shows(file, {"x": 2}) and agent.ready)
        await agent.write([Mutation("delete", "app")])
        await until(lambda: shows(file, {}))


async def test_swarm_that_lost_its_data_replaces_nothing_by_nothing(file: Path) -> None:
    for life in ("first", "second"):
        async with (
            projecting(projected(file)) as one,
            running(config_of("two", seeds=[seed_of(one)])) as two,
        ):
            await until(lambda agent=one: agent.node.catching_up.learnt)
            await two.write(put("other", life))
            await until(lambda agent=one: agent.read("other"))
            if life == "first":
                await two.write(put("app.x", 1))
                await until(lambda: shows(file, {"x": 1}))
                continue
            failures = follower_of(one).failures
            await until(
                lambda agent=one, n=failures: follower_of(agent).failures > n + 1 or agent.ready
            )
            assert document(file) == {"x": 1}


# --- trouble --------------------------------------------------------------------------------------


async def test_full_disk_is_reported_and_recovered_from(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    with small_disk(tmp_path / "disk", 64) as disk:
        file, filling = disk / "app.json", disk / "filling"
        async with projecting(projected(file)) as agent:
            await agent.write(put("app.x", 1))
            await until(lambda: shows(file, {"x": 1}))
            filling.write_bytes(b"x" * 40_000)
            await agent.write(put("app.x", "y" * 30_000))
            await until(lambda: agent.projector.trouble)
            assert agent.ready, "what it has is still good"
            assert "No space left on device" in str(agent.projector.trouble)
            assert f"{file} stays at version" in str(agent.projector.trouble)
            assert metric(agent, "trouble") == 1
            assert document(file) == {"x": 1}
            filling.unlink()
            await until(lambda: shows(file, {"x": "y" * 30_000}))
            await until(lambda: agent.projector.trouble is None)
            assert metric(agent, "trouble") == 0
            assert metric(agent, "failures_total")
    said = [record for record in caplog.records if record.message == "cannot project"]
    assert len(said) == 1, "once, not at every attempt"


async def test_unrepresentable_value_stops_only_its_file(tmp_path: Path) -> None:
    variables, file = tmp_path / "app.env", tmp_path / "app.json"
    async with projecting(projected(variables, format="env"), projected(file)) as agent:
        await agent.write(put("app", {"a": {"b": 1}}))
        await until(lambda: variables.exists() and variables.read_text() == "APP_A_B=1\n")
        await agent.write(put("app.a_b", 2))
        await until(lambda: shows(file, {"a": {"b": 1}, "a_b": 2}))
        await until(lambda: agent.projector.trouble)
        [of_variables, _] = agent.projector.followers
        assert "app.a.b and app.a_b are both APP_A_B" in str(of_variables.trouble)
        assert variables.read_text() == "APP_A_B=1\n"
        await agent.write([Mutation("delete", "app.a")])
        await until(lambda: variables.read_text() == "APP_A_B=2\n")


async def test_exception_in_one_projection_spares_the_others(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    one, two = tmp_path / "one.json", tmp_path / "two.json"
    real = following.render

    def render(value: Any, format_: Any, prefix: str, variables: Any) -> Any:
        if prefix == "one" and value == {"x": 1}:
            raise TypeError("a bug")
        return real(value, format_, prefix, variables)

    monkeypatch.setattr(following, "render", render)
    async with projecting(projected(one, prefix="one"), projected(two, prefix="two")) as agent:
        await until(lambda: agent.ready)
        await agent.write([*put("one.x", 1), *put("two.x", 1)])
        await until(lambda: shows(two, {"x": 1}))
        await until(lambda: agent.projector.trouble)
        assert "a fault in the agent" in str(agent.projector.trouble)
        await agent.write(put("one.x", 2))
        await until(lambda: shows(one, {"x": 2}))
    assert any(record.exc_info for record in caplog.records if record.message == "cannot project")


# --- reports --------------------------------------------------------------------------------------


async def test_files_are_reported_within_a_size_limit(tmp_path: Path) -> None:
    told: list[None] = []
    entries = [projected(tmp_path / f"{number}.json") for number in range(20)]
    async with projecting(*entries) as agent:
        agent.projector.subscribe(lambda: told.append(None))
        [result] = await agent.write(put("app.x", 1))
        await until(
            lambda: all(
                each.applied and each.shown and each.shown.dot == result.dot
                for each in agent.projector.followers
            )
        )
        assert len(told) >= len(entries)
        report = json.loads(agent.projector.report(1 << 20))
        assert (len(report["projections"]), report["left_out"]) == (20, 0)
        assert report["projections"][0]["dot"] == result.dot
        assert report["projections"][0]["applied"] is True
        short = agent.projector.report(1000)
        assert len(short) <= 1000
        assert len(json.loads(short)["projections"]) + json.loads(short)["left_out"] == 20
        assert json.loads(agent.projector.report(64)) == {"projections": [], "left_out": 20}
