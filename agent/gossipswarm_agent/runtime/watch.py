"""Watchers of keys: what changed, in order, bounded, and resumable for a while.

Every change of a leaf gets a number. A watcher remembers keys, not values: a key that changes again before
it was taken is reported once, with its latest value and number, so a slow watcher of a busy key falls behind
in steps and not in memory.
"""

from __future__ import annotations

import asyncio
import secrets
from collections import deque
from collections.abc import Callable, Iterator
from itertools import chain
from typing import Final, Self

import msgspec

from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.paths import covers
from gossipswarm_agent.core.results import Change, Current, Reset
from gossipswarm_agent.core.store.reading import Contests
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.runtime.times import now_ms

RECENT_KEPT: Final = 4096
"""Changes that a watcher can resume across."""
PENDING_LIMIT: Final = 4096
"""Different keys that may wait for a watcher; beyond that it is dropped, and may resume."""
PAGE_KEYS: Final = 256
"""Keys that are looked up together where a watcher begins again."""
WATCHERS_LIMIT: Final = 512
NOT_RESUMABLE: Final = -1


class Watcher:
    """An asynchronous iterator of changes. Ends when closed, or dropped for being too slow."""

    def __init__(self, prefix: str, hub: Watchers) -> None:
        self.prefix = prefix
        self.dropped = False
        """More changed than may wait: resume from the last id that was seen."""
        self._hub = hub
        self._pending: dict[str, int] = {}
        self._state: Iterator[Change | Reset | Current] | None = None
        self._ready = asyncio.Event()
        self._closed = False

    def offer(self, key: str, number: int) -> bool:
        """A key changed; False once the watcher was dropped."""
        pending = self._pending
        # Taken out first, so that what is taken next always has the lowest number.
        if pending.pop(key, None) is None and len(pending) >= PENDING_LIMIT:
            self.dropped = True
            pending.clear()
            self._ready.set()
            return False
        pending[key] = number
        self._ready.set()
        return True

    def begin_again(self, state: Iterator[Change | Reset | Current]) -> None:
        """Send the state first. Whatever changes meanwhile follows behind it, even if the state showed it already."""
        self._state = state

    @property
    def position(self) -> str | None:
        """The id to resume from, also after changes elsewhere; None while something waits or was lost."""
        if self._pending or self._state is not None or self.dropped:
            return None
        return self._hub.newest

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> Change | Reset | Current:
        while not (self._closed or self.dropped):
            if self._state is not None:
                event = next(self._state)
                if isinstance(event, Current):
                    self._state = None
                return event
            for key, number in self._pending.items():
                del self._pending[key]
                return self._hub.describe(key, number)
            self._ready.clear()
            await self._ready.wait()
        raise StopAsyncIteration

    async def aclose(self) -> None:
        """Stop watching."""
        self._closed = True
        self._pending.clear()
        self._ready.set()
        self._hub.forget(self)


class Watchers:
    """All watchers of one agent, and the changes that they may resume from.

    An id of another run of the agent, or of another agent, cannot be resumed from.
    """

    def __init__(self, state: Callable[[], State]) -> None:
        self.dropped = 0
        """Watchers that were too slow."""
        # Not the incarnation: a restored disk may use one again, with other changes.
        self._stream = f"{now_ms():x}{secrets.token_hex(4)}"
        self._state = state
        self._recent: deque[tuple[str, ...]] = deque()
        """Keys of the latest changes, as they came together: the agents of a process share them."""
        self._oldest = 0
        """Number of the change before them."""
        self._last = 0
        self._contests: Contests = {}
        """What concurrent writes hide, as found since the last change: to decide it takes a look at all that lies below."""
        self._contests_at = 0
        self._watchers: set[Watcher] = set()

    def __len__(self) -> int:
        return len(self._watchers)

    @property
    def newest(self) -> str:
        """The id of the latest change."""
        return self.identify(self._last)

    def identify(self, number: int) -> str:
        """The id of a change, as it is given to clients."""
        return f"{self._stream}-{'reset' if number == NOT_RESUMABLE else number}"

    def describe(self, key: str, number: int) -> Change:
        """The change of ``key``, as of now."""
        if self._contests_at != self._last:
            self._contests, self._contests_at = {}, self._last
        change = self._state().change(key, self._contests)
        return msgspec.structs.replace(change, id=self.identify(number))

    def watch(self, prefix: str, since: str | None) -> Watcher:
        """Watch from now on (None), or from the change with the id ``since`` on.

        If that is too old or not of this agent, a Reset comes first, then the full state as changes, then Current.

        Raises:
            WriteRefused: 429, there are too many watchers.
        """
        if len(self._watchers) >= WATCHERS_LIMIT:
            raise WriteRefused(
                429, "too-many-watchers", f"this agent has {WATCHERS_LIMIT} watchers already", 5.0
            )
        watcher = Watcher(prefix, self)
        if since is not None:
            self._resume(watcher, since)
        self._watchers.add(watcher)
        return watcher

    def _resume(self, watcher: Watcher, since: str) -> None:
        stream, _, digits = since.rpartition("-")
        known = stream == self._stream and digits.isascii() and digits.isdigit()
        seen = int(digits) if known and len(digits) < 20 else -1
        if not max(self._oldest, self._last - RECENT_KEPT) <= seen <= self._last:
            watcher.begin_again(self._full_state(watcher.prefix, self._last))
            return
        for number, key in enumerate(chain.from_iterable(self._recent), self._oldest + 1):
            if number > seen and covers(watcher.prefix, key):
                watcher.offer(key, number)

    def _full_state(self, prefix: str, number: int) -> Iterator[Change | Reset | Current]:
        """All keys as they are when they are taken; only behind the last may a watcher resume."""
        yield Reset(self.identify(NOT_RESUMABLE))
        after = ""
        while keys := self._state().keys(prefix, PAGE_KEYS, after):
            for key in keys:
                yield self.describe(key, NOT_RESUMABLE)
            after = keys[-1]
        yield Current(self.identify(number))

    def publish(self, keys: tuple[str, ...]) -> None:
        """The visible values of these leaves changed."""
        number = self._last
        self._last += len(keys)
        self._recent.append(keys)
        while self._last - self._oldest - len(self._recent[0]) >= RECENT_KEPT:
            self._oldest += len(self._recent.popleft())
        if not self._watchers:
            return
        for watcher in list(self._watchers):
            prefix = watcher.prefix
            for position, key in enumerate(keys, number + 1):
                if covers(prefix, key) and not watcher.offer(key, position):
                    self.dropped += 1
                    self._watchers.discard(watcher)
                    break

    def forget(self, watcher: Watcher) -> None:
        """A watcher was closed."""
        self._watchers.discard(watcher)

    async def close(self) -> None:
        """End every watcher."""
        for watcher in list(self._watchers):
            await watcher.aclose()
