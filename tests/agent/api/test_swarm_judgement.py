"""Who has all that the others have, judged by one look at what members say."""

from __future__ import annotations

from typing import Any

import msgspec
import pytest

from gossipswarm_agent.api.examples import example
from gossipswarm_agent.api.swarm import SILENT_SECONDS, SPREADING_MS, Judge
from gossipswarm_agent.api.types import MemberInfo
from gossipswarm_agent.runtime.inquiry import Answers, Heard
from gossipswarm_agent.runtime.reaching import Figures

NOW, WALL = 100.0, 1_700_000_000_000
MEMBER = msgspec.convert(example(MemberInfo), MemberInfo)
FIGURES = Figures("1.0", 0, True, None, 7, WALL - 10 * SPREADING_MS, 3, 1, False)


def reasons(*changes: dict[str, Any], late: tuple[str, ...] = ()) -> list[str | None]:
    """Why each of three members has not all, where these figures of theirs are others."""
    heard = {}
    for number in range(3):
        changed = dict(changes[number]) if number < len(changes) else {}
        at = changed.pop("at", NOW)
        heard[f"agent-{number}"] = Heard(msgspec.structs.replace(FIGURES, **changed), at)
    judge = Judge(Answers(heard, late), NOW, WALL)
    return [
        judge.why_not(msgspec.structs.replace(MEMBER, name=name), each)
        for name, each in heard.items()
    ]


def test_a_different_state_counts_once_nobody_writes():
    [why, *others] = reasons({"state_hash": 8})
    assert why == "it holds another state than most, although nobody writes"
    assert others == [None, None]


def test_under_writes_members_may_differ_by_what_is_on_its_way():
    recent = {"newest_ms": WALL - 100}
    assert reasons({**recent, "state_hash": 8}, recent, {**recent, "state_hash": 9}) == [None] * 3


def test_who_does_not_get_what_others_had_is_left_behind():
    recent = {"newest_ms": WALL - 100}
    why, *others = reasons({"state_hash": 8}, recent, recent, late=("agent-0",))
    assert why == "it lacks writes that others have"
    assert others == [None, None]


@pytest.mark.parametrize(
    ("changed", "why"),
    [
        ({"behind": "it has just started"}, "it has just started"),
        ({}, None),
        ({"members": 2}, "it knows 2 of 3 members"),
        ({"at": NOW - SILENT_SECONDS}, "it does not answer"),
    ],
)
def test_members_say_what_is_missing(changed, why):
    assert reasons(changed) == [why, None, None]
