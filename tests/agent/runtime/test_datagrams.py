"""Datagrams arrive at most once; anything else is counted and dropped."""

from __future__ import annotations

import socket
from contextlib import suppress

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from gossipswarm_agent.core.effects import Send
from gossipswarm_agent.runtime.admission import WINDOW, ReplayWindows
from gossipswarm_agent.runtime.keyring import Rejected
from gossipswarm_agent.runtime.ports import PortInUse, bind_gossip
from support.agent.loopback import HOST, Peer, peers
from support.waiting import until


def throw(to: Peer, *datagrams: bytes) -> None:
    """Send raw bytes from a socket that belongs to nobody."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as sock:
        for datagram in datagrams:
            sock.sendto(datagram, to.address)


async def test_relayed_frames_keep_their_seal() -> None:
    async with peers(3) as (origin, relay, last):
        sent = origin.send(relay, b"\x91news", hop=3, tree=2)
        await until(lambda: relay.inbound)
        inbound = relay.inbound[0]
        assert (inbound.frame.body, inbound.hop, inbound.tree) == (b"\x91news", 3, 2)
        assert inbound.source == (HOST, origin.source_port)
        relay.transport.send(Send((last.address,), inbound.frame, 4, 2))
        await until(lambda: last.inbound)
        assert last.inbound[0].frame.sealed == inbound.frame.sealed == sent.sealed


async def test_duplicates_are_dropped_per_tree(one: Peer, other: Peer) -> None:
    frame = one.send(other, b"\x91x", tree=1)
    sealed = frame.sealed
    assert sealed is not None
    throw(other, b"\x01\x01" + sealed, b"\x02\x02" + sealed, b"\x02\x02" + sealed)
    await until(lambda: other.transport.counters.datagrams_in == 4)
    assert [inbound.tree for inbound in other.inbound] == [1, 2]
    assert other.dropped == {"duplicate": 2}


async def test_random_datagrams_are_dropped(one: Peer) -> None:
    sealed = one.keyring.seal(b"\x91x")

    @settings(max_examples=200, suppress_health_check=list(HealthCheck))
    @given(
        st.one_of(
            st.binary(max_size=200),
            # Near misses: a true frame with a piece replaced.
            st.builds(
                lambda at, piece: (b"\x01\x00" + sealed)[:at] + piece + sealed[at + len(piece) :],
                st.integers(2, len(sealed)),
                st.binary(min_size=1, max_size=8),
            ),
        )
    )
    def bombard(datagram: bytes) -> None:
        if datagram[2:] != sealed:
            throw(one, datagram)

    bombard()
    counters = one.transport.counters
    one.transport.datagrams.drain()
    await until(lambda: counters.datagrams_in == sum(counters.dropped.values()))
    assert one.inbound == []
    assert counters.datagrams_in > 100


async def test_waiting_datagrams_are_delivered_together(one: Peer, other: Peer) -> None:
    for number in range(300):
        one.send(other, b"\x91%d" % number)
    assert other.transport.datagrams.drain(), "one call takes 256 at most"
    assert len(other.inbound) == 256
    assert not other.transport.datagrams.drain()
    assert other.bodies == [b"\x91%d" % number for number in range(300)]


async def test_closed_ports_do_not_disturb_others(one: Peer, other: Peer) -> None:
    gone = bind_gossip(HOST)
    gone.close()
    for _ in range(5):
        one.send((HOST, gone.port), b"\x91x")
        one.send(other, b"\x91y")
    await until(lambda: other.inbound)
    assert set(other.bodies) == {b"\x91y"}


async def test_source_port_rotates() -> None:
    async with peers(2, rotation_seconds=0.02) as (one, other):
        first = one.source_port
        assert first != one.address[1]
        await until(lambda: one.source_port != first)
        one.send(other, b"\x91x")
        await until(lambda: other.inbound)


def test_udp_and_tcp_share_one_port() -> None:
    sockets = bind_gossip(HOST)
    try:
        assert sockets.udp.getsockname() == sockets.tcp.getsockname() == (HOST, sockets.port)
        with pytest.raises(PortInUse, match=f"{HOST}:{sockets.port} is in use"):
            bind_gossip(HOST, sockets.port)
    finally:
        sockets.close()


@given(st.lists(st.integers(0, 3 * WINDOW), max_size=200))
def test_replay_window_accepts_no_counter_twice(counters: list[int]) -> None:
    windows = ReplayWindows()
    accepted = []
    for counter in counters:
        try:
            windows.check(b"session!", counter, 0, ordered=False)
        except Rejected as rejected:
            newest = max(accepted)
            expected = "stale" if counter <= newest - WINDOW else "duplicate"
            assert rejected.reason == expected
            assert expected == "stale" or counter in accepted
        else:
            assert counter not in accepted
            accepted.append(counter)


def test_streams_may_deliver_frames_older_than_the_window() -> None:
    windows = ReplayWindows()
    windows.check(b"session!", 5000, 0, ordered=False)
    windows.check(b"session!", 1, 0, ordered=True)
    with pytest.raises(Rejected):
        windows.check(b"session!", 1, 0, ordered=False)


def test_a_session_takes_one_place_whatever_is_outside_the_seal() -> None:
    windows = ReplayWindows()
    windows.check(b"of peers", 1, 1, ordered=False)
    accepted = 0
    for number in range(17):
        for tree in range(256):
            with suppress(Rejected):
                windows.check(b"captured%d" % number, 0, tree, ordered=False)
                accepted += 1
    assert accepted == 17 * 11, "once for each tree that there is"
    with pytest.raises(Rejected, match="duplicate"):
        windows.check(b"of peers", 1, 1, ordered=False)


def test_remembered_sessions_are_limited() -> None:
    windows = ReplayWindows()
    for number in range(5000):
        windows.check(number.to_bytes(8, "big"), 0, 0, ordered=False)
    assert len(windows) == 4096


@pytest.mark.parametrize(("granted", "limit"), [(425_984, 13_312), (8192, 1400), (1 << 27, 60_000)])
def test_datagram_size_follows_the_kernel_buffer(granted, limit, monkeypatch) -> None:
    sockets = bind_gossip(HOST)
    answering = type("Socket", (), {"getsockopt": lambda *_: granted})
    assert sockets._replace(udp=answering()).largest_datagram(60_000) == limit
    sockets.close()
