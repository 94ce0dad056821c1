"""Programs that ask for flags with the published SDKs of OpenFeature."""

from __future__ import annotations

import asyncio
import json
import shutil
import subprocess
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager
from typing import Any

import pytest
from openfeature import api
from openfeature.contrib.provider.ofrep import OFREPProvider
from openfeature.evaluation_context import EvaluationContext
from openfeature.flag_evaluation import FlagEvaluationDetails

from support import ROOT
from support.waiting import SECONDS

PROGRAMS = ROOT / "tests" / "javascript"
_KINDS = {bool: "boolean", str: "string", int: "integer", float: "float"}


async def python(url: str, name: str, default: Any, **context: Any) -> FlagEvaluationDetails[Any]:
    """What the Python SDK says of a flag, for somebody whom these attributes describe."""
    asked = f"get_{_KINDS.get(type(default), 'object')}_details"

    def ask() -> FlagEvaluationDetails[Any]:
        api.set_provider_and_wait(OFREPProvider(url, timeout=SECONDS), url)
        return getattr(api.get_client(url), asked)(name, default, EvaluationContext(None, context))

    return await asyncio.to_thread(ask)


def need_node() -> str:
    """Node.js, with the packages of the lock file. Skips the test where it is missing."""
    node, npm = shutil.which("node"), shutil.which("npm")
    if node is None or npm is None:
        pytest.skip("the JavaScript SDKs need node 20 or later and npm on the path")
    installed = PROGRAMS / "node_modules" / ".package-lock.json"
    lock = PROGRAMS / "package-lock.json"
    if not installed.exists() or installed.stat().st_mtime < lock.stat().st_mtime:
        done = subprocess.run(
            [npm, "ci", "--no-audit", "--no-fund"], cwd=PROGRAMS, capture_output=True, text=True
        )
        if done.returncode:
            pytest.skip(f"npm ci in {PROGRAMS} failed: {done.stderr[-300:]}")
    return node


async def javascript(url: str, context: Mapping[str, Any], **wanted: Any) -> list[dict[str, Any]]:
    """What the JavaScript SDK for servers says of flags, which are given with the program's defaults."""
    flags = [f"{name}={json.dumps(default)}" for name, default in wanted.items()]
    async with _run("server.mjs", url, json.dumps(context), *flags) as output:
        return [json.loads(line) async for line in output]


@asynccontextmanager
async def page(url: str, name: str) -> AsyncIterator[AsyncIterator[str]]:
    """The values of a flag that a page shows, which its provider keeps up to date."""
    async with _run("web.mjs", url, name) as output:
        yield (json.loads(line) async for line in output)


@asynccontextmanager
async def _run(program: str, *arguments: str) -> AsyncIterator[asyncio.StreamReader]:
    process = await asyncio.create_subprocess_exec(
        need_node(), program, *arguments, cwd=PROGRAMS, stdout=subprocess.PIPE
    )
    assert process.stdout is not None
    try:
        yield process.stdout
    finally:
        if process.returncode is None:
            process.kill()
        await process.wait()
