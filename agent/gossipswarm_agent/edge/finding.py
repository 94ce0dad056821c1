"""Finding an agent for an edge: those of its region first, in random order, several at a time if need be.

The next one is tried a moment after the one before if that has not answered, so that one that is silent costs no more than that
moment.
"""

from __future__ import annotations

import asyncio
import logging
import random
from asyncio.staggered import staggered_race
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final, TypeAlias

import aiohttp
import msgspec
from msgspec import field

from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.core.wire.messages import UNREADABLE
from gossipswarm_agent.edge import frames
from gossipswarm_agent.edge.config import EdgeConfig
from gossipswarm_agent.edge.replica import Replica
from gossipswarm_agent.runtime.addresses import host_and_port
from gossipswarm_agent.runtime.config import ConfigError
from gossipswarm_agent.runtime.seeds import SeedResolver
from gossipswarm_agent.runtime.tasks import end, pauses

OPEN_SECONDS: Final = 3.0
"""An agent that has not welcomed the edge by then is of no use."""
STAGGER_SECONDS: Final = 0.1
"""After which the next agent is tried as well."""
TRIED_AT_ONCE: Final = 8
TRIED_AWAY: Final = 3
"""Agents of the region tried before a pause, and of other regions once those have failed."""
PAUSE_SECONDS: Final = (0.1, 2.0)
"""Between two rounds of attempts, at first and at last."""

_REFUSALS: Final = {
    401: "it does not know this edge's token (upstream_token_file)",
    403: "this edge's token may not read (upstream_token_file)",
    404: "it is an edge itself, or of a version that serves none",
    409: "it is of another swarm, or speaks another version",
    503: "it serves no edges at the moment",
}

_Task: TypeAlias = "asyncio.Task[object]"

_log = logging.getLogger(__name__)


class Connection(msgspec.Struct, eq=False):
    """A stream whose agent has welcomed the edge."""

    url: str
    """Of the agent's API."""
    address: Address
    socket: aiohttp.ClientWebSocketResponse
    agent: str
    lost: asyncio.Future[None]
    """Done once nothing more is to be expected of it."""
    leaving: asyncio.Event = field(default_factory=asyncio.Event)
    news: asyncio.Event = field(default_factory=asyncio.Event)
    """There is something to report."""
    doubts: int = 0
    """Times in a row that it and the edge did not agree about what they hold."""
    unsound: bool = False
    """It sent what could not be handled."""


