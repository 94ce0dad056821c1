"""One agent of a swarm: what everything outside the core and its machinery talks to.

This is the composition root: it makes the parts and gives each what it needs. None of them knows the agent.
"""

from __future__ import annotations

import asyncio
import logging
import random
import secrets
from collections.abc import Callable, Sequence
from concurrent.futures import Executor
from contextlib import AsyncExitStack
from functools import partial
from typing import Final, Self

from gossipswarm_agent.core.clock import milliseconds
from gossipswarm_agent.core.effects import Notify
from gossipswarm_agent.core.events import (
    Leave,
    LocalWrite,
    PeerList,
)
from gossipswarm_agent.core.node import Node
from gossipswarm_agent.core.results import Reading
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.edge.hub import Edges
from gossipswarm_agent.project.projector import Projector
from gossipswarm_agent.runtime.addresses import host_and_port
from gossipswarm_agent.runtime.commits import AnyJournal
from gossipswarm_agent.runtime.config import AgentConfig, Seed
from gossipswarm_agent.runtime.departure import Departure
from gossipswarm_agent.runtime.driver import Driver
from gossipswarm_agent.runtime.durations import Durations
from gossipswarm_agent.runtime.families import program_version
from gossipswarm_agent.runtime.hooks import HookRunner
from gossipswarm_agent.runtime.hooks_file import load_hooks
from gossipswarm_agent.runtime.inquiry import Inquiry
from gossipswarm_agent.runtime.journal_recovery import JournalError, Recovery
from gossipswarm_agent.runtime.keys import KeyStore
from gossipswarm_agent.runtime.logs import log_notice
from gossipswarm_agent.runtime.partitions import Partition, PartitionLog
from gossipswarm_agent.runtime.ports import GossipSockets, bind_gossip
from gossipswarm_agent.runtime.reaching import Figures, Reaching
from gossipswarm_agent.runtime.records import Recorder
from gossipswarm_agent.runtime.seeds import SeedResolver
from gossipswarm_agent.runtime.starting import base_settings, open_journal, restored_node
from gossipswarm_agent.runtime.times import now_ms
from gossipswarm_agent.runtime.transport import Transport
from gossipswarm_agent.runtime.turns import Turns
from gossipswarm_agent.runtime.watch import Watchers

_LOCKED_OUT: Final = ("key", "tag")
"""Reasons to drop a frame that somebody of this swarm sent under keys that are not ours."""
_TEXT_LIMIT: Final = 200
"""Characters of a reason in the figures: they have to fit into a datagram."""
_KEYS_LIMIT: Final = 16

_log = logging.getLogger(__name__)


