"""What agents and edges answer alike: is it alive, is it ready, what can it do, how is it doing, which files does it keep."""

from __future__ import annotations

import asyncio
from typing import Final

from aiohttp import web
from prometheus_client import generate_latest
from prometheus_client.registry import Collector

from gossipswarm_agent.api import types
from gossipswarm_agent.api.call import Call
from gossipswarm_agent.api.operations import JSON, Operations
from gossipswarm_agent.api.problems import Problem
from gossipswarm_agent.core.store.versions import parse_dot
from gossipswarm_agent.project.following import Follower
from gossipswarm_agent.project.overlays import NOTHING
from gossipswarm_agent.runtime.metrics import Metrics
from gossipswarm_agent.runtime.times import timestamp

_METRICS: Final = {"Content-Type": "text/plain; version=0.0.4; charset=utf-8"}

operations: Final = Operations("open", "discovery")


@operations("GET", "/v1/projections", scope="read", tag="swarm")
async def projections(call: Call, query: types.DotParameters) -> types.Projections:
    """Parts of the state that this agent keeps as files, and what of them is on disk."""
    has = call.holder.state.vector.covers(*parse_dot(query.dot)) if query.dot else None
    infos = [_info(each, has) for each in call.holder.projector.followers]
    return types.Projections(projections=infos)


def _info(known: Follower, has: bool | None) -> types.ProjectionInfo:
    told = known.told
    return types.ProjectionInfo.of(
        known,
        known.projection,
        known.shown or NOTHING,
        written_at=None if known.shown is None else timestamp(known.written_ms),
        reload=None
        if told is None
        else types.ReloadInfo(result=told.result, detail=told.detail, at=timestamp(known.told_ms)),
        has_write=None if has is None else has and known.applied,
    )


@operations("GET", "/healthz")
async def healthz(call: Call) -> types.Health:
    """Is the process alive."""
    del call
    return types.Health(status="ok")


@operations("GET", "/readyz", problems=(503,))
async def readyz(call: Call) -> types.Health:
    """Has the agent joined and caught up.

    Raises Problem 503 until then, and once it leaves.
    """
    why = call.holder.unreadiness
    if why is not None:
        raise Problem(503, "not-ready", why)
    return types.Health(status="ready", trouble=call.holder.projector.trouble or "")


@operations("GET", "/metrics", scope="read", answers={"text/plain": None})
async def metrics(call: Call) -> web.Response:
    """Metrics for Prometheus."""
    return exposition(Metrics(call.agent))


def exposition(collector: Collector) -> web.Response:
    """Metrics in Prometheus's text format."""
    return web.Response(body=generate_latest(collector), headers=_METRICS)


@operations("GET", "/openapi.json", answers={JSON: dict})
async def openapi(call: Call) -> web.Response:
    """This document."""
    # Made once a process, off the event loop: it takes tens of milliseconds.
    body = await asyncio.to_thread(call.openapi)
    # Strangers may ask, and not wait for the answer before they ask again.
    await call.holder.turns.begin()
    return web.Response(body=body, content_type="application/json")
