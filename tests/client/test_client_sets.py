"""Owned sets by both clients, against real agents."""

from __future__ import annotations

import pytest

from gossipswarm_agent.runtime.config import Tokens
from gossipswarm_client import Forbidden, HeldByOthers, NotConverged, NotFound
from support.agent.served import one_agent, served


async def test_sets_are_written_read_and_given_up(connect):
    async with served("us-east", "us-west") as [east, _], connect(east) as client:
        tried = await client.apply_set("web", {"ttl": 60}, prefix="app", dry_run=True)
        assert (tried.created, tried.dry_run, tried.convergence) == (["app.ttl"], True, None)
        written = await client.apply_set("web", {"ttl": 60}, prefix="app", wait=True, threshold=1)
        assert written.convergence.received == 2
        again = await client.apply_set("web", {"ttl": 60}, prefix="app", wait=True, threshold=1)
        assert (again.unchanged, again.dot) == (1, "")
        assert [(each.owner, each.keys) for each in await client.sets()] == [("web", 1)]
        assert (await client.owned_set("web", prefix="app")).keys == ["app.ttl"]
        assert (await client.remove_set("web", keep_keys=True)).kept == ["app.ttl"]
        with pytest.raises(NotFound):
            await client.owned_set("web")
        assert (await client.get("app.ttl")).value == 60


async def test_receipts_of_a_set_can_be_waited_for_later(client_of_two):
    await client_of_two.apply_set("web", {"ttl": 60})
    assert (await client_of_two.wait_for(threshold=1.0)).received == 2


async def test_keys_of_others_are_named_in_the_error(client, connect):
    await client.apply_set("ops", {"ttl": 60}, prefix="app")
    with pytest.raises(HeldByOthers) as refused:
        await client.apply_set("web", {"ttl": 1}, prefix="app")
    assert refused.value.held == [{"key": "app.ttl", "owner": "ops"}]


async def test_a_reader_may_look_at_sets_and_not_write_them(connect):
    tokens = Tokens(read="r" * 16, write="w" * 16)
    async with one_agent(tokens=tokens) as agent:
        async with connect(agent, token=tokens.write) as writer:
            await writer.apply_set("web", {"ttl": 60})
        async with connect(agent, token=tokens.read) as reader:
            assert (await reader.owned_set("web")).keys == ["ttl"]
            for refused in (reader.apply_set("web", {}), reader.remove_set("web")):
                with pytest.raises(Forbidden):
                    await refused


async def test_an_unchanged_set_that_others_lack_is_not_converged(connect):
    async with served("us-east", "us-west") as [east, west], connect(east) as client:
        await client.apply_set("web", {"ttl": 60}, wait=True, threshold=1.0)
        await west.agent.stop(leave=False)
        with pytest.raises(NotConverged) as late:
            await client.apply_set("web", {"ttl": 60}, wait=True, threshold=1.0, timeout=0.2)
        assert late.value.problem["set"]["unchanged"] == 1
