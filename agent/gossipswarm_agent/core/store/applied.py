"""What applying a batch did, for those who journal, spread, notify and count."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from gossipswarm_agent.core.store.conflicts import Conflict
from gossipswarm_agent.core.wire.batch import ranges_of
from gossipswarm_agent.core.wire.rows import Batch, Ranges


class Applied(msgspec.Struct, frozen=True, gc=False):
    """What came of applying a batch."""

    batch: Batch | None = None
    """The rows that were new: the very batch that was given, if all of it was; None if nothing was."""
    changed: Sequence[str] = ()
    """Leaves whose visible value may be another now, each once."""
    conflicts: list[Conflict] = []
    """Conflicts that it made."""

    @property
    def rows(self) -> int:
        """Leaves of writes that were new."""
        return 0 if self.batch is None else len(self.batch.keys)

    @property
    def fresh(self) -> Ranges:
        """The dots that were new. Built when asked for: a busy agent need not."""
        return {} if self.batch is None else ranges_of(self.batch.runs)
