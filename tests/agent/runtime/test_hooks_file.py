"""Hooks files: errors name the place and suggest what was meant."""

from __future__ import annotations

from pathlib import Path

import pytest
import yaml

from gossipswarm_agent.runtime.config import ConfigError
from gossipswarm_agent.runtime.hooks_file import (
    AntiEntropy,
    Exec,
    Http,
    describe,
    load_hooks,
    parse_hooks,
)


def test_actions_have_short_forms() -> None:
    short = [
        {"builtin": "anti-entropy"},
        {"http": "https://me:secret@example.com:8443/x?token=secret"},
        {"exec": ["/bin/true", "-v"]},
    ]
    hooks = parse_hooks({"hooks": {"conflict": short}})
    assert hooks["conflict"] == (
        AntiEntropy(),
        Http(url="https://me:secret@example.com:8443/x?token=secret"),
        Exec(command=["/bin/true", "-v"]),
    )
    assert [describe(action) for action in hooks["conflict"]] == [
        "builtin anti-entropy",
        "http https://example.com:8443",
        "exec /bin/true",
    ]


@pytest.mark.parametrize(
    ("text", "complaint"),
    [
        ("[]", "expected 'hooks:'"),
        ("{hooks: {}, hoks: {}}", "unknown key 'hoks'"),
        ("hooks: {partition-detectd: []}", "did you mean partition-detected"),
        ("hooks: {conflict: {builtin: x}}", "conflict: expected a list"),
        ("hooks: {conflict: [x]}", r"conflict\[0\]: expected one of builtin, http, exec"),
        ("hooks: {conflict: [{htp: x}]}", r"conflict\[0\]\.htp: .*did you mean http"),
        ("hooks: {conflict: [{builtin: antientropy}]}", "did you mean anti-entropy"),
        ("hooks: {conflict: [{builtin: degraded-mode}]}", "the field 'enabled' is required"),
        (
            "hooks: {conflict: [{builtin: {name: degraded-mode, enable: true}}]}",
            "is required|did you mean enabled",
        ),
        (
            "hooks: {conflict: [{builtin: {name: log, message: x, levl: info}}]}",
            "unknown field 'levl'; did you mean level",
        ),
        ("hooks: {conflict: [{http: {url: 'ftp://x'}}]}", r"conflict\[0\]\.http\.url"),
        (
            "hooks: {conflict: [{http: 'https://me:se/cret@x'}]}",
            r"http\.url: expected a URL such as",
        ),
        (
            "hooks: {conflict: [{http: {url: 'http://x', secret_env: A, secret_file: b}}]}",
            "not both",
        ),
        ("hooks: {conflict: [{exec: []}]}", r"conflict\[0\]\.exec\.command"),
        (
            "hooks: {conflict: [{exec: {command: [x], timeout: soon}}]}",
            r"exec\.timeout: 'soon' is no duration",
        ),
    ],
)
def test_errors_name_their_place(text: str, complaint: str) -> None:
    with pytest.raises(ValueError, match=complaint):
        parse_hooks(yaml.safe_load(text))


def test_unreadable_files_are_named(tmp_path: Path) -> None:
    broken = tmp_path / "hooks.yaml"
    broken.write_text("hooks: [")
    with pytest.raises(ConfigError, match=r"hooks\.yaml is no YAML"):
        load_hooks(broken)
    with pytest.raises(ConfigError, match="No such file"):
        load_hooks(tmp_path / "absent.yaml")
