"""What the swarm writes about itself into its own memory, for whoever analyses it later.

``coordination/gossip/metrics`` is how the latest traced write converged, ``coordination/gossip/partition-history``
the last hundred partitions. One agent writes them, the *recorder* (the first relay by name of the first region
by name), so that they never conflict; an origin passes its figures to it under a key of its own. The
recorder may change at any time, and if there is none within reach nothing is recorded.

Records have leaves of their own, below ``$swarm.memory``: what somebody keeps under the same name is read in
their place, and neither can overwrite the other.
"""

from __future__ import annotations

import asyncio
import logging
import random
import time
from collections.abc import Callable
from typing import Any, Final

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.effects import Notify
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.store import schemas
from gossipswarm_agent.runtime.driver import Driver
from gossipswarm_agent.runtime.partitions import HISTORY_KEPT, Partition
from gossipswarm_agent.runtime.tasks import end
from gossipswarm_agent.runtime.times import timestamp

METRICS_KEY: Final = "$swarm.memory.coordination/gossip/metrics"
HISTORY_KEY: Final = "$swarm.memory.coordination/gossip/partition-history"
REPORTS_KEY: Final = "$swarm.convergence"
"""Below it, one leaf an origin: its latest traced write."""
GATHER_SECONDS: Final = 1.0
"""Before the first record, so that it does not compete with the writes that it is about."""
QUIET_SECONDS: Final = 5.0
"""Between two records of one kind by one agent; only the latest of what comes meanwhile is kept."""
TURN_SECONDS: Final = 0.1
"""For each agent, of the time over which origins that wait to report take their turns."""
CALM_RATE: Final = 2.0
"""Writes a second below which nobody needs to take turns."""
LOOK_SECONDS: Final = 1.0
"""For how long an agent relies on being the recorder, or not."""

_log = logging.getLogger(__name__)


class Recorder:
    """One agent's part in the swarm's records."""

    def __init__(self, driver: Driver, announce: Callable[[Notify], None]) -> None:
        self._driver = driver
        self._node = driver.node
        self._name = driver.node.identity.name
        self._announce = announce
        self._loop = asyncio.get_running_loop()
        self._is_recorder = False
        self._look_at = 0.0
        self._due: dict[str, Any] = {}
        """Key to the value that waits to be written there."""
        self._writers: dict[str, asyncio.Task[None]] = {}
        self._closed = False

    # --- convergence ------------------------------------------------------------------------------

    def hear(self, notice: Notify) -> None:
        """Something notable happened."""
        if notice.event != "convergence-reached":
            return
        origin, _, sequence = notice.detail["dot"].rpartition(":")
        report = self._node.receipts.report((origin, int(sequence)))
        if report is None or report.duration_ms is None:
            return
        reached = next((r.round for r in report.rounds if r.share >= report.threshold), 0)
        figures = {
            "convergence_rounds": reached,
            "convergence_time_ms": round(report.duration_ms, 3),
            "agents_count": report.agents,
            "fanout": self._node.settings.fanout,
            "timestamp": timestamp(report.started_ms),
            "recorded_by": self._name,
        }
        if self._recording():
            self._write(METRICS_KEY, figures)
        else:
            self._write(f"{REPORTS_KEY}.{paths.escape(self._name)}", figures)

    def changed(self, keys: tuple[str, ...]) -> None:
        """Leaves changed: the recorder looks for what origins report."""
        if self._loop.time() >= self._look_at:
            self._look()
        if not self._is_recorder:
            return
        for key in keys:
            if key.startswith(REPORTS_KEY):
                self._take_report(key)

    def _take_report(self, key: str) -> None:
        report = self._node.read(key)
        held = self._node.read(METRICS_KEY)
        if report is None or not isinstance(report.value, dict):
            return
        newest = held.value.get("timestamp", "") if held and isinstance(held.value, dict) else ""
        if report.value.get("timestamp", "") > newest:
            self._write(METRICS_KEY, report.value)

    # --- partitions -------------------------------------------------------------------------------

    def healed(self, partition: Partition) -> None:
        """A partition is over and made up for."""
        if not self._recording() or partition.end_ms is None:
            return
        held = self._node.read(HISTORY_KEY)
        entries = list(held.value) if held is not None and isinstance(held.value, list) else []
        entries.append({**partition.record(), "recorded_by": self._name})
        self._write(HISTORY_KEY, entries[-HISTORY_KEPT:])
        self._tell_violations()

    def _tell_violations(self) -> None:
        """What was as its schema says on either side may not be so together."""
        reader = self._node.state.reader
        for key in list(schemas.keys(reader)):
            try:
                found = schemas.violations(reader, key)
            except WriteRefused as refused:
                _log.warning("cannot check a schema", extra={"key": key, "reason": refused.detail})
                continue
            if found:
                first = {"key": key, "path": found[0].path, "reason": found[0].reason}
                _log.warning("a value is not what its schema says", extra=first)
                self._announce(Notify("schema-violated", {**first, "count": len(found)}))

    # --- who records, and when --------------------------------------------------------------------

    def _recording(self) -> bool:
        self._look()
        return self._is_recorder

    def _look(self) -> None:
        self._look_at = self._loop.time() + LOOK_SECONDS
        node = self._node
        regions = node.membership.regions()
        first = min(regions, default=None)
        relays = node.regions.relays(first) if first is not None else ()
        chosen = min((relay.name for relay in relays), default=None)
        self._is_recorder = chosen == self._name

    def _write(self, key: str, value: Any) -> None:
        if self._closed:
            return
        self._due[key] = value
        if key not in self._writers:
            self._writers[key] = asyncio.create_task(self._write_due(key), name=f"record {key}")

    async def _write_due(self, key: str) -> None:
        try:
            await asyncio.sleep(GATHER_SECONDS)
            while key in self._due:
                if key.startswith(REPORTS_KEY) and not await self._has_turn(key):
                    self._due.pop(key)
                    break
                mutation = Mutation("leaf", key, self._due.pop(key))
                try:
                    await self._driver.write([mutation], system=True)
                except WriteRefused as refused:
                    _log.debug("cannot record", extra={"key": key, "reason": refused.reason})
                await asyncio.sleep(QUIET_SECONDS)
        finally:
            self._writers.pop(key, None)

    async def _has_turn(self, key: str) -> bool:
        """Wait until the record may be renewed; False if somebody's newer figures are in it by then.

        Where many write, their agents wake one after the other, and the first spares the others their turn:
        any number of origins costs the swarm hardly more writes than one does.
        """
        node = self._node
        waited = False
        while True:
            held = self._node.read(METRICS_KEY)
            if held is not None and held.value["timestamp"] >= self._due[key]["timestamp"]:
                return False
            age = time.time() - held.updated_ms / 1000 if held is not None else QUIET_SECONDS
            # A record from the future says nothing of its age.
            rest = max(0.0, QUIET_SECONDS - age) if age >= 0 else 0.0
            if not rest and (waited or node.relay.rate() < CALM_RATE):
                return True
            waited = True
            turns = TURN_SECONDS * node.membership.size
            await asyncio.sleep(rest + random.uniform(0, turns))

    async def close(self) -> None:
        """Record nothing any more."""
        self._closed = True
        await end(self._writers.values())
