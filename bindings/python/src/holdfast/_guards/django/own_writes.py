# SPDX-License-Identifier: MIT
"""What a connection of Django has written past an object, so that the object's save does not take it for a rival's.

A *claim* is an update() with a condition on the field that it writes, and is *exact* if that is the old value. A write
is *sure* if it is an exact claim, or under the present lock. Any other may have replaced a rival's value, so it only
allows a save that does not build on that. A write is *minor* if it is neither a claim nor under a lock.
"""

import sys
from collections.abc import Iterable, Mapping
from contextlib import suppress
from contextvars import ContextVar
from operator import attrgetter
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from ..._native import steady_ns
from ..support.values import CONSTANTS, are_equal
from . import amounts
from .loaded_fields import keep, value_of
from .rollbacks import is_in_transaction

_ANY = object()  # in place of a value that an update() has overwritten unseen
_LISTS = (list, tuple, set, frozenset)
_SCALARS = tuple(CONSTANTS)
_PLAIN = (*_SCALARS, *_LISTS)  # an object of a model might keep its query set alive
_BYTES_MAX = 400  # of a value that is kept past its transaction, unless its write is an exact claim

# The most cells of a table, and writes of a cell. A forgotten write only causes a refusal
_LIMITS, _MINOR_LIMITS = (10_000, 100), (1000, 5)

_conditions: WeakKeyDictionary[Any, dict[str, Any]] = WeakKeyDictionary()  # by query set: the keywords of its filter()
_writes: WeakKeyDictionary[Any, _Writes] = WeakKeyDictionary()  # by connection
_position: ContextVar[tuple[_Task | None, int]] = ContextVar("holdfast.django.writes", default=(None, 0))


class _Task:
    """Under sync_to_async, rivals share a connection. So each context has its task, and the time of its last write."""

    last_time = 0


def _task_of_write(time: int) -> _Task:
    task, last_time = _position.get()
    if not (task and task.last_time == last_time):  # a copy of the context has gone on with it
        task = _Task()
    task.last_time = time
    _position.set((task, time))
    return task


class _Write(NamedTuple):
    before: object
    after: object
    is_claim: bool
    is_locked: bool
    time: int = 0
    task: _Task | None = None
    uses: amounts.FirstUses | None = None  # kept until the transaction ends

    def is_sure(self) -> bool:
        return self.is_locked or self.is_exact()

    def is_exact(self) -> bool:
        return self.is_claim and self.before is not _ANY

    def is_minor(self) -> bool:
        return not (self.is_claim or self.is_locked)

    def outlasts_transaction(self) -> bool:
        if self.is_locked and not self.is_claim:
            return False
        return self.is_exact() or (_is_small(self.before) and _is_small(self.after))


_Cell = tuple[Any, object]  # a field, and the key of a row


class _Table:
    """The many minor writes have their own limits, because they must not push the others out."""

    def __init__(self) -> None:
        self.major: dict[_Cell, list[_Write]] = {}
        self.minor: dict[_Cell, list[_Write]] = {}

    def add(self, cell: _Cell, write: _Write) -> None:
        cells, (cells_max, writes_max) = (self.minor, _MINOR_LIMITS) if write.is_minor() else (self.major, _LIMITS)
        cells[cell] = [*cells.pop(cell, ()), write][-writes_max:]
        if len(cells) > cells_max:
            del cells[next(iter(cells))]

    def of(self, cell: _Cell) -> list[_Write]:
        return [*self.major.get(cell, ()), *self.minor.get(cell, ())]


class _Writes:
    def __init__(self) -> None:
        self.open, self.committed = _Table(), _Table()

    def of(self, cell: _Cell) -> list[_Write]:
        """Return the writes of the open transaction, and those that this task has committed."""
        task, last_time = _position.get()
        committed = [each for each in self.committed.of(cell) if each.task is task and each.time <= last_time]
        return sorted(committed + self.open.of(cell), key=attrgetter("time"))

    def end(self, commits: bool) -> None:
        ended, self.open = self.open, _Table()
        for cell, writes in (*ended.major.items(), *ended.minor.items()) if commits else ():
            for write in filter(_Write.outlasts_transaction, writes):
                self.committed.add(cell, write._replace(is_locked=False, uses=None))


