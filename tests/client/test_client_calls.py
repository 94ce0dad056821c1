"""The blocking and the asynchronous client, each in every test, against real agents."""

from __future__ import annotations

import asyncio
from typing import Any

import pytest

from gossipswarm_agent.runtime.config import Tokens
from gossipswarm_client import (
    AsyncClient,
    Change,
    Client,
    Degraded,
    Forbidden,
    GossipSwarmError,
    Invalid,
    NotConverged,
    NotFound,
    PreconditionFailed,
    TimedOut,
    TooLarge,
    Unauthorised,
    Unreachable,
)
from support.agent.served import one_agent
from support.ports import free_port
from support.waiting import SECONDS, until


async def test_values_are_set_read_patched_and_deleted(client):
    written = await client.set("app.config", {"ttl": 1, "ui": True})
    assert (written.key, written.version, written.changed) == ("app.config", 1, 2)
    assert written.convergence is None

    await client.patch("app.config", {"ttl": 2, "ui": None})
    found = await client.get("app.config")
    assert found.value == {"ttl": 2}
    assert (found.agent, found.region, found.degraded) == ("agent-0", "us-east", False)

    deleted = await client.delete("app.config")
    assert deleted.changed == 1
    with pytest.raises(NotFound) as caught:
        await client.get("app.config")
    assert caught.value.reason == "not-found"
    assert await client.find("app.config") is None


@pytest.mark.parametrize(
    "key", ["file-metadata/a b.py", r"host\.name", "ключ", "50%", "a?b#c&d", "/a//b/./c/"]
)
async def test_keys_are_escaped(client, key):
    await client.set(key, "täxt\n")
    assert (await client.get(key)).value == "täxt\n"
    assert [each async for each in client.keys()] == [key]  # noqa: SIM118


async def test_writes_can_be_conditional(client):
    first = await client.set("a", {"x": 1}, whole=True, if_none_match="*")
    assert first.changed == 1
    await client.set("a", 2, if_match=first.etag)
    with pytest.raises(PreconditionFailed):
        await client.set("a", 3, if_match=first.etag)
    with pytest.raises(PreconditionFailed):
        await client.delete("nothing", if_match="*")
    assert (await client.get("a")).value == 2


async def test_writes_with_one_request_id_are_one_write(client):
    first = await client.set("a", 1, request_id="once")
    await client.set("a", 2)
    assert await client.set("a", 1, request_id="once") == first
    assert (await client.get("a")).value == 2


async def test_batches_yield_acknowledgements_in_order(client):
    lines: list[Any] = [{"key": f"list.k{n:04}", "value": "x" * 100, "id": n} for n in range(1100)]
    lines[17]["key"] = "bad..key"
    acks = [ack async for ack in client.batch(lines)]
    assert [ack.id for ack in acks] == list(range(1100))
    assert [ack.id for ack in acks if not ack.ok] == [17]
    assert acks[17].error["reason"] == "invalid-key"
    assert acks[18].dot
    assert acks[18].version == 1
    del lines[17]
    # They take several pages.
    assert [key async for key in client.keys("list")] == [line["key"] for line in lines]
    assert [ack async for ack in client.batch([])] == []


async def test_batches_have_the_author_of_their_client(agent, connect):
    async with connect(agent, author="deploy-bot") as client:
        lines = [{"key": "a", "value": 1}, {"key": "b", "value": 1, "author": "eve"}]
        assert [ack.ok async for ack in client.batch(lines)] == [True, True]
        if isinstance(client, AsyncClient):

            async def source():
                yield {"key": "a", "value": 2}

            assert [ack.ok async for ack in client.batch(source())] == [True]
        assert {each.author for each in (await client.history("a")).versions} == {"deploy-bot"}
        assert {each.author for each in (await client.history("b")).versions} == {"eve"}


async def test_transactions_write_everything_or_nothing(client):
    await client.set("held", 1)
    acks = await client.transaction(
        [{"key": "a", "value": 1}, {"op": "delete", "key": "held"}, {"key": "b.c", "value": None}]
    )
    assert [ack.version for ack in acks] == [1, 2, 1]
    assert (await client.get("")).value == {"a": 1, "b": {"c": None}}
    for refused, error in (
        ({"key": "b", "value": 2, "if_match": "old"}, PreconditionFailed),
        ({"key": "b..c", "value": 2}, Invalid),
        ({"key": "b"}, Invalid),
    ):
        with pytest.raises(error):
            await client.transaction([{"key": "a", "value": 2}, refused])
    assert (await client.get("a")).value == 1
    assert await client.transaction([]) == []


