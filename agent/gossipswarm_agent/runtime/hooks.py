"""Hooks: what an operator wants done when something happens. They never hold up gossip.

Events that belong together run in order, one after the other (healing never overtakes the partition it
ends); other events run beside them. What cannot wait any more is dropped and counted.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections import Counter, deque
from typing import Any, Final, Literal

from gossipswarm_agent.api.types import HookOutcome
from gossipswarm_agent.core.effects import Notify
from gossipswarm_agent.runtime.config import Config
from gossipswarm_agent.runtime.driver import Driver
from gossipswarm_agent.runtime.hook_actions import ActionFailed, Occasion, perform
from gossipswarm_agent.runtime.hooks_file import Action, Hooks, describe
from gossipswarm_agent.runtime.tasks import end
from gossipswarm_agent.runtime.times import now_ms, timestamp

WAITING_LIMIT: Final = 64
"""Occasions that may wait in one lane; one more is dropped."""
OUTCOMES_KEPT: Final = 64

_log = logging.getLogger(__name__)


class HookRunner:
    """The hooks of one agent, and a task a lane that has something to do."""

    def __init__(self, config: Config, driver: Driver) -> None:
        self.hooks: Hooks = {}
        """Actions that follow events from now on."""
        self.outcomes: deque[HookOutcome] = deque(maxlen=OUTCOMES_KEPT)
        """How the last actions ended, oldest first."""
        self.runs: Counter[tuple[str, str]] = Counter()
        """Actions by event and outcome."""
        self._config = config
        self._driver = driver
        self._waiting: dict[str, deque[Occasion]] = {}
        self._lanes: dict[str, asyncio.Task[None]] = {}

    async def run(self, event: str, detail: dict[str, Any]) -> list[HookOutcome]:
        """Carry out the actions of an event now, and say how each ended."""
        occasion = self._occasion(event, detail)
        return [await self._perform(action, occasion) for action in self.hooks.get(event, ())]

    def hear(self, notice: Notify) -> None:
        """Something notable happened: what is to follow begins."""
        if notice.event not in self.hooks:
            return
        lane = notice.event.partition("-")[0]
        waiting = self._waiting.setdefault(lane, deque())
        if len(waiting) >= WAITING_LIMIT:
            self.runs[notice.event, "overflow"] += 1
            return
        waiting.append(self._occasion(notice.event, notice.detail))
        if lane not in self._lanes:
            self._lanes[lane] = asyncio.create_task(self._work(lane), name=f"hooks {lane}")

    def _occasion(self, event: str, detail: dict[str, Any]) -> Occasion:
        config = self._config
        at = timestamp(now_ms())
        return Occasion(event, config.name, config.region, config.swarm, at, detail)

    async def _work(self, lane: str) -> None:
        waiting = self._waiting[lane]
        try:
            while waiting:
                occasion = waiting.popleft()
                for action in self.hooks.get(occasion.event, ()):
                    await self._perform(action, occasion)
        finally:
            del self._lanes[lane]

    async def _perform(self, action: Action, occasion: Occasion) -> HookOutcome:
        began = time.monotonic()
        status: Literal["done", "failed"]
        try:
            status, message = "done", await perform(self._driver, action, occasion)
        except ActionFailed as failed:
            status, message = "failed", str(failed)
        except Exception as error:  # noqa: BLE001 - a defect in an action must not end its lane
            _log.exception("a hook's action met a bug", extra={"event": occasion.event})
            status, message = "failed", f"internal error: {error!r}"
        outcome = HookOutcome(
            event=occasion.event,
            action=describe(action),
            status=status,
            message=message,
            duration_ms=round((time.monotonic() - began) * 1000, 3),
            at=occasion.at,
        )
        self.outcomes.append(outcome)
        self.runs[occasion.event, status] += 1
        _log.log(
            logging.INFO if status == "done" else logging.WARNING,
            "hook %s",
            status,
            extra={
                "agent": self._config.name,
                "event": outcome.event,
                "action": outcome.action,
                "output": message,
            },
        )
        return outcome

    async def close(self) -> None:
        """Start nothing any more, and end what runs."""
        self.hooks = {}
        await end(self._lanes.values())
