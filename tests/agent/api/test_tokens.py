"""Named tokens at every door of an agent: what they may not read is not shown, and what they may not write stays as it is."""

from __future__ import annotations

import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from urllib.parse import quote

import pytest

from gossipswarm_agent.api import access
from gossipswarm_agent.api.table import TABLE
from gossipswarm_agent.core.clock import SwarmClock
from gossipswarm_agent.core.store import tokens
from gossipswarm_agent.edge import hub
from gossipswarm_agent.runtime.config import Tokens
from gossipswarm_operator.narrowing import Part
from support.agent.edges import edge_of
from support.agent.served import Served, agree, cut, one_agent, served
from support.waiting import until

FILES = Tokens(read="reads-all", write="administers")
FILES_PAIR = (FILES.read, FILES.write)
ADMIN = {"Authorization": "Bearer administers"}
READER = {"Authorization": "Bearer reads-all"}
HIDDEN = "hidden"
"""In every key and value that the token under test may not see."""


@pytest.fixture
async def agent() -> AsyncIterator[Served]:
    """One that asks for tokens."""
    async with one_agent(tokens=FILES) as found:
        yield found


def bearer(token: str) -> dict[str, str]:
    return {"Authorization": f"Bearer {token}"}


async def create(agent: Served, name: str, **rights: object) -> dict[str, str]:
    """A new token, as headers."""
    made = await agent.ask("POST", "/v1/tokens", {"name": name, **rights}, headers=ADMIN)
    assert made.status == 200, made.body
    return bearer(made.document["token"])


async def put(agent: Served, key: str, value: object) -> None:
    written = await agent.ask("PUT", f"/v1/state/{key}?trace", value, headers=ADMIN)
    assert written.status == 200, written.body


async def status_of(agent: Served, token: dict[str, str]) -> int:
    """200 if the agent accepts the token."""
    return (await agent.ask("GET", "/v1/token", headers=token)).status


@asynccontextmanager
async def full_of_secrets():
    """Two agents with values, owners, schemas, conflicts and traces in `app.web`, and others that are hidden, and headers of a token
    for the former."""
    async with served("us-east", "us-west", tokens=FILES) as pair:
        for agent in pair:
            await put(agent, f"app.web.{agent.agent.config.name}", 1)
            await put(agent, f"app.{HIDDEN}", {"password": HIDDEN})
        await agree(pair)
        async with cut(pair):
            for number, agent in enumerate(pair):
                await put(agent, "app.web.title", f"title {number}")
                await put(agent, f"app.{HIDDEN}.password", f"{HIDDEN} {number}")
        agent = pair[0]
        for owner, key in (("web", "app.web.owned"), (HIDDEN, f"app.{HIDDEN}.owned")):
            owned = await agent.ask(
                "PUT", f"/v1/sets/{owner}?prefix={key}", {"a": 1}, headers=ADMIN
            )
            assert owned.status == 200, owned.body
        for key in ("app.web", f"app.{HIDDEN}"):
            schema = {"type": "object", "title": key}
            assert (
                await agent.ask("PUT", f"/v1/schemas/{key}", schema, headers=ADMIN)
            ).status == 200
        yield agent, await create(agent, "web", write=["app.web"])


async def test_no_door_shows_what_a_token_may_not_read():
    async with full_of_secrets() as (agent, web):
        places = ["", "app", "app.web", f"app.{HIDDEN}", f"app.{HIDDEN}.password", "app.hiden", "$owner", "$schema",
                  f"$owner.app.{HIDDEN}", f"$schema.app\\.{HIDDEN}", "$swarm", "$token", "$token.web", "\\$token", "a\\pp"]  # fmt: skip
        dots = [each.document["dot"] for each in [
            await agent.ask("PUT", f"/v1/state/{key}?trace", 1, headers=ADMIN)
            for key in ("app.web.x", f"app.{HIDDEN}.x")
        ]]  # fmt: skip
        shown = b""
        for operation in TABLE.operations:
            if operation.method != "GET" or operation.scope == "open":
                continue
            path, parameter, _ = operation.path.partition("{")
            for place in [*places, HIDDEN, "web", *dots] if parameter else [""]:
                for query in ("", "?keys") if path.startswith("/v1/state") else ("",):
                    answer = await agent.ask("GET", f"{path}{quote(place)}{query}", headers=web)
                    assert answer.status in (200, 400, 403, 404, 409, 422), answer
                    if answer.status == 200:
                        shown += answer.body
        assert HIDDEN.encode() not in shown
        assert tokens.HASHED.encode() not in shown
        for seen in (
            "app.web.title",
            "title 0",
            "title 1",
            '"owner":"web"',
            '"title":"app.web"',
            dots[0],
        ):
            assert seen.encode() in shown, seen


