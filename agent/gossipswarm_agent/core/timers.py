"""Timers as data: the core has no clock, so it tells its driver when the earliest one is due, and is sent a ``Tick`` then."""

from __future__ import annotations

from collections.abc import Callable
from math import inf


class Timer:
    """Runs its action once each time that it was set. Made by ``Timers.add``."""

    __slots__ = ("_dues", "_index")

    def __init__(self, dues: list[float], index: int) -> None:
        self._dues = dues
        self._index = index

    @property
    def is_set(self) -> bool:
        """Whether the action is still to come."""
        return self._dues[self._index] != inf

    def set(self, due: float) -> None:
        """Run the action at this time, in monotonic seconds, and at no other; infinite = never."""
        self._dues[self._index] = due

    def no_later_than(self, due: float) -> None:
        """Set it, unless it is set for an earlier time."""
        if due < self._dues[self._index]:
            self._dues[self._index] = due

    def cancel(self) -> None:
        """Do not run the action."""
        self.set(inf)


class Timers:
    """All timers of one agent."""

    def __init__(self) -> None:
        self._actions: list[Callable[[], None]] = []
        self._dues: list[float] = []
        """Side by side, because the earliest is looked for after every event."""

    def add(self, action: Callable[[], None], due: float = inf) -> Timer:
        """A timer that lives as long as the agent."""
        self._actions.append(action)
        self._dues.append(due)
        return Timer(self._dues, len(self._dues) - 1)

    @property
    def deadline(self) -> float:
        """When the earliest is due."""
        return min(self._dues)

    def run(self, now: float) -> None:
        """Run the actions that are due, in the order in which their timers were added."""
        for index, due in enumerate(self._dues):
            if due <= now:
                self._dues[index] = inf
                self._actions[index]()
