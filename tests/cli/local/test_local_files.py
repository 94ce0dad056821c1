"""Files of local swarms: selection, locks, sockets, the spec file, requests and logs."""

from __future__ import annotations

import asyncio
import json
import os
import socket
import stat
import tempfile
from contextlib import contextmanager
from pathlib import Path
from unittest.mock import Mock

import pytest

from gossipctl.local import client, spec
from gossipctl.local.endpoint import (
    SOCKET_NAME,
    SOCKET_PATH_BYTES,
    private_directory,
    socket_directory,
)
from gossipctl.local.layout import Layout, is_locked, take_lock
from gossipctl.local.logs import FILES_KEPT, LogReader
from gossipctl.local.requests import decode
from gossipctl.local.server import Server
from gossipctl.local.spec import AgentRecord, SpecFile, SwarmSpec, timestamp
from support.cli.local_swarms import refusal
from support.waiting import SECONDS


@pytest.fixture(autouse=True)
def state(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(tmp_path))
    monkeypatch.delenv("GOSSIPSWARM_SWARM", raising=False)
    return tmp_path / "state" / "gossipswarm"


NOBODY = 65_534
needs_root = pytest.mark.skipif(os.getuid() != 0, reason="takes the right to act as another user")


@contextmanager
def acting_as(user):
    os.seteuid(user)
    try:
        yield
    finally:
        os.seteuid(0)


def declare(root, name):
    (root / name).mkdir(parents=True)
    (root / name / "spec.json").write_text('{"regions": ["us-east"], "agents": {}}')


# --- selection ------------------------------------------------------------------------------------


def test_the_selected_swarm(state, monkeypatch):
    error = refusal(client.select)
    assert (error.reason, error.exit) == ("no-swarm", 2)
    assert "swarm init" in error.hint
    assert client.list_swarms() == []

    declare(state, "demo")
    assert client.select() == "demo"
    assert refusal(lambda: client.select(guess=False)).reason == "no-swarm-selected"
    assert refusal(client.LocalSwarm, "dmeo").hint == "did you mean demo?"

    declare(state, "other")
    assert "there is demo and other" in refusal(client.select).message
    client.make_current("other")
    assert client.select() == client.select(guess=False) == "other"
    monkeypatch.setenv("GOSSIPSWARM_SWARM", "demo")
    assert client.select() == "demo"
    assert client.select("other") == "other"
    assert [swarm["selected"] for swarm in client.list_swarms()] == [True, False]


@pytest.mark.parametrize("stale", [False, True])
def test_a_swarm_that_is_down_says_how_to_start_it(state, stale):
    declare(state, "demo")
    if stale:  # left by a supervisor that was killed
        endpoint = {"socket": str(state / "gone.sock"), "pid": os.getpid()}
        (state / "demo" / "endpoint").write_text(json.dumps(endpoint))
    swarm = client.LocalSwarm("demo")
    assert not swarm.running
    error = refusal(swarm.request, "status")
    assert (error.reason, error.exit) == ("swarm-down", 4)
    assert error.hint == "start it with: gossipctl swarm up demo"


# --- locks and sockets ----------------------------------------------------------------------------


def test_a_lock_has_one_holder(tmp_path):
    path = tmp_path / "lock"
    held = take_lock(path)
    assert held is not None
    assert is_locked(path)
    assert take_lock(path) is None
    os.close(held)
    assert not is_locked(path)
    assert not is_locked(tmp_path / "absent")


def test_the_socket_is_in_the_runtime_or_state_directory(tmp_path, state, monkeypatch):
    assert socket_directory(Layout("demo")) == tmp_path / "gossipswarm" / "demo"
    monkeypatch.delenv("XDG_RUNTIME_DIR")
    monkeypatch.setenv("XDG_STATE_HOME", "/tmp")
    assert socket_directory(Layout("demo")) == Path("/tmp/gossipswarm/demo/run")


def test_long_socket_paths_are_shortened(tmp_path, monkeypatch):
    deep = tmp_path / ("d" * 90)
    deep.mkdir()
    monkeypatch.setenv("XDG_STATE_HOME", str(deep))
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(deep))
    directory = socket_directory(Layout("demo"))
    assert len(os.fsencode(directory / SOCKET_NAME)) < SOCKET_PATH_BYTES
    assert socket_directory(Layout("other")) != directory


def test_the_socket_directory_is_private(tmp_path):
    (tmp_path / "run").mkdir(mode=0o777)
    private_directory(tmp_path / "run")
    assert stat.S_IMODE((tmp_path / "run").stat().st_mode) == 0o700


def test_a_socket_directory_that_others_can_replace_is_refused(tmp_path):
    parent = tmp_path / "gossipswarm-0"
    parent.mkdir()
    (tmp_path / "link").symlink_to(parent)
    for place in (parent, tmp_path / "link"):
        parent.chmod(0o777)
        error = refusal(private_directory, place / "run")
        assert (error.reason, error.message) == (
            "unsafe-directory",
            f"{parent} can be changed by other users",
        )
        parent.chmod(0o1777)
        private_directory(place / "run")


@needs_root
def test_a_socket_directory_below_that_of_another_user_is_refused(tmp_path):
    parent = tmp_path / "gossipswarm-0"
    parent.mkdir()
    os.chown(parent, NOBODY, NOBODY)
    assert "belongs to another user" in refusal(private_directory, parent / "run").message


