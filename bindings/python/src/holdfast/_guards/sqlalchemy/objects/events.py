# SPDX-License-Identifier: MIT
"""The listeners for SQLAlchemy's ORM. Each loaded row pays for one of them, so the parts of this folder share it."""

from typing import Any

from sqlalchemy import event
from sqlalchemy.orm import Mapper, QueryableAttribute, Session

from ...._native import steady_ns
from ..history import observers
from . import early_checks, filters, origins, outdated, own_sql, reloads, renewing, replaced, row_locks, values


def listen() -> None:
    of_objects = {
        "load": _note_load,
        "refresh": _note_refresh,
        "refresh_flush": lambda state, _, names: values.keep_copies(state, names),
        "expire": _note_expiry,
        "before_update": _before_update,
        "before_delete": lambda _, __, state: renewing.check_write(state, deletes=True),
        "after_insert": _note_insert,
        "after_update": _note_update,
        "after_delete": lambda _, __, state: renewing.note_written(state),
    }
    for name, listener in of_objects.items():
        event.listen(Mapper, name, listener, raw=True)
    event.listen(QueryableAttribute, "init_collection", filters.note_collection, raw=True)
    event.listen(Session, "detached_to_persistent", _note_added, raw=True)
    event.listen(Session, "before_flush", lambda session, *_: replaced.refuse_edits(session))
    event.listen(Session, "before_commit", early_checks.check_commit)
    event.listen(Session, "after_begin", own_sql.note_begin)
    for name in "after_flush_postexec", "after_soft_rollback":
        event.listen(Session, name, _note_end_of_flush)
    observers.extend((own_sql.note_statement, early_checks.note_statement))


def _note_load(state: Any, context: Any) -> None:
    state.holdfast_origin, seen, loaded_at, is_plain, may_be_locking = _kind_of_load(state, context)
    if seen is not None:
        state.holdfast_seen = seen
    if loaded_at:
        state.holdfast_version_at = loaded_at
    if not is_plain:
        values.keep_copies(state)
        filters.note(state, context, None, is_new=True)
    if may_be_locking:
        row_locks.note(state, context.session, None)


def _kind_of_load(state: Any, context: Any) -> Any:
    """Return what the query's objects of this class share: their origin, what is seen, and the time of a version.

    Then follow whether that is all, and whether the query may have locked its rows.
    """
    try:
        return context.attributes[__name__, state.class_]
    except AttributeError:  # merge() may take its values from a cache
        reloads.forget(state.session)
        early_checks.watch(state.mapper)
        return origins.OF_SESSION, None, 0, False, False
    except KeyError:
        origin, seen = origins.of_query(context), early_checks.seen_by(context.query, state.mapper)
        loaded_at = 0 if early_checks.watch(state.mapper) is None else steady_ns()
        is_plain = not (values.mutable_columns(state.mapper) or filters.has_options(context))
        kind = origin, seen, loaded_at, is_plain, row_locks.may_be_locking(context.session)
        context.attributes[__name__, state.class_] = kind
        if origin.bind:
            reloads.forget(state.session)
        return kind


def _note_refresh(state: Any, context: Any, names: Any) -> None:
    is_whole = hasattr(context, "session") and (names is None or state.expired)
    if is_whole:
        state.holdfast_origin, seen, *_ = _kind_of_load(state, context)
        early_checks.note_query(state, seen)
    outdated.clear(state, None if is_whole else names)
    values.keep_copies(state, names)
    filters.note(state, context, names)
    if hasattr(context, "session"):  # otherwise an update() has computed the values
        _note_query(state, context.session, None if is_whole else names)


def _note_query(state: Any, session: Any, names: Any) -> None:
    if names is None or outdated.version_name(state.mapper) in names:
        own_sql.note_version(state)
    if row_locks.may_be_locking(session):
        row_locks.note(state, session, names)


def _note_expiry(state: Any, names: Any) -> None:
    if state.manager.is_mapped:  # the event also fires for a class that is only instrumented
        outdated.clear(state, names)
        values.keep_copies(state, names)
        filters.forget(state, names)
        if names is None:
            early_checks.note_expiry(state)


def _note_insert(_mapper: object, connection: Any, state: Any) -> None:
    state.holdfast_origin = origins.of_connection(connection)
    early_checks.watch(state.mapper)
    own_sql.note_version(state)
    values.note_inserted(state)
    renewing.note_written(state)


def _before_update(mapper: Any, _connection: object, state: Any) -> None:
    renewing.check_write(state, deletes=False)
    own_sql.note_flush(state.session, mapper)


def _note_end_of_flush(session: Any, _: object) -> None:
    own_sql.note_flush(session, None)
    renewing.note_end_of_flush(session)


def _note_update(_mapper: object, _connection: object, state: Any) -> None:
    own_sql.note_flush(state.session, None)
    if values.mutable_columns(state.mapper) or values.copies(state):
        values.keep_copies(state, values.assigned(state))
    renewing.note_written(state)


def _note_added(session: Any, state: Any) -> None:
    state.holdfast_origin = origins.of(state) or origins.OF_SESSION
    early_checks.watch(state.mapper)
    reloads.forget(session)
    renewing.note_added(session, state)
