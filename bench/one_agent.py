"""What one agent in a process of its own costs, while its swarm writes as fast as one of 150 is meant to."""

from __future__ import annotations

import asyncio
import base64
import itertools
import secrets
import tempfile
import time
from collections import Counter
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any, Final, NamedTuple
from unittest.mock import patch

import aiohttp
import uvloop
from prometheus_client.parser import text_string_to_metric_families

from bench.edges import HOST, REGION, SWARM, Program, ready
from bench.machine import cpu_seconds
from bench.report import Result, Table
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.config import AgentConfig, Seed

RATE: Final = 8333
"""Updates a second of the whole swarm."""
PEERS: Final = {
    **dict.fromkeys(("peer-1", "peer-2", "peer-3"), REGION),
    "west-1": "us-west",
    "central-1": "eu-central",
}
ROLES: Final = {"member": "agent-6", "relay": "agent-4"}
"""Names of the measured agent. By their hashes the first relays for nobody, the second for its region."""


class Network(NamedTuple):
    """How large datagrams are, and so how many updates of a busy swarm share one."""

    datagram_limit: int
    beats: int
    """Times a second at which the peers write: few agents' batches are as full then as those of 150."""


NETWORKS: Final = (Network(1400, 140), Network(60_000, 10))


def run(*, quick: bool) -> Result:
    """A member and a relay, with datagrams as on a network and as on loopback, one after the other."""
    networks, settle, seconds = (NETWORKS[:1], 0.5, 1.0) if quick else (NETWORKS, 3.0, 15.0)
    found = [
        {"role": role, "datagram_limit": network.datagram_limit}
        | uvloop.run(_measure(role, network, settle, seconds))
        for network in networks
        for role in ROLES
    ]
    return _result(found, seconds)


async def _measure(role: str, network: Network, settle: float, seconds: float) -> dict[str, Any]:
    async with _swarm(ROLES[role], network) as (agent, peers), asyncio.TaskGroup() as tasks:
        relay = peers[0].node.regions.relays(REGION)[0].name
        assert (relay == agent.name) == (role == "relay"), "names have other hashes now"
        writing = tasks.create_task(_write_all(peers, network.beats, merged=role != "relay"))
        await asyncio.sleep(settle)
        before, used, begun = await _counters(agent), cpu_seconds(agent.pid), time.monotonic()
        await asyncio.sleep(seconds)
        used, took = cpu_seconds(agent.pid) - used, time.monotonic() - begun
        after = await _counters(agent)
        writing.cancel()
    updates, batches = (after[name] - before[name] for name in ("leaves", "batches"))
    return {
        "updates_per_second": round(updates / took),
        "batches_per_second": round(batches / took),
        "cpu_share_of_a_core": round(used / took, 4),
        "cpu_us_per_update": round(1e6 * used / updates, 2),
    }


async def _write_all(peers: list[Agent], beats: int, *, merged: bool) -> None:
    """Have each region write a third of the updates, at the full rate or as fast as these peers can.

    Those at home write one by one unless ``merged``. All wait for the slowest, so that the shares stay the same.
    """
    regions = Counter(PEERS.values())
    due = time.monotonic()
    for beat in itertools.count():
        async with asyncio.TaskGroup() as tasks:
            for peer in peers:
                region = peer.config.region
                count = round(RATE / beats / len(regions) / regions[region])
                at_once = count if merged or region != REGION else 1
                numbers = range(beat * count, (beat + 1) * count)
                tasks.create_task(_write(peer, numbers, at_once))
        due = max(due + 1 / beats, time.monotonic())
        await asyncio.sleep(due - time.monotonic())


async def _write(peer: Agent, numbers: range, at_once: int) -> None:
    for first in range(0, len(numbers), at_once):
        await peer.write(
            [
                Mutation("put", f"benchmark.{peer.config.name}.u{number}", number)
                for number in numbers[first : first + at_once]
            ]
        )