def written(agent):
    """All leaves as they are, but for what an agent records by itself."""
    reader = agent.agent.node.state.reader
    roots = ("", "$owner", "$schema", "$token", "$swarm")
    keys = {key for root in roots for key in reader.leaves(root)}
    return {key: reader.leaf(key) for key in keys if not key.startswith("$swarm.memory.")}


async def test_no_door_changes_what_a_token_may_not_write():
    async with full_of_secrets() as (agent, web):
        await put(agent, "top", 5)
        other = await create(agent, "top", write=["top.of"])
        before = written(agent)
        values = {"key": f"app.{HIDDEN}", "value": 1}
        for operation in TABLE.operations:
            if operation.method == "GET":
                continue
            path, parameter, _ = operation.path.partition("{")
            places = ["app", f"app.{HIDDEN}.new", "application", "app.we", HIDDEN]
            for place in places if parameter else [""]:
                for value in (values, {}):
                    answer = await agent.ask(operation.method, f"{path}{place}", value, headers=web)
                    if operation.path == "/v1/batch" and value:
                        assert answer.document["error"]["status"] == 403
                    elif answer.status == 200:  # of an owner without keys nothing was to be deleted
                        assert operation.path == "/v1/batch" or answer.document.get("dot", "") == ""
                    else:
                        assert answer.status in (400, 403, 404, 422), answer
        for path, value in (
            ("sets/web?prefix=app", {HIDDEN: {"x": 1}}),
            ("sets/hidden", {HIDDEN: {"x": 1}}),
        ):
            answer = await agent.ask("PUT", f"/v1/{path}", value, headers=web)
            assert (answer.status, answer.reason) == (403, "forbidden"), answer
            assert "password" not in answer.document["detail"]
        # Of another owner it gets to see and to change what is its own, which is nothing.
        for query in ("?dry_run", ""):
            answer = await agent.ask("PUT", f"/v1/sets/hidden{query}", {}, headers=web)
            assert (answer.status, answer.document["deleted"]) == (200, [])
        # What stands above would have to go.
        answer = await agent.ask("PUT", "/v1/state/top.of", 1, headers=other)
        assert (answer.status, answer.reason) == (403, "forbidden")
        assert "what 'top.of' would replace elsewhere" in answer.document["detail"]
        assert "app.hidden" in str(sorted(before))
        assert written(agent) == before


async def test_a_narrowed_token_works_without_being_registered(agent):
    part = ("app.web", "shop")
    reads, writes = (Part(access, part).token(*FILES_PAIR) for access in ("read", "write"))
    await put(agent, "app", {"web": {"ttl": 60}, HIDDEN: 1})
    for token, status in ((reads, 403), (writes, 200)):
        headers = bearer(token)
        assert (await agent.ask("GET", "/v1/state/app.web", headers=headers)).status == 200
        assert (await agent.ask("GET", "/v1/state/app", headers=headers)).status == 403
        assert (await agent.ask("GET", "/v1/tokens", headers=headers)).status == 403
        changed = await agent.ask("PUT", "/v1/state/app.web.ttl", 61, headers=headers)
        assert changed.status == status, changed.body
        assert (await agent.ask("PUT", "/v1/state/app.x", 1, headers=headers)).status == 403
    keys, _, code = reads.partition(".")
    wider = Part("read", ("",)).token(*FILES_PAIR).partition(".")[0]
    foreign = Part("read", part).token("another", "swarm")
    unreadable = Part("read", ("a..b",)).token(*FILES_PAIR)
    for token in (f"{wider}.{code}", f"{keys}.", keys, "~", "~.", foreign, unreadable):
        answer = await agent.ask("GET", "/v1/token", headers=bearer(token))
        assert (answer.status, answer.reason) == (401, "unauthorised"), token


