"""The driver commits in groups, keeps deadlines, and survives stalls and bugs."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Iterable, Sequence
from pathlib import Path
from unittest.mock import Mock

from gossipswarm_agent.core.wire.frames import Frame, Inbound
from gossipswarm_agent.core.wire.messages import Digest, encode
from gossipswarm_agent.runtime import commits
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.driver import coalesced
from gossipswarm_agent.runtime.journal import MemoryJournal
from gossipswarm_agent.runtime.journal_recovery import DiskFull
from support.agent.agents import config_of, put, running, seed_of, swarm
from support.waiting import SECONDS, until


async def test_concurrent_writes_share_an_fsync(tmp_path: Path) -> None:
    async with running(config_of("a", data_dir=tmp_path)) as agent:
        await agent.write(put("first", 1))
        before = len(agent.journal.fsync_seconds)
        results = await asyncio.gather(*[agent.write(put(f"k{n}", n)) for n in range(100)])
        assert len({result.dot for [result] in results}) == 100
        assert len(agent.journal.fsync_seconds) - before <= 3


async def test_writes_of_peers_cause_no_fsync(
    tmp_path: Path,
) -> None:
    async with swarm(["us-east", "us-east"], tmp_path) as (writer, reader):
        before = len(reader.journal.fsync_seconds)
        for number in range(20):
            await writer.write(put(f"k{number}", number))
        await until(lambda: all(reader.read(f"k{number}") is not None for number in range(20)))
        assert len(reader.journal.fsync_seconds) == before
        await until(lambda: reader.driver.commits.records >= 20)


async def test_a_stalled_process_declares_nobody_dead() -> None:
    async with swarm(["us-east", "us-east", "us-west"]) as agents:
        events: list[str] = []
        for agent in agents:
            agent.subscribe(lambda notice: events.append(notice.event))
        time.sleep(1.2)  # noqa: ASYNC251 - stalls all of them
        [result] = await agents[0].write(put("k", 1), traced=True)
        assert (await agents[0].driver.wait_converged(result.dot, 1.0, SECONDS)).converged
        # Longer than the suspicion timeout.
        await asyncio.sleep(1.5)
        assert [event for event in events if event in ("member-down", "region-cut")] == []
        assert max(agent.driver.worst_lag for agent in agents) > 0.5


async def test_only_distant_deadlines_are_coalesced() -> None:
    assert coalesced(100.01, 100.0) == 100.01
    assert coalesced(100.101, 100.0) == coalesced(100.1015, 100.0)
    for ahead in (0.06, 0.1, 0.5, 1.0, 10.0):
        late = coalesced(100.0 + ahead, 100.0) - (100.0 + ahead)
        assert 0 <= late <= 0.016


async def test_idle_agents_rarely_wake_up() -> None:
    async with running(config_of("a", declared={"a": "us-east"})) as agent:
        await asyncio.sleep(0.5)
        agent.node.handle = handle = Mock(wraps=agent.node.handle)
        began = time.monotonic()
        await asyncio.sleep(1.0)
        assert handle.call_count <= 15 * (time.monotonic() - began)


async def test_a_bug_in_one_frame_affects_no_other(monkeypatch, caplog, tmp_path: Path) -> None:
    monkeypatch.setattr(commits, "RETRY_SECONDS", 0.05)
    agent = await Agent.start(config_of("a", data_dir=tmp_path))
    good = Inbound(Frame(encode(Digest("stranger", 1, 2))), 1, 0, ("127.0.0.1", 1), b"s", 1)
    agent.driver.deliver([good, object(), good])
    assert agent.driver.defects == 2, "the lot, and then the bad one alone"
    assert "cannot handle an event" in caplog.text
    assert agent.node.counters["dropped_stranger"] == 3
    await until(lambda: agent.driver.commits.snapshots >= 1)
    await agent.stop()


async def test_ticks_go_on_after_a_bug(monkeypatch) -> None:
    monkeypatch.setattr("gossipswarm_agent.runtime.driver.PAUSE_AFTER_DEFECT", 0.05)
    async with running(config_of("a")) as seed:
        agent = await Agent.start(config_of("b", seeds=[seed_of(seed)]))
        tick = agent.node.membership.tick
        failures = iter([ValueError("a bug")] * 2)

        def faulty() -> None:
            for failure in failures:
                raise failure
            tick()

        agent.node.membership.tick = faulty
        await until(lambda: agent.ready)
        assert agent.driver.defects == 2
        await agent.stop()


async def test_what_fails_during_a_snapshot_leaves_the_journal_in_trouble(monkeypatch) -> None:
    """The snapshot may have been put together before; another one follows."""
    monkeypatch.setattr(commits, "RETRY_SECONDS", 0.05)

    class Full(MemoryJournal):
        room = True
        begun = 0

        def append(self, records: Sequence[bytes]) -> None:
            if not self.room:
                raise DiskFull("no room")
            super().append(records)

        async def snapshot(self, records: Iterable[bytes]) -> None:
            self.begun += 1
            if self.begun == 1:
                self.room = False
                made.append(b"too late", None)
                made.flush()
                self.room = True
            await super().snapshot(records)

    made = commits.Commits(Full(), lambda _events: None, list, random.Random(1))
    made.start_snapshot()
    await until(lambda: made.snapshots == 1)
    assert made.trouble is not None
    await until(lambda: made.snapshots == 2)
    assert made.trouble is None
    await made.close()
