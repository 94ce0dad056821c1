"""The swarm's keys, and the seal on everything that crosses the network.

A sealed frame is a 25-byte header and the ciphertext with its 16-byte tag::

    version (1) | swarm (8) | key id (4) | session (8) | counter (4) | ciphertext | tag (16)

The header is authenticated with the body (AES-256-GCM, associated data). Session and counter are
the 96-bit nonce: a session is drawn at random for each keyring in each process and the counter
never repeats within it, so a nonce comes twice only if two of the swarm's processes draw the same
64 bits. Receivers also get them as the identity of a frame, which is what tells a replay.
"""

from __future__ import annotations

import hashlib
import os
import secrets
import time
import weakref
from collections import OrderedDict
from collections.abc import Iterable
from pathlib import Path
from typing import Final, Self

import msgspec
from cryptography.exceptions import InvalidTag
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

from gossipswarm_agent.core.wire.frames import Frame
from gossipswarm_agent.runtime.files import replace_file

VERSION: Final = 1
KEY_BYTES: Final = 32
KEY_ID_BYTES: Final = 4
SWARM_BYTES: Final = 8
HEADER_BYTES: Final = 25
TAG_BYTES: Final = 16
PLAINTEXT_ID: Final = bytes(KEY_ID_BYTES)

_COUNTER_END: Final = 1 << 32
_OPENED_FRAMES: Final = 4096
_OPENED_BYTES: Final = 16 << 20
_OPENED_SECONDS: Final = 0.5
"""Limits of the opened frames that are kept for the other agents of a process; the time counts from the last use. Decoded, a frame takes
ten times its bytes."""


class _Opened:
    """Frames under one key that somebody in this process has opened.

    All agents of a local swarm get the same sealed bytes within a moment, and opening and decoding them once is
    most of what a delivery costs. They are found by nonce and tag, so a forged frame with those of a genuine one is that one.
    """

    def __init__(self) -> None:
        self.has_neighbours = False
        """Several keyrings of this process have the key."""
        # A plain dictionary looks for its first item among all that were taken out before.
        self._frames: OrderedDict[bytes, tuple[Frame, float]] = OrderedDict()
        """With the time of their last use, the latest last."""
        self._bytes = 0

    def get(self, sealed: bytes) -> Frame | None:
        name = sealed[13:25] + sealed[-TAG_BYTES:]
        found = self._frames.pop(name, None)
        if found is None:
            return None
        self._frames[name] = found[0], time.monotonic()
        return found[0]

    def put(self, frame: Frame) -> None:
        sealed, frames, now = frame.sealed, self._frames, time.monotonic()
        assert sealed is not None
        frames[sealed[13:25] + sealed[-TAG_BYTES:]] = frame, now
        self._bytes += len(frame.body)  # which may have come compressed
        while frames:
            oldest, used = next(iter(frames.values()))
            fits = self._bytes <= _OPENED_BYTES and len(frames) <= _OPENED_FRAMES
            if fits and now - used < _OPENED_SECONDS:
                return
            frames.popitem(last=False)
            self._bytes -= len(oldest.body)


_opened_by_key: weakref.WeakValueDictionary[bytes, _Opened] = weakref.WeakValueDictionary()


def _opened_under(key: bytes) -> _Opened:
    known = _opened_by_key.get(key)
    if known is None:
        known = _opened_by_key[key] = _Opened()
    else:
        known.has_neighbours = True
    return known


class Rejected(Exception):
    """Bytes that are not a frame of this swarm under one of its keys; ``reason`` says which check
    failed.
    """

    def __init__(self, reason: str) -> None:
        super().__init__(reason)
        self.reason = reason


class KeyringError(ValueError):
    """A key, key id or keyring file that cannot be used as asked."""


def key_id(key: bytes) -> bytes:
    """The public name of a key: the first four bytes of its SHA-256."""
    if len(key) != KEY_BYTES:
        raise KeyringError(f"a key has {KEY_BYTES} bytes, this one has {len(key)}")
    return hashlib.sha256(key).digest()[:KEY_ID_BYTES]


def identity(sealed: bytes) -> tuple[bytes, int]:
    """Session and counter of a sealed frame."""
    return sealed[13:21], int.from_bytes(sealed[21:25], "big")


class _KeyringFile(msgspec.Struct, forbid_unknown_fields=True):
    """A keyring on disk: keys in base64, the primary first."""

    swarm: str
    keys: list[bytes]


