"""Shared by the tests of the client."""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Any

import pytest

from gossipswarm_client import AsyncClient, Client
from support.agent.served import Served, one_agent, served


class Blocking:
    """The blocking client, each call in a thread, so that one test is written for both."""

    def __init__(self, client: Client) -> None:
        self._client = client

    def __getattr__(self, name: str) -> Any:
        method = getattr(self._client, name)
        if inspect.isgeneratorfunction(method) or name in ("batch", "watch"):
            return lambda *args, **kwargs: self._iterate(method, *args, **kwargs)
        return lambda *args, **kwargs: asyncio.to_thread(method, *args, **kwargs)

    async def _iterate(self, method: Callable[..., Any], *args: Any, **kwargs: Any) -> Any:
        iterator = iter(method(*args, **kwargs))
        nothing = object()
        try:
            while (found := await asyncio.to_thread(next, iterator, nothing)) is not nothing:
                yield found
        finally:
            await asyncio.to_thread(iterator.close)


Connect = Callable[..., Any]


@pytest.fixture(params=["blocking", "asynchronous"])
def connect(request) -> Connect:
    """Makes a client of an agent's URL."""

    @asynccontextmanager
    async def connected(agent: Served | str, **options: Any) -> AsyncIterator[Any]:
        url = agent if isinstance(agent, str) else agent.url
        if request.param == "asynchronous":
            async with AsyncClient(url, **options) as client:
                yield client
        else:
            with Client(url, **options) as client:
                yield Blocking(client)

    return connected


@pytest.fixture
async def agent() -> AsyncIterator[Served]:
    async with one_agent() as found:
        yield found


@pytest.fixture
async def client(connect: Any, agent: Served) -> AsyncIterator[Any]:
    """A client of that agent."""
    async with connect(agent) as connected:
        yield connected


@pytest.fixture
async def client_of_two(connect: Any) -> AsyncIterator[Any]:
    """A client of the agent in us-east, where there is another in us-west."""
    async with served("us-east", "us-west") as [east, _], connect(east) as connected:
        yield connected
