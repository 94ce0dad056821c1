"""Many writes over one request: lines in, acknowledgements out, both streaming.

Whatever lines have arrived are written as one group, which shares one commit of the journal. While a
group waits for the disk the next lines gather, so groups grow with the load by themselves. A client
reads acknowledgements while it sends: one that only sends is read no further once they pile up. Only a batch
whose length is announced, and not large, is read to its end first.

A transaction is the same as one document: all of it is written, or nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Iterator, Sequence
from contextlib import contextmanager
from itertools import groupby
from typing import Final, TypeAlias

import msgspec
from aiohttp import hdrs, web

from gossipswarm_agent.api.call import Call, check_value, decode_document
from gossipswarm_agent.api.limits import (
    BATCH_LINES,
    MAX_LINE_BYTES,
    MAX_SET_BYTES,
    READ_FIRST_BYTES,
    STALLED_SECONDS,
)
from gossipswarm_agent.api.operations import Operations
from gossipswarm_agent.api.problems import Problem
from gossipswarm_agent.api.types import BatchAck, BatchLine, Transaction, TransactionWritten
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation

NDJSON: Final = "application/x-ndjson"
_HEADERS: Final = {hdrs.CONTENT_TYPE: NDJSON, hdrs.CACHE_CONTROL: "no-store"}
_AGENT_WIDE: Final = frozenset({429, 503, 507})
"""Statuses of refusals that say nothing about the line: the others would meet them as well."""
_NEVER_WAITS_BYTES: Final = 4096
"""Far below the high-water mark of a connection's buffer."""

_decoder: Final = msgspec.json.Decoder(BatchLine)
_transaction_decoder: Final = msgspec.json.Decoder(Transaction)
_encode_lines: Final = msgspec.json.Encoder().encode_lines

Ack: TypeAlias = BatchAck | dict[str, object]


operations: Final = Operations("write", "state", parts=True)


@operations(
    "POST",
    "/v1/batch",
    body=BatchLine,
    body_media=NDJSON,
    answers={NDJSON: BatchAck},
    problems=(417,),
)
async def write_batch(call: Call) -> web.StreamResponse:
    """Write many lines over one request, each acknowledged in order.

    A line that is refused does not stop the others.
    """
    request = call.request
    if hdrs.EXPECT in request.headers:
        await call.expect_continue()
    response = web.StreamResponse(headers=_HEADERS)
    held: list[bytes] | None = [] if _is_read_first(request) else None
    if held is None:
        await response.prepare(request)
    try:
        with _ended_with_server(call):
            async for lines in _arriving_lines(call):
                for start in range(0, len(lines), BATCH_LINES):
                    group = map(_decode, lines[start : start + BATCH_LINES])
                    acks = _encode_lines(await _write(call, group))
                    if held is not None:
                        held.append(acks)
                    else:
                        await _answer(request, response, acks)
        if held is not None:
            await response.prepare(request)
            await _answer(request, response, b"".join(held))
    except TimeoutError:
        request.protocol.force_close()
    return response


@operations(
    "POST",
    "/v1/transaction",
    body=Transaction,
    problems=(409, 412, 413, 415, 422, 429, 503, 507),
)
async def write_transaction(call: Call) -> TransactionWritten:
    """Write several keys at once: all of it or, where something is refused, nothing."""
    call.expect_json()
    body = await call.body(MAX_SET_BYTES)
    lines = decode_document(body, _transaction_decoder).writes
    check_value(list(map(_value, lines)), body)
    traced = any(line.trace for line in lines)
    return TransactionWritten(
        writes=await _write_together(call, lines, traced=traced) if lines else []
    )


async def _answer(request: web.BaseRequest, response: web.StreamResponse, acks: bytes) -> None:
    """Send acknowledgements. Raises TimeoutError if the caller does not take them."""
    if (
        len(acks) < _NEVER_WAITS_BYTES
        and request.transport
        and not request.transport.get_write_buffer_size()
    ):
        await response.write(acks)  # without a timer, which costs as much as planning a line
        return
    async with asyncio.timeout(STALLED_SECONDS):
        await response.write(acks)


def _is_read_first(request: web.BaseRequest) -> bool:
    """Whether nothing is answered until the request is there. Its length says so: who streams does not know it.

    Proxies that speak HTTP/1.1 to both sides, the API server of Kubernetes among them, drop the rest of a request once
    an answer begins, and then break the answer off.
    """
    length = request.content_length
    return length is not None and length <= READ_FIRST_BYTES


