# SPDX-License-Identifier: MIT
"""Gives a session's objects the values of their rows, in place. Each query covers all objects of a class."""

from collections.abc import Collection, Iterable, Sequence
from contextlib import suppress
from enum import Enum, auto
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from sqlalchemy import inspect
from sqlalchemy.exc import InvalidRequestError, StatementError
from sqlalchemy.orm import selectinload
from sqlalchemy.orm.attributes import set_committed_value
from sqlalchemy.orm.interfaces import MANYTOONE

from ...._errors import TransactionError
from ..history import SET_UP
from . import conflicts, early_checks, filters, origins, outdated, replaced, row_locks, values
from .conflicts import Differences, batches
from .outdated import OutdatedObject, refuse

_UNREPEATABLE = (
    "may be out of date, and Holdfast cannot repeat the query that has loaded it, as with contains_eager() or this "
    "version of SQLAlchemy; load it after the lock"
)
_FLUSHED = (
    "raised by the flush that follows Holdfast's lock; if an object is incomplete, add it after the lock, or lock "
    "without refresh=, and either inside session.no_autoflush or with lock_only=True"
)

_added: WeakKeyDictionary[Any, set[Any]] = WeakKeyDictionary()  # by transaction: the states that came after its lock
_written: WeakKeyDictionary[Any, set[Any]] = WeakKeyDictionary()  # by session: those that its running flush has sent
_unsettled: WeakKeyDictionary[Any, set[Any]] = WeakKeyDictionary()  # by transaction: those that a failed reload changed


class Extent(Enum):
    """The objects that a lock reloads."""

    NAMED = auto()  # only those in `refresh`
    USED = auto()  # also those with unsaved changes
    ALL = auto()


def earlier_objects(session: Any, extent: Extent, named: Collection[Any] = ()) -> dict[Any, object]:
    """Return the objects that a lock must compare, by their states."""
    states: Iterable[Any] = [state for state in named if state.persistent]
    if extent is Extent.USED:
        states = *states, *map(inspect, (*session.dirty, *session.deleted))
    elif extent is Extent.ALL:
        states = (
            each for each in session.identity_map.all_states() if each in named or each.modified or not each.expired
        )
    written = _written.get(session, ())
    return {state: each for state in states if (each := state.object) is not None and state not in written}


def renew(
    session: Any, objects: Sequence[object], extent: Extent, may_flush: bool = False, is_replay: bool = False
) -> None:
    """`objects` may have new versions. The replay of a job writes nothing, so nothing conflicts with it."""
    named = {_attach(session, each) for each in objects}
    if extent is not Extent.NAMED:
        _added[session.get_transaction()] = set()
    alive = earlier_objects(session, extent, named)
    _require_notes(alive, named)
    with session.no_autoflush, early_checks.reloading(session, named) as doubts:
        found = conflicts.find(session, list(alive))
        problems = (
            {} if is_replay else {each: conflicts.judge(session, each, found[each], each in named) for each in found}
        )
        for state in (each for each in problems if problems[each] == outdated.NEW_VERSION):
            early_checks.note_new_version(doubts, state, found[state] or ())
        _load_columns(session, found, named.intersection(alive))
    for state, problem in (problems | dict.fromkeys(named)).items():
        outdated.mark(state, problem)
    if may_flush:
        flush_if_due(session, objects, extent)
    gone = {state: alive[state] for state, new in found.items() if new is None}
    (changed := _unsettled.setdefault(session.get_transaction(), set())).update(found)
    if not is_flushing(session):  # a query would find rows whose objects the flush has yet to register
        tolerated = [OutdatedObject] if is_replay else []
        with session.no_autoflush, early_checks.reloading(session, ()), suppress(*tolerated):
            _load_related(session, [state for state in alive if state.persistent and state not in gone], changed)
    changed.clear()
    if not is_replay:
        outdated.mark_deleted(session, gone)


