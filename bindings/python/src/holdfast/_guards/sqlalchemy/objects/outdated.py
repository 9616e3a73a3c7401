# SPDX-License-Identifier: MIT
"""An object whose row has a new version, or is gone, fails only the work that uses it."""

from collections.abc import Collection
from typing import Any, NoReturn

from sqlalchemy.orm import attributes
from sqlalchemy.orm.exc import StaleDataError

from .... import _errors

DELETED = "has lost its row, which was deleted after the object was loaded; to check for that, call session.get()"
NEW_VERSION = "has a new version; if the work checks that object only after the lock, pass it as refresh=[...]"


class OutdatedObject(_errors.OutdatedObject, StaleDataError):  # type: ignore[misc]
    """Programs already catch SQLAlchemy's own exception for a new version and for a deleted row."""

    __module__ = "holdfast"  # for tracebacks

    def __reduce__(self) -> tuple[object, ...]:
        return _unpickle, self.args, vars(self)


def _unpickle(*arguments: object) -> OutdatedObject:
    return OutdatedObject(*arguments)


def refuse(state: Any, problem: str, name: str = "") -> NoReturn:
    subject = ".".join(filter(None, (state.class_.__name__, name)))
    raise OutdatedObject(
        f"{subject} (key {', '.join(map(repr, state.identity))}) {problem}. Roll back, and repeat the work from its "
        "first read. If the cause is your own SQL, call session.refresh() or session.expunge() after that SQL. If "
        "the work does not depend on this object, pass lock_only=True"
    )


def version_name(mapper: Any) -> str | None:
    return None if mapper.version_id_col is None else mapper.get_property_by_column(mapper.version_id_col).key


def problem_of(state: Any) -> str | None:
    """Return why the object must not be written."""
    return getattr(state, "holdfast_problem", None)


def mark(state: Any, problem: str | None) -> None:
    if problem != problem_of(state):
        state.holdfast_problem = problem


def clear(state: Any, names: Collection[str] | None) -> None:
    """The program has loaded or expired these attributes itself."""
    if problem_of(state) and (names is None or version_name(state.mapper) in names):
        mark(state, None)


def mark_deleted(session: Any, objects: dict[Any, object]) -> None:
    """Only the key stays readable, so that the program can lock and look for it. Session.get() then returns None."""
    for instance in objects.values():
        session.expire(instance)
    for state in objects:
        mapper = state.mapper
        key = dict(zip((mapper.get_property_by_column(each).key for each in mapper.primary_key), state.identity))
        others = set(mapper.column_attrs.keys()).difference(key)
        state.dict.update(key)
        state.expired_attributes -= others
        state.callables = {**dict(state.callables), **dict.fromkeys(others, _refuse_read)}
        mark(state, DELETED)


def _refuse_read(state: Any, passive: Any) -> object:
    if passive & attributes.SQL_OK:
        refuse(state, DELETED)
    return attributes.PASSIVE_NO_RESULT
