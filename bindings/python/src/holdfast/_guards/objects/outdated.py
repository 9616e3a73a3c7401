# SPDX-License-Identifier: MIT
"""Compares an object with its row."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any, NoReturn

from sqlalchemy import Column, cast, literal, select, types
from sqlalchemy.orm.exc import StaleDataError

from ..._errors import OutdatedObject
from .values import UNKNOWN, are_equal, has_key, loaded_value


class OutdatedVersion(OutdatedObject, StaleDataError):  # type: ignore[misc]
    """For an object with a version, whose program already catches SQLAlchemy's own exception."""


def refuse_outdated(connection: Any, state: Any, is_deleted: bool = False) -> None:
    """Raise unless the row still has the values that the object has loaded. This locks the row, as its write will."""
    loaded = _loaded_columns(state, is_deleted)
    if not loaded:
        return
    row = connection.execute(query_of_row(state, loaded).with_for_update(key_share=True)).first()
    if row is None:
        _refuse(state, f"the row of this {state.class_.__name__} has been deleted")
    for (attribute, old), new in zip(loaded.items(), row):
        if not _is_same(connection, attribute.columns[0].type, old, new):
            _refuse(state, f"{state.class_.__name__}.{attribute.key} has changed in the database")


def query_of_row(state: Any, attributes: Iterable[Any]) -> Any:
    columns = [each.columns[0] for each in attributes]
    return select(*columns).select_from(state.mapper.persist_selectable).where(*has_key(state))


def _refuse(state: Any, change: str) -> NoReturn:
    kind = OutdatedObject if state.mapper.version_id_col is None else OutdatedVersion
    raise kind(
        f"{change} since the object with the key {', '.join(map(repr, state.identity))} was loaded, so this write may "
        "rest on an old value; pass the object as refresh=[...], and check and change it after the lock. If the cause "
        "is your own SQL, a trigger, a foreign key or an edit in place, call session.refresh() after it"
    )


def _loaded_columns(state: Any, is_deleted: bool) -> dict[Any, object]:
    """Return the values by attribute. Before a delete, SQLAlchemy may already have cleared a foreign key in the row."""
    mapper, unmodified, loaded = state.mapper, state.unmodified, {}
    for attribute in mapper.column_attrs:
        column, is_changed = attribute.columns[0], attribute.key not in unmodified
        if not isinstance(column, Column) or column.table not in mapper.tables:
            continue
        if is_changed and is_deleted and column.foreign_keys:
            continue
        if _is_automatic_time(column) and not is_changed and column is not mapper.version_id_col:
            continue
        if (value := loaded_value(state, attribute.key)) is not UNKNOWN:
            loaded[attribute] = value
    return loaded


def _is_automatic_time(column: Any) -> bool:
    """A trigger or ON UPDATE often sets such a column at the program's own writes, without the model's knowledge."""
    has_default = any(each is not None for each in (column.server_default, column.server_onupdate, column.onupdate))
    return has_default and isinstance(_basic(column.type), types.DateTime)


def _is_same(connection: Any, kind: Any, old: object, new: object) -> bool:
    """A value that the program has written itself may differ from its stored form, so the server converts it."""
    if are_equal(old, new):
        return True
    if isinstance(_basic(kind), types.CHAR) and isinstance(old, str) and isinstance(new, str):
        return old.rstrip(" ") == new.rstrip(" ")
    if old is None:
        return False
    value = literal(old, kind)
    stored = connection.scalar(select(cast(value, kind) if _can_cast(connection.dialect.name, kind) else value))
    return are_equal(stored, new)


def _can_cast(dialect: str, kind: Any) -> bool:
    """Return whether the server's CAST converts a value as a column of this type does."""
    basic = _basic(kind)
    if dialect == "postgresql":
        return not isinstance(basic, types.NullType)
    if isinstance(basic, (types.Integer, types.String)):
        return not isinstance(basic, types.Enum)
    if dialect == "sqlite":
        return False
    has_scale = isinstance(basic, types.Numeric) and basic.scale is not None
    return has_scale or isinstance(basic, (types.Float, types.DateTime, types.Date, types.Time))


def _basic(kind: Any) -> Any:
    return _basic(kind.impl) if isinstance(kind, types.TypeDecorator) else kind
