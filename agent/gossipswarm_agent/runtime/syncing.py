"""Syncs of many journals of one process, done together by one thread.

A hundred agents of one process that each sync their own file cost 70 us of CPU a sync, thread switch included.
Those that wait at the same time are served by one ``syncfs`` of their file system, which takes about as
long as one of theirs. It also writes what other processes have dirty there, so it is given up for a while
when it is slow twice in a row; each file is then synced by itself.
"""

from __future__ import annotations

import asyncio
import logging
import os
import time
import weakref
from collections import deque
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Final

import msgspec

from gossipswarm_agent.runtime.files import sync, sync_file_system

TOGETHER_FROM: Final = 4
"""Journals that wait at the same time, from which on they share a sync of the file system."""
SLOW_SECONDS: Final = 0.1
"""A sync of the file system that takes longer writes one large record of each journal, or what is not ours."""
AVOID_SECONDS: Final = 30.0
"""After two such in a row it is not tried again for this long."""

_log = logging.getLogger(__name__)


class Request(msgspec.Struct, frozen=True):
    """Files of one journal to sync. It keeps them open until ``done`` is called."""

    descriptors: Sequence[int]
    device: int
    """Of their file system."""
    directory: Path | None
    """Where names have changed."""
    done: Callable[[float, OSError | None], None]
    """Called on the event loop: with the seconds that it took, and the error if there was one."""


class Syncer:
    """The syncs of one event loop. ``syncer_of`` makes it, and gives the same one to all journals."""

    def __init__(self) -> None:
        self.together = 0
        """Syncs of the whole file system."""
        self.alone = 0
        """Syncs of single journals."""
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="sync")
        self._waiting: deque[Request] = deque()
        self._is_running = False
        self._avoid_until: dict[int, float] = {}
        self._took: dict[int, float] = {}
        """Seconds of the last sync of each file system."""

    def sync(self, request: Request) -> None:
        """Serve a request with all others that wait when its turn comes."""
        self._waiting.append(request)
        if not self._is_running:
            self._start(asyncio.get_running_loop())

    def _start(self, loop: asyncio.AbstractEventLoop) -> None:
        self._is_running = True
        # After this round of the loop: its other requests share the sync, and nobody competes for the interpreter meanwhile.
        loop.call_soon(self._thread.submit, self._serve, loop)

    def _finish(
        self, loop: asyncio.AbstractEventLoop, served: list[tuple[Request, float, OSError | None]]
    ) -> None:
        self._is_running = False
        if self._waiting:
            self._start(loop)
        for request, seconds, error in served:
            request.done(seconds, error)

    # --- in the thread ----------------------------------------------------------------------------

    def _serve(self, loop: asyncio.AbstractEventLoop) -> None:
        by_device: dict[int, list[Request]] = {}
        for _ in range(len(self._waiting)):
            request = self._waiting.popleft()
            by_device.setdefault(request.device, []).append(request)
        served: list[tuple[Request, float, OSError | None]] = []
        for device, requests in by_device.items():
            began = time.monotonic()
            if (
                len(requests) >= TOGETHER_FROM
                and self._avoid_until.get(device, 0.0) <= began
                and sync_file_system(requests[0].descriptors[0])
            ):
                seconds = time.monotonic() - began
                self.together += 1
                if min(seconds, self._took.get(device, 0.0)) > SLOW_SECONDS:
                    self._avoid_until[device] = began + AVOID_SECONDS
                    _log.debug("syncing journals one by one", extra={"seconds": seconds})
                self._took[device] = seconds
                served += [(request, seconds, None) for request in requests]
            else:
                self.alone += len(requests)
                served += map(_sync_files, requests)
        loop.call_soon_threadsafe(self._finish, loop, served)


_syncers: weakref.WeakKeyDictionary[asyncio.AbstractEventLoop, Syncer] = weakref.WeakKeyDictionary()


def syncer_of(loop: asyncio.AbstractEventLoop) -> Syncer:
    """The syncer that all journals of this event loop share."""
    syncer = _syncers.get(loop)
    if syncer is None:
        syncer = _syncers[loop] = Syncer()
    return syncer


def _sync_files(request: Request) -> tuple[Request, float, OSError | None]:
    began = time.monotonic()
    error: OSError | None = None
    try:
        for descriptor in request.descriptors:
            os.fdatasync(descriptor)
        if request.directory is not None:
            sync(request.directory)
    except OSError as failed:
        error = failed
    return request, time.monotonic() - began, error
