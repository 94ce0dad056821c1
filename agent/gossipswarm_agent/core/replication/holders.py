"""Receipts for a version vector: who holds all of this, on disk?

An agent that leaves for good waits for a few of them, a deletion for one from everybody.

A question names what its asker has seen (``HoldRequest``). Who has seen it, too, syncs its journal
and says so (``HoldReply``); who has not fetches the rest, as in any repair, and is asked again.
Peers that do not answer are followed by others, and so are those that are about to go themselves.
The question is answered when enough have said yes.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from math import inf
from typing import Final

import msgspec

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.membership.membership import Member, Membership
from gossipswarm_agent.core.replication.barrier import Barrier
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.core.wire.messages import HoldReply, HoldRequest

FIRST_RETRY: Final = 0.2
RETRY_LIMIT: Final = 1.0
"""Seconds between two rounds of requests, at first and at last."""


class _Question(msgspec.Struct):
    request: HoldRequest
    copies: int
    leaving: set[str]
    answer: Callable[[list[str]], None]
    width: int
    """How many to ask. Ever more while too few answer."""
    holders: set[str] = set()
    asked: dict[str, int] = {}
    """Peer to how often it was asked."""
    delay: float = FIRST_RETRY
    due: float = -inf


class Holders:
    """Asks others whether they hold what this agent has, and answers those that ask.

    ``fetch`` repairs from an address.
    """

    def __init__(
        self,
        ctx: Context,
        membership: Membership,
        state: State,
        barrier: Barrier,
        fetch: Callable[[Address], None],
    ) -> None:
        self.leaving = False
        """This agent is about to go: it vouches for nobody's writes."""
        self.asked_at = -inf
        """When somebody last asked this agent."""
        self._ctx = ctx
        self._membership = membership
        self._state = state
        self._barrier = barrier
        self._fetch = fetch
        self._questions: dict[int, _Question] = {}
        """By the token of who waits for the answer."""
        self._numbers = 0
        self._timer = ctx.timers.add(self._ask_again)

    # --- who asks ---------------------------------------------------------------------------------

    def ask(
        self,
        token: int,
        copies: int,
        answer: Callable[[list[str]], None],
        *,
        seen: dict[str, int] | None = None,
        leaving: Collection[str] = (),
    ) -> None:
        """Call ``answer`` with the names of the holders once there are ``copies``.

        Where fewer are within reach, all of them will do; those in ``leaving`` do not count.
        ``seen``: what they must hold; everything that this agent has seen if it is not given.
        A new question takes the place of the one before with this token.
        """
        self._numbers += 1
        vector, ahead = self._state.vector, {}
        if seen is None:
            seen = dict(vector.seen)
            ahead = {origin: list(spans) for origin, spans in vector.ahead.items()}
        request = HoldRequest(self._ctx.name, self._numbers, seen, ahead)
        # One more is asked than is needed: one that is busy costs no time.
        self._questions[token] = _Question(request, copies, set(leaving), answer, copies + 1)
        self._advance(token)

    def cancel(self, token: int) -> None:
        """Nobody waits for this answer any more."""
        self._questions.pop(token, None)

    def known(self, token: int) -> list[str]:
        """Who has confirmed so far, while the question is open."""
        question = self._questions.get(token)
        return sorted(question.holders) if question is not None else []

    def _ask_again(self) -> None:
        now = self._ctx.now.mono
        for token in [token for token, each in self._questions.items() if each.due <= now]:
            self._advance(token)
        self._timer.set(min((each.due for each in self._questions.values()), default=inf))

    def handle_reply(self, message: HoldReply) -> None:
        """Somebody holds all that was asked about, or goes as well."""
        for token, question in self._questions.items():
            if question.request.number == message.number and message.sender in question.asked:
                (question.leaving if message.leaving else question.holders).add(message.sender)
                if message.leaving or len(question.holders) >= question.copies:
                    self._advance(token)
                return

    def _advance(self, token: int) -> None:
        question, membership = self._questions[token], self._membership
        others = [
            member
            for member in membership.live()
            if member.name not in question.leaving and membership.reachable(member.region)
        ]
        question.holders.intersection_update(member.name for member in others)
        if len(question.holders) >= min(question.copies, len(others)):
            del self._questions[token]
            question.answer(sorted(question.holders))
            return
        chosen = self._choose(question, others)
        self._ctx.count("holders_asked", len(chosen))
        self._ctx.send([member.address for member in chosen], question.request)
        question.due = self._ctx.now.mono + question.delay * self._ctx.rng.uniform(0.8, 1.2)
        self._timer.no_later_than(question.due)
        question.delay = min(RETRY_LIMIT, 2 * question.delay)

    def _choose(self, question: _Question, others: Collection[Member]) -> list[Member]:
        """Those who were asked least."""
        asked = question.asked
        candidates = [member for member in others if member.name not in question.holders]
        self._ctx.rng.shuffle(candidates)
        candidates.sort(key=lambda member: asked.get(member.name, 0))
        chosen = candidates[: question.width]
        question.width *= 2
        for member in chosen:
            asked[member.name] = asked.get(member.name, 0) + 1
        return chosen

    # --- who is asked -----------------------------------------------------------------------------

    def handle_request(self, message: HoldRequest, address: Address) -> None:
        """Say yes once all of it is on the disk, or fetch what is missing."""
        self.asked_at = self._ctx.now.mono
        if self.leaving:
            self._ctx.send([address], HoldReply(self._ctx.name, message.number, leaving=True))
        elif not self._state.vector.includes(message.seen, message.ahead):
            self._fetch(address)
        else:
            self._barrier.send([(address, HoldReply(self._ctx.name, message.number))])
