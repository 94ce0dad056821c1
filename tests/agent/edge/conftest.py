"""An agent, its edge and their timeouts, for every test in this folder."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest

from gossipswarm_agent.edge import finding, hub, upstream, writes
from support.agent.edges import ServedEdge, edge_of
from support.agent.served import Served, one_agent


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """None of them expires because the machine is busy; a test that needs one sets it."""
    monkeypatch.setattr(finding, "OPEN_SECONDS", 60.0)
    monkeypatch.setattr(finding, "STAGGER_SECONDS", 60.0)
    monkeypatch.setattr(upstream, "LOST_TICKS", 36_000)
    monkeypatch.setattr(hub, "SILENT_SECONDS", 3600.0)
    monkeypatch.setattr(writes, "OWN_SECONDS", 60.0)


@pytest.fixture
async def agent() -> AsyncIterator[Served]:
    """One that is alone."""
    async with one_agent() as found:
        yield found


@pytest.fixture
async def edge(agent: Served) -> AsyncIterator[ServedEdge]:
    """An edge that is level with that agent."""
    async with edge_of(agent) as found:
        yield found
