"""One agent as a state machine: events in, effects out, no input or output of its own.

    node.handle(event, now) -> list[Effect]

The node routes; what happens is decided by its parts, each of which owns one concern:

    state        what is held, and its join      membership   who is alive (SWIM + Lifeguard)
    writes       what callers here write         regions      cuts between regions
    broadcast    trees and forwarding            healing      regions that come back
    relay        the merged stream under load    receipts     proof of delivery
    rounds       the textbook mode               stability    when deletions may go
    sync         what makes up for every loss    holders      who has everything on disk
    replicator   a batch's way through them      barrier      receipts wait for the disk

Effects of one event are in the order in which they must be carried out.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator
from itertools import chain
from typing import Any, Final, TypeAlias

from gossipswarm_agent.core.clock import Instant, SwarmClock
from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Changed, Effect, Reply
from gossipswarm_agent.core.events import (
    AwaitConvergence,
    Compare,
    Degrade,
    Durable,
    Event,
    HandOver,
    JournalFailed,
    Leave,
    LocalWrite,
    PeerList,
    Received,
    Release,
    Tick,
)
from gossipswarm_agent.core.identity import NodeIdentity
from gossipswarm_agent.core.membership.membership import Member, Membership
from gossipswarm_agent.core.parameters import Parameters
from gossipswarm_agent.core.regions.regions import Regions
from gossipswarm_agent.core.replication.broadcast import (
    CROSSLINK,
    DIRECT,
    Broadcast,
)
from gossipswarm_agent.core.replication.holders import Holders
from gossipswarm_agent.core.replication.replicator import Replicator
from gossipswarm_agent.core.replication.stability import Stability
from gossipswarm_agent.core.results import Reading
from gossipswarm_agent.core.settings import Settings
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire import messages as wire
from gossipswarm_agent.core.wire.frames import Frame, Inbound
from gossipswarm_agent.core.wire.rows import Batch

SUSPENDED_SECONDS: Final = 5.0
"""An agent that comes so late to what was due has missed what happened meanwhile: it catches up before it calls itself ready."""
_WRITING: Final = frozenset((LocalWrite, Durable, wire.Receipt))
"""What comes with every write, besides its batch. It concerns neither members nor links, and a look at those would cost as much as the rest."""

_Handlers: TypeAlias = dict[type, Callable[[Any, Member], None]]


class Node:
    """The core of one agent. Not thread-safe; belongs to whoever drives it."""

    def __init__(self, identity: NodeIdentity, settings: Settings, seed: int, now: Instant) -> None:
        self.identity = identity
        rng = random.Random(seed)
        ctx = self._ctx = Context(identity.name, identity.region, settings, rng, now)
        ctx.flood = self._flood
        ctx.hashes = self._hashes
        record = wire.MemberRecord(
            identity.name,
            identity.region,
            identity.host,
            identity.port,
            identity.api,
            1,
            0,
            identity.labels,
        )
        self.state = State(ctx, identity.origin)
        self.membership = Membership(ctx, record)
        self.regions = Regions(ctx, self.membership)
        self.broadcast = Broadcast(ctx, self.membership, self.regions)
        replicator = self._replicator = Replicator(
            ctx, self.state, self.membership, self.regions, self.broadcast, identity.datagram_limit
        )
        self.writes, self.receipts = replicator.writes, replicator.receipts
        self.relay, self.rounds = replicator.relay, replicator.rounds
        self.sync, self.healing = replicator.sync, replicator.healing
        self.catching_up = self.sync.catching_up
        self.holders = Holders(
            ctx, self.membership, self.state, replicator.barrier, self.sync.fetch
        )
        self.stability = Stability(ctx, self.membership, self.state, self.holders)
        self._replicating, self._confirming = self._handlers()
        self._watch_due: float | None = None
        """When members or links next need a tick; None = something happened that may have changed them."""
        self.parameters = Parameters(ctx, self.state, settings, self._reschedule)
        self._changed = replicator.changed
        self.deadline = now.mono
        """Monotonic seconds at which the next Tick is wanted; read anew after every ``handle``."""

    # --- life -------------------------------------------------------------------------------------

    def restore(self, records: Iterable[bytes], *, damaged: bool = False) -> None:
        """Replay the journal, before the first event.

        ``damaged``: parts of it were lost, so claims without rows are not believed and are fetched again.
        """
        for record in records:
            self.state.restore(record, trust_seen=not damaged)
        self.state.restored()
        self._ctx.effects = []
        self._changed.clear()
        self.membership.set_incarnation(self.state.incarnation + 1)
        self.state.incarnation = self.membership.me.incarnation
        self.parameters.apply()
        self._ctx.effects = []

    def snapshot(self) -> Iterator[bytes]:
        """Journal records that stand for everything so far."""
        self.state.incarnation = self.membership.me.incarnation
        return chain(self.state.snapshot(), self.writes.journalled())

    @property
    def settings(self) -> Settings:
        """Parameters in force."""
        return self._ctx.settings

    @property
    def clock(self) -> SwarmClock:
        """How this machine's clock compares with those of the others."""
        return self._ctx.clock

    @property
    def counters(self) -> dict[str, int]:
        """Monotonic counters of the core, for the metrics."""
        return self._ctx.counters

    def handle(self, event: Event, now: Instant) -> list[Effect]:
        """What happens because of ``event``. Never raises on bytes from outside."""
        ctx = self._ctx
        effects: list[Effect] = []
        ctx.effects = effects
        now = ctx.now = ctx.clock.read(now, ctx.settings.max_clock_skew)
        if now.mono - self.deadline > SUSPENDED_SECONDS and self.catching_up.done:
            self.catching_up.begin_again()
        if type(event) is Received:
            self._receive(event.frames)
        else:
            if type(event) not in _WRITING:
                self._watch_due = None
            self._order(event)
        self._finish()
        ctx.effects = []
        return effects

    def _order(self, event: Event) -> None:
        """Something that this agent's driver asks for or reports."""
        match event:
            case LocalWrite():
                self.writes.write(event, self.parameters.refusal(event))
            case Durable():
                self.writes.durable(event.token)
                self._replicator.barrier.durable(event.token)
            case Tick():
                self._ctx.lag = max(0.0, self._ctx.now.mono - self.deadline)
                self.membership.tick()
                self.regions.tick()
                self._ctx.timers.run(self._ctx.now.mono)
            case JournalFailed():
                self.writes.failed(event)
                self._replicator.barrier.failed(event.token)
            case PeerList():
                self.membership.set_peers(event.seeds, event.declared)
                # Where all agents have the same seeds, one is the agent itself.
                own = (self.identity.host, self.identity.port) in event.seeds
                self.catching_up.expect(max(event.places, len(event.seeds)) - own)
            case Compare():
                self.sync.comparison.order(event.token, event.peer)
            case HandOver():
                self.holders.ask(
                    event.token,
                    event.copies,
                    lambda names: self._ctx.effects.append(Reply(event.token, names)),
                    leaving=event.leaving,
                )
            case Leave():
                self.membership.leave()
            case AwaitConvergence():
                self.receipts.wait(event.token, event.dot, event.threshold)
            case Release():
                self._ctx.effects.append(Reply(event.token, self.healing.release()))
            case Degrade():
                self.parameters.degrade(event.enabled)

    def _finish(self) -> None:
        self.receipts.flush()
        if self._changed:
            first, *more = self._changed
            keys = tuple(dict.fromkeys(chain(first, *more)) if more else first)
            self._changed.clear()
            self._ctx.effects.append(Changed(keys))
            self.parameters.note_changes(keys)
        if self._watch_due is None:
            self.healing.watch()
            if self.membership.outranked and self.catching_up.done:
                self.catching_up.begin_again()
            self.stability.watch()
            self._watch_due = min(self.membership.deadline, self.regions.deadline)
        self.deadline = min(self._watch_due, self._ctx.timers.deadline)

    # --- the network ------------------------------------------------------------------------------

    def _receive(self, frames: list[Inbound]) -> None:
        ctx = self._ctx
        members = self.membership.members
        for inbound in frames:
            frame = inbound.frame
            message: Any = frame.message
            if message is None:
                try:
                    message = frame.message = wire.decode(frame.body)
                except wire.UNREADABLE:
                    ctx.count("dropped_malformed")
                    continue
            sender = message.sender
            if sender == ctx.name:
                # Our own frame came back down somebody's tree, or somebody took our name.
                self.broadcast.forward(inbound, sender)
                continue
            member = members.get(sender)
            # Only straight from there: what others passed on proves nothing about the link.
            if (
                member is not None
                and member.region != ctx.region
                and (inbound.hop == 1 or inbound.tree == CROSSLINK)
                and self.regions.heard(member.region)
            ):
                self._watch_due = None
            if type(message) is Batch:
                self._replicator.handle_batch(message, inbound, member)
            elif inbound.tree == DIRECT or self.broadcast.forward(inbound, sender):
                self._route(message, member)

    def _route(self, message: wire.Message, member: Member | None) -> None:
        kind = type(message)
        if kind not in _WRITING:
            self._watch_due = None
        if isinstance(message, wire.LinkState):
            self.regions.handle_link_state(message)
        elif isinstance(message, wire.Heartbeat):
            self.regions.handle_heartbeat(message)
        elif self.membership.handle(message):
            self.catching_up.met()
        elif member is None:
            # A stranger cannot be answered: gossip leaves from ports that nobody listens on.
            self._ctx.count("dropped_stranger")
        elif kind in self._confirming:
            self._confirming[kind](message, member)
        elif kind not in self._replicating:
            self._ctx.count("dropped_unexpected")
        if (
            member is not None
            and kind in self._replicating
            and not self.healing.closed(member.name)
        ):
            self._replicating[kind](message, member)

    def _handlers(self) -> tuple[_Handlers, _Handlers]:
        """Those of messages that bring states together, and of those that ask and tell who has what."""
        sync, comparison, receipts = self.sync, self.sync.comparison, self.receipts
        # Probes and heartbeats carry what a digest says: idle agents need few.
        digests = wire.Digest, wire.Ping, wire.Heartbeat
        return {
            **dict.fromkeys(digests, lambda m, member: sync.handle_digest(m, member.address)),
            wire.Vector: self._replicator.handle_vector,
            wire.Delta: self._replicator.handle_delta,
            wire.Pull: lambda m, member: sync.handle_pull(m, member.address),
            wire.Hashes: lambda m, member: comparison.handle_hashes(m, member.address),
            wire.Inventory: lambda m, member: comparison.handle_inventory(m, member.address),
        }, {
            wire.Receipt: lambda m, _: receipts.handle_receipt(m),
            wire.ReceiptRequest: lambda m, _: receipts.handle_request(m),
            wire.HoldRequest: lambda m, member: self.holders.handle_request(m, member.address),
            wire.HoldReply: lambda m, _: self.holders.handle_reply(m),
            wire.Stable: lambda m, _: self.stability.handle(m),
        }

    # --- what the parts call ----------------------------------------------------------------------

    def _hashes(self) -> tuple[int | None, int]:
        return self.sync.vector_hash, self.membership.hash

    def _reschedule(self) -> None:
        self._watch_due = None
        self.sync.reschedule()
        self.membership.reschedule()

    def _flood(self, message: wire.Message) -> None:
        self.broadcast.send(Frame(wire.encode(message)))

    # --- reading ----------------------------------------------------------------------------------

    def read(self, key: str) -> Reading | None:
        """Visible value of a key; ``""`` is all but the swarm's own part."""
        return self.state.read(key)
