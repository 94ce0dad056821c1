"""Workflows and scripts of a release: they call what exists, may do no more than they need, and agree on the version."""

from __future__ import annotations

import os
import re
import subprocess
import tarfile
import tomllib
from pathlib import Path
from typing import Any

import pytest
import yaml

from support import ROOT
from support.chart import needs_helm

FOLDER = ROOT / ".github" / "workflows"
WORKFLOWS = {path.stem: yaml.safe_load(path.read_text("utf-8")) for path in FOLDER.glob("*.yaml")}
TARGETS = set(re.findall(r"(?m)^([a-z0-9-]+):", (ROOT / "Makefile").read_text("utf-8")))
PROJECT = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["project"]
READ_ONLY = {"contents": "read"}
STEPS = [
    step
    for workflow in WORKFLOWS.values()
    for job in workflow["jobs"].values()
    for step in job.get("steps", ())
]
SCRIPTS = [step["run"] for step in STEPS if "run" in step]


def test_workflows_call_targets_and_scripts_that_exist():
    assert len(SCRIPTS) > 10
    for script in SCRIPTS:
        for target in re.findall(r"\bmake ([a-z0-9 -]+)", script):
            assert set(target.split()) <= TARGETS
        for called in re.findall(r"(?<![\w/])\.ci/[\w-]+", script):
            assert os.access(ROOT / called, os.X_OK), called


def test_workflow_scripts_contain_no_expressions_or_secrets():
    """Expressions are replaced before the shell sees the script: a branch called $(...) would be run."""
    for script in SCRIPTS:
        assert "${{" not in script
        assert "set -x" not in script
    for step in STEPS:
        if "secrets." in yaml.safe_dump(step):
            assert step["uses"].startswith("docker/login-action@")
            assert step["with"]["password"] == "${{ secrets.GITHUB_TOKEN }}"


def test_actions_are_pinned_and_checkouts_keep_no_credentials():
    for path in FOLDER.glob("*.yaml"):
        for used in re.findall(r"uses: (?!\./)(.+)", path.read_text("utf-8")):
            assert re.fullmatch(r"[\w-]+/[\w/-]+@[0-9a-f]{40} # v\d+\.\d+\.\d+", used), path.name
    actions = [step for step in STEPS if "uses" in step]
    checkouts = [step for step in actions if step["uses"].startswith("actions/checkout@")]
    assert checkouts
    assert all(step["with"]["persist-credentials"] is False for step in checkouts)


def test_only_release_jobs_may_write_and_only_what_they_make():
    assert all(workflow["permissions"] == READ_ONLY for workflow in WORKFLOWS.values())
    writes = {
        (workflow, name): {what for what, may in job["permissions"].items() if may == "write"}
        for workflow, found in WORKFLOWS.items()
        for name, job in found["jobs"].items()
        if job.get("permissions", READ_ONLY) != READ_ONLY
    }
    assert writes == {
        ("release", "images"): {"packages", "id-token", "attestations"},
        ("release", "chart"): {"packages", "id-token"},
        ("release", "release"): {"contents", "id-token", "attestations"},
    }


def test_release_needs_lint_tests_and_end_to_end_tests():
    found = WORKFLOWS["release"]["jobs"]
    assert set(found["images"]["needs"]) == {"version", "lint", "test", "e2e"}
    assert "images" in found["chart"]["needs"]
    assert "chart" in found["release"]["needs"]
    # PyYAML reads the key "on" as the truth value.
    assert all("workflow_call" in WORKFLOWS[name][True] for name in ("lint", "test", "e2e"))
    assert WORKFLOWS["release"][True] == {"push": {"tags": ["v*"]}}
    assert not any("pull_request_target" in found[True] for found in WORKFLOWS.values())


def test_supported_versions_of_python_and_kubernetes_are_tested():
    lowest = int(PROJECT["requires-python"].removeprefix(">=3."))
    versions = WORKFLOWS["test"]["jobs"]["test"]["strategy"]["matrix"]["python"]
    assert versions == [f"3.{minor}" for minor in range(lowest, 14)]
    chart = yaml.safe_load((ROOT / "charts" / "gossipswarm" / "Chart.yaml").read_text("utf-8"))
    oldest = re.match(r">=(\d+\.\d+)", chart["kubeVersion"])
    assert oldest is not None
    nodes = WORKFLOWS["e2e"]["jobs"]["kind"]["strategy"]["matrix"]["node"]
    assert nodes[0].startswith(f"kindest/node:v{oldest[1]}.")
    assert len(nodes) > 1


