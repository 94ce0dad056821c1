"""A recording of a real agent makes the same happen again, in another process."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import tracemalloc
from pathlib import Path

import pytest

from gossipswarm_agent.core.events import Mutation, SetOrder
from gossipswarm_agent.core.store.tokens import HASHED, hashed_secret
from gossipswarm_simulator.replay import Replay
from support.agent.agents import config_of, meet, put, running, seed_of
from support.waiting import until

SECRET = hashed_secret("secret")


async def test_what_was_recorded_happens_again(tmp_path: Path):
    recording = tmp_path / "events"
    async with running(config_of("other")) as other:
        recorded = config_of(
            "recorded", "eu-west", seeds=[seed_of(other)], record=recording, data_dir=tmp_path
        )
        async with running(recorded) as agent:
            await meet([agent, other])
            await agent.write(put("a", {"b": 1, "c": [2]}), traced=True)
            await agent.write([Mutation("own", "d", SetOrder("web", "", {"d.e": 1}))], system=True)
            await other.write(put("a.b", 3))
            for each in (agent, other):
                await each.write(
                    [Mutation("leaf", f"$token.{each.config.name}", SECRET)], system=True
                )
            await until(lambda: agent.node.state.state_hash == other.node.state.state_hash)
        expected = (
            f"recorded: {agent.node.state.vector.total} writes seen, {agent.node.state.leaf_count} leaves, "
            f"state {agent.node.state.state_hash:016x}, 1 agents alive"
        )
        counters = agent.node.counters

    replay = Replay(recording)
    for _ in replay.steps():
        pass
    assert replay.node.counters == counters

    command = [sys.executable, "-m", "gossipswarm_simulator", "--replay", str(recording)]
    done = await asyncio.to_thread(
        subprocess.run, command, capture_output=True, text=True, check=True
    )
    lines = done.stdout.splitlines()
    assert lines[-1] == expected
    assert any("LocalWrite -> " in line for line in lines)
    assert recording.stat().st_mode & 0o077 == 0
    assert recording.read_bytes().count(HASHED.encode()) >= 2
    assert SECRET not in recording.read_bytes().decode("latin-1")


def test_a_recording_is_read_no_further_than_its_file(tmp_path: Path):
    file = tmp_path / "file"
    file.write_bytes(b"\xff\xff\xff\xff" + bytes(100))
    tracemalloc.start()
    try:
        with pytest.raises(ValueError, match="no recording"):
            Replay(file)
        assert tracemalloc.get_traced_memory()[1] < 1 << 20
    finally:
        tracemalloc.stop()


def test_what_is_no_recording_is_refused(tmp_path: Path):
    for content in (b"", b"no recording at all"):
        (tmp_path / "file").write_bytes(content)
        command = [sys.executable, "-m", "gossipswarm_simulator", "--replay", tmp_path / "file"]
        done = subprocess.run(command, capture_output=True, text=True)
        assert done.returncode == 1
        assert "is no recording of an agent" in done.stderr
