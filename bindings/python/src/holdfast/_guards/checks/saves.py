# SPDX-License-Identifier: MIT
"""Keeps a save of Django from undoing a rival's change, and a refresh from discarding one's own.

Django keeps no loaded values, so they are noted here. That must begin before the first lock.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import contextmanager, suppress
from decimal import Decimal
from functools import partial, wraps
from typing import Any, NamedTuple, NoReturn

from ..._errors import OutdatedObject, TransactionError
from ..._native import steady_ns
from ..support.on_import import on_import
from ..support.values import CONSTANTS, are_equal, copy_of, is_time_of_visit

_ROWS_IN_QUERY = 500

_guards: dict[int, list[int]] = {}  # by the id of a connection: when its guards began


class _Loaded(NamedTuple):
    """What an object knows of its row, by the name of the field."""

    values: dict[str, Any]  # a value that can be changed in place is kept as a function which returns it
    times: dict[str, int]

    def __reduce__(self) -> tuple[object, ...]:
        """Another process may have another clock, or no Holdfast."""
        return tuple, ((self.values, {}),)


def watch(connection: object) -> Callable[[], None]:
    """Check the connection's saves, until the returned function is called."""
    key, begun = id(connection), steady_ns()
    _guards.setdefault(key, []).append(begun)

    def stop() -> None:
        _guards[key].remove(begun)
        if not _guards[key]:
            del _guards[key]

    return stop


def listen() -> None:
    def has_models(_name: str = "") -> bool:
        return hasattr(sys.modules.get("django.db.models.base"), "Model")

    _listen() if has_models() else on_import(has_models, _listen)


def _listen() -> None:
    """No signal follows a load or a refresh, and bulk_update() sends none."""
    from django.db.models import signals
    from django.db.models.base import Model
    from django.db.models.query import QuerySet

    Model.from_db = classmethod(_noting_load(Model.from_db.__func__))
    Model.refresh_from_db = _noting_refresh(Model.refresh_from_db)
    QuerySet.bulk_update = _checking_update(QuerySet.bulk_update)
    signals.pre_save.connect(_check_save)
    signals.post_save.connect(_note)


# What an object has loaded


