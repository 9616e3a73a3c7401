# SPDX-License-Identifier: MIT
"""What a connection of Django has written past an object, so that the object's save does not take it for a rival's.

That is each write under a lock, and before the lock each *claim*: an update() on the condition of the old value.
"""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Any, NamedTuple
from weakref import WeakKeyDictionary

from ..._native import steady_ns
from ..support.values import CONSTANTS, are_equal
from . import amounts
from .loaded_fields import keep, value_of
from .rollbacks import is_in_transaction

_ANY = object()  # in place of a value that an update() has overwritten unseen
_LISTS = (list, tuple, set, frozenset)
_PLAIN = (*CONSTANTS, *_LISTS)  # an object of a model might keep its query set alive
_CELLS_MAX, _WRITES_MAX = 10_000, 100  # of a connection, and of a cell. A forgotten write only causes a refusal

_conditions: WeakKeyDictionary[Any, dict[str, Any]] = WeakKeyDictionary()  # by query set: the keywords of its filter()
_writes: WeakKeyDictionary[Any, _Writes] = WeakKeyDictionary()  # by connection


class _Write(NamedTuple):
    time: int
    before: object
    after: object
    is_claim: bool
    uses: amounts.FirstUses | None  # kept until the transaction ends


_Cell = tuple[Any, object]  # a field, and the key of a row


class _Writes:
    def __init__(self) -> None:
        self.open: dict[_Cell, list[_Write]] = {}
        self.committed: dict[_Cell, list[_Write]] = {}

    def add(self, cell: _Cell, write: _Write, is_open: bool) -> None:
        writes = self.open if is_open else self.committed
        writes[cell] = [*writes.pop(cell, ()), write][-_WRITES_MAX:]
        if len(writes) > _CELLS_MAX:
            del writes[next(iter(writes))]


def _add(connection: Any, cell: _Cell, before: object, after: object, is_claim: bool, is_locked: bool) -> None:
    writes = _writes.get(connection) or _writes.setdefault(connection, _Writes())
    is_open = is_in_transaction(connection)
    uses = amounts.follow(*cell, after) if is_locked and is_open and not are_equal(before, after) else None
    writes.add(cell, _Write(steady_ns(), before, keep(after), is_claim, uses), is_open)


def note_save(connection: Any, instance: Any, fields: Iterable[Any], loaded: Mapping[str, object]) -> None:
    """Call this under a lock, while `loaded` still has the values from before the save."""
    for field in fields:
        if field.attname in loaded and not field.primary_key:
            before, after = loaded[field.attname], vars(instance)[field.attname]
            _add(connection, (field, instance.pk), before, after, is_claim=False, is_locked=True)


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
                if (is_claim := name in conditions) or is_locked:
                    field, before = meta.get_field(name), keep(conditions[name]) if is_claim else _ANY
                    after = getattr(value, field.target_field.attname, value) if field.is_relation else value
                    for key in keys:
                        _add(connection, (field, key), before, after, is_claim, is_locked)


def _keys_in(key: Any, conditions: Mapping[str, Any]) -> set[object]:
    for name in "pk", key.attname:
        listed = [conditions[name]] if name in conditions else conditions.get(f"{name}__in")
        if isinstance(listed, _LISTS):
            return set(map(key.to_python, listed))
    return set()


def note_end(connection: Any, commits: bool) -> None:
    """Call this also after a rollback to a savepoint."""
    if (writes := _writes.get(connection)) and writes.open:
        ended, writes.open = writes.open, {}
        for cell, of_cell in ended.items() if commits else ():
            for write in filter(lambda each: each.is_claim, of_cell):
                writes.add(cell, write._replace(uses=None), is_open=False)


def last_value(connection: Any, field: Any, key: object, loaded: object, loaded_at: int) -> Any:
    """Return what this connection's writes have made of a loaded value, or Ellipsis."""
    writes, cell, value = _writes.get(connection), (field, key), loaded
    for write in (*writes.committed.get(cell, ()), *writes.open.get(cell, ())) if writes and loaded_at else ():
        if write.time > loaded_at and (write.before is _ANY or are_equal(value_of(write.before), value)):
            value = value_of(write.after)
    return ... if value is loaded else value
