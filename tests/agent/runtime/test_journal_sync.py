"""Journals of one process share an fsync of the file system where that is cheaper."""

from __future__ import annotations

import asyncio
import os
from contextlib import AsyncExitStack
from pathlib import Path
from typing import Any

import pytest

from gossipswarm_agent.runtime import files, syncing
from gossipswarm_agent.runtime.journal import Journal
from gossipswarm_agent.runtime.journal_recovery import JournalError
from gossipswarm_agent.runtime.syncing import syncer_of


@pytest.fixture
async def journals(tmp_path: Path):
    async with AsyncExitStack() as stack:
        made = []
        for number in range(12):
            journal, _ = Journal.open(tmp_path / str(number))
            stack.push_async_callback(journal.close)
            made.append(journal)
        yield made


def open_descriptors() -> int:
    return len(list(Path("/proc/self/fd").iterdir()))


async def write_all(journals: list[Journal], record: bytes = b"record") -> list[Any]:
    """Errors, or None where there was none."""
    for journal in journals:
        journal.append([record])
    syncs = [journal.sync() for journal in journals]
    return await asyncio.gather(*syncs, return_exceptions=True)


async def test_concurrent_journals_share_a_sync(journals) -> None:
    syncer = syncer_of(asyncio.get_running_loop())
    await write_all(journals[:1])
    assert (syncer.together, syncer.alone) == (0, 1)
    await write_all(journals)
    # The thread may have begun before all of them asked.
    assert syncer.together >= 1
    assert syncer.alone < len(journals)
    before = open_descriptors()
    for _ in range(5):
        await write_all(journals)
    assert open_descriptors() == before


async def test_slow_file_systems_are_synced_file_by_file(journals, monkeypatch) -> None:
    monkeypatch.setattr(syncing, "SLOW_SECONDS", 0.0)
    syncer = syncer_of(asyncio.get_running_loop())
    monkeypatch.setattr(syncing, "TOGETHER_FROM", 1)
    for _ in range(2):  # one slow sync may be of our own making
        await write_all(journals[:1])
    await write_all(journals)
    assert (syncer.together, syncer.alone) == (2, len(journals))


async def test_after_a_failed_sync_each_journal_syncs_alone(journals, monkeypatch) -> None:
    monkeypatch.setattr(files, "_syncfs", lambda: lambda descriptor: -1)
    real, broken = os.fdatasync, os.fstat
    victim = None

    def faulty(descriptor: int) -> None:
        if victim is not None and broken(descriptor).st_ino == victim:
            raise OSError(5, "Input/output error")
        real(descriptor)

    await write_all(journals)
    victim = next(journals[3].directory.glob("segment-*")).stat().st_ino
    monkeypatch.setattr(os, "fdatasync", faulty)
    outcomes = await write_all(journals, b"next")
    failed = [number for number, outcome in enumerate(outcomes) if outcome is not None]
    assert failed == [3]
    assert isinstance(outcomes[3], JournalError)
    monkeypatch.setattr(os, "fdatasync", real)
    await journals[3].snapshot([b"record", b"next"])
