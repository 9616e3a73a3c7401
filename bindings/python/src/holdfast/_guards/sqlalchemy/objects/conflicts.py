# SPDX-License-Identifier: MIT
"""Compares objects with their rows, and tells a conflict from a difference that a reload may mend."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from datetime import datetime
from functools import lru_cache
from typing import Any

from sqlalchemy import cast, literal, select, types
from sqlalchemy.orm.interfaces import MANYTOONE

from ...support.values import are_equal
from . import filters, origins, outdated, row_locks, values
from .origins import connection_of
from .outdated import refuse, version_name

UNSAVED = (
    "has an unsaved change, and has changed in the database too; make that change after the lock, or assign an "
    "expression of SQL such as func.now()"
)
_OTHER_BIND = "was loaded through another bind, and differs from its row in the session's own; load it after the lock"

Differences = dict[Any, dict[str, object] | None]  # by state: the row's values that are new, or None if it is gone


def batches(pairs: Iterable[tuple[Any, Any]]) -> Iterator[tuple[Any, list[Any]]]:
    """Yield the states that can share a query. Each comes with its kind, which must be the same for all of them."""
    groups = defaultdict(list)
    for kind, state in pairs:
        groups[kind, state.mapper, state.identity_token, origins.of(state)].append(state)
    for (kind, *_), states in groups.items():
        size = 10_000 if len(states[0].identity) == 1 else 1000  # below each server's limits
        yield from ((kind, states[start : start + size]) for start in range(0, len(states), size))


@lru_cache(maxsize=1024)
def column_names(mapper: Any) -> list[str]:
    key = [each.key for each in filters.key_of(mapper)]
    return [each.key for each in mapper.column_attrs if each.key not in key and not filters.is_expression(each)]


def find(session: Any, states: Sequence[Any]) -> Differences:
    """The application's hooks do not see these queries, so a row that they hide does not seem to be gone."""
    found = _compare(session, states, is_locked=False)
    locked = dict.fromkeys(state for state, new in found.items() if row_locks.has_row_lock(session, state, new))
    return {state: new for state, new in found.items() if state not in locked} | _compare(
        session, locked, is_locked=True
    )


def _compare(session: Any, states: Iterable[Any], is_locked: bool) -> Differences:
    found: Differences = {}
    for _, group in batches((None, state) for state in states):
        mapper, loaded = group[0].mapper, {name for state in group for name in (*state.dict, *values.copies(state))}
        key, names = filters.key_of(mapper), [name for name in column_names(mapper) if name in loaded]
        query = select(*key, *(getattr(mapper.class_, name) for name in names)).select_from(mapper)
        query = query.with_for_update(read=True) if is_locked else query
        rows = {row[: len(key)]: row[len(key) :] for row in _rows_of(session, group, query, key)}
        for state in group:
            if (row := rows.get(state.identity)) is None:
                row = _row_by_key(session, state, query, key)
            if row is None or (new := _new_values(state, names, row)):
                found[state] = None if row is None else new
    return found


def _rows_of(session: Any, states: list[Any], query: Any, key: list[Any]) -> Any:
    connection, options = connection_of(session, states[0]), origins.options_for(session, states[0])
    query = query.where(filters.is_among(key, states))
    return (connection.execute(query, execution_options=options) if options else connection.execute(query)).all()


def _row_by_key(session: Any, state: Any, query: Any, key: list[Any]) -> Any:
    """A key that the program has assigned may differ from its stored form, as a string does from a UUID."""
    return next((row[len(key) :] for row in _rows_of(session, [state], query, key)), None)


def _new_values(state: Any, names: list[str], row: tuple[object, ...]) -> dict[str, object]:
    if not (state.modified or values.copies(state)) and are_equal(tuple(map(state.dict.get, names)), row):
        return {}
    loaded = ((name, values.loaded_value(state, name), new) for name, new in zip(names, row))
    return {name: new for name, old, new in loaded if old is not values.UNKNOWN and not are_equal(old, new)}


def unsaved_columns(state: Any) -> set[str]:
    """Include those that were edited in place, and the foreign keys that the flush will set."""
    mapper, names = state.mapper, set(values.assigned(state))
    for each in mapper.relationships:
        if each.key in names and each.direction is MANYTOONE:
            names.update(mapper.get_property_by_column(column).key for column in each.local_columns)
    return names | {name for name, copy in values.copies(state).items() if not are_equal(copy(), state.dict.get(name))}


def has_unsaved_columns(state: Any) -> bool:
    return not unsaved_columns(state).isdisjoint(state.mapper.column_attrs.keys())


def judge(session: Any, state: Any, new: dict[str, object] | None, is_named: bool) -> str | None:
    """Raise if the work is known to conflict with the row. Otherwise return why a later write would."""
    if not is_named and origins.has_other_bind(session, state):
        refuse(state, _OTHER_BIND)
    is_deleted = state.object in session.deleted
    if new is None:
        if is_named or is_deleted or state.modified:
            refuse(state, outdated.DELETED)
        return outdated.DELETED
    version = version_name(state.mapper)
    has_new_version = version in new and not is_named and not _is_same(session, state, version, new[version])
    if has_new_version and (is_deleted or has_unsaved_columns(state)):
        refuse(state, outdated.NEW_VERSION)
    for name in sorted(unsaved_columns(state).intersection(new)):
        if not _is_blind(state, name) and not _is_same(session, state, name, new[name]):
            refuse(state, UNSAVED, name)
    return outdated.NEW_VERSION if has_new_version else outdated.problem_of(state)


def _is_blind(state: Any, name: str) -> bool:
    """Return whether the change cannot build on the loaded value. Each update overwrites a time with `onupdate`."""
    own = state.dict.get(name)
    return hasattr(own, "compile") or (
        isinstance(own, datetime) and state.mapper.attrs[name].columns[0].onupdate is not None
    )


def _is_same(session: Any, state: Any, name: str, new: object) -> bool:
    """A value that the program has written itself may differ from its stored form, so the server converts it."""
    kind, old = state.mapper.attrs[name].columns[0].type, values.loaded_value(state, name)
    connection, value = connection_of(session, state), literal(old, kind)
    if old is None and not _replaces_none(kind, connection.dialect):
        return False
    stored = connection.scalar(select(cast(value, kind) if _can_cast(connection, kind) else value))
    if isinstance(_basic(kind), types.CHAR) and isinstance(stored, str) and isinstance(new, str):
        return stored.rstrip(" ") == new.rstrip(" ")
    return are_equal(stored, new)


def _replaces_none(kind: Any, dialect: object) -> bool:
    with suppress(Exception):  # only a TypeDecorator has this method, which may not expect None
        return kind.process_bind_param(None, dialect) is not None
    return False


def _can_cast(connection: Any, kind: Any) -> bool:
    """Return whether the server's CAST converts a value as a column of this type does."""
    basic, dialect = _basic(kind), connection.dialect.name
    if dialect == "postgresql":
        return not isinstance(basic, types.NullType)
    if isinstance(basic, (types.Integer, types.String)):
        return not isinstance(basic, types.Enum)
    has_scale = isinstance(basic, types.Numeric) and basic.scale is not None
    return dialect != "sqlite" and (
        has_scale or isinstance(basic, (types.Float, types.DateTime, types.Date, types.Time))
    )


def _basic(kind: Any) -> Any:
    return _basic(kind.impl) if isinstance(kind, types.TypeDecorator) else kind
