# SPDX-License-Identifier: MIT
"""The note of an object goes to its copies, but never into a pickle, which must not carry a value that was removed."""

import copy
import copyreg
from typing import Any
from weakref import WeakKeyDictionary

from . import loaded_fields
from .loaded_fields import ATTRIBUTES

_notes: WeakKeyDictionary[Any, tuple[Any, Any]] = WeakKeyDictionary()  # by the copy of a state, until it has its object


def listen(state_class: Any) -> None:
    """An object's __getstate__() copies its state, whether for a copy or for a serialiser."""
    copyreg.pickle(state_class, _reduce)
    state_class.__copy__ = state_class.__deepcopy__ = _copy


def _without_note(attributes: dict[str, object]) -> dict[str, object]:
    return {name: value for name, value in attributes.items() if name not in ATTRIBUTES}


def _reduce(state: object) -> Any:
    reduced: Any = state.__reduce_ex__(2)
    return *reduced[:2], _without_note(reduced[2] or {})


def _copy(state: Any, memo: dict[int, Any] | None = None) -> Any:
    new, attributes = object.__new__(type(state)), _without_note(vars(state))
    if (note := _notes.get(state) or loaded_fields.raw_note_in(state))[0] is not None:
        _notes[new] = note
    if memo is not None:
        memo[id(state)] = new
        attributes = copy.deepcopy(attributes, memo)
    vars(new).update(attributes)
    return new


def note_restored(instance: Any) -> None:
    """The values of a pickle count as loaded, before any lock."""
    if (state := vars(instance).get("_state")) and not state.adding:
        if note := _notes.pop(state, None):
            state.holdfast_loaded, state.holdfast_load = note
        else:
            loaded_fields.note_unpickled(instance)
