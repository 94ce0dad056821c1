"""One projection as it follows the state: changes are coalesced, written, tried again, and told.

Nothing queues here: a change raises a flag, and whatever is there by the time that the flag is looked at is written. A
burst costs as many writes as its duration allows, not as many as it has changes.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from concurrent.futures import Executor
from typing import Any, Final, get_args

from gossipswarm_agent.core.paths import covers
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.trials import trial_key
from gossipswarm_agent.project import overlays
from gossipswarm_agent.project.overlays import View
from gossipswarm_agent.project.ownership import NotOurs, Outdated
from gossipswarm_agent.project.projections import Projection, Reload
from gossipswarm_agent.project.reloading import APPLIED, Attempt, Result, tell
from gossipswarm_agent.project.rendering import NotRenderable, render
from gossipswarm_agent.project.writing import Target
from gossipswarm_agent.runtime.families import SPREAD_SECONDS, Histogram
from gossipswarm_agent.runtime.tasks import pauses
from gossipswarm_agent.runtime.times import now_ms, read_clocks

GAP_SECONDS: Final = 0.05
"""Least time between two writes of one projection. The first change after a rest is written at once."""
READING_SHARE: Final = 0.05
"""Most of the event loop's time that reading for one projection may take."""
LOOK_SECONDS: Final = 0.02
"""Between two looks at whether the agent has caught up, until it has."""
CHECK_SECONDS: Final = 30.0
"""Between two looks at whether the files are still what they ought to be."""
_WRITE_AGAIN: Final = (0.1, 5.0)
_TELL_AGAIN: Final = (0.2, 10.0)
"""Shortest and longest pause before what failed is tried again, in seconds."""
_CLOSE_SECONDS: Final = 5.0
_UNFIT: Final = (
    "what is stored there does not fit the format of the file; GET /v1/projections says where"
)
_EXPECTED: Final = NotRenderable | NotOurs | Outdated
"""Errors that say all there is to say."""

_log = logging.getLogger(__name__)


