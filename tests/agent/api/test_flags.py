"""Feature flags: published SDKs of OpenFeature get them from any agent, and nobody can store one that fails or takes long."""

from __future__ import annotations

import json
import subprocess
import sys
from typing import Any

import pytest

from gossipswarm_agent.api import flags as door
from gossipswarm_agent.core.store import flags
from gossipswarm_agent.runtime.config import Tokens
from support.agent.openfeature import javascript, page, python
from support.agent.served import Served, agree, cut, one_agent

ONE, ALL = "/ofrep/v1/evaluate/flags/{}", "/ofrep/v1/evaluate/flags"
CHECKOUT = {
    "state": "ENABLED",
    "variants": {"new": "new-checkout", "old": "old-checkout"},
    "defaultVariant": "old",
    "targeting": {"if": [{"in": [{"var": "country"}, ["DE", "FR"]]}, "new"]},
    "metadata": {"team": "shop"},
}


async def evaluate(agent: Served, name: str, **context: Any) -> Any:
    return (await agent.ask("POST", ONE.format(name), {"context": context})).document


@pytest.mark.parametrize(
    ("value", "default"),
    [(True, False), ("blue", ""), (7, 0), (1.0, 0.5), ({"a": [1]}, {}), ([1, "a"], [])],
    ids=lambda value: type(value).__name__,
)
async def test_any_value_is_a_flag(agent: Served, value: Any, default: Any) -> None:
    await agent.put("flags.plain", value)
    await agent.put("flags.defined", {"variants": {"a": value}, "defaultVariant": "a"})
    plain = await python(agent.url, "plain", default)
    defined = await python(agent.url, "defined", default)
    assert (plain.value, plain.reason, plain.error_code) == (value, "STATIC", None)
    assert (defined.value, defined.reason, defined.variant) == (value, "STATIC", "a")


async def test_python_programs_get_what_targeting_says(agent: Served) -> None:
    await agent.put("flags.checkout", CHECKOUT)
    german = await python(agent.url, "checkout", "none", country="DE")
    assert (german.value, german.variant, german.reason) == (
        "new-checkout",
        "new",
        "TARGETING_MATCH",
    )
    assert german.flag_metadata == {"team": "shop"}
    other = await python(agent.url, "checkout", "none", country="US")
    assert (other.value, other.reason) == ("old-checkout", "DEFAULT")


async def test_a_share_of_users_gets_a_variant(agent: Served) -> None:
    rule = {"fractional": [["new", 20], ["old", 80]]}
    await agent.put("flags.checkout", {**CHECKOUT, "targeting": rule})
    answers = [await evaluate(agent, "checkout", targetingKey=f"user-{n}") for n in range(200)]
    assert 20 < sum(answer["variant"] == "new" for answer in answers) < 60
    assert answers[0] == await evaluate(agent, "checkout", targetingKey="user-0")


@pytest.mark.slow
async def test_javascript_programs_get_what_targeting_says(agent: Served) -> None:
    await agent.put("flags", {"checkout": CHECKOUT, "dark_mode": True, "rate": 0.5})
    [checkout, dark_mode, rate, missing] = await javascript(
        agent.url, {"country": "DE"}, checkout="none", dark_mode=False, rate=1, other="mine"
    )
    assert (checkout["value"], checkout["reason"]) == ("new-checkout", "TARGETING_MATCH")
    assert (dark_mode["value"], rate["value"]) == (True, 0.5)
    assert (missing["value"], missing["errorCode"]) == ("mine", "FLAG_NOT_FOUND")


@pytest.mark.slow
async def test_an_open_page_follows_a_flag_also_while_its_region_is_cut_off(
    pair: list[Served],
) -> None:
    east, west = pair
    await east.put("flags.checkout", CHECKOUT)
    await agree(pair)
    async with page(west.url, "checkout") as shown:
        assert await anext(shown) == "old-checkout"
        await east.put("flags.checkout.defaultVariant", "new")
        assert await anext(shown) == "new-checkout"
        async with cut(pair):
            await west.put("flags.checkout.defaultVariant", "old")
            assert await anext(shown) == "old-checkout"
            assert (await python(west.url, "checkout", "none")).value == "old-checkout"
            assert (await python(east.url, "checkout", "none")).value == "new-checkout"


