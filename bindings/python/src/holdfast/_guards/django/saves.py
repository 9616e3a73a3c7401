# SPDX-License-Identifier: MIT
"""Keeps a save of Django from undoing a rival's change, and a refresh from discarding one's own."""

from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager, suppress
from decimal import Decimal
from itertools import batched
from typing import Any, NoReturn

from ..._errors import OutdatedObject, TransactionError
from ..._native import steady_ns
from ..support.values import are_equal
from . import amounts, own_writes
from .loaded_fields import UNSEEN, fields_of, note_fields, note_of, old_value

_ROWS_IN_QUERY = 500

_guards: dict[int, list[int]] = {}  # by the id of a connection: when its guards began


def watch(connection: object) -> Callable[[], None]:
    """Check the connection's saves, until the returned function is called."""
    key, begun = id(connection), steady_ns()
    _guards.setdefault(key, []).append(begun)

    def stop() -> None:
        _guards[key].remove(begun)
        if not _guards[key]:
            del _guards[key]

    return stop


def is_guarded(connection: object) -> bool:
    return id(connection) in _guards


# Saves


def check_save(instance: Any, using: str, update_fields: Collection[str] | None) -> None:
    if _guards:
        _check([instance], using, update_fields)


def check_many(instances: Sequence[Any], queryset: Any, names: Collection[str]) -> None:
    for some in batched(instances if _guards else (), _ROWS_IN_QUERY, strict=False):
        _check(some, queryset.select_for_update().db, names)


def _check(instances: Collection[Any], using: str, names: Collection[str] | None) -> None:
    """This locks the rows, as their write will."""
    from django.db import connections

    guards = _guards.get(id(connection := connections[using]))
    due = [(each, old) for each in instances if guards and (old := _fields_at_risk(each, using, names, guards[-1]))]
    if not due or connection.get_autocommit():  # a callback of on_commit() is past the lock
        return
    for instance, fields in due:
        _refuse_unseen(instance, fields)
    no_key = connection.features.has_select_for_no_key_update
    rows = type(due[0][0])._base_manager.using(using).select_for_update(no_key=no_key).order_by()
    columns = {field.attname for _, fields in due for field in fields}
    found = {row["pk"]: row for row in rows.filter(pk__in=[each.pk for each, _ in due]).values("pk", *columns)}
    for instance, fields in due:
        own = rows.filter(pk=instance.pk)
        if not (row := found.get(instance.pk) or next(iter(own.values("pk", *columns)), None)):
            _refuse(f"the row of this {type(instance).__name__} has been deleted")
        for field in fields:
            _refuse_repeated_change(instance, field)
            if _would_undo(connection, instance, field, row[field.attname], own, is_listed=names is not None):
                _refuse_change(instance, field)


def _fields_at_risk(instance: Any, using: str, names: Collection[str] | None, since: int) -> list[Any]:
    """Return those that the save writes, although they were loaded before the guard. A copy of a row has none."""
    from django.db import router

    if not has_its_row(instance):
        return []
    if using not in (instance._state.db, router.db_for_write(type(instance), instance=instance)):
        return []
    (values, times, _), own = note_of(instance), vars(instance)
    return [
        field
        for field in fields_of(instance, names)
        if times.get(field.attname, 0) < since
        and values.get(field.attname, ...) is not ...
        and not hasattr(own[field.attname], "resolve_expression")
        and not (getattr(field, "generated", False) or getattr(field, "auto_now", False))
    ]


def has_its_row(instance: Any) -> bool:
    """Return whether the object has been loaded or saved, and has kept its key."""
    if instance._state.adding or instance.pk is None:
        return False
    keys = [field.attname for field in instance._meta.concrete_fields if field.primary_key]
    return all(old_value(instance, name) in (UNSEEN, vars(instance).get(name)) for name in keys)


def _would_undo(connection: Any, instance: Any, field: Any, stored: Any, row: Any, is_listed: bool) -> bool:
    old, loaded_at = old_value(instance, field.attname), note_of(instance).loaded_at(field.attname)
    if not differs(field, old, stored, row):
        return False
    own = vars(instance)[field.attname]
    only_sure = _may_build_on(old, own, field, is_listed=False)
    written = own_writes.last_value(connection, (field, instance.pk), old, loaded_at, only_sure)
    if written is ... or differs(field, written, stored, row):
        return True
    if amounts.is_current(instance, field):
        return False
    return _may_build_on(old, own, field, is_listed) and differs(field, own, stored, row)


def _may_build_on(old: object, own: object, field: Any, is_listed: bool) -> bool:
    """The program may replace its own write, but not by accident, nor by a sum or an edit of the value before it."""
    if isinstance(old, (dict, list)) or (type(old) in amounts.AMOUNTS and not (field.choices or field.is_relation)):
        return True
    return not is_listed and are_equal(old, own)


