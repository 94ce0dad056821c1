"""Alerts and the dashboard query metrics that exist, and every alert has a runbook."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import Iterable
from functools import cache

import promql_parser as promql
import pytest
import yaml
from charts import generate
from prometheus_client import Metric

from gossipswarm_agent.runtime.metrics import Metrics as AgentMetrics
from gossipswarm_operator.metrics import Metrics
from support.agent.agents import config_of, running
from support.chart import needs_helm, objects, only

ALERTS = [
    rule
    for group in yaml.safe_load((generate.CHART / "files" / "alerts.yaml").read_text("utf-8"))[
        "groups"
    ]
    for rule in group["rules"]
]
DASHBOARD = json.loads((generate.CHART / "files" / "dashboard.json").read_text("utf-8"))
PANELS = [panel for panel in DASHBOARD["panels"] if panel["type"] != "row"]
RUNBOOKS = generate.ROOT / "docs" / "runbooks"
SECTIONS = ["## What it means", "## What to look at", "## What to do"]
TARGET_LABELS = {"namespace", "pod", "container", "job", "instance", "swarm", "agent_region", "le"}
"""Labels that come with the scrape (see the monitors) or with a histogram."""
SUFFIXES = {
    "counter": ["_total"],
    "histogram": ["_bucket", "_sum", "_count"],
    "gauge": [""],
    "info": ["_info"],
}


@cache
def collected() -> dict[str, frozenset[str]]:
    """Labels by name of the series that agents and the operator really expose."""
    return {**_series(asyncio.run(_agent())), **_series(_operator())}


async def _agent() -> list[Metric]:
    async with running(config_of("alone")) as agent:
        return list(AgentMetrics(agent).collect())


def _operator() -> Iterable[Metric]:
    metrics = Metrics()
    with metrics.reconciling("GossipSwarm") as outcome:
        outcome.append("done")
    metrics.called("get", "pods", 200, 0.1)
    metrics.show("GossipSwarm", "team", "prod", [{"type": "Ready", "status": "True"}])
    metrics.reviews.labels("injected").inc()
    metrics.show_uninjected({("team", "NotInjected"): 1})
    return metrics.registry.collect()


def _series(families: Iterable[Metric]) -> dict[str, frozenset[str]]:
    found = {}
    for family in families:
        labels = frozenset(getattr(family, "_labelnames", ())).union(
            *(sample.labels for sample in family.samples)
        )
        for suffix in SUFFIXES[family.type]:
            found[family.name + suffix] = labels
    return found


def _parse(expression: str):
    return promql.parse(expression.replace("$__rate_interval", "5m"))


def _nodes(node):
    yield node
    for attribute in ("lhs", "rhs", "expr", "vector_selector", "args"):
        child = getattr(node, attribute, None)
        for each in child if isinstance(child, list) else [child]:
            if each is not None:
                yield from _nodes(each)


def _selectors(node):
    return [each for each in _nodes(node) if isinstance(each, promql.VectorSelector)]


def _groupings(node):
    """Labels that each aggregation keeps, and what it aggregates."""
    return [
        (set(each.modifier.labels), _selectors(each.expr))
        for each in _nodes(node)
        if isinstance(each, promql.AggregateExpr) and each.modifier is not None
    ]


def _faults(expression: str) -> list[str]:
    """What is wrong with an expression."""
    known = {**collected(), "up": frozenset()}
    parsed = _parse(expression)
    selectors = _selectors(parsed)
    assert selectors, f"{expression} asks for nothing"
    faults = [f"no metric is called {each.name}" for each in selectors if each.name not in known]
    if faults:
        return faults
    for selector in selectors:
        faults += [
            f"{selector.name} has no label {matcher.name}"
            for matcher in selector.matchers.matchers
            if matcher.name not in known[selector.name] | TARGET_LABELS
        ]
    for labels, inner in _groupings(parsed):
        allowed = TARGET_LABELS.union(*(known[each.name] for each in inner))
        faults += [f"nothing in {expression} has a label {label}" for label in labels - allowed]
    return faults


@pytest.mark.parametrize("rule", ALERTS, ids=lambda rule: rule["alert"])
def test_alert_uses_existing_metrics_and_labels(rule):
    assert not _faults(rule["expr"])
    used = set(re.findall(r"\$labels\.(\w+)", json.dumps(rule["annotations"])))
    for kept, _ in _groupings(_parse(rule["expr"])):
        assert used <= kept
    assert rule["labels"]["severity"] in ("warning", "critical")
    assert rule["annotations"].keys() == {"summary", "description"}


def test_every_alert_has_a_runbook_that_is_listed():
    severities = {rule["alert"]: rule["labels"]["severity"] for rule in ALERTS}
    pages = {path.stem: path.read_text("utf-8") for path in RUNBOOKS.glob("*.md")}
    index = pages.pop("README")
    assert pages.keys() == severities.keys()
    for alert, page in pages.items():
        assert page.startswith(f"# {alert}\n")
        assert re.findall(r"^## .*", page, re.MULTILINE) == SECTIONS, alert
    listed = re.findall(r"^\| \[(\w+)\]\((\w+)\.md\) \| (\w+) \|", index, re.MULTILINE)
    assert sorted(listed) == sorted((name, name, severity) for name, severity in severities.items())


@pytest.mark.parametrize("panel", PANELS, ids=lambda panel: panel["title"])
def test_panel_uses_existing_metrics_and_labels(panel):
    for target in panel["targets"]:
        assert not _faults(target["expr"])
        shown = set(re.findall(r"{{(\w+)}}", target["legendFormat"]))
        for labels, _ in _groupings(_parse(target["expr"])):
            assert shown <= labels


def test_panels_do_not_overlap():
    taken = set()
    for panel in DASHBOARD["panels"]:
        at = panel["gridPos"]
        cells = {
            (x, y)
            for x in range(at["x"], at["x"] + at["w"])
            for y in range(at["y"], at["y"] + at["h"])
        }
        assert not cells & taken, panel["title"]
        assert at["x"] + at["w"] <= 24
        taken |= cells
    assert len({panel["id"] for panel in DASHBOARD["panels"]}) == len(DASHBOARD["panels"])


@needs_helm
def test_rendered_alerts_link_to_runbooks():
    disabled = "GossipSwarmDegraded"
    rules = {
        "enabled": True,
        "runbookUrl": "https://example.com/runbooks/",
        "disabledAlerts": [disabled],
    }
    found = objects({"metrics": {"prometheusRule": rules, "dashboard": {"enabled": True}}})
    groups = only(found, "PrometheusRule")["spec"]["groups"]
    expected = [
        {
            **rule,
            "annotations": {
                **rule["annotations"],
                "runbook_url": f"https://example.com/runbooks/{rule['alert']}.md",
            },
        }
        for rule in ALERTS
        if rule["alert"] != disabled
    ]
    assert [rule for group in groups for rule in group["rules"]] == expected
    dashboard = only(found, "ConfigMap", "gossipswarm-dashboard")
    assert json.loads(dashboard["data"]["gossipswarm.json"]) == DASHBOARD
