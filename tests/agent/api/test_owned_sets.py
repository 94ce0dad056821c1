"""Owned sets over HTTP: exactly these keys belong to somebody, written whole or not at all."""

from __future__ import annotations

import asyncio
import io

import pytest

from gossipswarm_agent.api.limits import MAX_SET_BYTES
from support.agent.served import Served, agree, cut, one_agent


async def apply(agent: Served, owner: str, values: object, query: str = "prefix=app"):
    """The answer to a write of a set, which must succeed."""
    found = await agent.ask("PUT", f"/v1/sets/{owner}?{query}", values)
    assert found.status == 200, found.body
    return found.document


async def test_a_set_becomes_exactly_what_its_owner_lists(agent):
    first = await apply(agent, "web", {"ttl": 60, "flags": {"new": True, "old": False}})
    assert first["created"] == ["app.ttl", "app.flags.new", "app.flags.old"]
    second = await apply(agent, "web", {"ttl": 30, "flags": {"new": True}, "name": None})
    assert (second["created"], second["changed"]) == (["app.name"], ["app.ttl"])
    assert (second["deleted"], second["unchanged"]) == (["app.flags.old"], 1)
    assert await agent.get("app") == {"ttl": 30, "flags": {"new": True}, "name": None}


async def test_keys_of_nobody_stay(agent):
    await agent.ask("PUT", "/v1/state/app.manual", 1)
    await apply(agent, "web", {"ttl": 60})
    await apply(agent, "web", {})
    assert await agent.get("app") == {"manual": 1}


async def test_a_repeated_write_changes_nothing(agent):
    await apply(agent, "web", {"ttl": 60})
    before = await agent.ask("GET", "/v1/state/app")
    again = await apply(agent, "web", {"ttl": 60})
    assert (again["unchanged"], again["dot"]) == (1, "")
    assert (await agent.ask("GET", "/v1/state/app")).body == before.body


async def test_keys_of_another_owner_are_refused_and_nothing_is_written(agent):
    await apply(agent, "ops", {"limits": {"rate": 5}})
    for values in (
        {"ttl": 1, "limits": {"rate": 6}},
        {"limits": 1},
        {"limits": {"rate": {"a": 1}}},
    ):
        refused = await agent.ask("PUT", "/v1/sets/web?prefix=app", values)
        assert (refused.status, refused.reason) == (409, "held-by-others")
        assert refused.document["held"] == [{"key": "app.limits.rate", "owner": "ops"}]
    assert await agent.get("app") == {"limits": {"rate": 5}}


async def test_owners_share_a_prefix(agent):
    await apply(agent, "ops", {"limits": {"rate": 5}})
    await apply(agent, "web", {"limits": {"burst": 9}})
    await apply(agent, "ops", {})
    assert await agent.get("app") == {"limits": {"burst": 9}}


async def test_only_keys_below_the_prefix_are_touched(agent):
    await apply(agent, "web", {"a": 1}, "prefix=one")
    await apply(agent, "web", {"b": 2}, "prefix=two")
    assert (await apply(agent, "web", {}, "prefix=two"))["deleted"] == ["two.b"]
    moved = await apply(agent, "web", {"three": {"a": 1}}, "")
    assert (moved["created"], moved["deleted"]) == (["three.a"], ["one.a"])


async def test_a_dry_run_says_the_same_and_writes_nothing(agent):
    await apply(agent, "web", {"ttl": 60, "old": 1})
    tried = await apply(agent, "web", {"ttl": 30, "new": 1}, "prefix=app&dry_run")
    assert await agent.get("app") == {"ttl": 60, "old": 1}
    done = await apply(agent, "web", {"ttl": 30, "new": 1})
    assert tried.pop("before") == {"app.ttl": 60, "app.old": 1}
    assert {**tried, "dry_run": False, "dot": done["dot"]} == done
    refused = await agent.ask("PUT", "/v1/sets/ops?prefix=app&dry_run", {"ttl": 1})
    assert refused.reason == "held-by-others"


async def test_edits_of_others_are_taken_back_or_kept(agent):
    await apply(agent, "web", {"ttl": 60, "name": "a", "size": 1})
    await agent.ask("PUT", "/v1/state/app.ttl", 5)
    await agent.ask("DELETE", "/v1/state/app.name")
    listed = (await agent.ask("GET", "/v1/sets/web")).document
    assert listed["drifted"] == ["app.name", "app.ttl"]
    kept = await apply(agent, "web", {"ttl": 60, "name": "a", "size": 2}, "prefix=app&keep_edits")
    assert (kept["changed"], kept["kept"]) == (["app.size"], ["app.name", "app.ttl"])
    assert await agent.get("app") == {"ttl": 5, "size": 2}
    back = await apply(agent, "web", {"ttl": 60, "name": "a", "size": 2})
    assert sorted(back["drifted"]) == ["app.name", "app.ttl"]
    assert await agent.get("app") == {"ttl": 60, "name": "a", "size": 2}


