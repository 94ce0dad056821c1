"""Between the core and the journal: what is appended together, synced together and acknowledged together.

Records of writes that somebody waits for go to the journal after this round of the event loop, together with all that came before,
and share a sync with other journals of the process. Records that came from peers wait a little longer: peers have them,
so nothing is lost with the process but the time to fetch them again.
"""

from __future__ import annotations

import asyncio
import logging
import random
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from functools import partial
from typing import Final, TypeAlias

from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Durable, Event, JournalFailed
from gossipswarm_agent.runtime.journal import Journal, MemoryJournal
from gossipswarm_agent.runtime.journal_recovery import DiskFull, JournalError

AnyJournal: TypeAlias = Journal | MemoryJournal

LINGER_SECONDS: Final = 0.25
"""How long records that nobody waits for may stay in memory."""
LINGER_BYTES: Final = 256 << 10
"""...unless they are more than this."""
SNAPSHOT_BYTES: Final = 4 << 20
"""Segments below this are not worth a snapshot."""
SNAPSHOT_SPREAD: Final = 300.0
"""Seconds within which one that is due is taken. The agents of a machine get the same, so all are due at once, and each takes some
tenths of a second of a processor."""
SNAPSHOT_AT_ONCE: Final = 8
"""Times the size at which it is due, from which on it does not wait."""
RETRY_SECONDS: Final = 5.0
"""Pause between attempts to make a journal whole that could not take everything."""

_log = logging.getLogger(__name__)


class Commits:
    """Owns when a journal is written; the journal itself is closed by whoever opened it.

    ``feed`` takes the events that tell the core how its appends fared; ``snapshot`` yields records that
    stand for everything appended so far.
    """

    def __init__(
        self,
        journal: AnyJournal,
        feed: Callable[[Sequence[Event]], object],
        snapshot: Callable[[], Iterable[bytes]],
        rng: random.Random,
    ) -> None:
        self.failures = 0
        """Appends, syncs and snapshots that the disk refused."""
        self.snapshots = 0
        self.records = 0
        """Records appended so far."""
        self.trouble: JournalError | None = None
        """Why the journal does not hold everything at the moment; None = it does."""
        self._journal = journal
        self._feed = feed
        self._snapshot = snapshot
        self._rng = rng
        self._loop = asyncio.get_running_loop()
        self._pending: list[bytes] = []
        self._pending_bytes = 0
        self._pending_tokens: list[int] = []
        self._flush_timer: asyncio.TimerHandle | None = None
        self._snapshot_timer: asyncio.TimerHandle | None = None
        self._snapshot_task: asyncio.Task[None] | None = None
        self._closed = False

    def append(self, record: bytes, token: int | None, *, whole: bool = False) -> None:
        """Take a record; with a token, ``Durable`` or ``JournalFailed`` follows.

        ``whole``: it is of use only in a journal that holds everything, and refused while this one does not.
        """
        if self._closed:
            return  # whoever waits for it is told that the agent stops
        if whole and token is not None and self.trouble is not None:
            error = WriteRefused(503, "journal-failed", str(self.trouble), RETRY_SECONDS)
            self._loop.call_soon(self._feed, [JournalFailed(token, error)])
            return
        self._pending.append(record)
        self._pending_bytes += len(record)
        if token is not None:
            self._pending_tokens.append(token)
            self._loop.call_soon(self.flush)
        elif self._pending_bytes > LINGER_BYTES:
            self.flush()
        elif self._flush_timer is None:
            self._flush_timer = self._loop.call_later(LINGER_SECONDS, self.flush)

    def flush(self) -> None:
        """Hand everything that waits to the journal."""
        if self._flush_timer is not None:
            self._flush_timer.cancel()
            self._flush_timer = None
        records, tokens = self._pending, self._pending_tokens
        if not records:
            return
        self._pending, self._pending_bytes, self._pending_tokens = [], 0, []
        try:
            self._journal.append(records)
        except JournalError as error:
            self._failed(error, tokens)
            return
        self.records += len(records)
        if tokens:
            self._journal.when_synced(partial(self._synced, tokens))
        self._snapshot_if_due()

    def _synced(self, tokens: list[int], error: JournalError | None) -> None:
        if error is not None:
            self._failed(error, tokens)
        else:
            self._feed([Durable(token) for token in tokens])

    def _failed(self, error: JournalError, tokens: list[int]) -> None:
        self.failures += 1
        if self.trouble is None:
            _log.error("the journal refuses writes", extra={"error": str(error)})
        self.trouble = error
        self.mend()
        if isinstance(error, DiskFull):
            refusal = WriteRefused(507, "disk-full", str(error), RETRY_SECONDS)
        else:
            refusal = WriteRefused(503, "journal-failed", str(error), RETRY_SECONDS)
        if tokens:
            # Later: the core may be in the middle of what asked for it.
            self._loop.call_soon(self._feed, [JournalFailed(token, refusal) for token in tokens])

    # --- snapshots --------------------------------------------------------------------------------

    def _snapshot_if_due(self) -> None:
        segments = self._journal.segment_bytes
        due = max(SNAPSHOT_BYTES, 2 * (self._journal.bytes - segments))
        if segments > SNAPSHOT_AT_ONCE * due:
            self.start_snapshot()
        elif segments > due and self._snapshot_timer is None:
            self._snapshot_within(self._rng.uniform(0.0, SNAPSHOT_SPREAD))

    def mend(self) -> None:
        """Something may be missing from the journal: take a snapshot before long."""
        self._snapshot_within(RETRY_SECONDS)

    def _snapshot_within(self, seconds: float) -> None:
        at = self._loop.time() + seconds
        if self._closed or (self._snapshot_timer and self._snapshot_timer.when() <= at):
            return
        self._cancel_timer()
        self._snapshot_timer = self._loop.call_at(at, self.start_snapshot)

    def _cancel_timer(self) -> None:
        if self._snapshot_timer is not None:
            self._snapshot_timer.cancel()
            self._snapshot_timer = None

    def start_snapshot(self) -> None:
        """Begin to replace the journal by a snapshot of now, unless one is under way."""
        self._cancel_timer()
        if self._snapshot_task is None:
            self._snapshot_task = self._loop.create_task(
                self._take_snapshot(), name="journal-snapshot-request"
            )

    async def _take_snapshot(self) -> None:
        try:
            # What waits in memory is in the snapshot as well; appended first, it keeps its order.
            self.flush()
            failures = self.failures
            await self._journal.snapshot(self._snapshot())
        except JournalError as error:
            self._failed(error, [])
        else:
            self.snapshots += 1
            if self.failures != failures:
                self.mend()  # what failed meanwhile may have come too late for this one
            elif self.trouble is not None:
                _log.info("the journal is whole again")
                self.trouble = None
        finally:
            self._snapshot_task = None

    # --- the end ----------------------------------------------------------------------------------

    async def close(self) -> None:
        """Append what waits, and await what is under way."""
        self.flush()
        self._closed = True
        with suppress(JournalError):
            await self._journal.sync()
        if self._snapshot_task is not None:
            await self._snapshot_task
        self._cancel_timer()
