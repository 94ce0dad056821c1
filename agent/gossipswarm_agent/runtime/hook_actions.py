"""Carrying out one action of a hook. Whatever goes wrong is an ``ActionFailed`` with a message."""

from __future__ import annotations

import asyncio
import hashlib
import hmac
import logging
import os
import re
import signal
import time
from collections.abc import Callable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Final

import msgspec

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.parameters import SETTINGS_KEY
from gossipswarm_agent.core.wire.rows import Note
from gossipswarm_agent.runtime.configuration import PREFIX
from gossipswarm_agent.runtime.driver import Driver
from gossipswarm_agent.runtime.hooks_file import (
    Action,
    AntiEntropy,
    DegradedMode,
    Exec,
    Http,
    Log,
    StateUpdate,
    WaitConverged,
)
from gossipswarm_agent.runtime.posting import post
from gossipswarm_agent.runtime.tasks import pauses

OUTPUT_KEPT: Final = 4096
"""Bytes of a program's output that are kept, from its end."""
_RETRY_SECONDS: Final = (0.2, 5.0)
_FIELD: Final = re.compile(r"\$\{([A-Za-z0-9_.-]+)\}")
_KILL_SECONDS: Final = 1.0

_log = logging.getLogger(__name__)


class ActionFailed(Exception):
    """An action did not do what it should; the message says why."""


class Occasion(msgspec.Struct, frozen=True):
    """An event as actions see it. As JSON it is what receivers of hooks and programs get."""

    event: str
    agent: str
    region: str
    swarm: str
    at: str
    """RFC 3339 in UTC."""
    detail: dict[str, Any]


async def perform(driver: Driver, action: Action, occasion: Occasion) -> str:
    """Carry out ``action`` within its timeout; what it had to say. Raises ActionFailed."""
    try:
        async with asyncio.timeout(action.seconds):
            return await _perform(driver, action, occasion)
    except TimeoutError:
        raise ActionFailed(f"not done within {action.timeout}") from None
    except WriteRefused as refused:
        raise ActionFailed(f"{refused.reason}: {refused.detail}") from None
    except OSError as error:
        raise ActionFailed(str(error)) from None


async def _perform(driver: Driver, action: Action, occasion: Occasion) -> str:
    match action:
        case DegradedMode():
            return await _degrade(driver, action)
        case AntiEntropy():
            report = await driver.compare(action.peer, action.seconds)
            return f"compared with {report.peer}: {report.buckets_different} buckets differed"
        case StateUpdate():
            # A value is one segment, whatever dots it has: a file name must not become a path of keys.
            key = paths.check(_substitute(action.key, occasion, paths.escape))
            value = _fill(action.value, occasion)
            results = await driver.write(
                [Mutation("put", key, value, note=Note(f"hook {occasion.event}"))], traced=True
            )
            return f"wrote {key} as {results[0].dot or 'before'}"
        case WaitConverged():
            return await _wait_converged(driver, action)
        case Log():
            _log.log(
                logging.getLevelNamesMapping()[action.level.upper()],
                _substitute(action.message, occasion),
                extra={"event": occasion.event, "detail": occasion.detail},
            )
            return ""
        case Http():
            return await _post(action, occasion)
        case Exec():
            return await _run(action, occasion)


async def _degrade(driver: Driver, action: DegradedMode) -> str:
    if action.scope == "agent":
        driver.degrade(action.enabled)
    else:
        key = f"{SETTINGS_KEY}.degraded_mode"
        await driver.write([Mutation("leaf", key, action.enabled)], system=True)
    return f"degraded mode {'on' if action.enabled else 'off'}"


async def _wait_converged(driver: Driver, action: WaitConverged) -> str:
    mark = Mutation("leaf", f"$swarm.marks.{paths.escape(driver.node.identity.name)}", time.time())
    [result] = await driver.write([mark], traced=True, system=True)
    reached = await driver.wait_converged(result.dot, action.threshold, action.seconds)
    if not reached.converged:
        raise ActionFailed(f"{reached.received} of {reached.agents} agents have it")
    return f"{reached.share:.0%} of {reached.agents} agents in {reached.duration_ms:.0f} ms"


