"""Own writes that go to the disk together, and are seen by anybody only once it has them.

Each write is planned on top of those before it, as if they were there already, and one that is refused leaves no trace in the
others. What others write meanwhile is concurrent to all of them.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.clock import HybridClock, Instant, milliseconds
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.results import WriteResult
from gossipswarm_agent.core.settings import Settings
from gossipswarm_agent.core.store.mutation import Plan
from gossipswarm_agent.core.wire.batch import MAX_ROWS, from_rows
from gossipswarm_agent.core.wire.rows import Batch, Dot, Row

_ROW_BYTES: Final = 24
"""Of a row beside its key and its value, about."""


class Full(Exception):
    """The group has no room for this write; the next one has."""


class Group:
    """Writes of one origin from one sequence on."""

    def __init__(self, plan: Plan, origin: str, sequence: int, clock: int) -> None:
        self.origin = origin
        self.sequence = sequence
        """The last one that is used."""
        self.clock = HybridClock(clock)
        self.size = 0
        """Encoded bytes, about."""
        self._plan = plan
        self._traced: list[Dot] = []

    @property
    def is_empty(self) -> bool:
        """Nothing changes by it."""
        return not self._plan.rows

    def add(
        self,
        mutations: Sequence[Mutation],
        settings: Settings,
        now: Instant,
        *,
        system: bool,
        traced: bool,
        within: Sequence[str] | None = None,
    ) -> list[WriteResult]:
        """Plan all mutations or none. Each that changes something takes one dot; ``within``: as in ``LocalWrite``.

        Raises:
            WriteRefused: the write is at fault.
            Full: it belongs to the next group.
        """
        keys = [paths.check(mutation.key, system=system) for mutation in mutations]
        plan, sequence, results = self._plan, self.sequence, []
        start = plan.begin()
        try:
            for mutation, key in zip(mutations, keys, strict=True):
                stamp = self.clock.stamp(now.wall, settings.max_clock_skew)
                rows = plan.add(mutation, key, self.origin, sequence + 1, stamp, within)
                sequence += bool(rows)
                results.append(self._result(key, rows, now))
            plan.check(within)
            if start and len(plan.rows) > MAX_ROWS:
                raise Full
        except (WriteRefused, Full):
            plan.undo()
            raise
        if traced:
            self._traced += dict.fromkeys(row.dot for row in plan.rows[start:])
        self.size += sum(len(row.key) + len(row.value) + _ROW_BYTES for row in plan.rows[start:])
        self.sequence = sequence
        return results

    def batch(self, sender: str) -> Batch:
        """All of it, to be journalled, applied and sent."""
        return from_rows(self._plan.rows, sender, self._traced)

    def _result(self, key: str, rows: Sequence[Row], now: Instant) -> WriteResult:
        summary = self._plan.summary(key)
        version, etag = summary.version, summary.etag
        changes = self._plan.set_changes
        if not rows:
            return WriteResult(key, version, etag, "", now.wall, 0, 0, changes)
        deleted = {row.key for row in rows if row.deleted}
        written = len(rows) - len(deleted)
        if deleted:
            # A value that gave way to members of its own was replaced.
            deleted.difference_update(
                *(paths.ancestors(row.key) for row in rows if not row.deleted)
            )
        return WriteResult(
            key,
            version,
            etag,
            f"{rows[0].origin}:{rows[0].sequence}",
            milliseconds(rows[0].clock),
            written + len(deleted),
            len(deleted),
            changes,
        )
