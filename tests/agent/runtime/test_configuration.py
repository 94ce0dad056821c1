"""Options come from a file, the environment and flags; errors are named."""

from __future__ import annotations

import base64
from pathlib import Path

import pytest

from gossipswarm_agent.runtime.config import ConfigError, Seed, Tokens
from gossipswarm_agent.runtime.configuration import (
    Options,
    agent_config,
    api_host,
    load,
    parse_seeds,
)
from support import ROOT
from support.agent.agents import KEY, KEY_TEXT

BASE = ("--region", "us-east", "--swarm", "s")


def test_flags_override_environment_and_file(tmp_path: Path) -> None:
    file = tmp_path / "agent.yaml"
    file.write_text("region: file\nname: file\nswarm: file\nlog-level: debug\n")
    environment = {
        "GOSSIPSWARM_CONFIG": str(file),
        "GOSSIPSWARM_NAME": "environment",
        "GOSSIPSWARM_SWARM": "environment",
        "HOME": "/",
    }
    options, path = load(["--swarm", "flag"], environment)
    assert (options.region, options.name, options.swarm) == ("file", "environment", "flag")
    assert options.log_level == "debug"
    assert path == file


def test_lists_and_mappings_are_parsed_from_text() -> None:
    options, _ = load(
        [*BASE, "--seeds", "a:1, eu=b:2", "--labels", "host=n1,zone=2", "--plaintext"],
        {"GOSSIPSWARM_SETTINGS": "fanout=4,anti_entropy=false", "GOSSIPSWARM_DECLARED": "{a: us}"},
    )
    assert options.seeds == ["a:1", "eu=b:2"]
    assert options.labels == {"host": "n1", "zone": "2"}
    assert options.settings == {"fanout": 4, "anti_entropy": False}
    assert options.declared == {"a": "us"}
    assert options.plaintext is True


def test_only_agents_must_know_their_region() -> None:
    environment = {"GOSSIPSWARM_REGION": "", "GOSSIPSWARM_SWARM": "s"}
    edge, _ = load(["--role", "edge", "--upstream", "a:1"], environment)
    assert edge.region == "unknown"
    with pytest.raises(ConfigError, match="region is missing"):
        load([], environment)


@pytest.mark.parametrize(
    ("flags", "environment", "complaint"),
    [
        ((), {}, "region is missing: give --region, GOSSIPSWARM_REGION"),
        (BASE, {"GOSSIPSWARM_GOSIP_PORT": "1"}, "did you mean GOSSIPSWARM_GOSSIP_PORT"),
        ((*BASE, "--gossip-port", "x"), {}, "'x' is no whole number"),
        ((*BASE, "--gossip-port", "70000"), {}, "gossip_port: expected `int` <= 65535"),
        ((*BASE, "--plaintext", "maybe"), {}, "neither true nor false"),
        ((*BASE, "--labels", "x"), {}, "'x' is not name=value"),
        ((*BASE, "--log-format", "xml"), {}, "log_format: invalid enum value 'xml'"),
    ],
)
def test_errors_say_what_is_expected(flags, environment, complaint: str) -> None:
    with pytest.raises(ConfigError, match=complaint):
        load(flags, environment)


def test_variables_of_services_and_of_agent_env_are_ignored() -> None:
    services = {
        "GOSSIPSWARM_DEMO_SERVICE_HOST": "10.0.0.1",
        "GOSSIPSWARM_DEMO_SERVICE_PORT_API": "7601",
        "GOSSIPSWARM_DEMO_PORT_7601_TCP_ADDR": "10.0.0.1",
        "GOSSIPSWARM_DEMO_PORT": "tcp://10.0.0.1:7601",
    }
    agent_env = {"GOSSIPSWARM_API": "http://127.0.0.1:7601", "GOSSIPSWARM_TOKEN": "secret"}
    load(BASE, services | agent_env)


def test_the_file_is_read_as_kubernetes_reads_yaml(tmp_path: Path) -> None:
    file = tmp_path / "agent.yaml"
    file.write_text("labels: {opens: 21:00, since: 2024-01-01}\nsettings: {interval: 1e3}")
    options, _ = load([*BASE, "--config", str(file)], {})
    assert options.labels == {"opens": "21:00", "since": "2024-01-01"}
    assert options.settings == {"interval": 1000}


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("regoin: x", "unknown key 'regoin'; did you mean region"),
        ("[1]", "expected names and values"),
        ("a: [", "is no YAML"),
        ("region: x\nswarm: y\nseeds: 5", "seeds: expected `array`"),
    ],
)
def test_errors_in_the_file_are_named(tmp_path: Path, text: str, complaint: str) -> None:
    file = tmp_path / "agent.yaml"
    file.write_text(text)
    with pytest.raises(ConfigError, match=complaint):
        load(["--config", str(file)], {})