def _require_notes(states: Iterable[Any], named: Collection[Any]) -> None:
    """Without its note, an object may belong to another schema, or have an edit that its reload would discard."""
    for state in states:
        if origins.of(state) or state.expired:
            continue
        if state not in named:
            raise TransactionError(
                f"this session has a {state.class_.__name__} that Holdfast cannot reload, because it has not seen its "
                f"query; {SET_UP}. If the work does not depend on such objects, pass lock_only=True"
            )
        filters.note_unknown(state)


def _attach(session: Any, instance: object) -> Any:
    state = inspect(instance, raiseerr=False)
    if not (getattr(state, "has_identity", False) or getattr(state, "pending", False)):
        raise TypeError(f"refresh= takes mapped objects that have a row, which this {type(instance).__name__} is not")
    if state.session is not session:
        session.add(instance)
    return state


def flush_if_due(session: Any, named: Sequence[object], extent: Extent) -> None:
    """Flush as a query would. No second flush works inside a hook of the first, and only the message tells that."""
    is_due = session.autoflush or (named and any(map(session.is_modified, session.dirty)))
    if not is_due or (extent is Extent.NAMED and not named):
        return
    try:
        session.flush()
    except StatementError as error:
        error.add_detail(_FLUSHED)
        raise
    except InvalidRequestError as error:
        if "already flushing" not in str(error):
            raise


def _load_columns(session: Any, found: Differences, named: Collection[Any]) -> None:
    """Only a query tells composites, mutable types and the application's listeners of the new values."""
    old = {state: sorted(new.keys() - conflicts.unsaved_columns(state)) for state, new in found.items() if new}
    for state in named:
        if state.expired and not state.modified and state not in found:
            with origins.visiting(session, state):
                session.refresh(state.object)
            filters.note_first_options(state)
        elif found.get(state, {}) is not None:
            expired = state.expired_attributes.intersection(conflicts.column_names(state.mapper)) - state.dict.keys()
            old[state] = [*old.get(state, ()), *(name for name in expired if not state.mapper.attrs[name].deferred)]
    for names, group in batches((tuple(names), state) for state, names in old.items() if names):
        for state in group:
            replaced.watch_columns(state, names)
            session.expire(state.object, names)
        with origins.visiting(session, group[0]):
            with filters.unloading(group):
                filters.query_of(session, group, names).all()
            for state in group:
                if missing := [name for name in names if name not in state.dict]:  # a hook has hidden its row
                    session.refresh(state.object, missing)


def _load_related(session: Any, states: list[Any], changed: Collection[Any]) -> None:
    due = []
    for state in (each for each in states if not row_locks.has_newer_relationships(session, each)):
        expressions = [each for name in filters.noted(state) if (each := state.mapper.column_attrs.get(name))]
        for attribute in *filters.relationships_in(state), *(each for each in expressions if each.key in state.dict):
            how = filters.filter_of(state, attribute)
            if how is not filters.NEVER_LOADED and not _has_same_parent(state, attribute):
                due.append(((attribute, how is filters.UNKNOWN, how.key or id(how.statement)), state))
    for (attribute, *_), group in batches(due):
        _load_attribute(session, group, attribute, changed)


def _has_same_parent(state: Any, attribute: Any) -> bool:
    """Return whether this is a reference that still agrees with its foreign key, and so needs no query."""
    if getattr(attribute, "direction", None) is not MANYTOONE or attribute.uselist:
        return False
    if attribute.key in values.assigned(state):
        return True
    parent = state.dict[attribute.key]
    theirs = {} if parent is None else dict(zip(attribute.mapper.primary_key, inspect(parent).identity or ()))
    ours = {each.columns[0]: state.dict.get(each.key, values.UNKNOWN) for each in state.mapper.column_attrs}
    absent = None if parent is None else object()
    return all(
        ours.get(own, values.UNKNOWN) == theirs.get(other, absent) for own, other in attribute.local_remote_pairs
    )


