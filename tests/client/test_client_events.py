"""Server-Sent Events are parsed from pieces of any size."""

from __future__ import annotations

from itertools import pairwise

import pytest
from hypothesis import given
from hypothesis import strategies as st

from gossipswarm_client import ProtocolError
from gossipswarm_client.events import Event, EventParser

STREAM = (
    b"retry: 1000\n: alive\nid: s-1\n\n"
    b'id: s-2\nevent: change\ndata: {"key":"\xc3\xa4","value":1}\n\n'
    b": alive\nid: s-5\n\n"
    b"event: reset\r\nid: s-reset\r\ndata: {}\r\n\r\n"
    b"data: one\ndata:two\nunknown: field\nnothing\n\n"
    b"event: dropped\ndata: {}\n\n"
)
EVENTS = [
    Event("change", "s-2", '{"key":"ä","value":1}'),
    Event("reset", "s-reset", "{}"),
    Event("message", "s-reset", "one\ntwo"),
    Event("dropped", "s-reset", "{}"),
]


@given(st.lists(st.integers(0, len(STREAM)), max_size=20))
def test_events_are_parsed_from_any_pieces(cuts):
    parser = EventParser()
    places = [0, *sorted(cuts), len(STREAM)]

    found = [event for start, end in pairwise(places) for event in parser.feed(STREAM[start:end])]

    assert found == EVENTS


def test_incomplete_events_are_forgotten_on_reconnect():
    parser = EventParser()
    assert list(parser.feed(b": alive\nid: s-1\n\nid: s-2\nevent: change\ndata: {")) == []

    parser.reconnect()

    assert parser.last_id == "s-1", "that of the heartbeat"
    assert list(parser.feed(b"data: 1\n\n")) == [Event("message", "s-1", "1")]


def test_endless_lines_are_refused():
    with pytest.raises(ProtocolError, match="bytes"):
        list(EventParser().feed(b"x" * (5 << 20)))
