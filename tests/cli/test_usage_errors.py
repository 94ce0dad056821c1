"""What gossipctl answers to typing mistakes, to Ctrl-C and to defects, without a swarm."""

from __future__ import annotations

import os
import signal
import subprocess
from pathlib import Path

import pytest

from support.cli.gossipctl_process import GOSSIPCTL, CommandLine


@pytest.mark.parametrize(
    ("typed", "message", "hint"),
    [
        ("gosip config", "unknown command 'gosip'", "did you mean gossip?"),
        ("swarm inti", "swarm has no verb 'inti'", "did you mean init?"),
        ("partition", "unknown command 'partition'", "gossipctl network partition"),
        ("swarm select x", "swarm has no verb 'select'", "its verbs: init, status"),
        ("swarm frobnicate", "swarm has no verb 'frobnicate'", "its verbs: init, status"),
        ("gossip config --fanuot 3", "unknown flag --fanuot", "did you mean --fanout?"),
        ("--swrm x swarm list", "unknown flag --swrm", "did you mean --swarm?"),
        ("gossip config --mode psuh", "'psuh' is not known", "did you mean push?"),
        ("gossip config --fanout", "--fanout: a value is missing", "gossip config --help"),
        ("gossip config --fanout many", "not a whole number", "gossip config --help"),
        ("gossip config --region-affinity 7", "not a share from 0 to 1", "--help"),
        ("gossip config --interval 5x", "not a duration; expected one such as 500ms", "--help"),
        ("wait --timeout 5", "'5' has no unit; did you mean 5s or 5ms?", "--help"),
        ("gossip config --eager maybe", "neither true nor false", "--help"),
        ("gossip query-state", "--key is required", "--help"),
        ("gossip query-state --key a", "there is no local swarm", "gossipctl swarm init"),
        ("gossip query-state --key a b", "unexpected argument 'b'", "did you mean --key b?"),
        ("gossip state-update", "--key and --value are required", "--help"),
        ("agent list --filter actve", "no state 'actve'", "did you mean active?"),
        ("agent list --filter=--", "-- is no value", "--help"),
        ("agent list -o yaml", "'yaml' is not known", "--help"),
        ("network partition", "who is cut off from whom?", "--group1 us-east"),
        ("network partition --pair us-east", "not two regions", "--pair us-east:us-west"),
        ("network partition --groups a||b", "an empty name", "--group1 us-east"),
        ("set app.config ", "VALUE is empty", "an empty string is written '\"\"'"),
        ("-n prod swarm delete demo --yes", "--namespace means nothing", "--context"),
        ("wait --for convergance", "did you mean convergence?", "--help"),
        ("agent stop", "expected the name of an agent", "gossipctl agent list"),
        ("gossip conflicts --backend kubernets", "'kubernets' is not known", "--help"),
    ],
)
def test_typing_mistakes_get_an_error_and_a_hint(
    gossipctl: CommandLine, typed: str, message: str, hint: str
) -> None:
    done = gossipctl(*typed.split(" "), code=2)
    assert done.stdout == ""
    error, _, advice = done.stderr.partition("hint:")
    assert error.startswith("error: ")
    assert message in error
    assert hint in advice or hint in error


