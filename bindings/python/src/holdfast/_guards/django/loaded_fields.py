# SPDX-License-Identifier: MIT
"""What an object of Django has loaded from its row, and when. Django keeps no such record.

The note is an attribute of the object's state. A load keeps only references, and the note gets its form when needed.
"""

import sys
from collections.abc import Collection, Sequence
from decimal import Decimal
from functools import partial
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from ..._errors import Error
from ..._native import steady_ns
from ..support.values import CONSTANTS, copy_of

NOTE = "holdfast_loaded"
UNSEEN = object()  # in place of a value whose load Holdfast has missed

_AMOUNTS = (int, float, Decimal)

_uncommitted: WeakKeyDictionary[Any, _Transaction] = WeakKeyDictionary()  # by connection


class Note(NamedTuple):
    """Each part is by the name of the field. A field without a time counts as older than any lock."""

    values: dict[str, Any]  # a value that can be changed in place is kept as a function which returns it
    times: dict[str, int]
    undone: dict[str, Any]  # the amounts whose save a conflict has rolled back. The object still has them


def keep(value: Any) -> object:
    """A file refers to its object. An expression such as F() has no value, which is kept as Ellipsis."""
    if type(value) in CONSTANTS:
        return value
    if hasattr(type(value), "chunks"):
        return getattr(value, "name", None) or ""
    return ... if hasattr(value, "resolve_expression") else copy_of(value) or ...


def value_of(kept: Any) -> Any:
    return kept() if isinstance(kept, partial) else kept


def fields_of(instance: Any, names: Collection[str] | None) -> list[Any]:
    """Return the named fields that are loaded."""
    own = vars(instance)
    fields = [field for field in instance._meta.concrete_fields if field.attname in own]
    return fields if names is None else [field for field in fields if field.name in names or field.attname in names]


def _note_in(state: Any) -> Note | None:
    kept: Any = getattr(state, NOTE, None)
    if kept is None or isinstance(kept, Note):
        return kept
    names, values, time = kept
    note = state.holdfast_loaded = Note(dict(zip(names, values)), dict.fromkeys(names, time), {})
    return note


def has_note(instance: Any) -> bool:
    return hasattr(instance._state, NOTE)


def note_of(instance: Any) -> Note:
    return _note_in(instance._state) or Note({field.attname: UNSEEN for field in fields_of(instance, None)}, {}, {})


def old_value(instance: Any, name: str) -> Any:
    return value_of(note_of(instance).values.get(name, ...))


def kept_row(values: Sequence[object]) -> tuple[object, ...]:
    return tuple(values if CONSTANTS.issuperset(map(type, values)) else map(keep, values))


def note_present(instance: Any, time: int) -> None:
    own = vars(instance)
    names = [field.attname for field in instance._meta.concrete_fields if field.attname in own]
    instance._state.holdfast_loaded = names, kept_row([own[name] for name in names]), time


def note_fields(instance: Any, names: Collection[str] | None) -> None:
    """These fields, or all, agree with the row now."""
    if names is None:
        return note_present(instance, steady_ns())
    values, times, undone = note_of(instance)
    new = {field.attname: keep(vars(instance)[field.attname]) for field in fields_of(instance, names)}
    undone = {name: amount for name, amount in undone.items() if name not in new}
    instance._state.holdfast_loaded = Note(values | new, times | dict.fromkeys(new, steady_ns()), undone)


# Saves that a rollback takes back


class _Transaction:
    """Each savepoint begins a new step."""

    def __init__(self) -> None:
        self.steps: dict[str, int] = {}  # by savepoint
        self.before: WeakKeyDictionary[Any, dict[int, dict[str, Any]]] = WeakKeyDictionary()  # by state and step

    def take_back(self, first_step: int) -> None:
        """After a conflict, Holdfast asks for the same work again, or repeats it itself."""
        from django.db import OperationalError

        is_conflict = isinstance(sys.exception(), (Error, OperationalError))
        for state, steps in list(self.before.items()):
            while steps and next(reversed(steps)) >= first_step and (note := _note_in(state)):
                (values, times, _), old = note, steps.popitem()[1]
                undone = {name: values[name] for name in old if is_conflict and type(values.get(name)) in _AMOUNTS}
                state.holdfast_loaded = Note(values | old, {name: times[name] for name in times.keys() - old}, undone)


def is_in_transaction(connection: Any) -> bool:
    return bool(connection.in_atomic_block or (connection.connection and not connection.autocommit))


def note_save(instance: Any, connection: Any, names: Collection[str] | None) -> None:
    if is_in_transaction(connection):
        values = note_of(instance).values if has_note(instance) else {}
        transaction = _uncommitted.get(connection) or _uncommitted.setdefault(connection, _Transaction())
        before = transaction.before.setdefault(instance._state, {}).setdefault(len(transaction.steps), {})
        for field in fields_of(instance, names):
            before.setdefault(field.attname, values.get(field.attname, ...))
    note_fields(instance, names)


def note_savepoint(connection: Any, sid: str) -> None:
    if transaction := _uncommitted.get(connection):
        transaction.steps.setdefault(sid, len(transaction.steps) + 1)


def note_return(connection: Any, sid: str) -> None:
    if transaction := _uncommitted.get(connection):
        transaction.take_back(transaction.steps.get(sid, 0))  # an unknown one is older than the first save


def note_end(connection: Any, commits: bool) -> None:
    if (transaction := _uncommitted.pop(connection, None)) and not commits:
        transaction.take_back(0)
