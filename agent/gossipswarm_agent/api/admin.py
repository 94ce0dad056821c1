"""Changing how an agent and its swarm behave. All of it needs the write token."""

from __future__ import annotations

import time
from typing import Any, Final, Literal

import msgspec

from gossipswarm_agent.api import types
from gossipswarm_agent.api.call import Call, decode_value
from gossipswarm_agent.api.limits import MAX_HOLD_SECONDS, MAX_WAIT_SECONDS
from gossipswarm_agent.api.operations import Operations
from gossipswarm_agent.api.problems import Problem
from gossipswarm_agent.api.queries import config
from gossipswarm_agent.core import paths
from gossipswarm_agent.core.events import Mutation, Release
from gossipswarm_agent.core.parameters import SETTINGS_KEY
from gossipswarm_agent.core.settings import InvalidSetting, Settings, merge
from gossipswarm_agent.core.wire.frames import Address
from gossipswarm_agent.core.wire.rows import Note
from gossipswarm_agent.runtime.addresses import is_numeric
from gossipswarm_agent.runtime.agent import Agent
from gossipswarm_agent.runtime.departure import NotHandedOver
from gossipswarm_agent.runtime.drops import DropList
from gossipswarm_agent.runtime.hooks_file import describe
from gossipswarm_agent.runtime.keyring import KeyringError
from gossipswarm_agent.runtime.suggestions import suggestion
from gossipswarm_agent.runtime.times import now_ms, seconds, timestamp

_PROBLEMS: Final = (400, 413, 415, 422, 429, 503)

operations: Final = Operations("write", "administration", problems=_PROBLEMS)


@operations("PATCH", "/v1/config", body=Settings)
async def change_config(call: Call, query: types.NoteParameters) -> types.Config:
    """Change parameters of the swarm, whole or not at all; null takes a change back.

    Raises Problem 422 naming the parameter.
    """
    call.expect_json()
    changes = decode_value(await call.body())
    if not isinstance(changes, dict):
        raise Problem(422, "invalid-field", "an object of parameters and their values was expected")
    await change_settings(call.agent, changes, call.note(query.author, query.message))
    return await config(call)


async def change_settings(agent: Agent, changes: dict[str, Any], note: Note | None = None) -> None:
    """Change parameters of the swarm, whole or not at all; ``note`` says who does. Raises Problem 422 naming the parameter, and WriteRefused."""
    # Also of what is no parameter here: somebody has stored it, and must get rid of it.
    undone = [name.replace("-", "_") for name, value in changes.items() if value is None]
    changes = {name: value for name, value in changes.items() if value is not None}
    try:
        merged = merge(agent.node.settings, changes)
    except InvalidSetting as error:
        raise Problem(422, "invalid-setting", str(error)) from None
    values = msgspec.to_builtins(merged)
    names = [name.replace("-", "_") for name in changes]
    # One write: every agent sees all of the changes or none.
    mutations = [
        Mutation("leaf", f"{SETTINGS_KEY}.{name}", values[name], note=note) for name in names
    ]
    mutations += [
        Mutation("delete", f"{SETTINGS_KEY}.{paths.escape(name)}", note=note)
        for name in undone
        if name
    ]
    if mutations:
        await agent.write(mutations, traced=True, system=True)


@operations("POST", "/v1/admin/degraded-mode")
async def degraded_mode(call: Call, body: types.DegradedMode) -> types.DegradedMode:
    """Make the swarm or this agent read-only, or writable again."""
    if body.scope == "agent":
        call.agent.driver.degrade(body.enabled)
    else:
        await change_settings(call.agent, {"degraded_mode": body.enabled}, call.note())
    return types.DegradedMode(enabled=call.agent.node.parameters.degraded, scope=body.scope)


@operations("POST", "/v1/admin/anti-entropy", problems=(*_PROBLEMS, 404, 504))
async def anti_entropy(call: Call, body: types.AntiEntropy) -> types.AntiEntropyReport:
    """Compare everything with one peer now, and repair what differs."""
    patience = min(seconds(body.timeout), MAX_WAIT_SECONDS)
    return types.AntiEntropyReport.of(await call.agent.driver.compare(body.peer, patience))


@operations("GET", "/v1/admin/keyring", problems=())
async def read_keyring(call: Call) -> types.Keyring:
    """Ids of the keys this agent holds."""
    keys = call.agent.keys.ids()
    return types.Keyring(keys=keys, primary=keys[0] if keys else None)


@operations("POST", "/v1/admin/keyring")
async def keyring(call: Call, body: types.KeyringAction) -> types.Keyring:
    """List, install, use or remove a key of this agent.

    Raises Problem 422 for a key or id of no use.
    """
    agent = call.agent
    try:
        match body.action:
            case "install":
                agent.keys.install(_required(body.key, "key", "install"))
            case "use":
                agent.keys.use(_required(body.id, "id", "use"))
            case "remove":
                agent.keys.remove(_required(body.id, "id", "remove"))
    except KeyringError as error:
        raise Problem(422, "invalid-key-material", str(error)) from None
    return await read_keyring(call)