class Keyring:
    """Several keys of one swarm: all of them open frames, the primary seals them.

    Belongs to one event loop; not for use from several threads.
    """

    def __init__(self, swarm_uid: str, keys: Iterable[bytes]) -> None:
        """Keyring of ``keys``, the first of them primary. With none it neither encrypts nor authenticates; another swarm's frames
        are still refused.
        """
        self.swarm_uid = swarm_uid
        swarm = hashlib.sha256(swarm_uid.encode()).digest()[:SWARM_BYTES]
        self._prefix = bytes([VERSION]) + swarm
        self._keys = {key_id(key): key for key in keys}
        if PLAINTEXT_ID in self._keys:
            raise KeyringError("the id of this key is reserved; generate another")
        self._ciphers = {name: AESGCM(key) for name, key in self._keys.items()}
        self._opened = {name: _opened_under(key) for name, key in self._keys.items()}
        self._shortest = HEADER_BYTES + (TAG_BYTES if self._keys else 0)
        self._select(next(iter(self._keys), PLAINTEXT_ID))
        _every_keyring.add(self)

    # --- keys -------------------------------------------------------------------------------------

    def ids(self) -> list[bytes]:
        """Ids of all keys, the primary first."""
        return sorted(self._keys, key=lambda name: name != self._primary)

    def install(self, key: bytes) -> bytes:
        """Accept frames under ``key`` from now on and return its id; sealing goes on under the
        primary.
        """
        self._need_encryption()
        name = key_id(key)
        if name == PLAINTEXT_ID or self._keys.get(name, key) != key:
            raise KeyringError("the id of this key is taken; generate another")
        self._keys[name] = key
        self._ciphers[name] = AESGCM(key)
        self._opened[name] = _opened_under(key)
        return name

    def use(self, name: bytes) -> None:
        """Seal under the installed key ``name`` from now on."""
        self._need_encryption()
        self._need(name)
        self._select(name)

    def remove(self, name: bytes) -> None:
        """Refuse frames under the key ``name`` from now on; never the primary."""
        self._need_encryption()
        self._need(name)
        if name == self._primary:
            raise KeyringError(f"key {name.hex()} is the primary; use another before removing it")
        del self._keys[name], self._ciphers[name], self._opened[name]

    def _need(self, name: bytes) -> None:
        if name not in self._keys:
            raise KeyringError(f"no key {name.hex()} is installed")

    def _need_encryption(self) -> None:
        if not self._keys:
            raise KeyringError("encryption is off for this swarm")

    def _select(self, name: bytes) -> None:
        self._primary = name
        self._encrypt = self._ciphers[name].encrypt if self._keys else None
        self._new_session()

    def _new_session(self) -> None:
        self._session = secrets.token_bytes(8)
        self._counter = 0
        self._seal_prefix = self._prefix + self._primary + self._session

    # --- frames -----------------------------------------------------------------------------------

    def seal(self, body: bytes) -> bytes:
        """Encrypt and authenticate ``body`` under the primary key, with a nonce of its own."""
        counter = self._counter
        if counter == _COUNTER_END:
            self._new_session()
            counter = 0
        self._counter = counter + 1
        header = self._seal_prefix + counter.to_bytes(4, "big")
        if self._encrypt is None:
            return header + body
        return header + self._encrypt(header[13:], body, header)

    def open(self, sealed: bytes) -> bytes:
        """Body of a sealed frame; raises nothing but Rejected, whatever the bytes."""
        if len(sealed) < self._shortest:
            raise Rejected("truncated")
        if sealed[:9] != self._prefix:
            raise Rejected("version" if sealed[0] != VERSION else "swarm")
        cipher = self._ciphers.get(sealed[9:13])
        if cipher is None:
            if self._keys or sealed[9:13] != PLAINTEXT_ID:
                raise Rejected("key")
            return sealed[25:]
        try:
            return cipher.decrypt(sealed[13:25], sealed[25:], sealed[:25])
        except InvalidTag:
            raise Rejected("tag") from None

    def opened(self, sealed: bytes) -> Frame | None:
        """The frame, if another agent of this process has opened it under a key that is in use here."""
        shared = self._opened.get(sealed[9:13])
        if shared is None or not shared.has_neighbours or sealed[:9] != self._prefix:
            return None
        return shared.get(sealed)

    def share(self, frame: Frame) -> None:
        """Spare the other agents of this process the opening of a frame that was just opened or sealed here."""
        assert frame.sealed is not None
        shared = self._opened.get(frame.sealed[9:13])
        if shared is not None and shared.has_neighbours:
            shared.put(frame)

    # --- disk -------------------------------------------------------------------------------------

    @classmethod
    def load(cls, path: Path) -> Self:
        """Keyring saved at ``path``; KeyringError if it is not one, OSError if it cannot be read."""
        try:
            stored = msgspec.json.decode(path.read_bytes(), type=_KeyringFile)
        except (msgspec.MsgspecError, ValueError):
            # Their own texts may quote a key.
            raise KeyringError(f"{path} is not a keyring, or damaged") from None
        if not stored.keys:
            raise KeyringError(f"{path} holds no key")
        return cls(stored.swarm, stored.keys)

    def save(self, path: Path) -> None:
        """Write the keyring to ``path`` in one step, readable by its owner only."""
        self._need_encryption()
        keys = [self._keys[name] for name in self.ids()]
        replace_file(path, msgspec.json.encode(_KeyringFile(self.swarm_uid, keys)) + b"\n")


_every_keyring: weakref.WeakSet[Keyring] = weakref.WeakSet()


def _renew_sessions() -> None:
    # A forked child would go on with its parent's nonces, and a GCM nonce used twice gives the key
    # away.
    for keyring in list(_every_keyring):
        keyring._new_session()


os.register_at_fork(after_in_child=_renew_sessions)