@pytest.mark.parametrize("unset", [{"state": "DISABLED"}, {"defaultVariant": None}])
async def test_programs_use_their_own_default_where_the_flag_has_none(
    agent: Served, unset: dict[str, Any]
) -> None:
    await agent.put("flags.checkout", {**CHECKOUT, **unset})
    found = await python(agent.url, "checkout", "mine")
    assert (found.value, found.error_code) == ("mine", None)


async def test_a_trial_shows_in_its_region_only(pair: list[Served]) -> None:
    east, west = pair
    await east.put("flags.checkout", CHECKOUT)
    await east.put("canary.us-west.flags.checkout.defaultVariant", "new")
    await agree(pair)
    assert (await evaluate(east, "checkout"))["value"] == "old-checkout"
    assert (await evaluate(west, "checkout"))["value"] == "new-checkout"
    [flag] = (await west.ask("POST", ALL)).document["flags"]
    assert flag["value"] == "new-checkout"


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"variants": {}}, "flags.a.variants: "),
        ({"variants": {"on": True, "off": "no"}}, "one type, not boolean and string"),
        ({"defaultVariant": "secret"}, "defaultVariant is none of the variants"),
        ({"state": "secret"}, "state is neither ENABLED nor DISABLED"),
        ({"targetting": {}}, "unknown field `targetting`"),
        ({"targeting": {"iff": []}}, "'iff' is no operator"),
        ({"targeting": {"if": [], "in": []}}, "one operator was expected"),
        ({"targeting": {"reduce": [[], 1, 1]}}, "'reduce' is no operator"),
        ({"targeting": {"some": [{"var": "a"}, {"some": [{"var": ""}, True]}]}}, "steps"),
        ({"targeting": {"if": [{"var": "a"}, "onn"]}}, "a variant that does not exist"),
        ({"targeting": {"fractional": [["on", 1], ["of", 9]]}}, "a variant that does not exist"),
        ({"targeting": {"==": [{"var": "a"}, 1]}}, "a comparison gives true or false"),
        ({"targeting": {"sem_ver": [{"var": "a"}, "=>", "1.0.0"]}}, "'=>' compares no versions"),
        ({"metadata": {"a": [1]}}, "flags.a.metadata"),
    ],
    ids=str,
)
async def test_definitions_that_cannot_be_evaluated_are_refused(
    agent: Served, wrong: dict[str, Any], said: str
) -> None:
    whole = {"variants": {"on": True, "off": False}, "defaultVariant": "on"}
    for key in ("flags.a", "canary.us-east.flags.a"):
        refused = await agent.ask("PUT", f"/v1/state/{key}", {**whole, **wrong})
        assert (refused.status, refused.reason) == (422, "invalid-flag")
        assert said in refused.document["detail"]
        assert (await agent.ask("GET", f"/v1/state/{key}")).status == 404


async def test_rules_may_give_each_variant_and_what_a_context_has(agent: Served) -> None:
    variants = {"variants": {"on": 1, "off": 2, "true": 3, "false": 4}}
    for rule in (
        {"if": [{"var": "a"}, "on", {"==": [{"var": "b"}, "x"]}, "off", None]},
        {"if": [{"var": "a"}, {"fractional": [{"var": "b"}, ["on", 1], ["off"]]}]},
        {"and": [{"var": "a"}, {"in": ["x", {"var": "b"}]}]},
        {"var": "variant"},
    ):
        await agent.put("flags.a", {**variants, "targeting": rule})


async def test_what_regions_have_broken_together_concerns_that_flag_alone(
    pair: list[Served],
) -> None:
    east, west = pair
    await east.put("flags", {"checkout": {**CHECKOUT, "targeting": {}}, "dark_mode": True})
    await agree(pair)
    async with cut(pair):
        await east.put("flags.checkout.defaultVariant", "new")
        assert (await west.ask("DELETE", "/v1/state/flags.checkout.variants.new")).status == 200
    for agent in pair:
        assert (await python(agent.url, "checkout", "mine")).error_code == "PARSE_ERROR"
        broken, sound = (await agent.ask("POST", ALL)).document["flags"]
        assert (broken["errorCode"], sound["value"]) == ("PARSE_ERROR", True)
    await east.put("flags.checkout.defaultVariant", "old")
    assert (await evaluate(east, "checkout"))["value"] == "old-checkout"


