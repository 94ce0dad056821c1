"""What makes up for every loss: digests, deltas, pulls and the full comparison.

Each interval a digest (two hashes) goes to a few random peers. Where the hashes differ, vectors are
exchanged and the missing ranges follow (delta). A gap in an origin's sequence is pulled at once. What the
vectors cannot know of is found by comparison (comparison.py).

Digests follow the activity: an interval apart while something changes, backing off to five seconds. Probes
and heartbeats carry the same hashes, so idle agents need no more.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final

import msgspec

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Append, Send
from gossipswarm_agent.core.membership.membership import Membership
from gossipswarm_agent.core.replication.catching_up import CatchingUp
from gossipswarm_agent.core.replication.comparison import Comparison
from gossipswarm_agent.core.replication.rounds import Peers
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.versions import VersionVector, common, without
from gossipswarm_agent.core.wire.batch import open_batch, ranges_of
from gossipswarm_agent.core.wire.frames import Address, Frame
from gossipswarm_agent.core.wire.messages import (
    Delta,
    Digest,
    Heartbeat,
    Ping,
    Pull,
    Seen,
    Vector,
    encode,
)
from gossipswarm_agent.core.wire.rows import Batch, Ranges

IDLE_INTERVAL: Final = 5.0
"""Seconds between digests when nothing is new; probes and heartbeats carry the same hashes meanwhile."""
EXCHANGE_PAUSE: Final = 0.05
"""Seconds between two exchanges of vectors that hashes make us begin."""
BACKOFF: Final = 2.0
"""Factor between two intervals without news, up to ``IDLE_INTERVAL``."""
SETTLE: Final = 0.06
"""Seconds without news before a difference counts: what is in flight needs no repair."""
SETTLE_LIMIT: Final = 2.0
"""Under steady writes a difference counts all the same once this long has passed since an exchange."""
ONGOING: Final = 1.5
"""Intervals within which a digest follows another only because there are new writes."""
BUSY_INTERVAL: Final = 2.0
STEADY: Final = 0.25
"""Seconds without news after which a stream of writes is over."""
SETTLED: Final = 1.0
"""Seconds after which a row that was not seen by somebody counts as lost to it, under steady writes."""
GAP_GRACE: Final = 0.04
"""Seconds for reordered frames to close a gap before it is pulled."""
LARGE_SETTLED: Final = 6.0
"""Seconds for a large write to come down its trees, which takes several streams, before whoever lacks it is sent it: a hundred agents of
one process take it in one after the other."""
LARGE_PACE: Final = 20_000
"""Bytes for each of these seconds: a write just above a datagram is repaired as soon as any other."""
LARGE_SECONDS: Final = 60.0
"""For which a large write is given on as it came. To pick its rows out takes 0.1 s for each who asks: where many still lacked it by then, a
busy swarm did nothing else any more."""
FRAME_SECONDS: Final = 5.0
"""For which it is sealed once for all who ask."""
STREAM_CHUNK: Final = 256 * 1024
"""Bytes of batches in one part of a delta."""


class _Large(msgspec.Struct):
    """A large write that came not long ago."""

    ranges: Ranges
    body: bytes
    origin: str
    """Under which this agent wrote then: under another, its own dots may stand for other writes."""
    since: float
    frame: Frame | None = None
    """What it is sent to others in, once somebody has asked: to compress it takes as long as all else..."""
    framed: float = 0.0
    """...and since when: the key that it is sealed with may be removed after a while."""


class Sync:
    """Brings two agents to the same state whatever was lost on the way."""

    def __init__(
        self,
        ctx: Context,
        membership: Membership,
        peers: Peers,
        state: State,
        absorb: Callable[[Batch, int | None, str, Frame], Batch | None],
        changed: Callable[[Sequence[str]], None],
        busy: Callable[[], bool],
        hot: Callable[[], bool],
    ) -> None:
        self._ctx = ctx
        self._membership = membership
        self._peers = peers
        self._state = state
        self._absorb = absorb
        self._changed = changed
        self._busy = busy
        self._hot = hot
        self._news_at = float("-inf")
        self._pace = 0.5
        self._lag = 0.0
        self._exchanged_at = float("-inf")
        self._digests = ctx.timers.add(self._next_digests, ctx.now.mono)
        self._digest_at = float("-inf")
        self._gap_timer = ctx.timers.add(self._pull_gaps)
        self._gap_source: str | None = None
        self._gaps: Ranges = {}
        self._large: _Large | None = None
        self.comparison = Comparison(
            ctx, membership, peers, state, changed, self._claim, self._in_flight
        )
        self.catching_up = CatchingUp(ctx, membership, peers, state, self._ask, self.fetch)
        self._old: VersionVector | None = None
        self._old_at = float("-inf")
        self._older: VersionVector | None = None

    # --- time -------------------------------------------------------------------------------------

    def news(self) -> None:
        """Something new became known here: digests go out at the full rate for a while."""
        now = self._ctx.now.mono
        self._news_at = now
        self._pace = 0.0
        self._digests.no_later_than(now + self._interval())

    def reschedule(self) -> None:
        """The intervals in force have changed."""
        now = self._ctx.now.mono
        self._digests.no_later_than(now + self._interval())
        self.comparison.reschedule()

    def _interval(self) -> float:
        settings = self._ctx.settings
        interval = settings.interval / 1000
        if not settings.eager and settings.mode == "pull":
            return interval
        if self._is_steady():
            return max(interval, BUSY_INTERVAL)
        return max(interval, self._pace)

    def _next_digests(self) -> None:
        self._recent_large()  # which lets go of an old one
        # Jitter keeps the agents of one machine from stepping together.
        self._digests.set(self._ctx.now.mono + self._interval() * self._ctx.rng.uniform(0.9, 1.1))
        interval = self._ctx.settings.interval / 1000
        self._pace = min(IDLE_INTERVAL, max(self._pace, interval) * BACKOFF)
        self._send_digests()

    # --- digests and vectors ----------------------------------------------------------------------

    def _is_steady(self) -> bool:
        """Writes come in a steady stream, now; not only by the average of the last seconds."""
        return self._busy() and self._ctx.now.mono - self._news_at < STEADY

    def _send_digests(self) -> None:
        if self._tells_rumors() and self._hot():
            self._pace = 0.0
            return  # the news is being told; who misses it is found afterwards
        if not self.catching_up.done:
            return  # it asks for everything, one peer after the other
        settings = self._ctx.settings
        now = self._ctx.now.mono
        # One will do where a difference is unlikely, and while writes keep the digests coming anyway.
        is_idle = self._pace >= IDLE_INTERVAL
        goes_on = settings.eager and now - self._digest_at < ONGOING * settings.interval / 1000
        self._digest_at = now
        count = 1 if is_idle or goes_on or self._is_steady() else settings.fanout
        digest = Digest(self._ctx.name, self._state.vector.hash, self._membership.hash)
        self._ctx.send([peer.address for peer in self._peers.choose(count)], digest)

    def handle_digest(self, message: Digest | Ping | Heartbeat, address: Address) -> None:
        """Compare hashes; answer only a difference that is not merely in flight."""
        vector, members = message.vector, message.members
        now = self._ctx.now.mono
        if members and members != self._membership.hash:
            self._membership.send_table(address)
        if vector is None:
            return
        if vector == self._state.vector.hash:
            self.catching_up.agrees()
        elif not self.catching_up.done:
            pass  # it asks by itself, and takes everything from one peer
        elif self._in_flight():
            self._ctx.count("digests_in_flight")
        elif now - self._exchanged_at >= EXCHANGE_PAUSE:
            self._exchanged_at = now
            mode = self._ctx.settings.mode
            self._send_vector(address, want=mode != "pull", reply=mode != "push")

    def _in_flight(self) -> bool:
        """Whether a difference may be nothing but news that is still on its way."""
        now = self._ctx.now.mono
        settings = self._ctx.settings
        if settings.eager:
            # A loaded machine takes longer to deliver what is under way.
            self._lag = max(self._ctx.lag, self._lag * 0.9)
            settle = (STEADY if self._busy() else SETTLE) + 4 * self._lag
            return now - self._news_at < settle and now - self._exchanged_at < SETTLE_LIMIT
        return self._tells_rumors() and self._hot()

    @property
    def vector_hash(self) -> int | None:
        """What probes and heartbeats say of the vector: nothing during a stream of writes or of rumors, when all differ, or while
        this agent has yet to catch up: it proves nothing to hold the same."""
        if not self.catching_up.done or self._is_steady() or (self._tells_rumors() and self._hot()):
            return None
        return self._state.vector.hash

    def _tells_rumors(self) -> bool:
        settings = self._ctx.settings
        return not settings.eager and settings.mode != "pull"

    def exchange(self, address: Address) -> None:
        """Bring both sides to the same state now, whatever may be on its way."""
        self._send_vector(address, want=True, reply=True, apart=True)

    def _ask(self, address: Address) -> None:
        """Have somebody tell what it holds, and take what is missing there."""
        self._send_vector(address, want=False, reply=True, apart=True)

    def fetch(self, address: Address) -> None:
        """Get from there what is missing here, now."""
        self._send_vector(address, want=True, reply=False, apart=True)

    def _send_vector(
        self, address: Address, *, want: bool, reply: bool, apart: bool = False
    ) -> None:
        vector = self._state.vector
        self._ctx.count("vectors_sent")
        learning = not self.catching_up.done
        message = Vector(
            self._ctx.name, vector.seen, vector.ahead, want, reply, apart or learning, learning
        )
        self._ctx.send([address], message)

    def handle_vector(self, message: Vector, address: Address) -> None:
        """Send what the other lacks, and ask for what we lack."""
        vector = self._state.vector
        self._exchanged_at = self._ctx.now.mono
        if message.want:
            known = vector if message.apart else self._settled_vector()
            lacking = known.missing_from(message.seen, message.ahead) if known else {}
            if not message.apart:
                lacking = without(lacking, self._under_way())
            if lacking:
                self._send_delta(address, lacking)
        knows_more = _knows_more(message, vector.seen)
        if message.reply and (knows_more or message.learning):
            self._send_vector(address, want=knows_more, reply=False, apart=message.apart)
        self.catching_up.told(message)

    def _settled_vector(self) -> VersionVector | None:
        """What may be sent as missing: under steady writes, only what has been known for a while.

        The rest is on its way to everybody, and would be most of every delta.
        """
        vector = self._state.vector
        if not self._is_steady():
            self._older = self._old = None
            return vector
        now = self._ctx.now.mono
        if self._old is None or now - self._old_at >= SETTLED:
            self._older, self._old, self._old_at = self._old, VersionVector(vector.seen), now
        return self._older

    def handle_pull(self, message: Pull, address: Address) -> None:
        """Send the ranges, as far as we have them."""
        known = self._state.vector.known(message.ranges)
        if message.overtaken:
            known = without(known, self._under_way())
        if known:
            self._send_delta(address, known)

    def note_large(self, batch: Batch, body: bytes) -> None:
        """A batch too large for a datagram came, or was written here: on its slow way it will be missing in many places."""
        self._large = _Large(ranges_of(batch.runs), body, self._state.origin, self._ctx.now.mono)

    def _recent_large(self) -> _Large | None:
        large = self._large
        if large is not None and (
            large.origin != self._state.origin or self._ctx.now.mono - large.since > LARGE_SECONDS
        ):
            self._large = None
        return self._large

    def _under_way(self) -> Ranges:
        """The dots of a large write that is still coming down its trees."""
        large = self._recent_large()
        if large is None or not self._ctx.settings.eager:
            return {}
        seconds = min(LARGE_SETTLED, len(large.body) / LARGE_PACE)
        return large.ranges if self._ctx.now.mono - large.since < seconds else {}

    def _send_delta(self, address: Address, ranges: Ranges) -> None:
        """In parts, so that no message is larger than a stream likes; claims come with the last."""
        self._ctx.count("deltas_sent")
        large = self._recent_large()
        if large is not None and common(large.ranges, ranges) == large.ranges:
            # As it is: to pick its rows out again would take longer than all else.
            now = self._ctx.now.mono
            if large.frame is None or now - large.framed > FRAME_SECONDS:
                large.frame = Frame(encode(Delta(self._ctx.name, [large.body])))
                large.framed = now
            self._ctx.effects.append(Send((address,), large.frame, 1, 0))
            ranges = without(ranges, large.ranges)
            if not ranges:
                return
        for part in self._state.rows_for(ranges, STREAM_CHUNK):
            self._ctx.send([address], part)

    def handle_delta(self, message: Delta, address: Address) -> list[Batch]:
        """Apply what we lacked; the rows that were fresh."""
        batches: list[Batch] = []
        fresh: list[Batch] = []
        for body in message.batches:
            batch = open_batch(body)
            if batch is None:
                self._ctx.count("dropped_invalid")
                continue
            batches.append(batch)
            absorbed = self._absorb(batch, None, batch.sender, Frame(body))
            if absorbed is not None:
                fresh.append(absorbed)
        self.comparison.note_delta(message, batches, address)
        if message.collected:
            self.comparison.begin(message.sender, address, None, message.claims)
        else:
            self._claim(message.claims)
        self.catching_up.look()
        if fresh:
            self._ctx.count("rows_repaired", sum(len(batch.keys) for batch in fresh))
        return fresh

    def _claim(self, claims: Ranges) -> None:
        """Count dots as seen that need no row, and journal that like rows."""
        if fresh := self._state.claim(claims):
            self._ctx.effects.append(Append(encode(Seen(self._ctx.name, fresh))))
            self.news()

    # --- gaps -------------------------------------------------------------------------------------

    def noticed(self, sender: str) -> None:
        """A batch from this agent left a gap below it: pull if it does not close by itself."""
        if not self._gap_timer.is_set:
            self._gap_timer.set(self._ctx.now.mono + self._gap_grace())
            self._gaps = self._state.vector.gaps()
        self._gap_source = sender

    def _gap_grace(self) -> float:
        return SETTLED if self._is_steady() else GAP_GRACE + 4 * self._ctx.lag

    def _pull_gaps(self) -> None:
        """Pull what was missing a grace ago and still is; look again for what is missing since."""
        gaps = self._state.vector.gaps()
        if not gaps:
            return
        lasting = common(self._gaps, gaps)
        self._gaps = gaps
        self._gap_timer.set(self._ctx.now.mono + self._gap_grace())
        member = self._membership.members.get(self._gap_source or "")
        chosen = [member] if member is not None else self._peers.choose(1)
        if chosen and lasting:
            self._ctx.count("gaps_pulled")
            self._ctx.send([chosen[0].address], Pull(self._ctx.name, lasting, overtaken=True))
            # Until it is closed: another one is asked each time.
            self._gap_source = None


def _knows_more(message: Vector, seen: dict[str, int]) -> bool:
    return bool(message.ahead) or any(
        last > seen.get(origin, 0) for origin, last in message.seen.items()
    )
