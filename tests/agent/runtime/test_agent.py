"""Agents keep what they acknowledged, say why they cannot start, and recover from full or damaged disks."""

from __future__ import annotations

import asyncio
import itertools
from pathlib import Path

import pytest

from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.runtime import commits
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.config import ConfigError
from gossipswarm_agent.runtime.departure import NotHandedOver
from gossipswarm_agent.runtime.journal_recovery import JournalError, JournalLocked
from gossipswarm_agent.runtime.ports import PortInUse, bind_gossip
from support.agent.agents import config_of, new_key, put, running, seed_of, swarm
from support.agent.disks import full_disk
from support.agent.loopback import HOST
from support.waiting import SECONDS, until


async def test_ipv6_addresses_of_the_api_have_brackets() -> None:
    async with running(config_of("a", advertise="fd00::1", api_port=7601)) as agent:
        assert agent.node.membership.me.api == "[fd00::1]:7601"


async def test_writes_reach_every_agent() -> None:
    async with swarm(["us-east", "us-west", "eu-central"]) as agents:
        value = {"ttl": 1, "flags": {"new": True}, "too large for a datagram": "x" * 300_000}
        [result] = await agents[0].write(put("app.config", value), traced=True)
        reached = await agents[0].driver.wait_converged(result.dot, 1.0, SECONDS)
        assert (reached.converged, reached.received) == (True, 3)
        for agent in agents:
            reading = agent.read("app.config")
            assert (reading.value, reading.etag) == (value, result.etag)
        assert len({agent.node.state.state_hash for agent in agents}) == 1

        agents[0].transport.reset_peers()
        [result] = await agents[0].write(put("k", 1), traced=True)
        assert (await agents[0].driver.wait_converged(result.dot, 1.0, SECONDS)).converged


async def test_waiting_for_convergence_times_out() -> None:
    # A dead agent would not be waited for: nobody is declared dead here.
    patient = {"suspicion_timeout": 600_000}
    async with swarm(["us-east", "us-east", "us-east"], settings=patient) as agents:
        await agents[2].stop(leave=False)
        [result] = await agents[0].write(put("k", 1), traced=True)
        assert (await agents[0].driver.wait_converged(result.dot, 0.6, SECONDS)).converged
        reached = await agents[0].driver.wait_converged(result.dot, 1.0, 0.1)
        assert not reached.converged
        assert reached.missing == ["agent-2"]


async def test_invalid_parameters_are_logged_also_after_a_restart(tmp_path: Path, caplog) -> None:
    def logged() -> list[str]:
        found = [each.error for each in caplog.records if "ignoring a parameter" in each.msg]
        caplog.clear()
        return found

    config = config_of("a", data_dir=tmp_path)
    async with running(config) as agent:
        await agent.write([Mutation("leaf", "$swarm.config.colour", "red")], system=True)
        [error] = logged()
        assert error.startswith("unknown parameter 'colour'")
    async with running(config):
        assert logged() == [error]


async def test_writes_with_one_request_id_are_one_write(tmp_path: Path) -> None:
    async with running(config_of("a", data_dir=tmp_path)) as agent:
        cancelled = asyncio.create_task(agent.write(put("k", 1), request_id="x"))
        await asyncio.sleep(0)
        cancelled.cancel()
        await asyncio.wait([cancelled])
        results = await asyncio.gather(*[agent.write(put("k", 1), request_id="x") for _ in "ab"])
        assert results[0] == results[1] == await agent.write(put("k", 1), request_id="x")
        assert (agent.read("k").version, agent.node.state.sequence) == (1, 1)

        agent.driver.degrade(True)
        with pytest.raises(WriteRefused, match="degraded"):
            await agent.write(put("k", 2), request_id="y")
        agent.driver.degrade(False)
        await agent.write(put("k", 2), request_id="y")
        assert (agent.read("k").value, agent.read("k").version) == (2, 2)


async def test_stopped_agents_refuse_writes() -> None:
    async with running(config_of("a")) as agent:
        await agent.stop()
        with pytest.raises(WriteRefused) as refused:
            await agent.write(put("k", 1))
        assert (refused.value.status, refused.value.reason) == (503, "stopped")


def segments(data: Path) -> list[Path]:
    return sorted((data / "journal").glob("segment-*.journal"))


async def test_an_end_amid_writes_is_no_trouble_of_the_disk(tmp_path: Path, caplog) -> None:
    async with (
        running(config_of("a")) as other,
        running(config_of("b", seeds=[seed_of(other)], data_dir=tmp_path)) as agent,
    ):

        async def write_on(writer: Agent, key: str) -> None:
            for number in itertools.count():
                await writer.write(put(key, number))

        writing = [asyncio.create_task(write_on(each, each.config.name)) for each in (other, agent)]
        await until(lambda: agent.read("a") is not None and agent.read("b") is not None)
        await agent.stop()
        await asyncio.sleep(2 * commits.LINGER_SECONDS)  # what is late would be written by then
        for each in writing:
            each.cancel()
        await asyncio.gather(*writing, return_exceptions=True)
    assert [record.message for record in caplog.records if record.levelname == "ERROR"] == []


