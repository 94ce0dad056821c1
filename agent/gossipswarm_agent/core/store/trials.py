"""Versions of values on trial in one region: a JSON merge patch (RFC 7396) of the key at ``canary.<region>.<key>``; see decision 14."""

from __future__ import annotations

from typing import Any, Final

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.store.reading import Reader

TRIALS: Final = "canary"


def trial_key(region: str, key: str) -> str:
    """Where versions of a key on trial stand for this region."""
    return f"{TRIALS}.{paths.escape(region)}.{key}"


def tried(leaf: str) -> tuple[str, str] | None:
    """Where the trials of a region stand, and the key that this leaf of them is about; None for other leaves."""
    if not leaf.startswith(f"{TRIALS}."):
        return None
    segments = paths.split(leaf)
    return (paths.join(segments[:2]), paths.join(segments[2:])) if len(segments) > 2 else None


def with_trial(reader: Reader, key: str, patch: Any) -> Any:
    """The value of a key as those see it who try this version of it."""
    base = reader.read(key)
    return merge_patch(None if base is None else base.value, patch)


def merge_patch(target: Any, patch: Any) -> Any:
    """``target`` with an RFC 7396 merge patch applied; neither is changed."""
    if not isinstance(patch, dict):
        return patch
    merged = dict(target) if isinstance(target, dict) else {}
    for name, value in patch.items():
        if value is None:
            merged.pop(name, None)
        else:
            merged[name] = merge_patch(merged.get(name), value)
    return merged
