"""What the agents of a process share behaves as if each had a copy."""

from __future__ import annotations

from unittest.mock import patch

from hypothesis import given
from hypothesis import strategies as st

from gossipswarm_agent.core.store import copy_on_write
from support.core.replicas import new_state, put, received

KEYS = "abcdefghij"


@given(steps=st.lists(st.tuples(st.booleans(), st.sets(st.sampled_from(KEYS), max_size=4))))
@patch.object(copy_on_write, "SHARED_FROM", 2)
def test_like_a_dict_and_updates_stay_untouched(steps: list[tuple[bool, set[str]]]) -> None:
    mapping, model, updates = copy_on_write.CopyOnWrite[int](), {}, []
    for number, (adds, keys) in enumerate(steps):
        if adds:
            entries = dict.fromkeys(keys, number)
            updates.append((entries, entries.copy()))
            mapping.update(entries)
            model |= entries
        else:
            mapping.discard(keys)
            model = {key: model[key] for key in model.keys() - keys}
        assert sorted(mapping.items()) == sorted(model.items())
        assert sorted(mapping.all_values()) == sorted(model.values())
        assert mapping.get_all(KEYS) == list(map(model.get, KEYS))
        assert mapping.among(KEYS) == {key for key in KEYS if key in mapping} == model.keys()
    assert all(entries == before for entries, before in updates)


def test_rows_are_shared_only_when_equal() -> None:
    """After a disk was restored, one dot stands for two writes."""
    first, second = (put(new_state("restored"), "k", value) for value in (1, 2))
    rows = [received(batch).rows[0] for batch in (first, first, first, second)]
    assert rows[1] is rows[0] or rows[1] is rows[2], "the table may have been full once"
    assert rows[3].value == second.values[0] != first.values[0]
