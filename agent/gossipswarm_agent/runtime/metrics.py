"""An agent's metrics."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import combinations
from typing import TYPE_CHECKING, Final

from prometheus_client.core import Metric
from prometheus_client.registry import Collector

from gossipswarm_agent.edge.attended import file_states
from gossipswarm_agent.runtime.families import (
    Histogram,
    build_info,
    counter,
    gauge,
    histogram,
)

if TYPE_CHECKING:
    from gossipswarm_agent.runtime.agent import Agent

_LABELLED: Final[dict[str, tuple[str, tuple[str, ...], str]]] = {
    "dropped": ("dropped_packets", ("reason",), "Frames and messages that were dropped."),
    "conflicts": ("conflicts", ("resolution",), "Concurrent writes that lost, by what decided."),
    "batches": ("batches", ("direction", "kind"), "Batches of updates that were news."),
    "updates": ("updates", ("direction", "kind"), "Rows in those batches."),
}
"""Prefixes of the core's counters that are one metric with labels each."""
_HOPS: Final = range(17)


class Metrics(Collector):
    """What one agent exposes on /metrics."""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent

    def collect(self) -> Iterator[Metric]:
        """Everything, as of now."""
        yield from self._replication()
        yield from self._network()
        yield from self._members()
        yield from self._agent.durations.collect()
        yield from self._process()
        yield from self._agent.projector.collect()
        yield from self._edges()

    # --- by concern -------------------------------------------------------------------------------

    def _replication(self) -> Iterator[Metric]:
        node = self._agent.node
        state = node.state
        behind = self._agent.behind is not None
        yield gauge("leaves", "Live leaves held.", state.leaf_count)
        yield gauge("tombstones", "Deleted leaves not collected yet.", state.tombstone_count)
        yield gauge("degraded", "1 while writes are refused by order.", node.parameters.degraded)
        yield gauge("caught_up", "1 while it has what its swarm has.", not behind)
        yield gauge(
            "clock_skew_seconds",
            "By how much this clock is ahead of most others.",
            node.clock.ahead_ms / 1000,
        )
        groups: dict[str, dict[tuple[str, ...], float]] = {prefix: {} for prefix in _LABELLED}
        others: dict[str, float] = {}
        hops = Histogram(_HOPS)
        for name, count in node.counters.items():
            prefix, _, rest = name.partition("_")
            if prefix in _LABELLED:
                groups[prefix][tuple(rest.split("_", len(_LABELLED[prefix][1]) - 1))] = count
            elif prefix == "hops":
                hops.observe(int(rest), count)
            else:
                others[name] = count
        for reason, count in self._agent.transport.counters.dropped.items():
            groups["dropped"][reason,] = groups["dropped"].get((reason,), 0) + count
        for prefix, (metric, labels, text) in _LABELLED.items():
            yield counter(metric, text, groups[prefix], *labels)
        yield counter("core_events", "What the protocol did, by kind.", others, "kind")
        yield histogram(
            "hops",
            "Sends between the one who sealed a batch and this agent, over batches that were news.",
            hops,
        )

    def _network(self) -> Iterator[Metric]:
        transport, agent = self._agent.transport, self._agent
        counters = transport.counters
        traffic = {"in": counters.bytes_in, "out": counters.bytes_out}
        yield counter("bytes", "Payload bytes, by direction.", traffic, "direction")
        frames = {
            ("in", "datagram"): counters.datagrams_in,
            ("out", "datagram"): counters.datagrams_out,
            ("in", "stream"): counters.stream_frames_in,
            ("out", "stream"): counters.stream_frames_out,
        }
        yield counter("frames", "Frames, by direction and kind.", frames, "direction", "kind")
        yield gauge("streams", "Open streams, both ways.", transport.streams_open)
        depths = {
            "stream_bytes": transport.streams.queued_bytes,
            "requests": agent.driver.in_flight,
            "watchers": len(agent.watchers),
        }
        yield gauge("queue_depth", "What waits, by queue.", depths, "queue")
        yield counter("watchers_dropped", "Watchers that were too slow.", agent.watchers.dropped)
        yield counter(
            "seed_failures", "Attempts to resolve a seed that failed.", agent.seeds.failures
        )

    def _members(self) -> Iterator[Metric]:
        node = self._agent.node
        yield gauge(
            "members",
            "Members known, by region and state.",
            node.membership.counts(),
            "region",
            "state",
        )
        pairs = combinations(sorted(node.membership.regions()), 2)
        cuts = {pair: not node.regions.linked(*pair) for pair in pairs}
        yield gauge("region_cut", "1 while two regions cannot hear each other.", cuts, "a", "b")

    def _edges(self) -> Iterator[Metric]:
        edges = self._agent.edges
        behind = sum(edge.vector is not None for edge in edges)
        yield gauge("edges", "Edges that follow this agent.", len(edges))
        yield gauge("edges_behind", "Edges that are being sent what they lack.", behind)
        yield gauge(
            "edge_lag_seconds",
            "Age of the oldest change that an edge has not applied, of all edges.",
            max(map(edges.lag_seconds, edges), default=0.0),
        )
        yield counter(
            "edges_dropped",
            "Edges that were given up for being silent or too slow.",
            edges.dropped,
        )
        files = {
            "applied": 0,
            "unapplied": 0,
            "trouble": 0,
            **file_states(edge.report for edge in edges),
        }
        yield gauge("edge_projections", "Files that these edges keep, by state.", files, "state")

    def _process(self) -> Iterator[Metric]:
        agent = self._agent
        commits = agent.driver.commits
        yield gauge("journal_bytes", "Size of the journal on disk.", agent.journal.bytes)
        yield counter("journal_records", "Records appended.", commits.records)
        yield counter(
            "journal_failures",
            "Appends, syncs and snapshots refused by the disk.",
            commits.failures,
        )
        yield counter("journal_snapshots", "Snapshots taken.", commits.snapshots)
        yield gauge(
            "journal_trouble",
            "1 while the journal does not hold everything.",
            commits.trouble is not None,
        )
        yield gauge(
            "event_loop_lag_seconds", "By how much the last tick came late.", agent.driver.lag
        )
        yield gauge(
            "event_loop_worst_lag_seconds", "The latest tick of all.", agent.driver.worst_lag
        )
        yield counter("defects", "Events that met a bug; the log has them.", agent.driver.defects)
        yield counter(
            "hook_actions", "Actions of hooks, by outcome.", agent.hooks.runs, "event", "outcome"
        )
        yield build_info(agent.config)