async def test_errors_in_the_source_of_a_batch_are_raised(client):
    def lines():
        yield {"key": "a", "value": 1}
        raise KeyError("broken source")

    with pytest.raises(KeyError, match="broken source"):
        [ack async for ack in client.batch(lines())]


async def test_watches_begin_now_and_survive_a_lost_connection(agent, client):
    await client.set("app", {"a": 0, "earlier": 0})
    changes = client.watch("app")
    upcoming = asyncio.ensure_future(anext(changes))
    await until(lambda: len(agent.agent.watchers) == 1)
    await agent.ask("PUT", "/v1/state/app.a", 1)
    change = await upcoming
    assert isinstance(change, Change)
    assert (change.key, change.value, change.deleted) == ("app.a", 1, False)
    assert (change.initial, change.resync) == (False, False)

    upcoming = asyncio.ensure_future(anext(changes))
    for connection in agent.server.connections:
        connection.force_close()
    await agent.ask("PUT", "/v1/state/app.b", 2)
    assert (await upcoming).key == "app.b"
    await changes.aclose()


async def test_watches_from_an_unknown_id_start_over(client):
    await client.set("app.a", 1)
    changes = client.watch("app", since="elsewhere-1")
    change = await anext(changes)
    assert (change.key, change.resync) == ("app.a", True)
    await changes.aclose()


async def test_watches_can_time_out(client):
    with pytest.raises(TimedOut):
        [change async for change in client.watch("app", timeout=0.2)]


async def test_convergence_can_be_awaited(client_of_two):
    client = client_of_two
    with pytest.raises(NotFound, match="no traced write"):
        await client.wait_for()
    written = await client.set("a", 1, wait=True, threshold=1.0)
    assert (written.convergence.converged, written.convergence.received) == (True, 2)
    written = await client.set("a", 2, trace=True)
    reached = await client.wait_for("convergence-reached", threshold=0.95)
    assert (reached.dot, reached.share) == (written.dot, 1.0)
    assert (await client.convergence(written.dot)).converged
    assert (await client.recent_convergence())[0].dot == written.dot
    assert (await client.convergence_stats()).samples >= 1


async def test_the_latest_write_of_anybody_is_awaited(agent, client):
    dot = (await agent.ask("PUT", "/v1/state/a?trace", 1)).document["dot"]
    assert (await client.wait_for()).dot == dot


async def test_waiting_for_convergence_can_time_out(client_of_two):
    client = client_of_two
    await client.set_drop_list(["us-west"], ["us-west"])
    await client.set("a", 1, trace=True)
    with pytest.raises(NotConverged) as caught:
        await client.wait_for(threshold=1.0, timeout=0.3)
    assert caught.value.problem["convergence"]["received"] == 1
    with pytest.raises(NotConverged) as caught:
        await client.set("b", 1, wait=True, threshold=1.0, timeout=0.2)
    assert caught.value.problem["written"]["key"] == "b"


async def test_partitions_can_be_awaited(client_of_two):
    client = client_of_two
    await client.set_drop_list(["us-west"], ["us-west"])
    detected = await client.wait_for("partition-detected", timeout=SECONDS)
    assert detected.status == "partitioned"
    assert len((await client.partition()).groups) == 2
    assert (await client.set_drop_list()).inbound == []
    assert (await client.wait_for("partition-healed", timeout=SECONDS)).status == "healthy"
    with pytest.raises(TimedOut):
        await client.wait_for("partition-detected", timeout=0.2)
    with pytest.raises(ValueError, match="convergence-reached, ready"):
        await client.wait_for("the-end")


