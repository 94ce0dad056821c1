"""The busy path: writes of many origins share batches, merged by one relay a region.

Per write, a spread tree costs every agent a datagram. Above some tens of writes a second it is cheaper to
hand them to the region's relay, which merges what comes within a window of time into one
batch, sends it down one tree at home and hands it to the other regions' relays. A relay is no sequencer:
it may be lost at any time, and any other may take over, because batches are idempotent and unordered.
Decision 62 says how long a write waits where.

What was handed to a relay is remembered until it comes back down the tree. If it does not, it goes out
over the sender's own trees, and the next relay in line is tried from then on.
"""

from __future__ import annotations

import math
from collections import deque
from collections.abc import Callable
from typing import Final

import msgspec

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Send
from gossipswarm_agent.core.membership.membership import Member
from gossipswarm_agent.core.regions.regions import Regions
from gossipswarm_agent.core.replication.broadcast import CROSSLINK, UPLINK, Broadcast
from gossipswarm_agent.core.timers import Timer
from gossipswarm_agent.core.wire.batch import merge, ranges_of, split, within
from gossipswarm_agent.core.wire.frames import Address, Frame
from gossipswarm_agent.core.wire.rows import Batch

TREE_DATAGRAMS: Final = 9000.0
"""Datagrams a second, over the whole swarm, that trees of single writes may cost before the stream pays."""
BUSY_RANGE: Final = (5.0, 60.0)
"""Bounds of the writes a second above which writes are merged."""
SLOW_LAG: Final = 0.05
"""Seconds of lateness that halve that rate."""
CALM_SHARE: Final = 0.7
"""Of that rate, below which it is left again."""
STREAM_DATAGRAMS: Final = 1500.0
"""Datagrams a second that a region's stream may cost the swarm: 10 batches a second at 150 agents."""
HEAVY_RATE: Final = 1000.0
"""Writes a second that halve that, as long as they fill no datagram."""
BURST_SECONDS: Final = 0.05
BURST_RATE: Final = 5000.0
"""Pause between two bursts of full datagrams, from so many writes a second on; below that it shrinks with the rate. Waking up costs
an agent more than the rows of a datagram do."""
LONGEST_WINDOW: Final = 0.2
"""Seconds for which a relay holds rows back at most."""
CROSSLINK_SECONDS: Final = 0.025
"""For which it holds them back from other relays at most. That costs one datagram a region, and a write waits for one window, not two."""
UPLINK_SECONDS: Final = 0.05
"""Between two datagrams of a writer to its relay, from twice ``HEAVY_RATE`` on; below that it shrinks with the rate."""
SAVED_WINDOWS: Final = 2
"""Unused windows that a relay may make up for, as in a token bucket: the first writes after a pause wait for nothing."""
_DECAY: Final = 2.8
"""Per second: what was counted a quarter of a second ago counts half."""
ECHO_SECONDS: Final = 0.8
"""Patience with a relay at least; four times what relays took lately, if that is more."""
ECHO_LIMIT: Final = 5.0
AVOID_SECONDS: Final = 5.0
ATTEMPTS: Final = 3
"""Relays tried before a batch goes out over the trees of its own origin."""
HANDED_LIMIT: Final = 4096
"""Batches whose return is awaited; the oldest is given up to repair beyond that."""
BURST_BYTES: Final = 54_000
"""What a relay holds back at most before it sends at once: every socket has room for it."""


class _Handed(msgspec.Struct):
    origin: str
    last: int
    at: float
    due: float
    batch: Batch
    relay: str
    attempts: int


class _Gathered:
    """Batches that wait to be merged until the timer runs out."""

    __slots__ = ("batches", "hop", "size", "timer")

    def __init__(self, timer: Timer) -> None:
        self.timer = timer
        self.batches: list[Batch] = []
        self.hop = 0
        """The most that any of them took."""
        self.size = 0
        """Encoded bytes."""

    def add(self, batch: Batch, size: int, hop: int) -> None:
        self.batches.append(batch)
        self.size += size
        self.hop = max(self.hop, hop)

    def take(self) -> tuple[list[Batch], int]:
        taken = self.batches, self.hop
        self.batches, self.size, self.hop = [], 0, 0
        self.timer.cancel()
        return taken


