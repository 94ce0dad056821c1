"""One agent as a state machine: events in, effects out, no input or output of its own.

    node.handle(event, now) -> list[Effect]

The node routes; what happens is decided by its parts, each of which owns one concern:

    state        what is held, and its join      membership   who is alive (SWIM + Lifeguard)
    writes       what callers here write         regions      cuts between regions
    broadcast    trees and forwarding            healing      regions that come back
    relay        the merged stream under load    receipts     proof of delivery
    rounds       the textbook mode               stability    when deletions may go
    sync         what makes up for every loss    holders      who has everything on disk

Effects of one event are in the order in which they must be carried out.
"""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable, Iterator, Sequence
from itertools import chain
from typing import Any, Final, TypeAlias

from msgspec.structs import replace

from gossipswarm_agent.core.clock import LATEST_MS, Instant, SwarmClock, milliseconds
from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Append, Changed, Effect, Notify, Reply, Rewrite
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
    HOME_TREES,
    UPLINK,
    Broadcast,
)
from gossipswarm_agent.core.replication.healing import Healing
from gossipswarm_agent.core.replication.holders import Holders
from gossipswarm_agent.core.replication.receipts import Receipts
from gossipswarm_agent.core.replication.relay import Relay
from gossipswarm_agent.core.replication.rounds import Peers, Rounds
from gossipswarm_agent.core.replication.stability import Stability
from gossipswarm_agent.core.replication.sync import Sync
from gossipswarm_agent.core.replication.writing import LocalWrites
from gossipswarm_agent.core.results import Change, Reading
from gossipswarm_agent.core.settings import Settings
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.versions import agent_of
from gossipswarm_agent.core.wire import messages as wire
from gossipswarm_agent.core.wire.batch import validate
from gossipswarm_agent.core.wire.frames import Frame, Inbound
from gossipswarm_agent.core.wire.rows import Batch

SUSPENDED_SECONDS: Final = 5.0
"""An agent that comes so late to what was due has missed what happened meanwhile: it catches up before it calls itself ready."""
_REPLICATION: Final = (
    Batch, wire.Digest, wire.Vector, wire.Delta, wire.Pull,
    wire.TreeRequest, wire.TreeReply,
)  # fmt: skip
_EVERYDAY: Final = frozenset((wire.Ping, wire.Ack, wire.Heartbeat))
"""Messages that idle agents exchange all the time; they concern nobody but membership and regions."""
_WRITING: Final = frozenset((LocalWrite, Durable, wire.Receipt, wire.ReceiptRequest))
"""What comes with every write, besides its batch. It moves few deadlines, and looking at all would cost as much as the rest."""


