"""The wire: MessagePack arrays, one tag a kind. ``sender`` is always the agent that sealed the message.

Fields are positional; a newer version may append fields, never reorder them.
"""

from __future__ import annotations

from typing import Annotated, Final, TypeAlias

import msgspec
from msgspec import Meta

from gossipswarm_agent.core.wire.rows import Batch, Ranges, RowId

_Lag: TypeAlias = Annotated[int, Meta(ge=0)]
"""Milliseconds that are added to timeouts."""


class Wire(msgspec.Struct, array_like=True, frozen=True, gc=False):
    """Base of all messages but batches."""


class MemberRecord(Wire, frozen=True):
    """What is claimed of one member. Identity is name + incarnation, never the address."""

    name: str
    region: str
    host: str
    port: Annotated[int, Meta(ge=1, le=65_535)]
    api: str
    incarnation: Annotated[int, Meta(ge=0, le=1 << 62)]
    status: Annotated[int, Meta(ge=0, le=3)]
    """0 alive, 1 suspect, 2 dead, 3 left: at one incarnation a higher status wins."""
    labels: dict[str, str] = {}


class Seen(Wire, tag=23, frozen=True):
    """Journal record: these dots need no row any more."""

    sender: str
    ranges: Ranges
    collected: dict[str, int] = {}
    """Origin to the highest sequence of its tombstones that were collected."""


class Identity(Wire, tag=24, frozen=True):
    """Journal record: who this agent is. The last one counts."""

    sender: str
    origin: str
    """Name and epoch, ``name/epoch``."""
    sequence: int
    """At least this sequence was used."""
    incarnation: int
    clock: int
    caught_up: bool = True
    """It has had what its swarm had. Journals of before this was said are taken for such."""


class Ping(Wire, tag=2, frozen=True):
    """Are you there? ``record`` is what the sender believes of the target, so that it can refute."""

    sender: str
    number: int
    target: str
    record: MemberRecord | None = None
    vector: int | None = None
    """Hash of the sender's version vector, so that idle agents need no digests; None = not said."""
    members: int = 0
    """Hash of the sender's member table."""
    lag: _Lag = 0
    """Milliseconds by which the sender is late."""


class Ack(Wire, tag=3, frozen=True):
    """I am, late by ``lag`` milliseconds."""

    sender: str
    number: int
    lag: _Lag = 0
    wall: int = 0
    """The sender's own clock, milliseconds since the epoch; 0 = not said."""


class PingRequest(Wire, tag=4, frozen=True):
    """Ping the target for me (SWIM's indirect probe)."""

    sender: str
    number: int
    target: str


class Nack(Wire, tag=5, frozen=True):
    """I asked the target for you and it did not answer me either (Lifeguard)."""

    sender: str
    number: int
    target: str


class Members(Wire, tag=6, frozen=True):
    """Membership news, forwarded along the sender's trees while it is news. ``flood`` false = point to point."""

    sender: str
    records: list[MemberRecord]
    flood: bool = True
    whole: bool = False
    """The sender's whole table: answer with what it lacks."""


class Join(Wire, tag=7, frozen=True):
    """Let me in: answered with ``Members`` (all of them, flood false) and a flood of the joiner's record."""

    sender: str
    record: MemberRecord


class Digest(Wire, tag=8, frozen=True):
    """Do we hold the same? Hash of the version vector and of the member table."""

    sender: str
    vector: int
    members: int


class Vector(Wire, tag=10, frozen=True):
    """What the sender has seen: contiguous part, and ranges above it. ``want``: send me what I lack."""

    sender: str
    seen: dict[str, int]
    ahead: Ranges = {}
    want: bool = True
    reply: bool = False
    """Also send me your vector, so that I can send what you lack."""
    apart: bool = False
    """We were cut off from each other: nothing that I lack is on its way to me."""
    learning: bool = False
    """The sender has not caught up with its swarm: who holds the same need not have, either."""