async def test_a_refusal_says_what_is_missing_and_not_what_there_is(agent):
    await put(agent, "app.there", 1)
    web = await create(agent, "web", read=["app.web"], write=["app.web.b", "app.web.b.c"])
    details = []
    for key in ("app.there", "app.gone"):
        for headers in ({}, {"If-None-Match": '"1", "2"'}, {"If-Match": '"1"'}):
            for method in ("GET", "PUT"):
                answer = await agent.ask(
                    method,
                    f"/v1/state/{key}",
                    None if method == "GET" else 1,
                    headers=web | headers,
                )
                assert (answer.status, answer.reason) == (403, "forbidden")
                details.append(answer.document["detail"].replace(key, "KEY"))
    assert len(set(details)) == 2
    assert "this token may read app.web, app.web.b, but not 'KEY'" in details[0]
    own = (await agent.ask("GET", "/v1/token", headers=web)).document
    assert (own["name"], own["read"], own["write"], own["admin"]) == (
        "web",
        ["app.web"],
        ["app.web.b"],
        False,
    )
    for headers, admin in ((ADMIN, True), (READER, False)):
        own = (await agent.ask("GET", "/v1/token", headers=headers)).document
        assert (own["name"], own["read"], own["admin"]) == (None, [""], admin)


async def test_a_set_from_the_top_takes_rights_to_its_keys_only(agent):
    web = await create(agent, "web", write=["app.web"])
    values = {"app": {"web": {"ttl": 60}}}
    for query in ("?dry_run", "?wait=converged"):
        written = await agent.ask("PUT", f"/v1/sets/team{query}", values, headers=web)
        assert written.document["created"] == ["app.web.ttl"]
    values["app"]["db"] = 1
    assert (await agent.ask("PUT", "/v1/sets/team", values, headers=web)).status == 403
    given_up = await agent.ask("DELETE", "/v1/sets/team", headers=web)
    assert given_up.document["deleted"] == ["app.web.ttl"]


async def test_nobody_can_spoil_a_set_by_writing_in_the_name_of_its_owner(agent):
    bill, shop = [await create(agent, name, write=[name]) for name in ("bill", "shop")]
    for place, headers, status in (
        ("bill", bill, 200),
        ("shop", shop, 200),
        ("bill", shop, 403),
    ):
        set_path = f"/v1/sets/team?prefix={place}"
        written = await agent.ask("PUT", set_path, {"a": 1}, headers=headers)
        assert written.status == status, written.body
    written = await agent.ask("PUT", "/v1/sets/team", {"bill": {"b": 1}}, headers=bill)
    assert (written.document["created"], written.document["deleted"]) == (
        ["bill.b"],
        ["bill.a"],
    )
    assert agent.agent.read("shop.a").value == 1


async def test_the_history_has_the_name_of_the_token(agent):
    web = await create(agent, "web", write=["app"])
    await agent.ask("PUT", "/v1/state/app.a?author=somebody", 1, headers=web)
    await agent.ask("PUT", "/v1/state/app.a?author=somebody", 2, headers=ADMIN)
    found = await agent.ask("GET", "/v1/history/app.a", headers=web)
    assert [each["author"] for each in found.document["versions"]] == ["somebody", "web"]


async def test_the_history_tells_administrators_who_did_what(agent):
    boss = await create(agent, "boss", admin=True)
    await create(agent, "web", read=["app"])
    for method, path, value in (
        ("PUT", "/v1/schemas/app", {"type": "object"}),
        ("DELETE", "/v1/schemas/app", None),
        ("PATCH", "/v1/config", {"fanout": 4}),
        ("POST", "/v1/tokens/web", {}),
        ("DELETE", "/v1/tokens/web", None),
    ):
        done = await agent.ask(method, path, value, headers=boss)
        assert done.status == 200, done.body
    for key, authors in (
        ("$schema.app", ["boss", "boss"]),
        ("$swarm.config.fanout", ["boss"]),
        ("$token.web", ["boss", "boss", ""]),
    ):
        found = await agent.ask("GET", f"/v1/history/{key}", headers=boss)
        assert [each["author"] for each in found.document["versions"]] == authors
        assert tokens.HASHED.encode() not in found.body
    assert found.document["versions"][1]["value"]["read"] == ["app"]
    reader = await agent.ask("GET", "/v1/history/$token.web", headers=READER)
    assert reader.status == 403


