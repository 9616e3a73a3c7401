# SPDX-License-Identifier: MIT
"""Takes a save out of its object's note after a rollback. The object itself keeps the values of that save."""

from collections.abc import Collection
from decimal import Decimal
from inspect import getattr_static
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from .loaded_fields import Note, formed, note_in, raw_note_in

AMOUNTS = (int, float, Decimal)

_uncommitted: WeakKeyDictionary[Any, _Transaction] = WeakKeyDictionary()  # by connection


class Undone:
    """An amount whose save was rolled back. A next value can build on it only if the program reads it again."""

    def __init__(self, amount: Any, may_be_read: bool) -> None:
        self.amount, self.may_be_read = amount, may_be_read


class _Save(NamedTuple):
    step: int
    model: Any
    names: frozenset[str] | None
    is_guarded: bool


class _Transaction:
    """Each savepoint begins a new step."""

    def __init__(self) -> None:
        self.steps: dict[str, int] = {}  # by savepoint
        self.notes: WeakKeyDictionary[Any, dict[_Save, Any]] = WeakKeyDictionary()  # by state: those before its saves

    def take_back(self, first_step: int) -> None:
        for state, saves in list(self.notes.items()):
            undone: dict[str, Undone] = {}
            while saves and next(reversed(saves)).step >= first_step and (note := note_in(state)):
                save, before = saves.popitem()
                state.holdfast_loaded = _without(save, formed(*before), note, undone)


def _without(save: _Save, before: Note | None, note: Note, undone: dict[str, Undone]) -> Note:
    """`undone` has the amounts of the object's later saves, and gets those of this one."""
    (values, times, _), fields = note, save.model._meta.concrete_fields
    names = {each.attname for each in fields if save.names is None or {each.name, each.attname} & save.names}
    old = {name: before.values.get(name, ...) if before else ... for name in names & values.keys()}
    for name in old.keys() - undone.keys():
        if type(amount := values[name]) in AMOUNTS and old[name] is not ... and amount != old[name]:
            undone[name] = Undone(amount, may_be_read=not (save.is_guarded and _watch_reads(save.model, name)))
    return Note(values | old, {name: times[name] for name in times.keys() - old}, undone)


def is_in_transaction(connection: Any) -> bool:
    return bool(connection.in_atomic_block or (connection.connection and not connection.autocommit))


def note_save(instance: Any, connection: Any, names: Collection[str] | None, is_guarded: bool) -> None:
    """Call this while the object still has its note from before the save."""
    if is_in_transaction(connection):
        transaction = _uncommitted.get(connection) or _uncommitted.setdefault(connection, _Transaction())
        save = _Save(len(transaction.steps), type(instance), None if names is None else frozenset(names), is_guarded)
        transaction.notes.setdefault(instance._state, {}).setdefault(save, raw_note_in(instance._state))


def note_savepoint(connection: Any, sid: str) -> None:
    if transaction := _uncommitted.get(connection):
        transaction.steps.setdefault(sid, len(transaction.steps) + 1)


def note_return(connection: Any, sid: str) -> None:
    if transaction := _uncommitted.get(connection):
        transaction.take_back(transaction.steps.get(sid, 0))  # an unknown one is older than the first save


def note_end(connection: Any, commits: bool) -> None:
    if (transaction := _uncommitted.pop(connection, None)) and not commits:
        transaction.take_back(0)


# Reads of such an amount, which tell `balance -= 30` from `attempts = 2`


def _watch_reads(model: Any, name: str) -> bool:
    """Return False for a field with a descriptor of its own. Only a rollback under a lock makes a field pay."""
    from django.db.models import Field

    if type(descriptor := getattr_static(model, name, None)) is Field.descriptor_class:
        setattr(model, name, descriptor := _Watched(name, descriptor))
    return isinstance(descriptor, _Watched)


class _Watched:
    """Python asks a descriptor for a loaded value only if it also has __set__()."""

    def __init__(self, name: str, descriptor: Any) -> None:
        self._name, self._descriptor = name, descriptor

    def __get__(self, instance: Any, owner: object = None) -> object:
        value = self._descriptor.__get__(instance, owner)
        note = getattr(getattr(instance, "_state", None), "holdfast_loaded", None)
        if isinstance(note, Note) and (undone := note.undone.get(self._name)) and undone.amount == value:
            undone.may_be_read = True
        return value

    def __set__(self, instance: object, value: object) -> None:
        vars(instance)[self._name] = value

    def __delete__(self, instance: object) -> None:
        if self._name not in vars(instance):
            raise AttributeError(self._name)
        del vars(instance)[self._name]
