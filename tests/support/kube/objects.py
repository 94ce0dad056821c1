"""Objects of any kind on a real API server: building them, reading them and waiting for them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any

from gossipswarm_operator.client import KubeClient, Object, Resource
from support.waiting import until


def manifest(resource: Resource, namespace: str, name: str, **content: Any) -> Object:
    metadata = {"name": name, "namespace": namespace}
    return {
        "apiVersion": resource.api_version,
        "kind": resource.kind,
        "metadata": metadata,
        **content,
    }


async def existing(admin: KubeClient, resource: Resource, namespace: str, name: str) -> Object:
    """An object that must exist."""
    found = await admin.get(resource, namespace, name)
    assert found is not None, f"there is no {resource.kind} {name}"
    return found


async def becomes(read: Callable[[], Awaitable[object]], wanted: object) -> None:
    """Wait until ``read`` returns this value."""

    async def is_equal() -> bool:
        return await read() == wanted

    await until(is_equal)


async def until_gone(admin: KubeClient, resource: Resource, namespace: str, name: str) -> None:
    await becomes(lambda: admin.get(resource, namespace, name), None)