async def test_errors_have_the_codes_of_the_protocol(agent: Served) -> None:
    missing = await agent.ask("POST", ONE.format("none"), {})
    assert (missing.status, missing.reason) == (404, "flag-not-found")
    assert missing.document["errorCode"] == "FLAG_NOT_FOUND"
    assert (await python(agent.url, "none", "mine")).error_code == "FLAG_NOT_FOUND"
    for body in (b"{", b'{"context": 1}', b'{"context": {"a": [%s1]}}' % (b"1," * flags.MAX_ITEMS)):
        for path in (ONE.format("none"), ALL):
            refused = await agent.ask("POST", path, body=body)
            assert (refused.status, refused.document["errorCode"]) == (400, "INVALID_CONTEXT")
    rule = {"variants": {"a": 1}, "targeting": {"/": [1, {"var": "by"}]}}
    await agent.put("flags.rate", rule)
    failed = await agent.ask("POST", ONE.format("rate"), {"context": {"by": 0}})
    assert (failed.status, failed.document["errorCode"]) == (400, "PARSE_ERROR")


async def test_a_token_gets_the_flags_that_it_may_read() -> None:
    admin = {"Authorization": "Bearer administers"}
    async with one_agent(tokens=Tokens(read="reads", write="administers")) as agent:
        await agent.ask("PUT", "/v1/state/flags", {"a": 1, "b": 2}, headers=admin)
        made = await agent.ask(
            "POST", "/v1/tokens", {"name": "web", "read": ["flags.a"]}, headers=admin
        )
        web = {"Authorization": f"Bearer {made.document['token']}"}
        for path, headers, status in (
            (ONE.format("a"), web, 200),
            (ONE.format("b"), web, 403),
            (ALL, web, 403),
            (ALL, {"Authorization": "Bearer reads"}, 200),
            (ALL, {}, 401),
        ):
            assert (await agent.ask("POST", path, headers=headers)).status == status


async def test_an_answer_that_has_not_changed_is_not_sent_again(agent: Served) -> None:
    await agent.put("flags.checkout", CHECKOUT)
    first = await agent.ask("POST", ALL, {})
    known = {"If-None-Match": first.headers["ETag"]}
    assert (await agent.ask("POST", ALL, {}, headers=known)).status == 304
    german = {"context": {"country": "DE"}}
    assert (await agent.ask("POST", ALL, german, headers=known)).status == 200
    await agent.put("flags.checkout.defaultVariant", "new")
    assert (await agent.ask("POST", ALL, {}, headers=known)).status == 200


async def test_followers_get_a_new_ticket_after_a_restart(
    agent: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    first = await agent.ask("POST", ALL, {})
    monkeypatch.setattr(door, "_TICKET", "of-another-process")
    again = await agent.ask("POST", ALL, {}, headers={"If-None-Match": first.headers["ETag"]})
    assert again.status == 200
    assert "of-another-process" in again.document["eventStreams"][0]["endpoint"]["requestUri"]


async def test_events_tell_also_of_what_changed_before_they_were_followed(agent: Served) -> None:
    [stream] = (await agent.ask("POST", ALL)).document["eventStreams"]
    path = stream["endpoint"]["requestUri"]
    await agent.put("flags.dark_mode", True)
    async with agent.session.get(agent.url + path) as response:
        while not (line := await response.content.readline()).startswith(b"data: "):
            assert line
    assert json.loads(line.removeprefix(b"data: ")) == {"type": "refetchEvaluation"}
    assert (await agent.ask("GET", path.replace("ticket=", "ticket=x"))).status == 404


async def test_an_agent_without_the_evaluator_tells_plain_values(
    agent: Served, monkeypatch: pytest.MonkeyPatch
) -> None:
    await agent.put("flags", {"checkout": CHECKOUT, "dark_mode": True})
    door._compile.cache_clear()
    monkeypatch.setitem(sys.modules, "openfeature.contrib.tools.flagd.core", None)
    assert (await evaluate(agent, "dark_mode"))["value"] is True
    refused = await agent.ask("POST", ONE.format("checkout"))
    assert (refused.status, refused.reason) == (503, "cannot-evaluate")


def test_agents_do_not_load_the_evaluator_before_it_is_needed() -> None:
    listing = "import sys, gossipswarm_agent.agent_program, gossipswarm_agent.api.table; print(*sys.modules)"
    done = subprocess.run(
        [sys.executable, "-c", listing], capture_output=True, text=True, check=True
    )
    assert "gossipswarm_agent.api.flags" in done.stdout
    assert not {"openfeature", "json_logic", "cbor2"}.intersection(done.stdout.split())
