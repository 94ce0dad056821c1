"""JSON Schemas of keys over HTTP: whatever a write changes, the value it leaves is what its schema says."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import Any

import pytest

from gossipswarm_agent.core.store import schemas
from support.agent.served import Served, agree, cut

SCHEMA = {
    "type": "object",
    "properties": {
        "port": {"type": "integer", "maximum": 65535},
        "host": {"type": "string", "format": "hostname"},
        "tags": {"type": "array", "items": {"pattern": "^[a-z]+$"}},
    },
    "required": ["port"],
    "additionalProperties": False,
}
GOOD = {"port": 80, "host": "example.org"}


async def set_schema(agent: Served, key: str = "app.web", schema: Any = SCHEMA, query: str = ""):
    """The answer to a schema that is set, which must succeed."""
    found = await agent.ask("PUT", f"/v1/schemas/{key}{query}", schema)
    assert found.status == 200, found.body
    return found.document


async def put(agent: Served, key: str, value: Any) -> int:
    """The status of a write."""
    return (await agent.ask("PUT", f"/v1/state/{key}", value)).status


async def violated(agent: Served, key: str = "") -> list[str]:
    """Where the present values are not what schemas say."""
    found = (await agent.ask("GET", f"/v1/schemas{key}")).document["schemas"]
    return [violation["path"] for each in found for violation in each["violations"]]


@pytest.fixture
async def guarded(agent: Served) -> Served:
    """An agent with a value and its schema."""
    await agent.ask("PUT", "/v1/state/app.web", GOOD)
    await set_schema(agent)
    return agent


@pytest.mark.parametrize(
    ("method", "path", "value", "at_fault"),
    [
        ("PUT", "/v1/state/app.web.port", "80", "app.web.port"),
        ("PUT", "/v1/state/app.web.tags", ["a", "B"], "app.web.tags.1"),
        ("PUT", "/v1/state/app.web", {"port": 1, "prot": 2}, "app.web.prot"),
        ("PUT", "/v1/state/app.web?op=leaf", {"port": 70000}, "app.web.port"),
        ("PUT", "/v1/state/app", {"web": {"host": "a"}, "db": 1}, "app.web.port"),
        ("PUT", "/v1/state/app.web.port.inner", 1, "app.web.port"),
        ("PATCH", "/v1/state/app", {"web": {"host": "-"}}, "app.web.host"),
        ("PATCH", "/v1/state/app.web", {"port": None}, "app.web.port"),
        ("DELETE", "/v1/state/app.web.port", None, "app.web.port"),
        ("PUT", "/v1/sets/ops?prefix=app", {"web": {"port": 0.5}}, "app.web.port"),
        ("PUT", "/v1/state/canary.a.app.web.port", "80", "canary.a.app.web.port"),
        ("PUT", "/v1/state/canary.a.app", {"web": {"port": None}}, "canary.a.app.web.port"),
        ("PUT", "/v1/sets/ops?prefix=app&dry_run", {"web": {"port": 0.5}}, "app.web.port"),
    ],
)
async def test_a_write_that_breaks_a_schema_is_refused(guarded, method, path, value, at_fault):
    refused = await guarded.ask(method, path, value)
    assert (refused.status, refused.reason) == (422, "schema-violated")
    [found] = refused.document["violations"]
    assert (found["schema"], found["path"]) == ("app.web", at_fault)
    assert found["reason"] in refused.document["detail"]
    assert found["rule"].startswith("/")
    assert await guarded.get("app") == {"web": GOOD}


async def test_refusals_do_not_quote_values(guarded):
    """A SwarmConfig shows them to all who may see it, and not all of them may see the Secret that it delivers."""
    for value in ("hunter2", {"port": "hunter2"}, ["hunter2"], {"hunter": "hunter2"}):
        refused = await guarded.ask("PUT", "/v1/state/app.web", value)
        assert refused.reason == "schema-violated"
        assert b"hunter2" not in refused.body


async def test_lines_of_a_batch_are_refused_one_by_one(guarded):
    lines = [
        {"op": "put", "key": "app.web.port", "value": 1},
        {"op": "put", "key": "app.web.port", "value": "2"},
        {"op": "merge", "key": "app.web", "value": {"port": 3}},
    ]
    body = "\n".join(map(json.dumps, lines))
    answered = await guarded.ask("POST", "/v1/batch", body=body)
    acks = [json.loads(line) for line in answered.body.splitlines()]
    assert ["error" in ack for ack in acks] == [False, True, False]
    assert acks[1]["error"]["violations"][0]["path"] == "app.web.port"


async def test_what_a_schema_is_not_about_can_be_written(guarded):
    for key, value in (("app.db", "x"), ("app.webs", 1), ("app.web.host", "example.com")):
        assert await put(guarded, key, value) == 200
    assert (await guarded.ask("DELETE", "/v1/state/app.web")).status == 200
    assert await put(guarded, "app.web", 5) == 422


async def test_schemas_above_and_below_a_key_count_together(guarded):
    await set_schema(guarded, "app", {"properties": {"web": {"maxProperties": 2}}})
    refused = await guarded.ask("PATCH", "/v1/state/app.web", {"tags": ["X"]})
    found = {(each["schema"], each["path"]) for each in refused.document["violations"]}
    assert found == {("app", "app.web"), ("app.web", "app.web.tags.0")}


async def test_a_schema_that_values_break_is_refused_or_forced(agent):
    await put(agent, "app.web", {"port": "80", "old": 1, "older": 2})
    tried = await set_schema(agent, query="?dry_run")
    refused = await agent.ask("PUT", "/v1/schemas/app.web", SCHEMA)
    assert (refused.status, refused.reason) == (409, "schema-violated")
    assert refused.document["violations"] == tried["violations"]
    assert (await agent.ask("GET", "/v1/schemas")).document == {"schemas": []}

    await set_schema(agent, query="?force")
    assert sorted(await violated(agent)) == ["app.web.old", "app.web.older", "app.web.port"]
    # Step by step, and without new faults.
    assert await put(agent, "app.web.newer", 3) == 422
    assert await put(agent, "app.web.port", "81") == 422
    assert await put(agent, "app.web.host", "a") == 200
    for key in ("old", "older"):
        assert (await agent.ask("DELETE", f"/v1/state/app.web.{key}")).status == 200
    assert await put(agent, "app.web.port", 81) == 200
    assert await violated(agent) == []


async def test_a_broken_value_is_no_excuse_for_another(agent):
    """Parts of it can be repaired one by one, and what is left as it was is in nobody's way."""
    assert await put(agent, "app", {"port": "abc", "a": 1, "b": 2}) == 200
    schema = {"properties": {"port": {"type": "integer"}}, "maxProperties": 2}
    await set_schema(agent, "app", schema, "?force")
    assert await put(agent, "app.port", {"deep": "still wrong"}) == 422
    assert await put(agent, "app", {"a": 1, "b": 2, "c": 3}) == 422
    assert await put(agent, "app.b", 3) == 200
    assert await put(agent, "app.port", 80) == 200


