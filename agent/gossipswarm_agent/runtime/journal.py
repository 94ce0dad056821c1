"""An agent's journal: append-only segments of opaque records, group-committed, cut short by
snapshots.

What was appended survives the death of the process; what ``sync`` returned for survives
the death of the machine. The journal knows nothing of what its records mean, except that replaying
one twice is harmless: after damage to a snapshot, older files that still exist are replayed as
well.

Crash safety of a snapshot with number n, in the order in which things happen:

1. Appends go to segment n or above from the moment that ``snapshot`` is called; nothing is visible
   yet.
2. The snapshot is written under a temporary name and fsynced. A crash leaves all segments below n.
3. It is renamed and the directory fsynced. From here on recovery starts at n.
4. Files below n are removed. A crash in between leaves files that the next start removes.
"""

from __future__ import annotations

import asyncio
import fcntl
import os
from collections import deque
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import Executor
from functools import partial
from pathlib import Path
from typing import Final, Self, TypeAlias

from gossipswarm_agent.runtime import journal_format as form
from gossipswarm_agent.runtime.files import replace_file, write_all
from gossipswarm_agent.runtime.journal_recovery import (
    JournalError,
    JournalLocked,
    Recovery,
    journal_files,
    recover,
    typed_error,
    typed_errors,
)
from gossipswarm_agent.runtime.syncing import Request, syncer_of

Record: TypeAlias = bytes
SEGMENT_BYTES: Final = 8 << 20
FSYNCS_KEPT: Final = 256


class _Segment:
    """The segment that takes appends."""

    def __init__(self, directory: Path, number: int) -> None:
        self.number = number
        self.path = directory / form.file_name("segment", number)
        self.salt = form.salt_of("segment", number)
        self.size = 0
        flags = os.O_CREAT | os.O_EXCL | os.O_WRONLY | os.O_APPEND
        self.descriptor = os.open(self.path, flags, 0o600)


