"""What a token may do to a key: whole segments, nothing beside them, and no way around by what a write replaces."""

from __future__ import annotations

from contextlib import suppress
from typing import get_args

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.settings import Resolution
from gossipswarm_agent.core.store.owned_sets import OWNERS
from gossipswarm_agent.core.store.schemas import leaf_of as schema_of
from gossipswarm_agent.core.store.tokens import (
    TOKENS,
    Rights,
    Token,
    find,
    leaf_of,
    prefixes,
    reaches,
)
from support.core.replicas import START_MS, mutate, mutations, new_state, read_leaves, settle

names = st.text(st.sampled_from("ab.\\/$"), min_size=1, max_size=3)
keys = st.lists(names, min_size=1, max_size=4).filter(lambda key: key[0][0] != "$")


@given(keys, keys)
def test_a_prefix_reaches_whole_segments(prefix, key):
    granted, wanted = paths.join(prefix), paths.join(key)
    expected = key[: len(prefix)] == prefix
    assert reaches((granted,), wanted) is expected
    assert reaches((granted,), f"{OWNERS}.{wanted}") is expected
    assert reaches((granted,), schema_of(wanted)) is expected
    assert reaches(("",), wanted)


@pytest.mark.parametrize("key", [TOKENS, f"{TOKENS}.web", f"{TOKENS}.web.read"])
def test_nothing_reaches_tokens(key):
    assert not reaches(("", "a", TOKENS, key), key)
    assert not Rights(read=("",), write=("",), admin=True).may_read(key)


@given(st.lists(keys.map(paths.join), max_size=5), keys.map(paths.join))
def test_what_lies_below_another_prefix_is_left_out(given_prefixes, key):
    kept = prefixes(given_prefixes)
    assert reaches(kept, key) is reaches(given_prefixes, key)
    assert not any(reaches({*kept} - {each}, each) for each in kept)


def test_reserved_keys_are_no_prefixes():
    for prefix in ("$token", "\\$token", "$owner.app", "a..b"):
        with pytest.raises(WriteRefused):
            prefixes([prefix])


@given(st.lists(mutations, max_size=6), st.lists(mutations, min_size=1, max_size=4), st.data())
def test_a_write_changes_nothing_beyond_its_rights(before, tried, data):
    state = new_state()
    for mutation in before:
        mutate_if_valid(state, mutation)
    within = tuple(
        data.draw(st.sets(st.sampled_from(["a", "a.b", "a.d", "e", r"f\.g"]), max_size=2))
    )
    for mutation in tried:
        elsewhere = beyond(state, within)
        mutate_if_valid(state, mutation, within)
        assert beyond(state, within) == elsewhere


def mutate_if_valid(state, mutation, within=None):
    with suppress(WriteRefused, AssertionError):  # refused, or nothing to do
        mutate(state, mutation, within=within)


def beyond(state, within):
    """Every leaf that these prefixes do not reach."""
    return [
        (key, reading.value, reading.version)
        for key, reading in read_leaves(state, "")
        if not reaches(within, key)
    ]


@pytest.mark.parametrize("policy", get_args(Resolution))
def test_a_revocation_beats_what_was_written_elsewhere_meanwhile(policy):
    one, other = states = [new_state(name, conflict_resolution=policy) for name in ("one", "other")]
    stored = {"hashed": "a", "issued_ms": START_MS}
    mutate(one, Mutation("leaf", leaf_of("web"), stored), system=True)
    settle(states, START_MS)
    assert all(
        find(state.reader, "web") == Token(hashed="a", issued_ms=START_MS) for state in states
    )

    mutate(one, Mutation("delete", leaf_of("web")), system=True)
    mutate(other, Mutation("leaf", leaf_of("web"), {**stored, "hashed": "b"}), system=True)
    settle(states, START_MS + 1000)
    assert [find(state.reader, "web") for state in states] == [None, None]
