"""Feature flags: the members of the object at ``flags``. Each is a plain value, or a definition in flagd's format.

The rule of a definition is code that its writer has every agent run, so how long it may take is known before it is stored.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Any, Final

import msgspec
from msgspec import Meta

from gossipswarm_agent.core import paths
from gossipswarm_agent.core.errors import WriteRefused
from gossipswarm_agent.core.store.reading import Reader
from gossipswarm_agent.core.store.trials import TRIALS, tried, with_trial

PREFIX: Final = "flags"
ROOTS: Final = (PREFIX, TRIALS)
"""Below which definitions may stand."""
MAX_ITEMS: Final = 100
"""Of each list in what is said of who asks."""
MAX_STEPS: Final = 10_000
"""Operators and values that one evaluation may come to, each counted as often as it does: 60 ms at the worst."""
_EACH: Final = ("all", "none", "some", "filter")
"""Operators that evaluate their second argument for every item of the first."""
# Without map and reduce, by which a short rule makes values that fill the memory, and log, which prints.
_OPERATORS: Final = frozenset(
    [
        "if",
        "?:",
        "and",
        "or",
        "!",
        "!!",
        "==",
        "!=",
        "===",
        "!==",
        "<",
        ">",
        "<=",
        ">=",
        "+",
        "-",
        "*",
        "/",
        "%",
        "min",
        "max",
        "in",
        "cat",
        "substr",
        "merge",
        "var",
        "missing",
        "missing_some",
        "fractional",
        "sem_ver",
        "starts_with",
        "ends_with",
    ]
).union(_EACH)
_BOOLEAN: Final = (
    "!", "!!", "==", "===", "!=", "!==", "<", ">", "<=", ">=", "in", "all", "none", "some",
    "starts_with", "ends_with", "sem_ver",
)  # fmt: skip
_VERSION_COMPARISONS: Final = ("=", "!=", "<", "<=", ">", ">=", "^", "~")
_COSTLY: Final = ("cat", "merge", "fractional", "sem_ver")
"""Each argument of these counts as twenty steps more."""
_NO_VARIANT: Final = (
    "targeting gives the name of a variant that does not exist (a comparison gives true or false)"
)
_KINDS: Final = {bool: "boolean", str: "string", int: "integer", float: "float"}


class Definition(msgspec.Struct, frozen=True, forbid_unknown_fields=True, rename="camel"):
    """A flag whose value depends on who asks."""

    variants: Annotated[dict[str, Any], Meta(min_length=1)]
    state: str = "ENABLED"
    """Or DISABLED."""
    default_variant: str | bool | None = None
    """None = the value that the program has for it. In YAML, ``on`` and ``off`` are booleans, as a value and as a name."""
    targeting: dict[str, Any] = {}
    metadata: dict[str, str | bool | int | float] = {}

    def __post_init__(self) -> None:
        default = self.default_variant
        name = str(default).lower() if isinstance(default, bool) else default
        if name is not None and name not in self.variants:
            raise ValueError("defaultVariant is none of the variants")
        if self.state not in ("ENABLED", "DISABLED"):
            raise ValueError("state is neither ENABLED nor DISABLED")
        if self.kind not in (*_KINDS.values(), "object"):
            raise ValueError(f"variants are of one type, not {self.kind}")
        if _steps(self.targeting) > MAX_STEPS:
            raise ValueError(f"an evaluation of targeting may take over {MAX_STEPS} steps")

    @property
    def kind(self) -> str:
        """What its values are, as OpenFeature calls it."""
        kinds = {_KINDS.get(type(value), "object") for value in self.variants.values()}
        return "float" if kinds == {"integer", "float"} else " and ".join(sorted(kinds))


def is_definition(value: Any) -> bool:
    """Whether this is no plain value."""
    return isinstance(value, dict) and "variants" in value


def parse(value: Any) -> Definition:
    """Raises msgspec.ValidationError, which says why it cannot be evaluated, and quotes no value: who reads it may have no right to it."""
    return msgspec.convert(value, Definition)


def check(reader: Reader, leaves: Iterable[str]) -> None:
    """Raises WriteRefused if a flag that has any of these leaves cannot be evaluated."""
    start = f"{PREFIX}."
    touched = set()
    for leaf in leaves:
        place, key = tried(leaf) or ("", leaf)
        if key.startswith(start):
            touched.add((place, paths.join(paths.split(key)[:2])))
    for place, key in sorted(touched):
        at = f"{place}.{key}" if place else key
        found = reader.read(at)
        if found is None:
            continue
        value = with_trial(reader, key, found.value) if place else found.value
        if not is_definition(value):
            continue
        try:
            flag = parse(value)
            if not flag.variants.keys() >= _results(flag.targeting):
                raise msgspec.ValidationError(_NO_VARIANT)
        except msgspec.ValidationError as error:
            reason, _, place = str(error).partition(" - at `$")
            detail = f"{at}{place.rstrip('`')}: {reason}; nothing was written"
            raise WriteRefused(422, "invalid-flag", detail) from None


def is_long(value: Any) -> bool:
    """Whether a list in it is longer than rules may meet."""
    if isinstance(value, dict):
        return any(map(is_long, value.values()))
    return isinstance(value, list) and (len(value) > MAX_ITEMS or any(map(is_long, value)))


def _results(rule: Any) -> set[str]:
    """Names of variants that a rule is known to give; what it makes of a context is not."""
    if isinstance(rule, str | int):
        return {str(rule).lower() if isinstance(rule, bool) else str(rule)}
    if not isinstance(rule, dict) or not rule:
        return set()
    [(operator, given)] = rule.items()
    arguments = given if isinstance(given, list) else [given]
    if operator in _BOOLEAN:
        return {"true", "false"}
    last = arguments[-1:]
    if operator in ("if", "?:"):
        found = arguments[1::2] + last * (len(arguments) % 2)
    elif operator == "fractional":
        found = [each[0] for each in arguments if isinstance(each, list) and each]
    else:
        found = last if operator in ("and", "or") else []
    return set().union(*map(_results, found))


def _steps(rule: Any) -> int:
    """How many steps an evaluation of a JsonLogic rule takes at most. Raises ValueError for what is none."""
    if isinstance(rule, list):
        return 1 + sum(map(_steps, rule))
    if not isinstance(rule, dict) or not rule:
        return 1
    operator, *more = rule
    if more:
        raise ValueError(f"one operator was expected in targeting, not {' and '.join(rule)}")
    if operator not in _OPERATORS:
        known = ", ".join(sorted(_OPERATORS))
        raise ValueError(f"{operator!r} is no operator for targeting; known: {known}")
    given = rule[operator]
    arguments = given if isinstance(given, list) else [given]
    if operator == "sem_ver" and len(arguments) > 1:
        comparison = arguments[1]
        if isinstance(comparison, str) and comparison not in _VERSION_COMPARISONS:
            known = " ".join(_VERSION_COMPARISONS)
            raise ValueError(f"{comparison!r} compares no versions; known: {known}")
    if operator in _EACH and len(arguments) > 1:
        return _steps(arguments[0]) * MAX_ITEMS * _steps(arguments[1])
    return 1 + _steps(given) + 20 * len(arguments) * (operator in _COSTLY)
