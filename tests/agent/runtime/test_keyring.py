"""Frames open only under a key of the swarm, and no nonce is used twice."""

from __future__ import annotations

import os
import stat
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipswarm_agent.core.wire.frames import Frame
from gossipswarm_agent.runtime import keyring as module
from gossipswarm_agent.runtime.admission import Admission
from gossipswarm_agent.runtime.keyring import (
    HEADER_BYTES,
    TAG_BYTES,
    Keyring,
    KeyringError,
    Rejected,
    identity,
    key_id,
)

OLD, NEW = bytes(range(32)), bytes(reversed(range(32)))
keyring = Keyring("swarm", [OLD])
SEALED = keyring.seal(b"a configuration")


def rejected(receiver: Keyring, sealed: bytes) -> str:
    with pytest.raises(Rejected) as caught:
        receiver.open(sealed)
    return caught.value.reason


@given(st.binary(max_size=2000))
def test_sealed_frames_open_to_their_body(body: bytes) -> None:
    sealed = keyring.seal(body)
    assert keyring.open(sealed) == body
    assert len(sealed) == len(body) + HEADER_BYTES + TAG_BYTES


@given(st.integers(0, len(SEALED) * 8 - 1))
def test_changed_bits_are_rejected(bit: int) -> None:
    changed = bytearray(SEALED)
    changed[bit // 8] ^= 1 << bit % 8
    assert rejected(keyring, bytes(changed)) in ("version", "swarm", "key", "tag")


@given(st.integers(0, len(SEALED) - 1))
def test_truncated_frames_are_rejected(length: int) -> None:
    assert rejected(keyring, SEALED[:length]) in ("truncated", "tag")


@given(st.binary(max_size=200))
def test_random_bytes_are_rejected(data: bytes) -> None:
    rejected(keyring, data)


def test_nonces_are_unique() -> None:
    seen = {identity(keyring.seal(b"")) for _ in range(1000)}
    assert len(seen) == 1000


def test_a_new_session_follows_the_last_counter() -> None:
    one = Keyring("swarm", [OLD])
    one._counter = (1 << 32) - 1
    first, counter = identity(one.seal(b""))
    second, restarted = identity(one.seal(b""))
    assert (counter, restarted) == ((1 << 32) - 1, 0)
    assert first != second


def test_forked_processes_use_other_nonces() -> None:
    reading, writing = os.pipe()
    child = os.fork()
    if child == 0:
        os.write(writing, keyring.seal(b""))
        os._exit(0)
    os.waitpid(child, 0)
    sealed = os.read(reading, 1000)
    os.close(reading)
    os.close(writing)
    assert identity(sealed)[0] != identity(keyring.seal(b""))[0]


def test_keys_are_rotated_without_a_gap() -> None:
    one, other = Keyring("swarm", [OLD]), Keyring("swarm", [OLD])
    for receiver in (one, other):
        assert receiver.install(NEW) == key_id(NEW)
        assert receiver.ids()[0] == key_id(OLD)
    one.use(key_id(NEW))
    assert other.open(one.seal(b"new")) == b"new"
    assert one.open(other.seal(b"old")) == b"old"
    other.use(key_id(NEW))
    one.remove(key_id(OLD))
    assert one.ids() == [key_id(NEW)]
    assert rejected(one, Keyring("swarm", [OLD]).seal(b"x")) == "key"


def test_invalid_key_changes_are_refused() -> None:
    one = Keyring("swarm", [OLD])
    for attempt in (
        lambda: one.remove(key_id(OLD)),
        lambda: one.use(key_id(NEW)),
        lambda: one.remove(key_id(NEW)),
        lambda: one.install(b"short"),
        lambda: Keyring("swarm", []).install(OLD),
    ):
        with pytest.raises(KeyringError):
            attempt()


def test_other_swarms_are_rejected_even_without_keys() -> None:
    plain = Keyring("swarm", [])
    assert plain.open(plain.seal(b"x")) == b"x"
    assert rejected(plain, Keyring("other", []).seal(b"x")) == "swarm"
    assert rejected(keyring, plain.seal(b"x" * 20)) == "key"
    assert rejected(plain, SEALED) == "key"


def test_keyring_files_are_private(tmp_path: Path) -> None:
    one = Keyring("swarm", [OLD])
    one.install(NEW)
    one.use(key_id(NEW))
    one.save(tmp_path / "keyring")
    assert stat.S_IMODE((tmp_path / "keyring").stat().st_mode) == 0o600
    again = Keyring.load(tmp_path / "keyring")
    assert again.ids() == [key_id(NEW), key_id(OLD)]
    assert again.swarm_uid == "swarm"
    assert again.open(one.seal(b"x")) == b"x"


@pytest.mark.parametrize(
    "content",
    [
        b"",
        b"\xff",
        b"{",
        b'{"keys": 1}',
        b'{"swarm": "s", "keys": []}',
        b'{"swarm": "s", "keys": ["x"]}',
        '{"swarm": "s", "keys": ["é"]}'.encode(),
        b'{"hunter2": 1}',
    ],
)
def test_invalid_keyring_files_are_refused_and_not_quoted(tmp_path: Path, content: bytes) -> None:
    (tmp_path / "keyring").write_bytes(content)
    with pytest.raises(KeyringError) as refused:
        Keyring.load(tmp_path / "keyring")
    assert "hunter2" not in str(refused.value)


def test_colliding_key_ids_are_refused(monkeypatch) -> None:
    monkeypatch.setattr(module, "key_id", lambda key: b"same")
    one = Keyring("swarm", [OLD])
    one.install(OLD)
    with pytest.raises(KeyringError, match="taken"):
        one.install(NEW)


def test_frames_are_opened_once_by_agents_of_one_process() -> None:
    """Each still judges for itself whether it has the key and whether the frame came before."""
    key = os.urandom(32)
    sender, one, other = (Keyring("test", [key]) for _ in range(3))
    body = b"a configuration" * 3
    datagram = b"\x01\x01" + sender.seal(body)
    source = ("127.0.0.1", 7600)
    first, second = Admission(one), Admission(other)
    frame = first.admit(datagram, source).frame
    assert second.admit(datagram, source).frame is frame
    for admission, reason in (
        (second, "duplicate"),
        (Admission(Keyring("test", [os.urandom(32)])), "key"),
        (Admission(Keyring("elsewhere", [key])), "swarm"),
    ):
        with pytest.raises(Rejected, match=reason):
            admission.admit(datagram, source)
    altered = datagram[:-20] + bytes([datagram[-20] ^ 1]) + datagram[-19:]
    assert Admission(Keyring("test", [key])).admit(altered, source).frame.body == body
    other.install(new := os.urandom(32))
    other.use(key_id(new))
    other.remove(key_id(key))
    with pytest.raises(Rejected, match="key"):
        Admission(other).admit(datagram, source)


def test_opened_frames_are_dropped_once_nobody_uses_them(monkeypatch) -> None:
    key = os.urandom(32)
    sender, receiver = Keyring("test", [key]), Keyring("test", [key])
    old, new = sender.seal(b"old"), sender.seal(b"new")
    receiver.share(Frame(b"old", old))
    assert sender.opened(old) is not None
    monkeypatch.setattr(module, "_OPENED_SECONDS", 0.0)
    receiver.share(Frame(b"new", new))
    assert sender.opened(old) is None
