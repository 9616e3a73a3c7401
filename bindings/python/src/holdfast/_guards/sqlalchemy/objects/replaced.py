# SPDX-License-Identifier: MIT
"""A variable may still hold a collection or a mutable value that a lock has replaced. An edit of it fails the flush."""

from collections.abc import Callable, Collection
from typing import Any
from weakref import WeakKeyDictionary

from ...._errors import OutdatedObject
from ...support.values import CONSTANTS, are_equal, copy_of
from . import filters

_Watch = tuple[Any, str, Collection[str], Callable[[], bool]]  # state, attribute, what an edit marks, and its test
_watches: WeakKeyDictionary[Any, list[_Watch]] = WeakKeyDictionary()  # by transaction


def watch_collection(state: Any, name: str, collection: Any) -> None:
    def members() -> list[int]:
        return sorted(map(id, filters.members_of(collection)))

    kept = filters.members_of(collection)  # so that no other object gets the id of one
    _watch(state, name, [name], lambda: members() != sorted(map(id, kept)))


def watch_columns(state: Any, names: Collection[str]) -> None:
    """Call this before the columns expire, which also replaces their composites."""
    for name in names:
        _watch_value(state, name, [name], state.dict.get(name))
    for each in state.mapper.composites:
        columns = [column.key for column in each.props]
        if set(columns).intersection(names):
            _watch_value(state, each.key, columns, state.dict.get(each.key))


def _watch_value(state: Any, name: str, marked: Collection[str], value: object) -> None:
    if type(value) not in CONSTANTS and (copy := copy_of(value)) and are_equal(copy(), value):
        _watch(state, name, marked, lambda: not are_equal(copy(), value))


def _watch(state: Any, name: str, marked: Collection[str], is_edited: Callable[[], bool]) -> None:
    if transaction := state.session.get_transaction():
        _watches.setdefault(transaction, []).append((state, name, marked, is_edited))


def refuse_edits(session: Any) -> None:
    """An edit that leaves the attribute unmodified would not be saved without a lock either."""
    transaction = session.get_transaction()
    for state, name, marked, is_edited in _watches.get(transaction, ()) if transaction else ():
        if state.modified and not state.unmodified.issuperset(marked) and is_edited():
            raise OutdatedObject(
                f"a lock has loaded {state.class_.__name__}.{name} again, and its value from before the lock was "
                "edited afterwards, so an update would be lost; roll back, and read the attribute again after the lock"
            )
