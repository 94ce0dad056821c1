"""The page that agents serve: who gets it, what it may do in a browser, and what it shows of keys."""

from __future__ import annotations

import pytest

from gossipswarm_agent.api import page
from gossipswarm_agent.runtime.config import Tokens
from support.agent.served import Served, agree, cut, one_agent, served
from support.browser import browser, needs_browser
from support.waiting import until

TOKENS = Tokens(read="reads-only", write="writes-too")
WRITER = {"Authorization": "Bearer writes-too"}


async def test_the_page_is_served_without_a_token():
    async with one_agent(tokens=TOKENS) as agent:
        for path in ("/", "/ui"):
            answer = await agent.ask("GET", path)
            assert (answer.status, b"GossipSwarm" in answer.body) == (200, True)
        for file in page.FOLDER.iterdir():
            answer = await agent.ask("GET", f"/ui/{file.name}")
            assert (answer.status, answer.body) == (200, file.read_bytes())
            assert "default-src 'none'" in answer.headers["Content-Security-Policy"]


@pytest.mark.parametrize(
    "name", ["x.js", "../api/page.py", "..%2Fapi%2Fpage.py", "%00.js", "main.js/"]
)
async def test_nothing_but_the_page_is_served(agent, name):
    answer = await agent.ask("GET", f"/ui/{name}")
    assert answer.status == 404


async def test_links_of_other_sites_lead_to_the_page_and_frames_do_not(agent):
    for kind, status in [("document", 200), ("iframe", 403), ("script", 403)]:
        foreign = {"Sec-Fetch-Site": "cross-site", "Sec-Fetch-Dest": kind}
        assert (await agent.ask("GET", "/ui/", headers=foreign)).status == status
        assert (await agent.ask("GET", "/v1/agent", headers=foreign)).status == 403


async def test_a_traced_write_says_when_each_agent_had_it(pair):
    written = await pair[0].ask("PUT", "/v1/state/a?wait=converged&threshold=1", 1)
    path = f"/v1/convergence/{written.document['dot'].replace('/', '%2F')}"
    assert (await pair[0].ask("GET", path)).document["arrivals"] is None
    arrivals = (await pair[0].ask("GET", f"{path}?arrivals")).document["arrivals"]
    assert {each["agent"] for each in arrivals} == {each.agent.config.name for each in pair}
    assert [each["hop"] for each in arrivals] == [0, 1]


async def page_for(agent: Served, token: str) -> str:
    """Address of the page with a ticket for a token."""
    answer = await agent.ask("POST", "/v1/tickets", headers={"X-Gossipswarm-Token": token})
    return f"{agent.url}/ui/#ticket={answer.document['ticket']}"


async def test_a_ticket_gives_its_token_once(monkeypatch):
    async with one_agent(tokens=TOKENS) as agent:
        assert (await agent.ask("POST", "/v1/tickets")).status == 401
        path = (await page_for(agent, "reads-only")).replace("/ui/#ticket=", "/v1/tickets/")
        path = path.removeprefix(agent.url)
        assert (await agent.ask("POST", path)).document == {"token": "reads-only"}
        assert (await agent.ask("POST", path)).reason == "no-such-ticket"
        unused = [await page_for(agent, "reads-only") for _ in range(page.MAX_TICKETS + 1)]
        first, *_, last = (each.rpartition("=")[2] for each in unused)
        assert (await agent.ask("POST", f"/v1/tickets/{first}")).status == 404
        monkeypatch.setattr(page, "TICKET_SECONDS", 0.0)
        late = (await page_for(agent, "reads-only")).rpartition("=")[2]
        assert (await agent.ask("POST", f"/v1/tickets/{late}")).status == 404
        assert (await agent.ask("POST", f"/v1/tickets/{last}")).status == 200


@needs_browser
async def test_values_are_text_and_the_token_leaves_the_address(tmp_path):
    attack = "<img src=x onerror=\"document.title='taken'\"><script>alert(1)</script>"
    async with one_agent(tokens=TOKENS) as agent, browser(tmp_path) as tab:
        await agent.ask("PUT", "/v1/state/shop", {attack: attack}, headers=WRITER)
        await agent.ask("PUT", "/v1/state/big", 12345678901234567890, headers=WRITER)
        await tab.open(await page_for(agent, "reads-only"))
        await tab.sees("#history", "onerror", "12345678901234567890")
        assert await tab.run("location.href") == f"{agent.url}/ui/"
        assert await tab.run("document.querySelectorAll('img, main script').length") == 0
        assert await tab.run("document.title") != "taken"
        assert not await tab.run("document.querySelector('#editing').checkVisibility()")
        assert tab.complaints == []
    visited = b"".join(path.read_bytes() for path in tmp_path.rglob("History*"))
    assert b"reads-only" not in visited


