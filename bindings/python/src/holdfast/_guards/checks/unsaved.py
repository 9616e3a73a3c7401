# SPDX-License-Identifier: MIT
"""Keeps a repeated lock from discarding the changes that an object of Django has got under the first.

Django keeps no loaded values, so they are noted here, but only in a thread that has a transaction lock or a join.
"""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from typing import Any
from weakref import WeakKeyDictionary

from ..._errors import TransactionError
from ..._native import steady_ns

_watches: dict[int, int] = {}  # the thread of each watched transaction
_noted: WeakKeyDictionary[object, dict[str, tuple[int, object]]] = WeakKeyDictionary()  # each field's time and value


def watch(key: int) -> Callable[[], Any]:
    """Note what this thread loads and saves, until the returned function is called."""
    _listen()
    _watches[key] = threading.get_ident()
    return functools.partial(_watches.pop, key, None)


@contextmanager
def refreshing(instance: Any, locked_at: int) -> Iterator[None]:
    """Surround a refresh. The changes may be wanted, or be left from a failed attempt, so the program must choose."""
    instance = getattr(getattr(instance, "save", None), "__self__", instance)  # request.user is only a lazy proxy
    changes = _changes(instance, locked_at)
    yield
    if lost := [name for name, value in changes.items() if value != vars(instance).get(name)]:
        vars(instance).update(changes)
        raise TransactionError(
            f"{instance.__class__.__name__}.{lost[0]} has an unsaved change that was made under this lock, and "
            "refresh= would discard it; call save() before you lock again, or refresh_from_db() to drop the change"
        )


@functools.cache
def _listen() -> None:
    """No signal follows refresh_from_db(), which also loads deferred fields."""
    from django.db.models import Model, signals

    refresh_from_db = Model.refresh_from_db

    @functools.wraps(refresh_from_db)
    def refresh(instance: Any, using: object = None, fields: Any = None, *args: object, **kwargs: object) -> None:
        refresh_from_db(instance, using, fields, *args, **kwargs)
        _note(instance, fields)

    Model.refresh_from_db = refresh
    signals.post_init.connect(_note)
    signals.post_save.connect(_note)


def _note(instance: Any, update_fields: Iterable[str] | None = None, **_: object) -> None:
    if threading.get_ident() not in _watches.copy().values():
        return
    noted, values, now = _noted.setdefault(instance._state, {}), vars(instance), steady_ns()
    for field in instance._meta.concrete_fields:
        name = field.attname
        if name in values and (update_fields is None or name in update_fields or field.name in update_fields):
            noted[name] = now, _copy(values[name])


def _copy(value: Any) -> object:
    """JSON changes in place. A file refers to its object, which its note would keep alive."""
    if isinstance(value, dict):
        return {key: _copy(each) for key, each in value.items()}
    if isinstance(value, list):
        return [_copy(each) for each in value]
    return value.name if hasattr(type(value), "chunks") else value


def _changes(instance: Any, since: int) -> dict[str, object]:
    if not hasattr(instance, "_state"):
        return {}
    values = vars(instance)
    return {
        name: values[name]
        for name, (at, old) in _noted.get(instance._state, {}).items()
        if at > since and values.get(name, old) is not old and values[name] != old
    }
