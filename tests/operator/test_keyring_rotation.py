"""Key rotation: install the new key everywhere, then use it everywhere, then remove the old one."""

from __future__ import annotations

import base64
import random

import pytest

from gossipswarm_agent.runtime.keyring import key_id
from gossipswarm_operator import keyring
from gossipswarm_operator.actions import Apply
from gossipswarm_operator.keyring import ChangeKey, Decision, Ring, decide
from support.operator.world import is_settled, numbered_key, ready_world

OLD, NEW, OTHER = map(numbered_key, range(3))


def steps(world) -> list[str]:
    return [action.step for action in world.actions if isinstance(action, ChangeKey)]


def test_rotation_installs_then_uses_then_removes(world):
    old = world.observe().ring.primary
    world.change(encryption={"rotation": {"generation": 1}})
    seen = []

    def note() -> None:
        step = world.source["status"]["keyring"]["step"]
        if seen[-1:] != [step]:
            seen.append(step)

    world.settle(check=note)
    assert steps(world) == ["install"] * 6 + ["use"] * 6 + ["remove"] * 6
    assert seen[-4:] == ["Install", "Use", "Remove", "Idle"]
    ring = world.observe().ring
    assert ring.primary != old
    assert ring.ids == (ring.primary,)
    assert ring.generation == 1


def test_new_swarm_starts_at_its_generation():
    world = ready_world(encryption={"rotation": {"generation": 3}})
    assert world.observe().ring.generation == 3
    assert len(world.observe().ring.keys) == 1
    assert is_settled(world.plan())


def test_rotation_waits_for_silent_agents(world):
    world.agents["demo-us-east-1"].broken = True
    world.change(encryption={"rotation": {"generation": 1}})
    for _ in range(5):
        made = world.reconcile()
    assert steps(world) == []
    assert any("demo-us-east-1" in wait.message for wait in made.waits)
    world.agents["demo-us-east-1"].broken = False
    world.settle()
    assert world.observe().ring.generation == 1


def test_rotation_pauses_during_a_partition(world):
    world.change(encryption={"rotation": {"generation": 1}})
    while not is_settled(world.reconcile(killed=True)):
        world.groups = [["us-east"], ["eu-west"]]
        before = world.observe().ring
        for _ in range(3):
            world.reconcile()
        assert world.observe().ring == before, "the Secret must not change during a partition"
        world.groups = None
    assert world.observe().ring.generation == 1
    assert len(world.observe().ring.keys) == 1


def test_agent_restarted_with_old_keys_is_corrected(world):
    old = world.observe().ring.primary
    world.change(encryption={"rotation": {"generation": 1}})
    world.settle()
    new = world.observe().ring.primary
    # The mounted Secret is a minute behind, at most: two steps back at worst.
    world.agents["demo-us-east-0"].keys = [old, new]
    world.settle()
    assert world.agents["demo-us-east-0"].keys == [new]


def test_unknown_keys_are_removed(world):
    world.agents["demo-us-east-0"].keys.append("unknown")
    world.settle()
    assert world.agents["demo-us-east-0"].keys == [world.observe().ring.primary]


def test_deleted_keyring_secret_is_replaced(world):
    old = world.observe().ring.primary
    del world.objects["Secret", "demo-keyring"]
    world.settle()
    secret = world.actions[0]
    assert isinstance(secret, Apply)
    assert [order.step for order in secret.first] == ["install"] * 6, "agents get the new key first"
    ring = world.observe().ring
    assert ring.primary != old
    assert {tuple(agent.keys) for agent in world.agents.values()} == {(ring.primary,)}
    data = world.objects["Secret", "demo-keyring"]["data"]
    data["note.txt"] = base64.b64encode(b"hello").decode()
    world.settle()
    assert "note.txt" not in world.objects["Secret", "demo-keyring"]["data"]


def test_own_secret_is_followed_and_never_written():
    ring = Ring((NEW, OTHER))

    def orders(decision: Decision) -> list[tuple[str, str, str]]:
        return [(order.agent, order.step, order.id) for order in decision.orders]

    held = {"a": (OLD.id,), "b": (OLD.id,)}
    first = decide(ring, 5, held, held, fresh=None, partitioned=False)
    assert orders(first) == [(name, "install", key.id) for name in "ab" for key in (NEW, OTHER)]
    held = dict.fromkeys(held, (OLD.id, NEW.id, OTHER.id))
    second = decide(ring, 5, held, held, fresh=None, partitioned=False)
    assert (orders(second), second.ring) == ([(name, "use", NEW.id) for name in "ab"], ring)
    held = dict.fromkeys(held, (NEW.id, OLD.id, OTHER.id))
    third = decide(ring, 5, held, held, fresh=None, partitioned=False)
    assert orders(third) == [(name, "remove", OLD.id) for name in "ab"]
    held = dict.fromkeys(held, (NEW.id, OTHER.id))
    assert decide(ring, 5, held, held, fresh=None, partitioned=False).in_sync
    missing = decide(None, 0, held, held, fresh=None, partitioned=False)
    assert (missing.ring, missing.waiting) == (None, "the Secret with the keys is missing")


def test_ring_round_trips_through_its_secret():
    ring = Ring((NEW, OLD), 4, OLD.id)
    assert sorted(ring.data()) == [f"primary-{NEW.id}", f"secondary-{OLD.id}"], "primary first"
    found = {
        "metadata": {"annotations": ring.annotations()},
        "data": {name: base64.b64encode(text).decode() for name, text in ring.data().items()},
    }
    assert keyring.read_ring(found) == ring


@pytest.mark.parametrize(
    "data", [{}, {"key": "short"}, {"key": "!!!"}, {"key": OLD.material, "note": "hello"}]
)
def test_secret_without_valid_keys_is_refused(data):
    encoded = {name: base64.b64encode(text.encode()).decode() for name, text in data.items()}
    with pytest.raises(keyring.InvalidKeyring):
        keyring.read_ring({"metadata": {}, "data": encoded})


def test_key_ids_match_those_of_the_agent():
    assert OLD.id == key_id(base64.b64decode(OLD.material)).hex()


def test_agents_always_hear_each_other():
    """Agents miss orders and restart with an old Secret, regions are cut off: still everybody can decrypt everybody."""
    for seed in range(300):
        rng = random.Random(seed)
        ring = Ring((numbered_key(0),))
        held = {name: [ring.primary] for name in "abc"}
        generation = 0
        for number in range(1, 41):
            generation += rng.random() < 0.5
            reported = {name: tuple(keys) for name, keys in held.items() if rng.random() < 0.8}
            fresh, cut = numbered_key(number), rng.random() < 0.2
            decision = decide(ring, generation, reported, "abc", fresh=fresh, partitioned=cut)
            assert decision.ring is not None
            ring = decision.ring
            for order in decision.orders:
                if rng.random() < 0.3:
                    continue
                if order.step == "install":
                    held[order.agent].append(order.id)
                elif order.step == "use":
                    held[order.agent].sort(key=lambda held_id, used=order.id: held_id != used)
                else:
                    held[order.agent].remove(order.id)
            if rng.random() < 0.3:
                held[rng.choice("abc")] = list(ring.ids)
            assert all(one[0] in other for one in held.values() for other in held.values()), seed
