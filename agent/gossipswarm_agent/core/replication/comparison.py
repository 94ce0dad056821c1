"""Full comparison of two agents by the hashes of buckets of leaves (anti-entropy).

It finds what version vectors cannot know of: a leaf that was lost although its write was seen. Presence wins
over absence, because a deletion leaves a tombstone; only who was behind a tombstone that has been collected
drops what the other no longer holds.

On schedule an agent only tells a peer the hash of its whole state. Buckets are hashed once two agents that have
seen the same writes differ in that.

A comparison carries no values. It only chooses the writes that are pulled anew, and they come as any delta does.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from math import inf
from typing import Final

import msgspec

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Append, Reply, Rewrite
from gossipswarm_agent.core.membership.membership import Membership
from gossipswarm_agent.core.replication.rounds import Peers
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.versions import without
from gossipswarm_agent.core.wire.batch import ranges_of
from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.core.wire.messages import Delta, Hashes, Inventory, Pull, encode
from gossipswarm_agent.core.wire.rows import BUCKETS, Batch, Ranges, RowId

TIMEOUT: Final = 10.0


class Report(msgspec.Struct, frozen=True):
    """What one full comparison found."""

    peer: str
    buckets_compared: int
    buckets_different: int
    rows_received: int
    rows_sent: int
    dropped: int
    duration_ms: float


class _Sweep(msgspec.Struct):
    number: int
    peer: str
    started: float
    token: int | None
    stale: Ranges | None
    """Claims waiting for this comparison: we were behind a collected tombstone."""
    inventory: Inventory | None = None
    wanted: set[RowId] = set()
    """Those of its rows that were lacking here..."""
    pulled: Ranges = {}
    """...and those of their writes that have not come yet."""


class Comparison:
    """Compares with one peer at a time, on schedule or by order, and answers others."""

    def __init__(
        self,
        ctx: Context,
        membership: Membership,
        peers: Peers,
        state: State,
        changed: Callable[[Sequence[str]], None],
        claim: Callable[[Ranges], None],
        in_flight: Callable[[], bool],
    ) -> None:
        self._ctx = ctx
        self._membership = membership
        self._peers = peers
        self._state = state
        self._changed = changed
        self._claim = claim
        self._in_flight = in_flight
        self._next = ctx.timers.add(self._on_schedule, ctx.now.mono + self._interval())
        self._timeout = ctx.timers.add(self._give_up)
        self._sweep: _Sweep | None = None
        self._sweeps = 0

    # --- time -------------------------------------------------------------------------------------

    def _interval(self) -> float:
        settings = self._ctx.settings
        return settings.anti_entropy_interval / 1000 if settings.anti_entropy else inf

    def reschedule(self) -> None:
        """The interval in force has changed."""
        self._next.no_later_than(self._ctx.now.mono + self._interval())

    def _on_schedule(self) -> None:
        ctx, state = self._ctx, self._state
        self._next.set(ctx.now.mono + self._interval() * ctx.rng.uniform(0.9, 1.1))
        # While vectors differ they say what is missing, at a hundredth of the cost.
        if ctx.settings.anti_entropy and self._sweep is None and not self._in_flight():
            for peer in self._peers.choose(1):
                ctx.count("comparisons")
                ctx.send([peer.address], Hashes(ctx.name, 0, [state.state_hash], state.vector.hash))

    def _start(self, number: int, peer: str, token: int | None, stale: Ranges | None) -> None:
        self._sweep = _Sweep(number, peer, self._ctx.now.mono, token, stale)
        self._timeout.set(self._ctx.now.mono + TIMEOUT)

    def _give_up(self) -> None:
        sweep, self._sweep = self._sweep, None
        if sweep is not None and sweep.token is not None:
            error = TimeoutError(f"{sweep.peer} did not answer the comparison")
            self._ctx.effects.append(Reply(sweep.token, error=error))

    # --- comparing --------------------------------------------------------------------------------

    def order(self, token: int, peer: str | None) -> None:
        """Compare everything with this peer, or with a random one, and answer ``token`` with a Report."""
        if peer is None:
            chosen = self._peers.choose(1)
        else:
            member = self._membership.members.get(peer)
            chosen = [] if member is None else [member]
        if not chosen:
            error = LookupError(
                f"no live member {peer!r} to compare with"
                if peer
                else "no live member to compare with"
            )
            self._ctx.effects.append(Reply(token, error=error))
            return
        self.begin(chosen[0].name, chosen[0].address, token, None)

    def begin(self, peer: str, address: Address, token: int | None, stale: Ranges | None) -> None:
        """Start a comparison; ``stale`` are claims to be made once what is gone was dropped."""
        if self._sweep is not None and self._sweep.token is not None:
            if token is None:
                return  # somebody waits for that one; what is stale will be noticed again
            error = TimeoutError("a newer comparison took its place")
            self._ctx.effects.append(Reply(self._sweep.token, error=error))
        self._sweeps += 1
        on_schedule = token is None and stale is None
        self._start(self._sweeps, peer, token, stale)
        self._ctx.count("comparisons")
        self._ctx.send(
            [address],
            Hashes(
                self._ctx.name,
                self._sweeps,
                self._state.bucket_hashes(),
                self._state.vector.hash if on_schedule else None,
            ),
        )

    def handle_hashes(self, message: Hashes, address: Address) -> None:
        """Answer with the inventory of the buckets that differ; to a root that differs, with a comparison."""
        if self._sweep is not None and self._sweep.stale is not None:
            return  # what we hold is about to be corrected; it must not correct anybody
        if message.vector is not None and message.vector != self._state.vector.hash:
            return
        if len(message.hashes) != BUCKETS:
            if message.hashes != [self._state.state_hash] and self._sweep is None:
                self.begin(message.sender, address, None, None)
            return
        own = self._state.bucket_hashes()
        differing = [bucket for bucket, value in enumerate(message.hashes) if value != own[bucket]]
        rows, seen = self._state.inventory(differing), self._state.vector.seen
        self._ctx.send([address], Inventory(self._ctx.name, message.sweep, differing, rows, seen))

    def handle_inventory(self, message: Inventory, address: Address) -> None:
        """Pull the rows that are lacking here."""
        if not message.sweep and self._sweep is None:
            self._start(0, message.sender, None, None)
        sweep = self._sweep
        if sweep is None or (sweep.number, sweep.peer) != (message.sweep, message.sender):
            return
        sweep.inventory = message
        if self._trusts(message):
            sweep.wanted = set(filter(self._state.lacks, message.rows))
        dots = sorted({row.dot for row in sweep.wanted})
        sweep.pulled = ranges_of((*dot, 1, 1) for dot in dots)
        if sweep.pulled:
            self._ctx.send([address], Pull(self._ctx.name, sweep.pulled))
        else:
            self._finish(sweep, message, address)

    def _trusts(self, inventory: Inventory) -> bool:
        """Who is behind a tombstone that was collected here may still hold what it deleted."""
        return not self._state.collected_beyond(inventory.seen)

    def note_delta(self, delta: Delta, batches: Sequence[Batch], address: Address) -> None:
        """These batches of a delta were applied, which leaves out rows whose writes had been seen."""
        sweep = self._sweep
        if sweep is None or sweep.inventory is None or sweep.peer != delta.sender:
            return
        wanted = sweep.wanted if self._trusts(sweep.inventory) else ()
        for batch in batches:
            applied = self._state.recover(batch, wanted)
            if applied.batch is not None:
                self._changed(applied.changed)
                self._ctx.effects.append(Append(encode(applied.batch)))
            sweep.pulled = without(sweep.pulled, ranges_of(sorted(batch.runs)))
        sweep.pulled = without(sweep.pulled, delta.claims)
        if not sweep.pulled:
            self._finish(sweep, sweep.inventory, address)

    def _finish(self, sweep: _Sweep, theirs: Inventory, address: Address) -> None:
        """All that the peer holds is here. Of the rest, drop what is gone and offer what it lacks."""
        self._sweep = None
        self._timeout.cancel()
        if not sweep.number:
            return
        state = self._state
        extra = set(state.inventory(theirs.buckets)).difference(theirs.rows)
        dropped: list[str] = []
        if sweep.stale is not None:
            gone = {row for row in extra if row.sequence <= theirs.seen.get(row.origin, 0)}
            extra -= gone
            dropped = state.drop(sorted(gone))
            self._changed(dropped)
            if dropped:
                state.claim(sweep.stale)
                self._ctx.effects.append(Rewrite())  # the journal still has what is gone
            else:
                self._claim(sweep.stale)
        if extra:
            offer = Inventory(self._ctx.name, 0, [], sorted(extra), state.vector.seen)
            self._ctx.send([address], offer)
        if sweep.token is not None:
            report = Report(
                peer=sweep.peer,
                buckets_compared=BUCKETS,
                buckets_different=len(theirs.buckets),
                rows_received=len(sweep.wanted),
                rows_sent=len(extra),
                dropped=len(dropped),
                duration_ms=(self._ctx.now.mono - sweep.started) * 1000,
            )
            self._ctx.effects.append(Reply(sweep.token, report))