async def test_edited_keys_that_are_not_listed_any_more(agent):
    await apply(agent, "web", {"a": 1, "b": 1})
    await agent.ask("PUT", "/v1/state/app.a", 5)
    kept = await apply(agent, "web", {}, "prefix=app&keep_edits")
    assert (kept["kept"], kept["deleted"]) == (["app.a"], ["app.b"])
    assert await agent.get("app") == {"a": 5}
    assert (await agent.ask("GET", "/v1/sets/web")).reason == "not-found"


async def test_values_that_were_there_are_adopted_or_replaced(agent):
    await agent.ask("PUT", "/v1/state/app", {"same": 1, "other": 1, "whole": {"deep": 1}})
    values = {"same": 1, "other": 2, "whole": 3}
    kept = await apply(agent, "web", values, "prefix=app&keep_edits")
    assert (kept["adopted"], kept["kept"]) == (["app.same"], ["app.other", "app.whole"])
    found = await apply(agent, "web", values)
    assert (found["unchanged"], found["changed"]) == (1, ["app.other"])
    assert (found["created"], found["deleted"]) == (["app.whole"], ["app.whole.deep"])
    assert await agent.get("app") == values


async def test_a_set_is_given_up_with_its_keys_or_without(agent):
    await apply(agent, "web", {"a": 1})
    gone = await agent.ask("DELETE", "/v1/sets/web?keep_keys")
    assert (gone.document["kept"], gone.document["deleted"]) == (["app.a"], [])
    assert await agent.get("app") == {"a": 1}
    await apply(agent, "ops", {"a": 1})
    gone = await agent.ask("DELETE", "/v1/sets/ops")
    assert gone.document["deleted"] == ["app.a"]
    assert (await agent.ask("GET", "/v1/sets")).document == {"sets": []}


async def test_owners_are_listed(agent):
    await apply(agent, "web", {"a": 1, "b": 2})
    await apply(agent, "team-a/ops", {"c": 3})
    listed = (await agent.ask("GET", "/v1/sets")).document["sets"]
    assert [(each["owner"], each["keys"]) for each in listed] == [("team-a/ops", 1), ("web", 2)]
    found = (await agent.ask("GET", "/v1/sets/team-a/ops")).document
    assert found == {"owner": "team-a/ops", "keys": ["app.c"], "drifted": [], "lost": []}
    unknown = await agent.ask("GET", "/v1/sets/wep")
    assert "did you mean web" in unknown.document["detail"]


async def test_a_scalar_gives_way_to_members_of_its_own(agent):
    await apply(agent, "web", {"a": 1})
    found = await apply(agent, "web", {"a": {"b": 1}})
    assert (found["created"], found["deleted"]) == (["app.a.b"], ["app.a"])
    await apply(agent, "web", {"a": {}})
    assert await agent.get("app") == {"a": {}}
    assert (await apply(agent, "web", {"a": {}}))["unchanged"] == 1


@pytest.mark.parametrize(
    ("path", "values", "status", "reason"),
    [
        ("web?prefix=app", [1], 422, "invalid-value"),
        ("web?prefix=$swarm", {"a": 1}, 422, "invalid-key"),
        ("web", {"$owner": {"a": 1}}, 422, "invalid-key"),
        ("web", {"": 1}, 422, "invalid-key"),
        ("web", {"a" * 510: 1}, 422, "invalid-key"),
        ("web//ops", {"a": 1}, 422, "invalid-owner"),
        ("w%20b", {"a": 1}, 422, "invalid-owner"),
        ("web?prune", {"a": 1}, 400, "unknown-parameter"),
        ("web", {"a": 2**70}, 422, "number-out-of-range"),
        ("web", {f"k{number}": 1 for number in range(10_001)}, 413, "too-many-leaves"),
    ],
)
async def test_bad_input_is_refused(agent, path, values, status, reason):
    refused = await agent.ask("PUT", f"/v1/sets/{path}", values)
    assert (refused.status, refused.reason) == (status, reason)
    assert (await agent.ask("GET", "/v1/sets")).document == {"sets": []}


async def test_too_much_is_refused(agent):
    body = io.BytesIO(b'{"a":"%b"}' % (b"x" * MAX_SET_BYTES))
    refused = await agent.ask("PUT", "/v1/sets/web", body=body)
    assert (refused.status, refused.reason) == (413, "body-too-large")


@pytest.mark.slow
async def test_ten_thousand_keys_are_one_write(agent):
    values = {f"section-{n % 100}": {} for n in range(100)}
    for number in range(10_000):
        values[f"section-{number % 100}"][f"key-{number}"] = "x" * 80
    assert len((await apply(agent, "web", values))["created"]) == 10_000
    assert (await apply(agent, "web", values))["unchanged"] == 10_000
    assert len((await agent.ask("DELETE", "/v1/sets/web")).document["deleted"]) == 10_000


async def test_degraded_agents_take_no_sets(agent):
    agent.agent.driver.degrade(True)
    assert (await agent.ask("PUT", "/v1/sets/web", {"a": 1})).reason == "degraded"


# --- concurrent writers, cuts and restarts --------------------------------------------------------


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
    found = await apply(west, "web", {"edited": 1}, "prefix=app&keep_edits")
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
            apply(
                agent,
                "web",
                dict.fromkeys(map("k{}".format, range(20)), 1),
                "prefix=app&keep_edits",
            ),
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
