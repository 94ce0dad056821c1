"""Edges write projected files like agents do, and report to their agent which version is on disk."""

from __future__ import annotations

import shutil
from pathlib import Path
from typing import Any

import pytest
from aiohttp import WSMsgType

from gossipswarm_agent.api.types.swarm import EdgeReport, ReportedFile
from gossipswarm_agent.core.events import Mutation
from gossipswarm_agent.edge import edge as edges
from gossipswarm_agent.edge import frames
from gossipswarm_agent.edge.attended import file_states
from gossipswarm_agent.edge.metrics import Metrics
from gossipswarm_agent.project.projections import parse_projections
from gossipswarm_agent.runtime.config import Seed
from support.agent.application import application
from support.agent.edges import edge_of
from support.agent.projection import projected, shows
from support.agent.served import one_agent
from support.waiting import until

NOBODY = [Seed("127.0.0.1", 9)]


def project(path: Path, **more: Any) -> dict[str, Any]:
    """Options of an edge that writes ``app`` to a file."""
    return {"project": parse_projections([projected(path, **more)]), "level": False}


async def test_edge_writes_files_and_shows_trials(tmp_path: Path):
    file = tmp_path / "app.json"
    async with one_agent() as agent, edge_of(agent, prefixes=["app"], **project(file)) as served:
        await until(lambda: served.edge.unreadiness is None)
        assert shows(file, {})
        assert [each.name for each in Metrics(served.edge).collect() if "projection" in each.name]
        await agent.put("app", {"ttl": 60, "size": 1})
        await agent.put("canary.us-east.app.ttl", 5)
        await until(lambda: shows(file, {"ttl": 5, "size": 1}))
        await agent.agent.write([Mutation("delete", "canary")])
        await until(lambda: shows(file, {"ttl": 60, "size": 1}))


async def test_agent_knows_which_version_the_application_uses(tmp_path: Path):
    file = tmp_path / "app.json"
    async with (
        application(tmp_path) as app,
        one_agent() as agent,
        edge_of(agent, **project(file, reload={"http": app.url})),
    ):
        written = await agent.put("app", {"ttl": 60})
        elsewhere = await agent.put("other", 1)

        async def applied(dot: str) -> Any:
            [known] = (await agent.ask("GET", f"/v1/edges?dot={dot}")).document["edges"]
            found = (known["report"] or {}).get("projections", [])
            return known["has_write"] and [each for each in found if each["applied"]]

        [receipt] = await until(lambda: applied(written["dot"]))
        assert receipt["path"] == str(file)
        assert receipt["etag"] == written["etag"]
        assert receipt["dot"] == written["dot"]
        # A write that changes nothing there has arrived all the same; one that nobody made has not.
        await until(lambda: applied(elsewhere["dot"]))
        assert await applied("agent/1:99") is False


async def test_edge_without_agents_writes_saved_state(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
):
    monkeypatch.setattr(edges, "ALONE_SECONDS", 0.2)
    file, data = tmp_path / "app.json", tmp_path / "data"
    async with one_agent() as agent, edge_of(agent, data_dir=data, **project(file)):
        await agent.put("app", {"ttl": 60})
        await until(lambda: shows(file, {"ttl": 60}))
    file.unlink()
    async with edge_of(upstream=NOBODY, data_dir=data, **project(file)) as served:
        await until(lambda: served.edge.unreadiness is None)
        assert shows(file, {"ttl": 60})


