"""What an agent knows of itself and of its swarm."""

from __future__ import annotations

import os
from itertools import islice
from typing import TYPE_CHECKING, Any, Final, Literal, TypeVar

import msgspec

from gossipswarm_agent.api import types
from gossipswarm_agent.api.access import Holder
from gossipswarm_agent.api.call import Call
from gossipswarm_agent.api.limits import MAX_WAIT_SECONDS
from gossipswarm_agent.api.operations import Operations
from gossipswarm_agent.api.problems import Problem
from gossipswarm_agent.core import clock
from gossipswarm_agent.core.errors import UnknownWrite
from gossipswarm_agent.core.membership.members import STATES
from gossipswarm_agent.core.store.conflicts import Conflict
from gossipswarm_agent.core.store.resolution import decode_value
from gossipswarm_agent.core.store.versions import agent_of, parse_dot
from gossipswarm_agent.runtime.addresses import host_and_port
from gossipswarm_agent.runtime.families import program_version
from gossipswarm_agent.runtime.times import read_clocks, seconds, timestamp

if TYPE_CHECKING:
    from gossipswarm_agent.core.replication.receipts import Convergence
    from gossipswarm_agent.runtime.agent import Agent

W = TypeVar("W", types.Written, types.SetWritten)
_LATEST: Final = 20
"""Traced writes that are listed."""

operations: Final = Operations("read", "swarm", parts=True)


@operations("GET", "/v1/agent")
async def itself(call: Call) -> types.AgentInfo:
    """What this agent says of itself."""
    info = agent_info(call.agent)
    traced = info.newest_trace
    if traced is None or call.rights.may_read(traced.key):
        return info
    return msgspec.structs.replace(info, newest_trace=None)


def said_alike(holder: Holder) -> dict[str, Any]:
    """What agents and edges say of themselves alike."""
    state = holder.state
    return {
        "ready": holder.unreadiness is None,
        "state_hash": f"{state.state_hash:016x}",
        "vector_hash": f"{state.vector.hash:016x}",
        "leaves": state.leaf_count,
        "tombstones": state.tombstone_count,
        "degraded": holder.degraded,
        "started_at": timestamp(holder.started_ms),
        "version": program_version(),
        "pid": os.getpid(),
    }


def agent_info(agent: Agent) -> types.AgentInfo:
    """What an agent says of itself."""
    node, state, config = agent.node, agent.node.state, agent.config
    me = node.membership.me
    commits, syncs = agent.driver.commits, sorted(agent.journal.fsync_seconds)
    newest = node.receipts.newest()
    return types.AgentInfo.of(
        config,
        me,
        **said_alike(agent),
        status=STATES[me.status],
        behind=agent.behind,
        origin=state.origin,
        gossip=agent.gossip_address,
        sequence=state.sequence,
        members_alive=node.membership.size,
        groups=[list(group) for group in node.regions.groups()],
        cut_by=(agent.transport.drops.by or "somebody") if agent.transport.drops else None,
        settings_version=node.parameters.version,
        newest_trace=types.NewestTrace(newest[0], newest[1], timestamp(newest[2]))
        if newest
        else None,
        clock_skew_ms=float(node.clock.ahead_ms),
        loop_lag_ms=round(agent.driver.lag * 1000, 3),
        journal=types.JournalInfo(
            bytes=agent.journal.bytes,
            records=commits.records,
            fsync_p99_ms=round(1000 * syncs[int(0.99 * (len(syncs) - 1))], 3) if syncs else 0.0,
            trouble=None if commits.trouble is None else str(commits.trouble),
        ),
    )


@operations("GET", "/v1/members")
async def members(call: Call) -> types.Members:
    """Everyone this agent knows."""
    return types.Members(members=known_members(call.agent))


def known_members(agent: Agent) -> list[types.MemberInfo]:
    """Everyone an agent knows, itself included, by name."""
    membership, config = agent.node.membership, agent.config
    now = read_clocks()
    own = membership.me
    found = [
        types.MemberInfo.of(
            own,
            status="left" if STATES[own.status] == "left" else "alive",
            gossip=host_and_port(own.host, own.port),
            labels=config.labels,
            since=timestamp(agent.started_ms),
        )
    ]
    for member in membership.members.values():
        alive = STATES[member.status] in ("alive", "suspect")
        beyond = alive and not membership.reachable(member.region)
        found.append(
            types.MemberInfo.of(
                member,
                status="unreachable" if beyond else STATES[member.status],
                gossip=host_and_port(member.host, member.port),
                since=timestamp(now.wall - round((now.mono - member.since) * 1000)),
            )
        )
    return sorted(found, key=lambda member: member.name)


@operations("GET", "/v1/regions")
async def regions(call: Call) -> types.Regions:
    """Every region this agent knows, its relays and links."""
    known = call.agent.node.regions
    counts = call.agent.node.membership.counts()
    names = sorted({region for region, _ in counts})
    return types.Regions(
        regions=[
            types.RegionInfo(
                name=name,
                agents=sum(n for (region, _), n in counts.items() if region == name),
                alive=counts.get((name, "alive"), 0),
                unreachable=counts.get((name, "unreachable"), 0),
                relays=[relay.name for relay in known.relays(name)],
                reachable=known.reachable(name),
                links={
                    other: "up" if known.linked(name, other) else "down"
                    for other in names
                    if other != name
                },
            )
            for name in names
        ]
    )


@operations("GET", "/v1/partition")
async def partition(call: Call) -> types.Partition:
    """Which regions hear each other, now and in the past."""
    return partition_seen(call.agent)


