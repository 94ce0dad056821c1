"""Edges pass writes on to their agent: the same answers, and never the same write twice."""

from __future__ import annotations

import asyncio
import io
import json
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock

import aiohttp
import pytest

from gossipswarm_agent.api.server import serve
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.edge import frames, upstream
from gossipswarm_agent.runtime.config import Seed, Tokens
from gossipswarm_agent.runtime.ports import bind_api
from support.agent.edges import edge_of
from support.agent.served import Served, one_agent, served
from support.certificates import Certificate
from support.waiting import until


def close_connections(agent: Served) -> None:
    for connection in list(agent.server.connections):
        connection.force_close()


async def test_edge_reads_its_own_writes(agent, edge):
    for number in range(20):
        put = await edge.ask("PUT", "/v1/state/app", {"x": number, "y": number})
        assert (put.status, put.document["agent"]) == (200, "agent-0")
        assert await edge.get("app.x") == number
    patched = await edge.ask("PATCH", "/v1/state/app", {"y": None, "z": 1})
    assert patched.document["changed"] == 2
    assert await edge.get("app") == {"x": 19, "z": 1}
    assert (await edge.ask("DELETE", "/v1/state/app.z")).status == 200
    assert (await edge.ask("GET", "/v1/state/app.z")).status == 404
    assert edge.edge.state.read("app").etag == agent.agent.read("app").etag


async def test_edge_with_prefixes_waits_only_for_writes_below_them():
    async with one_agent() as agent, edge_of(agent, prefixes=["app.config"]) as edge:
        for number in range(20):
            value = {"config": {"x": number}, "other": number}
            assert (await edge.ask("PUT", "/v1/state/app", value)).status == 200
            assert edge.edge.state.read("app.config.x").value == number
        replica = edge.edge.replica
        assert replica.concerns("app.config.x")
        assert replica.concerns("")
        assert not replica.concerns("app.configuration")
        written = await edge.ask("PUT", "/v1/state/app.configuration", 1)
        origin, _, sequence = written.document["dot"].rpartition(":")
        await until(lambda: replica.vector.covers(origin, int(sequence)))


async def test_conditions_request_ids_and_convergence_work():
    async with served("us-east", "us-west") as agents, edge_of(agents[0]) as edge:
        first = await edge.ask("PUT", "/v1/state/k", 1, headers={"X-Request-Id": "one"})
        again = await edge.ask("PUT", "/v1/state/k", 1, headers={"X-Request-Id": "one"})
        assert first.document["dot"] == again.document["dot"]
        assert first.headers["X-Request-Id"] == "one"
        etag = first.headers["ETag"]
        assert (await edge.ask("PUT", "/v1/state/k", 2, headers={"If-Match": etag})).status == 200
        late = await edge.ask("PUT", "/v1/state/k", 3, headers={"If-Match": etag})
        assert (late.status, late.reason) == (412, "precondition-failed")
        wait = "?wait=converged&threshold=1.0&timeout=60s"
        converged = await edge.ask("PUT", f"/v1/state/k{wait}", 4)
        assert converged.document["convergence"]["received"] == 2
        assert agents[1].agent.read("k").value == 4


REFUSED: list[tuple[str, str, bytes | None, dict[str, str], int, str]] = [
    ("PUT", "k", b"{", {}, 400, "malformed-json"),
    ("PUT", "k?nonsense=1", b"1", {}, 400, "unknown-parameter"),
    ("PUT", "%24swarm.x", b"1", {}, 422, "invalid-key"),
    ("PUT", "k", b"1", {"If-Match": "nonsense"}, 400, "malformed-etag"),
    ("PUT", "k", b"1", {"Content-Type": "image/png"}, 415, "unsupported-media-type"),
    ("PUT", "k", b'"' + b"x" * (1 << 20) + b'"', {}, 413, "body-too-large"),
    ("PUT", "k", b'{"a": ' + b"[" * 99 + b"]" * 99 + b"}", {}, 422, "too-deep"),
    ("DELETE", "k", None, {"If-Match": '"0123"'}, 412, "precondition-failed"),
    ("GET", "../convergence/no:1", None, {}, 404, "unknown-write"),
]


