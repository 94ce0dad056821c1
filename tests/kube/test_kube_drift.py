"""Somebody else changes the objects of a swarm: the operator restores its own fields, names them once, and leaves the rest.

The fields are taken from what the operator applies, so new ones are covered without a change here.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Iterator
from pathlib import Path as File
from typing import Any, Final

import pytest

from gossipswarm_operator import names
from gossipswarm_operator.actions import Action, Apply
from gossipswarm_operator.client import BY_KIND, CONFIG_MAPS, EVENTS, SECRETS, SERVICES, KubeClient
from gossipswarm_operator.client import OWNED as KINDS
from gossipswarm_operator.errors import ApiError
from support.kube.objects import manifest
from support.kube.reconciler import NO_AGENTS, reconciler, settled, swarm
from support.operator.specs import SWARMS
from support.waiting import until

pytestmark = [pytest.mark.kube, pytest.mark.slow]

Path = tuple[str | int, ...]
"""Names in mappings and places in lists, from the outside in."""
REGIONS: Final = 4
"""They are alike, so that as many fields of one kind can be changed at a time."""
KEPT: Final = {
    *("apiVersion", "kind", "metadata.name", "metadata.namespace"),
    # The garbage collector deletes what has an owner that does not exist.
    *("metadata.ownerReferences.name", "metadata.ownerReferences.uid"),
    # The operator keeps this nowhere else: a change is taken for the new state.
    f"metadata.annotations.{names.GENERATION_ANNOTATION}",
}
SAID: Final = {("patch", "gossipswarms"), ("apply", "events")}
"""Calls by which the status and events say that all is well again."""


async def create_everything(admin: KubeClient, namespace: str) -> None:
    """A swarm that uses every field there is, without agents, and what it refers to."""
    for resource, name, data in (
        (CONFIG_MAPS, "agents-hooks", {"hooks.yaml": "hooks: []"}),
        (SECRETS, "agents-tls", {"tls.crt": "", "tls.key": ""}),
    ):
        await admin.create(manifest(resource, namespace, name, data=data))
    spec = SWARMS["everything"]
    term = {"matchExpressions": [{"key": "a", "operator": "In", "values": ["b"]}]}
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}
    region = {**spec["regions"][0], "replicas": 0, "affinity": {"nodeAffinity": required}}
    regions = [{**region, "name": f"r{number}"} for number in range(REGIONS)]
    await admin.create(swarm(namespace, **{**spec, "regions": regions}))


def fields(body: Any, path: Path = ()) -> Iterator[Path]:
    """The paths of all values and of all entries of lists."""
    for step, value in body.items() if isinstance(body, dict) else enumerate(body):
        if isinstance(value, dict | list):
            yield from fields(value, (*path, step))
        if isinstance(step, int) or not isinstance(value, dict | list):
            yield (*path, step)


def named(path: Path) -> str:
    """The path for people, without places in lists."""
    return ".".join(step for step in path if isinstance(step, str))


def identity(body: dict[str, Any]) -> str:
    return f"{body['kind']} {body['metadata']['name']}"


def shared_out(bodies: list[dict[str, Any]]) -> dict[str, list[Path]]:
    """What is to be changed in each object: every field of each kind once, and those of metadata, which all have, in one kind."""
    found: dict[str, list[Path]] = {identity(body): [] for body in bodies}
    seen = set()
    for body in bodies:
        alike = [what for what in found if what.rstrip("0123") == identity(body).rstrip("0123")]
        for path in fields(body):
            where = "" if path[0] == "metadata" else alike[0]
            field = (where, named(path), isinstance(path[-1], int))
            if (
                field in seen
                or named(path) in KEPT
                or (body["kind"], path[0]) == ("Secret", "data")
            ):
                continue
            seen.add(field)
            min((found[what] for what in alike), key=len).append(path)
    return found


def content(found: dict[str, Any]) -> dict[str, Any]:
    """Of an object, what people and operators write."""
    kept = ("labels", "annotations", "ownerReferences")
    metadata = {name: found["metadata"].get(name) for name in kept}
    rest = {name: value for name, value in found.items() if name not in ("metadata", "status")}
    return {**rest, "metadata": metadata}


def includes(found: Any, wanted: Any) -> bool:
    """Whether everything in ``wanted`` is there, whatever else is, in any order of entries."""
    if isinstance(wanted, dict):
        return isinstance(found, dict) and all(
            name in found and includes(found[name], value) for name, value in wanted.items()
        )
    if isinstance(wanted, list) and any(isinstance(entry, dict) for entry in wanted):
        return isinstance(found, list) and all(
            any(includes(entry, one) for entry in found) for one in wanted
        )
    return bool(found == wanted)


async def objects(admin: KubeClient, namespace: str) -> dict[str, dict[str, Any]]:
    """Everything there is, by kind and name."""
    lists = await asyncio.gather(*(admin.list_all(kind, namespace) for kind in (*KINDS, SECRETS)))
    everything = {identity(body): body for found in lists for body in found}
    for body in everything.values():
        for port in body.get("spec", {}).get("ports", ()):
            port.pop("nodePort", None)  # chosen by the API server, and anew
    return everything


async def patched(admin: KubeClient, body: dict[str, Any], path: Path, **operation: Any) -> bool:
    """Have somebody else change an object; False if the API server refuses that."""
    steps = (str(step).replace("~", "~0").replace("/", "~1") for step in path)
    patch: Any = [{"path": "".join(f"/{step}" for step in steps), **operation}]
    kind, metadata = BY_KIND[body["kind"]], body["metadata"]
    where, query = kind.path(metadata["namespace"], metadata["name"]), {"fieldManager": "somebody"}
    try:
        await admin._call(
            "PATCH", "patch", kind, where, query, patch, "application/json-patch+json"
        )
    except ApiError as refused:
        assert refused.status in (400, 422, 500), refused
        return False
    return True


async def changed(admin: KubeClient, body: dict[str, Any], path: Path) -> bool:
    """Give a field another value, or remove it where it takes none of these; False if neither is allowed."""
    value: Any = body
    for step in path:
        value = value[step]
    others: tuple[Any, ...] = ()
    match value:
        case bool():
            others = (not value,)
        case int():
            others = (value + 1,)
        case str():
            others = (f"{value}x", "7")
    for other in others:
        if await patched(admin, body, path, op="replace", value=other):
            return True
    return await patched(admin, body, path, op="remove")


async def test_changed_fields_are_restored_and_named(
    admin: KubeClient, namespace: str, account: File
):
    await create_everything(admin, namespace)
    actions: list[Action] = []
    wrong: list[str] = []
    count = 0
    async with reconciler(account, checkpoint=actions.append) as (operator, calls):
        await settled(operator, (namespace, "demo"), 4)
        todo = shared_out([did.body for did in actions if isinstance(did, Apply)])
        first = await objects(admin, namespace)
        while any(todo.values()):
            busy = {what: paths.pop() for what, paths in todo.items() if paths}
            took = await asyncio.gather(*(changed(admin, first[w], p) for w, p in busy.items()))
            count += sum(took)
            before = await objects(admin, namespace)
            actions.clear()
            await operator.reconcile((namespace, "demo"))
            told = {identity(did.body): did.field for did in actions if isinstance(did, Apply)}
            after = await objects(admin, namespace)
            calls.seen.clear()
            await operator.reconcile((namespace, "demo"))
            wrong += [f"{call} though all is right" for call in calls.writes if call not in SAID]
            for what, path in busy.items():
                wanted, field = content(first[what]), named(path)
                said = re.sub(r"\[[^\]]*\]", "", told[what]) if what in told else None
                is_lost = not includes(content(before[what]), wanted)
                if is_lost != (said is not None):
                    wrong.append(f"{what}: {field} is lost: {is_lost}; said: {said}")
                if said is not None and not (said.startswith(field) or field.startswith(said)):
                    wrong.append(f"{what}: {field} was changed, and {said} is said")
                if not includes(content(after[what]), wanted):
                    wrong.append(f"{what}: {field} is not as it was")
                if content(after[what]) != wanted:  # such as a container of another name
                    version = {"resourceVersion": None}
                    await admin.replace(
                        {**first[what], "metadata": first[what]["metadata"] | version}
                    )
    assert not wrong, "\n".join(wrong)
    assert count > 100, "the API server takes most of the changes"


async def test_fields_of_others_and_unchanged_values_are_left_alone(
    admin: KubeClient, namespace: str, account: File
):
    label = ("metadata", "labels", names.NAME_LABEL)
    await admin.create(swarm(namespace, regions=NO_AGENTS))
    actions: list[Action] = []
    async with reconciler(account, checkpoint=actions.append) as (operator, _):
        await settled(operator, (namespace, "demo"), 4)
        found = await until(lambda: admin.get(SERVICES, namespace, "demo"))
        await patched(admin, found, ("metadata", "labels", "team"), op="add", value="a")
        for value in ("other", "gossipswarm"):
            await patched(admin, found, label, op="replace", value=value)
        actions.clear()
        await operator.reconcile((namespace, "demo"))
        assert actions == []
        await patched(admin, found, label, op="remove")
        await operator.reconcile((namespace, "demo"))
        found = await until(lambda: admin.get(SERVICES, namespace, "demo"))
        assert found["metadata"]["labels"].items() >= {
            ("team", "a"),
            (names.NAME_LABEL, "gossipswarm"),
        }
    events = [event["message"] for event in await admin.list_all(EVENTS, namespace)]
    assert f"Repaired Service demo (metadata.labels.{names.NAME_LABEL})" in events