@contextmanager
def _ended_with_server(call: Call) -> Iterator[None]:
    """Stop to read the request when the server ends. A task that waits for either would cost each group of lines some
    turns of a busy event loop."""

    def end(_: object) -> None:
        call.request.content.set_exception(web.PayloadAccessError())

    call.closing.add_done_callback(end)
    try:
        yield
    except web.PayloadAccessError:
        pass
    finally:
        call.closing.remove_done_callback(end)


async def _arriving_lines(call: Call) -> AsyncIterator[Sequence[bytes | Problem]]:
    """The request's lines but for blank ones, as many at a time as have arrived, until its end or the server's."""
    content = call.request.content
    partial = b""
    oversized = False
    while True:
        data = await content.readany()
        if not data and content.at_eof():
            break
        complete: list[bytes | Problem] = list(data.split(b"\n"))
        rest = complete.pop()
        if complete:
            first = complete[0]
            complete[0] = _too_long() if oversized else partial + first  # type: ignore[operator]
            partial, oversized = b"", False
        if not oversized:
            partial += rest  # type: ignore[operator]
        if len(partial) > MAX_LINE_BYTES:
            partial, oversized = b"", True
        if complete:
            yield [line for line in complete if isinstance(line, Problem) or line.strip()]
    if oversized:
        yield [_too_long()]
    elif partial.strip():
        yield [partial]


def _too_long() -> Problem:
    return Problem(413, "line-too-long", f"a line has over {MAX_LINE_BYTES} bytes")


def _decode(line: bytes | Problem) -> BatchLine | Problem:
    if isinstance(line, Problem):
        return line
    if len(line) > MAX_LINE_BYTES:
        return _too_long()
    try:
        decoded = decode_document(line, _decoder)
        check_value(_value(decoded), line)
    except Problem as problem:
        return problem
    return decoded


def _value(line: BatchLine) -> object:
    """What is to be written. Raises Problem 422 where that is missing."""
    if line.value is not msgspec.UNSET:
        return line.value
    if line.op != "delete":
        raise Problem(422, "missing-field", f"{line.key}: a {line.op} needs a value", field="value")
    return None


async def _write(call: Call, group: Iterable[BatchLine | Problem]) -> list[Ack]:
    """The acknowledgements of a group, in order."""
    try:
        call.recheck()
    except Problem as revoked:
        return [_refusal(line if isinstance(line, BatchLine) else None, revoked) for line in group]
    acks: list[Ack] = []
    for traced, members in groupby(group, key=lambda line: getattr(line, "trace", None)):
        if traced is None:
            acks.extend(_refusal(None, line) for line in members if isinstance(line, Problem))
        else:
            lines = [line for line in members if isinstance(line, BatchLine)]
            acks.extend(await _write_lines(call, lines, traced=traced))
    return acks


async def _write_lines(call: Call, lines: Sequence[BatchLine], *, traced: bool) -> Sequence[Ack]:
    """Write together; where that is refused, in halves, until the line at fault is alone."""
    try:
        return await _write_together(call, lines, traced=traced)
    except WriteRefused as refused:
        if len(lines) == 1 or refused.status in _AGENT_WIDE:
            problem = Problem.of_refusal(refused)
            return [_refusal(line, problem) for line in lines]
        middle = len(lines) // 2
        first = await _write_lines(call, lines[:middle], traced=traced)
        return [*first, *await _write_lines(call, lines[middle:], traced=traced)]


async def _write_together(
    call: Call, lines: Sequence[BatchLine], *, traced: bool
) -> list[BatchAck]:
    """Write all or nothing. Raises WriteRefused."""
    mutations = [
        Mutation(
            line.op,
            line.key,
            None if line.op == "delete" else line.value,
            line.if_match,
            call.note(line.author, line.message),
        )
        for line in lines
    ]
    results = await call.agent.write(mutations, traced=traced, within=call.rights.within)
    return [
        BatchAck(id=line.id, dot=result.dot, version=result.version)
        for line, result in zip(lines, results, strict=True)
    ]


def _refusal(line: BatchLine | None, problem: Problem) -> dict[str, object]:
    ack: dict[str, object] = {"error": problem.document()}
    if line is not None and line.id is not None:
        ack = {"id": line.id, **ack}
    return ack