async def test_restart_restores_acknowledged_writes(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    config = config_of("a", data_dir=tmp_path)
    async with running(config) as agent:
        await agent.write(put("app.config", {"x": 1}))
        await agent.write([Mutation("delete", "app.config.x")])
        await agent.write(put("app.y", [2]))
        before = (agent.node.state.state_hash, agent.node.state.origin, agent.read("app").value)
        incarnation = agent.node.membership.me.incarnation
    with segments(tmp_path)[-1].open("ab") as file:
        file.write(b"\x00\x00\x01\x00torn")
    async with running(config) as agent:
        after = (agent.node.state.state_hash, agent.node.state.origin, agent.read("app").value)
        assert after == before
        [damage] = [record for record in caplog.records if "damaged" in record.message]
        assert damage.torn_bytes == 8
        assert agent.node.membership.me.incarnation > incarnation
        [result] = await agent.write(put("app.z", 3))
        assert result.dot == f"{before[1]}:4"


async def test_writes_lost_to_disk_damage_are_fetched_from_peers(tmp_path: Path) -> None:
    async with running(config_of("peer")) as peer:
        config = config_of("a", data_dir=tmp_path, seeds=[seed_of(peer)])
        async with running(config) as agent:
            for number in range(50):
                await peer.write(put(f"k{number}", "v" * 100))
            await until(lambda: agent.node.state.state_hash == peer.node.state.state_hash)
            await agent.write(put("last", 1))  # damage to the last record would be a torn tail
        path = segments(tmp_path)[0]
        content = bytearray(path.read_bytes())
        content[len(content) // 2] ^= 0xFF
        path.write_bytes(content)
        async with running(config) as agent:
            assert list((tmp_path / "journal").glob("*.quarantine"))
            await until(lambda: agent.node.state.state_hash == peer.node.state.state_hash)
            assert all(agent.read(f"k{number}") is not None for number in range(50))


async def test_startup_errors_name_the_cause(tmp_path: Path) -> None:
    data, taken = tmp_path / "data", bind_gossip(HOST)
    (tmp_path / "file").write_text("")
    async with running(config_of("a", data_dir=data)) as agent:
        agent.keys.install(new_key())
        with pytest.raises(JournalLocked, match="open elsewhere"):
            await Agent.start(config_of("b", data_dir=data))
    for error, message, options in [
        (ConfigError, "holds the keys of swarm 'test'", {"data_dir": data, "swarm": "other"}),
        (ConfigError, "32 bytes", {"keys": [b"short"]}),
        (ConfigError, "fanout", {"settings": {"fanout": 99}}),
        (JournalError, str(tmp_path / "file"), {"data_dir": tmp_path / "file"}),
        (JournalError, "/sys/gossipswarm", {"data_dir": Path("/sys/gossipswarm")}),
        (PortInUse, str(taken.port), {"data_dir": data, "gossip_port": taken.port}),
    ]:
        with pytest.raises(error, match=message):
            await Agent.start(config_of("a", **options))
    taken.close()
    async with running(config_of("a", data_dir=data, gossip_port=taken.port)) as agent:
        assert agent.gossip_address == f"{HOST}:{taken.port}"


async def test_full_disks_refuse_writes_until_there_is_space(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(commits, "RETRY_SECONDS", 0.1)
    async with (
        running(config_of("peer")) as peer,
        running(config_of("a", data_dir=tmp_path, seeds=[seed_of(peer)])) as agent,
    ):
        await agent.write(put("before", 1))
        await until(lambda: peer.read("before") and peer.node.membership.live())
        with full_disk(agent.journal.bytes + 100):
            with pytest.raises(WriteRefused) as refused:
                await agent.write(put("during", "x" * 500))
            assert (refused.value.status, refused.value.reason) == (507, "disk-full")
            assert agent.read("during") is None
            assert agent.read("before").value == 1
            # Gossip goes on: writes of others are seen, though not journalled yet.
            [written] = await peer.write(put("from-peer", "y" * 500), traced=True)
            await until(lambda: agent.read("from-peer") is not None)
            await until(lambda: agent.driver.commits.trouble is not None)
            with pytest.raises(NotHandedOver):
                await peer.departure.drain(copies=1, leaving=(), seconds=0.5, hold=0.1)
            assert (await peer.driver.wait_converged(written.dot, 1.0, 0.0)).missing == ["a"]
        await until(lambda: agent.driver.commits.trouble is None)
        assert (await peer.driver.wait_converged(written.dot, 1.0, SECONDS)).converged
        found = await peer.departure.drain(copies=1, leaving=(), seconds=SECONDS, hold=0.1)
        assert found == ["a"]
        await agent.write(put("after", 2))
    async with running(config_of("a", data_dir=tmp_path)) as agent:
        assert agent.read("").value == {"before": 1, "after": 2, "from-peer": "y" * 500}


async def test_a_snapshot_that_is_due_is_taken_before_long(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(commits, "SNAPSHOT_BYTES", 20_000)
    monkeypatch.setattr(commits, "SNAPSHOT_SPREAD", 0.1)
    async with running(config_of("a", data_dir=tmp_path)) as agent:
        await agent.write(put("key", "v" * 25_000))
        assert agent.driver.commits.snapshots == 0, "not when all others of the machine take theirs"
        await until(lambda: agent.driver.commits.snapshots > 0)


async def test_large_journals_are_replaced_by_a_snapshot(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(commits, "SNAPSHOT_BYTES", 20_000)
    monkeypatch.setattr(commits, "SNAPSHOT_SPREAD", 0.5)
    config = config_of("a", data_dir=tmp_path)
    async with running(config) as agent:
        for number in range(60):
            await agent.write(put("same.key", "v" * 1000 + str(number)))
        await until(lambda: agent.driver.commits.snapshots > 0)
        hashed = agent.node.state.state_hash
    assert sum(file.stat().st_size for file in (tmp_path / "journal").iterdir()) < 60_000
    async with running(config) as agent:
        assert agent.node.state.state_hash == hashed
        assert agent.read("same.key").version == 60