async def test_refusals_are_those_of_the_agent(agent, edge, monkeypatch):
    for method, path, body, headers, status, reason in REFUSED:
        here, there = [
            await each.ask(
                method, f"/v1/state/{path}", body=body and io.BytesIO(body), headers=headers
            )
            for each in (edge, agent)
        ]
        assert (here.status, here.reason) == (status, reason)
        assert here.document == there.document

    for status, reason in ((429, "too-many-writes"), (503, "degraded"), (507, "disk-full")):
        refuse = AsyncMock(side_effect=WriteRefused(status, reason, "for a test", 7.0))
        monkeypatch.setattr(agent.agent, "write", refuse)
        answer = await edge.ask("PUT", "/v1/state/k", 1)
        assert (answer.status, answer.reason) == (status, reason)
        assert answer.headers["Retry-After"] == "7"


async def test_edge_offers_no_administration(edge):
    assert (await edge.ask("POST", "/v1/admin/drain", {})).status == 404
    assert (await edge.ask("PATCH", "/v1/config", {"fanout": 4})).status == 405
    assert (await edge.ask("GET", "/v1/members")).document["members"][0]["name"] == "agent-0"
    document = (await edge.ask("GET", "/openapi.json")).document
    assert "/v1/state/{key}" in document["paths"]
    assert "/v1/admin/drain" not in document["paths"]


async def test_batch_reports_errors_by_line(edge):
    lines = [{"key": f"k{number}", "value": number, "id": number} for number in range(300)]
    lines[7] = {"key": "", "value": 1, "id": 7}
    body = "".join(json.dumps(line) + "\n" for line in lines).encode()
    headers = {"Content-Type": "application/x-ndjson"}
    answer = await edge.ask("POST", "/v1/batch", body=body, headers=headers)
    acks = [json.loads(line) for line in answer.body.splitlines()]
    assert [ack["id"] for ack in acks] == list(range(300))
    assert [ack["id"] for ack in acks if "error" in ack] == [7]
    assert edge.edge.state.read("k299").value == 299


async def test_batch_is_acknowledged_while_it_is_sent(edge):
    gate: asyncio.Queue[bytes | None] = asyncio.Queue()

    async def lines() -> Any:
        while (line := await gate.get()) is not None:
            yield line

    gate.put_nowait(b'{"key": "a", "value": 1, "id": 1}\n')
    async with (
        asyncio.timeout(180),
        edge.session.post(f"{edge.url}/v1/batch", data=lines()) as response,
    ):
        assert json.loads(await response.content.readline())["id"] == 1
        gate.put_nowait(b'{"key": "b", "value": 1, "id": 2}\n')
        assert json.loads(await response.content.readline())["id"] == 2
        gate.put_nowait(None)
        assert await response.content.readline() == b""


async def test_edge_reads_its_token_file_again(tmp_path: Path):
    token = tmp_path / "token"
    token.write_text("stale")
    async with (
        one_agent(tokens=Tokens(read="reader", write="writer")) as agent,
        edge_of(agent, token_file=token, level=False) as edge,
    ):

        async def told() -> bool:
            return "upstream_token_file" in (await edge.ask("GET", "/readyz")).document["detail"]

        await until(told)
        token.write_text("reader\n")
        await edge.is_level()
        for text, status, reason in (
            ("reader\n", 403, "forbidden"),
            ("stale\n", 503, "edge-unauthorised"),
            (None, 503, "edge-unauthorised"),
        ):
            token.unlink() if text is None else token.write_text(text)
            refused = await edge.ask("PUT", "/v1/state/k", 1)
            assert (refused.status, refused.reason) == (status, reason)
        token.write_text("writer\n")
        assert (await edge.ask("PUT", "/v1/state/k", 1)).status == 200