def _add(connection: Any, cell: _Cell, write: _Write) -> None:
    if not (write.is_locked or write.outlasts_transaction()):
        return
    writes = _writes.get(connection) or _writes.setdefault(connection, _Writes())
    is_open = is_in_transaction(connection)
    is_followed = write.is_locked and is_open and not are_equal(write.before, write.after)
    uses = amounts.follow(*cell, write.after) if is_followed else None
    time = steady_ns()
    write = write._replace(after=keep(write.after), time=time, task=_task_of_write(time), uses=uses)
    (writes.open if is_open else writes.committed).add(cell, write)


def _is_small(value: object) -> bool:
    with suppress(Exception):  # a pickled value may not load
        value = value_of(value)
    return value is _ANY or (isinstance(value, _SCALARS) and sys.getsizeof(value) <= _BYTES_MAX)


def note_save(connection: Any, instance: Any, fields: Iterable[Any], loaded: Mapping[str, object]) -> None:
    """Call this under a lock, while `loaded` still has the values from before the save."""
    for field in fields:
        if field.attname in loaded and not field.primary_key:
            write = _Write(loaded[field.attname], vars(instance)[field.attname], is_claim=False, is_locked=True)
            _add(connection, (field, instance.pk), write)


def note_filter(queryset: Any, filtered: Any, conditions: dict[str, Any]) -> None:
    """Each query pays for this, so it keeps nothing before a condition on the key."""
    earlier, key = _conditions.get(queryset), queryset.model._meta.pk.attname if conditions else ""
    if earlier is not None or not conditions.keys().isdisjoint(("pk", "pk__in", key, f"{key}__in")):
        plain = {name: each for name, each in conditions.items() if isinstance(each, _PLAIN)}
        _conditions[filtered] = earlier | plain if earlier else plain


def has_conditions(queryset: Any) -> bool:
    return queryset in _conditions


def note_update(connection: Any, queryset: Any, values: Mapping[str, object], count: int, is_locked: bool) -> None:
    """The rows are known only if the filter lists their keys, and all of them have matched."""
    meta, conditions = queryset.model._meta, _conditions.get(queryset, {})
    with suppress(Exception):  # a key may be an expression
        if count == len(keys := _keys_in(meta.pk, conditions)):
            for name, value in values.items():
                field, before = meta.get_field(name), keep(conditions[name]) if name in conditions else _ANY
                after = getattr(value, field.target_field.attname, value) if field.is_relation else value
                is_claim = any(each.partition("__")[0] in (field.name, field.attname) for each in conditions)
                for key in keys:
                    _add(connection, (field, key), _Write(before, after, is_claim, is_locked))


def _keys_in(key: Any, conditions: Mapping[str, Any]) -> set[object]:
    for name in "pk", key.attname:
        listed = [conditions[name]] if name in conditions else conditions.get(f"{name}__in")
        if isinstance(listed, _LISTS):
            return set(map(key.to_python, listed))
    return set()


def note_end(connection: Any, commits: bool) -> None:
    """Call this also after a rollback to a savepoint."""
    if writes := _writes.get(connection):
        writes.end(commits)


def last_value(connection: Any, cell: _Cell, loaded: object, loaded_at: int, only_sure: bool) -> Any:
    """Return what the caller's writes have made of a loaded value, or Ellipsis."""
    writes, value = _writes.get(connection), loaded
    for write in writes.of(cell) if writes and loaded_at else ():
        counts = write.time > loaded_at and (write.is_sure() or not only_sure)
        if counts and (write.before is _ANY or are_equal(value_of(write.before), value)):
            value = value_of(write.after)
    return ... if value is loaded else value
