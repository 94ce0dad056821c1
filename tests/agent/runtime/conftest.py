"""Transports and timeouts of agents, for every test in this folder."""

from __future__ import annotations

from collections.abc import AsyncIterator

import pytest

from gossipswarm_agent.runtime import departure, lookups, stream_server, streams
from support.agent.loopback import Peer, peers


@pytest.fixture(autouse=True)
def patience(monkeypatch: pytest.MonkeyPatch) -> None:
    """None of them expires because the machine is busy; a test that needs one sets it."""
    monkeypatch.setattr(departure, "LEAVE_SECONDS", 60.0)
    monkeypatch.setattr(lookups, "LOOKUP_SECONDS", 60.0)
    monkeypatch.setattr(stream_server, "HELLO_SECONDS", 60.0)
    monkeypatch.setattr(streams, "CONNECT_SECONDS", 60.0)


@pytest.fixture
async def one() -> AsyncIterator[Peer]:
    """A transport without an agent."""
    async with peers(1) as [found]:
        yield found


@pytest.fixture
async def other() -> AsyncIterator[Peer]:
    """A second transport of the same swarm."""
    async with peers(1) as [found]:
        yield found