def partition_seen(agent: Agent) -> types.Partition:
    """Which regions hear each other, by what an agent knows."""
    groups = [list(group) for group in agent.node.regions.groups()]
    status: Literal["healthy", "partitioned", "detection-off"] = "healthy"
    if not agent.node.settings.partition_detection:
        status = "detection-off"
    elif len(groups) > 1:
        status = "partitioned"
    known = agent.partitions
    return types.Partition(
        status=status,
        groups=groups,
        cuts=known.cuts,
        history=[
            types.PastPartition(**past.record(), groups=past.groups, detection_ms=past.detection_ms)
            for past in reversed(known.history)
        ],
    )


@operations("GET", "/v1/convergence")
async def recent_convergence(call: Call) -> types.ConvergenceList:
    """Traced writes of this agent, latest first."""
    receipts = call.agent.node.receipts
    reports = [receipts.report(dot) for dot in receipts.latest(_LATEST)]
    return types.ConvergenceList(
        writes=[_convergence(each) for each in reports if each and _may_follow(call, each)]
    )


@operations("GET", "/v1/convergence/{dot}", problems=(400, 404, 504))
async def convergence(call: Call, query: types.ConvergenceParameters) -> types.Convergence:
    """How far a traced write has come, or wait until it has come far enough.

    Raises Problem 404 for a write that is not known here, 504 at the timeout.
    """
    dot = call.key()
    known = call.agent.node.receipts.report(parse_dot(dot))
    if known is not None and not _may_follow(call, known):
        raise UnknownWrite(dot, call.agent.config.name)
    if query.wait:
        found = await converged(call.agent, dot, query.threshold, seconds(query.timeout))
    else:
        found = _convergence(await call.agent.driver.wait_converged(dot, query.threshold, 0.0))
    if not query.arrivals:
        return found
    arrived = call.agent.node.receipts.arrivals(parse_dot(dot))
    arrivals = [types.Arrival(agent=name, hop=hop, ms=ms) for name, (hop, ms) in arrived.items()]
    return msgspec.structs.replace(found, arrivals=arrivals)


def _may_follow(call: Call, write: Convergence) -> bool:
    """Administrators also follow the writes of tokens."""
    return call.rights.admin or call.rights.may_read(write.key)


def _convergence(known: Convergence) -> types.Convergence:
    """How far one write has come."""
    return types.Convergence.of(
        known,
        started_at=timestamp(known.started_ms),
        duration_ms=_rounded(known.duration_ms),
        full_ms=_rounded(known.full_ms),
        rounds=[
            types.Round.of(each, duration_ms=round(each.duration_ms, 3)) for each in known.rounds
        ],
    )


def _rounded(ms: float | None) -> float | None:
    return None if ms is None else round(ms, 3)


async def converged(
    agent: Agent, dot: str, threshold: float | None, patience: float
) -> types.Convergence:
    """Wait until the share of agents has the write, for ``patience`` seconds at most.

    Raises:
        Problem: 504 at the timeout, carrying how far it came; the write stands.
        WriteRefused: 404 for a write that is not known here.
    """
    patience = min(patience, MAX_WAIT_SECONDS)
    reached = _convergence(await agent.driver.wait_converged(dot, threshold, patience))
    if reached.converged:
        return reached
    raise Problem(
        504,
        "not-converged",
        f"{reached.received} of {reached.agents} agents confirmed within {patience:g} s; "
        f"{reached.threshold:.0%} were waited for. The write stands and goes on spreading",
        convergence=reached,
    )


async def with_convergence(
    agent: Agent, name: str, written: W, wanted: types.WriteParameters | types.RemoveSetParameters
) -> W:
    """The answer to a write with how far it came. Raises Problem 504 at the timeout, with that answer under ``name``."""
    try:
        patience = seconds(wanted.timeout)
        reached = await converged(agent, written.dot, wanted.threshold, patience)
    except Problem as problem:
        problem.extensions[name] = written
        raise
    return msgspec.structs.replace(written, convergence=reached)


@operations("GET", "/v1/convergence-stats")
async def convergence_stats(call: Call) -> types.ConvergenceStats:
    """Convergence times over the recent traced writes."""
    figures = msgspec.structs.asdict(call.agent.node.receipts.statistics())
    samples = figures.pop("samples")
    times = {name: round(ms, 3) if samples else None for name, ms in figures.items()}
    return types.ConvergenceStats(samples=samples, **times)


@operations("GET", "/v1/conflicts")
async def conflicts(call: Call, query: types.ConflictParameters) -> types.Conflicts:
    """Concurrent writes that lost, and what beat them."""
    agents = call.agent.node.membership.size

    def shown(found: list[Conflict]) -> list[types.Conflict]:
        theirs = (each for each in found if call.rights.may_read(each.loser.key))
        return [_conflict(each, agents) for each in islice(theirs, query.limit)]

    async with call.agent.turns.long():
        still_open, history = call.agent.node.state.conflicts()
        return types.Conflicts(open=shown(still_open), history=shown(history))


def _conflict(conflict: Conflict, agents: int) -> types.Conflict:
    winner, loser = conflict.winner, conflict.loser
    return types.Conflict(
        key=loser.key,
        conflict_detected=True,
        resolution_strategy=conflict.resolution,
        winning_value=decode_value(winner.value),
        winning_timestamp=timestamp(clock.milliseconds(winner.clock)),
        winning_origin=agent_of(winner.origin),
        losing_value=decode_value(loser.value),
        losing_timestamp=timestamp(clock.milliseconds(loser.clock)),
        losing_origin=agent_of(loser.origin),
        affected_agents=agents,
    )


@operations("GET", "/v1/config")
async def config(call: Call) -> types.Config:
    """The swarm's parameters."""
    node = call.agent.node
    return types.Config(version=node.parameters.version, settings=node.settings)
