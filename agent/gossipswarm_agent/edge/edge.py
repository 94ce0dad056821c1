"""An edge: a copy of the state, fed by one agent at a time, that serves reads for ever."""

from __future__ import annotations

import asyncio
import logging
import time
from collections import Counter
from collections.abc import Collection
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Final, Self

import aiohttp

from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.edge import saved
from gossipswarm_agent.edge.config import EdgeConfig
from gossipswarm_agent.edge.frames import REPORT_LIMIT
from gossipswarm_agent.edge.replica import Replica, held_prefixes
from gossipswarm_agent.edge.upstream import Upstream
from gossipswarm_agent.project.projector import Projector
from gossipswarm_agent.runtime.times import now_ms
from gossipswarm_agent.runtime.turns import Turns
from gossipswarm_agent.runtime.watch import Watchers

SAVE_SECONDS: Final = 5.0
"""Between two times that the state is saved, at least."""
SAVE_SHARE: Final = 20.0
"""...and this many times as long as the last time took."""
CONNECT_SECONDS: Final = 1.0
ALONE_SECONDS: Final = 3.0
"""How long an edge that has a saved state looks for an agent before it goes by what it has."""

_log = logging.getLogger(__name__)


class Edge:
    """A running edge. Made by ``start``, given back by ``stop``; belongs to one event loop."""

    def __init__(
        self, config: EdgeConfig, replica: Replica, session: aiohttp.ClientSession
    ) -> None:
        """Use ``start``."""
        self.config = config
        self.replica = replica
        self.started_ms = now_ms()
        """Wall clock in milliseconds when this edge started."""
        self.watchers = Watchers(lambda: self.state)
        self.turns = Turns()
        """Of those who ask this edge."""
        self.session = session
        self.upstream = Upstream(config, replica, session, self._publish, self._report)
        self.forwarded: Counter[str] = Counter()
        """Requests that were passed on, by outcome: ``done``, ``refused`` by the agent, ``unreachable``, ``unknown``."""
        self.projector = Projector(config, lambda: self.state, None)
        self.projector.subscribe(self.upstream.note_report)
        self._alone_at = time.monotonic() + ALONE_SECONDS
        self._changed = asyncio.Event()
        self._tasks: list[asyncio.Task[None]] = []

    # --- life -------------------------------------------------------------------------------------

    @classmethod
    async def start(cls, config: EdgeConfig) -> Self:
        """Take up what was saved, and look for an agent."""
        replica, contact_ms = await _restored(config)
        async with AsyncExitStack() as undo:
            session = aiohttp.ClientSession(
                timeout=aiohttp.ClientTimeout(total=None, sock_connect=CONNECT_SECONDS),
                connector=aiohttp.TCPConnector(limit=0, keepalive_timeout=15.0),
                auto_decompress=False,
            )
            undo.push_async_callback(session.close)
            edge = cls(config, replica, session)
            edge.upstream.contact_ms = contact_ms
            edge._tasks.append(asyncio.create_task(edge.upstream.run(), name="upstream"))
            if config.data_dir is not None:
                edge._tasks.append(asyncio.create_task(edge._keep_saving(), name="save"))
            edge.projector.start(
                lambda: edge.behind is None,
                lambda: not edge.upstream.was_level,
                lambda: False,
            )
            undo.pop_all()
        _log.info(
            "edge started",
            extra={
                "edge": config.name,
                "region": config.region,
                "leaves": replica.state.leaf_count,
            },
        )
        return edge

    async def stop(self) -> None:
        """Save the state, and end everything."""
        await self.projector.close()
        for task in self._tasks:
            task.cancel()
        for ended in await asyncio.gather(*self._tasks, return_exceptions=True):
            if isinstance(ended, Exception):
                _log.error("a part of the edge failed", exc_info=ended)
        await self.watchers.close()
        await self.session.close()
        if self.config.data_dir is not None and self.replica.complete:
            await self._save()
        _log.info("edge stopped", extra={"edge": self.config.name})

    # --- state ------------------------------------------------------------------------------------

    @property
    def state(self) -> State:
        """All that this edge holds; another object once an agent has sent the whole anew."""
        return self.replica.state

    def _report(self) -> str | None:
        """What an agent should know beside how far this edge is, as JSON."""
        return self.projector.report(REPORT_LIMIT) if self.config.project else None

    def _publish(self, keys: Collection[str]) -> None:
        """The visible values of these leaves changed."""
        self._changed.set()
        self.watchers.publish(tuple(keys))
        self.projector.changed(keys)

    # --- how it is doing --------------------------------------------------------------------------

    def corrected(self, wall_ms: int) -> int:
        """The time where this machine's clock says so: an edge has no other."""
        return wall_ms

    @property
    def degraded(self) -> bool:
        """Writes are refused: no agent is reachable, or it is read-only."""
        return self.upstream.current is None or self.replica.terms.degraded

    @property
    def unreadiness(self) -> str | None:
        """Why this edge is not ready, in words; None = it is, with or without an agent."""
        return self.behind or self.projector.unreadiness

    @property
    def behind(self) -> str | None:
        """Why it has not even had what an agent had at the start, in words; None = it has, or there is none to be had it from."""
        if not self.replica.complete:
            trouble = self.upstream.trouble
            return "it has not yet had the whole state of an agent" + (
                f" ({trouble})" if trouble else ""
            )
        if not self.upstream.was_level and time.monotonic() < self._alone_at:
            return "it looks for an agent that knows what has changed since its state was saved"
        return None

    # --- saving -----------------------------------------------------------------------------------

    async def _keep_saving(self) -> None:
        while True:
            await self._changed.wait()
            if not self.replica.complete:
                await asyncio.sleep(SAVE_SECONDS)
                continue
            self._changed.clear()
            begun = time.monotonic()
            await self._save()
            await asyncio.sleep(max(SAVE_SECONDS, SAVE_SHARE * (time.monotonic() - begun)))

    async def _save(self) -> None:
        config, replica = self.config, self.replica
        assert config.data_dir is not None
        (terms, records), contact = replica.save(), self.upstream.contact_ms or 0

        def save(directory: Path) -> None:
            state = saved.Saved(config.swarm, replica.prefixes, contact, terms, list(records))
            saved.save(directory, state)

        writing = asyncio.create_task(asyncio.to_thread(save, config.data_dir))
        try:
            await asyncio.shield(writing)
        except asyncio.CancelledError:
            # Its thread goes on all the same, and the next save would meet it.
            await asyncio.wait([writing])
            raise
        except OSError as error:
            _log.error("the state cannot be saved", extra={"error": str(error)})
            self._changed.set()


async def _restored(config: EdgeConfig) -> tuple[Replica, int | None]:
    """What was saved, and when an agent had last been heard then."""
    prefixes = None if config.prefixes is None else held_prefixes(config.prefixes, config.region)
    replica = Replica(prefixes)
    if config.data_dir is None:
        return replica, None
    try:
        found = await asyncio.to_thread(saved.load, config.data_dir, config.swarm, prefixes)
        if found is None:
            return replica, None
        await asyncio.to_thread(replica.load, found.terms, found.records)
    except ValueError as error:  # NotSaved, or records that are not sound
        _log.warning("starting without a state", extra={"reason": str(error)})
    else:
        return replica, found.contact_ms
    return Replica(prefixes), None
