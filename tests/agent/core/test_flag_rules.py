"""The rules of feature flags: how many steps one takes is known before it runs."""

from __future__ import annotations

import sys
from contextlib import suppress
from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st
from openfeature.contrib.tools.flagd.core.targeting.targeting import OPERATORS

from gossipswarm_agent.core.store import flags

ITEMS = 5
VARIABLES = st.sampled_from(["", "many", "nested", "name", "0"]).map(lambda name: {"var": name})
CONTEXT = {"many": [1, "a", None, [], 2], "nested": [["a", "b"], [1], [[2]] * ITEMS], "name": "a"}


def operations(arguments: st.SearchStrategy[Any]) -> st.SearchStrategy[Any]:
    some = st.lists(arguments, min_size=1, max_size=3)
    iterating = st.dictionaries(st.sampled_from(flags._EACH), some, min_size=1, max_size=1)
    others = st.dictionaries(
        st.sampled_from(sorted(flags._OPERATORS)), some, min_size=1, max_size=1
    )
    return some | iterating | others


# The only text is one that sem_ver takes as its comparison: rules with another are refused.
RULES = st.recursive(VARIABLES | st.sampled_from([True, 1, "="]), operations, max_leaves=12)


@given(rule=RULES)
def test_an_evaluation_takes_no_more_steps_than_were_counted(rule: Any) -> None:
    evaluator: Any = sys.modules["json_logic.apply"]
    apply, taken = evaluator.apply, 0

    def counted(*arguments: Any) -> Any:
        nonlocal taken
        taken += 1
        return apply(*arguments)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(flags, "MAX_ITEMS", ITEMS)
        patch.setattr(evaluator, "apply", counted)
        with suppress(Exception):  # most rules make no sense
            counted(rule, CONTEXT, OPERATORS)
        assert taken <= flags._steps(rule)