@needs_root
def test_another_user_cannot_stand_in_for_the_supervisor(tmp_path, state):
    declare(state, "demo")
    path = tmp_path / "control.sock"
    (state / "demo" / "endpoint").write_text(json.dumps({"socket": str(path), "pid": 1}))
    with socket.socket(socket.AF_UNIX) as listening:
        listening.bind(str(path))
        # The kernel notes who listens when he begins to.
        with acting_as(NOBODY):
            listening.listen()
        error = refusal(client.LocalSwarm("demo").request, "status", 1.0)
    assert error.reason == "unreachable"
    assert "another user" in error.message


@needs_root
async def test_another_user_is_turned_away_by_the_supervisor():
    with tempfile.TemporaryDirectory() as directory, socket.socket(socket.AF_UNIX) as connection:
        path = Path(directory) / "control.sock"
        server = Server(Mock())
        await server.start(path)
        for place in (path, path.parent):
            place.chmod(0o777)
        with acting_as(NOBODY):
            connection.connect(str(path))
        reader, writer = await asyncio.open_unix_connection(sock=connection)
        async with asyncio.timeout(SECONDS):
            assert await reader.read() == b""
        writer.close()
        await server.close()


@pytest.mark.parametrize("name", ["", "Demo", "a/b", "..", "-a", "a" * 64, "a b"])
def test_names_that_are_not_plain_labels_are_refused(name):
    error = refusal(Layout, name)
    assert (error.reason, error.exit) == ("invalid-swarm", 2)


# --- the spec -------------------------------------------------------------------------------------


@pytest.fixture
def book(tmp_path):
    spec = SwarmSpec(name="demo", uid="demo-1", regions=["us-east"], created_at=timestamp(0))
    return SpecFile(tmp_path / "spec.json", spec)


async def test_the_spec_is_saved_and_loaded(book):
    book.spec.agents["a"] = AgentRecord("a", "us-east", 0, capabilities=["x"], gossip_port=7)
    await book.save()
    assert SpecFile.load(book.path).spec == book.spec
    assert stat.S_IMODE(book.path.stat().st_mode) == 0o600


async def test_concurrent_saves_share_a_write(book, monkeypatch):
    write = Mock(wraps=spec.replace_file)
    monkeypatch.setattr(spec, "replace_file", write)
    await asyncio.gather(*(book.save() for _ in range(50)))
    assert write.call_count <= 2


async def test_a_save_includes_all_earlier_changes(book):
    async def declare_and_save(number):
        await asyncio.sleep(number % 7 / 1000)
        book.spec.agents[str(number)] = AgentRecord(str(number), "us-east", 0)
        await book.save()
        assert str(number) in SpecFile.load(book.path).spec.agents

    await asyncio.gather(*map(declare_and_save, range(50)))


async def test_a_failed_save_keeps_the_file_and_fails_for_every_caller(book, tmp_path):
    await book.save()
    before = book.path.read_bytes()
    book.path = tmp_path / "absent" / "spec.json"
    outcomes = await asyncio.gather(book.save(), book.save(), return_exceptions=True)
    assert all(isinstance(outcome, OSError) for outcome in outcomes)
    book.path = tmp_path / "spec.json"
    assert book.path.read_bytes() == before
    await book.save()


# --- requests -------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("line", "reason", "text"),
    [
        (b'{"op": "spwan"}', "unknown-operation", "no operation 'spwan'"),
        (b'{"op": "spawn", "count": 0}', "invalid-request", "spawn: count: expected `int` >= 1"),
        (b'{"op": "spawn", "size": 1}', "invalid-request", "unknown field `size`"),
        (b"[]", "unknown-operation", "no operation None"),
        (b"nonsense", "invalid-request", "not JSON"),
    ],
)
def test_malformed_requests_are_explained(line, reason, text):
    error = refusal(decode, line)
    assert (error.reason, error.exit) == (reason, 2)
    assert text in error.message


# --- logs -----------------------------------------------------------------------------------------


def log_line(second, message, **more):
    return json.dumps({"time": f"2026-01-01T00:00:{second:02d}.000Z", "message": message, **more})


@pytest.fixture
def logs(tmp_path):
    (tmp_path / "supervisor.log").write_text(log_line(3, "resumed") + "\n")
    (tmp_path / "worker-1.log.1").write_text(log_line(1, "old", agent="a") + "\n")
    (tmp_path / "worker-1.log").write_text(
        log_line(2, "one", agent="a") + "\n" + log_line(4, "two", agent="b") + "\n"
    )
    assert FILES_KEPT >= 1
    return tmp_path


def messages(lines):
    return [line["message"] for line in lines]


@pytest.mark.parametrize(
    ("agent", "count", "expected"),
    [
        (None, 100, ["old", "one", "resumed", "two"]),
        (None, 2, ["resumed", "two"]),
        ("a", 100, ["old", "one"]),
    ],
)
def test_log_lines_are_merged_by_time(logs, agent, count, expected):
    lines = LogReader(logs, agent, is_process=False).last(count)
    assert messages(lines) == expected
    assert lines[0]["source"] == ("supervisor" if lines[0]["message"] == "resumed" else "worker-1")


def test_following_a_log_survives_partial_lines_and_rotation(logs):
    reader = LogReader(logs, "worker-1", is_process=True)
    assert messages(reader.last(1)) == ["two"]
    with (logs / "worker-1.log").open("a") as file:
        file.write(log_line(5, "three")[:10])
        file.flush()
        assert reader.new() == []
        file.write(log_line(5, "three")[10:] + "\n")
    assert messages(reader.new()) == ["three"]
    (logs / "worker-1.log").rename(logs / "worker-1.log.1")
    (logs / "worker-1.log").write_text(log_line(6, "four") + "\n")
    assert messages(reader.new()) == ["four"]