class Delta(Wire, tag=11, frozen=True):
    """What the receiver lacked, or a part of it; everything but batches comes with the last part."""

    sender: str
    batches: list[bytes]
    """Encoded."""
    claims: Ranges = {}
    """Dots of which no row is needed any more."""
    collected: bool = False
    """A tombstone may be among the claims that was collected: what it deleted has to be found by comparison."""


class Pull(Wire, tag=12, frozen=True):
    """Send me these ranges."""

    sender: str
    ranges: Ranges
    overtaken: bool = False
    """Later writes came first: these may still be on their way."""


class Receipt(Wire, tag=13, frozen=True):
    """I hold these dots: (origin, sequence, hop, my wall clock in ms)."""

    sender: str
    dots: list[tuple[str, int, int, int]]


class ReceiptRequest(Wire, tag=14, frozen=True):
    """Do you hold this dot? Answered with a receipt only by who does."""

    sender: str
    origin: str
    sequence: int


class Heartbeat(Wire, tag=15, frozen=True):
    """Ten times a second between relays: what my region hears, and how old each is in ms."""

    sender: str
    region: str
    lag: _Lag
    ages: dict[str, int]
    """Remote region to milliseconds since this relay last heard anything of it."""
    vector: int | None
    members: int = 0
    """Hash of the sender's member table; 0 = not said."""


class LinkState(Wire, tag=16, frozen=True):
    """A region's relays declare which regions it cannot hear; flooded in the own region and to the others."""

    sender: str
    region: str
    clock: int
    """Hybrid clock of the declaration; a later one replaces an earlier."""
    down: list[str]
    silence: list[int] = []
    """How long each of them had been silent when it was declared, in ms."""


class Stable(Wire, tag=17, frozen=True):
    """Every declared member holds all that these origins wrote up to here. Flooded to everyone."""

    sender: str
    seen: dict[str, int]


class Hashes(Wire, tag=19, frozen=True):
    """Full comparison: bucket hashes of the whole state; ``sweep`` identifies the comparison."""

    sender: str
    sweep: int
    hashes: list[int]
    """Or only their sum: a receiver that has another begins a comparison."""
    vector: int | None = None
    """Hash of the sender's vector: compare only if the receiver's is the same. None: compare in any case."""


class Inventory(Wire, tag=27, frozen=True):
    """Buckets that differ, and which rows the sender has in them. The receiver pulls those that it lacks."""

    sender: str
    sweep: int
    """Of the ``Hashes`` that it answers; 0 = it answers an inventory, with the rows that this did not have."""
    buckets: list[int]
    rows: list[RowId]
    seen: dict[str, int]
    """The sender's vector: a row the receiver holds in these buckets, that is covered and absent, is gone."""


class HoldRequest(Wire, tag=25, frozen=True):
    """Do you hold all of this, on your disk? Who does says so; who does not fetches it."""

    sender: str
    number: int
    seen: dict[str, int]
    ahead: Ranges = {}


class HoldReply(Wire, tag=26, frozen=True):
    """I hold all that this question was about; or, with ``leaving``, I am going as well, so do not count on me."""

    sender: str
    number: int
    leaving: bool = False


Message: TypeAlias = (
    Batch | Ping | Ack | PingRequest | Nack | Members | Join | Digest | Vector | Delta
    | Pull | Receipt | ReceiptRequest | Heartbeat | LinkState | Stable | Hashes
    | Inventory | Seen | Identity | HoldRequest | HoldReply
)  # fmt: skip

_encoder = msgspec.msgpack.Encoder()
_decoder = msgspec.msgpack.Decoder(Message)

encode = _encoder.encode
decode = _decoder.decode
"""Raises one of ``UNREADABLE`` on anything that is not a message."""
UNREADABLE: Final = (msgspec.MsgspecError, UnicodeDecodeError, RecursionError)
"""What msgspec raises on bytes from outside: a few kilobytes can nest deeper than Python goes."""