async def _post(action: Http, occasion: Occasion) -> str:
    body = msgspec.json.encode(occasion)
    headers = {
        "X-GossipSwarm-Event": occasion.event,
        **_signature(_secret(action), body),
        **action.headers,
    }
    for attempt, pause in enumerate(pauses(*_RETRY_SECONDS)):
        answer = await post(action.url, body, headers, by_proxy=True)
        told = f"{answer.detail} {answer.said}".rstrip()
        if answer.accepted:
            break
        if not answer.again or attempt == action.retries:
            raise ActionFailed(told)
        await asyncio.sleep(pause)
    return told


def _secret(action: Http) -> bytes | None:
    if action.secret_env is not None:
        secret = os.environ.get(action.secret_env)
        if not secret:
            raise ActionFailed(f"the environment has no {action.secret_env}")
        return secret.encode()
    if action.secret_file is not None:
        return Path(action.secret_file).read_bytes().strip()
    return None


def _signature(secret: bytes | None, body: bytes) -> dict[str, str]:
    """Headers that prove who sent ``body``, and when: HMAC-SHA256 over ``timestamp.body``."""
    if secret is None:
        return {}
    stamp = str(int(time.time()))
    digest = hmac.new(secret, stamp.encode() + b"." + body, hashlib.sha256).hexdigest()
    return {"X-GossipSwarm-Timestamp": stamp, "X-GossipSwarm-Signature": f"sha256={digest}"}


# --- exec -----------------------------------------------------------------------------------------


def environment_of(occasion: Occasion, given: Mapping[str, str]) -> dict[str, str]:
    """What a program is told: the agent's environment without its secrets, and the event."""
    own = {name: value for name, value in os.environ.items() if not name.startswith(PREFIX)}
    said = msgspec.structs.asdict(occasion)
    said["detail"] = msgspec.json.encode(occasion.detail).decode()
    return {**own, **{f"{PREFIX}{name.upper()}": text for name, text in said.items()}, **given}


async def _run(action: Exec, occasion: Occasion) -> str:
    process = await asyncio.create_subprocess_exec(
        *action.command,
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        stderr=asyncio.subprocess.STDOUT,
        env=environment_of(occasion, action.environment),
        start_new_session=True,
    )
    try:
        output = await _converse(process, msgspec.json.encode(occasion))
        status = await process.wait()
    finally:
        # Its children as well, and also when it ended well: a hook leaves nothing behind.
        with suppress(ProcessLookupError, PermissionError):
            os.killpg(process.pid, signal.SIGKILL)
        if process.returncode is None:
            with suppress(TimeoutError):
                async with asyncio.timeout(_KILL_SECONDS):
                    await process.wait()
    said = output.decode(errors="replace").strip()
    if status != 0:
        raise ActionFailed(f"{action.command[0]} ended with {status}: {said}".rstrip(": "))
    return said


async def _converse(process: asyncio.subprocess.Process, document: bytes) -> bytes:
    """Give the event to the program and read what it says, keeping the end of it."""
    assert process.stdin is not None
    assert process.stdout is not None
    # It may not care for its input, or have ended already: uvloop calls that a RuntimeError.
    with suppress(ConnectionError, RuntimeError):
        process.stdin.write(document)
        await process.stdin.drain()
    with suppress(ConnectionError, RuntimeError):
        process.stdin.close()
    kept = b""
    while piece := await process.stdout.read(1 << 16):
        kept = (kept + piece)[-OUTPUT_KEPT:]
    return kept


# --- what the event says, in keys and values ------------------------------------------------------


def _lookup(occasion: Occasion, name: str) -> str:
    value = {**msgspec.structs.asdict(occasion), **occasion.detail}.get(name)
    if value is None:
        raise ActionFailed(f"the event {occasion.event} says nothing of {name!r}")
    return value if isinstance(value, str) else msgspec.json.encode(value).decode()


def _substitute(text: str, occasion: Occasion, escape: Callable[[str], str] = str) -> str:
    return _FIELD.sub(lambda found: escape(_lookup(occasion, found[1])), text)


def _fill(value: Any, occasion: Occasion) -> Any:
    if isinstance(value, str):
        return _substitute(value, occasion)
    if isinstance(value, list):
        return [_fill(item, occasion) for item in value]
    if isinstance(value, dict):
        return {name: _fill(item, occasion) for name, item in value.items()}
    return value
