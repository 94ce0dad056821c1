"""The way of a batch through one agent: own ones go out, those of others are applied, journalled and confirmed."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Append, Notify, Rewrite
from gossipswarm_agent.core.membership.membership import Member, Membership
from gossipswarm_agent.core.regions.regions import Regions
from gossipswarm_agent.core.replication.barrier import Barrier
from gossipswarm_agent.core.replication.broadcast import (
    CROSSLINK,
    HOME_TREES,
    UPLINK,
    Broadcast,
)
from gossipswarm_agent.core.replication.healing import Healing
from gossipswarm_agent.core.replication.receipts import Receipts
from gossipswarm_agent.core.replication.relay import Relay
from gossipswarm_agent.core.replication.rounds import Peers, Rounds
from gossipswarm_agent.core.replication.sync import Sync
from gossipswarm_agent.core.replication.writing import LocalWrites
from gossipswarm_agent.core.store.applied import Applied
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.versions import agent_of
from gossipswarm_agent.core.wire import messages as wire
from gossipswarm_agent.core.wire.batch import validate
from gossipswarm_agent.core.wire.frames import Frame, Inbound
from gossipswarm_agent.core.wire.rows import Batch


class Replicator:
    """Connects the parts of replication that batches pass."""

    def __init__(
        self,
        ctx: Context,
        state: State,
        membership: Membership,
        regions: Regions,
        broadcast: Broadcast,
        datagram_limit: int,
    ) -> None:
        self._ctx = ctx
        self._state = state
        self._regions = regions
        self._broadcast = broadcast
        self._datagram_limit = datagram_limit
        self.changed: list[Sequence[str]] = []
        """Leaves whose visible value may be another now, each once in a part; emptied by the node."""
        self.relay = Relay(
            ctx,
            self._regions,
            self._broadcast,
            datagram_limit,
            lambda: membership.size,
            self._absorb,
        )
        peers = Peers(ctx, membership, self._regions)
        self.rounds = Rounds(ctx, membership, peers)
        self.barrier = Barrier(ctx, state)
        self.receipts = Receipts(
            ctx, membership, state.vector, self.barrier, lambda: self.relay.busy
        )
        self.sync = Sync(
            ctx,
            membership,
            peers,
            self._state,
            self._absorb,
            self._note_changed,
            lambda: self.relay.busy,
            lambda: self.rounds.hot,
        )
        self.healing = Healing(ctx, membership, self._regions, self.sync, self.receipts)
        self.writes = LocalWrites(
            ctx,
            self._state,
            self.receipts,
            datagram_limit,
            self._disseminate,
            self._note_changed,
        )

    # --- local writes -----------------------------------------------------------------------------

    def _disseminate(self, batch: Batch, frame: Frame) -> None:
        """An own batch goes out: by trees, by a relay, or by rumor."""
        self.sync.news()
        self._note_large(batch, frame)
        self._ctx.count("batches_out_spread")
        self._ctx.count("updates_out_spread", len(batch.keys))
        if not self._ctx.settings.eager:
            self.rounds.hear(frame, 1)
            return
        self.relay.observe(batch.writes)
        if not self.relay.offer(batch, frame):
            # If this turns out to be the start of a burst, one tree has to do, as in the stream.
            self._broadcast.send(frame, None if self.relay.busy else lambda: self.relay.busy)

    # --- writes of others -------------------------------------------------------------------------

    def handle_batch(self, batch: Batch, inbound: Inbound, member: Member | None) -> None:
        """Pass a batch on down its tree, and apply it or merge it into the stream."""
        sender = batch.sender
        if self.healing.closed(sender):
            return
        if not self._broadcast.forward(inbound, sender):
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
        own = batch.last.get(self._state.origin)
        if own is not None:
            self.relay.returned(self._state.origin, own)
        applied = self._state.apply(batch)
        if batch.traced and hop is not None:
            self.receipts.owe(batch.traced, hop, applied.batch)
        if applied.batch is None:
            return None
        if frame is None or applied.batch is not batch:
            frame = Frame(wire.encode(applied.batch))
        self._ctx.effects.append(Append(frame.body))
        self._note_large(applied.batch, frame)
        self._note_applied(applied)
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
        if self._state.vector.ahead:
            self.sync.noticed(source)
        return applied.batch

    def _note_large(self, batch: Batch, frame: Frame) -> None:
        if len(frame.body) > self._datagram_limit:
            self.sync.note_large(batch, frame.body)

    def _note_applied(self, applied: Applied) -> None:
        self._note_changed(applied.changed)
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
            self.changed.append(keys)

    # --- repair -----------------------------------------------------------------------------------

    def handle_vector(self, vector: wire.Vector, member: Member) -> None:
        """A peer tells what it has seen."""
        self._check_own_origin(vector)
        self.sync.handle_vector(vector, member.address)

    def handle_delta(self, delta: wire.Delta, member: Member) -> None:
        """A peer sends what was missing here."""
        fresh = self.sync.handle_delta(delta, member.address)
        if member.region != self._ctx.region and self._regions.is_relay:
            # What a relay learns from another region is news for its own. It goes down this agent's tree,
            # which the others compute from the sender in the frame.
            for batch in fresh:
                frame = Frame(wire.encode(replace(batch, sender=self._ctx.name)))
                self._broadcast.send_home(frame)

    def _check_own_origin(self, message: wire.Vector) -> None:
        """Peers know more of our writes than we do: our disk was restored from an older copy."""
        known = message.seen.get(self._state.origin, 0)
        if known <= self._state.sequence:
            return
        self._ctx.count("epochs_raised")
        batch = self._state.renumber(f"{self._ctx.name}/{self._ctx.now.wall}")
        self._ctx.effects.append(Rewrite())
        self.writes.plan_again()
        if batch is not None:
            frame = Frame(wire.encode(batch))
            self._ctx.effects.append(Append(frame.body))
            self._disseminate(batch, frame)
