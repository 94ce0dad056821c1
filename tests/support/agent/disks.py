"""File systems of a few kilobytes, for tests of full and read-only disks."""

from __future__ import annotations

import resource
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest


@contextmanager
def small_disk(path: Path, kibibytes: int) -> Iterator[Path]:
    """A file system of this size at ``path``; the test is skipped where nobody may mount one."""
    path.mkdir(exist_ok=True)
    try:
        mount("-t", "tmpfs", "-o", f"size={kibibytes}k", "tmpfs", path)
    except subprocess.CalledProcessError as error:
        pytest.skip(f"no file system can be mounted here: {error.stderr.decode().strip()}")
    try:
        yield path
    finally:
        # Lazily: a thread that writes, or tries to, may have something open there.
        subprocess.run(["umount", "--lazy", path], check=True)


@contextmanager
def full_disk(largest: int) -> Iterator[None]:
    """No file may grow beyond this many bytes meanwhile."""
    soft, hard = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (largest, hard))
    try:
        yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, (soft, hard))


def mount(*arguments: str | Path) -> None:
    """Mount something. Raises CalledProcessError."""
    subprocess.run(["mount", *arguments], check=True, capture_output=True)
