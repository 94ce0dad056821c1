"""How many updates a second reach every agent."""

from __future__ import annotations

import time
from typing import Any, Final

from bench import bare_path
from bench.machine import cpu_seconds, resident_bytes
from bench.report import Result, Table, mib, ms
from bench.swarms import REGIONS, Measured, convergence, evenly, gossipctl, swarm, until

SHAPES: Final = {
    "5 writers, 10 each": (1, 10),
    "50 writers, 1 each": (1, 1),
    "50 writers, 10 each": (10, 10),
}
"""How often 50 updates are outstanding, and how many of them a writer has. The last is far more than the swarm can take."""


def run(*, quick: bool) -> Result:
    """10,000 updates over 150 agents, 50 of them outstanding at any time, in two shapes, and 500; three times each."""
    agents, updates, concurrency, runs = (12, 500, 10, 1) if quick else (150, 10_000, 50, 3)
    found = []
    with swarm(evenly(agents), max_agents=agents) as measured:
        for _ in range(runs):
            for shape, (times, batch) in SHAPES.items():
                until(measured.at_rest, 60.0, "earlier deletions are collected", every=0.5)
                # The machine's speed changes from one minute to the next: only their ratio means something.
                bare = bare_path.rate(agents, updates)
                figures = measure(measured, updates, times * concurrency, batch)
                found.append({"shape": shape, "bare_path_ops_sec": round(bare), **figures})
    rows = [
        (
            each["shape"],
            f"{each['throughput_ops_sec']:,.0f}",
            f"{each['bare_path_ops_sec']:,.0f}",
            f"{each['throughput_ops_sec'] / each['bare_path_ops_sec']:.2f}",
            ms(each["acknowledged"]["avg_ms"]),
            ms(each["avg_convergence_ms"]),
            ms(each["p99_convergence_ms"]),
            ms(1000 * (each["duration_sec"] - each["acknowledged"]["duration_sec"])),
            f"{each['cpu_us_per_delivery']:.1f} us",
            mib(each["resident_bytes"]),
            f"{each['deleted_s']:.1f} s",
            ms(each["write_meanwhile_ms"]),
        )
        for each in found
    ]
    return Result(
        name="throughput",
        title=f"{updates:,} updates, {concurrency} outstanding, {agents} agents",
        method=f"""
`gossipctl gossip benchmark --updates {updates} --concurrency {concurrency}` against {agents} agents in three
regions on one machine, encryption on, journals fsynced; the load generator shares the processors with the agents. The clock
stops when every update is on every agent, by their number and by equal state hashes. As the command stands, 5 writers have 10 updates
outstanding each; `--batch 1` makes that 50 writers with one each, and `--concurrency 500` is far more than the swarm can take: it has
to slow writers down, and may lose neither its rate nor its balance. Convergence is that of single traced updates among them, to 95 % of the
agents. Processor time is that of the agents' processes over the number of deliveries (updates times agents); memory is that of all of them.

The *bare path* is the same number of updates over the same number of agents in the minute before, with nothing but datagrams, encryption,
merging and dictionaries: no journal, no HTTP, no repair, no failure detection. What a machine can do changes with who else uses it, so
compare shares, not rates.

Then all of it is deleted in one write, and one more write is made at once: how long until each is everywhere.""",
        tables=[
            Table(
                (
                    "outstanding", "updates/s", "bare path", "share", "acknowledged after", "everywhere after",
                    "p99", "equal after the last", "processor time a delivery", "memory", "all deleted", "a write meanwhile",
                ),
                rows,
            )
        ],
        figures={"agents": agents, "updates": updates, "concurrency": concurrency, "runs": found},
    )  # fmt: skip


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
