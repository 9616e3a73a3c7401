# SPDX-License-Identifier: MIT
"""Fails the commit of work that may rest on a check from before the lock, if the checked row has a new version.

The program can have checked only the columns that it has read, or that its query has tested. Work that turns to another
object of that class counts as repeating the check, as it does when it locks one object of a list. A new version that
the session's own SQL may have caused fails no commit.
"""

from collections.abc import Collection, Iterable, Iterator
from contextlib import contextmanager
from functools import lru_cache
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from sqlalchemy import inspect
from sqlalchemy.orm import InstrumentedAttribute, attributes
from sqlalchemy.sql import expression, visitors

from . import outdated, own_sql

_NOT_REPEATED = (
    "was read before the lock and has changed since, in a new version of its row, but the work has not read it again; "
    "repeat your check under the lock, or pass the object as refresh=[...]"
)


class _Doubt(NamedTuple):
    instance: object  # the session alone would not keep it alive
    checked: str  # a column that was read, and has changed
    changed: Collection[str]  # the attributes whose read repeats the check


_doubts: WeakKeyDictionary[Any, dict[Any, _Doubt]] = WeakKeyDictionary()  # by session and state


# What the program has seen of an object


class _Watched(InstrumentedAttribute):  # type: ignore[misc]
    __doc__ = vars(InstrumentedAttribute)["__doc__"]  # it gives each attribute the `doc` of its column
    __slots__ = ()
    inherit_cache = True

    def __get__(self, instance: object, owner: object = None) -> Any:
        """SQLAlchemy has no event for a read. Only the classes with a version pay for this."""
        value = InstrumentedAttribute.__get__(self, instance, owner)
        if instance is not None:
            _note_read(attributes.instance_state(instance), self.key)
        return value


def _note_read(state: Any, name: str) -> None:
    if (seen := seen_of(state)) is not None and name not in seen:
        state.holdfast_seen = _adding(seen, name)
    if _doubts:
        _settle(state.session, [state], name)


@lru_cache(maxsize=4096)
def _adding(seen: frozenset[str], name: str) -> frozenset[str]:
    """Objects that are read alike share one set."""
    return seen | {name}


def seen_of(state: Any) -> frozenset[str] | None:
    """Return None if the program may know each value, as of an object that it has created or unpickled."""
    return getattr(state, "holdfast_seen", None)


def seen_by(query: Any, mapper: Any) -> frozenset[str] | None:
    """Return the attributes that count as seen as soon as the query has loaded them."""
    if (unseen := watch(mapper)) is None or not hasattr(query, "whereclause"):
        return None
    parts = [] if (where := query.whereclause) is None else list(visitors.iterate(where))
    if any(isinstance(each, expression.TextClause) or getattr(each, "is_literal", False) for each in parts):
        return None
    tested = {each.name for each in parts if isinstance(each, expression.ColumnClause)}
    seen = {each.key for each in mapper.column_attrs if getattr(each.columns[0], "name", None) in tested}
    return unseen | seen


def watch(mapper: Any) -> frozenset[str] | None:
    """Return the attributes whose reads stay unseen, such as composites, or None for a class without a version."""
    return None if mapper.version_id_col is None else _watch(mapper, len(mapper.attrs))


@lru_cache(maxsize=1024)
def _watch(mapper: Any, _attribute_count: int) -> frozenset[str]:
    """A class that is defined later may add a backref."""
    own_sql.watch(mapper)
    unseen, key = set(), [each.key for each in mapper.column_attrs if set(each.columns) & set(mapper.primary_key)]
    for name in set(mapper.attrs.keys()).difference(key, mapper.synonyms.keys()):
        if type(attribute := vars(mapper.class_).get(name)) is InstrumentedAttribute:
            attribute.__class__ = _Watched
        elif type(attribute) is not _Watched:
            unseen.add(name)
    return frozenset(unseen)


def note_query(state: Any, seen: frozenset[str] | None) -> None:
    """A query has loaded the object again."""
    if (earlier := seen_of(state)) is not None:
        state.holdfast_seen = None if seen is None else earlier | seen


def note_expiry(state: Any) -> None:
    """What the program has seen ends with its transaction, unless the object keeps its values."""
    if (unseen := watch(state.mapper)) is None or (session := state.session) is None:
        return
    if not (session.is_active or session.in_nested_transaction()):
        state.holdfast_seen = unseen


# Checks that the work has yet to repeat


@contextmanager
def reloading(session: Any, named: Iterable[Any]) -> Iterator[dict[Any, _Doubt]]:
    """Yield the session's doubts. The reload's own queries, and the reads of its listeners, settle none."""
    doubts = _doubts.pop(session, {})
    try:
        yield doubts
    finally:
        if doubts:
            _doubts[session] = doubts
            _settle(session, named)


def note_new_version(doubts: dict[Any, _Doubt], state: Any, columns: Collection[str]) -> None:
    changed, seen = {*columns, *_built_from(state.mapper, columns)}, seen_of(state)
    if (checked := changed if seen is None else changed & seen) and not own_sql.may_have_changed(state):
        doubts[state] = _Doubt(state.object, min(checked), changed)


def _built_from(mapper: Any, names: Collection[str]) -> list[str]:
    """Return the relationships and composites that depend on these columns."""
    columns = {column for name in names for column in mapper.attrs[name].columns}
    related = [each.key for each in mapper.relationships if not columns.isdisjoint(each.local_columns)]
    return related + [each.key for each in mapper.composites if any(part.key in names for part in each.props)]


def _settle(session: Any, used: Iterable[Any], name: str | None = None) -> None:
    """The work has read this attribute of these objects, or has named or written them."""
    doubts = {} if session is None else _doubts.get(session, {})
    for state in used if doubts else ():
        for other in [each for each in doubts if each.mapper.base_mapper is state.mapper.base_mapper]:
            if other is not state or name is None or name in doubts[other].changed:
                del doubts[other]


def note_write(state: Any) -> None:
    if _doubts:
        _settle(state.session, [state])


def note_statement(connection: Any, sql: str, _parameters: object) -> None:
    for session in own_sql.sessions_of(connection) if _doubts else ():
        doubts = _doubts.get(session, {})
        for state in [each for each in doubts if own_sql.uses(sql, each.mapper)]:
            del doubts[state]


def check_commit(session: Any) -> None:
    """An object has lost its problem if the program has refreshed it, or a rollback has expired it."""
    if not _doubts or session not in _doubts or session.in_nested_transaction():
        return
    _settle(session, map(inspect, (*session.dirty, *session.deleted)))
    for state, doubt in _doubts[session].items():
        if state.session is session and outdated.problem_of(state):
            outdated.refuse(state, _NOT_REPEATED, doubt.checked)
    del _doubts[session]