async def test_write_has_an_unknown_outcome_if_its_agent_is_lost(monkeypatch: pytest.MonkeyPatch):
    async with served("us-east", "us-east") as agents, edge_of(*agents) as edge:
        [lost] = [each for each in agents if each.agent.config.name == edge.follows]
        write = AsyncMock(side_effect=asyncio.Event().wait)
        monkeypatch.setattr(lost.agent, "write", lambda *_, **__: write())
        writing = asyncio.ensure_future(edge.ask("PUT", "/v1/state/k", 1))
        await until(lambda: write.called)
        close_connections(lost)
        answer = await writing
        assert (answer.status, answer.reason) == (503, "outcome-unknown")
        assert "Retry-After" in answer.headers

        await until(lambda: edge.follows not in (None, lost.agent.config.name))
        assert (await edge.ask("PUT", "/v1/state/k", 1)).status == 200


async def test_write_has_an_unknown_outcome_if_its_agent_hangs(agent, edge, monkeypatch):
    monkeypatch.setattr(agent.agent, "write", lambda *_, **__: asyncio.Event().wait())
    monkeypatch.setattr(upstream, "LOST_TICKS", 5)
    monkeypatch.setattr(frames, "BEAT_SECONDS", 60.0)
    answer = await edge.ask("PUT", "/v1/state/k", 1)
    assert (answer.status, answer.reason) == (503, "outcome-unknown")
    assert "silent" in answer.document["detail"]


async def test_batch_breaks_off_if_its_agent_is_lost(agent, edge):
    async def lines() -> Any:
        yield b'{"key": "a", "value": 1, "id": 1}\n'
        await asyncio.Event().wait()

    async with asyncio.timeout(180):
        with pytest.raises(aiohttp.ClientError):
            async with edge.session.post(f"{edge.url}/v1/batch", data=lines()) as response:
                assert json.loads(await response.content.readline())["id"] == 1
                close_connections(agent)
                await response.content.readline()
                raise AssertionError("the end of a batch that did not end")


async def test_agent_certificates_are_verified(agent, tmp_path):
    ours, theirs = (Certificate(tmp_path / name, "agents.example") for name in ("ours", "theirs"))
    server = await serve(agent.agent, bind_api("127.0.0.1"), tls=ours.shown())
    host, _, port = server.address.rpartition(":")
    upstream = [Seed(host, int(port))]
    trusted = tmp_path / "ca.crt"
    trusted.write_bytes(theirs.authority.read_bytes())
    async with edge_of(upstream=upstream, ca_file=trusted, level=False) as edge:
        await until(lambda: "certificate verify" in (edge.edge.upstream.trouble or ""))
        trusted.write_bytes(ours.authority.read_bytes())
        await edge.is_level()
        assert (await edge.ask("PUT", "/v1/state/k", 1)).status == 200
    await server.close()


async def test_sets_are_written_and_read_at_the_agent():
    async with one_agent() as agent, edge_of(agent, prefixes=["app"]) as edge:
        written = await edge.ask("PUT", "/v1/sets/web?prefix=app", {"ttl": 60})
        assert (written.document["created"], written.document["agent"]) == (["app.ttl"], "agent-0")
        assert (await edge.ask("GET", "/v1/sets/web")).document["keys"] == ["app.ttl"]
        assert (await edge.ask("DELETE", "/v1/sets/web")).document["deleted"] == ["app.ttl"]
        assert (await edge.ask("GET", "/v1/swarm")).document["agent"] == "agent-0"


async def test_schemas_apply_to_writes_at_an_edge(edge):
    assert (await edge.ask("PUT", "/v1/schemas/app.ttl", {"type": "integer"})).status == 200
    assert (await edge.ask("PUT", "/v1/state/app.ttl", "soon")).reason == "schema-violated"
    [found] = (await edge.ask("GET", "/v1/schemas")).document["schemas"]
    assert found["key"] == "app.ttl"
