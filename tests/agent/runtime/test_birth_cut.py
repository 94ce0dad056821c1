"""Agents started during a partition read it from a file, and respect it from the first packet on."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from gossipswarm_agent.runtime import configuration
from gossipswarm_agent.runtime.config import ConfigError
from gossipswarm_agent.runtime.drops import CONFIGURED, DropList

UNTIL = 4_000_000_000_000
CUT = f"links: [us-east|us-west, eu-central|us-east]\nuntil_ms: {UNTIL}\n"


def born(path: Path, region: str, **options: Any) -> DropList:
    """What an agent of this region is told by the file."""
    told = {"region": region, "swarm": "s", "plaintext": True, "cut_file": str(path), **options}
    return configuration.agent_config(configuration.build(told), 1).drops


def test_the_file_names_the_regions_beyond_the_cut(tmp_path: Path) -> None:
    path = tmp_path / "cut.yaml"
    path.write_text(CUT)
    assert born(path, "us-east") == DropList.configured(["eu-central", "us-west"], UNTIL)
    assert born(path, "us-west") == DropList.configured(["us-east"], UNTIL)
    assert not born(path, "ap-south")
    assert born(tmp_path / "none.yaml", "us-east") == DropList()


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("links: [us-east]", "'us-east' is no pair of regions such as a|b"),
        ("links: ['a|b|c']", "'a|b|c' is no pair"),
        ("link: [a|b]", "unknown field 'link'"),
        ("", "expected `object`"),
        ("links: [", "cut.yaml"),
        ("links: [a|b]\nuntil_ms: soon", "expected `int | null`"),
    ],
)
def test_errors_in_the_file_are_named(text: str, said: str, tmp_path: Path) -> None:
    path = tmp_path / "cut.yaml"
    path.write_text(text)
    with pytest.raises(ConfigError, match="cut_file") as refused:
        born(path, "us-east")
    assert said in str(refused.value)


def test_the_file_adds_to_the_option(tmp_path: Path) -> None:
    path = tmp_path / "cut.yaml"
    path.write_text(CUT)
    both = DropList.configured(["eu-central", "us-east"])
    assert born(path, "us-west", drop_regions=["eu-central"]) == both


def test_narrowing_a_drop_list_adds_nothing() -> None:
    east = frozenset({"us-east"})
    drops = DropList(east | {"us-west"}, east, None, CONFIGURED)
    left = drops.within(DropList.configured(["us-east", "eu-central"], 9))
    assert left == DropList(east, east, 9, CONFIGURED)
    assert drops.within(DropList()) == DropList()
