"""A watch goes on when its agent does not, and tells what changed in between and no more."""

from __future__ import annotations

import json
from typing import Any

import pytest

from gossipswarm_client import Unauthorised, Unreachable
from gossipswarm_client.following import Following
from support.agent.served import served


async def test_another_agent_is_watched_when_one_is_gone(connect):
    agents: list[str] = []
    async with served("us-east", "us-west") as [east, west], connect(east) as client:
        await client.set(
            "app", {"changed": 1, "deleted": 1, "same": 1}, wait=True, threshold=1.0, timeout=60
        )
        changes = client.watch("app", initial=True, on_resync=agents.append)
        first = [await anext(changes) for _ in range(3)]
        assert {(change.key, change.value, change.initial) for change in first} == {
            ("app.changed", 1, True),
            ("app.deleted", 1, True),
            ("app.same", 1, True),
        }

        # The east no longer hears what happens in the west, and then it ends.
        await client.set_drop_list(["us-west"], ["us-west"])
        await west.ask("PATCH", "/v1/state/app", {"changed": 2, "deleted": None, "new": 1})
        await east.server.close()

        found = [await anext(changes) for _ in range(3)]
        assert {(change.key, change.value, change.deleted) for change in found} == {
            ("app.changed", 2, False),
            ("app.new", 1, False),
            ("app.deleted", None, True),
        }
        assert all(change.resync for change in found)
        assert agents == ["agent-1"]
        await west.ask("PUT", "/v1/state/app.same", 2)
        live = await anext(changes)
        assert (live.key, live.value, live.resync) == ("app.same", 2, False)
        await changes.aclose()


def told(following: Following, *events: tuple[str, str, Any]) -> list[Any]:
    """What the reader gets to know by events: name, id, and a key with its value (None: deleted)."""
    found: list[Any] = []
    for name, number, data in events:
        if name == "change":
            key, value = data
            data = {"key": key, "value": value, "deleted": value is None}
        text = f"id: s-{number}\nevent: {name}\ndata: {json.dumps(data)}\n\n"
        found += [(change.key, change.value) for change in following.read(text.encode())]
    return found


RESET = ("reset", "reset", {})


def test_an_interrupted_comparison_starts_over():
    following = Following(None, initial=False, on_resync=None)
    state = [("change", "reset", (key, 1)) for key in "abc"]
    assert told(following, RESET, *state, ("current", "7", {})) == []

    assert told(following, RESET, ("change", "reset", ("a", 2))) == [("a", 2)]
    again = [RESET, ("change", "reset", ("a", 2)), ("change", "reset", ("b", 1))]
    assert told(following, *again) == []
    assert told(following, ("current", "9", {})) == [("c", None)]


STATE = [RESET, ("change", "reset", ("a", 1)), ("change", "reset", ("b", 1)), ("current", "7", {})]


def resumed() -> Following:
    """A watch that goes on behind an earlier change."""
    following = Following("s-1", initial=False, on_resync=None)
    with pytest.raises(Unreachable):
        told(following, *STATE)
    assert following.parser.last_id == "s-1"
    return following


def test_resumed_watches_know_also_what_did_not_change():
    following = resumed()
    assert told(following, ("change", "2", ("a", 1))) == [("a", 1)]
    assert told(following, RESET, ("current", "1", {})) == [("a", None), ("b", None)]


def test_ids_that_are_too_old_bring_everything():
    assert told(resumed(), *STATE) == [("a", 1), ("b", 1)]


def test_changes_during_an_interrupted_first_state_are_told():
    following = Following(None, initial=False, on_resync=None)
    assert told(following, RESET, ("change", "reset", ("a", 1))) == []
    state = [RESET, ("change", "reset", ("a", 2)), ("change", "reset", ("b", 1))]
    assert told(following, *state, ("current", "9", {})) == [("a", 2)]


def test_only_the_agent_that_was_named_can_end_a_watch_by_a_refusal():
    following = Following(None, initial=False, on_resync=None)
    with pytest.raises(Unreachable):
        following.pause(Unreachable("nobody there"), peer=False)
    following.connected()
    refusal = Unauthorised(401, {})
    assert following.pause(refusal, peer=True) > 0
    with pytest.raises(Unauthorised):
        following.pause(refusal, peer=False)