def _load_attribute(session: Any, states: list[Any], attribute: Any, changed: Collection[Any]) -> None:
    name, how = attribute.key, filters.filter_of(states[0], attribute)
    query = filters.prepare_query(session, states, attribute, how)
    is_known = query is not None and how is not filters.UNKNOWN
    with origins.visiting(session, states[0]) as is_abroad, filters.unloading(states, name):
        query() if query else filters.query_of(session, states).options(selectinload(attribute.class_attribute)).all()
        results = {state: state.dict[name] for state in states if name in state.dict}
    for state in states:
        if state not in results:  # its query no longer finds it, which may be a rival's doing
            if state in changed or _has_changed_member(state, attribute, changed):
                refuse(state, _UNREPEATABLE, name)
        elif filters.is_expression(attribute):
            set_committed_value(state.object, name, results[state])
        else:
            is_repeated = is_known and (not is_abroad or _has_members_from_its_origin(state, attribute))
            _replace(state, attribute, results[state], is_repeated, changed)


def _has_changed_member(state: Any, attribute: Any, changed: Collection[Any]) -> bool:
    return any(inspect(each, raiseerr=False) in changed for each in _loaded(state, attribute))


def _has_members_from_its_origin(state: Any, relationship: Any) -> bool:
    """A lazy load does not get the options of its object's query."""
    return {origins.of(inspect(each)) for each in _loaded(state, relationship)} == {origins.of(state)}


def _loaded(state: Any, relationship: Any) -> list[Any]:
    """Return the members as they were before any unsaved change."""
    return [each for each in state.attrs[relationship.key].history.non_added() if each is not None]


def _has_new_key(old: Any, new: Any) -> bool:
    """A member's key in a dictionary is one of its values, which a rival may have changed."""
    keys = {id(member): key for key, member in new.items()}
    return isinstance(old, dict) and any(keys.get(id(member), key) != key for key, member in old.items())


def _replace(state: Any, relationship: Any, value: Any, is_known: bool, changed: Collection[Any]) -> None:
    name, old = relationship.key, _loaded(state, relationship)
    new = filters.members_of(value) if relationship.uselist else [] if value is None else [value]
    is_same, is_changed = set(map(id, old)) == set(map(id, new)), name in values.assigned(state)
    is_rekeyed = isinstance(value, dict) and _has_new_key(state.dict[name], value)
    if (is_rekeyed and is_changed) or (not is_same and (is_changed or not is_known)):
        refuse(state, conflicts.UNSAVED if is_known else _UNREPEATABLE, name)
    may_reorder = is_known and not is_changed and relationship.order_by and isinstance(value, list)
    is_reordered = may_reorder and list(map(id, old)) != list(map(id, new))
    has_cause = relationship.secondary is not None or _has_changed_member(state, relationship, changed)
    if not is_same or is_rekeyed or (is_reordered and has_cause):  # otherwise the program has sorted the list itself
        if relationship.uselist:
            replaced.watch_collection(state, name, state.dict[name])
        set_committed_value(state.object, name, new if relationship.uselist else value)


# Writes, objects that come into a session after its lock, and locks inside a flush


def is_flushing(session: Any) -> bool:
    return session in _written


def note_written(state: Any) -> None:
    _written.setdefault(state.session, set()).add(state)


def note_end_of_flush(session: Any) -> None:
    _written.pop(session, None)


def note_added(session: Any, state: Any) -> None:
    """An async session cannot send a query here, so the object's first write is checked instead."""
    values.keep_copies(state, state.unmodified - values.copies(state).keys())  # pickle has left them out
    if (transaction := session.get_transaction()) and transaction in _added:
        _added[transaction].add(state)
        if conflicts.has_unsaved_columns(state):
            values.brought_changes.setdefault(session, WeakSet()).add(state)


def check_write(state: Any, deletes: bool) -> None:
    """An assignment counts even if the reload has given the object that value already."""
    if (problem := outdated.problem_of(state)) and (deletes or conflicts.has_unsaved_columns(state)):
        refuse(state, problem)
    early_checks.note_write(state)
    session = state.session
    if _added and state in (added := _added.get(session.get_transaction(), set())):
        for new in conflicts.find(session, [state]).values():
            if problem := conflicts.judge(session, state, new, is_named=False):
                refuse(state, problem)
        added.discard(state)