async def test_a_trial_is_not_blamed_for_existing_violations(guarded):
    await guarded.ask("DELETE", "/v1/schemas/app.web")
    assert await put(guarded, "app.web.port", "80") == 200
    await set_schema(guarded, query="?force")
    assert await put(guarded, "canary.a.app.web.host", "b") == 200
    assert await put(guarded, "canary.a.app.web.host", "-") == 422


async def test_a_removed_schema_counts_no_more(guarded):
    assert (await guarded.ask("DELETE", "/v1/schemas/app.web")).status == 200
    assert await put(guarded, "app.web.port", "x") == 200
    assert (await guarded.ask("DELETE", "/v1/schemas/app.web")).status == 404


async def test_schemas_are_listed_by_key(guarded):
    await set_schema(guarded, "other", True)
    found = (await guarded.ask("GET", "/v1/schemas/app")).document["schemas"]
    assert [(each["key"], each["schema"]) for each in found] == [("app.web", SCHEMA)]
    assert (await guarded.ask("GET", "/v1/schemas/ap")).document["schemas"] == []


DOUBLING = {
    "d0": {"type": "string"},
    **{f"d{n}": {"allOf": [{"$ref": f"#/$defs/d{n - 1}"}] * 2} for n in range(1, 30)},
}


@pytest.mark.parametrize(
    ("schema", "hint"),
    [
        (5, "not a JSON Schema"),
        ({"properties": {"a": {"type": "text"}}}, "/properties/a/type"),
        ({"pattern": "(a"}, "/pattern"),
        ({"pattern": "(a{1000}){1000}"}, "/pattern"),
        ({"$schema": "https://example.org/own"}, "meta-schema"),
        ({"$ref": "https://example.org/a"}, "nothing is fetched"),
        ({"$ref": "file:///etc/passwd"}, "nothing is fetched"),
        ({"$ref": "#/$defs/none"}, "#/$defs/name"),
        ({"items": {"$ref": "#/items"}}, "in a circle"),
        ({"items": {"$id": "https://example.org/a"}}, "$id is not supported"),
        ({"$defs": DOUBLING, "$ref": "#/$defs/d29"}, "over 10000 parts"),
    ],
)
async def test_schemas_beyond_the_limits_are_refused(agent, schema, hint):
    refused = await agent.ask("PUT", "/v1/schemas/app", schema)
    assert (refused.status, refused.reason) == (422, "invalid-schema")
    assert hint in refused.document["detail"]


