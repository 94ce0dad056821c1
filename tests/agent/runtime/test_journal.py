"""Synced records survive crashes, torn writes, damage and full disks."""

from __future__ import annotations

import asyncio
import os
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from gossipswarm_agent.runtime import journal as journals
from gossipswarm_agent.runtime import journal_format as form
from gossipswarm_agent.runtime.journal import Journal
from gossipswarm_agent.runtime.journal_recovery import DiskFull, JournalError
from support.agent.disks import full_disk

FEW = settings(max_examples=60, suppress_health_check=list(HealthCheck))
RECORDS = [b"record %d " % number + b"x" * (number * 7) for number in range(20)]


def files(directory: Path, kind: str) -> list[Path]:
    return sorted(directory.glob(f"{kind}-*.journal"))


def read_back(directory: Path):
    """What a start would find, leaving the directory as it is."""
    copy = directory.with_name(directory.name + "-copy")
    shutil.rmtree(copy, ignore_errors=True)
    shutil.copytree(directory, copy)
    journal, recovery = Journal.open(copy)
    os.close(journal._lock)
    return recovery


async def written(directory: Path, records=RECORDS) -> Journal:
    journal, _ = Journal.open(directory)
    journal.append(records)
    await journal.sync()
    return journal


async def test_records_are_read_back_in_order(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(journals, "SEGMENT_BYTES", 200)
    journal, recovery = Journal.open(tmp_path / "new")
    assert recovery.records == []
    for record in RECORDS:
        journal.append([record])
    await journal.close()
    assert len(files(tmp_path / "new", "segment")) > 5
    recovery = read_back(tmp_path / "new")
    assert recovery.records == RECORDS
    assert (recovery.torn_bytes, recovery.quarantined) == (0, [])


async def test_concurrent_waiters_share_one_fsync(tmp_path: Path) -> None:
    journal, _ = Journal.open(tmp_path)
    heard: list[float] = []
    journal.on_fsync = heard.append
    for record in RECORDS:
        journal.append([record])
    cancelled, *others = [asyncio.create_task(journal.sync()) for _ in RECORDS]
    await asyncio.sleep(0)
    cancelled.cancel()
    await asyncio.gather(*others)
    assert len(journal.fsync_seconds) == len(heard) == 1
    await journal.close()


async def test_closed_journals_take_nothing(tmp_path: Path) -> None:
    journal = await written(tmp_path)
    await journal.close()
    with pytest.raises(JournalError, match="closed"):
        journal.append([b"x"])
    await journal.close()


def whole_segment() -> bytes:
    salt = form.salt_of("segment", 1)
    return form.encode_header("segment", 1) + b"".join(form.encode_records(RECORDS, salt))


SEGMENT = whole_segment()
ENDS = [form.HEADER_BYTES]
for _record in RECORDS:
    ENDS.append(ENDS[-1] + 8 + len(_record))


def read_segment(directory: Path, content: bytes):
    shutil.rmtree(directory, ignore_errors=True)
    directory.mkdir()
    (directory / form.file_name("segment", 1)).write_bytes(content)
    return read_back(directory)


@FEW
@given(st.integers(0, len(SEGMENT) - 1))
def test_a_torn_tail_costs_only_the_torn_record(tmp_path: Path, length: int) -> None:
    recovery = read_segment(tmp_path / "j", SEGMENT[:length])
    whole = sum(end <= length for end in ENDS[1:])
    assert recovery.records == RECORDS[:whole]
    if length >= form.HEADER_BYTES:
        assert recovery.quarantined == []
        assert recovery.torn_bytes == length - ENDS[whole]


@FEW
@given(st.integers(0, len(SEGMENT) - 1), st.integers(1, 255))
def test_a_damaged_byte_costs_only_its_record(tmp_path: Path, at: int, change: int) -> None:
    damaged = bytearray(SEGMENT)
    damaged[at] ^= change
    recovery = read_segment(tmp_path / "j", damaged)
    hit = sum(end <= at for end in ENDS) - 1
    expected = RECORDS if at < form.HEADER_BYTES else [r for n, r in enumerate(RECORDS) if n != hit]
    assert recovery.records == expected
    assert recovery.quarantined or recovery.torn_bytes


def test_a_header_behind_zeros_is_no_record() -> None:
    name = form.parse_name(form.file_name("segment", 7))
    assert name is not None
    header = form.encode_header("segment", 7)
    for data in (header + bytes(4) + header[-4:], bytes(100) + header[-4:] + bytes(10)):
        assert form.decode(name, data).records == []


async def test_damaged_files_are_set_aside_once(tmp_path: Path) -> None:
    journal = await written(tmp_path)
    await journal.close()
    path = files(tmp_path, "segment")[0]
    content = bytearray(path.read_bytes())
    content[ENDS[5] + 10] ^= 1
    path.write_bytes(content)
    first, recovery = Journal.open(tmp_path)
    [found] = recovery.quarantined
    assert len(recovery.records) == len(RECORDS) - 1
    assert found.read_bytes() == bytes(content)
    await first.close()
    again = read_back(tmp_path)
    assert (again.quarantined, again.records) == ([], recovery.records)


async def test_snapshots_replace_older_records(tmp_path: Path) -> None:
    journal = await written(tmp_path)
    done = asyncio.create_task(journal.snapshot([b"the state"]))
    await asyncio.sleep(0)
    journal.append([b"after"])
    await done
    assert len(files(tmp_path, "snapshot")) == 1
    assert read_back(tmp_path).records == [b"the state", b"after"]
    assert journal.segment_bytes < 100
    await journal.close()


def copied_before(function: Callable[..., Any], directory: Path, copies: list[Path]) -> Any:
    """The function; before each call the directory is copied, as a crash would leave it there."""

    def call(*arguments: Any, **options: Any) -> Any:
        copies.append(directory.with_name(f"copy-{len(copies)}"))
        shutil.copytree(directory, copies[-1])
        return function(*arguments, **options)

    return call


async def test_a_crash_during_a_snapshot_loses_nothing(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(journals, "SEGMENT_BYTES", 200)
    live = tmp_path / "live"
    copies: list[Path] = []
    journal = await written(live)
    with monkeypatch.context() as crashing:
        for owner, name in ((os, "fsync"), (Path, "replace"), (Path, "unlink")):
            crashing.setattr(owner, name, copied_before(getattr(owner, name), live, copies))
        await journal.snapshot([b"state"])
        journal.append([b"between"])
        await journal.snapshot([b"state 2"])
    await journal.close()
    assert any(list(copy.glob("*.temporary")) for copy in copies)
    assert any(len(files(copy, "snapshot")) == 2 for copy in copies)
    seen = {tuple(read_back(copy).records) for copy in copies}
    assert seen <= {tuple(RECORDS), (b"state",), (b"state", b"between"), (b"state 2",)}


async def test_damaged_snapshots_fall_back_to_older_records(tmp_path: Path, monkeypatch) -> None:
    copies: list[Path] = []
    journal = await written(tmp_path / "live")
    with monkeypatch.context() as crashing:
        crashing.setattr(Path, "unlink", copied_before(Path.unlink, tmp_path / "live", copies))
        await journal.snapshot([b"the state", b"and more"])
    await journal.close()
    both = copies[-1]
    [snapshot] = files(both, "snapshot")
    content = bytearray(snapshot.read_bytes())
    content[form.HEADER_BYTES + 9] ^= 1
    snapshot.write_bytes(content)
    recovery = read_back(both)
    assert recovery.records == [*RECORDS, b"and more"]
    assert len(recovery.quarantined) == 1


@pytest.mark.parametrize("damage", ["no footer", "footer twice", "nothing left"])
async def test_damaged_snapshots_are_salvaged_and_set_aside(tmp_path: Path, damage: str) -> None:
    journal = await written(tmp_path)
    state = [b"one", b"two", b"three"]
    await journal.snapshot(state)
    await journal.close()
    [snapshot] = files(tmp_path, "snapshot")
    whole, footer = snapshot.read_bytes(), 8 + 16
    content, salvaged = {
        "no footer": (whole[:-footer], state),
        "footer twice": (whole + whole[-footer:], state),
        "nothing left": (whole[: form.HEADER_BYTES], []),
    }[damage]
    snapshot.write_bytes(content)
    recovery = read_back(tmp_path)
    assert recovery.records == salvaged
    assert len(recovery.quarantined) == 1


async def test_full_disks_append_all_or_nothing(tmp_path: Path) -> None:
    journal = await written(tmp_path, [b"before"])
    with full_disk(200), pytest.raises(DiskFull, match="File too large"):
        journal.append([b"fits", b"y" * 500])
    journal.append([b"after"])
    await journal.sync()
    assert read_back(tmp_path).records == [b"before", b"after"]
    await journal.close()


async def test_a_failed_fsync_requires_a_snapshot(tmp_path: Path, monkeypatch) -> None:
    journal = await written(tmp_path, [b"before"])
    real = os.fdatasync
    monkeypatch.setattr(os, "fdatasync", Mock(side_effect=OSError(5, "Input/output error")))
    journal.append([b"doubtful"])
    with pytest.raises(JournalError, match="Input/output error"):
        await journal.sync()
    monkeypatch.setattr(os, "fdatasync", real)
    with pytest.raises(JournalError, match="Input/output error"):
        journal.append([b"refused"])
    await journal.snapshot([b"before", b"doubtful"])
    journal.append([b"after"])
    await journal.sync()
    assert read_back(tmp_path).records == [b"before", b"doubtful", b"after"]
    await journal.close()


async def test_newer_formats_are_refused_and_kept(tmp_path: Path) -> None:
    header = form._HEADER.pack(b"GSWJ", 99, 2, 1)
    path = tmp_path / form.file_name("segment", 1)
    path.write_bytes(header + form.crc32(header).to_bytes(4, "big"))
    with pytest.raises(JournalError, match="format version 99"):
        Journal.open(tmp_path)
    assert path.exists()
