"""gossipctl asks one agent, by its address: nothing on this machine or in a kubeconfig says where the swarm is."""

from __future__ import annotations

import os
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

import pytest

from gossipswarm_agent.api.server import serve
from gossipswarm_agent.runtime.ports import bind_api
from gossipswarm_client import Client
from support.agent.served import Served, one_agent, served
from support.certificates import Certificate
from support.cli.gossipctl_process import GOSSIPCTL, CommandLine
from support.cli.local_swarms import Local, home
from support.cli.terminal import Terminal
from support.ports import free_port
from support.waiting import until, wait_until

READ = ("gossip", "query-state", "--key", "app.a", "--raw")


class Remote(NamedTuple):
    """A swarm of two agents, and who asks for it: at home where it runs, and from elsewhere."""

    local: CommandLine
    elsewhere: CommandLine
    api: str
    token: str


@pytest.fixture(scope="module")
def remote(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Remote]:
    place = tmp_path_factory.mktemp("home")
    with home(place):
        local = CommandLine(place, XDG_RUNTIME_DIR=os.environ["XDG_RUNTIME_DIR"])
        local("--swarm", "far", "swarm", "init", "--regions", "a,b")
        for region in "ab":
            local("agent", "spawn", "--region", region, "--name", f"{region}-1")
        wait_until(Local("far").is_whole)
        local("gossip", "state-update", "--key", "app.a", "--value", '"there"', "--wait")
        variables = local("agent", "env", "b-1", "-o", "json").json
        elsewhere = CommandLine(tmp_path_factory.mktemp("elsewhere"), **variables)
        yield Remote(local, elsewhere, *variables.values())


def test_one_agent_answers_for_its_swarm(remote: Remote) -> None:
    ask = remote.elsewhere
    update = ("gossip", "state-update", "--key", "app.b", "--value", "1", "--wait")
    assert "app.b updated at b-1 (b)" in ask(*update, "--threshold", "1").stdout
    assert ask("gossip", "query-state", "--key", "app.b", "--agent", "a-1").json["agent"] == "a-1"
    assert "app.b  written at b-1 (b)" in ask("gossip", "convergence").stdout
    assert ask("agent", "list").lines == ["a-1\ta\tactive\tworker", "b-1\tb\tactive\tworker"]
    status = ask("swarm", "status", "--verbose").json
    assert (status["swarm_id"], status["status"], status["regions"]) == (
        "far",
        "active",
        ["a", "b"],
    )
    assert "active of 2" in ask("swarm", "status", "--verbose", "-o", "table").stdout
    assert ask("gossip", "config", "--fanout", "4", "-o", "json").json["fanout"] == 4
    assert remote.local("gossip", "config", "-o", "json").json["fanout"] == 4
    assert ask("network", "partition-status").json["groups"] == [["a", "b"]]
    assert "all 2 links" in ask("network", "verify-connectivity").stderr
    for condition in ("convergence", "ready", "healed"):
        ask("wait", "--for", condition, "--timeout", "3m")
    assert "does not know" in ask("wait", "--for", "enforced", code=2).stderr
    assert len(ask("gossip", "anti-entropy", "--all-agents", "-o", "json").json) == 2
    benchmark = ask("gossip", "benchmark", "--updates", "20", "--concurrency", "2").json
    assert benchmark["total_updates"] == 20
    assert ask("agent", "env", "a-1", "-o", "json").json["GOSSIPSWARM_TOKEN"] == remote.token
    assert ask("__complete", "gossip", "watch", "--key", "app.").lines == ["app.a", "app.b"]
    assert (
        ask("apply", "-f", "-", "--owner", "web", "--prefix", "app", stdin="c: 1").lines[0]
        == "+ app.c: 1"
    )
    assert ask("__complete", "apply", "--owner", "").lines == ["web\t1 keys"]


@pytest.mark.parametrize(
    "command",
    [
        "swarm init",
        "swarm list",
        "swarm delete --yes",
        "agent spawn",
        "agent spawn --count 2",
        "agent stop --all",
        "agent logs",
        "network partition --group1 a",
        "network heal-partition",
    ],
)
def test_what_no_agent_can_do_is_refused(remote: Remote, command: str) -> None:
    done = remote.elsewhere(*command.split(), code=2)
    assert f"GOSSIPSWARM_API is {remote.api}" in done.stderr
    assert "unset GOSSIPSWARM_API" in done.stderr
    done = remote.elsewhere(*command.split(), "--server", remote.api, code=2)
    assert "in place of --server" in done.stderr


def test_flags_are_stronger_than_the_environment(remote: Remote) -> None:
    nowhere = {"GOSSIPSWARM_API": "http://127.0.0.1:1", "GOSSIPSWARM_TOKEN": remote.token}
    for flags in (("--swarm", "far"), ("--backend", "local"), ("--server", remote.api)):
        assert remote.local(*READ, *flags, environment=nowhere).stdout == "there\n"
    assert "far is up" in remote.local("swarm", "up", "far", environment=nowhere).stdout
    assert "127.0.0.1:1" in remote.local(*READ, environment=nowhere, code=4).stderr


