"""Local writes, by group commit: while the disk takes one group, the next one gathers.

What waits is planned together, journalled as one record and synced; only then it is applied, spread and acknowledged.
Nobody ever reads or is sent what a crash can take back. DeWitt et al., "Implementation Techniques for Main Memory
Database Systems" (1984).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Sequence
from typing import Final

import msgspec

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Append, Reply
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import JournalFailed, LocalWrite
from gossipswarm_agent.core.replication.receipts import Receipts
from gossipswarm_agent.core.results import WriteResult
from gossipswarm_agent.core.store.group import Full, Group
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.batch import split
from gossipswarm_agent.core.wire.frames import Frame
from gossipswarm_agent.core.wire.messages import decode, encode
from gossipswarm_agent.core.wire.rows import Batch

WAITING_LIMIT: Final = 10_000
"""Writes that wait for the disk; beyond that callers get 429."""


GROUP_BYTES: Final = 64 << 10
"""From which on a group gathers no more, about."""


class _Commit(msgspec.Struct):
    """A group between its append and its fsync."""

    token: int
    group: Group
    batch: Batch
    frame: Frame
    writes: list[tuple[LocalWrite, list[WriteResult]]]


class LocalWrites:
    """What callers of this agent write."""

    def __init__(
        self,
        ctx: Context,
        state: State,
        receipts: Receipts,
        datagram_limit: int,
        spread: Callable[[Batch, Frame], None],
        changed: Callable[[Sequence[str]], None],
    ) -> None:
        self._ctx = ctx
        self._state = state
        self._receipts = receipts
        self._datagram_limit = datagram_limit
        self._spread = spread
        self._changed = changed
        self._waiting: deque[LocalWrite] = deque()
        self._commit: _Commit | None = None
        self._commits = 0

    def write(self, event: LocalWrite, refusal: WriteRefused | None) -> None:
        """Take a write; refused with ``refusal`` if there is one."""
        if refusal is None and len(self._waiting) >= WAITING_LIMIT:
            refusal = WriteRefused(429, "too-many-writes", "too many writes wait for the disk", 0.1)
        if refusal is not None:
            self._ctx.effects.append(Reply(event.token, error=refusal))
            return
        self._waiting.append(event)
        self._go_on()

    def durable(self, token: int) -> None:
        """The disk has it."""
        commit = self._commit
        if commit is not None and commit.token == token:
            self._commit = None
            self._complete(commit)
            self._go_on()

    def failed(self, event: JournalFailed) -> None:
        """The disk refused it: nobody has seen it, and its dots are not used again."""
        commit = self._commit
        if commit is not None and commit.token == event.token:
            self._commit = None
            self._ctx.effects.append(Append(self._state.begin_epoch()))
            self._ctx.effects += [
                Reply(write.token, error=event.error) for write, _ in commit.writes
            ]
            self._go_on()

    def plan_again(self) -> None:
        """The origin has changed: the dots of the group that waits for the disk stand for other writes."""
        commit, self._commit = self._commit, None
        if commit is not None:
            self._waiting.extendleft(write for write, _ in reversed(commit.writes))
            self._go_on()

    def journalled(self) -> list[bytes]:
        """Records of what is in the journal and not in the state: a snapshot needs them, too."""
        return [] if self._commit is None else [self._commit.frame.body]

    def _go_on(self) -> None:
        """Hand the disk the next group, if it has none."""
        while self._waiting and self._commit is None:
            group, writes = self._gather()
            if group.is_empty:
                self._ctx.effects += [Reply(write.token, results) for write, results in writes]
                continue
            batch = group.batch(self._ctx.name)
            frame = Frame(encode(batch))
            frame.message = batch
            self._commits += 1
            commit = _Commit(self._commits, group, batch, frame, writes)
            if self._ctx.settings.durability == "memory":
                self._ctx.effects.append(Append(frame.body))
                self._complete(commit)
            else:
                self._commit = commit
                self._ctx.effects.append(Append(frame.body, commit.token))

    def _gather(self) -> tuple[Group, list[tuple[LocalWrite, list[WriteResult]]]]:
        group = self._state.begin()
        writes = []
        while self._waiting and group.size < GROUP_BYTES:
            write = self._waiting.popleft()
            try:
                results = group.add(
                    write.mutations,
                    self._ctx.settings,
                    self._ctx.now,
                    system=write.system,
                    traced=write.traced,
                    within=write.within,
                )
            except Full:
                self._waiting.appendleft(write)
                break
            except WriteRefused as refused:
                self._ctx.effects.append(Reply(write.token, error=refused))
            else:
                writes.append((write, results))
        return group, writes

    def _complete(self, commit: _Commit) -> None:
        batch = commit.batch
        self._changed(self._state.commit(commit.group, batch))
        if batch.traced:
            keys = {result.dot: result.key for _, results in commit.writes for result in results}
            for origin, sequence in batch.traced:
                self._receipts.start(origin, sequence, keys[f"{origin}:{sequence}"])
        if len(commit.frame.body) <= self._datagram_limit or batch.writes == 1:
            self._spread(batch, commit.frame)
        else:
            for body in split(batch, self._datagram_limit):
                part = decode(body)
                assert isinstance(part, Batch)
                self._spread(part, Frame(body))
        self._ctx.count("writes", batch.writes)
        self._ctx.effects += [Reply(write.token, results) for write, results in commit.writes]