def test_output_may_be_closed() -> None:
    done = subprocess.run(
        ["sh", "-c", f"{GOSSIPCTL} version >&-"], capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")


def test_the_first_help_page_fits_a_screen(gossipctl: CommandLine) -> None:
    assert len(gossipctl("--help").lines) <= 42


def test_malformed_json_is_shown_with_a_caret(gossipctl: CommandLine) -> None:
    value = '{\n  "url": "x"\n  "ttl": 1\n}'
    done = gossipctl("gossip", "state-update", "--key", "a", "--value", value, code=2)
    lines = done.stderr.splitlines()
    assert "at line 3, column 3" in lines[0]
    line = next(index for index, text in enumerate(lines) if '"ttl": 1' in text)
    assert lines[line + 1].index("^") == lines[line].index('"ttl"')


@pytest.mark.parametrize(
    ("value", "advice"),
    [
        ("hello", "--value '\"hello\"'"),
        ("{'a': 1}", "double quotes"),
        ("", "an empty string is written"),
        ("NaN", "JSON has no NaN"),
        ('{"a": 1,}', "column"),
        ("True", "did you mean true?"),
        ('{"a": None }', "did you mean null?"),
        (".5", "did you mean 0.5?"),
        ("True story", "--value '\"True story\"'"),
        ("1e400", "1e400 is too large for a number"),
        ("[-1e400]", "-1e400 is too large for a number"),
        ("123456789012345678901", "1234567890... is beyond 64 bits"),
        ('"\\ud800"', "not valid Unicode text"),
        ('"\udcff"', "not valid Unicode text"),
    ],
)
def test_malformed_json_gets_a_hint(gossipctl: CommandLine, value: str, advice: str) -> None:
    done = gossipctl("memory", "store", "--key", "a", "--value", value, code=2)
    assert advice in done.stderr


def test_a_name_that_no_host_can_have_is_no_defect(gossipctl: CommandLine) -> None:
    done = gossipctl("--server", "http://agents..example", "get", "a", code=4)
    assert "'agents..example' is no name of a host" in done.stderr


def test_a_swarm_is_not_selected_where_a_variable_would_count_more(gossipctl: CommandLine) -> None:
    for variable in ("GOSSIPSWARM_API", "GOSSIPSWARM_SWARM"):
        environment = {**gossipctl.environment, variable: "http://127.0.0.1:1"}
        done = gossipctl("swarm", "use", "http://127.0.0.1:2", code=2, environment=environment)
        assert f"unset {variable}" in done.stderr


def test_a_swarm_is_not_made_with_hooks_that_no_agent_takes(
    gossipctl: CommandLine, tmp_path: Path
) -> None:
    file = tmp_path / "hooks.yaml"
    file.write_text("hooks: {conflict: [http: {url: 'http://127.0.0.1/', timeout: 5}]}")
    for path, said in ((file, "is no duration"), (tmp_path / "none.yaml", "No such file")):
        done = gossipctl("swarm", "init", "--hooks", str(path), code=2)
        assert said in done.stderr
    assert gossipctl("swarm", "list").stdout == ""


def test_an_unreadable_file_is_named(gossipctl: CommandLine) -> None:
    done = gossipctl("gossip", "state-update", "--key", "a", "--value", "@no.json", code=1)
    assert "cannot read no.json: No such file or directory" in done.stderr


def test_the_environment_of_an_agent_that_is_not_there_names_no_other(
    gossipctl: CommandLine,
) -> None:
    script = f'eval "$({GOSSIPCTL} --swarm gone agent env)" || echo "${{GOSSIPSWARM_API-none}}"'
    environment = {**gossipctl.environment, "GOSSIPSWARM_API": "http://127.0.0.1:7601"}
    done = subprocess.run(
        ["bash", "-c", script], env=environment, capture_output=True, text=True, check=True
    )
    assert done.stdout == "none\n"


def test_delete_if_exists_succeeds_without_a_swarm(gossipctl: CommandLine) -> None:
    assert gossipctl("--swarm", "demo", "swarm", "delete", "--yes", "--if-exists").stdout == ""
    gossipctl("--swarm", "demo", "swarm", "delete", "--yes", code=2)


def test_a_closed_stdout_ends_it_quietly(gossipctl: CommandLine) -> None:
    process = gossipctl.start("--help")
    assert process.stdout is not None
    process.stdout.close()
    _, complaint = process.communicate()
    assert (process.returncode, complaint) == (141, "")


def test_ctrl_c_exits_quietly_with_130(gossipctl: CommandLine, tmp_path: Path) -> None:
    pipe = tmp_path / "value"
    os.mkfifo(pipe)
    process = gossipctl.start("gossip", "state-update", "--key", "a", "--value", f"@{pipe}")
    # Opening our end returns once gossipctl has opened its own and waits for us to write.
    with pipe.open("w"):
        process.send_signal(signal.SIGINT)
        output = process.communicate()
    assert (process.returncode, output) == (130, ("", ""))


def test_a_defect_is_one_line_without_a_trace(
    gossipctl: CommandLine, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossipctl.local.client.list_swarms", lambda: {}["x"])
    done = gossipctl("swarm", "list", code=1)
    assert done.stderr.splitlines()[0] == "error: unexpected KeyError: 'x'"
    assert "GOSSIPCTL_DEBUG=1" in done.stderr


def test_the_version_is_printed(gossipctl: CommandLine) -> None:
    assert gossipctl("version").stdout.startswith("gossipctl ")
    assert gossipctl("--version").stdout == gossipctl("version").stdout
    assert set(gossipctl("version", "-o", "json").json) == {"version"}
