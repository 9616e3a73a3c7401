# SPDX-License-Identifier: MIT
"""Watches the uses of a number, which tell `balance -= 30` from `attempts = 2`.

A field pays for that only from the first write under a lock that changes it.
"""

from decimal import Decimal
from inspect import getattr_static
from typing import Any
from weakref import WeakKeyDictionary, WeakValueDictionary

from .loaded_fields import Note

AMOUNTS = (int, float, Decimal)

_followed: WeakValueDictionary[tuple[Any, object], FirstUses] = WeakValueDictionary()  # by field, and key of the row


class FirstUses:
    """By state: whether an object's first use of a field after a write has assigned it, or read what was written."""

    def __init__(self, written: object) -> None:
        self.written = written
        self.are_current: WeakKeyDictionary[Any, bool] = WeakKeyDictionary()


def follow(field: Any, key: object, written: object) -> FirstUses | None:
    """Follow the objects of a row that the program has written, for as long as the result is kept."""
    if type(written) not in AMOUNTS or field.is_relation or not watch(field.model, field.attname):
        return None
    uses = _followed[field, key] = FirstUses(written)
    return uses


def is_current(instance: Any, field: Any) -> bool:
    """Return whether the program has set the object's value without reading the one that it has overwritten."""
    uses = _followed.get((field, instance.pk))
    return bool(uses and uses.are_current.get(instance._state))


def watch(model: Any, name: str) -> bool:
    """Return False for a field with a descriptor of its own."""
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
        if note is not None and (uses := self._uses_of(instance)):
            uses.are_current.setdefault(instance._state, value == uses.written)
        return value

    def __set__(self, instance: Any, value: object) -> None:
        if self._name in (own := vars(instance)) and (uses := self._uses_of(instance)):
            uses.are_current.setdefault(instance._state, True)
        own[self._name] = value

    def __delete__(self, instance: object) -> None:
        if self._name not in vars(instance):
            raise AttributeError(self._name)
        del vars(instance)[self._name]

    def _uses_of(self, instance: Any) -> FirstUses | None:
        if not _followed:
            return None
        return _followed.get((self._descriptor.field, vars(instance).get(instance._meta.pk.attname)))
