"""What every frame from outside passes before the core sees it: seal, replay, cut, compression.

A frame that fails a check is ``Rejected`` with the reason that is counted; nothing else is ever raised,
whatever the bytes.

What is too large for a datagram may be compressed: one zstandard frame around the message. A message is a MessagePack array and
never starts with zstandard's magic number, so a receiver sees by itself whether a body is compressed, and agents of one swarm may
differ in the setting.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Final

import msgspec
import zstandard

from gossipswarm_agent.core.replication.broadcast import (
    CROSSLINK,
    DIRECT,
    HOME_TREES,
    TREES,
    UPLINK,
)
from gossipswarm_agent.core.wire.frames import Address, Frame, Inbound
from gossipswarm_agent.runtime.keyring import Keyring, Rejected, identity

PREFIX_BYTES: Final = 2
"""Hop and tree, in front of the sealed frame because every relay changes them."""
WINDOW: Final = 1024
"""Frames of one session and tree, back from the newest, of which it is known whether they came."""
SESSIONS_KEPT: Final = 4096
"""Sessions that are remembered for each tree; the one that was opened first is forgotten first."""

LARGEST_BODY: Final = 64 << 20
"""Bytes that a compressed body may claim to expand to."""

_MAGIC: Final = b"\x28\xb5\x2f\xfd"
_LEVEL: Final = 3
_FOR_ONE: Final = (bytes((DIRECT,)), bytes((UPLINK,)))
"""What comes by these has no other receiver."""
_TREES: Final = frozenset((DIRECT, *TREES, *HOME_TREES, UPLINK, CROSSLINK))
_WINDOW_MASK: Final = (1 << WINDOW) - 1
_COUNTER_BITS: Final = 32
_COUNTER_MASK: Final = (1 << _COUNTER_BITS) - 1


class Counters(msgspec.Struct):
    """What the transport did since it was opened; ``dropped`` by reason. Bytes are those of payloads."""

    datagrams_in: int = 0
    datagrams_out: int = 0
    stream_frames_in: int = 0
    stream_frames_out: int = 0
    bytes_in: int = 0
    bytes_out: int = 0
    dropped: dict[str, int] = {}

    def drop(self, reason: str, count: int = 1) -> None:
        """Count frames that will never be handed over, or never leave."""
        if count:
            self.dropped[reason] = self.dropped.get(reason, 0) + count


class ReplayWindows:
    """Which frames of each session came lately: a bitmap for each spread tree.

    The same frame legitimately arrives once over each tree, and the core tells those copies apart by what
    is in them. The tree is not authenticated, so a replay can get in once for each tree that there is. A
    session that was forgotten starts afresh: what it then lets in again is idempotent.
    """

    def __init__(self) -> None:
        self._trees: dict[int, dict[bytes, int]] = {tree: {} for tree in _TREES}
        """By session: the bitmap, and in the lowest bits the newest counter. An agent has one for each peer, so it is small."""

    def check(self, session: bytes, counter: int, tree: int, *, ordered: bool) -> None:
        """Remember the frame; raise Rejected if it came before.

        ``ordered``: it came down a stream, where a large frame may rightly arrive after a thousand small
        ones that were sealed later, so being older than the window is no reason to refuse it.
        """
        windows = self._trees.get(tree)
        if windows is None:
            raise Rejected("tree")
        window = windows.get(session, counter)
        came, ahead = window >> _COUNTER_BITS, counter - (window & _COUNTER_MASK)
        if ahead > 0:
            came = (came << ahead | 1) & _WINDOW_MASK if ahead < WINDOW else 1
            windows[session] = came << _COUNTER_BITS | counter
        elif ahead <= -WINDOW:
            if not ordered:
                raise Rejected("stale")
        elif came >> -ahead & 1:
            raise Rejected("duplicate")
        else:
            windows[session] = window | 1 << (_COUNTER_BITS - ahead)
            if len(windows) > SESSIONS_KEPT:
                del windows[next(iter(windows))]

    def __len__(self) -> int:
        return sum(map(len, self._trees.values()))


class Admission:
    """Turns what came in into an ``Inbound``, or says why not."""

    def __init__(
        self, keyring: Keyring, deliver: Callable[[list[Inbound]], None] = lambda _: None
    ) -> None:
        self.keyring = keyring
        self.deliver = deliver
        """Takes what is let in."""
        self.counters = Counters()
        self._windows = ReplayWindows()
        self.refuses: Callable[[Inbound], bool] | None = None
        """Whether an authenticated frame is from a region that is cut off on purpose; None = none is."""

    def admit(self, data: bytes, source: Address, *, ordered: bool = False) -> Inbound:
        """The frame in ``data`` (prefix and sealed frame). Raises nothing but Rejected."""
        sealed = data[PREFIX_BYTES:]
        is_shared = data[1:2] not in _FOR_ONE
        frame = self.keyring.opened(sealed) if is_shared else None
        if frame is None:
            frame = Frame(expand(self.keyring.open(sealed)), sealed)
            if is_shared:
                self.keyring.share(frame)
        session, counter = identity(sealed)
        tree = data[1]
        self._windows.check(session, counter, tree, ordered=ordered)
        inbound = Inbound(frame, data[0], tree, source, session, counter)
        if self.refuses is not None and self.refuses(inbound):
            raise Rejected("region")
        return inbound


# --- compression ----------------------------------------------------------------------------------


# Shared by all agents of a process: a context takes a megabyte, and each call is whole by itself.
@functools.cache
def _compressor() -> zstandard.ZstdCompressor:
    return zstandard.ZstdCompressor(_LEVEL)


@functools.cache
def _decompressor() -> zstandard.ZstdDecompressor:
    return zstandard.ZstdDecompressor()


def compress(body: bytes) -> bytes:
    """The smaller of ``body`` and its compressed form."""
    smaller = _compressor().compress(body)
    return smaller if len(smaller) < len(body) else body


def expand(body: bytes) -> bytes:
    """What ``compress`` was given; raises Rejected if it cannot be had or is too large."""
    if body[:4] != _MAGIC:
        return body
    try:
        # The size is read first: a few bytes may claim to stand for gigabytes.
        if not 0 <= zstandard.frame_content_size(body) <= LARGEST_BODY:
            raise Rejected("compression")
        return _decompressor().decompress(body)
    except zstandard.ZstdError:
        raise Rejected("compression") from None
