"""Owned sets where several write at once: at one agent, at both sides of a cut, and over a restart."""

from __future__ import annotations

import asyncio

import pytest

from support.agent.served import Served, agree, cut, one_agent


async def apply(agent: Served, owner: str, values: object, query: str = ""):
    """The answer to a write of the owner's keys below `app`, which must succeed."""
    found = await agent.ask("PUT", f"/v1/sets/{owner}?prefix=app{query}", values)
    assert found.status == 200, found.body
    return found.document


async def owned(agent: Served, owner: str):
    """The keys of an owner and how they are."""
    return (await agent.ask("GET", f"/v1/sets/{owner}")).document


async def test_a_key_that_both_sides_gave_away_belongs_to_the_later_owner(pair):
    east, west = pair
    async with cut(pair):
        await apply(east, "web", {"ttl": 1, "name": "a"})
        await apply(west, "ops", {"ttl": 2, "rate": 5})
    for agent in pair:
        assert await agent.get("app") == {"ttl": 2, "name": "a", "rate": 5}
        assert (await owned(agent, "ops"))["keys"] == ["app.rate", "app.ttl"]
        assert await owned(agent, "web") == {
            "owner": "web",
            "keys": ["app.name"],
            "drifted": [],
            "lost": [{"key": "app.ttl", "owner": "ops"}],
        }
    refused = await east.ask("PUT", "/v1/sets/web?prefix=app", {"ttl": 1, "name": "a"})
    assert refused.document["held"] == [{"key": "app.ttl", "owner": "ops"}]


async def test_the_next_write_repairs_a_set_written_on_both_sides(pair):
    east, west = pair
    await apply(east, "web", {"both": 0, "gone": 0})
    await agree(pair)
    async with cut(pair):
        await apply(east, "web", {"both": 1, "east": 1})
        await apply(west, "web", {"both": 2, "west": 2})
    assert await east.get("app") == {"both": 2, "east": 1, "west": 2}
    assert (await apply(east, "web", {"both": 2, "west": 2}))["deleted"] == ["app.east"]


async def test_an_edit_beyond_a_cut_counts_as_one(pair):
    east, west = pair
    await apply(east, "web", {"edited": 0, "dropped": 0})
    await agree(pair)
    async with cut(pair):
        await apply(east, "web", {"edited": 1})
        await west.ask("PUT", "/v1/state/app", {"edited": 5, "dropped": 5})
    assert await east.get("app") == {"edited": 5, "dropped": 5}
    found = await apply(west, "web", {"edited": 1}, "&keep_edits")
    assert (found["kept"], found["drifted"]) == (["app.edited"], ["app.edited"])
    assert (await apply(east, "web", {"edited": 1}))["changed"] == ["app.edited"]
    assert await east.get("app") == {"edited": 1, "dropped": 5}


async def test_of_many_owners_that_want_a_key_at_once_one_gets_it(agent):
    answers = await asyncio.gather(
        *(agent.ask("PUT", f"/v1/sets/owner-{n}", {"key": n, f"own-{n}": n}) for n in range(20))
    )
    assert sorted(answer.status for answer in answers) == [200] + 19 * [409]
    winner = next(n for n, answer in enumerate(answers) if answer.status == 200)
    assert (await agent.ask("GET", "/v1/state")).document["value"] == {
        "key": winner,
        f"own-{winner}": winner,
    }


async def test_edits_that_wait_for_the_disk_are_seen(tmp_path):
    async with one_agent(data_dir=tmp_path) as agent:
        await apply(agent, "web", {f"k{n}": 0 for n in range(20)})
        edits = [agent.ask("PUT", f"/v1/state/app.k{n}", "edit") for n in range(20)]
        await asyncio.gather(
            *edits,
            apply(agent, "web", dict.fromkeys(map("k{}".format, range(20)), 1), "&keep_edits"),
        )
        held = await agent.get("app")
        assert set(held.values()) == {"edit"}


@pytest.mark.slow
async def test_no_agent_ever_shows_half_a_set(pair):
    east, west = pair
    keys = [f"k{number}" for number in range(400)]
    await apply(east, "web", dict.fromkeys(keys, 0))
    await agree(pair)
    seen = set()

    async def look() -> None:
        while 20 not in seen:
            held = await west.get("app")
            assert len(held) == 400
            [one] = set(held.values())
            seen.add(one)

    async with asyncio.TaskGroup() as tasks:
        tasks.create_task(look())
        for version in range(1, 21):
            await apply(east, "web", dict.fromkeys(keys, version))


async def test_ownership_outlives_a_restart(tmp_path):
    async with one_agent(data_dir=tmp_path) as agent:
        await apply(agent, "web", {"a": 1, "b": 1})
        await agent.ask("PUT", "/v1/state/app.b", 2)
    async with one_agent(data_dir=tmp_path) as agent:
        assert (await owned(agent, "web"))["drifted"] == ["app.b"]
        refused = await agent.ask("PUT", "/v1/sets/ops", {"app": {"a": 1}})
        assert refused.reason == "held-by-others"
        assert (await apply(agent, "web", {"a": 1, "b": 1}))["changed"] == ["app.b"]


async def test_an_agent_that_has_not_caught_up_takes_no_sets(agent):
    declared = {"agent-0": "us-east", "elsewhere": "us-west", "further": "us-west"}
    await agent.agent.set_peers((), declared)
    agent.agent.node.catching_up.begin_again()
    refused = await agent.ask("PUT", "/v1/sets/web", {"a": 1})
    assert (refused.status, refused.reason) == (503, "behind")


@pytest.mark.parametrize("resolution", ["max", "last-write-wins", "manual"])
async def test_any_policy_for_conflicts_leaves_one_owner(pair, resolution):
    east, west = pair
    await east.ask("PATCH", "/v1/config", {"conflict_resolution": resolution})
    await agree(pair)
    async with cut(pair):
        await apply(east, "web", {"ttl": 9})
        await apply(west, "ops", {"ttl": 2})
    listed = [(await agent.ask("GET", "/v1/sets")).document["sets"] for agent in pair]
    assert listed[0] == listed[1]
    assert len(listed[0]) == 1
