"""Applications are told of new files by a signal or a POST, and what came of it is part of the receipt."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import signal
import sys
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from gossipswarm_agent.project import following, reloading
from gossipswarm_agent.project.projections import Reload
from gossipswarm_agent.project.reloading import Attempt, processes_called, tell
from gossipswarm_agent.runtime.addresses import server_of
from support.agent import application as support_application
from support.agent.agents import put
from support.agent.application import application
from support.agent.projection import document, follower_of, metric, projected, projecting, shows
from support.waiting import until

PROGRAM = Path(support_application.__file__).read_text()
NEWS = {"path": "/config/app.json", "prefix": "app", "version": 7, "etag": "e", "dot": "a/1:7"}


async def attempt(**reload: str) -> Attempt:
    return await tell(Reload(**reload), NEWS, None)


@pytest.fixture
async def silent_url() -> AsyncIterator[str]:
    """Of an application that never answers."""

    async def stay(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            await asyncio.Event().wait()
        finally:
            writer.close()

    server = await asyncio.start_server(stay, "127.0.0.1", 0)
    yield f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}/"
    server.close()


# --- signals --------------------------------------------------------------------------------------


@pytest.mark.parametrize("name", ["my-web-app", "a-name-that-is-longer-than-the-kernel-keeps"])
async def test_process_is_found_by_pid_file_or_name(name: str, tmp_path: Path) -> None:
    script = tmp_path / name
    script.write_text(f"#!{sys.executable}\n{PROGRAM}")
    script.chmod(0o755)
    async with application(tmp_path, command=(script,)) as app:
        for process in (str(app.pid_file), name):
            told = await attempt(signal="USR1", process=process)
            assert told == Attempt("signalled", f"SIGUSR1 to process {app.process.pid}")
            assert await app.line() == "signal SIGUSR1"


async def test_signal_goes_to_the_master_and_not_to_its_workers(tmp_path: Path) -> None:
    shell = shutil.which("bash")
    assert shell
    master = tmp_path / "master-of-workers"
    master.symlink_to(shell)
    # A subshell is a process of the same name below the first.
    process = await asyncio.create_subprocess_exec(
        master,
        "-c",
        "(read -r line; exit) <&0 & echo started; read -r line; wait",
        stdin=asyncio.subprocess.PIPE,
        stdout=asyncio.subprocess.PIPE,
        start_new_session=True,
    )
    assert process.stdout is not None
    try:
        assert await process.stdout.readline() == b"started\n"
        assert processes_called("master-of-workers") == [process.pid]
    finally:
        os.killpg(process.pid, signal.SIGKILL)
        await process.communicate()


async def test_application_that_does_not_run_needs_no_signal(tmp_path: Path) -> None:
    """It reads the file when it starts. A POST is tried again."""
    assert await attempt(signal="HUP", process="no-such-program") == Attempt(
        "absent", "no process here is called no-such-program"
    )
    pid_file = tmp_path / "app.pid"
    absent = Attempt("absent", f"{pid_file} names no process that runs")
    assert await attempt(signal="HUP", process=str(pid_file)) == absent
    async with application(tmp_path) as app:
        pass
    assert await attempt(signal="HUP", process=str(pid_file)) == absent
    told = await attempt(http=app.url)
    assert (told.result, told.again) == ("failed", True)
    assert told.detail.startswith(f"cannot reach {server_of(app.url)}: ")


@pytest.mark.parametrize("url", [r"http://me\secret@127.0.0.1:9", "http://me:secret@a..b/"])
async def test_urls_that_cannot_be_called_are_not_shown(url: str) -> None:
    told = await attempt(http=url)
    assert (told.result, told.again) == ("failed", False)
    assert "secret" not in told.detail


@pytest.mark.parametrize("text", ["", "x", "-1", "0", "12 13", "99999999999", "\x80"])
async def test_invalid_pid_file_signals_nobody(text: str, tmp_path: Path) -> None:
    pid_file = tmp_path / "app.pid"
    pid_file.write_text(text)
    told = await attempt(signal="HUP", process=str(pid_file))
    assert told == Attempt("failed", f"{pid_file} holds no process id", again=True)


async def test_agent_never_signals_itself(tmp_path: Path) -> None:
    pid_file = tmp_path / "app.pid"
    pid_file.write_text(str(os.getpid()))
    told = await attempt(signal="TERM", process=str(pid_file))
    assert told.result == "failed"
    assert "names the agent itself" in told.detail
    assert "shareProcessNamespace" in told.detail
    assert os.getpid() not in processes_called(Path(sys.executable).name)


async def test_process_of_another_user_is_reported(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pid_file = tmp_path / "app.pid"
    pid_file.write_text(str(os.getppid()))
    monkeypatch.setattr(os, "kill", Mock(side_effect=PermissionError))
    told = await attempt(signal="HUP", process=str(pid_file))
    assert (told.result, told.again) == ("failed", True)
    assert f"may not signal process {os.getppid()}: it runs as another user" in told.detail


# --- http -----------------------------------------------------------------------------------------


async def test_post_tells_what_changed_and_its_status_decides(tmp_path: Path) -> None:
    again = {500: True, 503: True, 429: True, 404: False, 302: False}
    async with application(tmp_path, 204, *again) as app:
        told = await attempt(http=app.url)
        assert told == Attempt("acknowledged", f"{server_of(app.url)} answered 204")
        word, path, body = (await app.line()).split(" ", 2)
        assert (word, path, json.loads(body)) == ("post", "/reload", NEWS)
        for status, expected in again.items():
            told = await attempt(http=app.url)
            assert told == Attempt(
                "failed", f"{server_of(app.url)} answered {status}", again=expected
            )


async def test_application_that_never_answers_is_given_up(
    silent_url: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(reloading, "TIMEOUT_SECONDS", 0.1)
    told = await attempt(http=silent_url)
    assert told.result == "failed"
    assert told.again
    assert told.detail == f"{server_of(silent_url)} gave no answer within 0.1 s"


# --- beside an agent ------------------------------------------------------------------------------


async def test_application_is_signalled_after_each_change(file: Path, tmp_path: Path) -> None:
    async with application(tmp_path) as app:
        reload = {"signal": "HUP", "process": str(app.pid_file)}
        async with projecting(projected(file, reload=reload)) as agent:
            assert await app.line() == "signal SIGHUP"
            await agent.write(put("app.x", 1))
            assert await app.line() == "signal SIGHUP"
            assert document(file) == {"x": 1}
            await until(lambda: follower_of(agent).applied)
            assert metric(agent, "reloads_total", result="signalled") == 2


async def test_receipt_waits_for_the_acknowledgement(file: Path, tmp_path: Path) -> None:
    async with (
        application(tmp_path, 503, 503, 200) as app,
        projecting(projected(file, reload={"http": app.url})) as agent,
    ):
        await until(lambda: agent.ready)
        first = json.loads((await app.line()).split(" ", 2)[2])
        assert first == {"path": str(file), "prefix": "app", "version": 0, "etag": "", "dot": ""}
        await until(lambda: follower_of(agent).applied)
        told = follower_of(agent).told
        assert told is not None
        assert (told.result, told.detail) == ("acknowledged", f"{server_of(app.url)} answered 200")
        assert metric(agent, "reloads_total", result="failed") == 2
        [result] = await agent.write(put("app.x", 1))
        for _ in range(2):
            await app.line()
        news = json.loads((await app.line()).split(" ", 2)[2])
        assert (news["version"], news["dot"]) == (result.version, result.dot)


async def test_exception_in_a_reload_is_logged_and_retried(
    file: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    faults = [TypeError("a bug")]

    async def telling(_: Reload, news: dict[str, Any], __: object) -> Attempt:
        if faults:
            raise faults.pop()
        return Attempt("acknowledged", str(news["version"]))

    monkeypatch.setattr(following, "tell", telling)
    async with projecting(projected(file, reload={"http": "http://127.0.0.1:1/"})) as agent:
        await until(lambda: follower_of(agent).applied)
        assert metric(agent, "reloads_total", result="failed") == 1
    assert any(record.exc_info for record in caplog.records)


async def test_files_change_while_the_application_hangs(file: Path, silent_url: str) -> None:
    async with projecting(projected(file, reload={"http": silent_url})) as agent:
        for number in range(3):
            await agent.write(put("app.x", number))
            await until(lambda number=number: shows(file, {"x": number}))
        assert not follower_of(agent).applied


async def test_restarted_agent_tells_the_application_again(file: Path, tmp_path: Path) -> None:
    data = tmp_path / "data"
    async with projecting(projected(file), data_dir=data) as agent:
        await agent.write(put("app.x", 1))
        await until(lambda: shows(file, {"x": 1}))
    async with (
        application(tmp_path) as app,
        projecting(projected(file, reload={"http": app.url}), data_dir=data) as agent,
    ):
        assert (await app.line()).startswith("post /reload")
        await until(lambda: follower_of(agent).applied)
        assert metric(agent, "writes_total") == 0
        await agent.write(put("app.x", 2))
        await until(lambda: shows(file, {"x": 2}) and agent.ready)
