"""Ports that stay free between being found and being used."""

from __future__ import annotations

import os
import random
import socket
from collections.abc import Iterator
from functools import cache
from itertools import cycle, islice
from pathlib import Path
from typing import Final

WIDTH: Final = 20_000
"""So many below those that the system gives to whoever connects, or asks for any."""
PROCESSES: Final = 16
"""Test processes at once that never try the same port."""
_EPHEMERAL: Final = Path("/proc/sys/net/ipv4/ip_local_port_range")


def process_number() -> int:
    """Which of the test processes this is, from 0."""
    return int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:]) % PROCESSES


def free_ports(count: int) -> list[int]:
    """Ports on which nobody listens, by TCP or UDP, and that nobody else is given."""
    found = []
    for port in _candidates():
        if _is_free(port):
            found.append(port)
            if len(found) == count:
                return found
    raise AssertionError(f"there are no {count} free ports")


def free_port() -> int:
    """One of them."""
    return free_ports(1)[0]


def _candidates() -> Iterator[int]:
    """This process's ports, from where the last call stopped: one that was given out may not be bound yet."""
    return islice(_in_turn(), WIDTH // PROCESSES)


@cache
def _in_turn() -> Iterator[int]:
    first = int(_EPHEMERAL.read_text("ascii").split()[0]) if _EPHEMERAL.exists() else 49_152
    ports = range(max(1024, first - WIDTH), first)[process_number() :: PROCESSES]
    return cycle(random.SystemRandom().sample(ports, len(ports)))


def _is_free(port: int) -> bool:
    try:
        for kind in (socket.SOCK_STREAM, socket.SOCK_DGRAM):
            with socket.socket(type=kind) as probe:
                probe.bind(("", port))
    except OSError:
        return False
    return True
