# SPDX-License-Identifier: MIT
"""Renews the objects of a session whose Connection has joined a lock.

Such a join must neither flush the objects nor make them unreadable, so expire_all() will not do.
Collections stay as they are, because a reload would lose their filters.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import cache, lru_cache
from typing import Any
from weakref import WeakKeyDictionary

from sqlalchemy import event, tuple_
from sqlalchemy.exc import InvalidRequestError
from sqlalchemy.orm import Session, selectinload, undefer
from sqlalchemy.orm.attributes import set_committed_value
from sqlalchemy.orm.interfaces import MANYTOONE
from sqlalchemy.sql.expression import Null

from . import harm
from .named import NEVER_LOADS
from .values import loaded_states

_KEYS_IN_QUERY = 500

Values = dict[str, object]  # by the name of their attribute

_expired: WeakKeyDictionary[Any, dict[Any, Values]] = WeakKeyDictionary()  # by transaction and by the object's state


def reload_unchanged(session: Any, is_async: bool) -> None:
    """An async session cannot load an object at its use, and without expire_on_commit that use may follow the close."""
    deleted = session.deleted
    objects = {state: each for state in loaded_states(session) if (each := state.object) is not None}
    objects = {state: each for state, each in objects.items() if each not in deleted and not session.is_modified(each)}
    harm.watch_join(session, list(objects))
    old = {state: values for state, each in objects.items() if (values := _expire(session, each, state))}
    if session.expire_on_commit and not is_async:
        _listen()
        for state, values in old.items():
            _expired.setdefault(session.get_transaction(), {}).setdefault(state, {}).update(values)
    else:
        with session.no_autoflush:
            _load(session, old)


@lru_cache(maxsize=1024)
def _renewed(mapper: Any) -> list[str]:
    single = [each for each in mapper.relationships if not each.uselist and each.lazy not in NEVER_LOADS]
    return [each.key for each in (*mapper.column_attrs, *single)]


def _expire(session: Any, instance: object, state: Any) -> Values:
    values = {name: state.dict[name] for name in _renewed(state.mapper) if name in state.dict}
    if values:
        session.expire(instance, list(values))
    return values


def _load(session: Any, old: Mapping[Any, Values]) -> None:
    """A query fills what has expired, and finds each parent in the session unless the foreign key has changed."""
    groups = defaultdict(list)
    for state, values in old.items():
        groups[state.mapper, tuple(values)].append(state.identity)
    for (mapper, names), keys in groups.items():
        if not any(_is_query_expression(each) for each in mapper.column_attrs if each.key in names):
            query = _query_of(session, mapper, names)
            for start in range(0, len(keys), _KEYS_IN_QUERY):
                query.filter(_has_key(mapper, keys[start : start + _KEYS_IN_QUERY])).all()
    for state, values in old.items():
        with suppress(InvalidRequestError):  # its row is gone
            for name in values.keys() - state.dict.keys():
                getattr(state.object, name)


def _is_query_expression(column: Any) -> bool:
    """Only the object's own reload can repeat its with_expression()."""
    return isinstance(getattr(column.expression, "element", None), Null)


def _query_of(session: Any, mapper: Any, names: Collection[str]) -> Any:
    deferred = [each.class_attribute for each in mapper.column_attrs if each.deferred and each.key in names]
    children = [
        each.class_attribute for each in mapper.relationships if each.key in names and each.direction is not MANYTOONE
    ]
    query = session.query(mapper).enable_eagerloads(bool(children))
    return query.options(*map(undefer, deferred), *map(selectinload, children))


def _has_key(mapper: Any, keys: list[tuple[object, ...]]) -> Any:
    if len(mapper.primary_key) > 1:
        return tuple_(*mapper.primary_key).in_(keys)
    return mapper.primary_key[0].in_([key for (key,) in keys])


@cache
def _listen() -> None:
    event.listen(Session, "persistent_to_detached", _restore, raw=True)


def _restore(session: Any, state: Any) -> None:
    """The Connection may commit after the session's close. An object that is still expired then gets its old values."""
    transaction = session.get_transaction()
    values = _expired.get(transaction, {}).pop(state, {}) if transaction else {}
    for name in values.keys() - state.dict.keys() if state.object is not None else ():
        set_committed_value(state.object, name, values[name])
