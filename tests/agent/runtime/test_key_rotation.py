"""Keys are rotated without locking any agent out, also when they come from a mounted Secret."""

from __future__ import annotations

import base64
import os
from contextlib import AsyncExitStack
from pathlib import Path

import pytest

from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.configuration import read_keys
from gossipswarm_agent.runtime.keyring import key_id
from support.agent.agents import config_of, meet, put, running, seed_of, swarm
from support.waiting import SECONDS, until

OLD, NEW = (os.urandom(32) for _ in range(2))


def id_of(key: bytes) -> str:
    return key_id(key).hex()


def text_of(key: bytes) -> str:
    return base64.b64encode(key).decode()


class Secret:
    """A Secret as a kubelet mounts it: hidden entries, and links that flip."""

    def __init__(self, directory: Path) -> None:
        self.path = directory / "keys"
        self.path.mkdir()
        self._revision = 0

    def holds(self, primary: bytes, *secondary: bytes) -> None:
        self._revision += 1
        real = self.path / f"..revision-{self._revision}"
        real.mkdir()
        names = [f"primary-{id_of(primary)}", *(f"secondary-{id_of(key)}" for key in secondary)]
        for name, key in zip(names, (primary, *secondary), strict=True):
            (real / name).write_text(text_of(key))
        flip = self.path / "..data_tmp"
        flip.symlink_to(real.name)
        flip.replace(self.path / "..data")
        for link in self.path.iterdir():
            if link.name[0] != "." and link.name not in names:
                link.unlink()
        for name in names:
            if not (self.path / name).is_symlink():
                (self.path / name).symlink_to(f"..data/{name}")

    def keys(self) -> list[bytes]:
        return read_keys(self.path)


class Pods:
    """Agents that start again with what the Secret holds at that moment."""

    def __init__(self, secret: Secret, directory: Path, keeps: bool) -> None:
        self._secret = secret
        self._directory = directory
        self._keeps = keeps
        self.agents: list[Agent] = []

    async def start(self, number: int) -> Agent:
        name = f"pod-{number}"
        config = config_of(
            name,
            data_dir=self._directory / name if self._keeps else None,
            keys=self._secret.keys(),
            seeds=[seed_of(agent) for agent in self.agents],
        )
        return await Agent.start(config)

    async def restart(self, number: int) -> None:
        """Restart one; it must be able to talk to the others, and they to it."""
        await self.agents[number].stop()
        self.agents[number] = await self.start(number)
        await self.are_connected()

    async def are_connected(self) -> None:
        await meet(self.agents)
        for agent in self.agents:
            key, stamp = f"from.{agent.config.name}", os.urandom(4).hex()
            await agent.write(put(key, stamp))
            for other in self.agents:
                await until(lambda: (found := other.read(key)) and found.value == stamp)  # noqa: B023

    async def stop(self) -> None:
        for agent in self.agents:
            await agent.stop()
            assert agent.driver.defects == 0


@pytest.mark.parametrize("keeps", [True, False], ids=["volumes kept", "volumes lost"])
async def test_pods_may_restart_during_a_rotation(tmp_path: Path, keeps: bool) -> None:
    secret = Secret(tmp_path)
    secret.holds(OLD)
    async with AsyncExitStack() as stack:
        pods = Pods(secret, tmp_path, keeps)
        stack.push_async_callback(pods.stop)
        for number in range(3):
            pods.agents.append(await pods.start(number))
        await pods.are_connected()
        for held, change in [
            ([OLD, NEW], lambda agent: agent.keys.install(text_of(NEW))),
            ([NEW, OLD], lambda agent: agent.keys.use(id_of(NEW))),
            ([NEW], lambda agent: agent.keys.remove(id_of(OLD))),
        ]:
            secret.holds(*held)
            assert secret.keys() == held, "the primary key comes first"
            await pods.restart(0)  # it goes ahead of the others
            change(pods.agents[1])
            await pods.restart(1)
            await pods.restart(2)
            assert [agent.keys.ids() for agent in pods.agents] == [list(map(id_of, held))] * 3


async def test_keys_are_rotated_while_agents_run() -> None:
    async with swarm(["us-east", "us-west"], keys=[OLD]) as agents:

        async def reaches_all(agent: Agent) -> None:
            [result] = await agent.write(put("k", os.urandom(4).hex()), traced=True)
            assert (await agent.driver.wait_converged(result.dot, 1.0, SECONDS)).converged

        for agent in agents:
            agent.keys.install(text_of(NEW))
        for agent in agents:
            agent.keys.use(id_of(NEW))
            # Once this has arrived, nothing sealed with the old key is on its way.
            await reaches_all(agent)
        for agent in agents:
            agent.keys.remove(id_of(OLD))
            assert agent.keys.ids() == [id_of(NEW)]
        await reaches_all(agents[1])
        assert all("key" not in agent.transport.counters.dropped for agent in agents)


async def test_outdated_mounts_do_not_restore_removed_keys(tmp_path: Path) -> None:
    data = tmp_path / "data"
    async with running(config_of("a", data_dir=data, keys=[OLD])) as agent:
        agent.keys.install(text_of(NEW))
        agent.keys.use(id_of(NEW))
        agent.keys.remove(id_of(OLD))
    for mounted in ([NEW, OLD], [OLD]):
        async with running(config_of("a", data_dir=data, keys=mounted)) as agent:
            assert agent.keys.ids() == [id_of(NEW)]


async def test_removed_keys_return_when_installed_or_alone(tmp_path: Path) -> None:
    data, other = tmp_path / "data", os.urandom(32)
    async with running(config_of("a", data_dir=data, keys=[OLD, NEW])) as agent:
        agent.keys.remove(id_of(NEW))
    async with running(config_of("a", data_dir=data, keys=[NEW])) as agent:
        assert agent.keys.ids() == [id_of(NEW)]
    async with running(config_of("a", data_dir=data, keys=[other, NEW])) as agent:
        assert agent.keys.ids() == [id_of(other)]
        agent.keys.install(text_of(NEW))
    async with running(config_of("a", data_dir=data, keys=[NEW, other, OLD])) as agent:
        assert agent.keys.ids() == [id_of(NEW), id_of(other), id_of(OLD)]
