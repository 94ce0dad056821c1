"""What every test may rely on."""

from __future__ import annotations

import os
import shutil
import signal
import tempfile
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import pytest
from hypothesis import HealthCheck, settings

from support import ROOT
from support.kube import cluster as kube
from support.kube import podlet as podlets

SHARED = "TESTS_CONTROL_PLANE"

# A shell ignores interrupts on behalf of its background jobs, and children would inherit that: what Ctrl-C
# does to the programs under test must not depend on how the tests were started.
signal.signal(signal.SIGINT, signal.default_int_handler)

# How long an example takes says more of the machine than of the code.
settings.register_profile("untimed", deadline=None, suppress_health_check=[HealthCheck.too_slow])
# The same tree gives the same verdict; `make explore` is for new examples.
settings.register_profile("repeatable", settings.get_profile("untimed"), derandomize=True)
settings.register_profile(
    "explore", settings.get_profile("untimed"), derandomize=False, max_examples=1000
)
settings.load_profile("repeatable")


def pytest_addoption(parser: pytest.Parser) -> None:
    """``--update-golden`` writes the files under ``tests/golden`` anew."""
    parser.addoption(
        "--update-golden", action="store_true", help="write golden files anew: read the diff"
    )


def pytest_xdist_auto_num_workers() -> int:
    """``-n auto``: twice as many as cores, as tests wait for half of their time."""
    return 2 * (os.cpu_count() or 1)


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Begin with the files that take longest, so that no process works on one of them while the others are done.

    Tests on an API server mostly wait, and the others mostly compute: they take turns.
    """
    slow = Counter(item.path for item in items if item.get_closest_marker("slow"))
    waits = {item.path: item.get_closest_marker("kube") is not None for item in items}
    places: Counter[bool] = Counter()
    order = {}
    for path in sorted(waits, key=lambda path: -slow[path]):
        order[path] = places[waits[path]], waits[path]
        places[waits[path]] += 1
    items.sort(key=lambda item: order[item.path])


def pytest_terminal_summary(terminalreporter: pytest.TerminalReporter) -> None:
    """One line for everything that was skipped. Skip reasons say what a test "needs"."""
    skipped = terminalreporter.stats.get("skipped", ())
    reasons = Counter(report.longrepr[2].removeprefix("Skipped: ") for report in skipped)
    if reasons:
        listed = ", ".join(f"{count} {reason}" for reason, count in reasons.most_common())
        terminalreporter.write_line(f"Not tested here (CONTRIBUTING.md says how): {listed}")


@pytest.fixture
def golden(request: pytest.FixtureRequest) -> Callable[[str, str], None]:
    """Compares a text with a file under ``tests/golden``."""

    def compare(name: str, text: str) -> None:
        file = ROOT / "tests" / "golden" / name
        if request.config.getoption("--update-golden"):
            file.write_text(text, "utf-8")
        assert text == file.read_text("utf-8"), "if that is meant, run pytest with --update-golden"

    return compare


def pytest_configure(config: pytest.Config) -> None:
    """Name the directory of the control plane that all test processes share."""
    if not hasattr(config, "workerinput"):
        os.environ[SHARED] = tempfile.mkdtemp(prefix="gossipswarm-tests-")


def pytest_unconfigure(config: pytest.Config) -> None:
    """Stop that control plane, if any test asked for it."""
    if not hasattr(config, "workerinput"):
        directory = Path(os.environ.pop(SHARED))
        kube.stop_shared(directory)
        shutil.rmtree(directory, ignore_errors=True)


@pytest.fixture(scope="session")
def cluster() -> kube.Cluster:
    """A real API server with our CRDs, without nodes, that all tests share: each works in a namespace of its own."""
    found = needed_cluster(Path(os.environ[SHARED]))
    found.start_shared()
    return found


@pytest.fixture(scope="module")
def own_cluster(tmp_path_factory: pytest.TempPathFactory) -> Iterator[kube.Cluster]:
    """One that nobody else uses, for tests that stop it or change what belongs to all namespaces."""
    running = needed_cluster(tmp_path_factory.mktemp("kube"))
    try:
        running.start()
        yield running
    finally:
        running.stop()


def needed_cluster(directory: Path) -> kube.Cluster:
    """One that is not started. Skips the test where there are no programs for it."""
    try:
        return kube.Cluster(directory)
    except LookupError as missing:
        pytest.skip(f"need an API server ({missing})")


@pytest.fixture
def namespace(cluster: kube.Cluster) -> str:
    """A namespace of this test alone."""
    return cluster.namespace()


@pytest.fixture
def podlet(cluster: kube.Cluster, namespace: str, tmp_path: Path) -> Iterator[podlets.Podlet]:
    """Runs the agents of the namespace's pods. Skips where pods can have no addresses of their own."""
    try:
        podlets.need_addresses()
    except LookupError as missing:
        pytest.skip(f"need addresses for pods ({missing})")
    with podlets.Podlet(cluster, namespace, tmp_path / "podlet") as running:
        yield running
