# SPDX-License-Identifier: MIT
"""The listeners for SQLAlchemy's ORM. Each loaded row pays for one of them, so the parts of this folder share it."""

from typing import Any

from sqlalchemy import event
from sqlalchemy.orm import Mapper, QueryableAttribute, Session

from . import early_checks, filters, origins, outdated, reloads, renewing, replaced, row_locks, values


def listen() -> None:
    of_objects = {
        "load": _note_load,
        "refresh": _note_refresh,
        "refresh_flush": lambda state, _, names: values.keep_copies(state, names),
        "expire": _note_expiry,
        "before_update": lambda _, __, state: renewing.check_write(state, deletes=False),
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
    for name in "after_flush_postexec", "after_soft_rollback":
        event.listen(Session, name, lambda session, _: renewing.note_end_of_flush(session))


def _note_load(state: Any, context: Any) -> None:
    state.holdfast_origin, seen, is_plain = _kind_of_load(state, context)
    if seen is not None:
        state.holdfast_seen = seen
    if not is_plain:
        values.keep_copies(state)
        filters.note(state, context, None, is_new=True)
        row_locks.note(state, context, is_whole=True)


def _kind_of_load(state: Any, context: Any) -> Any:
    """Return what the query's objects of this class share: their origin, what is seen, and whether that is all."""
    try:
        return context.attributes[__name__, state.class_]
    except AttributeError:  # merge() may take its values from a cache
        reloads.forget(state.session)
        early_checks.watch(state.mapper)
        return origins.OF_SESSION, None, False
    except KeyError:
        origin, seen = origins.of_query(context), early_checks.seen_by(context.query, state.mapper)
        is_plain = not (
            values.mutable_columns(state.mapper) or filters.has_options(context) or row_locks.is_locking(context)
        )
        kind = context.attributes[__name__, state.class_] = origin, seen, is_plain
        if origin.bind:
            reloads.forget(state.session)
        return kind


def _note_refresh(state: Any, context: Any, names: Any) -> None:
    is_whole = hasattr(context, "session") and (names is None or state.expired)
    if is_whole:
        state.holdfast_origin, seen, _ = _kind_of_load(state, context)
        early_checks.note_query(state, seen)
    outdated.clear(state, None if is_whole else names)
    values.keep_copies(state, names)
    filters.note(state, context, names)
    row_locks.note(state, context, is_whole)


def _note_expiry(state: Any, names: Any) -> None:
    if state.manager.is_mapped:  # the event also fires for a class that is only instrumented
        outdated.clear(state, names)
        values.keep_copies(state, names)
        filters.forget(state, names)


def _note_insert(_mapper: object, connection: Any, state: Any) -> None:
    state.holdfast_origin = origins.of_connection(connection)
    early_checks.watch(state.mapper)
    values.note_inserted(state)
    renewing.note_written(state)


def _note_update(_mapper: object, _connection: object, state: Any) -> None:
    if values.mutable_columns(state.mapper) or values.copies(state):
        values.keep_copies(state, values.assigned(state))
    renewing.note_written(state)


def _note_added(session: Any, state: Any) -> None:
    state.holdfast_origin = origins.of(state) or origins.OF_SESSION
    early_checks.watch(state.mapper)
    reloads.forget(session)
    renewing.note_added(session, state)
