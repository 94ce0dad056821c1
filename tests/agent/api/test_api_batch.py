"""Many writes in one request, line by line."""

from __future__ import annotations

import asyncio
import json

import pytest

from support.agent.served import Served, one_agent
from support.waiting import SECONDS, until

NDJSON = {"Content-Type": "application/x-ndjson"}


async def _batch(agent: Served, body: bytes) -> list[dict]:
    async def pieces():
        for start in range(0, len(body), 50_000):
            yield body[start : start + 50_000]

    answer = await agent.ask("POST", "/v1/batch", body=pieces(), headers=NDJSON)
    assert answer.status == 200
    assert answer.headers["Content-Type"] == "application/x-ndjson"
    return [json.loads(line) for line in answer.body.splitlines()]


def _lines(*lines: object) -> bytes:
    return b"".join(json.dumps(line).encode() + b"\n" for line in lines)


async def test_lines_are_acknowledged_in_order(agent):
    lines = [
        {"key": "bad..key" if n % 7 == 0 else "same", "value": n, "id": n} for n in range(1, 1000)
    ]
    acks = await _batch(agent, _lines(*lines))
    assert [ack["id"] for ack in acks] == [line["id"] for line in lines]
    assert all(("error" in ack) == (ack["id"] % 7 == 0) for ack in acks)
    sequences = [int(ack["dot"].rpartition(":")[2]) for ack in acks if "dot" in ack]
    assert sequences == sorted(sequences)
    assert agent.agent.read("same").value == 999
    assert acks[-1]["version"] == len(sequences)


async def test_lines_put_merge_and_delete(agent):
    acks = await _batch(
        agent,
        _lines(
            {"op": "put", "key": "a", "value": {"x": 1, "y": 2}},
            {"op": "merge", "key": "a", "value": {"y": None, "z": 3}},
            {"op": "leaf", "key": "b", "value": {"kept": "whole"}},
            {"op": "put", "key": "gone", "value": 1},
            {"op": "delete", "key": "gone"},
            {"op": "put", "key": "nil", "value": None, "trace": True},
        ),
    )
    assert all("dot" in ack for ack in acks)
    expected = {"a": {"x": 1, "z": 3}, "b": {"kept": "whole"}, "nil": None}
    assert agent.agent.read("").value == expected
    traced = (await agent.ask("GET", "/v1/convergence")).document["writes"]
    assert [write["dot"] for write in traced] == [acks[-1]["dot"]]


async def test_invalid_lines_are_refused_one_by_one(agent):
    body = b"\r\n".join(
        [
            b'{"key": "good.1", "value": 1, "id": "one"}',
            b'{"key": "bad", "value": }',
            b'{"key": "bad..key", "value": 1, "id": "three"}',
            b'{"key": "bad", "valeu": 1}',
            b'{"op": "shove", "key": "bad", "value": 1}',
            b'{"key": "bad"}',
            b'{"value": 1}',
            b'{"key": "bad", "value": 18446744073709551616}',
            b'{"key": "$swarm.config.fanout", "value": 9}',
            b"[]",
            b"\xff",
            b"",
            b'{"key": "absent", "value": 1, "if_match": "*"}',
            b'{"key": "good.2", "value": 2}',
        ]
    )
    acks = await _batch(agent, body)
    reasons = [ack.get("error", {}).get("reason") for ack in acks]
    assert reasons == [
        None,
        "malformed-json",
        "invalid-key",
        "unknown-field",
        "invalid-field",
        "missing-field",
        "missing-field",
        "number-out-of-range",
        "invalid-key",
        "invalid-field",
        "malformed-json",
        "precondition-failed",
        None,
    ]
    assert acks[2]["id"] == "three"
    assert acks[3]["error"]["detail"] == "unknown field 'valeu'; did you mean value?"
    assert agent.agent.read("").value == {"good": {"1": 1, "2": 2}}


async def test_lines_over_the_limit_are_refused(agent):
    long = b'{"key": "long", "value": "' + b"x" * (3 << 20) + b'"}\n'
    acks = await _batch(agent, long + _lines({"key": "after", "value": 1}) + long.rstrip())
    reasons = [ack.get("error", {}).get("reason") for ack in acks]
    assert reasons == ["line-too-long", None, "line-too-long"]
    assert agent.agent.read("").value == {"after": 1}


async def test_empty_batches_are_fine(agent):
    assert await _batch(agent, b"") == []
    assert await _batch(agent, b"\n \r\n\n") == []


async def test_batches_with_a_length_are_answered_at_their_end(agent):
    """A proxy may drop what is left of a request when its answer begins."""
    lines = _lines({"key": "a", "value": 1}, {"key": "b", "value": 2})
    reader, writer = await agent.connect()
    head = f"POST /v1/batch HTTP/1.1\r\nHost: localhost\r\nContent-Length: {len(lines)}\r\n\r\n"
    writer.write(head.encode() + lines[:-1])
    await until(lambda: agent.agent.read("a"))
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.2):
            await reader.read(1)
    writer.write(lines[-1:])
    async with asyncio.timeout(SECONDS):
        await reader.readuntil(b"\r\n\r\n")
        body = await reader.readuntil(b"0\r\n\r\n")
    writer.close()
    assert body.count(b'"dot"') == 2


async def test_lines_that_arrive_together_share_a_commit(tmp_path):
    async with one_agent(data_dir=tmp_path) as agent:
        before = agent.agent.driver.commits.records
        acks = await _batch(agent, _lines(*({"key": f"k{n}", "value": n} for n in range(2000))))
        assert len(acks) == 2000
        assert agent.agent.driver.commits.records - before < 100


async def test_degraded_agents_refuse_every_line(agent):
    agent.agent.driver.degrade(True)
    acks = await _batch(agent, _lines(*({"key": f"k{n}", "value": n, "id": n} for n in range(300))))
    assert [ack["id"] for ack in acks] == list(range(300))
    assert {ack["error"]["reason"] for ack in acks} == {"degraded"}
    assert all(ack["error"]["retry_after_ms"] for ack in acks)


@pytest.mark.parametrize(
    "sent", [b'{"key": "a", "value": 1}\n{"key": "b", "val', b'{"key": "a", "val']
)
async def test_an_interrupted_line_is_not_written(agent, sent):
    reader, writer = await agent.connect()
    head = b"POST /v1/batch HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\n"
    writer.write(head + b"%x\r\n%b\r\n" % (len(sent), sent))
    async with asyncio.timeout(SECONDS):
        await reader.readuntil(b"\r\n\r\n")
    writer.close()
    assert (await agent.ask("PUT", "/v1/state/later", 1)).status == 200
    assert agent.agent.read("b") is None
