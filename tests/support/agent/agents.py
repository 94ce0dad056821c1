"""Real agents on loopback, without their HTTP API; ``served`` adds that."""

from __future__ import annotations

import base64
import os
from collections.abc import AsyncIterator, Iterable, Sequence
from contextlib import AsyncExitStack, asynccontextmanager
from itertools import repeat
from pathlib import Path
from typing import Any

from prometheus_client import generate_latest
from prometheus_client.parser import text_string_to_metric_families

from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.config import AgentConfig, Seed
from gossipswarm_agent.runtime.drops import DropList
from gossipswarm_agent.runtime.metrics import Metrics
from support.agent.loopback import HOST, KEY
from support.waiting import until

KEY_TEXT = base64.b64encode(KEY).decode()


def put(key: str, value: Any) -> list[Mutation]:
    return [Mutation("put", key, value)]


def new_key() -> str:
    return base64.b64encode(os.urandom(32)).decode()


def config_of(name: str, region: str = "us-east", **others: Any) -> AgentConfig:
    return AgentConfig(**{"name": name, "region": region, "swarm": "test", "keys": [KEY], **others})


def seed_of(agent: Agent) -> Seed:
    return Seed(HOST, agent.node.identity.port, agent.config.region)


def drop_regions(agent: Agent, *regions: str) -> None:
    """Let it drop all traffic from and to these regions."""
    agent.transport.set_drops(DropList(frozenset(regions), frozenset(regions)))


@asynccontextmanager
async def running(config: AgentConfig) -> AsyncIterator[Agent]:
    """An agent that is stopped at the end, and must not have met a bug by then."""
    agent = await Agent.start(config)
    try:
        yield agent
    finally:
        await agent.stop()
        assert agent.driver.defects == 0


@asynccontextmanager
async def swarm(
    regions: Sequence[str],
    directory: Path | None = None,
    api_ports: Iterable[int] = repeat(0),
    **others: Any,
) -> AsyncIterator[list[Agent]]:
    """One agent for each region named, all of which know each other and are ready."""
    async with AsyncExitStack() as stack:
        agents: list[Agent] = []
        for number, (region, api_port) in enumerate(zip(regions, api_ports, strict=False)):
            name = f"agent-{number}"
            config = config_of(
                name,
                region,
                data_dir=directory / name if directory is not None else None,
                api_port=api_port,
                seeds=[seed_of(agent) for agent in agents[:1]],
                **others,
            )
            agents.append(await stack.enter_async_context(running(config)))
        await meet(agents)
        yield agents


async def meet(agents: Sequence[Agent]) -> None:
    """Wait until each of these agents knows all others and is ready."""
    others = len(agents) - 1
    await until(lambda: all(a.ready and len(a.node.membership.live()) == others for a in agents))


def samples(agent: Agent) -> dict[str, dict[tuple[str, ...], float]]:
    """Its metrics, by name and label values."""
    found: dict[str, dict[tuple[str, ...], float]] = {}
    for family in text_string_to_metric_families(generate_latest(Metrics(agent)).decode()):
        for sample in family.samples:
            found.setdefault(sample.name, {})[tuple(sample.labels.values())] = sample.value
    return found
