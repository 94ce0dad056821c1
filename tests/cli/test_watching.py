"""Watching and waiting where agents are gone, or hang."""

from __future__ import annotations

import json
import os
import signal
from collections.abc import Iterator
from pathlib import Path

import pytest

from support.cli.gossipctl_process import CommandLine
from support.cli.local_swarms import Local, home
from support.cli.terminal import Terminal
from support.waiting import wait_until

WATCH = ("gossip", "watch", "--key", "app", "--agent", "a-1", "--initial")


@pytest.fixture
def gossipctl(tmp_path: Path) -> Iterator[CommandLine]:
    """A swarm of one agent in each of two regions."""
    with home(tmp_path):
        gossipctl = CommandLine(tmp_path, XDG_RUNTIME_DIR=os.environ["XDG_RUNTIME_DIR"])
        gossipctl("--swarm", "watched", "swarm", "init", "--regions", "a,b")
        for region in "ab":
            gossipctl("agent", "spawn", "--region", region, "--name", f"{region}-1")
        wait_until(Local("watched").is_whole)
        yield gossipctl


@pytest.mark.slow
def test_a_watch_goes_on_at_another_agent(gossipctl: CommandLine) -> None:
    gossipctl("gossip", "state-update", "--key", "app", "--value", '{"kept": 1, "gone": 1}')
    wait_until(Local("watched").is_whole)
    watch = gossipctl.start(*WATCH)
    terminal = Terminal(gossipctl.environment, *WATCH)
    assert watch.stdout is not None
    assert watch.stderr is not None
    present = [json.loads(watch.stdout.readline()) for _ in range(2)]
    assert {(each["key"], each["initial"]) for each in present} == {
        ("app.kept", True),
        ("app.gone", True),
    }
    terminal.until("app.kept = 1")

    gossipctl("agent", "stop", "a-1")
    gossipctl("gossip", "delete", "--key", "app.gone")

    change = json.loads(watch.stdout.readline())
    assert (change["key"], change["deleted"]) == ("app.gone", True)
    assert watch.stderr.readline().startswith("a-1 is gone, watching at b-1")
    terminal.until("app.gone = deleted")
    assert "a-1 is gone, watching at b-1" in terminal.text
    assert terminal.text.count("app.kept") == 1

    watch.terminate()
    watch.communicate()
    terminal.interrupt()
    assert terminal.end() == 130


@pytest.mark.slow
def test_agents_that_hang_or_have_died_are_missed(gossipctl: CommandLine) -> None:
    worker = Local("watched").pids()["worker-1"]
    wait = ("wait", "--for", "ready", "--timeout")
    os.kill(worker, signal.SIGSTOP)
    try:
        assert "some agents do not answer" in gossipctl(*wait, "1s", code=3).stderr
        status = gossipctl("swarm", "status").json
        assert status["behind"]["a-1"] == "it does not answer"
    finally:
        os.kill(worker, signal.SIGKILL)
    assert "2 of 2 agents are ready" in gossipctl(*wait, "3m").stdout
