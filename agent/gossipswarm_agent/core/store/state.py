"""The replicated state of one agent: what it has seen, what is current, and what was before.

This is the facade that the node works with. Below it:

    store        rows and their join       mutation     planning local writes
    reading      values from leaves        group        own writes that go to the disk together
    resolution   who wins a conflict       extraction   rows for others and for the journal
    history      former versions           batch        how rows travel
    conflicts    which of them lost
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import chain, islice

from gossipswarm_agent.core.clock import HybridClock
from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.results import Change, Reading, Revision
from gossipswarm_agent.core.store import past
from gossipswarm_agent.core.store.applied import Applied
from gossipswarm_agent.core.store.change_feed import ChangeFeed
from gossipswarm_agent.core.store.conflicts import Conflict, open_and_recorded, settle
from gossipswarm_agent.core.store.epochs import issue_again
from gossipswarm_agent.core.store.extraction import (
    in_parts,
    snapshot_batches,
    without_rows,
)
from gossipswarm_agent.core.store.group import Group
from gossipswarm_agent.core.store.mutation import Plan
from gossipswarm_agent.core.store.reading import Contests, Reader
from gossipswarm_agent.core.store.resolution import Policies
from gossipswarm_agent.core.store.store import Store
from gossipswarm_agent.core.store.tombstones import Tombstones
from gossipswarm_agent.core.store.versions import VersionVector
from gossipswarm_agent.core.wire.batch import from_rows, leave_out
from gossipswarm_agent.core.wire.messages import (
    UNREADABLE,
    Delta,
    Identity,
    Seen,
    decode,
    encode,
)
from gossipswarm_agent.core.wire.rows import MASK, Batch, Ranges, RowId, bucket_of, id_of


class State:
    """Everything an agent knows of the swarm's data. Pure: no time but ``ctx.now``, no input or output."""

    def __init__(self, ctx: Context, origin: str) -> None:
        self._ctx = ctx
        self.origin = origin
        """Under which this agent writes, ``name/epoch``."""
        self.sequence = 0
        """The last one used by this agent."""
        self.incarnation = 0
        """Of this agent as a member; kept with the identity."""
        self.caught_up = False
        """This agent has had what its swarm had, in this life or in one whose whole journal it has."""
        self.clock = HybridClock()
        self.vector = VersionVector()
        """Everything seen: rows that were applied, and dots that were claimed without any."""
        self._store = Store()
        self._reader = Reader(self._store, Policies(ctx.settings))
        self._tombstones = Tombstones(self._store)
        self.feed = ChangeFeed(self._store)
        self._restored_sequence = 0

    # --- writing ----------------------------------------------------------------------------------

    def begin(self) -> Group:
        """A group of own writes that is to be planned, journalled, and then committed."""
        plan = Plan(self._store, self.reader.policies)
        sequence = max(self.sequence, self.vector.highest(self.origin))
        return Group(plan, self.origin, sequence, self.clock.last)

    def commit(self, group: Group, batch: Batch) -> Sequence[str]:
        """Apply own writes that are as durable as was asked; the leaves that changed."""
        self.clock.observe(group.clock.last)
        self.sequence = group.sequence
        self.vector.add_runs(batch.runs)
        changed, _ = self._insert(batch)
        return changed

    def begin_epoch(self) -> bytes:
        """Write under a new origin from now on, because dots of the old one are used up that nobody has; the journal
        record that says so.

        Others would wait for them for ever, and a restart may yet find them in the journal.
        """
        self.origin, self.sequence = f"{self._ctx.name}/{self._ctx.now.wall}", 0
        return self.identity_record()

    def _insert(self, batch: Batch) -> tuple[Sequence[str], list[Conflict]]:
        """Join rows in; what changed to the eye, and the conflicts that this made."""
        self._store.history.keep(self._ctx.settings)
        outcome = self._store.insert(batch)
        if not outcome.contended and not outcome.overlapped:
            return outcome.changed, []
        return settle(self._store, batch.rows, outcome, self.reader)

    # --- what comes from others -------------------------------------------------------------------

    def apply(self, batch: Batch) -> Applied:
        """Join a batch in: what of it is new is merged and counted as seen."""
        if known := self.vector.add_batch(batch):
            batch = leave_out(batch, known)
            if not batch.keys:
                return Applied()
        self.clock.observe(batch.newest)
        return Applied(batch, *self._insert(batch))

    def claim(self, ranges: Ranges) -> Ranges:
        """Count dots as seen of which no row is needed any more; the part that was new."""
        return self.vector.merge(ranges)

    def lacks(self, row: RowId) -> bool:
        """Whether a row that a peer holds is new here, or was lost by damage.

        What is superseded here is not lacking, nor is a tombstone that was collected, unless the leaf is in use again.
        """
        return not self.vector.covers(*row.dot) or self._store.lacks(row)

    def recover(self, batch: Batch, wanted: Collection[RowId]) -> Applied:
        """Join those rows of an applied batch in that are wanted and still lacking: their dots had been seen before."""
        lost = [row for row in batch.rows if id_of(row) in wanted and self._store.lacks(row)]
        if not lost:
            return Applied()
        self.feed.mended += 1
        found = from_rows(lost, batch.sender)
        return Applied(found, *self._insert(found))

    # --- conflicts --------------------------------------------------------------------------------

    def conflicts(self) -> tuple[list[Conflict], list[Conflict]]:
        """Conflicts that nobody has written over since, and all that are remembered, latest first."""
        return open_and_recorded(self._store, self.reader)

    # --- the past ---------------------------------------------------------------------------------

    def revisions(self, key: str, limit: int) -> list[Revision]:
        """The latest versions of a key and of all below it, the latest first."""
        return list(past.revisions(self._store, self.reader.policies, key, limit))

    def as_it_was(self, key: str, version: str) -> Reading | None:
        """What a key had with an earlier version, or (empty) before its latest write. See ``past.as_it_was``."""
        return past.as_it_was(self._store, self.reader.policies, key, version)

    # --- what goes to others ----------------------------------------------------------------------

    def rows_for(self, ranges: Ranges, limit_bytes: int) -> Iterator[Delta]:
        """What somebody lacks who has not seen these dots, in parts of about ``limit_bytes``.

        Dots that this agent has not seen itself are left out.
        """
        known = self.vector.known(ranges)
        rows = self._store.written(known, ever=True)
        claims = without_rows(known, rows)
        for batches, is_last in in_parts(rows, limit_bytes):
            if is_last:
                yield Delta(self._ctx.name, batches, claims, self.lost_among(claims))
            else:
                yield Delta(self._ctx.name, batches)

    @property
    def state_hash(self) -> int:
        """Order-independent hash of the current rows, 64 bits."""
        return self._store.hash & MASK

    def bucket_hashes(self) -> list[int]:
        """Hash of the current rows of each of 256 buckets, by key."""
        return self._store.bucket_hashes()

    def inventory(self, buckets: Collection[int]) -> list[RowId]:
        """The current rows of these buckets."""
        if not buckets:
            return []  # without a look at every leaf
        wanted = frozenset(buckets)
        return [id_of(row) for row in self._store.all_rows() if bucket_of(row.key) in wanted]

    def drop(self, rows: Iterable[RowId]) -> list[str]:
        """Take out rows that are gone elsewhere, by deletions that nobody remembers; the leaves that changed."""
        changed: dict[str, None] = {}
        for key, origin, sequence, _ in rows:
            self._store.remove(key, [(origin, sequence)])
            if not self._store.rows(key):
                self._store.history.forget({key})  # as the others have
            self._tombstones.note([(origin, sequence)])
            changed[key] = None
        self.feed.mended += bool(changed)
        return list(changed)

    # --- tombstones -------------------------------------------------------------------------------

    def collect(self, stable: dict[str, int]) -> int:
        """Remove tombstones that every agent has, unless a concurrent write still stands beside them.

        Returns:
            How many.
        """
        return self._tombstones.collect(stable)

    def deletions(self) -> dict[str, int]:
        """Origin to the last of its deletions that may be collected once everybody has them."""
        return self._tombstones.waiting()

    def lost_among(self, claims: Ranges) -> bool:
        """Whether one of these dots may be of a tombstone that was collected here."""
        return self._tombstones.among(claims)

    def collected_beyond(self, seen: dict[str, int]) -> bool:
        """Whether somebody who has seen this much may hold what a tombstone deleted that was collected here."""
        return self._tombstones.beyond(seen)

    # --- reading ----------------------------------------------------------------------------------

    @property
    def reader(self) -> Reader:
        """Reads under the settings in force."""
        if self._reader.policies.settings is not self._ctx.settings:
            self._reader = Reader(self._store, Policies(self._ctx.settings))
        return self._reader

    def read(self, key: str) -> Reading | None:
        """The visible value of a key, assembled; ``""`` is everything but the swarm's own part."""
        return self.reader.read(key)

    def keys(self, prefix: str = "", limit: int = 1000, after: str = "") -> list[str]:
        """Keys of visible leaves at and below a prefix that come after ``after``, in order, ``limit`` at most."""
        return list(islice(self.reader.leaves(prefix, after), limit))

    def change(self, key: str, contests: Contests | None = None) -> Change:
        """What a watcher is told of a leaf: its visible value as of now. See ``Reader.change``."""
        return self.reader.change(key, contests)

    @property
    def leaf_count(self) -> int:
        """Leaves that are not deleted."""
        store, winner = self._store, self.reader.policies.winner
        undecided = (rows for rows in store.siblings.values() if any(row.deleted for row in rows))
        alive = sum(not winner(rows).deleted for rows in undecided)
        return len(store.leaves) - store.tombstones + alive

    @property
    def tombstone_count(self) -> int:
        """Leaves with a deletion that is kept for those who do not know of it yet."""
        return self._store.tombstones

    # --- the journal ------------------------------------------------------------------------------

    def identity_record(self) -> bytes:
        """Journal record: who this agent is."""
        return encode(
            Identity(
                self._ctx.name,
                self.origin,
                self.sequence,
                self.incarnation,
                self.clock.last,
                self.caught_up,
            )
        )

    def snapshot(self) -> Iterator[bytes]:
        """Journal records that stand for everything so far.

        What they say is settled at once; they are encoded as they are taken.
        """
        seen = Seen(self._ctx.name, self.vector.ranges(), dict(self._tombstones.collected))
        return chain([self.identity_record()], snapshot_batches(self._store), [encode(seen)])

    def restore(self, record: bytes, *, trust_seen: bool = True) -> None:
        """Replay one journal record.

        ``trust_seen`` false: dots without rows are not believed to be seen, because parts of the journal are
        lost; what they stand for is fetched again.

        Raises:
            ValueError: it is no record.
        """
        try:
            message = decode(record)
        except UNREADABLE as error:
            raise ValueError(f"an unreadable journal record: {error}") from error
        match message:
            case Batch():
                # Joined whether seen or not: rows of one write may lie in several records.
                self.vector.add_runs(message.runs)
                self.clock.observe(message.newest)
                self._insert(message)
            case Seen():
                self._tombstones.note(message.collected.items())
                if trust_seen:
                    self.claim(message.ranges)
            case Identity():
                self.origin = message.origin
                self.sequence = message.sequence
                self.incarnation = message.incarnation
                self.caught_up = message.caught_up and trust_seen
                self.clock.observe(message.clock)
            case _:
                raise ValueError(f"a journal holds no {type(message).__name__}")

    def restored(self) -> None:
        """The journal is replayed: what this agent writes from now on is new."""
        self.sequence = max(self.sequence, self.vector.highest(self.origin))
        self._restored_sequence = self.sequence

    def close_own_gaps(self) -> None:
        """Give up own writes that a damaged journal has lost and no peer has brought back, or everybody would wait for them for ever.

        A comparison still finds those that somebody out of reach holds.
        """
        self.vector.add(self.origin, 1, self.sequence)

    def renumber(self, new_origin: str, first: int | None = None) -> Batch | None:
        """Write under a new origin from now on, because the old one's dots from ``first`` on were used before.

        So it is when a disk was restored from an older copy: peers know other writes under these dots. Own
        rows from ``first`` on (default: those written since ``restored``) are issued again under the new
        origin, and the old one's are fetched from the peers. The journal has the wrong dots still.

        Returns:
            The rows that were issued again.
        """
        old = self.origin
        start = self._restored_sequence + 1 if first is None else first
        highest = max(self.sequence, self.vector.highest(old))
        dots = {old: [(start, highest)]} if highest >= start else {}
        reused = self._store.written(dots)
        self.feed.mended += 1
        self.vector.truncate(old, start - 1)
        self._tombstones.forget_above(old, start - 1)
        self.origin, self.sequence, self._restored_sequence = new_origin, 0, 0
        for row in self._store.written(dots, ever=True):
            self._store.remove(row.key, (row.dot,))
        issued = issue_again(reused, new_origin, start)
        if not issued:
            return None
        self.sequence = issued[-1].sequence
        batch = from_rows(issued, self._ctx.name)
        self._insert(batch)
        self.vector.add(new_origin, 1, self.sequence)
        return batch