async def _counters(agent: Program) -> dict[str, float]:
    """Leaves that it holds, and batches that it got."""
    async with aiohttp.ClientSession() as session, session.get(f"{agent.url}/metrics") as response:
        samples = [
            sample
            for family in text_string_to_metric_families(await response.text())
            for sample in family.samples
        ]
    return {
        "leaves": sum(each.value for each in samples if each.name == "gossipswarm_leaves"),
        "batches": sum(
            each.value
            for each in samples
            if each.name == "gossipswarm_batches_total" and each.labels["direction"] == "in"
        ),
    }


@asynccontextmanager
async def _swarm(name: str, network: Network) -> AsyncIterator[tuple[Program, list[Agent]]]:
    """The agent to measure, and its peers in this process."""
    async with AsyncExitStack() as stack:
        directory = Path(
            stack.enter_context(tempfile.TemporaryDirectory(prefix="gossipswarm-bench-"))
        )
        # A peer stands for many writers, whose writes would not share datagrams.
        stack.enter_context(patch("gossipswarm_agent.core.replication.relay.UPLINK_SECONDS", 0.0))
        key = secrets.token_bytes(32)
        (directory / "keys").write_bytes(base64.b64encode(key))
        declared = {**PEERS, name: REGION}
        peers: list[Agent] = []
        for peer, region in PEERS.items():
            config = AgentConfig(
                name=peer,
                region=region,
                swarm=SWARM,
                keys=[key],
                seeds=[Seed(HOST, first.node.identity.port) for first in peers[:1]],
                declared=declared,
                datagram_limit=network.datagram_limit,
            )
            peers.append(await Agent.start(config))
            stack.push_async_callback(peers[-1].stop, leave=False)
        agent = Program(
            name,
            *("--gossip-port", "0", "--seeds", peers[0].gossip_address),
            *("--declared", ",".join(f"{each}={region}" for each, region in declared.items())),
            *("--keys-file", str(directory / "keys"), "--data-dir", str(directory / name)),
            *("--datagram-limit", str(network.datagram_limit)),
        )
        stack.callback(agent.end)
        async with aiohttp.ClientSession() as session:
            await ready(session, agent)
        yield agent, peers


def _result(found: list[dict[str, Any]], seconds: float) -> Result:
    rows = [
        (
            f"{each['role']}, {each['datagram_limit']:,} B",
            f"{each['updates_per_second']:,}",
            f"{each['batches_per_second']:,}",
            f"{each['cpu_share_of_a_core']:.1%}",
            f"{each['cpu_us_per_update']:.1f} us",
            f"{each['cpu_us_per_update'] * RATE / 1e6:.0%} of a core",
        )
        for each in found
    ]
    return Result(
        name="one_agent",
        title="One agent with a processor of its own",
        method=f"""
What an agent costs in a pod or on a machine of its own while its swarm of 150 takes {RATE:,} updates a second. One
`gossipswarm-agent` runs in a process of its own, encryption on, its journal on disk; its processor time is measured over
{seconds:g} s. Five real agents in another process, with their journals in memory, write new keys with small values, a third
of them in each of three regions, and send them as the agents of such a swarm do:

- A *member* gets everything merged by its region's relay.
- A *relay* gets the writes of its own region one by one and those of other regions merged by their relays. It merges them in
  turn, and sends them to three agents at home and to the other regions.

A batch must fit a datagram: {NETWORKS[0].datagram_limit:,} bytes on a network, as between pods, and {NETWORKS[1].datagram_limit:,} on loopback, as in a
local swarm.""",
        tables=[
            Table(
                (
                    "agent, datagrams", "updates/s", "batches/s", "of a core", "an update",
                    f"at {RATE:,}/s",
                ),
                rows,
            )
        ],
        notes=f"""
The peers share the machine's processors with the agent that is measured. Where they did not reach {RATE:,} updates a second, the
last column says which share of a core the agent would use if each update went on costing as much. On a machine that is busy
with other work an update costs more processor time, so compare only runs on a quiet one. Not in these figures: the agent's
own clients, passing batches on to other members, and that batches of 150 agents name more writers than those of five.""",
        figures={"seconds": seconds, "found": found},
    )  # fmt: skip
