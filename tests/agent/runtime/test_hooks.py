"""Hooks run their actions in order and never delay gossip."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import json
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
import yaml
from aiohttp import web

from gossipswarm_agent.api.types import HookOutcome
from gossipswarm_agent.core.effects import Notify
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.runtime import hooks as hooks_module
from gossipswarm_agent.runtime.addresses import server_of
from gossipswarm_agent.runtime.agent import Agent
from support import ROOT
from support.agent.agents import config_of, put, running, swarm
from support.agent.loopback import HOST
from support.cli.local_swarms import is_alive
from support.waiting import SECONDS, until

EXAMPLE = ROOT / "examples/hooks/coordination.yaml"


@asynccontextmanager
async def hooked(directory: Path, hooks: dict[str, list[Any]]) -> AsyncIterator[Agent]:
    path = directory / "hooks.yaml"
    path.write_text(yaml.safe_dump({"hooks": hooks}))
    async with running(config_of("lonely", hooks=path)) as agent:
        assert agent.hooks is not None
        yield agent


async def outcomes_of(directory: Path, *actions: Any, **detail: Any) -> list[HookOutcome]:
    """What comes of these actions on a conflict with this detail."""
    async with hooked(directory, {"conflict": [*actions]}) as agent:
        return await agent.hooks.run("conflict", detail)


def happen(agent: Agent, event: str, **detail: Any) -> None:
    for callback in list(agent._subscribers):
        callback(Notify(event, detail))


@asynccontextmanager
async def receiver(
    answers: list[int],
) -> AsyncIterator[tuple[str, list[web.BaseRequest], list[bytes]]]:
    """An HTTP server that answers with these statuses in turn, and what it was sent."""
    requests: list[web.BaseRequest] = []
    bodies: list[bytes] = []

    async def handle(request: web.BaseRequest) -> web.Response:
        bodies.append(await request.read())
        requests.append(request)
        return web.Response(status=answers.pop(0) if answers else 200, text="said")

    runner = web.ServerRunner(web.Server(handle))
    await runner.setup()
    site = web.TCPSite(runner, HOST, 0)
    await site.start()
    try:
        yield f"http://{HOST}:{runner.addresses[0][1]}/hook", requests, bodies
    finally:
        await runner.cleanup()


async def test_example_hooks() -> None:
    async with swarm(["us-east", "us-west"], hooks=EXAMPLE) as (east, west):
        assert east.hooks is not None
        [waited] = await east.hooks.run("pre-task", {})
        assert (waited.status, "2 agents" in waited.message) == ("done", True), waited

        [updated] = await east.hooks.run("post-edit", {"file": "src/main.py"})
        assert updated.status == "done", updated
        await until(lambda: west.read(r"file-metadata.src/main\.py") is not None)
        assert west.read(r"file-metadata.src/main\.py.by").value == "agent-0"

        happen(east, "partition-detected", groups=[["us-east"], ["us-west"]], detection_ms=310)
        await until(lambda: east.node.parameters.degraded)
        with pytest.raises(WriteRefused, match="degraded"):
            await east.write(put("a", 1))
        assert not west.node.parameters.degraded

        happen(east, "partition-healed", groups=[["us-east", "us-west"]], duration_ms=1000)
        await until(lambda: len(east.hooks.outcomes) == 6)
        assert [outcome.status for outcome in east.hooks.outcomes] == ["done"] * 6
        assert "compared with agent-1" in east.hooks.outcomes[-1].message
        await east.write(put("a", 1))


async def test_hooks_of_related_events_run_in_order(tmp_path: Path) -> None:
    slow = {"exec": ["sleep", "0.2"]}
    hooks = {
        "partition-detected": [slow, {"builtin": {"name": "degraded-mode", "enabled": True}}],
        "partition-healed": [{"builtin": {"name": "degraded-mode", "enabled": False}}],
    }
    async with hooked(tmp_path, hooks) as agent:
        happen(agent, "partition-detected", groups=[])
        happen(agent, "partition-healed", groups=[])
        await until(lambda: len(agent.hooks.outcomes) == 3)
        assert not agent.node.parameters.degraded


async def test_http_hooks_are_signed(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("HOOK_SECRET", "s3cret")
    async with receiver([]) as (url, requests, bodies):
        action = {"http": {"url": url, "secret_env": "HOOK_SECRET", "headers": {"X-Team": "a"}}}
        [outcome] = await outcomes_of(tmp_path, action, key="app.config")
    assert (outcome.status, outcome.message) == ("done", f"{server_of(url)} answered 200 said")
    headers, body = requests[0].headers, bodies[0]
    signed = headers["X-GossipSwarm-Timestamp"].encode() + b"." + body
    digest = hmac.new(b"s3cret", signed, hashlib.sha256).hexdigest()
    assert headers["X-GossipSwarm-Signature"] == f"sha256={digest}"
    assert headers["X-Team"] == "a"
    document = json.loads(body)
    assert (document["event"], document["agent"]) == ("conflict", "lonely")
    assert document["detail"] == {"key": "app.config"}


@pytest.mark.parametrize(
    ("answers", "requested", "status", "message"),
    [([503, 429], 3, "done", "200 said"), ([403], 1, "failed", "answered 403 said")],
)
async def test_http_hooks_retry_temporary_errors(
    tmp_path: Path, answers: list[int], requested: int, status: str, message: str
) -> None:
    async with (
        receiver(answers) as (url, requests, _),
        hooked(tmp_path, {"conflict": [{"http": url}]}) as agent,
    ):
        [outcome] = await agent.hooks.run("conflict", {})
        assert (len(requests), outcome.status) == (requested, status)
        assert message in outcome.message
        assert agent.hooks.runs == {("conflict", status): 1}


async def test_programs_get_the_event_but_no_secrets(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setenv("GOSSIPSWARM_WRITE_TOKEN", "hidden")
    report = (
        "import json, os, sys; e = os.environ; "
        "print(e['GOSSIPSWARM_EVENT'], e['TEAM'], json.loads(e['GOSSIPSWARM_DETAIL'])['key'], "
        "json.load(sys.stdin)['region'], 'GOSSIPSWARM_WRITE_TOKEN' in e, sys.argv[1:])"
    )
    command = [sys.executable, "-c", report, "a b; $c"]
    action = {"exec": {"command": command, "environment": {"TEAM": "x"}}}
    [outcome] = await outcomes_of(tmp_path, action, key="k")
    assert outcome.message == "conflict x k us-east False ['a b; $c']"
    assert outcome.status == "done"


@pytest.mark.parametrize(
    ("action", "message"),
    [
        ({"http": {"url": f"http://{HOST}:1/x", "retries": 0}}, f"cannot reach http://{HOST}:1: "),
        ({"exec": ["/does/not/exist"]}, "No such file"),
        ({"exec": ["sh", "-c", "seq 100000; echo the reason >&2; exit 3"]}, "ended with 3"),
        ({"builtin": {"name": "log", "message": "it was ${nobody}"}}, "says nothing of 'nobody'"),
    ],
    ids=["no receiver", "no program", "program fails", "unknown field"],
)
async def test_failed_actions_say_why_and_the_next_ones_run(
    tmp_path: Path, action: dict[str, Any], message: str
) -> None:
    update = {"name": "state-update", "key": "after.${key}", "value": ["${key}", 1]}
    async with hooked(tmp_path, {"conflict": [action, {"builtin": update}]}) as agent:
        failed, done = await agent.hooks.run("conflict", {"key": "a.b"})
        assert (failed.status, done.status) == ("failed", "done")
        assert message in failed.message
        assert len(failed.message) < 5000
        assert "exit 3" not in str(action) or failed.message.endswith("the reason")
        assert agent.read(r"after.a\.b").value == ["a.b", 1]


async def test_hanging_programs_are_killed_with_their_children(tmp_path: Path) -> None:
    mark = tmp_path / "child"
    hang = f"sleep 3600 & echo $! > '{mark}'; wait"
    action = {"exec": {"command": ["sh", "-c", hang], "timeout": "1s"}}
    [outcome] = await outcomes_of(tmp_path, action)
    assert outcome.status == "failed"
    assert "not done within 1s" in outcome.message

    if mark.exists():  # on a busy machine it had no time to start
        await until(lambda: not any(is_alive(int(pid)) for pid in mark.read_text().split()))


async def test_hanging_hooks_never_delay_the_agent(tmp_path: Path) -> None:
    action = {"exec": {"command": ["sleep", "3600"], "timeout": "1h"}}
    async with asyncio.timeout(SECONDS), hooked(tmp_path, {"conflict": [action]}) as agent:
        for number in range(200):
            happen(agent, "conflict", number=number)
        for number in range(20):
            await agent.write(put(f"k{number}", number))
        overflow = agent.hooks.runs[("conflict", "overflow")]
        assert overflow >= 200 - hooks_module.WAITING_LIMIT - 1
        # Stopping waits for no hook, either.
