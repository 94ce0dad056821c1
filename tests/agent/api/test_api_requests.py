"""Every operation, called by everybody with generated requests: answers are as documented, and nothing stays behind."""

from __future__ import annotations

import asyncio
import copy
import gc
import json
import random
import tracemalloc
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final, get_args
from urllib.parse import quote, urlencode

import aiohttp
import msgspec
import pytest

from gossipswarm_agent.api.examples import example
from gossipswarm_agent.api.openapi import document
from gossipswarm_agent.api.operations import Operation
from gossipswarm_agent.api.problems import CONTENT_TYPE as PROBLEM
from gossipswarm_agent.api.table import TABLE
from gossipswarm_agent.runtime.config import Tokens
from support.agent.served import Served, served
from support.waiting import SECONDS, until

DOCUMENT: Final = document(TABLE)
TOKENS: Final = {"nobody": None, "reader": "reads", "writer": "writes"}
REQUESTS: Final = 6
"""For each operation and caller; the first is sound."""
GROWTH_BYTES: Final = 1 << 20
"""Far less than a few hundred bytes kept for each request."""
ODD: Final[list[Any]] = [
    None, True, 0, -1, 2**63, 2**70, 1.5, "", "x", "\0", "ä", "\\", "a.b", "$swarm.config", "../..", "x" * 600,
    "a:" + "9" * 4400,
    "10ms", [], {}, [[]], {"": 1}, {"a": {"b": None}},
]  # fmt: skip
DEEP: Final = b'{"detail":' + b"[" * 3000 + b"]" * 3000 + b"}"


class Request(msgspec.Struct):
    """What is sent."""

    path: str
    headers: dict[str, str]
    body: bytes | None


def requests(operation: Operation, rng: random.Random) -> Iterator[Request]:
    """A sound request, and variations of it that may be sound or not."""
    body = {"a": 1} if operation.body is object else operation.body and example(operation.body)
    yield _request(operation, "app", {}, {}, body)
    for _ in range(REQUESTS - 1):
        described = DOCUMENT["paths"][operation.path][operation.method.lower()]
        query, headers = {}, {}
        for parameter in described.get("parameters", ()):
            if parameter["in"] == "query" and rng.random() < 0.3:
                query[parameter["name"]] = _value(parameter["schema"], rng)
            elif parameter["in"] == "header" and rng.random() < 0.2:
                headers[parameter["name"]] = rng.choice(["*", '"x"', "x", "elsewhere-7", ""])
        if "timeout" in query or "wait" in query:
            query["timeout"] = rng.choice(["0", "10ms", "soon"])
        if rng.random() < 0.1:
            query["unknown"] = "1"
        tail = str(rng.choice(ODD))
        yield _request(operation, tail, query, headers, _varied(body, rng))


def _request(
    operation: Operation, tail: str, query: dict[str, str], headers: dict[str, str], body: Any
) -> Request:
    path = operation.path.partition("{")[0] + (quote(tail) if "{" in operation.path else "")
    sent = body if body is None or isinstance(body, bytes) else json.dumps(body).encode()
    return Request(f"{path}?{urlencode(query)}" if query else path, headers, sent)


def _value(schema: dict[str, Any], rng: random.Random) -> str:
    sound = [*schema.get("enum", ()), schema.get("default"), schema.get("minimum"), "true", "app"]
    return str(rng.choice([*sound, rng.choice(ODD)]))


def _varied(body: Any, rng: random.Random) -> Any:
    if body is None:
        return None
    if rng.random() < 0.2:
        return rng.choice([b"", b"{", b"\xff", b"[1,", DEEP, json.dumps(rng.choice(ODD)).encode()])
    varied = copy.deepcopy(body)
    if isinstance(varied, dict) and varied:
        varied[rng.choice([*varied, "unknown"])] = rng.choice(ODD)
    return varied


async def check(agent: Served, operation: Operation, request: Request, caller: str) -> None:
    """Send it. The answer must be one that the document has for this caller."""
    token = TOKENS[caller]
    headers = {**request.headers, **({} if token is None else {"Authorization": f"Bearer {token}"})}
    async with agent.session.request(
        operation.method,
        aiohttp.client.URL(agent.url + request.path, encoded=True),
        data=request.body,
        headers=headers,
        skip_auto_headers=["Content-Type"],
        timeout=aiohttp.ClientTimeout(total=SECONDS),
    ) as response:
        status, media = response.status, response.content_type
        about = (operation.method, request, caller, status)
        described = DOCUMENT["paths"][operation.path][operation.method.lower()]["responses"]
        assert str(status) in described, about
        assert status != 500, about
        refused = {
            "nobody": operation.scope != "open" and 401,
            "reader": operation.scope == "write" and 403,
            "writer": False,
        }[caller]
        assert (status if status in (401, 403) else False) == refused, about
        if media == "text/event-stream":
            assert await response.content.readline()
            response.close()
            return
        body = await response.read()
    if status == 304:
        assert not body
    elif status >= 400:
        assert media == PROBLEM, about
        assert msgspec.json.decode(body)["status"] == status
    else:
        _check_answer(operation, media, body)


def _check_answer(operation: Operation, media: str, body: bytes) -> None:
    kind = operation.answers[media]
    if kind in (None, dict):
        return
    kinds = get_args(kind) or (kind,)
    for line in body.splitlines():
        found = msgspec.json.decode(line)
        fitting = [each for each in kinds if found.keys() <= {*each.__struct_encode_fields__}]
        assert fitting, (operation.path, line)
        msgspec.json.decode(line, type=fitting[0])


async def restore(agent: Served) -> None:
    """Undo what requests may have changed for good."""
    headers = {"Authorization": "Bearer writes"}
    for path, order in (
        ("drain", {"hold": "0"}),
        ("drop-list", {}),
        ("degraded-mode", {"enabled": False, "scope": "agent"}),
        ("degraded-mode", {"enabled": False}),
    ):
        answer = await agent.ask("POST", f"/v1/admin/{path}", order, headers=headers)
        assert answer.status == 200, answer


@pytest.mark.slow
async def test_generated_requests_get_documented_answers_without_leaks():
    async with served("us-east", "us-west", tokens=Tokens(read="reads", write="writes")) as [
        agent,
        _,
    ]:

        async def ask_everything() -> None:
            for operation in TABLE.operations:
                for caller in TOKENS:
                    rng = random.Random(f"{operation.method} {operation.path} {caller}")
                    for request in requests(operation, rng):
                        await check(agent, operation, request, caller)
                await restore(agent)

        def held() -> tuple[int, int]:
            return len(asyncio.all_tasks()), len([*Path("/proc/self/fd").iterdir()])

        tracemalloc.start()
        try:
            await ask_everything()
            before, size = held(), tracemalloc.get_traced_memory()[0]
            await ask_everything()
            gc.collect()
            assert tracemalloc.get_traced_memory()[0] - size < GROWTH_BYTES
        finally:
            tracemalloc.stop()
        await until(lambda: all(now <= then for now, then in zip(held(), before, strict=True)))
