"""Whether this agent has what its swarm has, and learning it until it has.

An agent that starts asks one peer after the other what it holds, and takes everything it lacks from
one at a time. It has caught up once it holds all that a peer held which had caught up itself:
agreeing with one that knows as little proves nothing. Who finds nobody that has may begin without:

- where nobody else ought to exist, at once;
- where all that ought to exist are here, or after ``GATHERING`` seconds more than half of them, and those that were asked are new
  as well: the swarm starts, for the first time or again;
- after ``ALONE`` seconds with its own journal, whole, from a life in which it had caught up. It is like an agent that was
  cut off all the time.

An agent that starts with nothing and meets nobody therefore never claims that there is nothing. Before any of that it compares its clock
with those of two peers: its writes are stamped by the time that it has then.
"""

from __future__ import annotations

from collections.abc import Callable
from math import inf
from typing import Final

from gossipswarm_agent.core.context import Context
from gossipswarm_agent.core.effects import Append, Notify
from gossipswarm_agent.core.membership.membership import Membership
from gossipswarm_agent.core.replication.rounds import Peers
from gossipswarm_agent.core.store.state import State
from gossipswarm_agent.core.store.versions import agent_of
from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.core.wire.messages import Vector

ASK_INTERVAL: Final = 0.1
ASKED_AT_ONCE: Final = 2
ENOUGH: Final = 16
"""Peers that must know as little before an agent believes that nobody knows more."""
GATHERING: Final = 2.0
"""Seconds for the others to be met, before a majority of new agents begins without the rest."""
ALONE: Final = 20.0
CLOCKS: Final = 2
"""Peers' clocks that are compared before an agent has caught up, for ``GATHERING`` seconds: a slow clock takes two to contradict."""
STALLED: Final = 0.5
"""Seconds without anything new after which what is missing is taken from somebody else."""