class Journal:
    """One directory, one process, one event loop. Made by ``open``, given back by ``close``."""

    def __init__(
        self,
        directory: Path,
        lock: int,
        recovery: Recovery,
        executor: Executor | None,
    ) -> None:
        self.directory = directory
        self.fsync_seconds: deque[float] = deque(maxlen=FSYNCS_KEPT)
        """How long the last fdatasyncs took."""
        self.on_fsync: Callable[[float], None] | None = None
        """Told the seconds of every fdatasync, on the event loop."""
        self._lock = lock
        self._device = os.fstat(lock).st_dev
        self._next_number = recovery.next_number
        self._snapshot_bytes = recovery.snapshot_bytes
        self.segment_bytes = recovery.segment_bytes
        """Size on disk of segments alone: what a snapshot would make superfluous."""
        # Created by the first append, so that a start on a full disk succeeds and reads are served.
        self._segment: _Segment | None = None
        self._retired: list[int] = []  # full segments' descriptors that are not synced yet
        self._names_changed = False  # a segment was created whose directory entry is not synced
        self._appended = 0
        """Bytes since the start."""
        self._is_dirty = False
        """Something was appended that no sync is about."""
        self._waiting: list[Callable[[JournalError | None], None]] = []
        """Who is to be told of the next sync."""
        self._is_syncing = False
        self._failure: JournalError | None = None
        self._closed = False
        self._executor = executor

    @classmethod
    def open(
        cls,
        directory: Path,
        executor: Executor | None = None,
    ) -> tuple[Self, Recovery]:
        """Lock ``directory`` (made if absent), read it back and go on after what is there.

        Syncs and snapshots run in ``executor``, which needs two threads at least so that a long
        snapshot does not hold up commits; None is the event loop's own. Raises JournalLocked, DiskFull
        or JournalError.
        """
        with typed_errors("open the journal in", directory):
            directory.mkdir(parents=True, exist_ok=True)
            lock = os.open(directory / "lock", os.O_CREAT | os.O_RDWR, 0o600)
        try:
            with typed_errors("recover the journal in", directory):
                try:
                    fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                except BlockingIOError:
                    raise JournalLocked(f"the journal in {directory} is open elsewhere") from None
                recovery = recover(directory)
        except BaseException:
            os.close(lock)
            raise
        return cls(directory, lock, recovery, executor), recovery

    @property
    def bytes(self) -> int:
        """Size on disk of segments and snapshot."""
        return self._snapshot_bytes + self.segment_bytes

    # --- appending --------------------------------------------------------------------------------

    def append(self, records: Sequence[Record]) -> None:
        """Write ``records`` with one system call.

        All of them or none: on DiskFull or JournalError the segment is as it was before.
        """
        self._need_working()
        segment = self._segment
        if segment is not None and segment.size >= SEGMENT_BYTES:
            self._retire_segment()
            segment = None
        try:
            if segment is None:
                segment = self._segment = _Segment(self.directory, self._next_number)
                self._next_number += 1
                self._names_changed = True
            self._write(segment, records)
        except OSError as error:
            raise typed_error(error, "append to the journal in", self.directory) from error

    def _write(self, segment: _Segment, records: Sequence[Record]) -> None:
        pieces = form.encode_records(records, segment.salt)
        if segment.size == 0:
            pieces.insert(0, form.encode_header("segment", segment.number))
        data = b"".join(pieces)
        try:
            write_all(segment.descriptor, data)
        except OSError:
            try:
                os.ftruncate(segment.descriptor, segment.size)
            except OSError:
                # Its tail is torn for good: later appends go to the next segment, and the next
                # start sets this one aside with all its records.
                self._retire_segment()
            raise
        segment.size += len(data)
        self.segment_bytes += len(data)
        self._appended += len(data)
        self._is_dirty = True

    def _retire_segment(self) -> None:
        if self._segment is not None:
            self._retired.append(self._segment.descriptor)
            self._segment = None

    def _need_working(self) -> None:
        if self._closed:
            raise JournalError(f"the journal in {self.directory} is closed")
        if self._failure is not None:
            raise self._failure

    # --- group commit -----------------------------------------------------------------------------

    async def sync(self) -> None:
        """Return once everything that was appended so far is on the disk.

        After a failed fdatasync the kernel may have dropped what it could not write, so the journal
        refuses all work until a snapshot has succeeded.
        """
        if self._is_dirty or self._is_syncing:
            self._need_working()
            synced: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self.when_synced(partial(_settle, synced))
            await synced

    def when_synced(self, done: Callable[[JournalError | None], None]) -> None:
        """Call ``done`` once everything that was appended so far is on the disk, or with the error that forbids it.

        Those that wait at the same time share one fdatasync. Nothing but a call lies between it and
        them: on a busy event loop each further step would cost milliseconds.
        """
        self._waiting.append(done)
        if not self._is_syncing:
            self._start_sync()

    def _start_sync(self) -> None:
        self._is_syncing, self._is_dirty = True, False
        served, self._waiting = self._waiting, []
        retired, self._retired = self._retired, []
        # If this one is retired meanwhile, it is closed after the next sync.
        descriptors = retired if self._segment is None else [*retired, self._segment.descriptor]
        directory = self.directory if self._names_changed else None
        self._names_changed = False
        done = partial(self._finish_sync, served, retired)
        syncer_of(asyncio.get_running_loop()).sync(
            Request(descriptors, self._device, directory, done)
        )

    def _finish_sync(
        self,
        served: list[Callable[[JournalError | None], None]],
        retired: list[int],
        seconds: float,
        error: OSError | None,
    ) -> None:
        self._is_syncing = False
        for descriptor in retired:
            os.close(descriptor)
        if error is not None:
            self._failure = typed_error(error, "sync the journal in", self.directory)
        else:
            self.fsync_seconds.append(seconds)
            if self.on_fsync is not None:
                self.on_fsync(seconds)
        if error is not None or not self._is_dirty:
            # There was nothing more to sync for those who came meanwhile.
            served, self._waiting = [*served, *self._waiting], []
        elif self._waiting:
            self._start_sync()
        for done in served:
            done(None if error is None else self._failure)

    # --- snapshot ---------------------------------------------------------------------------------

    async def snapshot(self, records: Iterable[Record]) -> None:
        """Replace everything appended so far by ``records``. One at a time, and before ``close``.

        ``records`` stands for exactly the appends until now, whatever happens meanwhile, and is taken
        in a thread. Later appends go to later segments. On failure the journal is as it was.
        """
        self._retire_segment()
        number, covered, superseded_bytes = self._next_number, self._appended, self.segment_bytes
        self._next_number += 1
        loop = asyncio.get_running_loop()
        with typed_errors("snapshot the journal in", self.directory):
            size = await loop.run_in_executor(self._executor, self._write_snapshot, number, records)
        self._snapshot_bytes = size
        self.segment_bytes -= superseded_bytes
        # What a failed fdatasync may have lost is in the snapshot, unless it was appended since.
        if self._failure is not None and self._appended == covered:
            self._failure = None
        with typed_errors("remove old files of the journal in", self.directory):
            await loop.run_in_executor(self._executor, self._remove_below, number)

    def _write_snapshot(self, number: int, records: Iterable[Record]) -> int:
        """Steps 2 and 3; size of the snapshot in bytes. Runs in a thread."""
        path = self.directory / form.file_name("snapshot", number)
        replace_file(path, form.encode_snapshot(number, records))
        return path.stat().st_size

    def _remove_below(self, number: int) -> None:
        """Step 4, newest first, so that what is left is never a history with a hole. Runs in a
        thread.
        """
        for name in reversed(journal_files(self.directory)):
            if name.number < number:
                (self.directory / form.file_name(name.kind, name.number)).unlink()

    # --- the end ----------------------------------------------------------------------------------

    async def close(self) -> None:
        """Finish what is under way, sync what was appended and give the directory back."""
        if self._closed:
            return
        try:
            if self._failure is None:
                await self.sync()
        finally:
            self._closed = True
            if self._is_syncing:
                rest: asyncio.Future[None] = asyncio.get_running_loop().create_future()
                self._waiting.append(partial(_settle, rest))
                await rest
            self._retire_segment()
            for descriptor in self._retired:
                os.close(descriptor)
            self._retired = []
            os.close(self._lock)


def _settle(future: asyncio.Future[None], error: JournalError | None) -> None:
    if future.done():
        return  # whoever waited has given up
    if error is not None:
        future.set_exception(error)
    else:
        future.set_result(None)


class MemoryJournal:
    """The interface of Journal for ``durability: memory``: keeps nothing, so nothing outlives the
    process.
    """

    def __init__(self) -> None:
        self.fsync_seconds: deque[float] = deque(maxlen=FSYNCS_KEPT)
        self.on_fsync: Callable[[float], None] | None = None
        self.bytes = 0
        self.segment_bytes = 0

    def append(self, records: Sequence[Record]) -> None:
        """Forget ``records``."""

    async def sync(self) -> None:
        """Return at once."""

    def when_synced(self, done: Callable[[JournalError | None], None]) -> None:
        """Call ``done`` soon."""
        asyncio.get_running_loop().call_soon(done, None)

    async def snapshot(self, records: Iterable[Record]) -> None:
        """Forget ``records``."""

    async def close(self) -> None:
        """Nothing to give back."""
