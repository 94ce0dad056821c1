"""Reading and writing keys over HTTP."""

from __future__ import annotations

import json
from urllib.parse import quote

import pytest

from support.agent.agents import drop_regions

CONFIG = {"database_url": "postgres://db", "cache_ttl": 3600, "flags": {"new_ui": True}}


async def test_values_are_read_back_with_their_metadata(agent):
    written = await agent.ask("PUT", "/v1/state/app.config", CONFIG)
    assert written.status == 200
    assert (written.document["key"], written.document["changed"]) == ("app.config", 3)
    assert written.document["dot"].startswith("agent-0/")
    found = (await agent.ask("GET", "/v1/state/app.config")).document
    assert found["value"] == CONFIG
    assert (found["version"], found["region"]) == (1, "us-east")
    assert found["agent"] == found["origin"] == "agent-0"
    assert found["conflict"] is found["degraded"] is False
    assert found["last_updated"] == written.document["last_updated"]


async def test_put_replaces_and_patch_merges(agent):
    await agent.ask("PUT", "/v1/state/app", {"a": 1, "b": 2})
    await agent.ask("PATCH", "/v1/state/app", {"b": None, "c": 3})
    assert await agent.get("app") == {"a": 1, "c": 3}
    await agent.ask("PUT", "/v1/state/app.a", 7200)
    assert await agent.get("app") == {"a": 7200, "c": 3}
    await agent.ask("PUT", "/v1/state/app", {"d": 4})
    assert await agent.get("app") == {"d": 4}


async def test_whole_objects_are_one_leaf(agent):
    written = await agent.ask("PUT", "/v1/state/doc?op=leaf", {"a": 1, "b": {"c": 2}})
    assert written.document["changed"] == 1
    listed = await agent.ask("GET", "/v1/state?keys")
    assert listed.document == {"keys": ["doc"], "next": None}


async def test_delete_removes_everything_below(agent):
    await agent.ask("PUT", "/v1/state/app", {"a": 1, "b": 2})
    deleted = await agent.ask("DELETE", "/v1/state/app")
    assert deleted.document["changed"] == 2
    assert "ETag" not in deleted.headers
    assert (await agent.ask("GET", "/v1/state/app")).reason == "not-found"
    again = await agent.ask("DELETE", "/v1/state/app")
    assert (again.status, again.document["changed"], again.document["dot"]) == (200, 0, "")


@pytest.mark.parametrize("value", [None, False, 0, 1.5, "", "text", [], [1, [2]], {}, 2**64 - 1])
async def test_all_json_values_are_kept(agent, value):
    await agent.ask("PUT", "/v1/state/any", body=json.dumps(value).encode())
    assert await agent.get("any") == value


@pytest.mark.parametrize(
    "key",
    ["coordination/gossip/metrics", "file-metadata/src/a b.py", r"host\.example", "ключ", "a#b?c"],
)
async def test_keys_are_percent_encoded(agent, key):
    await agent.ask("PUT", f"/v1/state/{quote(key, safe='')}", 1)
    for safe in ("", "/"):
        found = (await agent.ask("GET", f"/v1/state/{quote(key, safe=safe)}")).document
        assert (found["key"], found["value"]) == (key, 1)


async def test_keys_may_be_query_parameters(agent):
    """For proxies that tidy up paths."""
    where = "/v1/state?key=" + quote("a//b/./c", safe="")
    written = await agent.ask("PUT", f"{where}&trace=1", {"c": 1})
    await agent.ask("PATCH", where, {"d": 2})
    assert written.document["key"] == "a//b/./c"
    assert (await agent.ask("GET", where)).document["value"] == {"c": 1, "d": 2}
    listed = (await agent.ask("GET", f"{where}&keys")).document["keys"]
    assert listed == ["a//b/./c.c", "a//b/./c.d"]
    assert (await agent.ask("DELETE", where)).document["changed"] == 2
    assert (await agent.ask("GET", where)).status == 404


@pytest.mark.parametrize(
    ("path", "status", "reason"),
    [("/v1/state/a?key=b", 400, "two-keys"), ("/v1/state", 422, "invalid-key")],
)
async def test_writes_name_one_key(agent, path, status, reason):
    answer = await agent.ask("PUT", path, 1)
    assert (answer.status, answer.reason) == (status, reason)
    assert agent.agent.read("") is None