def _noting_load(from_db: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(from_db)
    def load(model: Any, db: object, field_names: Any, values: Any, *args: object, **kwargs: object) -> Any:
        instance = from_db(model, db, field_names, values, *args, **kwargs)
        kept = {name: each if type(each) in CONSTANTS else _keep(each) for name, each in zip(field_names, values)}
        instance._state.holdfast_loaded = _Loaded(kept, dict.fromkeys(kept, steady_ns()))
        return instance

    return load


def _noting_refresh(refresh_from_db: Callable[..., None]) -> Callable[..., None]:
    @wraps(refresh_from_db)
    def refresh(instance: Any, using: object = None, fields: Any = None, *args: object, **kwargs: object) -> None:
        refresh_from_db(instance, using, fields, *args, **kwargs)
        _note(instance, fields)

    return refresh


def _note(instance: Any, update_fields: Collection[str] | None = None, **_: object) -> None:
    values, times = _loaded(instance)
    new = {field.attname: _keep(vars(instance)[field.attname]) for field in _fields(instance, update_fields)}
    instance._state.holdfast_loaded = _Loaded({**values, **new}, {**times, **dict.fromkeys(new, steady_ns())})


def _keep(value: Any) -> object:
    """A file refers to its object. An expression such as F() has no value, which is kept as Ellipsis."""
    if type(value) in CONSTANTS:
        return value
    if hasattr(type(value), "chunks"):
        return value.name or ""
    return ... if hasattr(value, "resolve_expression") else copy_of(value) or ...


def _loaded(instance: Any) -> tuple[dict[str, Any], dict[str, int]]:
    return getattr(instance._state, "holdfast_loaded", ({}, {}))


def _old_value(instance: Any, name: str) -> Any:
    kept = _loaded(instance)[0].get(name, ...)
    return kept() if isinstance(kept, partial) else kept


def _fields(instance: Any, names: Collection[str] | None) -> list[Any]:
    """Return the named fields that are loaded."""
    fields = [field for field in instance._meta.concrete_fields if field.attname in vars(instance)]
    return [field for field in fields if names is None or field.name in names or field.attname in names]


# Saves


def _check_save(instance: Any, using: str, update_fields: Collection[str] | None, **_: object) -> None:
    if _guards:
        _check([instance], using, update_fields)


def _checking_update(bulk_update: Callable[..., object]) -> Callable[..., object]:
    @wraps(bulk_update)
    def update(queryset: Any, objs: Iterable[Any], fields: Any, *args: object, **kwargs: object) -> object:
        objs = tuple(objs)
        for start in range(0, len(objs) if _guards else 0, _ROWS_IN_QUERY):
            _check(objs[start : start + _ROWS_IN_QUERY], queryset.select_for_update().db, fields)
        count = bulk_update(queryset, objs, fields, *args, **kwargs)
        for instance in objs:
            _note(instance, fields)
        return count

    return update


def _check(instances: Collection[Any], using: str, names: Collection[str] | None) -> None:
    """This locks the rows, as their write will."""
    from django.db import connections

    guards = _guards.get(id(connections[using]))
    due = [(each, old) for each in instances if guards and (old := _fields_at_risk(each, using, names, guards[-1]))]
    if not due or connections[using].get_autocommit():  # a callback of on_commit() is past the lock
        return
    no_key = connections[using].features.has_select_for_no_key_update
    rows = type(due[0][0])._base_manager.using(using).select_for_update(no_key=no_key).order_by()
    columns = {field.attname for _, fields in due for field in fields}
    found = {row["pk"]: row for row in rows.filter(pk__in=[each.pk for each, _ in due]).values("pk", *columns)}
    for instance, fields in due:
        own = rows.filter(pk=instance.pk)
        if not (row := found.get(instance.pk) or next(iter(own.values("pk", *columns)), None)):
            _refuse(f"the row of this {type(instance).__name__} has been deleted")
        for field in fields:
            if _would_undo(instance, field, row[field.attname], own):
                _refuse(f"{type(instance).__name__}.{field.name} has changed in the database")


def _fields_at_risk(instance: Any, using: str, names: Collection[str] | None, since: int) -> list[Any]:
    """Return those that the save writes, although they were loaded before the guard. A copy of a row has none."""
    from django.db import router

    (values, times), own = _loaded(instance), vars(instance)
    keys = [field.attname for field in instance._meta.concrete_fields if field.primary_key]
    if instance._state.adding or any(_old_value(instance, name) != own.get(name) for name in keys):
        return []
    if using not in (instance._state.db, router.db_for_write(type(instance), instance=instance)):
        return []
    return [
        field
        for field in _fields(instance, names)
        if times.get(field.attname, 0) < since
        and values.get(field.attname, ...) is not ...
        and not hasattr(own[field.attname], "resolve_expression")
        and not (getattr(field, "generated", False) or getattr(field, "auto_now", False))
    ]


def _would_undo(instance: Any, field: Any, stored: Any, row: Any) -> bool:
    """A value that the program has saved itself may differ from its stored form."""
    old, own = _old_value(instance, field.attname), vars(instance)[field.attname]
    if are_equal(old, stored) or (is_time_of_visit(old, own, stored) and own != old):
        return False
    with suppress(Exception):  # a field of the application's may lack these conversions
        if isinstance(stored, Decimal):
            return bool(2 * abs(field.to_python(old) - stored) > Decimal(10) ** -field.decimal_places)
        if are_equal(field.to_python(old), stored):
            return False
        row = row.filter(**{field.attname: old})
        return (
            not (isinstance(old, (dict, list, tuple, float)) or not isinstance(old, type(stored))) or not row.exists()
        )
    return True


def _refuse(change: str) -> NoReturn:
    raise OutdatedObject(
        f"{change} since the object was loaded, and this save would undo that; pass the object as refresh=[...], or "
        "load it after the lock. If the cause is your own update(), call refresh_from_db() after it"
    )


# Refreshes


@contextmanager
def refreshing(instance: Any, locked_at: int) -> Iterator[None]:
    """Surround a refresh. The changes may be wanted, or be left from a failed attempt, so the program must choose."""
    instance = getattr(getattr(instance, "save", None), "__self__", instance)  # request.user is only a lazy proxy
    changes = _changes(instance, locked_at) if hasattr(instance, "_state") else {}
    yield
    if lost := [name for name, value in changes.items() if value != vars(instance).get(name)]:
        vars(instance).update(changes)
        raise TransactionError(
            f"{instance.__class__.__name__}.{lost[0]} has an unsaved change that was made under this lock, and "
            "refresh= would discard it; call save() before you lock again, or refresh_from_db() to drop the change"
        )


def _changes(instance: Any, since: int) -> dict[str, object]:
    own = vars(instance)
    old = {name: _old_value(instance, name) for name, at in _loaded(instance)[1].items() if at > since and name in own}
    return {name: own[name] for name, value in old.items() if value is not ... and not are_equal(own[name], value)}