class Follower:
    """Keeps one projection's files at what the state says, and knows how they are."""

    def __init__(
        self,
        projection: Projection,
        state: Callable[[], State],
        region: str,
        target: Target,
        executor: Executor | None,
    ) -> None:
        self.projection = projection
        self.shown: View | None = None
        """What is on disk, without its value; None until the first version is."""
        self.written_ms = 0
        """Wall clock when it came to the disk, or was found there."""
        self.bytes = 0
        self.files = 0
        self.trouble: str | None = None
        """Why the newest version is not on disk."""
        self.trouble_to_all = ""
        """The same, without what only those may know who read the state."""
        self.told: Attempt | None = None
        """How the last attempt to tell the application ended."""
        self.told_ms = 0
        self.writes = 0
        """Versions that changed the files since the start."""
        self.failures = 0
        self.reloads: dict[Result, int] = dict.fromkeys(get_args(Result), 0)
        self.delay = Histogram(SPREAD_SECONDS)
        """Seconds from when a change was seen until the files had it."""
        self.on_news: Callable[[], None] = lambda: None
        """Called when any of this is new."""
        self._state = state
        self._region = region
        self._trial = trial_key(region, projection.prefix)
        self._target = target
        self._executor = executor
        self._changed = asyncio.Event()
        self._changed.set()
        self._is_pending = True
        """Something changed that is not on disk yet."""
        self._seen = read_clocks().mono
        """When the oldest change was seen that is not on disk."""
        self._job: asyncio.Future[tuple[bool, int, int]] | None = None
        self._is_news = asyncio.Event()
        """The application is to be told."""
        self._told_writes = 0
        """``writes`` when it was told last."""

    # --- changes ----------------------------------------------------------------------------------

    @property
    def waits(self) -> bool:
        """Whether a change is noted that is not on disk."""
        return self._changed.is_set()

    def concerns(self, key: str) -> bool:
        """Whether a change of this leaf may be one of what is shown: it is below, or above and hides it."""
        prefix, trial = self.projection.prefix, self._trial
        return (
            covers(prefix, key) or covers(key, prefix) or covers(trial, key) or covers(key, trial)
        )

    def note(self) -> None:
        """Something changed."""
        if not self._changed.is_set():
            self._seen = read_clocks().mono
            self._changed.set()
            self._is_pending = True

    @property
    def applied(self) -> bool:
        """Whether the application has the newest version, as far as it lets anybody know."""
        if self.shown is None or self.trouble is not None or self._is_pending:
            return False
        reload = self.projection.reload
        if reload is None or (reload.http is None and not self.writes):
            # What was there at the start was signalled by whoever wrote it, or is older than the application.
            return True
        told = self.told
        return told is not None and told.result in APPLIED and self._told_writes == self.writes

    # --- files ------------------------------------------------------------------------------------

    async def follow(
        self, caught_up: Callable[[], bool], alone: Callable[[], bool], blank: Callable[[], bool]
    ) -> None:
        """Write whatever is new while ``caught_up``, until cancelled."""
        again = pauses(*_WRITE_AGAIN)
        while True:
            try:
                async with asyncio.timeout(CHECK_SECONDS):
                    await self._changed.wait()
            except TimeoutError:
                self._seen = read_clocks().mono
            while not caught_up():  # noqa: ASYNC110 - nothing says when it has; after that it costs one look
                await asyncio.sleep(LOOK_SECONDS)
            self._changed.clear()
            seen, begun = self._seen, read_clocks().mono
            try:
                shown = overlays.view(self._state(), self._region, self.projection.prefix)
                reading = read_clocks().mono - begun
                # Writes elsewhere say nothing of what was here.
                is_lost = self.shown is None and shown.value is None and blank()
                known = 0 if is_lost else self._state().vector.total
                await self._write(shown, seen, known, alone=alone() or shown.value is None)
            except Exception as error:  # noqa: BLE001 - a fault must not end the other projections
                self._failed(error)
                await asyncio.sleep(next(again))
                self._seen = seen
                self._changed.set()
                continue
            again = pauses(*_WRITE_AGAIN)
            took = read_clocks().mono - begun
            await asyncio.sleep(max(GAP_SECONDS, took, reading / READING_SHARE))

    async def _write(self, shown: View, seen: float, known: int, *, alone: bool) -> None:
        loop = asyncio.get_running_loop()
        self._job = loop.run_in_executor(self._executor, self._write_now, shown.value, known, alone)
        # A thread cannot be interrupted: who cancels waits for it in ``close``.
        changed, self.bytes, self.files = await asyncio.shield(self._job)
        former, now = self.shown, read_clocks()
        if changed:
            self.writes += 1
            self.delay.observe(now.mono - seen)
        if changed or former is None:
            self.written_ms = now.wall
        self._log_written(shown, changed)
        self.shown, self.trouble = shown._replace(value=None), None
        self._is_pending = self._changed.is_set()
        self.on_news()
        reload = self.projection.reload
        # Of a version that was there already too, if the application can answer that it has it.
        if reload is not None and (changed or (former is None and reload.http is not None)):
            self._is_news.set()

    def _write_now(self, value: Any, known: int, alone: bool) -> tuple[bool, int, int]:
        """Render and write; whether anything changed, bytes and files. Blocks."""
        projection = self.projection
        content = render(value, projection.format, projection.prefix, projection.variables)
        changed = self._target.replace(content, known, alone=alone)
        if isinstance(content, bytes):
            return changed, len(content), 1
        return changed, sum(map(len, content.values())), len(content)

    def _log_written(self, shown: View, changed: bool) -> None:
        about = self._about(version=shown.version)
        if self.trouble is not None or self.shown is None:
            _log.info("projected", extra={**about, "changed": changed})
        elif changed and self.shown.etag == shown.etag:
            _log.warning("the projected files were changed by somebody else; put back", extra=about)

    def _failed(self, error: Exception) -> None:
        self.failures += 1
        trouble = _describe(error)
        if trouble != self.trouble:
            expected = isinstance(error, _EXPECTED | OSError)
            _log.error(
                "cannot project",
                extra=self._about(error=trouble),
                exc_info=None if expected else error,
            )
            self.trouble = trouble
            is_secret = isinstance(error, NotRenderable)
            self.trouble_to_all = _UNFIT if is_secret else trouble
            self.on_news()

    # --- the application --------------------------------------------------------------------------

    async def tell(self) -> None:
        """Tell the application of every version, until cancelled. One that waits is told of the latest."""
        reload = self.projection.reload
        if reload is None:
            return
        again = pauses(*_TELL_AGAIN)
        while True:
            await self._is_news.wait()
            self._is_news.clear()
            writes = self.writes
            attempt = await self._attempt(reload)
            self.reloads[attempt.result] += 1
            self._log_told(attempt)
            self.told, self.told_ms, self._told_writes = attempt, now_ms(), writes
            self.on_news()
            if attempt.again:
                await asyncio.sleep(next(again))
                self._is_news.set()
            else:
                again = pauses(*_TELL_AGAIN)

    async def _attempt(self, reload: Reload) -> Attempt:
        assert self.shown is not None
        news = {
            "path": self.projection.path,
            "prefix": self.projection.prefix,
            "version": self.shown.version,
            "etag": self.shown.etag,
            "dot": self.shown.dot,
        }
        try:
            return await tell(reload, news, self._executor)
        except Exception as error:  # noqa: BLE001 - a fault must not end the other projections
            _log.error("cannot tell the application", extra=self._about(), exc_info=error)
            return Attempt("failed", _describe(error), again=True)

    def _log_told(self, told: Attempt) -> None:
        former = self.told
        if former is not None and (former.result, former.detail) == (told.result, told.detail):
            return
        if told.result == "failed":
            about = self._about(error=told.detail, answer=told.said)
            _log.warning("cannot tell the application", extra=about)
        elif former is None or former.result != told.result:
            _log.info("told the application", extra=self._about(how=told.detail))

    # --- the end ----------------------------------------------------------------------------------

    def _about(self, **more: Any) -> dict[str, Any]:
        return {"prefix": self.projection.prefix, "path": self.projection.path, **more}

    async def close(self) -> None:
        """Finish the write that is under way and let others have the place. ``follow`` and ``tell`` have ended."""
        job = self._job
        if job is not None:
            await asyncio.wait((job,), timeout=_CLOSE_SECONDS)
            if not job.done():
                _log.error(
                    "a disk does not answer; a projection is left as it is", extra=self._about()
                )
                return
            if not job.cancelled():
                job.exception()  # it was nobody's any more; asyncio would complain
        self._target.release()


def _describe(error: Exception) -> str:
    if isinstance(error, OSError):
        where = f": {error.filename}" if error.filename else ""
        return f"{error.strerror or type(error).__name__}{where}"
    if isinstance(error, _EXPECTED):
        return str(error)
    return f"a fault in the agent, its log says more: {type(error).__name__}: {error}"