async def test_the_root_holds_all_but_system_keys(agent):
    await agent.ask("PUT", "/v1/state/a", 1)
    await agent.ask("PUT", "/v1/state/b.c", 2)
    await agent.ask("PATCH", "/v1/config", {"fanout": 4})
    assert await agent.get("") == {"a": 1, "b": {"c": 2}}


async def test_keys_are_listed_in_pages(agent):
    await agent.ask("PUT", "/v1/state/list", {f"k{n:02}": n for n in range(5)})
    first = (await agent.ask("GET", "/v1/state/list?keys&limit=3")).document
    rest = (await agent.ask("GET", f"/v1/state/list?keys&limit=3&after={first['next']}")).document
    assert first == {"keys": ["list.k00", "list.k01", "list.k02"], "next": "list.k02"}
    assert rest == {"keys": ["list.k03", "list.k04"], "next": None}


async def test_head_is_get_without_a_body(agent):
    await agent.ask("PUT", "/v1/state/a", 1)
    head = await agent.ask("HEAD", "/v1/state/a")
    get = await agent.ask("GET", "/v1/state/a")
    assert (head.status, head.body) == (200, b"")
    assert head.headers["ETag"] == get.headers["ETag"]
    assert head.headers["Content-Length"] == str(len(get.body))


async def test_unchanged_values_are_not_sent_again(agent):
    written = await agent.ask("PUT", "/v1/state/a", 1)
    condition = {"If-None-Match": written.headers["ETag"]}
    again = await agent.ask("GET", "/v1/state/a", headers=condition)
    assert (again.status, again.body) == (304, b"")
    await agent.ask("PUT", "/v1/state/a", 2)
    assert (await agent.ask("GET", "/v1/state/a", headers=condition)).status == 200


async def test_writes_with_an_outdated_etag_are_refused(agent):
    etag = (await agent.ask("PUT", "/v1/state/a", 1)).headers["ETag"]
    for value, condition, status in [
        (2, '"one", "two"', 412),
        (3, f'"other", {etag}', 200),
        (4, etag, 412),
    ]:
        answer = await agent.ask("PUT", "/v1/state/a", value, headers={"If-Match": condition})
        assert answer.status == status
    assert answer.reason == "precondition-failed"
    assert await agent.get("a") == 3


@pytest.mark.parametrize(
    ("method", "condition", "exists", "status"),
    [
        ("PUT", {"If-Match": "*"}, False, 412),
        ("PUT", {"If-Match": "*"}, True, 200),
        ("PUT", {"If-None-Match": "*"}, True, 412),
        ("PUT", {"If-None-Match": "*"}, False, 200),
        ("PATCH", {"If-Match": '"abc"'}, True, 412),
        ("DELETE", {"If-Match": '"abc"'}, True, 412),
        ("DELETE", {"If-Match": "*"}, True, 200),
        ("PUT", {"If-None-Match": '"abc"'}, True, 200),
        ("PUT", {"If-None-Match": '"abc"'}, False, 200),
    ],
)
async def test_conditional_writes(agent, method, condition, exists, status):
    if exists:
        await agent.ask("PUT", "/v1/state/a", {"x": 1})
    value = None if method == "DELETE" else {"x": 2}
    answer = await agent.ask(method, "/v1/state/a", value, headers=condition)
    assert answer.status == status
    if status == 412:
        assert answer.reason == "precondition-failed"


async def test_request_ids_identify_repeated_writes(agent):
    headers = {"X-Request-Id": "deploy-17"}
    first = await agent.ask("PUT", "/v1/state/a", 1, headers=headers)
    await agent.ask("PUT", "/v1/state/a", 2)
    again = await agent.ask("PUT", "/v1/state/a", 1, headers=headers)
    assert again.document == first.document
    assert again.headers["X-Request-Id"] == "deploy-17"
    assert await agent.get("a") == 2
    # Another write under the same id is no repetition.
    await agent.ask("PUT", "/v1/state/a", 3, headers=headers)
    await agent.ask("PUT", "/v1/state/b", 1, headers=headers)
    assert await agent.get("") == {"a": 3, "b": 1}


async def test_writes_that_do_not_converge_in_time_are_kept(pair):
    first, _ = pair
    drop_regions(first.agent, "us-west")
    answer = await first.ask("PUT", "/v1/state/a?wait=converged&threshold=1&timeout=100ms", 1)
    assert (answer.status, answer.reason) == (504, "not-converged")
    assert answer.document["convergence"]["received"] == 1
    assert answer.document["convergence"]["missing"] == ["agent-1"]
    assert answer.document["written"]["dot"]
    assert await first.get("a") == 1
