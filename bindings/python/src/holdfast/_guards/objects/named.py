# SPDX-License-Identifier: MIT
"""Loads the objects of refresh= again."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Any

from sqlalchemy import event, inspect, select
from sqlalchemy.exc import ArgumentError, InvalidRequestError
from sqlalchemy.orm.attributes import set_committed_value
from sqlalchemy.orm.interfaces import ORMOption
from sqlalchemy.sql import visitors

from .values import collections_in, has_key

NEVER_LOADS = ("raise", "raise_on_sql", "noload", None)


def try_flush(session: Any) -> bool:
    """Return False inside a hook of the session's flush, where no second flush works. Only the message tells that."""
    try:
        session.flush()
    except InvalidRequestError as error:
        if "already flushing" not in str(error):
            raise
        return False
    return True


def attach(session: Any, instance: object) -> None:
    if not getattr(inspect(instance, raiseerr=False), "has_identity", False):
        raise TypeError(f"refresh= takes mapped objects that have a row, which this {type(instance).__name__} is not")
    session.add(instance)


def discard_values(session: Any, objects: Sequence[object]) -> None:
    """All are expired before the first is loaded, because a query flushes the edits of the others."""
    for instance in objects:
        attach(session, instance)
        session.expire(instance)


def refresh_with_filters(session: Any, instance: object) -> None:
    """Session.refresh() drops the filter of selectinload(A.items.and_(...)). A query with the same options keeps it."""
    state = inspect(instance)
    options = _refresh_noting_options(session, instance)
    reloaded = collections_in(state) if options else {}
    if not reloaded:
        return
    session.expire(instance, list(reloaded))  # populate_existing would also overwrite the object's parents
    with suppress(ArgumentError):  # the options begin at another class, through which the object was loaded
        _run_unchanged(session, select(state.mapper).where(*has_key(state)).options(*options))
    for name in reloaded.keys() - state.dict.keys():
        set_committed_value(instance, name, reloaded[name])


def _refresh_noting_options(session: Any, instance: object) -> list[Any]:
    """Return the loader options that the object was loaded with, which the query of its refresh repeats."""
    options: list[Any] = []

    def note_option(element: object) -> object:
        if isinstance(element, ORMOption):
            options.append(element)
            return element
        return None

    def note_query(execution: Any) -> None:
        if execution.is_column_load and not options:
            visitors.replacement_traverse(execution.statement, {}, note_option)

    with _seeing_queries(session, note_query):
        session.refresh(instance)
    return options


def _run_unchanged(session: Any, query: Any) -> None:
    """The application's hooks would add their options again, and the object would collect them at each lock."""

    def undo_hooks(execution: Any) -> None:
        if not execution.is_relationship_load and not execution.is_column_load:
            execution.statement = query

    with session.no_autoflush, _seeing_queries(session, undo_hooks):
        session.execute(query).unique().all()


@contextmanager
def _seeing_queries(session: Any, listener: Callable[[Any], None]) -> Iterator[None]:
    event.listen(session, "do_orm_execute", listener)
    try:
        yield
    finally:
        event.remove(session, "do_orm_execute", listener)


def expire_unchanged(session: Any, instance: object) -> list[str]:
    """Expire only what has no unflushed change and can be loaded again, and return its names. This does not cascade."""
    state = inspect(instance)
    loadable = [each.key for each in state.mapper.attrs if getattr(each, "lazy", "select") not in NEVER_LOADS]
    if names := sorted(state.unmodified.intersection(loadable, state.dict)):
        session.expire(instance, names)
    return names


def has_changed_column(state: Any) -> bool:
    """An assignment of the loaded value counts too, because the row may have another value by now."""
    return bool(state.modified and not state.unmodified.issuperset(state.mapper.column_attrs.keys()))


def refresh_in_flush(session: Any, instance: object) -> bool:
    """A hook cannot flush, so a refresh would discard changes. Return whether the object could be loaded again."""
    if instance in session.new:
        return True
    attach(session, instance)
    if has_changed_column(inspect(instance)):
        return False
    for name in expire_unchanged(session, instance):
        getattr(instance, name)
    return True
