"""Whoever asks gets the answer to that question, also where a client is shared or a call was broken off."""

from __future__ import annotations

import asyncio
import os
import random
import signal
import threading

import pytest

from gossipswarm_client import AsyncClient, Client
from support.agent.served import Served, one_agent

KEYS = range(20)


@pytest.fixture
async def agent(agent: Served) -> Served:
    """An agent on which every key ``k.N`` has the value N."""
    await agent.put("k", {str(number): number for number in KEYS})
    return agent


def wrong_answers(client: Client, reads: int = 50) -> int:
    """How many of some reads bring the value of another key."""
    wanted = random.choices(KEYS, k=reads)
    return sum(client.get(f"k.{number}").value != number for number in wanted)


async def test_threads_may_share_a_client(agent: Served) -> None:
    with Client(agent.url) as client:
        calls = [asyncio.to_thread(wrong_answers, client) for _ in range(8)]
        assert sum(await asyncio.gather(*calls)) == 0


async def test_each_thread_waits_for_its_own_write(agent: Served) -> None:
    def write_and_wait() -> bool:
        written = client.set("mine", 1, trace=True)
        other = threading.Thread(target=client.set, args=("of.another", 1), kwargs={"trace": True})
        other.start()
        other.join()
        return client.wait_for().dot == written.dot

    with Client(agent.url) as client:
        assert await asyncio.to_thread(write_and_wait)


async def test_each_task_waits_for_its_own_write(agent: Served) -> None:
    async with AsyncClient(agent.url) as client:
        written = await client.set("mine", 1, trace=True)
        await asyncio.create_task(client.set("of.another", 1, trace=True))
        assert (await client.wait_for()).dot == written.dot


async def test_processes_may_share_a_client_over_a_fork(agent: Served) -> None:
    def fork() -> tuple[int, int]:
        with Client(agent.url) as client:
            client.get("k.1")
            child = os.fork()
            if child == 0:
                os._exit(min(wrong_answers(client), 100))
            here = wrong_answers(client)
            return here, os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

    assert await asyncio.to_thread(fork) == (0, 0)


async def test_event_loops_may_share_an_async_client(agent: Served) -> None:
    """One after the other, at once in several threads, and in a process that was forked."""

    async def wrong() -> int:
        answers = await asyncio.gather(*(client.get(f"k.{number}") for number in KEYS))
        return sum(answer.value != number for number, answer in zip(KEYS, answers, strict=True))

    def fork() -> tuple[int, int]:
        with asyncio.Runner() as runner:
            runner.run(wrong())
            child = os.fork()
            if child == 0:
                failed = 1
                try:
                    failed = asyncio.run(wrong())
                finally:
                    os._exit(failed)
            here = runner.run(wrong())
            return here, os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

    async with AsyncClient(agent.url) as client:
        assert await wrong() == 0
        for _ in range(2):
            threads = [asyncio.to_thread(asyncio.run, wrong()) for _ in range(4)]
            assert await asyncio.gather(*threads) == [0] * 4
        assert await asyncio.to_thread(fork) == (0, 0)


def test_an_interrupted_call_leaves_no_answer_behind() -> None:
    class Interrupt(Exception):
        """What a soft time limit raises."""

    def interrupt(*_: object) -> None:
        raise Interrupt

    async def serve(url: list[str], ready: threading.Event, over: threading.Event) -> None:
        async with one_agent() as found:
            await found.put("k", {str(number): number for number in KEYS})
            url.append(found.url)
            ready.set()
            await asyncio.to_thread(over.wait)

    url: list[str] = []
    ready, over = threading.Event(), threading.Event()
    thread = threading.Thread(target=lambda: asyncio.run(serve(url, ready, over)))
    thread.start()
    before = signal.signal(signal.SIGALRM, interrupt)
    try:
        assert ready.wait(180)
        with Client(url[0]) as client:
            broken = 0
            for _ in range(100):
                try:
                    signal.setitimer(signal.ITIMER_REAL, random.uniform(0.0001, 0.003))
                    wrong_answers(client)
                except Interrupt:
                    broken += 1
                finally:
                    signal.setitimer(signal.ITIMER_REAL, 0)
                assert wrong_answers(client, 2) == 0
            assert broken
    finally:
        signal.signal(signal.SIGALRM, before)
        over.set()
        thread.join()


async def test_cancelled_calls_of_an_async_client_leave_no_answer_behind(agent: Served) -> None:
    async with AsyncClient(agent.url) as client:
        for _ in range(50):
            calls = [asyncio.create_task(client.get(f"k.{number}")) for number in KEYS]
            await asyncio.sleep(random.uniform(0, 0.005))
            for call in random.sample(calls, 10):
                call.cancel()
            answers = await asyncio.gather(*calls, return_exceptions=True)
            for number, answer in zip(KEYS, answers, strict=True):
                if not isinstance(answer, asyncio.CancelledError):
                    assert answer.value == number