async def test_old_saved_state_does_not_revert_a_file(agent, tmp_path, monkeypatch):
    monkeypatch.setattr(edges, "ALONE_SECONDS", 0.0)
    file, data, older = tmp_path / "app.json", tmp_path / "data", tmp_path / "older"
    for ttl in (1, 2):
        async with edge_of(agent, data_dir=data, **project(file)):
            await agent.put("app", {"ttl": ttl})
            await until(lambda ttl=ttl: shows(file, {"ttl": ttl}))
        if ttl == 1:
            shutil.copytree(data, older)
    async with edge_of(upstream=NOBODY, data_dir=older, **project(file)) as served:
        [follower] = served.edge.projector.followers
        trouble = await until(lambda: follower.trouble)
        assert trouble.startswith("what is there is newer")
        assert shows(file, {"ttl": 2})
    async with edge_of(agent, data_dir=older, **project(file)) as served:
        await until(lambda: served.edge.unreadiness is None)
        assert shows(file, {"ttl": 2})
        assert [each.writes for each in served.edge.projector.followers] == [0]


# --- reports --------------------------------------------------------------------------------------


def report(**projection: Any) -> EdgeReport:
    return EdgeReport(projections=(ReportedFile(prefix="app", path="/a", **projection),))


def test_agent_counts_files_of_edges_by_state():
    counts = file_states(
        [
            report(written=True, applied=True, trouble=None),
            report(written=True, applied=False, trouble=None),
            report(written=False, applied=False, trouble=None),
            report(written=True, applied=True, trouble="No space left on device"),
            None,
        ]
    )
    assert counts == {"applied": 1, "unapplied": 1, "trouble": 2}


async def test_agent_metrics_count_files_of_edges(tmp_path: Path):
    files = [
        projected(tmp_path / "app.json"),
        projected(tmp_path / "missing" / "app.json"),
        projected(tmp_path / "told.json", reload={"http": "http://127.0.0.1:9/"}),
    ]
    async with one_agent() as agent, edge_of(agent, project=parse_projections(files)):

        async def counted() -> bool:
            shown = (await agent.ask("GET", "/metrics")).body.decode()
            return all(
                f'gossipswarm_edge_projections{{state="{state}"}} 1.0' in shown
                for state in ("applied", "unapplied", "trouble")
            )

        await until(counted)


@pytest.mark.parametrize(
    "said",
    [
        '{"projections": [',
        '{"projections": ' + "[" * 4000 + "]" * 4000 + "}",
        '{"more": ' + '{"a":' * 900 + "1" + "}" * 900 + "}",
        '{"projections": [{"path": "\\ud800"}]}',
        '{"projections": 1}',
    ],
    ids=["cut off", "deep list", "deep object", "surrogate", "wrong type"],
)
async def test_malformed_report_of_an_edge_hides_no_others(agent, said):
    async with (
        edge_of(agent),
        agent.session.ws_connect(f"{agent.url}/v1/replica?swarm=tests") as socket,
    ):
        hello = frames.Hello(name="raw", region="us-east", prefixes=None, seen={})
        await socket.send_bytes(frames.encode(hello))
        await socket.receive_bytes()
        await socket.send_bytes(frames.encode(frames.Taken(7, said)))
        await until(lambda: any(edge.taken == 7 for edge in agent.agent.edges))
        listed = await agent.ask("GET", "/v1/edges")
        assert [known["name"] for known in listed.document["edges"]] == ["edge", "raw"]
        assert not (listed.document["edges"][1]["report"] or {}).get("projections")
        assert (await agent.ask("GET", "/metrics")).status == 200


@pytest.mark.parametrize(
    "excess",
    [
        {"region": "r" * 10_000},
        {"labels": {str(number): "" for number in range(1000)}},
        {"labels": {"a": "x" * 100_000}},
        {"prefixes": ["p" * 10_000]},
    ],
    ids=["region", "labels", "label", "prefix"],
)
async def test_edges_cannot_make_the_list_long(agent, excess):
    async with agent.session.ws_connect(f"{agent.url}/v1/replica?swarm=tests") as socket:
        told = {"region": "us-east", "prefixes": None, **excess}
        await socket.send_bytes(frames.encode(frames.Hello(name="raw", seen={}, **told)))
        assert (await socket.receive()).type is WSMsgType.CLOSE
        assert (await agent.ask("GET", "/v1/edges")).document == {"edges": []}