@needs_browser
async def test_keys_are_found_changed_and_undone_by_keyboard(tmp_path):
    async with (
        served("us-east", "us-west", tokens=TOKENS) as [east, west],
        browser(tmp_path) as tab,
    ):
        await east.ask("PUT", "/v1/state/shop", {"ttl": 60, "new": {"ui": True}}, headers=WRITER)
        await east.ask("PUT", "/v1/state/billing", {"ttl": 5}, headers=WRITER)
        rights = {"name": "shop", "read": [], "write": ["shop"]}
        made = await east.ask("POST", "/v1/tokens", rights, headers=WRITER)
        await tab.open(await page_for(east, made.document["token"]))
        await tab.sees("#below", "shop")
        assert "billing" not in await tab.text("body")
        await tab.run("document.querySelector('#below a').focus()")
        await tab.press("Enter", "\r")
        await tab.sees("#below", "ttl", "60", "new")

        await tab.press("/", "/")
        await tab.call("Input.insertText", text="TTL")
        await tab.sees("#below", "1 key", "shop.ttl")
        await tab.run("document.querySelector('#below a').focus()")
        await tab.press("Enter", "\r")
        await tab.sees("#crumbs", "all keys › shop › ttl")

        await tab.run("document.querySelector('#editing summary').focus()")
        await tab.press("Enter", "\r")
        await until(lambda: tab.run("document.querySelector('#editor textarea').value === '60'"))
        await tab.run("document.querySelector('#editor textarea').select()")
        await tab.call("Input.insertText", text="61")
        await tab.run("document.querySelector('#editor button').focus()")
        await tab.press("Enter", "\r")
        await tab.sees("#outcome", "shop.ttl is saved")
        await tab.sees("#history", "version 2", "by shop", "60", "61")
        await tab.run("document.querySelector('#history button').focus()")
        label = await tab.run("document.activeElement.getAttribute('aria-label')")
        assert label == "Undo: shop.ttl, version 2"
        await tab.press("Enter", "\r")
        await tab.sees("#history", "version 3", "undo of version 2")
        await agree([east, west])
        assert west.agent.read("shop.ttl").value == 60
        assert tab.complaints == []


@needs_browser
async def test_typing_before_a_value_is_there_replaces_nothing(tmp_path):
    async with one_agent() as agent, browser(tmp_path) as tab:
        await agent.ask("PUT", "/v1/state/shop", {"ttl": 60, "rate": 5})
        await tab.open(f"{agent.url}/ui/#key=shop")
        await tab.sees("#below", "ttl")
        await tab.run(
            "location.hash = 'key=shop.ttl', new Promise((done) => addEventListener('hashchange', done))"
            ".then(() => { const form = document.querySelector('#editor');"
            " form.elements.value.value = '61'; form.dispatchEvent(new Event('input'));"
            " form.requestSubmit(); })"
        )
        await tab.sees("#outcome", "Not saved: shop.ttl is 60 by now")
        assert agent.agent.read("shop").value == {"ttl": 60, "rate": 5}


@needs_browser
async def test_changes_during_a_cut_are_saved_one_after_the_other(pair, tmp_path):
    await pair[0].ask("PUT", "/v1/state/shop.ttl", 60)
    await agree(pair)
    async with browser(tmp_path) as tab:
        await tab.open(f"{pair[0].url}/ui/#key=shop.ttl")
        await tab.sees("#below", "60")
        await until(lambda: tab.run("document.querySelector('#editor textarea').value === '60'"))
        async with cut(pair):
            for value in (61, 62):
                await tab.run(
                    "{ const form = document.querySelector('#editor');"
                    f" form.elements.value.value = '{value}'; form.elements.message.value = 'why';"
                    " form.dispatchEvent(new Event('input')); form.requestSubmit(); }"
                )
                await tab.sees("#outcome", "The write stands")
                assert pair[0].agent.read("shop.ttl").value == value
        await tab.run("document.querySelector('#editor').elements.value.value = '63'")
        await tab.run("document.querySelector('#editor').requestSubmit()")
        await tab.sees("#outcome", "shop.ttl is saved")
        assert await tab.run("document.querySelector('#editor').elements.message.value") == ""
