"""The simulated cluster that most tests of the planner start from."""

from __future__ import annotations

import pytest

from support.operator.world import World, ready_world


@pytest.fixture
def world() -> World:
    """A settled swarm with three agents each in us-east and eu-west."""
    return ready_world()
