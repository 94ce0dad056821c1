"""What every part of the core shares while one event is handled: time, chance, settings, output."""

from __future__ import annotations

import random
from collections.abc import Callable, Iterable

from gossipswarm_agent.core.clock import Instant, SwarmClock
from gossipswarm_agent.core.effects import Effect, Notify, Send
from gossipswarm_agent.core.settings import Settings
from gossipswarm_agent.core.timers import Timers
from gossipswarm_agent.core.wire.frames import Address, Frame
from gossipswarm_agent.core.wire.messages import Message, encode


class Context:
    """Owned by the node; ``now`` is set before each event, ``effects`` collects what must happen."""

    def __init__(
        self,
        name: str,
        region: str,
        settings: Settings,
        rng: random.Random,
        now: Instant = Instant(0.0, 0),  # noqa: B008 - it cannot be changed
    ) -> None:
        self.name = name
        self.region = region
        self.settings = settings
        self.rng = rng
        self.now = now
        self.clock = SwarmClock(now, self._note_wrong_clock)
        self.lag = 0.0
        """Seconds by which the last tick came late: the agent's evidence against itself."""
        self.timers = Timers()
        self.effects: list[Effect] = []
        self.counters: dict[str, int] = {}
        self.hashes: Callable[[], tuple[int | None, int]] = lambda: (None, 0)
        """Of the version vector and of the member table; set by the node."""
        self.flood: Callable[[Message], None] = lambda _: None
        """Send to every reachable agent over this agent's spread trees; set by the node."""

    def _note_wrong_clock(self, ahead_ms: int) -> None:
        self.effects.append(Notify("clock-skew", {"ahead_ms": ahead_ms}))

    def count(self, name: str, by: int = 1) -> None:
        """Add to a monotonic counter that the metrics expose."""
        self.counters[name] = self.counters.get(name, 0) + by

    def send(
        self, targets: Iterable[Address], message: Message, hop: int = 1, tree: int = 0
    ) -> None:
        """Encode once and send to each target."""
        where = tuple(targets)
        if where:
            self.effects.append(Send(where, Frame(encode(message)), hop, tree))
