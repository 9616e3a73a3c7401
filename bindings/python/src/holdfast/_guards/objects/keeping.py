# SPDX-License-Identifier: MIT
"""With expire=False, a lock reloads only the objects of refresh=, and the first write to any other one is checked."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache, partial
from typing import Any
from weakref import WeakKeyDictionary

from sqlalchemy import event, inspect
from sqlalchemy.orm import Mapper, Session

from . import named, values
from .outdated import query_of_row, refuse_outdated

_unchecked: WeakKeyDictionary[Any, set[Any]] = WeakKeyDictionary()  # the states of objects, by transaction


def prepare_wait(session: Any) -> None:
    """FOR UPDATE would flush before it waits. So a value that was changed in place must keep the row of this moment."""
    for state in map(inspect, values.changed_objects(session)):
        for name in values.changed_in_place(state):
            connection = session.connection(bind_arguments={"mapper": state.mapper})
            values.assume_loaded(state, name, connection.scalar(query_of_row(state, [state.mapper.attrs[name]])))


def load_under_lock(session: Any, objects: Sequence[object]) -> None:
    """Unflushed changes are kept. Those of an outdated object fail in their flush."""
    _watch(session)
    if (session.autoflush or _must_flush(session, objects)) and not named.try_flush(session):
        _trust(session, [instance for instance in objects if named.refresh_in_flush(session, instance)])
    else:
        _refresh(session, objects)


def load(session: Any, objects: Sequence[object]) -> None:
    """Like load_under_lock(), at the start of a block, where the session has no changes."""
    _watch(session)
    _refresh(session, objects)


def _must_flush(session: Any, objects: Sequence[object]) -> bool:
    """A refresh discards changes, also of related objects. Otherwise a session without autoflush expects no flush."""
    return bool(objects and (values.changed_objects(session) or any(each in session.new for each in objects)))


def _refresh(session: Any, objects: Sequence[object]) -> None:
    named.discard_values(session, objects)
    for instance in objects:
        named.refresh_with_filters(session, instance)
    _trust(session, objects)


def _watch(session: Any) -> None:
    _listen()
    states = values.loaded_states(session)
    _unchecked[session.get_transaction()] = set(states)
    for state in states:
        values.copy_mutable(state)


def _trust(session: Any, objects: Sequence[object]) -> None:
    _unchecked[session.get_transaction()].difference_update(map(inspect, objects))


def _unchecked_in(session: Any) -> set[Any] | None:
    transaction = session.get_transaction()
    return None if transaction is None else _unchecked.get(transaction)


@cache
def _listen() -> None:
    """A mapper's events follow all hooks of before_flush, include cascades, and come with the object's connection."""
    event.listen(Mapper, "before_update", partial(_check_write, False), raw=True)
    event.listen(Mapper, "before_delete", partial(_check_write, True), raw=True)
    event.listen(Session, "detached_to_persistent", _note_added, raw=True)


def _note_added(session: Any, state: Any) -> None:
    if (unchecked := _unchecked_in(session)) is not None:
        unchecked.add(state)
        values.copy_mutable(state)


def _check_write(is_deleted: bool, _mapper: object, connection: Any, state: Any) -> None:
    unchecked = _unchecked_in(state.session)
    if unchecked and state in unchecked and (is_deleted or named.has_changed_column(state)):
        refuse_outdated(connection, state, is_deleted)
        unchecked.discard(state)
    values.forget_copies(state)
