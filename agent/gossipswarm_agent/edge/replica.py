"""What an edge holds, as a state machine: frames of an agent in, keys that changed out; no input or output of its own.

The copy is a join, so what comes twice, late, or from an agent that is behind changes nothing: reads never go back, whichever
agent the frames are from.
"""

from __future__ import annotations

import random
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import Final

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.paths import covers
from gossipswarm_agent.core.settings import DEFAULTS, merge, merge_valid
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.versions import VersionVector
from gossipswarm_agent.core.wire.batch import from_rows, open_batch
from gossipswarm_agent.core.wire.rows import dot_of
from gossipswarm_agent.edge.frames import Collect, End, Rows, Terms

_NO_HISTORY: Final = {"history_versions": 0}
"""Agents have it, and are asked for it."""


class Unsound(ValueError):
    """A frame that no sound agent sends."""


def held_prefixes(prefixes: Sequence[str], region: str) -> tuple[str, ...]:
    """The subtrees that an edge needs of its agent to show these keys as they are read in its region.

    Versions on trial there are overlays at ``canary.<region>.<prefix>``, or above if the trial's prefix is shorter.
    """
    trials = (
        f"canary.{paths.escape(region)}.{paths.join(paths.split(each)[:1])}" for each in prefixes
    )
    return tuple(dict.fromkeys((*prefixes, *trials)))


class Replica:
    """The state of an edge: the whole, or some subtrees of it."""

    def __init__(self, prefixes: Sequence[str] | None) -> None:
        self.prefixes = None if prefixes is None else tuple(prefixes)
        self.complete = False
        """It has been a full copy once."""
        self.terms = Terms({}, 0, False)
        """On which the agent reads."""
        self.wholes = 0
        """Times that everything was replaced, the first included."""
        self.rows = 0
        """Rows received."""
        self.number = 0
        """Of the last frame that was applied."""
        self._ctx = Context("", "", merge(DEFAULTS, _NO_HISTORY), random.Random(0))
        self.state = State(self._ctx, "/")
        self._next: State | None = None
        """The whole on its way; reads go on from ``state``."""

    # --- frames -----------------------------------------------------------------------------------

    @property
    def vector(self) -> VersionVector:
        """What was seen."""
        return self.state.vector

    def interrupted(self) -> None:
        """The stream ended: half a whole is of no use, and another agent counts anew."""
        self._next = None
        self.number = 0

    def begin(self) -> None:
        """The whole follows."""
        self._next = State(self._ctx, "/")

    def take(self, frame: Rows) -> Collection[str]:
        """Join rows in; the leaves whose visible value may be another now. Raises Unsound."""
        changed: list[str] = []
        for body in frame.batches:
            batch = open_batch(body)
            if batch is None:
                raise Unsound("the agent sent rows that are not sound")
            self.rows += len(batch.keys)
            if self._next is not None:
                # Whether its dot was seen or not: rows of one write may come in several frames.
                self._next.restore(body)
            else:
                changed += self.state.apply(batch).changed
        target = self.state if self._next is None else self._next
        target.claim(frame.claims)
        self.number = max(self.number, frame.number)
        return dict.fromkeys(changed)

    def end(self, frame: End) -> Collection[str]:
        """The whole is there: it takes the place of what was held, but for what its agent has not seen yet.

        Returns the leaves that changed. Raises Unsound.
        """
        whole, former = self._next, self.state
        if whole is None:
            raise Unsound("the end of a whole that did not begin")
        self._next = None
        whole.claim({origin: [(1, last)] for origin, last in frame.seen.items()})
        whole.claim(frame.ahead)
        newer = [
            row
            for row in former.feed.everything(None)
            if not whole.vector.covers(row.origin, row.sequence)
        ]
        if newer:
            whole.apply(from_rows(sorted(newer, key=dot_of), ""))
        self.state = whole
        self.complete = True
        self.wholes += 1
        return _differing(former, whole)

    def agree(self, terms: Terms) -> None:
        """Read as the agent does from now on."""
        self.terms = terms
        # A newer agent may have parameters that are not known here, or values: those stay as they were.
        settings = terms.settings | _NO_HISTORY
        self._ctx.settings, _ = merge_valid(self._ctx.settings, settings)

    def collect(self, frame: Collect) -> None:
        """Forget the deletions that every member has seen."""
        self.state.collect(frame.stable)

    def agrees(self, vector: int, state: int) -> bool:
        """Whether an agent that has sent what this vector's hash says, and holds this, has what is here.

        An edge of some prefixes cannot know, and one that is further or less far need not.
        """
        if self.prefixes is not None or self._next is not None or self.vector.ahead:
            return True
        return self.vector.hash != vector or self.state.state_hash == state

    def holds(self, key: str) -> bool:
        """Whether what lies at this key, if anything does, is held here."""
        return self.prefixes is None or any(covers(prefix, key) for prefix in self.prefixes)

    def concerns(self, key: str) -> bool:
        """Whether a write to this key may change what is held here."""
        return self.holds(key) or any(covers(key, prefix) for prefix in self.prefixes or ())

    # --- keeping it -------------------------------------------------------------------------------

    def save(self) -> tuple[Terms, Iterator[bytes]]:
        """What is held as of now: journal records, which may be taken in another thread."""
        return self.terms, self.state.snapshot()

    def load(self, terms: Terms, records: Iterable[bytes]) -> None:
        """Hold what was saved. Raises ValueError; this replica is of no use then."""
        for record in records:
            self.state.restore(record)
        self.agree(terms)
        self.complete = True


def _differing(former: State, latter: State) -> Collection[str]:
    """Leaves whose current rows are not the same."""
    before, after = former.feed.dots(), latter.feed.dots()
    return [key for key in before.keys() | after.keys() if before.get(key) != after.get(key)]
