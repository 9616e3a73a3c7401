# SPDX-License-Identifier: MIT
"""Takes a save out of its object's note after a rollback. The object itself keeps the values of that save."""

from collections.abc import Collection
from contextlib import suppress
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from .amounts import AMOUNTS, watch
from .loaded_fields import Note, formed, note_in, raw_note_in

_SAVES_MAX = 16  # of an object, whose notes are kept apart

_uncommitted: WeakKeyDictionary[Any, _Transaction] = WeakKeyDictionary()  # by connection


class Undone:
    """An amount whose save was rolled back. A next value can build on it only if the program reads it again."""

    def __init__(self, amount: Any, may_be_read: bool) -> None:
        self.first_change: Any = None  # that of the first save, if several were rolled back
        self.amount, self.may_be_read = amount, may_be_read


class _Save(NamedTuple):
    step: int
    model: Any
    names: frozenset[str] | None
    is_guarded: bool
    number: int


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
    for name in old:
        if type(amount := values[name]) in AMOUNTS and old[name] is not ... and amount != old[name]:
            if name not in undone:
                undone[name] = Undone(amount, may_be_read=not (save.is_guarded and watch(save.model, name)))
            with suppress(TypeError):  # the old value is no such number
                undone[name].first_change = amount - old[name]
    return Note(values | old, {name: times[name] for name in times.keys() - old}, undone)


def is_in_transaction(connection: Any) -> bool:
    return bool(connection.in_atomic_block or (connection.connection and not connection.autocommit))


def note_save(instance: Any, connection: Any, names: Collection[str] | None, is_guarded: bool) -> None:
    """Call this while the object still has its note from before the save."""
    if is_in_transaction(connection):
        transaction = _uncommitted.get(connection) or _uncommitted.setdefault(connection, _Transaction())
        saves, listed = transaction.notes.setdefault(instance._state, {}), None if names is None else frozenset(names)
        save = _Save(len(transaction.steps), type(instance), listed, is_guarded, min(len(saves), _SAVES_MAX))
        saves.setdefault(save, raw_note_in(instance._state))


def note_savepoint(connection: Any, sid: str) -> None:
    if transaction := _uncommitted.get(connection):
        transaction.steps.setdefault(sid, len(transaction.steps) + 1)


def note_return(connection: Any, sid: str) -> None:
    if transaction := _uncommitted.get(connection):
        transaction.take_back(transaction.steps.get(sid, 0))  # an unknown one is older than the first save


def note_end(connection: Any, commits: bool) -> None:
    if (transaction := _uncommitted.pop(connection, None)) and not commits:
        transaction.take_back(0)
