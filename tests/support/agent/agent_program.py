"""``gossipswarm-agent`` as a process, or within this one."""

from __future__ import annotations

import asyncio
import json
import subprocess
import sys
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import aiohttp
import pytest

from gossipswarm_agent import program as programs
from gossipswarm_agent.agent_program import start
from gossipswarm_agent.runtime import configuration
from support.agent.agents import KEY_TEXT
from support.agent.loopback import HOST
from support.ports import free_ports
from support.waiting import SECONDS, until

PROGRAM = [sys.executable, "-c", "from gossipswarm_agent.main import run; run()"]


def fails(*flags: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([*PROGRAM, *flags], capture_output=True, text=True, timeout=SECONDS)


def replace(file: Path, text: str) -> None:
    """Give a file another content at once: whoever looks sees the one or the other."""
    new = file.with_name(f"{file.name}.new")
    new.write_text(text)
    new.replace(file)


class Program:
    """A running gossipswarm-agent."""

    def __init__(self, process: asyncio.subprocess.Process, api: str, log: Path) -> None:
        self.process = process
        self.api = api
        self._log = log

    async def ended(self) -> int:
        """Its exit status, once it has ended by itself."""
        return await asyncio.wait_for(self.process.wait(), SECONDS)

    def lines(self) -> list[dict[str, Any]]:
        """Entries of its log."""
        return [json.loads(line) for line in self._log.read_text().splitlines()]

    async def get(self, path: str) -> Any:
        async with aiohttp.ClientSession() as session, session.get(self.api + path) as response:
            return await response.json()


@asynccontextmanager
async def program(
    directory: Path, name: str, *flags: str, role: str = "agent"
) -> AsyncIterator[Program]:
    """A process of its own, killed at the end if it still runs."""
    (port,) = free_ports(1)
    log = directory / f"{name}.log"
    with log.open("wb") as stderr:
        process = await asyncio.create_subprocess_exec(
            *PROGRAM, *_flags(directory, name, port, role), *flags, stderr=stderr
        )
        try:
            await until(
                lambda: f"{role} started" in log.read_text() or process.returncode is not None
            )
            yield Program(process, f"http://{HOST}:{port}", log)
        finally:
            if process.returncode is None:
                process.kill()
            await process.wait()


@asynccontextmanager
async def program_here(
    monkeypatch: pytest.MonkeyPatch, directory: Path, *flags: str
) -> AsyncIterator[int]:
    """The same within this process, which looks at its files all the time. Yields the port of its API."""
    (port,) = free_ports(1)
    arguments = [*_flags(directory, "one", port), *flags]
    monkeypatch.setattr(sys, "argv", ["gossipswarm-agent", *arguments])
    monkeypatch.setattr(programs, "RELOAD_SECONDS", 0.01)
    task = asyncio.create_task(programs.run(start, *configuration.load(arguments, {})))

    def follows_its_files() -> bool:
        return any(each.get_name() == "configuration" for each in asyncio.all_tasks())

    try:
        await until(lambda: task.done() or follows_its_files())
        if task.done():
            task.result()  # says why
        yield port
    finally:
        task.cancel()
        await asyncio.wait([task])


def _flags(directory: Path, name: str, api_port: int, role: str = "agent") -> list[str]:
    flags = ["--name", name, "--region", "us-east", "--swarm", "test"]
    flags += ["--api-port", str(api_port), "--data-dir", str(directory / name)]
    if role == "edge":
        return [*flags, "--role", "edge"]
    (directory / "keys").write_text(KEY_TEXT)
    return [*flags, "--gossip-port", "0", "--keys-file", str(directory / "keys")]
