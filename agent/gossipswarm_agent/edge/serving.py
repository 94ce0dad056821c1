"""The HTTP API of an edge: the agents' own, where reads and watches are answered here and the rest by an agent."""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import cast

from aiohttp import hdrs, web

from gossipswarm_agent.api import (
    batch,
    discovery,
    flags,
    history,
    queries,
    schemas,
    sets,
    state,
    swarm,
    types,
)
from gossipswarm_agent.api.call import Call, answer
from gossipswarm_agent.api.limits import MAX_SET_BYTES
from gossipswarm_agent.api.operations import Operation, Table
from gossipswarm_agent.api.problems import Problem
from gossipswarm_agent.core.store.flags import PREFIX
from gossipswarm_agent.edge.config import edge_config
from gossipswarm_agent.edge.edge import Edge
from gossipswarm_agent.edge.metrics import Metrics
from gossipswarm_agent.edge.writes import Forwarder
from gossipswarm_agent.program import Running
from gossipswarm_agent.runtime.addresses import host_and_port
from gossipswarm_agent.runtime.configuration import Options
from gossipswarm_agent.runtime.times import timestamp


def _edge(call: Call) -> Edge:
    return cast("Edge", call.holder)


async def read(call: Call) -> web.StreamResponse:
    """GET: as at an agent. Raises Problem 404 for keys that this edge does not hold."""
    query = call.parameters(types.ReadParameters)
    if key := query.key or call.key():
        _need_held(call, key)
    return await state.read(call, query)


def _need_held(call: Call, key: str) -> None:
    edge = _edge(call)
    if not edge.replica.holds(key):
        held = ", ".join(edge.config.prefixes or ())
        raise Problem(404, "not-held", f"this edge holds {held} and what is below, not {key!r}")


async def write(call: Call) -> web.StreamResponse:
    """PUT, PATCH, DELETE: the agent's answer."""
    has_body = call.request.method != hdrs.METH_DELETE
    return await Forwarder(_edge(call)).write(call, await call.body() if has_body else None)


async def write_batch(call: Call) -> web.StreamResponse:
    """POST: the agent's acknowledgements."""
    return await Forwarder(_edge(call)).batch(call)


async def ask(call: Call) -> web.StreamResponse:
    """What else there is, writes of sets and schemas among it: the agent's answer."""
    has_body = call.request.method == hdrs.METH_PUT
    body = await call.body(MAX_SET_BYTES) if has_body else None
    return await Forwarder(_edge(call)).forward(call, body)


async def agent(call: Call) -> web.StreamResponse:
    """GET: this edge, in the shape in which agents speak of themselves."""
    edge = _edge(call)
    info = types.AgentInfo.of(
        edge.config,
        **queries.said_alike(edge),
        status="alive",
        incarnation=0,
        origin="",
        gossip="",
        sequence=0,
        members_alive=0,
        groups=[],
        cut_by=None,
        settings_version=edge.replica.terms.settings_version,
        newest_trace=None,
        clock_skew_ms=0.0,
        loop_lag_ms=0.0,
        journal=types.JournalInfo(bytes=0, fsync_p99_ms=0.0, records=0, trouble=None),
        role="edge",
        upstream=_upstream(edge),
    )
    return answer(info)


async def metrics(call: Call) -> web.StreamResponse:
    """GET: this edge's own."""
    return discovery.exposition(Metrics(_edge(call)))


def _upstream(edge: Edge) -> types.Upstream:
    upstream = edge.upstream
    current, silence = upstream.current, upstream.silence_seconds()
    return types.Upstream.of(
        upstream,
        agent=None if current is None else current.agent,
        api=None if current is None else current.url,
        connected=current is not None,
        last_contact=None if upstream.contact_ms is None else timestamp(upstream.contact_ms),
        age_ms=None if silence is None else round(silence * 1000, 3),
        prefixes=edge.config.prefixes,
    )


def _if_held(operation: Operation) -> Operation:
    """An operation on flags, which needs no agent."""

    async def handler(call: Call) -> web.StreamResponse:
        _need_held(call, PREFIX)
        return await operation.handler(call)

    return replace(operation, handler=handler)


def _answered(operation: Operation) -> Operation:
    """An operation of agents, as an edge answers it."""
    if operation in state.operations and operation.method == "GET":
        return replace(operation, handler=read)
    if operation.path == "/v1/agent":
        return replace(operation, handler=agent)
    if operation in (*state.operations, *history.operations) and operation.method != "GET":
        handler = write
    elif operation in batch.operations:
        handler = write_batch
    else:
        handler = ask
    # The agent goes by this edge's rights: who has but a part of them may not use them.
    return replace(operation, handler=handler, parts=False)


@cache
def table() -> Table:
    """The operations of edges; administration is the agents' own."""
    theirs = (
        *state.operations,
        *batch.operations,
        *history.operations,
        *sets.operations,
        *schemas.operations,
        *swarm.operations,
        *queries.operations,
    )
    own = (
        replace(each, handler=metrics) if each.path == "/metrics" else each
        for each in discovery.operations
    )
    return Table([*map(_answered, theirs), *map(_if_held, flags.operations), *own])


async def start(options: Options, api: tuple[str, int]) -> Running:
    """Start an edge whose API listens there. Raises ConfigError."""
    edge = await Edge.start(edge_config(options, host_and_port(*api)))
    return Running(holder=edge, table=table(), stop=edge.stop)
