"""What tests ask of agents in pods, by the operator's own way to them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from typing import Any, Self, TypeVar

from gossipswarm_client import AsyncClient, GossipSwarmError
from gossipswarm_client.results import AgentInfo, Config, Partition, Value, Written
from gossipswarm_operator.agents import Agent, Agents, each

T = TypeVar("T")


class Api(Agents):
    """Calls of one agent each."""

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None: ...

    async def info(self, agent: Agent) -> AgentInfo:
        return await self.ask(agent, AsyncClient.agent)

    async def config(self, agent: Agent) -> Config:
        return await self.ask(agent, AsyncClient.config)

    async def partition(self, agent: Agent) -> Partition:
        return await self.ask(agent, AsyncClient.partition)

    async def keyring(self, agent: Agent) -> list[str]:
        return await self.ask(agent, AsyncClient.keyring)

    async def read(self, agent: Agent, key: str) -> Value | None:
        return await self.ask(agent, lambda client: client.find(key))

    async def put(self, agent: Agent, key: str, value: Any) -> Written:
        return await self.tell(agent, lambda client: client.set(key, value))


async def ask_all(
    agents: Iterable[Agent], ask: Callable[[Agent], Awaitable[T]]
) -> dict[str, T | GossipSwarmError]:
    """The same of every agent, by name."""
    return await each({agent.name: agent for agent in agents}, ask)