def test_options_become_an_agents_configuration(tmp_path: Path) -> None:
    (tmp_path / "keys").mkdir()
    (tmp_path / "keys" / "1-new").write_text(base64.b64encode(bytes(32)).decode() + "\n")
    (tmp_path / "keys" / "2-old").write_text(KEY_TEXT)
    (tmp_path / "keys" / "..data").mkdir()
    (tmp_path / "token").write_text("secret\n")
    options, _ = load(
        [
            *BASE,
            *("--name", "a", "--host", "0.0.0.0", "--advertise", "10.0.0.7"),
            *("--seeds", "eu-central=eu.example.com:7600"),
            *("--write-token-file", str(tmp_path / "token")),
            *("--keys-file", str(tmp_path / "keys"), "--data-dir", str(tmp_path)),
        ],
        {},
    )
    config = agent_config(options, 7601)
    assert config.keys == [bytes(32), KEY]
    assert config.tokens == Tokens(None, "secret")
    assert config.seeds == [Seed("eu.example.com", 7600, "eu-central")]
    assert (config.host, config.advertise, config.api_port) == ("0.0.0.0", "10.0.0.7", 7601)
    assert config.data_dir == tmp_path


@pytest.mark.parametrize(
    ("flags", "complaint"),
    [
        ((), "give keys_file, or plaintext"),
        (("--plaintext", "--host", "localhost"), "'localhost' is no numeric IP address"),
        (("--plaintext", "--api-host", "localhost"), "'localhost' is no numeric IP address"),
        (("--plaintext", "--host", "0.0.0.0"), "say which one peers use by advertise"),
        (("--plaintext", "--seeds", "nowhere"), "is not host:port"),
        (("--plaintext", "--seeds", "a:99999"), "is not host:port"),
        (("--plaintext", "--read-token-file", "/does/not/exist"), "read_token_file: cannot read"),
        (("--keys-file", "/does/not/exist"), "cannot read keys from"),
        (("--keys-file", "/dev/null"), "holds no key"),
        (("--config", "/absent.yaml"), r"absent\.yaml: No such file"),
    ],
)
def test_unusable_options_are_refused(flags, complaint: str) -> None:
    with pytest.raises(ConfigError, match=complaint):
        agent_config(load([*BASE, *flags], {})[0], 0)


@pytest.mark.parametrize(
    ("flags", "address"),
    [
        ((), "127.0.0.1"),
        (("--host", "10.0.0.7"), "127.0.0.1"),
        (("--host", "10.0.0.7", "--api-host", "::1"), "::1"),
        (("--host", "10.0.0.7", "--read-token-file", "token"), "10.0.0.7"),
        (("--api-host", "0.0.0.0", "--write-token-file", "token"), "0.0.0.0"),
        (("--host", "10.0.0.7", "--dangerously-open-api"), "10.0.0.7"),
        (("--api-host", "0.0.0.0", "--dangerously-open-api"), "0.0.0.0"),
    ],
)
def test_the_api_listens_on_the_network_only_with_tokens(flags, address: str) -> None:
    assert api_host(load([*BASE, *flags], {})[0]) == address


@pytest.mark.parametrize("host", ["0.0.0.0", "10.0.0.7", "::", "::ffff:127.0.0.1"])
def test_an_api_open_to_the_network_without_tokens_is_refused(host: str) -> None:
    options, _ = load([*BASE, "--api-host", host], {})
    with pytest.raises(ConfigError, match="give read_token_file and write_token_file"):
        api_host(options)


def test_seeds_are_addresses_names_or_services() -> None:
    assert parse_seeds(["[::1]:7", "eu=[fd00::1]:8"]) == [Seed("::1", 7), Seed("fd00::1", 8, "eu")]
    name = "_gossip-udp._udp.swarm-east.default.svc"
    assert parse_seeds([f"us-east=srv:{name}", f"srv:{name}.", "srv:7600"]) == [
        Seed(name, 0, "us-east", srv=True),
        Seed(f"{name}.", 0, srv=True),
        Seed("srv", 7600),
    ]


@pytest.mark.parametrize(
    "text",
    ["srv:gossip.example", "srv:_gossip._sctp.example", "srv:_a._udp.", "r=srv:_a._udp.b:7600"],
)
def test_invalid_service_names_are_refused(text: str) -> None:
    with pytest.raises(ConfigError, match=r"is not host:port or srv:_service\._udp\.name"):
        parse_seeds([text])


def test_options_are_documented() -> None:
    page = (ROOT / "docs/agent.md").read_text()
    missing = [field for field in Options.__struct_fields__ if f"| `{field}` |" not in page]
    assert missing == []
