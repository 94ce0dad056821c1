"""All projections of one agent: a part of the state each, kept as files for the application beside it."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Iterator
from concurrent.futures import Executor
from typing import TYPE_CHECKING

import msgspec
from prometheus_client.core import Metric

from gossipswarm_agent.api.types import EdgeReport, ReportedFile
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.project.following import Follower
from gossipswarm_agent.project.overlays import NOTHING
from gossipswarm_agent.project.writing import target
from gossipswarm_agent.runtime.families import counter, gauge, histogram

if TYPE_CHECKING:
    from gossipswarm_agent.runtime.config import Config

_log = logging.getLogger(__name__)


class Projector:
    """Keeps files at what the state says, while that can be believed.

    An agent that starts without its data, and has not met anybody yet, must not replace what its application has by nothing.
    """

    def __init__(
        self, config: Config, state: Callable[[], State], executor: Executor | None
    ) -> None:
        self.followers = [
            Follower(each, state, config.region, target(each, config.swarm, config.name), executor)
            for each in config.project
        ]
        """One for each projection, in the order of the configuration."""
        self._tasks: list[asyncio.Task[None]] = []

    def start(
        self, caught_up: Callable[[], bool], alone: Callable[[], bool], blank: Callable[[], bool]
    ) -> None:
        """Write whenever ``caught_up`` says that all is there; never what is older than the files while ``alone``.

        ``blank`` is who has lost all that an earlier life may have written to the files.
        """
        for follower in self.followers:
            path = follower.projection.path
            following = follower.follow(caught_up, alone, blank)
            self._tasks.append(asyncio.create_task(following, name=f"projection {path}"))
            self._tasks.append(asyncio.create_task(follower.tell(), name=f"reload {path}"))

    def changed(self, keys: Iterable[str]) -> None:
        """The visible values of these leaves changed."""
        if not self.followers:
            return
        keys = tuple(keys)
        for follower in self.followers:
            if not follower.waits and any(map(follower.concerns, keys)):
                follower.note()

    def subscribe(self, callback: Callable[[], None]) -> None:
        """Call this, on the event loop, whenever there is news of any files."""
        for follower in self.followers:
            follower.on_news = callback

    @property
    def unreadiness(self) -> str | None:
        """What has not been written since the start, in words for everybody; None = everything has."""
        for each in self.followers:
            if each.shown is None:
                said = f"{each.projection.prefix} is not yet projected to {each.projection.path}"
                return f"{said}: {each.trouble_to_all}" if each.trouble else said
        return None

    @property
    def trouble(self) -> str | None:
        """What could be written before and cannot be now, in words for everybody."""
        troubles = [
            f"{each.projection.path} stays at version {each.shown.version}: {each.trouble_to_all}"
            for each in self.followers
            if each.shown is not None and each.trouble is not None
        ]
        return "; ".join(troubles) or None

    def report(self, limit: int) -> str:
        """An ``EdgeReport`` as JSON of at most ``limit`` bytes; projections that are too much are left out."""
        files, left_out = tuple(map(_reported, self.followers)), 0
        while len(report := msgspec.json.encode(EdgeReport(files, left_out))) > limit and files:
            files, left_out = files[:-1], left_out + 1
        return report.decode()

    def collect(self) -> Iterator[Metric]:
        """Metrics of all projections, by path; nothing where there are none."""
        known = {each.projection.path: each for each in self.followers}
        if not known:
            return
        shown = {path: each for path, each in known.items() if each.shown is not None}
        for name, text, values in (
            ("version", "Version of the prefix that is on disk.",
             {path: each.shown.version for path, each in shown.items() if each.shown}),
            ("written_timestamp_seconds", "When it came to the disk.",
             {path: each.written_ms / 1000 for path, each in shown.items()}),
            ("bytes", "Size of what is on disk.", {path: each.bytes for path, each in shown.items()}),
            ("trouble", "1 while the newest version is not on disk.",
             {path: each.trouble is not None for path, each in known.items()}),
            ("applied", "1 while the application has the newest version.",
             {path: each.applied for path, each in known.items()}),
        ):  # fmt: skip
            yield gauge(f"projection_{name}", text, values, "path")
        writes = {path: each.writes for path, each in known.items()}
        failures = {path: each.failures for path, each in known.items()}
        reloads = {
            (path, how): n for path, each in known.items() for how, n in each.reloads.items()
        }
        delays = {path: each.delay for path, each in known.items()}
        yield counter("projection_writes", "Versions that changed the files.", writes, "path")
        yield counter("projection_failures", "Attempts to write that failed.", failures, "path")
        yield counter(
            "projection_reloads", "Attempts to tell the application.", reloads, "path", "result"
        )
        yield histogram(
            "projection_delay_seconds",
            "From when a change was seen until the files had it.",
            delays,
            "path",
        )

    async def close(self) -> None:
        """Finish the writes that are under way. The files stay."""
        for task in self._tasks:
            task.cancel()
        for ended in await asyncio.gather(*self._tasks, return_exceptions=True):
            if isinstance(ended, Exception):
                _log.error("projections ended early", exc_info=ended)
        for follower in self.followers:
            await follower.close()


def _reported(follower: Follower) -> ReportedFile:
    shown = follower.shown
    return ReportedFile.of(
        follower, follower.projection, shown or NOTHING, written=shown is not None
    )
