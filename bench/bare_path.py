"""What the machine could do if there were nothing but the path of an update: the yardstick of ``bench.throughput``.

Agents of three regions in two processes, real datagrams on loopback, AES-GCM. The first agent of a region merges the updates of
its region for some milliseconds into one batch of columns (dots, keys, values, clocks), encoded and sealed once, and sends that to its region and to the first
agents of the others, which pass it on. Whoever gets it opens it, decodes it, keeps it and notes where each key stands. There is no journal, no HTTP, no
failure detection, no repair and no conflict.
"""

from __future__ import annotations

import asyncio
import gc
import itertools
import multiprocessing
import os
import socket
import time
from multiprocessing.queues import Queue
from multiprocessing.synchronize import Event
from typing import Any, Final

import msgspec
import uvloop
from cryptography.hazmat.primitives.ciphers.aead import AESGCM

PROCESSES: Final = 2
REGIONS: Final = 3
WINDOW_SECONDS: Final = 0.01
LARGEST: Final = 1000
"""Updates of one message."""
SECONDS: Final = 60.0


class _Batch(msgspec.Struct, array_like=True, gc=False):
    runs: list[tuple[int, int]]
    """Each writer, and the last of its updates here."""
    keys: list[str]
    values: list[bytes]
    clocks: list[int]


_encode: Final = msgspec.msgpack.Encoder().encode
_decode: Final = msgspec.msgpack.Decoder(_Batch).decode
_seal: Final = AESGCM(bytes(16))
_nonces: Final = itertools.count()


def rate(agents: int, updates: int) -> float:
    """Updates a second that reach all agents. Raises RuntimeError if some do not arrive."""
    sockets = [_socket() for _ in range(agents)]
    context = multiprocessing.get_context("fork")
    begin, done = context.Event(), context.Queue()
    hosts = [
        context.Process(target=_host, args=(number, sockets, updates, begin, done))
        for number in range(PROCESSES)
    ]
    try:
        for host in hosts:
            host.start()
        for _ in hosts:
            done.get(timeout=SECONDS)
        begin.set()
        seconds = [done.get(timeout=2 * SECONDS) for _ in hosts]
    finally:
        for host in hosts:
            host.kill()
        for each in sockets:
            each.close()
    if None in seconds:
        raise RuntimeError("datagrams were lost on the bare path")
    return updates / max(seconds)


def _socket() -> socket.socket:
    made = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
    made.bind(("127.0.0.1", 0))
    made.setblocking(False)
    made.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 8 << 20)
    return made


def _host(
    number: int, sockets: list[socket.socket], updates: int, begin: Event, done: Queue[Any]
) -> None:
    async def main() -> None:
        addresses = [each.getsockname() for each in sockets]
        agents = [
            _Agent(index, sockets[index], addresses)
            for index in range(number, len(sockets), PROCESSES)
        ]
        gc.freeze()
        done.put(None)
        begin.wait()
        begun = time.perf_counter()
        for update in range(number, updates, PROCESSES):
            agents[update % len(agents)].write(f"benchmark.u{update}", update)
            if update % 50 < PROCESSES:
                await asyncio.sleep(0)
        while min(len(agent.held) for agent in agents) < updates:
            if time.perf_counter() - begun > SECONDS:
                done.put(None)
                return
            await asyncio.sleep(0.002)
        done.put(time.perf_counter() - begun)

    uvloop.run(main())


class _Agent:
    def __init__(self, index: int, sock: socket.socket, addresses: list[tuple[str, int]]) -> None:
        region = index % REGIONS
        self.held: dict[str, int] = {}
        """Key to the number of its row among all batches."""
        self._batches: list[_Batch] = []
        self._seen: dict[int, int] = {}
        self._index = index
        self._sock = sock
        self._merges = index < REGIONS
        self._first = addresses[region]
        self._home = [each for each in addresses[region::REGIONS] if each != addresses[index]]
        self._others = [each for each in addresses[:REGIONS] if each != addresses[index]]
        self._merged = _Batch([], [], [], [])
        asyncio.get_running_loop().add_reader(sock, self._read)

    def write(self, key: str, number: int) -> None:
        update = _Batch([(self._index, number)], [key], [b"%d" % number], [time.time_ns()])
        if self._merges:
            self._merge(update)
        else:
            self._send([self._first], b"w" + _sealed(update))

    def _merge(self, update: _Batch) -> None:
        merged = self._merged
        if not merged.keys:
            asyncio.get_running_loop().call_later(WINDOW_SECONDS, self._flush)
        merged.runs += update.runs
        merged.keys += update.keys
        merged.values += update.values
        merged.clocks += update.clocks
        if len(merged.keys) >= LARGEST:
            self._flush()

    def _flush(self) -> None:
        merged, self._merged = self._merged, _Batch([], [], [], [])
        if merged.keys:
            merged.runs = list(dict(merged.runs).items())
            sealed = _sealed(merged)
            self._send(self._others, b"r" + sealed)
            self._send(self._home, b"h" + sealed)
            self._keep(merged)

    def _keep(self, batch: _Batch) -> None:
        assert self.held.keys().isdisjoint(batch.keys), "each key is written once"
        self._seen.update(batch.runs)
        self._batches.append(batch)
        self.held.update(zip(batch.keys, itertools.count(len(self.held))))

    def _send(self, targets: list[tuple[str, int]], datagram: bytes) -> None:
        for target in targets:
            self._sock.sendto(datagram, target)

    def _read(self) -> None:
        while True:
            try:
                datagram = self._sock.recv(65_536)
            except BlockingIOError:
                return
            body = _seal.decrypt(datagram[1:13], datagram[13:], None)
            updates = _decode(body)
            if datagram[:1] == b"w":
                self._merge(updates)
                continue
            if datagram[:1] == b"r":
                self._send(self._home, b"h" + datagram[1:])
            self._keep(updates)


def _sealed(updates: _Batch) -> bytes:
    nonce = os.getpid().to_bytes(4, "big") + next(_nonces).to_bytes(8, "big")
    return nonce + _seal.encrypt(nonce, _encode(updates), None)
