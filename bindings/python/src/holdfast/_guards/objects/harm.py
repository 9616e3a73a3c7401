# SPDX-License-Identifier: MIT
"""Warns, once for each kind, if the default's treatment of a session's objects may have changed a program's result."""

from __future__ import annotations

import logging
from collections.abc import Iterable, Sequence
from functools import cache
from typing import Any
from weakref import WeakKeyDictionary

from sqlalchemy import event, inspect
from sqlalchemy.orm import Mapper

from ..support.first_time import is_first_time
from .values import collections_of, loaded_states

_NEW_VERSION = "a lock has reloaded an object of %s with a newer version, so SQLAlchemy cannot notice the conflict"
_DROPPED = "a lock has dropped the loaded collection %s, which may come back without its filter, or fail to load"
_STALE = "join() on a session's connection has not reloaded the collection %s, which may be out of date"
_REMEDY = "; pass the session with expire=False, and name the objects that the lock protects in refresh=[...]"

_warned: dict[object, object] = {}
_versions: WeakKeyDictionary[Any, dict[Any, object]] = WeakKeyDictionary()  # by transaction and by the object's state

log = logging.getLogger("holdfast")


def watch(session: Any, objects: Sequence[object]) -> None:
    """Call this before all of the session's objects are expired. The program has asked for the reload of `objects`."""
    asked_for = {inspect(instance, raiseerr=False) for instance in objects}
    states = [state for state in loaded_states(session) if state not in asked_for]
    _warn_of_collection(_DROPPED, states)
    _watch_versions(session, states)


def watch_join(session: Any, states: Sequence[Any]) -> None:
    """Like watch(), for a join that expires only the columns of these objects."""
    _warn_of_collection(_STALE, states)
    _watch_versions(session, states)


def _warn_once(text: str, subject: str) -> None:
    if is_first_time(_warned, text):
        log.warning(text + _REMEDY, subject)


def _warn_of_collection(text: str, states: Iterable[Any]) -> None:
    for state in () if text in _warned else states:
        for name in collections_of(state.mapper):
            if name in state.dict:
                return _warn_once(text, f"{state.class_.__name__}.{name}")


def _version_of(state: Any) -> object:
    column = state.mapper.version_id_col
    return None if column is None else state.dict.get(state.mapper.get_property_by_column(column).key)


def _watch_versions(session: Any, states: Iterable[Any]) -> None:
    """An expired object shows its new version only when it is used."""
    for state in () if _NEW_VERSION in _warned else states:
        if (version := _version_of(state)) is not None:
            _listen()
            _versions.setdefault(session.get_transaction(), {})[state] = version


@cache
def _listen() -> None:
    event.listen(Mapper, "refresh", _compare_version, raw=True)


def _compare_version(state: Any, *_: object) -> None:
    transaction = state.session and state.session.get_transaction()
    versions = _versions.get(transaction, {}) if transaction else {}
    if state in versions and (version := _version_of(state)) is not None and versions.pop(state) != version:
        _warn_once(_NEW_VERSION, state.class_.__name__)
