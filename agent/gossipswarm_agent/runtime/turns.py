"""Turns at the event loop: work for callers leaves room for gossip and probes, however many callers there are."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

ROUND_SECONDS: Final = 0.01
"""In one round of the loop no piece of work for a caller begins later than this after the first."""


class Turns:
    """The turns of those who ask one agent, or of what comes to all agents of a process."""

    def __init__(self, round_seconds: float = ROUND_SECONDS, pause: float = 0.0) -> None:
        """``pause``: seconds that are left to others after a round that took longer."""
        self._pause = pause
        self.round_seconds = round_seconds
        self._round: float | None = None
        """When the first piece of this round began; None = there was none yet."""
        self._long = asyncio.Lock()
        self._rested = 0.0

    async def begin(self) -> None:
        """Return once a piece of some milliseconds may begin."""
        # An event for each round would cost every request, and few ever wait.
        while self._round is not None and time.monotonic() - self._round >= self.round_seconds:  # noqa: ASYNC110
            await asyncio.sleep(self._pause)
        if self._round is None:
            self._round = time.monotonic()
            asyncio.get_running_loop().call_soon(self._end_round)

    def _end_round(self) -> None:
        assert self._round is not None
        if self._pause and time.monotonic() - self._round >= self.round_seconds:
            asyncio.get_running_loop().call_later(self._pause, self._reopen)
        else:
            self._reopen()

    def _reopen(self) -> None:
        self._round = None

    @asynccontextmanager
    async def long(self) -> AsyncIterator[None]:
        """Do a piece that takes long and cannot be cut, without a pause in it: one at a time, and half of the time at most."""
        async with self._long:
            await asyncio.sleep(self._rested - time.monotonic())
            begun = time.monotonic()
            try:
                yield
            finally:
                ended = time.monotonic()
                self._rested = 2 * ended - begun
