"""An agent that writes parts of the state to files, and what tests look at: its files, what it knows of them, and metrics."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

from gossipswarm_agent.project.following import Follower
from gossipswarm_agent.project.projections import parse_projections
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.metrics import Metrics
from support.agent.agents import config_of, running


def projected(path: Path, prefix: str = "app", **more: Any) -> dict[str, Any]:
    return {"prefix": prefix, "path": str(path), **more}


@asynccontextmanager
async def projecting(*entries: dict[str, Any], **others: Any) -> AsyncIterator[Agent]:
    options = {"declared": {"one": "us-east"}, **others}
    async with running(config_of("one", project=parse_projections(entries), **options)) as agent:
        yield agent


def document(path: Path) -> Any:
    return json.loads(path.read_text())


def shows(path: Path, value: Any) -> bool:
    return path.exists() and document(path) == value


def follower_of(agent: Agent) -> Follower:
    (follower,) = agent.projector.followers
    return follower


def metric(agent: Agent, name: str, **labels: str) -> float | None:
    """A sample of the first projection."""
    wanted = {"path": agent.config.project[0].path, **labels}
    samples = [sample for family in Metrics(agent).collect() for sample in family.samples]
    for sample in samples:
        if (sample.name, sample.labels) == (f"gossipswarm_projection_{name}", wanted):
            return float(sample.value)
    return None
