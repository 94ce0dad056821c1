"""Timers as data: the core has no clock, so it tells its driver when the earliest one is due, and is sent a ``Tick`` then."""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from operator import attrgetter
from typing import Final

_due_of: Final = attrgetter("due")


class Timer:
    """Runs its action once each time that it was set."""

    __slots__ = ("action", "due")

    def __init__(self, action: Callable[[], None], due: float) -> None:
        self.action = action
        self.due = due
        """Monotonic seconds; infinite = not set."""

    @property
    def is_set(self) -> bool:
        """Whether the action is still to come."""
        return self.due != inf

    def no_later_than(self, due: float) -> None:
        """Set it, unless it is set for an earlier time."""
        if due < self.due:
            self.due = due

    def cancel(self) -> None:
        """Do not run the action."""
        self.due = inf


class Timers:
    """All timers of one agent."""

    def __init__(self) -> None:
        self._timers: list[Timer] = []

    def add(self, action: Callable[[], None], due: float = inf) -> Timer:
        """A timer that lives as long as the agent."""
        self._timers.append(Timer(action, due))
        return self._timers[-1]

    @property
    def deadline(self) -> float:
        """When the earliest is due."""
        due: float = min(map(_due_of, self._timers))
        return due

    def run(self, now: float) -> None:
        """Run the actions that are due, in the order in which their timers were added."""
        for timer in self._timers:
            if timer.due <= now:
                timer.due = inf
                timer.action()