class Relay:
    """Both ends of the stream: what this agent hands to a relay, and what it merges as one."""

    def __init__(
        self,
        ctx: Context,
        regions: Regions,
        spread: Broadcast,
        datagram_limit: int,
        size: Callable[[], int],
        absorb: Callable[[Batch, int, str, Frame | None], Batch | None],
    ) -> None:
        self._ctx = ctx
        self._size = size
        self._absorb = absorb
        self._regions = regions
        self._spread = spread
        self._limit = datagram_limit
        self._rate = 0.0
        """As of ``_observed_at``."""
        self._observed_at = self._busy_until = -math.inf
        self._lag = 0.0
        """By how many seconds ticks came late lately."""
        self._echo = 0.0
        """Seconds that relays took lately, smoothed."""
        self._handed: deque[_Handed] = deque()
        self._avoid: dict[str, float] = {}
        self._heard: dict[str, float] = {}
        self._for_relay = _Gathered(ctx.timers.add(self._flush_to_relay))
        """Own writes that follow the last ones closely."""
        self._handed_at = -math.inf
        self._for_home = _Gathered(ctx.timers.add(self._flush))
        """What goes down this relay's tree next, and is applied here then."""
        self._for_others = _Gathered(ctx.timers.add(self._flush_to_others))
        """What was written in this region, for the relays of the others. Hops of what came from there do not count for it, or two
        relays raise each other's for ever."""
        self._gathered: dict[str, int] = {}
        """Origin to the last of its writes among all these."""
        self._window_from = -math.inf
        """When the last batch left, or earlier by the windows that were not used."""
        self._echo_timer = ctx.timers.add(self._take_back)

    @property
    def busy(self) -> bool:
        """Whether writes go to relays at the moment."""
        return self._ctx.now.mono < self._busy_until

    def rate(self) -> float:
        """Writes a second as seen here."""
        return self._rate * math.exp((self._observed_at - self._ctx.now.mono) * _DECAY)

    def observe(self, writes: int) -> None:
        """Writes became known here, own or others'."""
        now = self._ctx.now.mono
        self._lag = max(self._ctx.lag, 0.95 * self._lag)
        self._rate = self.rate() + writes * _DECAY
        self._observed_at = now
        trees = self._ctx.settings.redundancy * max(self._size(), 1)
        low, high = BUSY_RANGE
        # A machine that is behind has no datagrams to spare; by their rate alone its few writes would look like peace.
        threshold = min(high, max(low, TREE_DATAGRAMS / trees)) / (1 + self._lag / SLOW_LAG)
        if self.busy or self._rate > threshold:
            # Until the rate has decayed to less than that, so that a steady one does not flap.
            self._busy_until = now + math.log(self._rate / (threshold * CALM_SHARE)) / _DECAY

    # --- as one that writes -----------------------------------------------------------------------

    def offer(self, batch: Batch, frame: Frame) -> bool:
        """Hand an own batch to the region's relay; False if it should take its own trees."""
        if not self.busy or len(frame.body) > self._limit:
            return False
        relay = self._choose(self._ctx.region)
        if relay is None:
            return False
        if relay.name == self._ctx.name:
            self.gather(batch, len(frame.body), 0, self._ctx.region)
            return True
        waiting, pause = self._for_relay, UPLINK_SECONDS * min(1.0, self._rate / (2 * HEAVY_RATE))
        waiting.add(batch, len(frame.body), 0)
        if waiting.size >= self._limit or self._ctx.now.mono >= self._handed_at + pause:
            self._flush_to_relay()
        else:
            # Later than it may leave: as a rule the next write takes it along, and nobody has to wake up for it.
            waiting.timer.no_later_than(self._handed_at + 1.5 * pause)
        return True

    def _flush_to_relay(self) -> None:
        self._handed_at = self._ctx.now.mono
        self._hand(self._for_relay.take()[0], attempts=1)

    def _hand(self, batches: list[Batch], attempts: int) -> None:
        """To one relay after the other; only then over the own trees, which cost the swarm a hundred times as much."""
        batch, relay = merge(batches, self._ctx.name), self._choose(self._ctx.region)
        frames = map(Frame, split(batch, self._limit))
        if attempts > ATTEMPTS or relay is None or relay.name == self._ctx.name:
            for frame in frames:
                self._spread.send(frame)
            return
        now = self._ctx.now.mono
        due = now + min(ECHO_LIMIT, max(ECHO_SECONDS, 4 * self._echo)) * attempts
        origin, first, dots, _ = batch.runs[-1]
        self._handed.append(
            _Handed(origin, first + dots - 1, now, due, batch, relay.name, attempts)
        )
        self._echo_timer.no_later_than(due)
        if len(self._handed) > HANDED_LIMIT:
            self._handed.popleft()
            self._ctx.count("relay_handed_overflow")
        self._ctx.effects += [Send((relay.address,), frame, 1, UPLINK) for frame in frames]

    def returned(self, origin: str, last: int) -> None:
        """A batch of ours came back down the tree."""
        handed = self._handed
        while handed and (handed[0].origin != origin or handed[0].last <= last):
            took = self._ctx.now.mono - handed.popleft().at
            self._echo += (took - self._echo) / 8

    def heard(self, relay: str) -> None:
        """A batch of this relay's stream came: it is alive."""
        self._heard[relay] = self._ctx.now.mono

    def _choose(self, region: str) -> Member | None:
        now = self._ctx.now.mono
        relays = self._regions.relays(region)
        for relay in relays:
            if self._avoid.get(relay.name, 0.0) <= now:
                return relay
        return relays[0] if relays else None

    # --- as a relay -------------------------------------------------------------------------------

    def gather(self, batch: Batch, size: int, hop: int, region: str) -> None:
        """Merge the batch of somebody in ``region`` into the stream.

        One from home goes to all other regions, too; one from elsewhere to those that do not hear that region.

        It is applied here with all others of the next batch: one by one, each write of a busy region would cost as much as
        twenty do together.
        """
        if self._is_gathered(batch):
            self._flush()  # or a dot would be in one batch twice
        for origin, first, dots, _ in batch.runs:
            self._gathered[origin] = max(self._gathered.get(origin, 0), first + dots - 1)
        self._for_home.add(batch, size, hop)
        if region == self._ctx.region:
            self._for_others.timer.no_later_than(self._ctx.now.mono + CROSSLINK_SECONDS)
            self._for_others.add(batch, size, hop)
        elif relays := self._relays_beyond(region):
            # Only what is new here: relays whose views differ could hand it round in a circle.
            fresh = self._absorb(batch, hop, batch.sender, None)
            if fresh is not None:
                self._hand_on([fresh], relays, hop)
        self._wait(size)

    def _is_gathered(self, batch: Batch) -> bool:
        """Whether one of its writes waits here already."""
        for origin, first, _, _ in batch.runs:
            if first <= self._gathered.get(origin, 0):
                ranges = ranges_of(batch.runs)
                return any(within(each.runs, ranges) for each in self._for_home.batches)
        return False

    def _wait(self, size: int) -> None:
        pending = self._for_home.size
        if pending >= BURST_BYTES:
            self._flush()
        elif not self._for_home.timer.is_set or pending - size < self._limit <= pending:
            due = max(self._ctx.now.mono, self._window_from + self._window())
            self._for_home.timer.no_later_than(due)

    def _window(self) -> float:
        """Seconds between two batches of the stream."""
        pause = BURST_SECONDS * min(1.0, self._rate / BURST_RATE)
        if self._for_home.size >= self._limit:
            return pause
        # Longer under heavy load, and where the machine is behind: a batch costs an agent much the same, whatever is in it.
        window = (
            self._size() / STREAM_DATAGRAMS * (1 + self._rate / HEAVY_RATE + self._lag / SLOW_LAG)
        )
        return min(LONGEST_WINDOW, max(pause, window))

    def _take_back(self) -> None:
        """Send anew what no relay has returned in time."""
        now = self._ctx.now.mono
        lost: list[_Handed] = []
        while self._handed and self._handed[0].due <= now:
            lost.append(self._handed.popleft())
        if self._handed:
            self._echo_timer.set(self._handed[0].due)
        if lost:
            # Slow is not lost: be more patient from now on, and leave only a relay that is silent.
            self._echo = min(ECHO_LIMIT / 4, 2 * max(self._echo, ECHO_SECONDS / 4))
            for relay in {each.relay for each in lost}:
                if self._heard.get(relay, 0.0) + ECHO_SECONDS < now:
                    self._avoid[relay] = now + AVOID_SECONDS
            self._ctx.count("relay_echo_missed", len(lost))
            self._hand([each.batch for each in lost], 1 + min(each.attempts for each in lost))

    def _flush(self) -> None:
        now, window = self._ctx.now.mono, self._window()
        self._window_from = min(now, max(now - SAVED_WINDOWS * window, self._window_from + window))
        self._flush_to_others()
        batches, hop = self._for_home.take()
        self._gathered.clear()
        merged = merge(batches, self._ctx.name)
        frames = [Frame(body) for body in split(merged, self._limit)]
        whole = frames[0] if len(frames) == 1 else None
        if whole is not None:
            whole.message, whole.is_valid = merged, True
        self._absorb(merged, hop, batches[-1].sender, whole)
        # Also what was known here: what is in transit was applied when it came.
        for frame in frames:
            self._spread.send_home(frame, hop + 1)
        self._ctx.count("relay_batches", len(frames))

    def _flush_to_others(self) -> None:
        batches, hop = self._for_others.take()
        if batches and (relays := self._relays_beyond(self._ctx.region)):
            self._hand_on(batches, relays, hop)

    def _relays_beyond(self, origin: str) -> tuple[Address, ...]:
        """Of the regions that ours hands on to what comes from this one."""
        closed = self._regions.closed
        regions = [each for each in self._regions.next_regions(origin) if each not in closed]
        return tuple(relay.address for relay in map(self._choose, regions) if relay is not None)

    def _hand_on(self, batches: list[Batch], relays: tuple[Address, ...], hop: int) -> None:
        for body in split(merge(batches, self._ctx.name), self._limit):
            self._ctx.effects.append(Send(relays, Frame(body), hop + 1, CROSSLINK))
