# SPDX-License-Identifier: MIT
"""The unflushed changes of sessions, which a savepoint of their Connection does not cover.

A savepoint of the session would cover them, but would also flush objects that the program has yet to complete.
"""

import sys
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from typing import Any, NoReturn

from ..._errors import TransactionError

Changes = dict[Any, list[object]]  # the old and new values, by the state of their object

_COMPARED_MAX = 100  # objects. A batch that adds one under each of its locks must take linear time


class Unsent:
    """The changes that some sessions have at one moment. Two are equal only if nothing was changed between them."""

    def __init__(self, sessions: list[Any]) -> None:
        self._changes: Changes | None = None
        if sum(len(each.new) + len(each.dirty) + len(each.deleted) for each in sessions) <= _COMPARED_MAX:
            self._changes = {state: values for each in sessions for state, values in _changes(each).items()}

    def __bool__(self) -> bool:
        return self._changes != {}

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Unsent) and (own := self._ids()) is not None and own == other._ids()

    def _ids(self) -> dict[Any, list[int]] | None:
        """Return None if they tell nothing, as for a value that can be edited in place."""
        changes = self._changes
        if changes is None or any(isinstance(each, (dict, list, set)) for old in changes.values() for each in old):
            return None
        return {state: list(map(id, values)) for state, values in changes.items()}


@contextmanager
def covering_sessions(connection: Any) -> Iterator[None]:
    """Extend the rollback of a savepoint to the sessions that use this connection."""
    with ExitStack() as stack:
        noted = [
            (innermost_transaction(session), _changes(session), stack.enter_context(_noting_flushes(session)))
            for session in sessions_of(connection)
        ]
        try:
            yield
        except BaseException:
            for transaction, before, flushed in noted:
                if transaction.is_active:
                    _roll_back(transaction, before, connection.engine)
                    _forget(transaction.session, flushed, connection.engine)
            raise


@contextmanager
def _noting_flushes(session: Any) -> Iterator[dict[Any, bool]]:
    """Yield the states of the objects that the session writes meanwhile, and whether each was new."""
    from sqlalchemy import event, inspect

    def note(*_: object) -> None:
        for state in map(inspect, (*session.new, *session.dirty)):
            flushed.setdefault(state, state.pending)

    flushed: dict[Any, bool] = {}
    event.listen(session, "after_flush", note)
    try:
        yield flushed
    finally:
        event.remove(session, "after_flush", note)


def _forget(session: Any, flushed: dict[Any, bool], engine: object) -> None:
    from sqlalchemy.orm import make_transient

    for state, was_new in flushed.items():
        if state.persistent and state.object is not None and session.get_bind(state.mapper).engine is engine:
            make_transient(state.object) if was_new else session.expire(state.object, state.mapper.column_attrs.keys())


def innermost_transaction(session: Any) -> Any:
    return session.get_nested_transaction() or session.get_transaction()


def is_clean(session: Any) -> bool:
    return not (session.identity_map.check_modified() or session.new or session.deleted)


def all_sessions() -> list[Any]:
    module = sys.modules.get("sqlalchemy.orm.session")
    sessions = (reference() for reference in module._sessions.valuerefs()) if module else ()
    return [session for session in sessions if session is not None]


def _uses(session: Any, connection: Any) -> bool:
    transaction = session.get_transaction()
    return bool(transaction and connection in (transaction._connections or ()))


def sessions_of(connection: Any) -> Iterator[Any]:
    """A connection does not know its sessions. A sharded session cannot name the bind of a class."""
    return (session for session in all_sessions() if _uses(session, connection) and not session.connection_callable)


def sessions_with_objects(connection: Any) -> list[Any]:
    """Include the sessions that have yet to join the connection's transaction."""
    return [
        each for each in all_sessions() if _uses(each, connection) or (each.bind is connection and each.identity_map)
    ]


def _changes(session: Any) -> Changes:
    from sqlalchemy import inspect

    changed = *session.new, *session.deleted, *filter(session.is_modified, session.dirty)
    states = map(inspect, changed)
    return {state: [*state.committed_state.values(), *map(state.dict.get, state.committed_state)] for state in states}


def _roll_back(transaction: Any, before: Changes, engine: object) -> None:
    session = transaction.session
    after = _changes(session)
    for state in {**after, **before}:
        if session.get_bind(state.mapper).engine is not engine:
            continue
        if state not in before:
            _discard(session, state)
        elif state not in after or list(map(id, before[state])) != list(map(id, after[state])):
            transaction._prepare_impl = _refuse_commit  # an exception now would hide that of the block


def _discard(session: Any, state: Any) -> None:
    """The session's public methods would cascade to objects with earlier changes."""
    if state.pending:
        session._expunge_states([state])
    else:
        session._deleted.pop(state, None)
        state._expire(state.dict, session.identity_map._modified)


def _refuse_commit() -> NoReturn:
    raise TransactionError(
        "once_in() has rolled back a block that flushed or altered earlier changes of this session, so it cannot "
        "commit; give once_in() the session instead of its connection, or call flush() before the block"
    )