# --- locks ----------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("lock", "extras"),
    [
        ("requirements.txt", []),
        ("requirements-operator.txt", ["operator"]),
        ("requirements-dev.txt", ["operator", "cli", "dev"]),
    ],
)
def test_locks_pin_and_hash_every_dependency(lock: str, extras: list[str]):
    optional = PROJECT["optional-dependencies"]
    wanted = [*PROJECT["dependencies"], *(each for extra in extras for each in optional[extra])]
    wanted = [each for each in wanted if not each.startswith("gossipswarm")]
    assert all("<" in each for each in wanted), "a dependency has no upper bound"
    text = (ROOT / lock).read_text("utf-8")
    pinned = set(re.findall(r"^([a-z0-9._-]+)==\S+.*\\$", text, re.MULTILINE))
    assert {re.split(r"[<>=!~\[; ]", each)[0].lower() for each in wanted} <= pinned
    assert text.count("--hash=sha256:") >= len(pinned)


def test_the_build_backend_is_locked_wherever_the_package_is_built():
    (backend,) = tomllib.loads((ROOT / "pyproject.toml").read_text("utf-8"))["build-system"][
        "requires"
    ]
    text = (ROOT / "requirements-build.txt").read_text("utf-8")
    assert re.search(
        rf"^{re.split('[<>=]', backend)[0]}==\S+ \\\n +--hash=sha256:", text, re.MULTILINE
    )
    builds = [
        line
        for name in ("Makefile", "Containerfile", ".github/workflows/release.yaml")
        for line in (ROOT / name).read_text("utf-8").replace("\\\n", "").splitlines()
        if "pip wheel" in line or "--editable" in line
    ]
    assert len(builds) == 3
    assert all("--no-build-isolation" in line for line in builds)


# --- versions and packages ------------------------------------------------------------------------


def version(root: Path, *arguments: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run([root / ".ci" / "version", *arguments], capture_output=True, text=True)


@pytest.fixture
def released(tmp_path: Path) -> Path:
    """As much of the project as says its version, with a changelog that is closed."""
    for name in (".ci/version", "pyproject.toml", "charts/gossipswarm/Chart.yaml"):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes((ROOT / name).read_bytes())
    (tmp_path / ".ci" / "version").chmod(0o755)
    says = PROJECT["version"]
    changes = f"# Changelog\n\n## {says}, 1 May 2026\n\n- It works.\n\n## 0.0.1\n\n- Nothing.\n"
    (tmp_path / "CHANGELOG.md").write_text(changes, "utf-8")
    return tmp_path


def test_tag_is_accepted_if_all_versions_agree(released: Path):
    says = PROJECT["version"]
    assert version(released, f"v{says}").stdout.strip() == says
    assert version(released, "--changes").stdout.strip() == "- It works."


@pytest.mark.parametrize(
    ("file", "change", "says"),
    [
        ("charts/gossipswarm/Chart.yaml", ("appVersion: ", "appVersion: 9."), "(appVersion)"),
        ("charts/gossipswarm/Chart.yaml", ("\nversion: ", "\nversion: 9."), "(version)"),
        ("CHANGELOG.md", (", 1 May 2026", ", not released yet"), "has a date"),
        ("CHANGELOG.md", ("## ", "## 9."), "CHANGELOG.md"),
        ("pyproject.toml", ('version = "', 'version = "9.'), "the tag"),
    ],
)
def test_tag_is_refused_if_versions_differ(released: Path, file, change, says):
    path = released / file
    path.write_text(path.read_text("utf-8").replace(*change, 1), "utf-8")
    done = version(released, f"v{PROJECT['version']}")
    assert done.returncode == 1
    assert says in done.stderr


def package_chart(folder: Path, *digests: str) -> subprocess.CompletedProcess[str]:
    command = [ROOT / ".ci" / "package-chart", folder, "registry.example/own", *digests]
    programs = f"{os.environ.get('KUBEBUILDER_ASSETS', '')}:{os.environ['PATH']}"
    return subprocess.run(
        command, capture_output=True, text=True, env={**os.environ, "PATH": programs}
    )


@needs_helm
def test_released_chart_has_images_by_digest(tmp_path: Path):
    operator, agent = f"sha256:{'a' * 64}", f"sha256:{'b' * 64}"
    done = package_chart(tmp_path, operator, agent)
    assert done.returncode == 0, done.stderr
    [archive] = tmp_path.glob("*.tgz")
    with tarfile.open(archive) as opened:
        member = opened.extractfile("gossipswarm/values.yaml")
        assert member is not None
        values: dict[str, Any] = yaml.safe_load(member.read())
    assert values["image"]["repository"] == "registry.example/own/gossipswarm-operator"
    assert (values["image"]["digest"], values["agentImage"]["digest"]) == (operator, agent)
    plain = (tmp_path / "gossipswarm.yaml").read_text("utf-8")
    assert f"registry.example/own/gossipswarm-operator@{operator}" in plain
    assert f"registry.example/own/gossipswarm-agent@{agent}" in plain
    assert not re.search(r"(?<!/)gossipswarm-(agent|operator):\d", plain)


def test_chart_is_not_packaged_with_a_tag_for_a_digest(tmp_path: Path):
    done = package_chart(tmp_path, "1.0.0", "1.0.0")
    assert done.returncode == 1
    assert "1.0.0 is no digest" in done.stderr