def differs(field: Any, old: Any, stored: Any, row: Any) -> bool:
    """A value that the program has saved itself may differ from its stored form."""
    if are_equal(old, stored) or _is_stored_as(field, old, stored, row.db):
        return False
    with suppress(Exception):  # a field of the application's may lack these conversions
        if isinstance(stored, Decimal):
            return bool(2 * abs(field.to_python(old) - stored) > Decimal(10) ** -field.decimal_places)
        if are_equal(field.to_python(old), stored):
            return False
        row = row.filter(**{field.attname: _for_lookup(field, old)})
        return (
            not (isinstance(old, (dict, list, tuple, float)) or not isinstance(old, type(stored))) or not row.exists()
        )
    return True


def _for_lookup(field: Any, value: object) -> object:
    """The lookup of an ArrayField cannot send members such as JSON by itself."""
    from django.db.models import Value

    return Value(value, output_field=field) if hasattr(field, "base_field") else value


def _is_stored_as(field: Any, value: object, stored: object, using: str) -> bool:
    """A field may change a value on its way to the database, as from "" to NULL."""
    from django.db import connections

    with suppress(Exception):  # from_db_value() may not take the form that is sent
        sent = field.get_db_prep_save(value, connection := connections[using])
        if hasattr(field, "from_db_value"):
            sent = field.from_db_value(sent, None, connection)
        return are_equal(sent, stored)
    return False


def _refuse_unseen(instance: Any, fields: Collection[Any]) -> None:
    if any(old_value(instance, field.attname) is UNSEEN for field in fields):
        raise OutdatedObject(
            f"Holdfast has not seen the load of this {type(instance).__name__}, and cannot tell whether its save would "
            "undo a change; add 'holdfast.django' to INSTALLED_APPS, pass the object as refresh=[...], or load it "
            "after the lock. If the save should overwrite the row, pass lock_only=True"
        )


def _refuse_repeated_change(instance: Any, field: Any) -> None:
    """A retry of `balance -= 30` would begin with the amount that the failed try has left in the object."""
    name = field.attname
    old, undone, own = old_value(instance, name), note_of(instance).undone.get(name), vars(instance)[name]
    with suppress(TypeError):  # one of them is no number
        may_repeat = undone and undone.may_be_read and undone.amount != old
        if undone and may_repeat and own - undone.amount in (undone.amount - old, undone.first_change):
            raise OutdatedObject(
                f"{type(instance).__name__}.{field.name} still had a change that was rolled back, so this save would "
                "make it twice; pass the object as refresh=[...], or load it after the lock. If the value is right, "
                "pass lock_only=True"
            )


def _refuse_change(instance: Any, field: Any) -> NoReturn:
    subject = f"{type(instance).__name__}.{field.name}"
    if note_of(instance).is_from_pickle(field.attname):
        raise OutdatedObject(
            f"{subject} has changed in the database, or in the object before it was pickled, so this save may undo a "
            "change; load the object after the lock, and repeat your edits on it, because refresh= would discard "
            "them. If the save should overwrite the row, pass lock_only=True"
        )
    _refuse(f"{subject} has changed in the database")


def _refuse(change: str) -> NoReturn:
    raise OutdatedObject(
        f"{change} since the object was loaded, and this save would undo that; pass the object as refresh=[...], or "
        "load it after the lock, and make your edits after that. The cause may also be your own write or its trigger; "
        "call refresh_from_db() after that write. If the save should overwrite the row, pass lock_only=True"
    )


# Refreshes


def unwrapped(instance: Any) -> Any:
    """request.user is only a lazy proxy."""
    return getattr(getattr(instance, "save", None), "__self__", instance)


def note_current(instance: Any) -> None:
    """The object was loaded ahead of the lock, which has had no holder since."""
    note_fields(unwrapped(instance), None)


@contextmanager
def refreshing(instance: Any, locked_at: int) -> Iterator[None]:
    """Surround a refresh. The changes may be wanted, or be left from a failed attempt, so the program must choose."""
    instance = unwrapped(instance)
    changes = _changes(instance, locked_at) if hasattr(instance, "_state") else {}
    yield
    if lost := [name for name, value in changes.items() if value != vars(instance).get(name)]:
        vars(instance).update(changes)
        raise TransactionError(
            f"{instance.__class__.__name__}.{lost[0]} has an unsaved change that was made under this lock, and "
            "refresh= would discard it; call save() before you lock again, or refresh_from_db() to drop the change"
        )


def _changes(instance: Any, since: int) -> dict[str, object]:
    own = vars(instance)
    old = {
        name: old_value(instance, name) for name, at in note_of(instance).times.items() if at > since and name in own
    }
    return {name: own[name] for name, value in old.items() if value is not ... and not are_equal(own[name], value)}
