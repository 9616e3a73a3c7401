# SPDX-License-Identifier: MIT
"""The optional check that a guarded save does not overwrite a change which its object has not seen."""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from copy import deepcopy
from typing import Any

from ..._errors import OutdatedObject
from ..._native import steady_ns

is_enabled = False
_guards: dict[int, list[int]] = {}  # by the id of a connection or session: when its guards began


def check_saves(enabled: bool = True) -> None:
    """Make a guarded save raise OutdatedObject if it would overwrite a change that its object has not seen.

    The check is meant for tests, where it finds objects that are missing from `refresh`. It covers Django and
    SQLAlchemy, and costs a query for each save of an object that was loaded before the guard. Call it before any object
    is loaded. With `enabled=False`, the call turns the check off again.

    The check also refuses a save that is meant to overwrite. It does not see `update(balance=old + 1)`, `bulk_update()`
    or `Session.merge()`.
    """
    global is_enabled
    if enabled:
        _listen()
    is_enabled = enabled


def watch(source: object) -> Callable[[], None]:
    """Check the saves of a connection or session, until the returned function is called."""
    key, begun = id(source), steady_ns()
    _guards.setdefault(key, []).append(begun)

    def stop() -> None:
        _guards[key].remove(begun)
        if not _guards[key]:
            del _guards[key]

    return stop


def _compare(instance: object, names: Iterable[str], loaded: Iterable[object], row: Iterable[object] | None) -> None:
    for name, old, new in zip(names, loaded, row or ()):
        if old != new:
            raise OutdatedObject(
                f"{type(instance).__name__}.{name} has changed since the object was loaded, and this save would lose "
                "that change; pass the object as refresh=[...], or load it after the guard"
            )


@functools.cache
def _listen() -> None:
    from importlib.util import find_spec

    if find_spec("django"):
        _listen_to_django()
    if find_spec("sqlalchemy"):
        _listen_to_sqlalchemy()


# Django keeps no loaded values, so they are noted here.


def _listen_to_django() -> None:
    from django.db.models import Model, signals

    refresh_from_db = Model.refresh_from_db

    @functools.wraps(refresh_from_db)
    def refresh(instance: Any, using: object = None, fields: Any = None, *args: object, **kwargs: object) -> None:
        refresh_from_db(instance, using, fields, *args, **kwargs)
        _note_values(instance, fields)

    Model.refresh_from_db = refresh
    signals.post_init.connect(_note_values)
    signals.post_save.connect(_note_values)
    signals.pre_save.connect(_check_model)


def _fields(instance: Any, names: Iterable[str] | None) -> list[Any]:
    """Return the named fields that have a value. An expression such as F() has none, and overwrites nothing."""
    values = vars(instance)
    return [
        field
        for field in instance._meta.concrete_fields
        if (names is None or field.name in names or field.attname in names)
        and field.attname in values
        and not hasattr(values[field.attname], "resolve_expression")
        and not getattr(field, "generated", False)
    ]


def _note_values(instance: Any, update_fields: Iterable[str] | None = None, **_: object) -> None:
    if is_enabled:
        noted = {} if update_fields is None else dict(getattr(instance._state, "holdfast_values", {}))
        for field in _fields(instance, update_fields):
            value = vars(instance)[field.attname]
            noted[field.attname] = steady_ns(), deepcopy(value) if isinstance(value, (dict, list)) else value
        instance._state.holdfast_values = noted


def _check_model(instance: Any, using: str, update_fields: Iterable[str] | None, **_: object) -> None:
    from django.db import connections

    if not (guards := _guards.get(id(connections[using]))) or instance._state.adding:
        return
    noted = getattr(instance._state, "holdfast_values", {})
    old = [field for field in _fields(instance, update_fields) if noted.get(field.attname, guards[-1:])[0] < guards[-1]]
    if names := [field.attname for field in old]:
        row = type(instance)._base_manager.using(using).select_for_update().filter(pk=instance.pk).values_list(*names)
        _compare(instance, names, [field.to_python(noted[field.attname][1]) for field in old], row.first())


# The guard expires a session's objects, so only those that are added afterwards can have old values.


def _listen_to_sqlalchemy() -> None:
    from sqlalchemy import event
    from sqlalchemy.orm import Session

    event.listen(Session, "detached_to_persistent", _note_added)
    event.listen(Session, "before_flush", _check_flush)


def _note_added(session: Any, instance: Any) -> None:
    if id(session) in _guards:
        instance._sa_instance_state.info["holdfast_added"] = True


def _check_flush(session: Any, *_: object) -> None:
    from sqlalchemy import select

    for instance in session.dirty:
        state = instance._sa_instance_state
        if not state.info.pop("holdfast_added", False):
            continue
        histories = {column.key: state.attrs[column.key].history for column in state.mapper.column_attrs}
        names = [name for name, it in histories.items() if it.deleted and not hasattr(it.added[0], "compile")]
        if names:
            key = [column == value for column, value in zip(state.mapper.primary_key, state.identity)]
            query = select(*[getattr(state.class_, name) for name in names]).where(*key).with_for_update()
            _compare(instance, names, [histories[name].deleted[0] for name in names], session.execute(query).first())
