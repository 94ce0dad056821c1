"""The API of an agent tells which files are on disk, and readiness says what is wrong with them."""

from __future__ import annotations

from pathlib import Path

from gossipswarm_agent.project.projections import parse_projections
from support.agent.agents import put
from support.agent.disks import small_disk
from support.agent.projection import follower_of, metric, projected, shows
from support.agent.served import one_agent
from support.waiting import until


async def test_each_projection_is_described(file: Path) -> None:
    async with one_agent(project=parse_projections([projected(file)])) as one:
        written = (await one.ask("PUT", "/v1/state/app", {"ttl": 60})).document

        def on_disk() -> bool:
            found = follower_of(one.agent).shown
            return found is not None and found.version == written["version"]

        await until(on_disk)
        assert shows(file, {"ttl": 60})
        assert metric(one.agent, "version") == written["version"]
        assert (metric(one.agent, "trouble"), metric(one.agent, "applied")) == (0, 1)
        assert metric(one.agent, "delay_seconds_count") == metric(one.agent, "writes_total")
        [known] = (await one.ask("GET", "/v1/projections")).document["projections"]
    assert known.pop("written_at").endswith("Z")
    assert known.pop("writes") >= 1
    assert known == {
        "prefix": "app",
        "path": str(file),
        "format": "json",
        "version": written["version"],
        "etag": written["etag"],
        "dot": written["dot"],
        "on_trial": False,
        "bytes": len(b'{\n  "ttl": 60\n}\n'),
        "files": 1,
        "failures": 0,
        "trouble": None,
        "reload": None,
        "applied": True,
        "has_write": None,
    }


async def test_receipts_say_whether_a_write_is_in_the_files(tmp_path: Path) -> None:
    """No number of a version could: it stays when a member is added, and falls when deletions are collected."""
    with small_disk(tmp_path / "disk", 64) as disk:
        async with one_agent(project=parse_projections([projected(disk / "app.json")])) as one:

            async def has(dot: str) -> bool:
                found = (await one.ask("GET", f"/v1/projections?dot={dot}")).document
                return bool(found["projections"][0]["has_write"])

            dots = []
            for method, key, value in (
                ("PUT", "app.a", 1),
                ("PUT", "app.b", 1),
                ("DELETE", "app.a", None),
            ):
                answer = await one.ask(method, f"/v1/state/{key}", value)
                dots.append(answer.document["dot"])
                await until(lambda dot=dots[-1]: has(dot))
            filling = disk / "filling"
            filling.write_bytes(b"x" * 40_000)
            late = (await one.ask("PUT", "/v1/state/app.c", "y" * 30_000)).document["dot"]
            await until(lambda: one.agent.projector.trouble)
            assert not await has(late)
            filling.unlink()
            for dot in (*dots, late):
                await until(lambda dot=dot: has(dot))


async def test_agent_without_projections_lists_none() -> None:
    async with one_agent() as one:
        assert (await one.ask("GET", "/v1/projections")).document == {"projections": []}
        assert (await one.ask("GET", "/readyz")).document == {"status": "ready"}
        assert b"gossipswarm_projection_" not in (await one.ask("GET", "/metrics")).body


async def test_readiness_reports_trouble_with_files(tmp_path: Path) -> None:
    """What fails after the first version was written is told beside "ready"."""
    with small_disk(tmp_path / "disk", 32) as disk:
        file = disk / "app.json"
        async with one_agent(project=parse_projections([projected(file)])) as one:
            await one.agent.write(put("app.x", "y" * 60_000))
            await until(lambda: one.agent.projector.trouble)
            answer = await one.ask("GET", "/readyz")
            assert answer.status == 200
            assert answer.document["status"] == "ready"
            assert "stays at version 0: No space left on device" in answer.document["trouble"]


async def test_probes_are_told_no_names_of_keys(tmp_path: Path) -> None:
    async with one_agent(
        project=parse_projections([projected(tmp_path / "app.env", format="env")])
    ) as one:
        await until(lambda: one.agent.ready)
        await one.agent.write(put("app.payroll", "two\nlines"))
        await until(lambda: follower_of(one.agent).trouble)
        answer = await one.ask("GET", "/readyz")
        assert "does not fit the format" in answer.document["trouble"]
        assert b"payroll" not in answer.body
        found = (await one.ask("GET", "/v1/projections")).document["projections"]
        assert "payroll has a line break" in found[0]["trouble"]
