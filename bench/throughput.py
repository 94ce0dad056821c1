"""How many updates a second reach every agent."""

from __future__ import annotations

import time
from collections.abc import Callable
from operator import itemgetter
from statistics import median
from typing import Any, Final

from bench import bare_path
from bench.machine import cpu_seconds, resident_bytes
from bench.report import Result, Table
from bench.swarms import REGIONS, Measured, convergence, evenly, gossipctl, swarm, until

SHAPES: Final = {
    "5 writers, 10 each": (1, 10),
    "10 writers, 10 each": (2, 10),
    "50 writers, 10 each": (10, 10),
    "50 writers, 1 each": (1, 1),
}
"""How often 50 updates are outstanding, and how many of them a writer has. The first keeps two processors busy."""

_FIGURES: Final[dict[str, tuple[Callable[[dict[str, Any]], float], str]]] = {
    "updates a second": (itemgetter("throughput_ops_sec"), ",.0f"),
    "bare path, a second": (itemgetter("bare_path_ops_sec"), ",.0f"),
    "share of the bare path": (lambda run: run["throughput_ops_sec"] / run["bare_path_ops_sec"], ".2f"),
    "share of the first column": (itemgetter("kept"), ".2f"),
    "acknowledged after, ms": (lambda run: run["acknowledged"]["avg_ms"], ".0f"),
    "converged after, ms": (itemgetter("avg_convergence_ms"), ".0f"),
    "p99, ms": (itemgetter("p99_convergence_ms"), ".0f"),
    "equal after the last, s": (lambda run: run["duration_sec"] - run["acknowledged"]["duration_sec"], ".2f"),
    "processor time a delivery, us": (itemgetter("cpu_us_per_delivery"), ".1f"),
    "memory, MiB": (lambda run: run["resident_bytes"] / 2**20, ".0f"),
    "all deleted, s": (itemgetter("deleted_s"), ".1f"),
    "a write meanwhile, ms": (itemgetter("write_meanwhile_ms"), ".0f"),
}  # fmt: skip
"""Each row of the table: its figure of one run, and the format."""


def run(*, quick: bool) -> Result:
    """10,000 updates over 150 agents, 50 of them outstanding at any time, in two shapes, then 100 and 500; five times each."""
    agents, updates, concurrency, rounds = (12, 500, 10, 1) if quick else (150, 10_000, 50, 5)
    found: dict[str, list[dict[str, Any]]] = {shape: [] for shape in SHAPES}
    first = next(iter(found.values()))
    with swarm(evenly(agents), max_agents=agents) as measured:
        # The machine's speed changes from one minute to the next: only their ratio means something.
        after = bare_path.rate(agents, updates)
        for _ in range(rounds):
            for shape, (times, batch) in SHAPES.items():
                figures = measure(measured, updates, times * concurrency, batch)
                found[shape].append(figures)
                until(measured.at_rest, 60.0, "the deletions are collected", every=0.5)
                before, after = after, bare_path.rate(agents, updates)
                figures["bare_path_ops_sec"] = round((before + after) / 2)
                kept = figures["throughput_ops_sec"] / first[-1]["throughput_ops_sec"]
                figures["kept"] = round(kept, 3)
    rows = [
        (name, *(_summary(list(map(figure, runs)), form) for runs in found.values()))
        for name, (figure, form) in _FIGURES.items()
    ]
    return Result(
        name="throughput",
        title=f"{updates:,} updates, {concurrency} outstanding, {agents} agents",
        method=f"""
`gossipctl gossip benchmark --updates {updates} --concurrency {concurrency}` against {agents} agents in three
regions on one machine, encryption on, journals fsynced; the load generator shares the processors with the agents. The clock
stops when every update is on every agent, by their number and by equal state hashes. As the command stands, 5 writers have 10 updates
outstanding each; `--batch 1` makes that 50 writers with one each, and `--concurrency` 100 and 500 are twice and ten times what keeps the swarm busy: it has
to slow writers down, and may lose neither its rate nor its balance. Convergence is that of single traced updates among them, to 95 % of the
agents. Processor time is that of the agents' processes over the number of deliveries (updates times agents); memory is that of all of them.

The *bare path* is the same number of updates over the same number of agents (the mean of a run just before and one just after), with nothing but datagrams, encryption,
merging and dictionaries: no journal, no HTTP, no repair, no failure detection. What a machine can do changes with who else uses it, so
compare shares, not rates.

Then all of it is deleted in one write, and one more write is made at once: how long until each is everywhere.""",
        tables=[
            Table(("", *SHAPES), rows, f"Median of {rounds} rounds on one swarm, and the range.")
        ],
        figures={"agents": agents, "updates": updates, "concurrency": concurrency, "runs": found},
    )


def _summary(values: list[float], form: str) -> str:
    return f"{median(values):{form}} ({min(values):{form}} to {max(values):{form}})"


def measure(measured: Measured, updates: int, concurrency: int, batch: int) -> dict[str, Any]:
    """One benchmark by the command line, what it cost, and what it costs to be rid of it."""
    pids = measured.worker_pids()
    before = sum(map(cpu_seconds, pids))
    figures: dict[str, Any] = gossipctl(
        *("gossip", "benchmark", "--updates", str(updates), "--concurrency", str(concurrency)),
        *("--batch", str(batch), "--keep"),
    )
    used = sum(map(cpu_seconds, pids)) - before
    agents = measured.stats()
    figures["cpu_us_per_delivery"] = round(used * 1e6 / (updates * len(agents)), 3)
    figures["resident_bytes"] = sum(map(resident_bytes, pids))
    figures["held_for_dead"] = max(
        sum(member.status == "dead" for member in measured.agent(f"{region}-1").members())
        for region in REGIONS
    )
    one, other = (measured.agent(f"{region}-1") for region in REGIONS[:2])
    begun = time.monotonic()
    one.delete("benchmark")
    written = other.set("meanwhile", begun, trace=True)
    report = convergence(other, written.dot, 1.0)
    figures["write_meanwhile_ms"] = report["duration_ms"]
    until(measured.agree, 60.0, "all agents hold the same")
    figures["deleted_s"] = round(time.monotonic() - begun, 3)
    return figures