class Finder:
    """Knows where agents may be, and opens streams to them."""

    def __init__(
        self, config: EdgeConfig, replica: Replica, session: aiohttp.ClientSession
    ) -> None:
        self.trouble = ""
        """Why the last attempt failed."""
        self.starts_over = False
        """Ask for everything, whatever is held."""
        self._config = config
        self._replica = replica
        self._session = session
        self._rng = random.Random()
        self._addresses: tuple[Address, ...] = ()
        self._found = asyncio.Event()
        self._seeds = SeedResolver(self._take_addresses, self._rng)
        self._closing: set[_Task] = set()
        self._successor: asyncio.Task[Connection] | None = None

    async def start(self) -> None:
        """Look up the names of agents, and go on doing so."""
        await self._seeds.look_for(self._config.upstream)

    async def stop(self) -> None:
        """Look no further, and finish closing what was opened."""
        await self._seeds.close()
        if self._closing:
            await asyncio.wait(self._closing)

    @property
    def known(self) -> int:
        """Agents that the edge may turn to."""
        return len(self._addresses)

    def _take_addresses(self, addresses: tuple[Address, ...]) -> None:
        self._addresses = addresses
        self._found.set()

    def close(self, socket: aiohttp.ClientWebSocketResponse) -> None:
        """Close without waiting for it: the other side may be silent."""
        task: _Task = asyncio.create_task(socket.close(), name="close upstream")
        self._closing.add(task)
        task.add_done_callback(self._closing.discard)

    async def find(self, avoided: Address | None) -> Connection:
        """The first agent that welcomes the edge; ``avoided`` is tried last."""
        pause = pauses(*PAUSE_SECONDS)
        while True:
            self._found.clear()
            home, away = self.order(avoided)
            order = [*home, *away]
            winner = await self.race(order)
            if winner is not None:
                return winner
            if not order:
                self._say("no agent is known by the names in upstream yet")
            with suppress(TimeoutError):
                async with asyncio.timeout(next(pause)):
                    await self._found.wait()

    def seek_successor(self, followed: Address) -> None:
        """Open a stream to another agent already, if there may be any; it is not read yet."""
        if self._successor is None and self.known > 1:
            self._successor = asyncio.create_task(self.find(followed), name="find a successor")

    async def take_successor(self, followed: Address) -> Connection:
        """The one that was found, or the next that is."""
        if self._successor is None:
            return await self.find(followed)
        found = await self._successor
        self._successor = None
        return found

    async def drop_successor(self) -> None:
        """It is not needed; nothing happens to one that was taken."""
        search, self._successor = self._successor, None
        if search is not None:
            await end((search,))
            if not search.cancelled() and search.exception() is None:
                self.close(search.result().socket)

    def order(self, avoided: Address | None) -> tuple[list[Address], list[Address]]:
        """Agents to try, of this region and of others, ``avoided`` last in its part."""
        shuffled = self._rng.sample(self._addresses, len(self._addresses))
        shuffled.sort(key=lambda address: address == avoided)
        home = [address for address in shuffled if self.is_home(address)]
        away = [address for address in shuffled if not self.is_home(address)]
        return home[:TRIED_AT_ONCE], away[:TRIED_AWAY]

    def is_home(self, address: Address) -> bool:
        """Whether there is an agent of this region."""
        return self._seeds.regions.get(address, self._config.region) == self._config.region

    async def race(self, order: Sequence[Address]) -> Connection | None:
        """The first of these agents that welcomes the edge; None if none does."""
        attempts = [partial(self._open, address) for address in order]
        winner: Connection | None
        winner, _, failures = await staggered_race(attempts, STAGGER_SECONDS)
        for failure in failures:
            if isinstance(failure, ConnectionError):
                self._say(str(failure))
        return winner

    def _say(self, trouble: str) -> None:
        if trouble != self.trouble:
            self.trouble = trouble
            _log.warning("cannot follow an agent; going on trying", extra={"error": trouble})

    async def _open(self, address: Address) -> Connection:
        """Raises ConnectionError that says what was wrong."""
        config, replica = self._config, self._replica
        url = f"{config.scheme}://{host_and_port(*address)}"
        try:
            async with asyncio.timeout(OPEN_SECONDS):
                socket = await self._session.ws_connect(
                    f"{url}/v1/replica",
                    params={"swarm": config.swarm, "version": str(frames.VERSION)},
                    headers=config.headers(),
                    ssl=config.verification(),
                    max_msg_size=frames.FRAME_LIMIT,
                    timeout=aiohttp.ClientWSTimeout(ws_close=0.2),
                )
                try:
                    prefixes = replica.prefixes
                    hello = frames.Hello(
                        config.name,
                        config.region,
                        None if prefixes is None else list(prefixes),
                        {} if self.starts_over else replica.vector.seen,
                        {} if self.starts_over else replica.vector.ahead,
                        dict(config.labels),
                    )
                    await socket.send_bytes(frames.encode(hello))
                    message = await socket.receive()
                    if message.type is not aiohttp.WSMsgType.BINARY:
                        raise ConnectionError(f"closed at once ({message.extra or message.data})")
                    welcome = frames.decode_from_agent(message.data)
                    if not isinstance(welcome, frames.Welcome):
                        raise ConnectionError("no welcome")
                except BaseException:
                    self.close(socket)
                    raise
        except TimeoutError:
            raise ConnectionError(f"{url}: no answer within {OPEN_SECONDS:g} s") from None
        except aiohttp.WSServerHandshakeError as error:
            meaning = _REFUSALS.get(error.status, "it is no agent")
            raise ConnectionError(f"{url}: {error.status}, {meaning}") from None
        except (aiohttp.ClientError, OSError, *UNREADABLE) as error:
            raise ConnectionError(f"{url}: {error}") from None
        except ConfigError as error:
            raise ConnectionError(str(error)) from None
        lost = asyncio.get_running_loop().create_future()
        return Connection(url, address, socket, welcome.agent, lost)