async def test_schemas_above_tell_a_writer_nothing_of_other_values(agent):
    await put(agent, "app", {"web": {}, "db": HIDDEN})
    schema = {
        "maxProperties": 2,
        "properties": {"web": {"additionalProperties": {"const": HIDDEN}}},
    }
    assert (await agent.ask("PUT", "/v1/schemas/app", schema, headers=ADMIN)).status == 200
    web = await create(agent, "web", write=["app.web", "app.new"])
    for key in ("app.new", "app.web.x"):
        refused = await agent.ask("PUT", f"/v1/state/{key}", 1, headers=web)
        assert refused.reason == "schema-violated"
        assert HIDDEN.encode() not in refused.body


async def test_only_administrators_manage_tokens(agent):
    everything = await create(agent, "everything", read=[""], write=[""])
    boss = await create(agent, "boss", admin=True, lifetime="1h")
    for headers in (everything, READER):
        for method, path, value in (
            ("GET", "", None),
            ("POST", "", {"name": "x", "admin": True}),
            ("POST", "/boss", {}),
            ("DELETE", "/boss", None),
        ):
            answer = await agent.ask(method, f"/v1/tokens{path}", value, headers=headers)
            assert (answer.status, answer.reason) == (403, "forbidden")
    listed = await agent.ask("GET", "/v1/tokens", headers=boss)
    assert [each["name"] for each in listed.document["tokens"]] == ["boss", "everything"]
    assert (await agent.ask("DELETE", "/v1/tokens/everything", headers=boss)).status == 200
    assert await status_of(agent, everything) == 401
    assert (await agent.ask("PATCH", "/v1/config", {"fanout": 4}, headers=boss)).status == 200


@pytest.mark.parametrize(
    ("name", "rights", "status"),
    [
        ("web", {}, 422),
        ("web", {"read": ["$swarm"]}, 422),
        ("web", {"read": ["a..b"]}, 422),
        ("web", {"read": "app"}, 422),
        ("web", {"read": ["a"] * 33}, 422),
        ("web", {"read": ["a"], "lifetime": "soon"}, 422),
        ("We b", {"read": ["a"]}, 422),
        ("a.b", {"read": ["a"]}, 422),
        ("web\n", {"read": ["a"]}, 422),
        ("taken", {"read": ["a"]}, 409),
    ],
)
async def test_tokens_of_no_use_are_refused(agent, name, rights, status):
    await create(agent, "taken", read=["a"])
    answer = await agent.ask("POST", "/v1/tokens", {"name": name, **rights}, headers=ADMIN)
    assert answer.status == status, answer


async def test_the_number_of_tokens_is_bounded(agent, monkeypatch):
    monkeypatch.setattr(tokens, "MAX_TOKENS", 2)
    for name in ("a", "b"):
        await create(agent, name, read=["a"])
    answer = await agent.ask("POST", "/v1/tokens", {"name": "c", "read": ["a"]}, headers=ADMIN)
    assert answer.reason == "too-many-tokens"
    await agent.ask("DELETE", "/v1/tokens/a", headers=ADMIN)
    await create(agent, "c", read=["a"])


async def test_a_new_secret_leaves_the_old_one_its_grace(agent, monkeypatch):
    old = await create(agent, "web", read=["app"], lifetime="2h")
    renewed = await agent.ask("POST", "/v1/tokens/web", {"grace": "1h"}, headers=ADMIN)
    new = bearer(renewed.document["token"])
    now = tokens_now(monkeypatch)
    for hours, statuses in ((0, (200, 200)), (1.01, (401, 200)), (2.01, (401, 401))):
        now(hours)
        found = [await status_of(agent, each) for each in (old, new)]
        assert tuple(found) == statuses
    now(1)
    await agent.ask("POST", "/v1/tokens/web", {"grace": "0"}, headers=ADMIN)
    assert await status_of(agent, new) == 401


