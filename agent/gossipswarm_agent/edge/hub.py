"""The edges of one agent: what each lacks is sent in pieces, then all are sent the same bytes as things change.

An edge is *level* while it has been sent all that was sent to anybody, and costs one write to its socket a change. One that does
not take that in time falls *behind*: nothing is kept for it, it is sent what it lacks once it reads again, and given up if
it does not. So an agent's memory does not depend on its slowest edge.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import Final

import msgspec
from aiohttp import WSMsgType

from gossipswarm_agent.core.node import Node
from gossipswarm_agent.core.wire.messages import UNREADABLE
from gossipswarm_agent.core.wire.rows import Dot, Ranges
from gossipswarm_agent.edge import frames
from gossipswarm_agent.edge.attended import Attended, Lost
from gossipswarm_agent.edge.feed import Feed, Prefixes
from gossipswarm_agent.edge.frames import Taken
from gossipswarm_agent.runtime.tasks import end
from gossipswarm_agent.runtime.turns import Turns

EDGES_LIMIT: Final = 480
"""Edges of one agent; a further one is told to ask another. Each may have a second connection for what it passes on, and
others need some as well (``api.limits.MAX_CONNECTIONS``)."""
SILENT_SECONDS: Final = 3 * frames.IDLE_TAKEN_SECONDS
"""An edge that says nothing for so long is gone."""
WINDOW_SECONDS: Final = 0.004
"""Changes of so much time go out together, once changes follow each other."""
SHARE: Final = 4.0
"""Sending may take a quarter of the time: a round that took long is followed by a pause three times as long."""
HASH_BEATS: Final = 25
"""Every so many beats edges are told what they must hold."""
ROUNDS_KEPT: Final = 4096

_log = logging.getLogger(__name__)


class Edges:
    """Serves the edges of one agent."""

    def __init__(self, node: Node, turns: Turns, is_unfit: Callable[[], bool]) -> None:
        """``is_unfit``: whether edges should follow another agent, because this one leaves or is behind its swarm."""
        self.dropped = 0
        """Edges that were given up, because they took nothing or said nothing."""
        self._node = node
        self._turns = turns
        self._is_unfit = is_unfit
        self._feed = Feed(node.state)
        self._edges: set[Attended] = set()
        self._rounds: deque[tuple[float, Ranges]] = deque(maxlen=ROUNDS_KEPT)
        """When the latest rounds began, and what was new in them."""
        self._between_rounds = asyncio.Event()
        self._between_rounds.set()
        self._changed = asyncio.Event()
        self._runner: asyncio.Task[None] | None = None
        self._collected = -1
        self._beats = 0

    def __len__(self) -> int:
        return len(self._edges)

    def __iter__(self) -> Iterator[Attended]:
        return iter(sorted(self._edges, key=lambda edge: edge.name))

    @property
    def full(self) -> bool:
        """No further edge is served."""
        return len(self._edges) >= EDGES_LIMIT

    def lag_seconds(self, edge: Attended) -> float:
        """For how long the oldest change has been known here that the edge does not say it has applied."""
        missing = self._feed.number - edge.taken
        if missing <= 0:
            return 0.0
        index = len(self._rounds) - min(missing, len(self._rounds))
        return time.monotonic() - self._rounds[index][0] if self._rounds else 0.0

    def has_write(self, edge: Attended, dot: Dot) -> bool:
        """Whether the edge says that it has applied the round with this write."""
        if not self._feed.sent.covers(*dot) or not (
            edge.vector is None or edge.vector.covers(*dot)
        ):
            return False
        number = self._feed.number
        for _, new in reversed(self._rounds):
            if any(low <= dot[1] <= high for low, high in new.get(dot[0], ())):
                break
            number -= 1
        return edge.taken >= number

    def wake(self) -> None:
        """Something changed at the agent."""
        self._changed.set()

    # --- one edge ---------------------------------------------------------------------------------

    async def attend(self, edge: Attended) -> None:
        """Serve an edge that has said hello, until it is gone or given up."""
        self._edges.add(edge)
        if self._runner is None:
            self._feed = Feed(self._node.state)
            self._rounds.clear()
            self._runner = asyncio.create_task(self._run(), name="edges")
        runner = self._runner
        edge.needs_all = self._feed.must_begin_again(edge.known().seen)
        tasks = [
            asyncio.create_task(self._serve(edge), name=f"edge {edge.name}"),
            asyncio.create_task(self._hear(edge), name=f"edge {edge.name} says"),
        ]
        try:
            done, _ = await asyncio.wait((*tasks, runner), return_when=asyncio.FIRST_COMPLETED)
            for task in done:
                task.result()
        except Lost as lost:
            self.dropped += 1
            edge.cut_off()
            _log.info("an edge was given up", extra={"edge": edge.name, "reason": str(lost)})
        except ConnectionError:
            pass  # it is gone
        finally:
            self._edges.discard(edge)
            if not self._edges:
                self._runner = None
                tasks.append(runner)
            await end(tasks)

    def _level(self) -> dict[Prefixes, list[Attended]]:
        """Level edges by what they hold."""
        level: dict[Prefixes, list[Attended]] = {}
        for edge in self._edges:
            if edge.vector is None:
                level.setdefault(edge.prefixes, []).append(edge)
        return level

    async def _hear(self, edge: Attended) -> None:
        async for message in edge.socket:
            if message.type is not WSMsgType.BINARY:
                raise Lost("it speaks another protocol")
            edge.connection.message_taken(len(message.data))
            try:
                said = frames.decode_from_edge(message.data)
            except UNREADABLE as error:
                raise Lost(f"it sent what is no frame: {error}") from None
            if not isinstance(said, Taken):
                raise Lost("it said hello twice")
            edge.hear(said)

    async def _serve(self, edge: Attended) -> None:
        node = self._node
        name, region = node.identity.name, node.identity.region
        await edge.send(frames.encode(frames.Welcome(name, region)))
        terms = self._current_terms()
        await edge.send(terms)
        edge.terms = terms
        while True:
            edge.fell_behind.clear()
            await self._bring_level(edge)
            await edge.fell_behind.wait()

    async def _bring_level(self, edge: Attended) -> None:
        """Send what the edge lacks, until there is nothing that it lacks."""
        begin = self._turns.begin  # gossip may never have to wait for all that edges lack
        while (
            edge.needs_all
            or (lacking := self._feed.lacking(edge.known()))
            or not self._between_rounds.is_set()
        ):
            if not (edge.needs_all or lacking):
                await self._between_rounds.wait()
                continue
            await begin()
            pieces = None if edge.needs_all else self._feed.rows(lacking, edge.prefixes)
            if pieces is None:
                edge.needs_all = False
                async with self._turns.long():
                    edge.vector, whole = self._feed.everything(edge.prefixes)
                for piece in whole:
                    await edge.send(piece)
                    await begin()
            else:
                for piece in pieces:
                    await edge.send(piece)
                edge.known().merge(lacking)
        # No pause between that look and this: it has all that was sent to anybody.
        edge.vector = None
        stable = self._node.stability.stable
        if stable:
            await edge.send(frames.encode(frames.Collect(stable)))
        await edge.send(frames.encode(frames.Rows(self._feed.number, [])))

    # --- all of them ------------------------------------------------------------------------------

    async def _run(self) -> None:
        beat_at = time.monotonic()
        while True:
            begun = time.monotonic()
            if begun >= beat_at:
                beat_at = begun + frames.BEAT_SECONDS
                await self._beat()
            self._changed.clear()
            await self._round()
            pause = max(WINDOW_SECONDS, (SHARE - 1) * (time.monotonic() - begun))
            await asyncio.sleep(min(pause, frames.BEAT_SECONDS))
            with suppress(TimeoutError):
                async with asyncio.timeout(max(0.0, beat_at - time.monotonic())):
                    await self._changed.wait()

    async def _round(self) -> None:
        """Send all level edges what is new."""
        feed = self._feed
        if feed.begin_again():
            for edge in self._edges:
                edge.needs_all = True
                self._fall_behind(edge)
        new = feed.upcoming()
        if not new:
            return
        self._changed.set()  # there may be more
        self._rounds.append((time.monotonic(), new))
        late: list[Attended] = []
        self._between_rounds.clear()
        try:
            level = self._level()
            for prefixes, pieces in feed.round(new, level):
                if pieces:
                    late += [edge for edge in level[prefixes] if not await edge.push(pieces)]
                await self._turns.begin()  # edges choose how many different prefixes there are
            for edge in late:
                self._fall_behind(edge)
            feed.was_sent(new)
        finally:
            self._between_rounds.set()

    def _fall_behind(self, edge: Attended) -> None:
        if edge.vector is None:
            edge.vector = self._feed.told(edge.prefixes)
        edge.fell_behind.set()

    async def _beat(self) -> None:
        """Tell every edge that this agent lives, and what has changed beside the state."""
        self._beats += 1
        terms = self._current_terms()
        node, now = self._node, time.monotonic()
        extra = [frames.encode(self._sign_of_life())]
        collected = node.counters.get("tombstones_collected", 0)
        if collected != self._collected:
            self._collected = collected
            extra.append(frames.encode(frames.Collect(node.stability.stable)))
        for edge in list(self._edges):
            if now - edge.heard > SILENT_SECONDS:
                self.dropped += 1
                edge.cut_off()
                continue
            if not edge.terms:
                continue
            if await edge.push(extra if edge.terms == terms else [*extra, terms]):
                edge.terms = terms
        level = self._level()
        for prefixes, claims in self._feed.debts():
            for edge in level.get(prefixes, ()):
                if not await edge.push([claims]):
                    self._fall_behind(edge)

    def _sign_of_life(self) -> frames.Beat:
        state, sent, leaving = self._node.state, self._feed.sent, self._is_unfit()
        if self._beats % HASH_BEATS or state.vector.hash != sent.hash:
            return frames.Beat(leaving)
        return frames.Beat(leaving, sent.hash, self._feed.state_hash)

    def _current_terms(self) -> bytes:
        node = self._node
        settings = msgspec.to_builtins(node.settings)
        parameters = node.parameters
        return frames.encode(frames.Terms(settings, parameters.version, parameters.degraded))
