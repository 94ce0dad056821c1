"""How long things took at one agent, counted as they happen."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from prometheus_client.core import Metric

from gossipswarm_agent.core.effects import Notify
from gossipswarm_agent.runtime.families import SPREAD_SECONDS, SYNC_SECONDS, Histogram, histogram

_THRESHOLDS_LIMIT: Final = 16
"""The threshold is a setting: it must not make labels without end."""


class Durations:
    """Histograms, in seconds."""

    def __init__(self) -> None:
        self.convergence: dict[str, Histogram] = {}
        """By threshold: seconds until that share of the agents held a traced write."""
        self.detection = Histogram(SPREAD_SECONDS)
        self.healing = Histogram(SPREAD_SECONDS)
        self.fsync = Histogram(SYNC_SECONDS)

    def observe_convergence(self, threshold: float, seconds: float) -> None:
        """A traced write reached this share of the agents."""
        name = f"{threshold:g}"
        if name in self.convergence or len(self.convergence) < _THRESHOLDS_LIMIT:
            self.convergence.setdefault(name, Histogram(SPREAD_SECONDS)).observe(seconds)

    def observe_notice(self, notice: Notify) -> None:
        """Something notable happened."""
        if notice.event == "region-cut":
            self.detection.observe(notice.detail["detection_ms"] / 1000)

    def collect(self) -> Iterator[Metric]:
        """All of them, as of now."""
        yield histogram(
            "convergence_seconds",
            "Time until this share of the agents held a traced write of this agent.",
            self.convergence,
            "threshold",
        )
        yield histogram(
            "cut_detection_seconds",
            "Silence until a cut between regions was declared.",
            self.detection,
        )
        yield histogram(
            "heal_seconds", "Time until regions that met again held the same.", self.healing
        )
        yield histogram("journal_fsync_seconds", "Duration of the journal's syncs.", self.fsync)