async def test_the_swarm_is_described_and_administered(client_of_two):
    client = client_of_two
    assert (await client.wait_for("ready")).status == "ready"
    assert await client.ready() is True
    assert (await client.agent()).name == "agent-0"
    assert [member.name for member in await client.members()] == ["agent-0", "agent-1"]
    assert [region.name for region in await client.regions()] == ["us-east", "us-west"]
    found = await client.swarm()
    assert [(each.name, each.region, each.report["ready"]) for each in found.members] == [
        ("agent-0", "us-east", True),
        ("agent-1", "us-west", True),
    ]
    assert found.partition["status"] == "healthy"
    assert (await client.partition()).status == "healthy"
    conflicts = await client.conflicts()
    assert (conflicts.open, conflicts.history) == ([], [])
    assert "gossipswarm_leaves" in await client.metrics()

    assert (await client.configure(fanout=5)).settings["fanout"] == 5
    assert (await client.config()).settings["fanout"] == 5
    assert (await client.anti_entropy("agent-1")).peer == "agent-1"
    assert await client.keyring() == []
    assert await client.reset_peers() >= 0
    assert await client.release() == []
    assert (await client.drop_list()).outbound == []
    assert await client.degraded_mode(True, scope="agent") is True
    with pytest.raises(Degraded) as caught:
        await client.set("a", 1)
    assert caught.value.retry_after > 0
    assert await client.degraded_mode(False, scope="agent") is False


async def test_errors_carry_the_problem(client):
    await client.set("app.config", 1)
    with pytest.raises(NotFound) as caught:
        await client.get("app.confg")
    assert caught.value.suggestions == ["app.config"]
    with pytest.raises(Invalid, match="empty segment") as caught:
        await client.set("a..b", 1)
    assert (caught.value.status, caught.value.reason) == (422, "invalid-key")
    with pytest.raises(Invalid, match="did you mean fanout"):
        await client.configure(fanuot=3)
    with pytest.raises(TooLarge):
        await client.set("a", "x" * (1 << 20))
    with pytest.raises(ValueError, match="JSON"):
        await client.set("a", float("nan"))
    assert (await client.get("app.config")).value == 1  # and the client goes on working


async def test_any_request_can_be_made(client):
    query = {"trace": True, "op": "leaf"}
    await client.request("PUT", "/v1/state/a", body={"x": 1}, query=query)
    assert (await client.request("GET", "/v1/state/a"))["value"] == {"x": 1}
    with pytest.raises(Invalid, match="did you mean watch"):
        await client.request("GET", "/v1/state", query={"wach": True})


async def test_tokens_are_sent(connect):
    async with one_agent(tokens=Tokens(read="r", write="w")) as agent:
        async with connect(agent, token="w") as client:
            await client.set("a", 1)
        async with connect(agent, token="r") as client:
            assert (await client.get("a")).value == 1
            with pytest.raises(Forbidden):
                await client.set("a", 2)
            with pytest.raises(Forbidden):
                [ack async for ack in client.batch([{"key": "a", "value": 1}] * 2000)]
        async with connect(agent) as client:
            with pytest.raises(Unauthorised):
                await client.get("a")
            with pytest.raises(Unauthorised):
                await anext(client.watch())


async def test_unreachable_agents_raise_unreachable(connect):
    async with connect(f"http://127.0.0.1:{free_port()}", retries=0) as client:
        with pytest.raises(Unreachable):
            await client.get("a")
        with pytest.raises(Unreachable):
            await anext(client.watch())
        with pytest.raises(Unreachable):
            await anext(client.batch([{"key": "a", "value": 1}]))
        assert issubclass(Unreachable, GossipSwarmError)
    async with connect(f"http://{'a' * 64}.example:1", retries=0) as client:
        with pytest.raises(Unreachable):
            await client.get("a")


async def test_stale_connections_are_replaced(connect, agent):
    async with connect(agent, retries=1) as client:
        await client.set("a", 1)
        for connection in agent.server.connections:
            connection.force_close()
        assert (await client.set("a", 2)).version == 2


@pytest.mark.parametrize(
    "url",
    [
        "ftp://host:1",
        "http://",
        "http://host:port",
        "http://host:99999",
        "http://u@h:1",
        "http://h:1/?q",
        "http://fd00::1:7601",
    ],
)
def test_invalid_urls_are_refused(url):
    for client in (Client, AsyncClient):
        with pytest.raises(ValueError, match=r"expected|not a port|in brackets"):
            client(url)


async def test_asynchronous_sources_are_sent_line_by_line(agent):
    answered = asyncio.Event()

    async def lines():
        yield {"key": "a", "value": 1}
        async with asyncio.timeout(SECONDS):
            await answered.wait()
        yield {"key": "b", "value": 2}

    async with AsyncClient(agent.url) as client:
        acks = []
        async for ack in client.batch(lines()):
            acks.append(ack)
            answered.set()
        assert len(acks) == 2