def _required(value: str | None, field: Literal["key", "id"], action: str) -> str:
    if value is None:
        raise Problem(
            422, "missing-field", f"the field {field!r} is required to {action} a key", field=field
        )
    return value


@operations("POST", "/v1/admin/drain", problems=(*_PROBLEMS, 504))
async def drain(call: Call, body: types.Drain) -> types.Drained:
    """Take no more writes, and make sure that others hold everything this agent has.

    Raises Problem 504 naming those that have confirmed when too few have.
    """
    begun = time.monotonic()
    hold = min(seconds(body.hold), MAX_HOLD_SECONDS)
    try:
        holders = await call.agent.departure.drain(
            copies=body.copies,
            leaving=body.leaving,
            seconds=min(seconds(body.timeout), MAX_WAIT_SECONDS),
            hold=hold,
        )
    except NotHandedOver as failed:
        raise Problem(504, "not-drained", str(failed), holders=failed.holders) from None
    return types.Drained(
        holders=holders,
        duration_ms=round((time.monotonic() - begun) * 1000, 3),
        until=timestamp(now_ms() + round(1000 * hold)) if hold else None,
    )


@operations("POST", "/v1/admin/reset-peers")
async def reset_peers(call: Call, body: types.Nothing) -> types.ResetPeers:
    """Give up connections to peers, so that a changed network policy takes hold."""
    del body
    return types.ResetPeers(closed=call.agent.transport.reset_peers())


@operations("GET", "/v1/admin/drop-list", problems=())
async def read_drop_list(call: Call) -> types.DropList:
    """Regions whose packets this agent drops."""
    drops = call.agent.transport.drops
    return types.DropList(
        inbound=sorted(drops.inbound),
        outbound=sorted(drops.outbound),
        until=timestamp(drops.until_ms) if drops.until_ms is not None else None,
        by=drops.by,
    )


@operations("POST", "/v1/admin/drop-list")
async def set_drop_list(call: Call, body: types.DropRequest) -> types.DropList:
    """Replace the drop list.

    Regions that this agent has not met yet are welcome.
    """
    until = None if body.duration_ms is None else now_ms() + body.duration_ms
    inbound, outbound = frozenset(body.inbound), frozenset(body.outbound)
    call.agent.transport.set_drops(DropList(inbound, outbound, until, body.by))
    return await read_drop_list(call)


@operations("POST", "/v1/admin/probe")
async def probe(call: Call, body: types.ProbeRequest) -> types.Probed:
    """Try to get packets to another agent's gossip address, by new flows and those in use.

    Raises Problem 422 for what is no address.
    """
    flows = await call.agent.reaching.probe(_address(body.address))
    return types.Probed(address=body.address, flows=flows)


def _address(text: str) -> Address:
    host, _, port = text.rpartition(":")
    host = host.removeprefix("[").removesuffix("]")
    number = int(port) if port.isascii() and port.isdigit() else 0
    if not (is_numeric(host) and 0 < number < 65_536):
        raise Problem(
            422,
            "invalid-field",
            f"address: {text!r} is no numeric address with a port, such as 10.0.1.7:7600",
            field="address",
        )
    return host, number


@operations("POST", "/v1/admin/release")
async def release(call: Call, body: types.Nothing) -> types.Released:
    """Let regions merge that wait for an operator."""
    del body
    return types.Released(regions=await call.agent.driver.request(Release))


# --- hooks ----------------------------------------------------------------------------------------


@operations("GET", "/v1/hooks", scope="read", tag="swarm", problems=())
async def hooks(call: Call) -> types.Hooks:
    """Actions that follow events at this agent."""
    known = call.agent.hooks.hooks
    return types.Hooks(
        events={event: list(map(describe, actions)) for event, actions in known.items()}
    )


# What programs said is for those who may run them.
@operations("GET", "/v1/admin/hooks", problems=())
async def read_outcomes(call: Call) -> types.HookOutcomes:
    """How the last actions of hooks ended."""
    return types.HookOutcomes(outcomes=list(call.agent.hooks.outcomes))


@operations("POST", "/v1/admin/hooks", problems=(*_PROBLEMS, 404))
async def call_hooks(call: Call, body: types.HookCall) -> types.HookOutcomes:
    """Carry out the actions of an event now."""
    runner = call.agent.hooks
    if not runner.hooks.get(body.event):
        near = suggestion(body.event, runner.hooks)
        raise Problem(
            404,
            "no-action",
            f"no action follows {body.event!r}",
            suggestions=[near] if near else [],
        )
    return types.HookOutcomes(outcomes=await runner.run(body.event, body.detail))
