"""Frames too large for a datagram travel over TCP streams, whose number, size and life are limited."""

from __future__ import annotations

import asyncio
import os
import socket
import tracemalloc
from collections.abc import Callable
from contextlib import closing, suppress

import msgspec
import pytest
import uvloop

from gossipswarm_agent.runtime import stream_server, streams
from gossipswarm_agent.runtime.keyring import Keyring
from gossipswarm_agent.runtime.ports import bind_gossip
from gossipswarm_agent.runtime.streams import record
from support.agent.loopback import HOST, KEY, Peer, peers
from support.ports import free_port
from support.waiting import SECONDS, until

KEYRING = Keyring("test", [KEY])


def large(size: int = 100_000) -> bytes:
    return b"\x91" + os.urandom(size)


def hello(challenge: bytes, keyring: Keyring = KEYRING) -> bytes:
    body = msgspec.msgpack.encode(streams.Hello(challenge, b"", HOST, 1, "here"))
    return record(b"\x00\x00" + keyring.seal(body))


async def connect(
    to: Peer, first: Callable[[bytes], bytes] = hello
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connect, and answer the challenge with this."""
    reader, writer = await asyncio.open_connection(*to.address)
    writer.write(first(await reader.readexactly(streams.CHALLENGE_BYTES)))
    return reader, writer


async def is_refused(by: Peer, first: Callable[[bytes], bytes], reason: str) -> None:
    """Connect, send this, and wait for the other end to close."""
    reader, writer = await connect(by, first)
    async with asyncio.timeout(SECONDS):
        with suppress(ConnectionError):
            await reader.read()
    writer.close()
    assert by.dropped == {reason: 1}


async def test_large_frames_arrive_whole_and_in_order(one: Peer, other: Peer) -> None:
    bodies = [large(3 << 20), *(large(5000 + number) for number in range(50))]
    for body in bodies:
        one.send(other, body, hop=2, tree=3)
    await until(lambda: len(other.inbound) == len(bodies))
    assert other.bodies == bodies
    inbound = other.inbound[0]
    assert (inbound.hop, inbound.tree, inbound.source) == (2, 3, one.address)
    assert other.transport.streams_open == 1


async def test_large_frames_of_many_agents_leave_room_for_small_ones(monkeypatch) -> None:
    """What all agents of a process get at once is taken in one round of its event loop after the other."""
    loop, number = asyncio.get_running_loop(), 0
    rounds: list[int] = []

    def count() -> None:
        nonlocal number
        number += 1
        loop.call_soon(count)

    async with peers(6) as (one, *others):
        monkeypatch.setattr(one.transport._stream_server._turns, "round_seconds", 0.0)
        for other in others:
            take = other.transport._stream_server._take
            monkeypatch.setattr(
                other.transport._stream_server,
                "_take",
                lambda *given, take=take: (rounds.append(number), take(*given)),
            )
            one.send(other, large())
        count()
        await until(lambda: all(other.inbound for other in others))
        assert len(set(rounds)) == len(others), rounds


async def test_idle_streams_keep_no_frame(one: Peer, other: Peer) -> None:
    tracemalloc.start()
    try:
        one.send(other, large(8 << 20), tree=0)
        await until(lambda: other.inbound)
        other.inbound.clear()
        await until(lambda: tracemalloc.get_traced_memory()[0] < 4 << 20)
        assert one.transport.streams_open == other.transport.streams_open == 1
    finally:
        tracemalloc.stop()


async def test_frames_are_compressed_on_request(one: Peer, other: Peer) -> None:
    one.transport.compresses = True
    body = b"\x91" + b"configuration " * 10_000
    one.send(other, body)
    await until(lambda: other.inbound)
    assert other.bodies == [body]
    assert one.transport.counters.bytes_out < 1400


async def test_invalid_compressed_frames_are_dropped(one: Peer, other: Peer) -> None:
    magic = bytes.fromhex("28b52ffd")
    claims_a_petabyte = magic + b"\xe0" + (1 << 50).to_bytes(8, "little") + bytes(16)
    one.send(other, claims_a_petabyte)
    one.send(other, magic + b"\xff" * 20)
    await until(lambda: other.dropped.get("compression") == 2)
    assert other.inbound == []


async def test_frames_wait_for_a_peer_that_starts_later(one: Peer) -> None:
    port, body = free_port(), large()
    one.send((HOST, port), body)
    with closing(socket.create_server((HOST, port))) as listening:
        listening.setblocking(False)
        loop = asyncio.get_running_loop()
        async with asyncio.timeout(SECONDS):
            connection, _ = await loop.sock_accept(listening)
            with closing(connection):
                await loop.sock_sendall(connection, bytes(streams.CHALLENGE_BYTES))
                received = 0
                while received < len(body):
                    received += len(await loop.sock_recv(connection, 1 << 16))


async def test_unreachable_peers_are_given_up(one: Peer, monkeypatch) -> None:
    monkeypatch.setattr(streams, "GIVE_UP_SECONDS", 0.1)
    gone = bind_gossip(HOST)
    gone.close()
    one.send((HOST, gone.port), large())
    await until(lambda: one.dropped == {"unreachable": 1})
    assert one.transport.streams_open == 0


async def test_full_queues_drop_frames(one: Peer, other: Peer, monkeypatch) -> None:
    monkeypatch.setattr(streams, "QUEUE_BYTES", 250_000)
    for _ in range(5):
        one.send(other, large())
    assert one.dropped == {"stream_queue": 3}
    await until(lambda: len(other.inbound) == 2)


async def test_reset_closes_streams_both_ways(one: Peer, other: Peer) -> None:
    one.send(other, large())
    other.send(one, large())
    await until(lambda: one.inbound and other.inbound)
    before = one.source_port
    assert one.transport.reset_peers() == 2
    assert one.source_port != before
    await until(lambda: other.transport.streams_open == 0)
    one.send(other, large())
    await until(lambda: len(other.inbound) == 2)


async def test_idle_streams_are_closed(one: Peer, other: Peer, monkeypatch) -> None:
    one.send(other, large())
    await until(lambda: other.inbound)
    monkeypatch.setattr(streams, "IDLE_SECONDS", 0.05)
    one.send(other, large(5000))
    await until(lambda: one.transport.streams_open == other.transport.streams_open == 0)


@pytest.mark.parametrize(
    ("first", "reason"),
    [
        (lambda challenge: hello(challenge, Keyring("test", [bytes(32)])), "key"),
        (lambda challenge: hello(challenge, Keyring("other", [KEY])), "swarm"),
        (lambda challenge: record(b"\x00\x00" + KEYRING.seal(challenge)), "hello"),
        (lambda _: record(b"\x00"), "truncated"),
        (lambda _: record(b""), "truncated"),
        (lambda _: (1 << 20).to_bytes(4, "big") + b"x" * 1000, "oversized"),
        (lambda challenge: hello(challenge) + b"\xff\xff\xff\xff", "oversized"),
    ],
    ids=["key", "swarm", "no address", "no frame", "empty", "large hello", "large frame"],
)
async def test_invalid_streams_are_closed(
    one: Peer, first: Callable[[bytes], bytes], reason: str
) -> None:
    await is_refused(one, first, reason)


async def test_silent_connections_are_closed(one: Peer, monkeypatch) -> None:
    monkeypatch.setattr(stream_server, "HELLO_SECONDS", 0.05)
    await is_refused(one, lambda _: b"", "hello_timeout")


async def test_a_recorded_hello_opens_no_other_connection(one: Peer, other: Peer) -> None:
    recorded: list[bytes] = []

    def record_hello(challenge: bytes) -> bytes:
        recorded.append(hello(challenge))
        return recorded[0]

    _, writer = await connect(one, record_hello)
    await until(lambda: one.transport.streams_open == 1)
    for receiver in (one, other):
        # The tree in its second byte is outside the seal.
        for count, tree in enumerate((0, 1, 255), 1):
            replay = recorded[0][:5] + bytes([tree]) + recorded[0][6:]
            reader, stranger = await connect(receiver, lambda _, replay=replay: replay)
            with suppress(ConnectionError):
                assert await reader.read() == b""
            stranger.close()
            assert receiver.dropped == {"duplicate": count}
    writer.close()


async def test_connections_are_limited(one: Peer, monkeypatch) -> None:
    monkeypatch.setattr(stream_server, "INBOUND_LIMIT", 2)
    writers = [(await connect(one))[1] for _ in range(2)]
    await until(lambda: one.transport.streams_open == 2)
    await is_refused(one, hello, "connections")
    for writer in writers:
        writer.close()


async def test_silent_strangers_keep_no_peer_out(one: Peer, other: Peer, monkeypatch) -> None:
    monkeypatch.setattr(stream_server, "STRANGERS_LIMIT", 2)
    strangers = [(await connect(one, lambda _: b""))[1] for _ in range(5)]
    other.send(one, large())
    await until(lambda: one.inbound)
    assert one.dropped["connections"] >= 3
    for stranger in strangers:
        stranger.close()


async def test_incomplete_frames_are_limited_over_all_connections(
    one: Peer, other: Peer, monkeypatch
) -> None:
    monkeypatch.setattr(stream_server, "BUFFERED_BYTES", 1 << 20)
    junk = (60 << 20).to_bytes(4, "big") + bytes(300_000)
    writers = [(await connect(one, lambda c: hello(c) + junk))[1] for _ in range(8)]
    await until(lambda: one.dropped.get("stream_buffer") == 5)
    other.send(one, large())
    await until(lambda: one.inbound)
    for writer in writers:
        writer.close()


async def test_one_invalid_frame_does_not_end_a_stream(one: Peer) -> None:
    good = KEYRING.seal(b"\x91" + b"z" * 300)
    bad = good[:-1] + bytes([good[-1] ^ 1])
    reader, writer = await asyncio.open_connection(*one.address)
    first = hello(await reader.readexactly(streams.CHALLENGE_BYTES))
    data = first + record(b"\x01\x00" + bad) + record(b"\x01\x00" + good)
    for position in range(0, len(data), 7):  # and small pieces are put together
        writer.write(data[position : position + 7])
        await asyncio.sleep(0)
    await until(lambda: one.inbound)
    writer.close()
    assert one.bodies == [b"\x91" + b"z" * 300]
    assert one.dropped == {"tag": 1}


def test_transports_work_on_uvloop() -> None:
    async def exchange() -> None:
        async with peers(2) as (one, other):
            bodies = {b"\x91small", large(1 << 20)}
            for body in bodies:
                one.send(other, body)
            await until(lambda: set(other.bodies) == bodies)
            assert one.transport.reset_peers() == 1
            await until(lambda: other.transport.streams_open == 0)
            assert one.dropped == {}

    uvloop.run(exchange())