@pytest.mark.parametrize(
    ("flags", "environment", "said"),
    [
        ("--server x --swarm far", {}, "--server and --swarm exclude"),
        ("--server x --context c", {}, "--server and --context exclude"),
        ("--token x --swarm far", {}, "a token goes with --server"),
        ("--token x --token-file y", {}, "--token and --token-file exclude"),
        ("--token-file nowhere", {}, "cannot read nowhere"),
        ("--token ä", {}, "--token is no token"),
        ("--server ftp://x", {}, "--server: 'ftp://x'"),
        ("--server fd00::1:7601", {}, "in brackets"),
        ("", {"GOSSIPSWARM_BACKEND": "local"}, "GOSSIPSWARM_API and GOSSIPSWARM_BACKEND exclude"),
        ("", {"GOSSIPSWARM_SWARM": "near"}, "GOSSIPSWARM_API is an agent of far"),
    ],
)
def test_contradictions_are_refused(
    remote: Remote, flags: str, environment: dict[str, str], said: str
) -> None:
    assert said in remote.elsewhere(*READ, *flags.split(), environment=environment, code=2).stderr


def test_the_environment_may_name_the_same_swarm_twice(remote: Remote) -> None:
    with Client(remote.api, token=remote.token) as client:
        identity = client.agent().swarm  # as hooks are told
    for name in ("far", identity):
        assert remote.elsewhere(*READ, environment={"GOSSIPSWARM_SWARM": name}).stdout == "there\n"


def test_the_kubectl_plugin_goes_to_the_cluster(remote: Remote, tmp_path: Path) -> None:
    plugin = GOSSIPCTL.with_name("kubectl-gossip")
    environment = {**remote.elsewhere.environment, "KUBECONFIG": str(tmp_path / "none")}
    for flags, said in (
        ((), "no cluster is configured"),
        (("--server", remote.api), "kubectl gossip exclude"),
    ):
        done = subprocess.run(
            [plugin, *READ, *flags], env=environment, capture_output=True, text=True
        )
        assert said in done.stderr


def test_addresses_need_no_scheme_and_tokens_no_command_line(
    remote: Remote, tmp_path: Path
) -> None:
    token = tmp_path / "token"
    token.write_text(f"{remote.token}\n")
    address = remote.api.removeprefix("http://")
    none = {"GOSSIPSWARM_API": "", "GOSSIPSWARM_TOKEN": ""}
    flags = ("--server", f"{address}/", "--token-file", str(token))
    assert remote.elsewhere(*flags, *READ, environment=none).stdout == "there\n"


def test_wrong_addresses_and_tokens_are_explained(remote: Remote) -> None:
    def complaint(code: int, *flags: str) -> str:
        return remote.elsewhere(*READ, *flags, code=code).stderr

    assert "--token-file" in complaint(1, "--token", "wrong")
    assert "Connection refused" in complaint(4, "--server", f"127.0.0.1:{free_port()}")
    assert f"say {remote.api}" in complaint(4, "--server", remote.api.replace("http", "https"))


def test_a_terminal_shows_whom_the_environment_named(remote: Remote) -> None:
    terminal = Terminal(remote.elsewhere.environment, *READ)
    assert terminal.end() == 0
    assert f"asking b-1 at {remote.api}, by GOSSIPSWARM_API" in terminal.text
    terminal = Terminal(remote.elsewhere.environment, *READ, "--server", remote.api)
    assert terminal.end() == 0
    assert "asking" not in terminal.text


# --- agents of this process -----------------------------------------------------------------------


async def test_one_agent_reports_on_those_the_cli_cannot_reach(
    tmp_path: Path,
) -> None:
    gossipctl = CommandLine(tmp_path).run
    async with served("us-east", "us-west") as [east, west]:
        # In a cluster agents do not know the name of their swarm: any may be set.
        named = {"GOSSIPSWARM_API": east.url, "GOSSIPSWARM_SWARM": "quickstart"}
        await CommandLine(tmp_path, **named).run("wait", "--for", "ready")

        await west.server.close()
        wait = ("wait", "--for", "convergence", "--threshold", "1", "--timeout")
        done = await gossipctl(*wait, "3m", "--server", east.url)
        assert "2 of 2 agents hold the same state" in done.stdout
        compared = ("gossip", "anti-entropy", "--all-agents", "--server", east.url)
        done = await gossipctl(*compared, code=None)
        assert "1 of 2 agents cannot be reached from here" in done.stderr
        await gossipctl(*READ, "--agent", "agent-1", "--server", east.url, code=4)

        west.agent.transport.datagrams.answer = lambda _: None
        await until(lambda: _is_silent(west, east))
        done = await gossipctl(*wait, "3s", "--server", east.url, code=3)
        assert "1 of 2 agents hold the same state" in done.stderr


async def _is_silent(silent: Served, asked: Served) -> bool:
    """Whether the one that is asked says that the other does not answer."""
    members = (await asked.ask("GET", "/v1/swarm")).document["members"]
    [found] = [each for each in members if each["name"] == silent.agent.config.name]
    return bool(found["why_not"])


async def test_tls_is_verified_or_explained(tmp_path: Path) -> None:
    certificate = Certificate(tmp_path, "127.0.0.1")
    async with one_agent() as agent:
        await agent.ask("PUT", "/v1/state/app.a", "there")
        server = await serve(agent.agent, bind_api("127.0.0.1"), tls=certificate.shown())
        try:
            flags = (*READ, "--server", f"https://{server.address}")
            gossipctl = CommandLine(tmp_path).run
            assert "SSL_CERT_FILE" in (await gossipctl(*flags, code=None)).stderr
            trusting = CommandLine(tmp_path, SSL_CERT_FILE=str(certificate.authority))
            assert (await trusting.run(*flags)).stdout == "there\n"
            done = await gossipctl(*READ, "--server", server.address, code=None)
            assert f"say https://{server.address}" in done.stderr
        finally:
            await server.close()
