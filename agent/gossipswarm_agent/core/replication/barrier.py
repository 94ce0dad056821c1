"""What every receipt means: this agent has it on disk.

That holds for the receipt of a traced write (receipts.py) as for that of a version vector (holders.py), which lets an agent leave and
deletions be collected. Rows are journalled before anybody confirms them, so a receipt only has to wait for the next sync.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, TypeAlias

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Append
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.core.wire.messages import HoldReply, Receipt

UNSYNCED_LIMIT: Final = 1024
"""Syncs that receipts wait for. Further ones are dropped and counted, and asked for again."""

_Outbox: TypeAlias = Sequence[tuple[Address, Receipt | HoldReply]]


class Barrier:
    """Keeps receipts back until the disk has what they are about."""

    def __init__(self, ctx: Context, state: State) -> None:
        self._ctx = ctx
        self._state = state
        self._unsynced: dict[int, _Outbox] = {}
        self._token = 0
        """Of the last sync: below zero, where no token of a commit is."""

    def send(self, receipts: _Outbox) -> None:
        """Send each to its address once all that was journalled so far is synced; with ``durability: memory`` at once."""
        if self._ctx.settings.durability == "memory":
            self._release(receipts)
        elif len(self._unsynced) >= UNSYNCED_LIMIT:
            self._ctx.count("receipts_overflow")
        else:
            self._token -= 1
            self._unsynced[self._token] = receipts
            self._ctx.effects.append(Append(self._state.identity_record(), self._token, whole=True))

    def durable(self, token: int) -> None:
        """The disk has everything up to this token."""
        self._release(self._unsynced.pop(token, ()))

    def failed(self, token: int) -> None:
        """The disk refused it, or something before: nothing is confirmed."""
        self._unsynced.pop(token, None)

    def _release(self, receipts: _Outbox) -> None:
        for address, receipt in receipts:
            self._ctx.send((address,), receipt)
