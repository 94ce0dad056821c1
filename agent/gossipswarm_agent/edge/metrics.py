"""An edge's metrics."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from prometheus_client.core import Metric
from prometheus_client.registry import Collector

from gossipswarm_agent.edge.edge import Edge
from gossipswarm_agent.runtime.families import build_info, counter, gauge

_NEVER: Final = float("inf")


class Metrics(Collector):
    """What one edge exposes on /metrics."""

    def __init__(self, edge: Edge) -> None:
        self._edge = edge

    def collect(self) -> Iterator[Metric]:
        """Everything, as of now."""
        edge = self._edge
        replica, upstream, state = edge.replica, edge.upstream, edge.replica.state
        silence, watchers = upstream.silence_seconds(), edge.watchers
        age = _NEVER if silence is None else silence
        yield gauge("leaves", "Live leaves held.", state.leaf_count)
        yield gauge("tombstones", "Deleted leaves not collected yet.", state.tombstone_count)
        yield gauge("degraded", "1 while writes cannot be passed on.", edge.degraded)
        yield gauge("edge_connected", "1 while an agent is followed.", upstream.current is not None)
        yield gauge("edge_age_seconds", "Since an agent was last heard; infinite if never.", age)
        yield gauge("edge_upstreams", "Agents that can be turned to.", upstream.known)
        yield counter("edge_failovers", "Agents that were lost or left.", upstream.failovers)
        yield counter("edge_rows", "Rows received.", replica.rows)
        yield counter("edge_wholes", "Times that everything was received.", replica.wholes)
        outcomes = edge.forwarded
        yield counter("edge_requests", "Requests passed on, by outcome.", outcomes, "outcome")
        yield gauge("queue_depth", "What waits, by queue.", {"watchers": len(watchers)}, "queue")
        yield counter("watchers_dropped", "Watchers that were too slow.", watchers.dropped)
        yield from edge.projector.collect()
        yield build_info(edge.config)
