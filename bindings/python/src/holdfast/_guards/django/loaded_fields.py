# SPDX-License-Identifier: MIT
"""What an object of Django has loaded from its row, and when. Django keeps no such record.

The note is in two attributes of the object's state. A load keeps only its row and a record that all rows of its query
share, and the note gets its form when needed.
"""

from collections.abc import Collection, Sequence
from functools import partial
from typing import Any, NamedTuple

from ..._native import steady_ns
from ..support.values import CONSTANTS, copy_of

ATTRIBUTES = "holdfast_loaded", "holdfast_load"
UNSEEN = object()  # in place of a value whose load Holdfast has missed


class Load:
    """`peers` has weak references to the query's objects, if a read of one may fetch a field for all."""

    __slots__ = ("__weakref__", "names", "peers", "time")

    def __init__(self, names: Sequence[str], time: int, peers: list[Any] | None = None) -> None:
        self.names, self.time, self.peers = names, time, peers


class Note(NamedTuple):
    """Each part is by the name of the field. A field without a time counts as older than any lock."""

    values: dict[str, Any]  # a value that can be changed in place is kept as a function which returns it
    times: dict[str, int]  # a pickle has the negative time of its unpickling, since its load may be of any age
    undone: dict[str, Any]  # the amounts whose save was rolled back. The object still has them

    def loaded_at(self, name: str) -> int:
        """Return when the field got its value in this process, or 0."""
        return abs(self.times.get(name, 0))

    def is_from_pickle(self, name: str) -> bool:
        return self.times.get(name, 0) < 0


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


def raw_note_in(state: Any) -> tuple[Any, Any]:
    return getattr(state, "holdfast_loaded", None), getattr(state, "holdfast_load", None)


def formed(kept: Any, load: Any) -> Note | None:
    if kept is None or isinstance(kept, Note):
        return kept
    return Note(dict(zip(load.names, kept)), dict.fromkeys(load.names, load.time), {})


def note_in(state: Any) -> Note | None:
    if note := formed(*raw_note_in(state)):
        state.holdfast_loaded = note
    return note


def has_note(instance: Any) -> bool:
    return hasattr(instance._state, "holdfast_loaded")


def note_of(instance: Any) -> Note:
    return note_in(instance._state) or Note({field.attname: UNSEEN for field in fields_of(instance, None)}, {}, {})


def old_value(instance: Any, name: str) -> Any:
    return value_of(note_of(instance).values.get(name, ...))


def kept_row(values: Sequence[object]) -> tuple[object, ...]:
    return tuple(values if CONSTANTS.issuperset(map(type, values)) else map(keep, values))


def note_present(instance: Any, time: int) -> None:
    own = vars(instance)
    names = [field.attname for field in instance._meta.concrete_fields if field.attname in own]
    state, load = instance._state, raw_note_in(instance._state)[1]
    state.holdfast_loaded = kept_row([own[name] for name in names])
    state.holdfast_load = Load(names, time, load and load.peers)


def note_unpickled(instance: Any) -> None:
    note_present(instance, -steady_ns())


def note_fields(instance: Any, names: Collection[str] | None) -> None:
    """These fields, or all, agree with the row now."""
    if names is None:
        return note_present(instance, steady_ns())
    values, times, undone = note_of(instance)
    new = {field.attname: keep(vars(instance)[field.attname]) for field in fields_of(instance, names)}
    undone = {name: amount for name, amount in undone.items() if name not in new}
    instance._state.holdfast_loaded = Note(values | new, times | dict.fromkeys(new, steady_ns()), undone)