async def test_a_token_that_is_renewed_twice_keeps_the_secret_in_use(agent):
    used = await create(agent, "web", read=["app"])
    for grace, status in (("1h", 200), ("1h", 200), ("0", 401)):
        await agent.ask("POST", "/v1/tokens/web", {"grace": grace}, headers=ADMIN)
        assert await status_of(agent, used) == status


def tokens_now(monkeypatch):
    """Sets the clock that tokens are judged by, in hours from now."""
    start = access.now_ms()
    return lambda hours: monkeypatch.setattr(
        access, "now_ms", lambda: start + round(hours * 3_600_000)
    )


async def test_a_token_expires_by_the_time_of_the_swarm(agent, monkeypatch):
    web = await create(agent, "web", read=["app"], lifetime="30m")
    tokens_now(monkeypatch)(1)
    assert await status_of(agent, web) == 401
    # Most others say that this machine's clock is an hour ahead.
    monkeypatch.setattr(SwarmClock, "corrected", lambda _, wall: wall - 3_600_000)
    assert await status_of(agent, web) == 200


@pytest.mark.parametrize(
    "token",
    [
        "web",
        "web.",
        "web.x",
        ".x",
        "nobody.x",
        "$token.web",
        "web.x.y",
        "web..",
        "höflich.ü",
        "w" * 4000,
    ],
)
async def test_unknown_tokens_are_all_refused_alike(agent, token):
    await create(agent, "web", read=["app"])
    answer = await agent.ask("GET", "/v1/token", headers=bearer(token))
    other = await agent.ask("GET", "/v1/token", headers=bearer("never-heard-of"))
    assert (answer.status, answer.body) == (401, other.body)


async def test_revoking_a_token_ends_its_access_and_streams():
    async with served("us-east", "us-west", tokens=FILES) as pair:
        east, west = pair
        web = await create(east, "web", read=["app"])
        await agree(pair)
        async with west.session.get(f"{west.url}/v1/state/app?watch", headers=web) as stream:
            assert stream.status == 200
            revoked = await east.ask("DELETE", "/v1/tokens/web", headers=ADMIN)
            assert revoked.document["token"] is None
            await stream.content.read()  # to its end
        assert await status_of(west, web) == 401
        again = await west.ask("DELETE", "/v1/tokens/web", headers=ADMIN)
        assert again.reason == "not-found"


async def test_streams_end_once_the_token_of_the_files_is_another(agent):
    async def lines():
        yield b'{"key": "a", "value": 1}\n'
        await until(lambda: agent.agent.read("a"))
        agent.server.set_tokens(Tokens(read="another", write="one"))
        yield b'{"key": "b", "value": 1}\n'

    async with agent.session.get(f"{agent.url}/v1/state?watch", headers=READER) as stream:
        assert stream.status == 200
        url = f"{agent.url}/v1/batch"
        async with agent.session.post(url, data=lines(), headers=ADMIN) as answer:
            acks = [json.loads(line) async for line in answer.content]
        assert [ack.get("error", {}).get("status") for ack in acks] == [None, 401]
        await stream.content.read()  # to its end


async def test_a_batch_goes_no_further_than_its_token(agent):
    web = await create(agent, "web", write=["app"])

    async def lines():
        yield b'{"key": "app.a", "value": 1}\n{"key": "b", "value": 1, "if_match": "x"}\n'
        await until(lambda: agent.agent.read("app.a"))
        await agent.ask("DELETE", "/v1/tokens/web", headers=ADMIN)
        yield b'{"key": "app.b", "value": 1}\n'

    async with agent.session.post(f"{agent.url}/v1/batch", data=lines(), headers=web) as answer:
        acks = [json.loads(line) async for line in answer.content]
    assert [ack.get("error", {}).get("status") for ack in acks] == [None, 403, 401]
    assert agent.agent.read("app.b") is None