class Agent:
    """A running agent. Made by ``start``, given back by ``stop``; belongs to one event loop."""

    def __init__(
        self,
        config: AgentConfig,
        node: Node,
        keys: KeyStore,
        journal: AnyJournal,
        sockets: GossipSockets,
        rng: random.Random,
        executor: Executor | None,
    ) -> None:
        """Use ``start``."""
        self.config = config
        self.node = node
        self.keys = keys
        """Keys of the swarm that are in use here."""
        self.started_ms = now_ms()
        """Wall clock in milliseconds when this agent started."""
        self.driver = Driver(node, journal, rng)
        """What runs the core."""
        self.driver.on_notify = self.announce
        self.driver.on_changed = self._note_changes
        self.write = self.driver.write
        """See ``Driver.write``."""
        self.transport = Transport(
            sockets,
            (config.advertise or config.host, sockets.port),
            config.host,
            keys.keyring,
            self.driver.deliver,
            name=config.name,
            region=config.region,
            datagram_limit=sockets.largest_datagram(config.datagram_limit),
            rng=rng,
        )
        """How this agent reaches its peers."""
        self.transport.region_of_address = self._region_of_address
        self.transport.region_of_member = self._region_of_member
        self.transport.set_drops(config.drops)
        self.reaching = Reaching(self.transport, self._figures)
        """Probes of other agents, and answers to theirs."""
        self.inquiry = Inquiry(node.membership, self.transport, self.reaching)
        """Asks everybody how they are."""
        self.watchers = Watchers(lambda: self.state)
        self.turns = Turns()
        """Of those who ask this agent."""
        self.projector = Projector(config, lambda: self.state, executor)
        """Parts of the state that are kept as files."""
        self.seeds = SeedResolver(self._found_seeds, rng)
        """Where to look for the swarm."""
        self.durations = Durations()
        self.partitions = PartitionLog(node, self._healed)
        """Partitions that this agent lived through."""
        self.hooks = HookRunner(config, self.driver)
        """What an operator wants done on events."""
        self.edges = Edges(node, self.turns, lambda: self.departure.under_way or bool(self.behind))
        """Those that follow this agent."""
        self.journal = journal
        self.departure = Departure(node, self.driver)
        """Whether this agent is on its way out."""
        self._recorder = Recorder(self.driver, self.announce)
        self._subscribers: list[Callable[[Notify], None]] = [
            self.durations.observe_notice,
            partial(log_notice, config.name),
            self.hooks.hear,
            self._recorder.hear,
        ]
        self._stopped = False
        journal.on_fsync = self.durations.fsync.observe
        node.receipts.on_converged = self.durations.observe_convergence

    # --- life -------------------------------------------------------------------------------------

    @classmethod
    async def start(cls, config: AgentConfig, *, executor: Executor | None = None) -> Self:
        """Recover what the journal holds, listen, and look for the swarm.

        ``executor`` runs what blocks (two threads or more, may be shared by any number of agents); None is
        the event loop's own.

        Raises:
            ConfigError: the configuration cannot be used.
            JournalLocked: another agent uses the data directory.
            JournalError: the data directory cannot be used.
            PortInUse: another process has the port.
            OSError: the address cannot be listened on.
        """
        settings = base_settings(config)
        hooks = load_hooks(config.hooks) if config.hooks is not None else {}
        loop = asyncio.get_running_loop()
        async with AsyncExitStack() as undo:
            journal, recovery = await loop.run_in_executor(executor, open_journal, config, executor)
            undo.push_async_callback(journal.close)
            keys = KeyStore(config)
            sockets = bind_gossip(config.host, config.gossip_port)
            undo.callback(sockets.close)
            rng = random.Random(secrets.randbits(64))
            restore = partial(restored_node, config, settings, recovery, sockets, rng)
            node = await loop.run_in_executor(executor, restore)
            agent = cls(config, node, keys, journal, sockets, rng, executor)
            undo.push_async_callback(agent.driver.close)
            undo.push_async_callback(agent.transport.close)
            await agent.transport.start()
            agent._begin(recovery)
            agent.hooks.hooks = hooks
            await agent.set_peers(config.seeds, config.declared)
            agent.projector.start(
                lambda: agent.behind is None,
                lambda: node.catching_up.alone,
                lambda: node.catching_up.blank,
            )
            undo.pop_all()
        drops = agent.transport.drops
        _log.info(
            "agent started",
            extra={
                "agent": config.name,
                "region": config.region,
                "gossip": agent.gossip_address,
                "leaves": node.state.leaf_count,
                "cut_off": sorted(drops.inbound | drops.outbound),
            },
        )
        return agent

    def _begin(self, recovery: Recovery) -> None:
        self._apply_settings()
        self.driver.commits.append(self.node.state.identity_record(), None)
        if recovery.torn_bytes or recovery.quarantined:
            _log.warning(
                "the journal was damaged; peers make up for what is missing",
                extra={
                    "agent": self.config.name,
                    "torn_bytes": recovery.torn_bytes,
                    "set_aside": [str(path) for path in recovery.quarantined],
                },
            )
        if recovery.quarantined:
            self.driver.commits.start_snapshot()
        self.driver.start(self.transport)

    async def stop(self, *, leave: bool = True) -> None:
        """Say goodbye (``leave``), finish what is under way, and give back ports and directory."""
        if self._stopped:
            return
        self._stopped = True
        self.departure.close()
        await self.hooks.close()
        await self.projector.close()
        await self._recorder.close()
        await self.seeds.close()
        if leave:
            self.driver.handle_all((Leave(),))
        await self.watchers.close()
        self.partitions.close()
        await self.driver.close()
        await self.transport.close()
        try:
            await self.journal.close()
        except JournalError as error:
            _log.error(
                "the journal is not complete",
                extra={"agent": self.config.name, "error": str(error)},
            )
        _log.info("agent stopped", extra={"agent": self.config.name})

    # --- state ------------------------------------------------------------------------------------

    def refuse_degraded(self) -> None:
        """Raise WriteRefused 503 while writes of callers are refused.

        For callers that write keys of the swarm itself, such as schemas: those are written in degraded mode, too.
        """
        refusal = self.node.parameters.refusal(LocalWrite(0, ()))
        if refusal is not None:
            raise refusal

    def read(self, key: str) -> Reading | None:
        """The visible value of a key; None if there is nothing at or below it."""
        return self.node.read(key)

    @property
    def state(self) -> State:
        """All that this agent holds."""
        return self.node.state

    def corrected(self, wall_ms: int) -> int:
        """The time where this machine's clock says so: that of the other agents where most of them contradict it."""
        return self.node.clock.corrected(wall_ms)

    @property
    def degraded(self) -> bool:
        """Whether writes are refused here by order."""
        return self.node.parameters.degraded

    # --- peers ------------------------------------------------------------------------------------

    @property
    def gossip_address(self) -> str:
        """``host:port`` where peers reach this agent, over UDP and TCP."""
        return host_and_port(self.node.identity.host, self.node.identity.port)

    async def set_peers(self, seeds: Sequence[Seed], declared: dict[str, str] | None) -> None:
        """Where to look for the swarm from now on, and who ought to be in it."""
        self._declared = declared
        self._places = len(seeds)
        await self.seeds.look_for(seeds)

    def _found_seeds(self, addresses: tuple[Address, ...]) -> None:
        self.driver.handle_all((PeerList(addresses, self._declared, self._places),))

    def _region_of_address(self, address: Address) -> str | None:
        known = self.node.membership.region_of_address(address)
        return self.seeds.regions.get(address) if known is None else known

    def _region_of_member(self, name: str) -> str | None:
        member = self.node.membership.members.get(name)
        return None if member is None else member.region

    # --- what happens -----------------------------------------------------------------------------

    def subscribe(self, callback: Callable[[Notify], None]) -> None:
        """Tell ``callback`` of everything notable, on the event loop, soon after it happened."""
        self._subscribers.append(callback)

    def _note_changes(self, keys: tuple[str, ...]) -> None:
        self.partitions.note_changes(keys)
        self.watchers.publish(keys)
        self.edges.wake()
        self.projector.changed(keys)
        self._recorder.changed(keys)

    def announce(self, notice: Notify) -> None:
        """Tell all subscribers, hooks among them."""
        self.partitions.observe(notice)
        if notice.event == "settings":
            self._apply_settings()
        elif notice.event == "region-cut":
            self._disconnect(notice.detail["a"], notice.detail["b"])
        # Not within the handling of an event: whoever listens may write, and must not do harm by failing.
        loop = asyncio.get_running_loop()
        for callback in self._subscribers:
            loop.call_soon(callback, notice)

    def _disconnect(self, one: str, other: str) -> None:
        home = self.config.region
        if home in (one, other):
            self.transport.disconnect(other if home == one else one)

    def _healed(self, partition: Partition) -> None:
        if partition.healing_ms is not None:
            self.durations.healing.observe(partition.healing_ms / 1000)
        self._recorder.healed(partition)

    def _apply_settings(self) -> None:
        self.transport.compresses = self.node.settings.compression != "none"
        for error in self.node.parameters.invalid:
            _log.warning(
                "ignoring a parameter of the swarm",
                extra={"agent": self.config.name, "error": error},
            )

    # --- how it is doing --------------------------------------------------------------------------

    @property
    def ready(self) -> bool:
        """Whether clients should be sent here."""
        return self.unreadiness is None

    @property
    def unreadiness(self) -> str | None:
        """Why clients should not be sent here, in words; None = they may."""
        if self.departure.under_way:
            return "the agent takes no more writes, because it is about to leave"
        return self.behind or self.projector.unreadiness

    @property
    def behind(self) -> str | None:
        """Why this agent may lack what its swarm has, in words; None = it has all.

        Files, edges, probes and rollouts all go by this.
        """
        node = self.node
        if not node.catching_up.learnt and not node.membership.live():
            dropped = self.transport.counters.dropped
            locked_out = sum(dropped.get(reason, 0) for reason in _LOCKED_OUT)
            if locked_out:
                return (
                    f"others send what none of this agent's keys opens ({locked_out} frames so far)"
                )
        return node.catching_up.why_not

    def _figures(self) -> Figures:
        """What this agent says of itself."""
        node, state, trouble = self.node, self.state, self.driver.commits.trouble
        behind, drops = self.behind, self.transport.drops
        return Figures(
            program_version(),
            self.started_ms,
            self.ready,
            None if behind is None else behind[:_TEXT_LIMIT],
            state.state_hash,
            milliseconds(state.clock.last),
            node.membership.size,
            node.parameters.version,
            node.parameters.degraded,
            tuple(self.keys.ids()[:_KEYS_LIMIT]),
            (drops.by or "somebody")[:_TEXT_LIMIT] if drops else None,
            None if trouble is None else str(trouble)[:_TEXT_LIMIT],
        )
