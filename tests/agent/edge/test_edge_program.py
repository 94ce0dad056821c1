"""``gossipswarm-agent --role edge`` as a process beside agents that hang and die."""

from __future__ import annotations

import asyncio
import json
import os
import signal
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from gossipswarm_agent.edge.config import edge_config
from gossipswarm_agent.runtime.config import ConfigError
from gossipswarm_agent.runtime.configuration import load
from support import ROOT
from support.agent.agent_program import Program, fails, program, replace
from support.waiting import until


def edge_program(directory: Path, upstream: Sequence[str], *flags: str):
    addresses = ",".join(url.removeprefix("http://") for url in upstream)
    return program(directory, "edge", "--upstream", addresses, *flags, role="edge")


async def is_ready(running: Program) -> bool:
    return bool((await running.get("/v1/agent"))["ready"])


async def put(running: Program, key: str, value: Any) -> int:
    async with (
        aiohttp.ClientSession() as session,
        session.put(f"{running.api}/v1/state/{key}", json=value) as response,
    ):
        return response.status


@pytest.mark.slow
async def test_edge_survives_hanging_and_dying_agents(tmp_path: Path) -> None:
    """Its readers never see an older value; started again without any agent, it serves the last one."""
    async with program(tmp_path, "one") as one:
        seeds = ("--seeds", (await one.get("/v1/agent"))["gossip"])
        async with (
            program(tmp_path, "two", *seeds) as two,
            edge_program(tmp_path, [one.api, two.api]) as edge,
        ):
            agents = {"one": one, "two": two}
            for running in (one, two, edge):
                await until(lambda running=running: is_ready(running))
            seen = [0]

            async def read() -> None:
                async with aiohttp.ClientSession() as session:
                    while True:
                        async with session.get(f"{edge.api}/v1/state/counter") as response:
                            seen.append((await response.json()).get("value", 0))
                        await asyncio.sleep(0.01)

            async def taken(running: Program, value: int) -> bool:
                return await put(running, "counter", value) == 200

            async def followed(former: str | None = None) -> str | None:
                """The agent that the edge follows, if it is another one."""
                agent: str | None = (await edge.get("/v1/agent"))["upstream"]["agent"]
                return None if agent == former else agent

            reading = asyncio.create_task(read())
            for last, fault in ((10, signal.SIGSTOP), (20, signal.SIGSTOP), (30, signal.SIGKILL)):
                former = await until(followed)
                # Nothing may be on its way to the one that is stopped: it would be the latest write once it goes on.
                [other] = agents.keys() - {former}
                for number in range(last - 9, last):
                    assert await put(agents[other], "counter", number) == 200
                agents[former].process.send_signal(fault)
                await until(lambda former=former: followed(former))
                # On a busy machine it may look for an agent once more, and says 503 meanwhile.
                await until(lambda last=last: taken(edge, last))
                await until(lambda last=last: seen[-1] == last)
                if fault is signal.SIGSTOP:
                    agents[former].process.send_signal(signal.SIGCONT)
            reading.cancel()
            assert seen == sorted(seen)
            edge.process.send_signal(signal.SIGTERM)
            assert await edge.process.wait() == 0

    async with edge_program(tmp_path, [one.api]) as edge:
        reading = await edge.get("/v1/state/counter")
        assert (reading["value"], reading["degraded"]) == (30, True)
        assert await put(edge, "k", 2) == 503


async def test_running_edge_reloads_its_tokens(
    tmp_path: Path,
) -> None:
    file, token = tmp_path / "edge.yaml", tmp_path / "token"
    token.write_text("secret")
    file.write_text(f"project: [{{prefix: app, path: {tmp_path}/app.json}}]\n")
    async with edge_program(tmp_path, ["127.0.0.1:9"], "--config", str(file)) as edge:
        replace(file, "projct: []\n")
        await until(lambda: any("of no use" in line["message"] for line in edge.lines()))
        replace(file, f"project: []\nread_token_file: {token}\nwrite_token_file: {token}\n")
        await until(lambda: any(line["message"] == "tokens as configured" for line in edge.lines()))
        for_restart = [line["options"] for line in edge.lines() if "restart" in line["message"]]
        assert for_restart
        assert all(options == ["project"] for options in for_restart)
        assert (await edge.get("/v1/state/k"))["status"] == 401


def test_published_failover_times_are_below_a_second() -> None:
    """Which the documentation promises."""
    figures = json.loads((ROOT / "docs" / "results" / "edges.json").read_text("utf-8"))["figures"]
    assert max(figures["killed_max_ms"], figures["stopped_max_ms"]) < 1000


def test_invalid_edge_options_are_refused() -> None:
    base = ("--role", "edge", "--region", "r", "--swarm", "s", "--api-port", "0")
    missing = fails(*base)
    assert missing.returncode == 2
    assert "upstream is missing" in missing.stderr
    for flags, said in (
        (("--upstream", "nonsense"), "nonsense"),
        (("--upstream", "a:1", "--prefixes", "a..b"), "prefixes"),
        (("--role", "edgy"), "role"),
    ):
        with pytest.raises(ConfigError, match=said):
            edge_config(load([*base, *flags], {})[0], "127.0.0.1:1")


def test_edge_does_not_import_what_only_agents_need() -> None:
    listing = "import sys, gossipswarm_agent.edge.serving; print(*sys.modules)"
    loaded = set(os.popen(f'"{sys.executable}" -c "{listing}"').read().split())
    assert "gossipswarm_agent.edge.serving" in loaded
    assert not loaded & {
        "gossipswarm_agent.edge.hub",
        "gossipswarm_agent.core.node",
        "gossipswarm_agent.runtime.agent",
        "cryptography",
    }