class CatchingUp:
    """Asks until ``done``; ``why_not`` says what is missing."""

    def __init__(
        self,
        ctx: Context,
        membership: Membership,
        peers: Peers,
        state: State,
        ask: Callable[[Address], None],
        fetch: Callable[[Address], None],
    ) -> None:
        """``ask`` makes a peer tell what it holds, ``fetch`` makes it send what is missing here."""
        self._ctx = ctx
        self._membership = membership
        self._peers = peers
        self._state = state
        self._ask = ask
        self._fetch = fetch
        self.done = False
        """This agent has caught up, and nothing has cut it off from what followed."""
        self.learnt = False
        """A live peer has told it all there was."""
        self.alone = False
        """Nobody has confirmed what it has from an earlier life, although there are others."""
        self.blank = False
        """It began with nothing and nobody: what an earlier life had is lost, if there was one."""
        self._since = ctx.now.mono
        self._others: int | None = None
        """Agents that ought to exist beside this one; None = nobody has said yet."""
        self._new: set[str] = set()
        """Peers that hold no more than this agent and have not caught up either."""
        self._goals: dict[str, Vector] = {}
        """What peers held when they were asked."""
        self._coming_until = -inf
        """What is missing is on its way, unless nothing has come by then."""
        self._timer = ctx.timers.add(self._ask_others)

    # --- beginning --------------------------------------------------------------------------------

    def expect(self, places: int) -> None:
        """It is known now who ought to exist, or else at how many places somebody may be."""
        declared, own = self._membership.declared, self._ctx.name
        if declared is not None:
            self._others = len(declared.keys() - {own})
        else:
            # Whoever has written what is in the journal may still be there.
            writers = {agent_of(origin) for origin in self._state.vector.seen}
            self._others = places or len(writers - {own})
        if not self.done:
            self._look()

    def begin_again(self) -> None:
        """Nobody has talked to this agent for a while: it does not know what it has missed."""
        self.done = self.learnt = False
        self._since = self._ctx.now.mono
        self._new.clear()
        self._goals.clear()
        self._timer.set(self._ctx.now.mono)
        self._ctx.effects.append(Notify("behind", {"reason": self.why_not}))

    # --- learning ---------------------------------------------------------------------------------

    def met(self) -> None:
        """There is somebody to ask."""
        if not self.done:
            self._timer.no_later_than(self._ctx.now.mono)

    def agrees(self) -> None:
        """Somebody who has caught up holds the same."""
        if self._knows_the_time() and not (self.done and self.learnt):
            self._finish(learnt=True)

    def told(self, message: Vector) -> None:
        """What a peer holds; what is not here is taken from it, if nothing comes from another."""
        if self.done:
            return
        self._goals[message.sender] = message
        self._look()
        now, member = self._ctx.now.mono, self._membership.members.get(message.sender)
        if message.sender in self._goals and member is not None and now >= self._coming_until:
            self._coming_until = now + STALLED
            self._fetch(member.address)

    def look(self) -> None:
        """Something came: is it all?"""
        if not self.done:
            self._coming_until = self._ctx.now.mono + STALLED
            self._look()

    def _knows_the_time(self) -> bool:
        wanted = min(CLOCKS, len(self._peers.within_reach()))
        waited = self._ctx.now.mono - self._since
        return self._ctx.clock.compared >= wanted or waited >= GATHERING

    def _look(self) -> None:
        if not self._knows_the_time():
            self._timer.no_later_than(self._ctx.now.mono + ASK_INTERVAL)
            return
        vector = self._state.vector
        reached = [each for each in self._goals.values() if vector.includes(each.seen, each.ahead)]
        for goal in reached:
            del self._goals[goal.sender]
            if not goal.learning:
                self._finish(learnt=True)
                return
            self._new.add(goal.sender)
        if self._may_begin():
            self._finish(learnt=False)
        else:
            self._timer.no_later_than(self._ctx.now.mono + ASK_INTERVAL)

    def _may_begin(self) -> bool:
        if self._others is None:
            return False
        live = {member.name for member in self._peers.within_reach()}
        if len(self._new & live) < min(len(live), ENOUGH):
            return False
        waited = self._ctx.now.mono - self._since
        if len(live) >= self._others:
            return True
        if 2 * (len(live) + 1) > self._others + 1 and waited >= GATHERING:
            return True
        self.alone = self._state.caught_up and waited >= ALONE
        return self.alone

    def _finish(self, *, learnt: bool) -> None:
        self.learnt = learnt
        self.alone = self.alone and not learnt
        self.blank = not learnt and not self._state.vector.total
        self._new.clear()
        self._goals.clear()
        self._timer.cancel()
        if not self.done:
            self.done = self._state.caught_up = True
            self._state.close_own_gaps()
            self._ctx.effects.append(Notify("caught-up", {"alone": self.alone}))
            self._ctx.effects.append(Append(self._state.identity_record()))

    def _ask_others(self) -> None:
        now = self._ctx.now.mono
        self._timer.set(now + ASK_INTERVAL)
        self._look()
        if self.done or self._membership.outranked:
            return
        if self._goals and now < self._coming_until:
            return
        within_reach = self._peers.within_reach()
        unasked = [each for each in within_reach if each.name not in self._new]
        # Those that knew nothing may have learnt something since.
        asked = unasked or within_reach
        for member in self._ctx.rng.sample(asked, min(ASKED_AT_ONCE, len(asked))):
            self._membership.greet(member)
            self._ask(member.address)

    # --- saying so --------------------------------------------------------------------------------

    @property
    def why_not(self) -> str | None:
        """What this agent waits for before it has what the swarm has, in words; None = it has."""
        membership = self._membership
        if membership.outranked:
            return (
                f"another agent is called {self._ctx.name} as well, and the swarm listens to that one; "
                "stop one of them or give it another name"
            )
        if self.done:
            return None
        live = len(self._peers.within_reach())
        if self._goals or live > len(self._new):
            return "the agent has met its swarm and is catching up with it"
        expected = f"{self._others} other{'' if self._others == 1 else 's'}"
        if not live:
            return f"the agent has not yet met anybody of its swarm, where it expects {expected}"
        return f"the agent and the {live} that it has met know nothing of the swarm's state; it expects {expected}"
