# SPDX-License-Identifier: MIT
"""The values that objects have loaded, also where a change in place or a rollback destroys SQLAlchemy's record."""

from collections.abc import Collection, Iterable, Sequence
from functools import lru_cache
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from sqlalchemy import inspect, types
from sqlalchemy.orm.attributes import set_committed_value

from ...._errors import TransactionError
from ...support.values import CONSTANTS, are_equal, copy_of
from . import early_checks, filters, outdated, reloads, replaced

UNKNOWN = object()
_COPIES = "_holdfast_copies"  # an attribute of an object's state
_MUTABLE_TYPES = (types.Indexable, types.TypeDecorator, types.UserDefinedType)

brought_changes: WeakKeyDictionary[Any, WeakSet[Any]] = WeakKeyDictionary()  # by session: states that were detached


@lru_cache(maxsize=1024)
def mutable_columns(mapper: Any) -> list[str]:
    return [each.key for each in mapper.column_attrs if isinstance(each.columns[0].type, _MUTABLE_TYPES)]


def _copies_now(state: Any, names: Iterable[str]) -> dict[str, Any]:
    values = state.dict
    return {name: None if type(values.get(name)) in CONSTANTS else copy_of(values[name]) for name in names}


def keep_copies(state: Any, names: Collection[str] | None = None) -> None:
    """Note that these attributes agree with the row. A value such as JSON may later be changed in place."""
    if (mutable := mutable_columns(state.mapper)) or copies(state):
        kept = {} if names is None else {name: copy for name, copy in copies(state).items() if name not in names}
        new = _copies_now(state, (name for name in mutable if names is None or name in names))
        setattr(state, _COPIES, {**kept, **{name: copy for name, copy in new.items() if copy}})


def note_inserted(state: Any) -> None:
    """A column that has got no value is not loaded, but its attribute is None."""
    keep_copies(state)
    unset = set(state.mapper.column_attrs.keys()).difference(state.dict, state.expired_attributes)
    setattr(state, _COPIES, {**copies(state), **dict.fromkeys(unset, type(None))})


def copies(state: Any) -> dict[str, Any]:
    return getattr(state, _COPIES, {})


def assigned(state: Any) -> Collection[str]:
    """An assignment of the loaded value counts too, because the row may have another value by now."""
    return set(state.mapper.attrs.keys()) - state.unmodified if state.modified else ()


def loaded_value(state: Any, name: str) -> object:
    """Return the value of a column before its unsaved change, or UNKNOWN."""
    if copy := copies(state).get(name):
        return copy()
    return next(iter(state.attrs[name].history.non_added()), UNKNOWN)


class Snapshot:
    """The objects of a session. A rollback of Holdfast's expires them, which would lose versions, filters and edits."""

    def __init__(self, session: Any, objects: Sequence[object]) -> None:
        states = session.identity_map.all_states()
        for named in (inspect(each, raiseerr=False) for each in objects):
            if getattr(named, "detached", False):
                states += named, *(state for _, _, state, _ in named.mapper.cascade_iterator("save-update", named))
        self._objects = {state: _Saved(state) for state in states if state.has_identity and not state.expired}
        self._earlier = set(brought_changes.get(session, ())).union(states)

    def restore(self, session: Any, for_work: bool) -> None:
        """Unless `for_work`, the session must stay idle, so the objects get no unsaved changes."""
        for state in set(brought_changes.get(session, ())) - self._earlier if for_work else ():
            raise TransactionError(
                f"the failed try has added a detached {state.class_.__name__} with unsaved changes, which a retry "
                "would lose; pass that object as refresh=[...], or change it after session.add()"
            )
        restored = [(state, state.object) for state in self._objects if state.expired and state.session is session]
        if restored:
            reloads.forget(session)
        for step in (_Saved.restore, _Saved.change_again) if for_work else (_Saved.restore,):
            for state, instance in restored:
                if instance is not None:
                    step(self._objects[state], state)


class _Saved:
    def __init__(self, state: Any) -> None:
        mapper, values, changed = state.mapper, state.dict, assigned(state)
        self._values = {name: values[name] for name in mapper.column_attrs.keys() if name in values}  # noqa: SIM118
        self._values.update({each.key: _plain(each, values[each.key]) for each in filters.relationships_in(state)})
        self._collections = {each.key: values[each.key] for each in filters.relationships_in(state) if each.uselist}
        self._loaded = {name: state.attrs[name].history.non_added() for name in changed if name in self._values}
        self._contents = _copies_now(state, mutable_columns(mapper))
        self._copies, self._filters = copies(state), filters.noted(state)
        self._problem, self._seen = outdated.problem_of(state), early_checks.seen_of(state)

    def _is_edited(self, name: str) -> bool:
        return bool((content := self._contents.get(name)) and not are_equal(content(), self._values[name]))

    def restore(self, state: Any) -> None:
        for name, value in self._values.items():
            if name in self._collections:
                replaced.watch_collection(state, name, self._collections[name])
                set_committed_value(state.object, name, self._loaded.get(name, filters.members_of(value)))
            elif not self._is_edited(name):
                for old in self._loaded.get(name, [value]):
                    set_committed_value(state.object, name, old)
        setattr(state, _COPIES, {name: copy for name, copy in self._copies.items() if not self._is_edited(name)})
        filters.note_again(state, self._filters)
        outdated.mark(state, self._problem)
        state.holdfast_seen = self._seen

    def change_again(self, state: Any) -> None:
        """Only an assignment lets a type such as MutableDict watch its value."""
        for name, value in self._values.items():
            if self._is_edited(name):
                setattr(state.object, name, self._contents[name]())
                if name not in self._loaded:
                    set_committed_value(state.object, name, state.dict[name])
            elif name in self._loaded:
                setattr(state.object, name, value)
        setattr(state, _COPIES, self._copies)


def _plain(relationship: Any, value: Any) -> object:
    """Return a copy of a collection."""
    if not relationship.uselist:
        return value
    return dict(value) if isinstance(value, dict) else set(value) if isinstance(value, set) else list(value)