async def test_large_schemas_are_refused(agent):
    schema = {"description": "x" * schemas.MAX_SCHEMA_BYTES}
    assert (await agent.ask("PUT", "/v1/schemas/app", schema)).status == 413


async def test_expressions_take_no_time_to_speak_of(agent):
    await set_schema(agent, "name", {"pattern": "^(a+)+$"})
    assert await put(agent, "name", "a" * 100_000 + "b") == 422


async def test_memory_of_expressions_is_bounded_for_all_of_a_schema(agent):
    """Each would be small enough."""
    patterns = [{"pattern": f"^{n}[A-Za-z0-9_.-]{{0,62}}$"} for n in range(1000)]
    refused = await agent.ask("PUT", "/v1/schemas/app", {"allOf": patterns})
    assert (refused.status, refused.reason) == (422, "invalid-schema")
    await set_schema(agent, "app", {"allOf": patterns[:100]})


async def test_what_takes_too_long_to_check_is_refused(agent):
    choices = {"items": {"enum": [f"v{n}" for n in range(7000)]}}
    await set_schema(agent, "app", choices)
    refused = await agent.ask("PUT", "/v1/state/app", ["x"] * 100_000)
    assert (refused.status, refused.reason) == (422, "schema-violated")
    assert "too many to check" in refused.document["detail"]


async def test_large_values_are_refused_with_the_first_violation(agent):
    """Thousands of errors that each quote a long text would take gigabytes."""
    await agent.ask("PUT", "/v1/state/app", {"a": "x" * 1_000_000, "b": 1, "c": 2})
    texts = {"allOf": [{"additionalProperties": {"type": "string"}}] * 50}
    await set_schema(agent, "app", texts, "?force")
    [found] = (await agent.ask("GET", "/v1/schemas")).document["schemas"]
    [violation] = found["violations"]
    assert (violation["path"], violation["rule"]) == ("app", "")
    assert violation["reason"].startswith('app.b: the value is not of type "string"')
    assert await put(agent, "app.b", "repaired, and not to blame for c") == 200
    assert await put(agent, "app.c", "repaired") == 200
    assert await put(agent, "app.b", 1) == 422


async def test_what_a_merge_breaks_is_reported_everywhere(pair):
    east, west = pair
    await set_schema(east, "app", {"maxProperties": 1})
    await agree(pair)
    async with cut(pair):
        assert await put(east, "app.a", 1) == 200
        assert await put(west, "app.b", 1) == 200
    for agent in pair:
        assert await violated(agent) == ["app"]
    assert (await east.ask("DELETE", "/v1/state/app.a")).status == 200
    await agree(pair)
    for agent in pair:
        assert await violated(agent) == []
        assert await put(agent, "app.c", 1) == 422


async def test_a_transaction_is_checked_as_a_whole(guarded):
    writes = [
        {"op": "delete", "key": "app.web"},
        {"key": "app.web.host", "value": "a.b"},  # there is no port yet
        {"key": "app.web.port", "value": "80"},
    ]
    assert (await guarded.ask("POST", "/v1/transaction", {"writes": writes})).status == 422
    writes[2]["value"] = 80
    assert (await guarded.ask("POST", "/v1/transaction", {"writes": writes})).status == 200


async def test_an_agent_without_the_library_refuses_what_it_cannot_check(guarded, monkeypatch):
    schemas._compile.cache_clear()
    monkeypatch.setitem(sys.modules, "jsonschema_rs", None)
    refused = await guarded.ask("PUT", "/v1/state/app.web.port", 1)
    assert (refused.status, refused.reason) == (503, "cannot-check-schema")
    assert await put(guarded, "app.db", 1) == 200
    [found] = (await guarded.ask("GET", "/v1/schemas")).document["schemas"]
    assert "cannot check" in found["problem"]


WRITE = """
import sys
import gossipswarm_agent.agent_program
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.core.settings import Settings
from gossipswarm_agent.core.store.mutation import Plan
from gossipswarm_agent.core.store.resolution import Policies
from gossipswarm_agent.core.store.store import Store

plan = Plan(Store(), Policies(Settings()))
assert plan.add(Mutation("put", "a", 1), "a", "agent/1", 1, 1)
plan.check()
assert "jsonschema_rs" not in sys.modules
"""


def test_writes_without_schemas_do_not_load_the_library():
    subprocess.run([sys.executable, "-c", WRITE], check=True)