_Handler: TypeAlias = Callable[[Any, Member], None]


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
        self.relay = Relay(
            ctx,
            self.regions,
            self.broadcast,
            identity.datagram_limit,
            lambda: self.membership.size,
            self._absorb,
        )
        peers = Peers(ctx, self.membership, self.regions)
        self.rounds = Rounds(ctx, self.membership, peers)
        self.receipts = Receipts(ctx, self.membership, self.state.vector)
        self.sync = Sync(
            ctx,
            self.membership,
            peers,
            self.state,
            self._absorb,
            self._note_changed,
            lambda: self.relay.busy,
            lambda: self.rounds.hot,
        )
        self.catching_up = self.sync.catching_up
        self.healing = Healing(ctx, self.membership, self.regions, self.sync, self.receipts)
        self.writes = LocalWrites(
            ctx,
            self.state,
            self.receipts,
            identity.datagram_limit,
            self._disseminate,
            self._note_changed,
        )
        self.holders = Holders(ctx, self.membership, self.state, self.sync.fetch)
        self.stability = Stability(ctx, self.membership, self.state, self.holders)
        self._handlers = self._handlers_of()
        self._parts = (
            self.broadcast,
            self.relay,
            self.rounds,
            self.sync,
            self.sync.comparison,
            self.catching_up,
            self.receipts,
            self.healing,
            self.holders,
            self.stability,
        )
        """All that have deadlines, but for those that never rest."""
        self._busied = True
        """Something happened that may have moved a deadline of ``_parts``."""
        self._attended = True
        """Something happened that may have moved a deadline of those that never rest."""
        self._links = (-1, -1)
        self._calm_until = now.mono
        """Earliest deadline of ``_parts``."""
        self.parameters = Parameters(ctx, self.state, settings, self._reschedule)
        self._changed: list[Sequence[str]] = []
        """Leaves whose visible value may be another now, as what did it told them."""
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
            self._busied = True
            self.catching_up.begin_again()
        if type(event) is Received:
            self._receive(event.frames)
        elif type(event) is Tick:
            self._attended = True
            ctx.lag = max(0.0, now.mono - self.deadline)
            self._tick()
        else:
            if type(event) not in _WRITING:
                self._busied = True
            self._order(event)
        self._finish()
        ctx.effects = []
        return effects

    def _order(self, event: Event) -> None:
        """Something that this agent's host asks for or reports."""
        match event:
            case LocalWrite():
                self.writes.write(event, self.parameters.refusal(event))
            case Durable():
                self.writes.durable(event.token)
                self.holders.durable(event.token)
            case JournalFailed():
                self.writes.failed(event)
                self.holders.failed(event.token)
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
        if not (self._busied or self._attended):
            # Nothing but writes, which wake up few, and nobody later than before.
            woken = min(self.relay.deadline, self.rounds.deadline, self.sync.deadline)
            self._calm_until = min(self._calm_until, woken)
            self.deadline = min(self.deadline, self._calm_until, self.regions.deadline)
            return
        self._attended = False
        links = self.membership.version, self.regions.version
        if self._busied or links != self._links or self.regions.reconnected:
            self._busied, self._links = False, links
            self.healing.watch()
            if self.membership.outranked and self.catching_up.done:
                self.catching_up.begin_again()
            self.stability.watch()
            deadlines = [part.deadline for part in self._parts]
            self._calm_until = min(deadlines)
        self.deadline = min(
            self.membership.deadline,
            self.regions.deadline,
            self._calm_until,
        )

    def _tick(self) -> None:
        now = self._ctx.now.mono
        if self.regions.is_relay:
            self.regions.vector_hash = self.sync.vector_hash
        self.membership.tick()
        self.regions.tick()
        if self._calm_until > now:
            return
        self._busied = True
        for part in self._parts:
            if part.deadline <= now:
                part.tick()

    # --- local writes -----------------------------------------------------------------------------

    def _disseminate(self, batch: Batch, frame: Frame) -> None:
        """An own batch goes out: by trees, by a relay, or by rumor."""
        self.sync.news()
        self._note_large(batch, frame)
        if batch.traced or batch.deleted:
            self._busied = True  # receipts are awaited, or deletions collected
        self._ctx.count("batches_out_spread")
        self._ctx.count("updates_out_spread", len(batch.keys))
        if not self._ctx.settings.eager:
            self.rounds.hear(frame, 1)
            return
        self.relay.observe(batch.writes)
        if not self.relay.offer(batch, frame):
            self._busied = True
            # If this turns out to be the start of a burst, one tree has to do, as in the stream.
            self.broadcast.send(frame, None if self.relay.busy else lambda: self.relay.busy)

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
            if (
                member is not None
                and member.region != ctx.region
                and (inbound.hop == 1 or inbound.tree == CROSSLINK)
            ):
                # Straight from there: what others passed on proves nothing about the link.
                self.regions.heard(member.region)
            kind = type(message)
            if kind is Batch:
                self._receive_batch(message, inbound, member)
                continue
            if kind in _EVERYDAY:
                self._attended = True
            elif kind not in _WRITING:
                self._busied = True
            if inbound.tree == DIRECT or self.broadcast.forward(inbound, sender):
                self._route(message, inbound, member)

    def _receive_batch(self, batch: Batch, inbound: Inbound, member: Member | None) -> None:
        sender = batch.sender
        if self.healing.closed(sender):
            return
        if not self.broadcast.forward(inbound, sender):
            return
        if not inbound.frame.is_valid:
            try:
                validate(batch)
            except ValueError:
                self._ctx.count("dropped_invalid")
                return
            inbound.frame.is_valid = True
        tree = inbound.tree
        if tree in (UPLINK, CROSSLINK):
            size = len(inbound.frame.body)
            region = self._ctx.region
            if tree == CROSSLINK:
                region = "" if member is None else member.region
            self.relay.gather(batch, size, inbound.hop, region)
            return
        if tree in HOME_TREES:
            self.relay.heard(sender)
        self._absorb(batch, inbound.hop, sender, inbound.frame)

    def _absorb(
        self, batch: Batch, hop: int | None, source: str, frame: Frame | None = None
    ) -> Batch | None:
        """Apply a batch from elsewhere; its rows that were new, if any.

        ``hop`` is None for what came by repair. ``source`` is asked if there is a gap before the batch. ``frame`` is what
        the batch came in.
        """
        own = batch.last.get(self.state.origin)
        if own is not None:
            self.relay.returned(self.state.origin, own)
        applied = self.state.apply(batch)
        if batch.traced and hop is not None:
            self.receipts.owe(batch.traced, hop, applied.batch)
        if applied.batch is None:
            return None
        if frame is None or applied.batch is not batch:
            frame = Frame(wire.encode(applied.batch))
        self._ctx.effects.append(Append(frame.body))
        self._note_large(applied.batch, frame)
        self._note_applied(applied)
        if applied.batch.deleted:
            self._busied = True  # they may be collected some time
        self.sync.news()
        self.relay.observe(applied.batch.writes)
        kind = "repair" if hop is None else "spread"
        self._ctx.count(f"batches_in_{kind}")
        self._ctx.count(f"updates_in_{kind}", applied.rows)
        if hop is None:
            self.receipts.repaired(applied.fresh)
            return applied.batch
        self._ctx.count(f"hops_{hop}")
        if not self._ctx.settings.eager:
            self.rounds.hear(frame, hop + 1)
        if self.state.vector.ahead:
            self.sync.noticed(source)
        return applied.batch

    def _note_large(self, batch: Batch, frame: Frame) -> None:
        if len(frame.body) > self.identity.datagram_limit:
            self.sync.note_large(batch, frame.body)

    def _note_applied(self, applied: Any) -> None:
        if applied.changed:
            self._changed.append(applied.changed)
        for conflict in applied.conflicts:
            self._ctx.count(f"conflicts_{conflict.resolution}")
            self._ctx.effects.append(
                Notify(
                    "conflict",
                    {
                        "key": conflict.loser.key,
                        "resolution": conflict.resolution,
                        "winning_origin": agent_of(conflict.winner.origin),
                        "losing_origin": agent_of(conflict.loser.origin),
                    },
                )
            )

    def _note_changed(self, keys: Sequence[str]) -> None:
        if keys:
            self._changed.append(keys)

    def _route(self, message: wire.Message, inbound: Inbound, member: Any) -> None:
        if self.membership.handle(message, inbound):
            self.catching_up.met()
            if type(message) is wire.Ping:
                self._compare_hashes(message.sender, message.vector, message.members)
            return
        if type(message) is wire.Heartbeat:
            self._compare_hashes(message.sender, message.vector, message.members)
        elif (
            isinstance(message, wire.LinkState)
            and milliseconds(message.clock) > self._ctx.now.wall + LATEST_MS
        ):
            self._ctx.count("dropped_invalid")
            return
        if self.regions.handle(message, inbound):
            return
        member = member or self.membership.members.get(message.sender)
        if member is None:
            # A stranger cannot be answered: gossip leaves from ports that nobody listens on.
            self._ctx.count("dropped_stranger")
            return
        if isinstance(message, _REPLICATION) and self.healing.closed(message.sender):
            return
        handler = self._handlers.get(type(message))
        if handler is None:
            self._ctx.count("dropped_unexpected")
        else:
            handler(message, member)

    def _handlers_of(self) -> dict[type, _Handler]:
        sync, receipts = self.sync, self.receipts
        comparison = sync.comparison
        return {
            wire.Digest: lambda m, member: sync.handle_digest(m, member.address),
            wire.Vector: self._receive_vector,
            wire.Delta: self._receive_delta,
            wire.Pull: lambda m, member: sync.handle_pull(m, member.address),
            wire.Receipt: lambda m, _: receipts.handle_receipt(m),
            wire.ReceiptRequest: lambda m, _: receipts.handle_request(m),
            wire.HoldRequest: lambda m, member: self.holders.handle_request(m, member.address),
            wire.HoldReply: lambda m, _: self.holders.handle_reply(m),
            wire.Stable: lambda m, _: self.stability.handle(m),
            wire.TreeRequest: lambda m, member: comparison.handle_request(m, member.address),
            wire.TreeReply: lambda m, member: comparison.handle_reply(m, member.address),
        }

    def _hashes(self) -> tuple[int | None, int]:
        return self.sync.vector_hash, self.membership.hash

    def _compare_hashes(self, name: str, vector: int | None, members: int) -> None:
        """Probes and heartbeats carry what a digest would say: idle agents send none."""
        member = self.membership.members.get(name)
        if vector is not None and member is not None and not self.healing.closed(name):
            mode = self._ctx.settings.mode
            self.sync.compare_hashes(
                vector, members, member.address, push=mode != "pull", pull=mode != "push"
            )

    def _receive_vector(self, vector: wire.Vector, member: Member) -> None:
        self._check_own_origin(vector)
        self.sync.handle_vector(vector, member.address)

    def _receive_delta(self, delta: wire.Delta, member: Member) -> None:
        fresh = self.sync.handle_delta(delta, member.address)
        if member.region != self._ctx.region and self.regions.is_relay:
            # What a relay learns from another region is news for its own. It goes down this agent's tree,
            # which the others compute from the sender in the frame.
            for batch in fresh:
                frame = Frame(wire.encode(replace(batch, sender=self._ctx.name)))
                self.broadcast.send_home(frame)

    def _check_own_origin(self, message: wire.Vector) -> None:
        """Peers know more of our writes than we do: our disk was restored from an older copy."""
        known = message.seen.get(self.state.origin, 0)
        if known <= self.state.sequence:
            return
        self._ctx.count("epochs_raised")
        batch = self.state.renumber(f"{self._ctx.name}/{self._ctx.now.wall}")
        self._ctx.effects.append(Rewrite())
        self.writes.plan_again()
        if batch is not None:
            frame = Frame(wire.encode(batch))
            self._ctx.effects.append(Append(frame.body))
            self._disseminate(batch, frame)

    # --- regions ----------------------------------------------------------------------------------

    def _reschedule(self) -> None:
        self._busied = True
        self.sync.reschedule()
        self.membership.reschedule()

    def _flood(self, message: wire.Message) -> None:
        self.broadcast.send(Frame(wire.encode(message)))

    # --- reading ----------------------------------------------------------------------------------

    def read(self, key: str) -> Reading | None:
        """Visible value of a key; ``""`` is all but the swarm's own part."""
        return self.state.read(key)

    @property
    def writes_seen(self) -> int:
        """How many writes of the swarm this agent has: it never falls while its data is there."""
        return self.state.vector.total

    def change(self, key: str) -> Change:
        """Visible value of a leaf, as watchers get it."""
        return self.state.change(key)