async def test_each_side_of_a_cut_goes_by_what_it_has():
    async with served("us-east", "us-west", tokens=FILES) as pair:
        east, west = pair
        web = await create(east, "web", read=["app"])
        await agree(pair)
        async with cut(pair):
            new = await create(west, "new", read=["app"])
            await east.ask("DELETE", "/v1/tokens/web", headers=ADMIN)
            answers = [await status_of(each, headers) for each in pair for headers in (web, new)]
            assert answers == [401, 401, 200, 200]
        answers = [await status_of(each, headers) for each in pair for headers in (web, new)]
        assert answers == [401, 200, 401, 200]


# --- edges ----------------------------------------------------------------------------------------


async def test_an_edge_gets_what_its_token_may_read(agent, tmp_path):
    await put(agent, "app", {"web": {"ttl": 60}, HIDDEN: HIDDEN})
    await put(agent, "canary.us-east.app", {"web": {"ttl": 5}, HIDDEN: HIDDEN})
    web = await create(agent, "web", write=["app.web"])
    file = tmp_path / "token"
    file.write_text(web["Authorization"].removeprefix("Bearer "))
    async with edge_of(agent, token_file=file, prefixes=["app.web"]) as edge:
        assert edge.value("app") == {"web": {"ttl": 60}}
        assert edge.value("canary") == {"us-east": {"app": {"web": {"ttl": 5}}}}
        assert (await edge.ask("PUT", "/v1/state/app.web.ttl", 61)).status == 200
        assert (await edge.ask("PUT", f"/v1/state/app.{HIDDEN}", 61)).status == 403
        await edge.has("app.web.ttl", 61)
        await agent.ask("DELETE", "/v1/tokens/web", headers=ADMIN)
        await until(lambda: edge.follows is None)
        assert edge.value("app.web.ttl") == 61


async def test_an_edge_lends_its_own_rights_to_nobody_who_has_fewer(tmp_path):
    file = tmp_path / "token"
    file.write_text("administers")
    async with one_agent(tokens=FILES) as agent, edge_of(agent, token_file=file) as edge:
        await put(agent, "app", {"web": 1, HIDDEN: HIDDEN})
        edge.server.set_tokens(FILES)
        web = bearer(Part("write", ("app.web",)).token(*FILES_PAIR))
        await until(lambda: edge.value("app.web"))
        assert (await edge.ask("GET", "/v1/state/app.web", headers=web)).status == 200
        for method, path, value in (
            ("GET", f"/v1/history/app.{HIDDEN}", None),
            ("PUT", f"/v1/state/app.{HIDDEN}", 1),
            ("POST", "/v1/batch", {"key": f"app.{HIDDEN}", "value": 1}),
            ("PUT", f"/v1/sets/web?prefix=app.{HIDDEN}", {"a": 1}),
        ):
            assert (await edge.ask(method, path, value, headers=web)).status == 403, path
        assert (await edge.ask("PUT", "/v1/state/app.web", 2, headers=ADMIN)).status == 200


@pytest.mark.parametrize("prefixes", [None, ["app"], ["app.web", "app.hidden"], ["$token"]])
async def test_an_edge_that_asks_for_more_is_told_why_it_gets_nothing(agent, tmp_path, prefixes):
    web = await create(agent, "web", read=["app.web"])
    file = tmp_path / "token"
    file.write_text(web["Authorization"].removeprefix("Bearer "))
    async with edge_of(agent, token_file=file, prefixes=prefixes, level=False) as edge:
        await until(lambda: "this token may read app.web" in (edge.edge.upstream.trouble or ""))


async def test_edges_hold_no_tokens(agent, tmp_path, monkeypatch):
    monkeypatch.setattr(hub, "HASH_BEATS", 1)
    file = tmp_path / "token"
    file.write_text("reads-all")
    await create(agent, "before", read=["app"])
    async with edge_of(agent, token_file=file) as edge:
        await create(agent, "after", read=["app"])
        await agent.ask("DELETE", "/v1/tokens/before", headers=ADMIN)
        await put(agent, "app", 1)
        await edge.has("app", 1)
        assert edge.value("$token") is None
        held = edge.edge.replica.state.state_hash
        assert agent.agent.edges is not None
        sent = await until(lambda: agent.agent.edges._sign_of_life().state)
        assert sent == held != agent.agent.node.state.state_hash
        assert edge.edge.replica.wholes == 1
