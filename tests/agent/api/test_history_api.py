"""Former versions of keys over HTTP, and the way back to them."""

from __future__ import annotations

from support.agent.served import Served
from support.waiting import until


async def write(agent: Served, key: str, value: object, who: str = "author=alice") -> str:
    """The dot of a write, which must succeed."""
    return (await agent.put(f"{key}?{who}", value))["dot"]


async def versions(agent: Served, key: str) -> list[dict]:
    return (await agent.ask("GET", f"/v1/history/{key}")).document["versions"]


async def test_history_is_the_same_at_every_agent(pair):
    east, west = pair
    await write(east, "app", {"ttl": 1, "ui": True})
    await until(lambda: west.agent.read("app") is not None)
    dot = await write(west, "app.ttl", 2, "author=bob&message=too%20short")
    await until(lambda: east.agent.read("app.ttl").value == 2)
    latest, *others = await versions(east, "app")
    assert latest["last_updated"].endswith("Z")
    assert latest | {"last_updated": ""} == {
        "key": "app.ttl",
        "version": 2,
        "value": 2,
        "deleted": False,
        "before": 1,
        "author": "bob",
        "message": "too short",
        "last_updated": "",
        "origin": west.agent.config.name,
        "region": "us-west",
        "dot": dot,
        "lost_to": "",
    }
    assert [each["key"] for each in others] == ["app.ui", "app.ttl"]
    assert await versions(west, "app") == [latest, *others]
    assert len((await east.ask("GET", "/v1/history/app?limit=1")).document["versions"]) == 1


async def test_writes_of_all_kinds_say_who_asks(agent):
    await agent.ask("PATCH", "/v1/state/app?author=a", {"x": 1})
    await agent.ask("DELETE", "/v1/state/app.x?author=b")
    await agent.ask("PUT", "/v1/sets/web?prefix=app&author=c", {"x": 2})
    await agent.ask("POST", "/v1/batch", {"key": "app.x", "value": 3, "author": "d"})
    assert [each["author"] for each in await versions(agent, "app.x")] == ["d", "c", "b", "a"]
    refused = await agent.ask("PUT", f"/v1/state/app?author={'x' * 257}", 1)
    assert (refused.status, refused.reason) == (400, "invalid-parameter")


async def test_undo_is_a_write_that_says_what_it_undoes(agent):
    await write(agent, "app", {"ttl": 1, "ui": True})
    dot = await write(agent, "app", {"ttl": 2})
    undone = await agent.ask("POST", "/v1/history/app?author=alice&message=sorry")
    assert (undone.status, undone.document["changed"]) == (200, 2)
    assert await agent.get("app") == {"ttl": 1, "ui": True}
    assert (await versions(agent, "app"))[0]["message"] == f"sorry (undo of {dot} by alice)"
    await agent.ask("POST", "/v1/history/app?author=alice")
    assert await agent.get("app") == {"ttl": 2}
    back = await agent.ask("POST", "/v1/history/app.ttl?to=1")
    assert (back.status, await agent.get("app")) == (200, {"ttl": 1})


async def test_a_deletion_is_undone_after_it_was_collected(agent):
    await write(agent, "app", {"a": {"b": 1}, "c": [2]})
    await agent.ask("DELETE", "/v1/state/app")
    state = agent.agent.state
    assert state.collect(state.vector.seen) == 2
    undone = await agent.ask("POST", "/v1/history/app")
    assert (undone.status, await agent.get("app")) == (200, {"a": {"b": 1}, "c": [2]})


async def test_undo_is_refused_where_it_would_surprise(agent):
    for path, reason in (
        ("nothing", "not-remembered"),
        ("app.ttl?to=7", "not-remembered"),
        ("app.ttl?to=1", "nothing-to-undo"),
    ):
        await write(agent, "app.ttl", 1)
        refused = await agent.ask("POST", f"/v1/history/{path}")
        assert (refused.status, refused.reason) == (404, reason)
    await write(agent, "app.ttl", 2, "author=bob")
    refused = await agent.ask("POST", "/v1/history/app.ttl?author=alice")
    assert (refused.status, refused.reason) == (412, "changed-by-others")
    assert "'bob'" in refused.document["detail"]
    stale = {"If-Match": '"0000000000000000"'}
    refused = await agent.ask("POST", "/v1/history/app.ttl?author=bob", headers=stale)
    assert (refused.status, refused.reason) == (412, "precondition-failed")
    forced = await agent.ask("POST", "/v1/history/app.ttl?author=alice&force")
    assert (forced.status, await agent.get("app.ttl")) == (200, 1)


async def test_undo_leaves_alone_what_needs_no_history(agent):
    assert (await agent.ask("PATCH", "/v1/config", {"history_exclude": ["app.cnt"]})).status == 200
    for number in (1, 2):
        await write(agent, "app.cnt", number)
        await write(agent, "app.ttl", number)
    await write(agent, "app.cnt", 3)
    [before] = [each["dot"] for each in await versions(agent, "app.ttl") if each["value"] == 1]
    assert (await agent.ask("POST", f"/v1/history/app?author=alice&to={before}")).status == 200
    assert await agent.get("app") == {"cnt": 3, "ttl": 1}
    refused = await agent.ask("POST", "/v1/history/app.cnt?author=alice")
    assert (refused.status, refused.reason) == (404, "not-remembered")
    assert "history_exclude" in refused.document["detail"]
