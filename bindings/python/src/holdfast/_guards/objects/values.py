# SPDX-License-Identifier: MIT
"""The values that objects have loaded, also where a change in place or a rollback destroys SQLAlchemy's record."""

from __future__ import annotations

import pickle
from collections.abc import Collection
from contextlib import suppress
from copy import deepcopy
from functools import lru_cache
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from sqlalchemy import inspect, types
from sqlalchemy.orm.attributes import set_committed_value

UNKNOWN = object()
_MUTABLE_TYPES = (types.Indexable, types.TypeDecorator, types.UserDefinedType)


class _Copy(NamedTuple):
    original: object
    value: object


_copies: WeakKeyDictionary[Any, dict[str, _Copy]] = WeakKeyDictionary()  # by the state of their object


def are_equal(one: object, other: object) -> bool:
    """This also works for NaN, for arrays, and for objects without a comparison of their own."""
    with suppress(Exception):
        if one == other:
            return True
    with suppress(Exception):
        return pickle.dumps(one) == pickle.dumps(other)
    return False


@lru_cache(maxsize=1024)
def mutable_columns(mapper: Any) -> list[str]:
    """Return the names of those whose values may be changed in place, such as JSON."""
    return [each.key for each in mapper.column_attrs if isinstance(each.columns[0].type, _MUTABLE_TYPES)]


def copy_mutable(state: Any) -> None:
    """Keep the loaded values of such columns for loaded_value()."""
    for name in mutable_columns(state.mapper):
        if name not in state.dict or (state.modified and name not in state.unmodified):
            continue
        value, copies = state.dict[name], _copies.setdefault(state, {})
        if name not in copies or copies[name].original is not value or not are_equal(copies[name].value, value):
            copies.pop(name, None)
            with suppress(Exception):  # it cannot be copied
                copies[name] = _Copy(value, deepcopy(value))


def changed_in_place(state: Any) -> list[str]:
    """Return the columns whose loaded values are lost, because they were changed before any copy was made."""
    changed = [name for name in mutable_columns(state.mapper) if name not in state.unmodified]
    return [name for name in changed if loaded_value(state, name) is UNKNOWN]


def assume_loaded(state: Any, name: str, value: object) -> None:
    """Let loaded_value() return this for such a column."""
    _copies.setdefault(state, {})[name] = _Copy(state.dict.get(name), value)


def forget_copies(state: Any) -> None:
    """Call this when the object is written."""
    _copies.pop(state, None)


def loaded_value(state: Any, name: str) -> object:
    """Return the value of a column before its unflushed change, or UNKNOWN."""
    recorded = state.attrs[name].history.non_added()
    copy = _copies.get(state, {}).get(name)
    if copy and copy.original is (recorded[0] if recorded else state.dict.get(name)):
        return copy.value
    return recorded[0] if recorded else UNKNOWN


def changed_objects(session: Any) -> list[Any]:
    """Return those that have a row, and changes that are not flushed."""
    return list(filter(session.is_modified, session.dirty)) if session.identity_map.check_modified() else []


def has_key(state: Any) -> list[Any]:
    """Return the conditions that find the object's row."""
    return [column == value for column, value in zip(state.mapper.primary_key, state.identity)]


def loaded_states(session: Any) -> list[Any]:
    return [state for state in session.identity_map.all_states() if not state.expired]


class Snapshot:
    """The values of an idle session's objects. A rollback expires them, and a reload would hide a rival's change."""

    def __init__(self, session: Any) -> None:
        self._values = {state: _values_of(state) for state in loaded_states(session)}

    def restore(self, session: Any, objects: Collection[object]) -> None:
        """Give the objects that have expired their values back, except `objects`."""
        skipped = {inspect(instance, raiseerr=False) for instance in objects}
        for state, (values, copies) in self._values.items():
            if not state.expired or state in skipped or state.session is not session or state.object is None:
                continue
            for name, value in values.items():
                is_intact = name not in copies or are_equal(copies[name].value, value)
                if is_intact and (name in state.mapper.column_attrs or name in state.mapper.relationships):
                    set_committed_value(state.object, name, value)


def _values_of(state: Any) -> tuple[dict[str, Any], dict[str, _Copy]]:
    copy_mutable(state)
    return {**state.dict, **collections_in(state)}, dict(_copies.get(state, ()))


def collections_in(state: Any) -> dict[str, list[object]]:
    """Return the members of each collection that is loaded."""
    loaded = {name: state.dict[name] for name in collections_of(state.mapper) if name in state.dict}
    return {name: list(each.values() if isinstance(each, dict) else each) for name, each in loaded.items()}


@lru_cache(maxsize=1024)
def collections_of(mapper: Any) -> list[str]:
    return [each.key for each in mapper.relationships if each.uselist]
