"""Conditions: complete from the start, explained, and an event for every change that matters."""

from __future__ import annotations

from datetime import UTC, datetime

import msgspec
import pytest

from gossipswarm_operator import conditions, model, planner, status
from gossipswarm_operator.apply import Result
from gossipswarm_operator.builders import Common
from gossipswarm_operator.conditions import Condition, Transition, false, find, true
from support.operator.world import IMAGE, START, World, swarm_source


@pytest.mark.parametrize(
    ("before", "now", "tone"),
    [
        ("Unknown", ("Ready", "True", "AgentsReady"), "Normal"),
        ("Unknown", ("Ready", "False", "AgentsNotReady"), "Normal"),
        ("True", ("Ready", "False", "AgentsNotReady"), "Warning"),
        ("False", ("Ready", "False", "ImagePullBackOff"), "Warning"),
        ("False", ("Ready", "False", "AgentsNotReady"), None),
        ("False", ("Progressing", "False", "NameTaken"), "Warning"),
        ("True", ("Progressing", "False", "UpToDate"), "Normal"),
        ("False", ("Progressing", "True", "Updating"), "Normal"),
        ("True", ("Progressing", "True", "Draining"), None),
        ("False", ("Partitioned", "True", "RegionsCutOff"), "Warning"),
        ("True", ("Partitioned", "False", "Whole"), "Normal"),
        ("True", ("Converged", "Unknown", "NotSeenYet"), None),
    ],
)
def test_events_report_conditions_that_change(before, now, tone):
    assert status.tone(Transition(before, Condition(*now))) == tone


def ready(world: World, **observed: object) -> tuple[str, str]:
    """Reason and message of Ready, with this much else observed."""
    seen = msgspec.structs.replace(world.observe(), **observed)
    swarm = model.parse(world.source)
    made = planner.plan(swarm, seen, world.fresh(), Common(IMAGE), START)
    found = find(status.status(swarm, seen, made, Result(), START), "Ready")
    assert found is not None
    return found["reason"], found["message"]


def test_ready_condition_explains_the_cause(world):
    pods = tuple(
        msgspec.structs.replace(pod, ready=False, trouble="ErrImagePull: no such image")
        for pod in world.observe().pods
    )
    assert ready(world)[0] == "AgentsReady"
    reason, message = ready(world, pods=pods)
    assert reason == "ErrImagePull"
    assert "0 of 6 agents are ready; demo-us-east-0: ErrImagePull: no such image" in message
    lost = {"data-demo-us-east-0": 'class "fast" not found'}
    reason, message = ready(world, pods=pods, claim_failures=lost)
    assert reason == "VolumesMissing"
    assert 'volume claim data-demo-us-east-0: class "fast" not found' in message
    refused = {"demo-us-east": "exceeded quota"}
    reason, message = ready(world, pods=(), creation_failures=refused)
    assert reason == "PodsRefused"
    assert "demo-us-east: exceeded quota" in message


def test_status_has_no_keys_without_a_secret():
    world = World(swarm_source())
    for _ in range(2):
        found = status.status(world.swarm, world.observe(), world.plan(), Result(), START)
        assert found["keyring"] is None
        in_sync = find(found, "KeyringInSync")
        assert in_sync is not None
        assert in_sync["reason"] == "NoKeys"


# --- merging with the conditions before ---------------------------------------------------------------

NOON = datetime(2026, 1, 1, 12, tzinfo=UTC)
LATER = datetime(2026, 1, 1, 13, tzinfo=UTC)
TYPES = ("Ready", "Converged")


def stored(*wanted, before=None, now=NOON):
    source = {"metadata": {"generation": 2}, "status": {"conditions": before}}
    return conditions.said(source, TYPES, wanted, now)["conditions"]


def test_all_types_are_present_from_the_start():
    assert [(c["type"], c["status"]) for c in stored()] == [
        ("Ready", "Unknown"),
        ("Converged", "Unknown"),
    ]


def test_transition_time_changes_only_with_the_status():
    before = stored(true("Ready", "A", "x"))
    same = stored(true("Ready", "B", "y"), before=before, now=LATER)
    assert same[0]["lastTransitionTime"] == "2026-01-01T12:00:00Z"
    other = stored(false("Ready", "B"), before=before, now=LATER)
    assert other[0]["lastTransitionTime"] == "2026-01-01T13:00:00Z"
    assert stored(true("Ready", "A", "x"), before=before, now=LATER) == before


def test_obsolete_types_are_dropped():
    before = [*stored(), {"type": "Gone", "status": "True", "reason": "A"}]
    assert [c["type"] for c in stored(before=before)] == list(TYPES)


def test_long_messages_are_truncated():
    assert len(stored(true("Ready", "A", "x" * 5000))[0]["message"]) == 1024


def test_transitions_are_changes_of_status_or_reason():
    before = stored(true("Ready", "A", "x"), true("Converged", "A"))
    after = stored(true("Ready", "A", "y"), false("Converged", "B"), before=before)
    (found,) = conditions.transitions(before, after)
    assert (found.before, found.now.type, found.now.status) == ("True", "Converged", "False")
    assert conditions.transitions(None, stored()) == [], "nothing is known yet"
    assert len(conditions.transitions(stored(), before)) == 2
