"""Partition requests, and what the agents of each region drop to enforce them."""

from __future__ import annotations

import itertools
from types import SimpleNamespace

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipctl.local import cuts, partitions
from gossipctl.local.cuts import Cut, components, drops_of
from gossipctl.local.errors import LocalError

REGIONS = ("us-east", "us-west", "eu-central")


def make(kind, *groups, until=None):
    return Cut("partition-1", kind, tuple(tuple(group.split(",")) for group in groups), 0, until)


@pytest.mark.parametrize(
    ("cut", "sides"),
    [
        (
            make("groups", "us-east", "us-west,eu-central"),
            [["us-east"], ["us-west", "eu-central"]],
        ),
        (make("groups", "us-east", "us-west"), [["us-east"], ["us-west"], ["eu-central"]]),
        (make("groups", "us-east"), [["us-east"], ["us-west", "eu-central"]]),
    ],
)
def test_groups_drop_each_other(cut, sides):
    """Regions that no group names, also those added later, are one more side."""
    drops = drops_of([cut], REGIONS)
    for side in sides:
        others = sorted(set(REGIONS) - set(side))
        for region in side:
            assert [*drops[region].inbound] == [*drops[region].outbound] == others
    assert sorted(components([cut], REGIONS)) == sorted(sorted(side) for side in sides)


def test_regions_outside_a_pair_stay_connected_to_both():
    pair = make("pair", "us-east", "us-west")
    drops = drops_of([pair], REGIONS)
    assert drops["us-east"].outbound == ("us-west",)
    assert drops["eu-central"].inbound == drops["eu-central"].outbound == ()
    assert components([pair], REGIONS) == [["eu-central", "us-east", "us-west"]]


def test_a_one_way_cut_drops_one_direction():
    drops = drops_of([make("one-way", "us-east", "us-west")], REGIONS)
    assert (drops["us-east"].outbound, drops["us-east"].inbound) == (("us-west",), ())
    assert (drops["us-west"].outbound, drops["us-west"].inbound) == ((), ("us-east",))


def test_agents_end_a_cut_themselves_unless_several_overlap():
    first = make("pair", "us-east", "us-west", until=1000)
    second = make("pair", "us-east", "eu-central", until=2000)
    drops = drops_of([first, second], REGIONS)
    assert [drops[region].until_ms for region in REGIONS] == [None, 1000, 2000]


@given(st.lists(st.sampled_from("abcdef"), min_size=1, max_size=5, unique=True), st.data())
def test_both_ends_of_a_link_drop_the_same(named, data):
    kinds = ["groups", "one-way", "pair"] if len(named) > 1 else ["groups"]
    kind = data.draw(st.sampled_from(kinds))
    at = data.draw(st.integers(1, max(1, len(named) - 1)))
    groups = tuple(tuple(group) for group in (named[:at], named[at:]) if group)
    drops = drops_of([Cut("partition-1", kind, groups, 0)], "abcdef")
    for a, b in itertools.permutations("abcdef", 2):
        assert (b in drops[a].outbound) == (a in drops[b].inbound)
        if kind != "one-way":
            assert (b in drops[a].outbound) == (b in drops[a].inbound)


def test_groups_are_lists_or_separated_by_commas():
    assert cuts.parse({"group1": "us-east", "group2": ["us-west", "eu-central"]}, REGIONS) == (
        "groups",
        (("us-east",), ("us-west", "eu-central")),
    )
    assert cuts.parse({"groups": ["us-east", " us-west , eu-central "]}, REGIONS)[1] == (
        ("us-east",),
        ("us-west", "eu-central"),
    )


@pytest.mark.parametrize(
    ("request_", "message"),
    [
        (
            {"group1": "us-east,us-west", "group2": "us-west"},
            "region us-west is in group 1 and in group 2",
        ),
        ({"group1": "us-east", "group2": " , "}, "group 2 is empty"),
        ({}, "at least one group"),
        ({"group1": ",".join(REGIONS)}, "nothing would be cut"),
        ({"pair": "us-east"}, "a pair is two regions"),
        ({"pair": "us-east,us-west", "group1": "us-east"}, "a pair is two regions"),
        ({"group1": "us-east", "one_way": True}, "two groups"),
    ],
)
def test_invalid_partitions_are_refused(request_, message):
    with pytest.raises(LocalError, match=message) as refused:
        cuts.parse(request_, REGIONS)
    assert refused.value.exit == 2


def test_a_link_cannot_be_cut_twice():
    active = [make("pair", "us-east", "us-west")]
    with pytest.raises(LocalError, match="already cuts us-east from us-west"):
        cuts.check_disjoint(make("groups", "us-east"), active, REGIONS)
    cuts.check_disjoint(make("pair", "us-west", "eu-central"), active, REGIONS)


def test_clock_jumps_do_not_change_the_length_of_a_cut(monkeypatch):
    wall = 1_000_000
    monkeypatch.setattr(partitions, "_now_ms", lambda: wall)
    timed = Cut("partition-1", "pair", (("us-east",), ("us-west",)), wall, wall + 60_000)
    spec = SimpleNamespace(cuts=[timed], regions=REGIONS)
    found = partitions.Partitions(SimpleNamespace(spec=spec), None)
    for jump in (0, -3_600_000, 7_200_000):
        wall += jump
        assert 0 < found.active()[0]["remaining_ms"] <= 60_000
