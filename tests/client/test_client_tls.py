"""Both clients verify agents that are served over TLS."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from gossipswarm_agent.api.server import serve
from gossipswarm_agent.runtime.ports import bind_api
from gossipswarm_client import AsyncClient, Client, Unreachable
from support.agent.served import Served
from support.certificates import Certificate


async def test_clients_verify_certificates(agent: Served, tmp_path: Path):
    certificate = Certificate(tmp_path, "127.0.0.1")
    server = await serve(agent.agent, bind_api("127.0.0.1"), tls=certificate.shown())
    url = f"https://{server.address}"

    def blocking() -> list[bool]:
        with Client(url, ca_file=str(certificate.authority)) as client:
            client.set("a", 1)
            lines = [{"key": f"k{n}", "value": n} for n in range(500)]
            return [ack.ok for ack in client.batch(lines)]

    def untrusting() -> None:
        with Client(url, retries=0) as client:
            client.get("a")

    try:
        assert await asyncio.to_thread(blocking) == [True] * 500
        with pytest.raises(Unreachable, match="TLS"):
            await asyncio.to_thread(untrusting)
        async with AsyncClient(url, tls=certificate.trusted()) as client:
            assert (await client.get("a")).value == 1
        async with AsyncClient(url, retries=0) as client:
            with pytest.raises(Unreachable):
                await client.get("a")
    finally:
        await server.close()
