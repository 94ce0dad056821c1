"""What happens when regions that were cut off from each other meet again.

Their relays exchange what was written meanwhile, at once; or, with ``healing_strategy: manual``, the regions
are kept apart until an operator releases them.
"""

from __future__ import annotations

from math import inf
from typing import Final

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.membership.membership import Membership
from gossipswarm_agent.core.regions.regions import Regions
from gossipswarm_agent.core.replication.receipts import Receipts
from gossipswarm_agent.core.replication.sync import Sync

AGAIN: Final = 0.15
"""Seconds after which relays exchange once more: until everybody at home knows that the link is up, some
hand nothing across."""


class Healing:
    """Regions that came back, and those that wait for an operator."""

    def __init__(
        self,
        ctx: Context,
        membership: Membership,
        regions: Regions,
        sync: Sync,
        receipts: Receipts,
    ) -> None:
        self._ctx = ctx
        self._membership = membership
        self._regions = regions
        self._sync = sync
        self._receipts = receipts
        self._again: dict[str, float] = {}
        self._timer = ctx.timers.add(self._exchange_again)

    @property
    def waiting(self) -> frozenset[str]:
        """Regions within reach that are kept apart until ``release``."""
        return frozenset(r for r in self._regions.closed if self._regions.reachable(r))

    def closed(self, name: str) -> bool:
        """Whether nothing is taken from this agent because its region is kept apart."""
        if not self._regions.closed:
            return False
        member = self._membership.members.get(name)
        return member is not None and member.region in self._regions.closed

    def watch(self) -> None:
        """Follow the links: who came back, and who is cut off now."""
        for region in self._regions.take_reconnected():
            self._heal(region)
        if self._ctx.settings.healing_strategy != "manual":
            if self._regions.closed:
                self.release()
            return
        cut_off = [
            region
            for group in self._regions.groups()
            if self._ctx.region not in group
            for region in group
        ]
        self._regions.closed = self._regions.closed.union(cut_off)

    def release(self) -> list[str]:
        """Let the regions merge that are within reach and were kept apart; their names."""
        released = sorted(self.waiting)
        self._regions.closed = self._regions.closed.difference(released)
        for region in released:
            self._heal(region)
        return released

    def _exchange_again(self) -> None:
        now = self._ctx.now.mono
        for region in [region for region, due in self._again.items() if due <= now]:
            del self._again[region]
            self._exchange(region)
        self._timer.set(min(self._again.values(), default=inf))

    def _heal(self, region: str) -> None:
        if region in self._regions.closed:
            return
        self._receipts.ask_again()
        if self._regions.is_relay:
            self._exchange(region)
            self._again[region] = self._ctx.now.mono + AGAIN
            self._timer.set(min(self._again.values()))

    def _exchange(self, region: str) -> None:
        for relay in self._regions.relays(region):
            self._sync.exchange(relay.address)
