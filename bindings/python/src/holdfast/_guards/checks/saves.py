# SPDX-License-Identifier: MIT
"""Keeps a save of Django from undoing a rival's change, and a refresh from discarding one's own.

Django keeps no loaded values, so they are noted here. That must begin before the first lock.
"""

import sys
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from decimal import Decimal
from functools import partial, wraps
from typing import Any, NamedTuple, NoReturn
from weakref import WeakKeyDictionary, WeakSet

from ..._errors import OutdatedObject, TransactionError
from ..._native import steady_ns
from ..support.on_import import on_import
from ..support.values import CONSTANTS, are_equal, copy_of, is_time_of_visit

_ROWS_IN_QUERY = 500
_AMOUNTS = (int, float, Decimal)

_guards: dict[int, list[int]] = {}  # by the id of a connection: when its guards began
_uncommitted: WeakKeyDictionary[Any, _Transaction] = WeakKeyDictionary()  # by connection
_followed: WeakSet[Any] = WeakSet()  # the classes of models and of their relations that are watched


class _Loaded(NamedTuple):
    """What an object knows of its row, by the name of the field."""

    values: dict[str, Any]  # a value that can be changed in place is kept as a function which returns it
    times: dict[str, int]

    def __reduce__(self) -> tuple[object, ...]:
        """Another process may have another clock, or no Holdfast."""
        return tuple, ((self.values, {}),)


class _Transaction:
    """What a rollback must take back. Each savepoint begins a new step."""

    def __init__(self) -> None:
        self.steps: dict[str, int] = {}  # by savepoint
        self.before: WeakKeyDictionary[Any, dict[int, dict[str, Any]]] = WeakKeyDictionary()  # by state and step

    def take_back(self, first_step: int) -> None:
        """Without their times, the fields count as older than any lock."""
        for state, steps in list(self.before.items()):
            while steps and next(reversed(steps)) >= first_step:
                (values, times), old = state.holdfast_loaded, steps.popitem()[1]
                state.holdfast_loaded = _Loaded({**values, **old}, {name: times[name] for name in times.keys() - old})
                state.holdfast_undone = {name: values[name] for name in old if type(values[name]) in _AMOUNTS}


def watch(connection: object) -> Callable[[], None]:
    """Check the connection's saves, until the returned function is called."""
    key, begun = id(connection), steady_ns()
    _guards.setdefault(key, []).append(begun)

    def stop() -> None:
        _guards[key].remove(begun)
        if not _guards[key]:
            del _guards[key]

    return stop


def listen() -> None:
    def has_models(_name: str = "") -> bool:
        return hasattr(sys.modules.get("django.db.models.base"), "Model")

    _listen() if has_models() else on_import(has_models, _listen)


def _listen() -> None:
    """No signal follows a load, a refresh, a write in bulk or the end of a transaction."""
    from django.db.backends.base.base import BaseDatabaseWrapper
    from django.db.models import signals
    from django.db.models.base import Model
    from django.db.models.query import QuerySet

    Model.from_db = classmethod(_noting_load(Model.from_db.__func__))
    Model.refresh_from_db = _noting_refresh(Model.refresh_from_db)
    QuerySet.bulk_update = _checking_update(QuerySet.bulk_update)
    QuerySet.bulk_create = _checking_creation(QuerySet.bulk_create)
    BaseDatabaseWrapper.savepoint = _noting_savepoint(BaseDatabaseWrapper.savepoint)
    BaseDatabaseWrapper.savepoint_rollback = _noting_return(BaseDatabaseWrapper.savepoint_rollback)
    for name in "commit", "rollback", "close":
        setattr(BaseDatabaseWrapper, name, _noting_end(getattr(BaseDatabaseWrapper, name), name == "commit"))
    signals.pre_save.connect(_check_save)
    signals.post_save.connect(_note_save)


# What an object has loaded


def _noting_load(from_db: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(from_db)
    def load(model: Any, db: object, field_names: Any, values: Any, *args: object, **kwargs: object) -> Any:
        instance = from_db(model, db, field_names, values, *args, **kwargs)
        kept = {name: each if type(each) in CONSTANTS else _keep(each) for name, each in zip(field_names, values)}
        instance._state.holdfast_loaded = _Loaded(kept, dict.fromkeys(kept, steady_ns()))
        _follow_relations(instance)
        return instance

    return load


def _noting_refresh(refresh_from_db: Callable[..., None]) -> Callable[..., None]:
    @wraps(refresh_from_db)
    def refresh(instance: Any, using: object = None, fields: Any = None, *args: object, **kwargs: object) -> None:
        refresh_from_db(instance, using, fields, *args, **kwargs)
        _note(instance, fields)

    return refresh


def _note(instance: Any, names: Collection[str] | None) -> None:
    values, times = _loaded(instance)
    new = {field.attname: _keep(vars(instance)[field.attname]) for field in _fields(instance, names)}
    instance._state.holdfast_loaded = _Loaded({**values, **new}, {**times, **dict.fromkeys(new, steady_ns())})
    for name in new.keys() & _undone(instance):
        del _undone(instance)[name]


def _undone(instance: Any) -> dict[str, Any]:
    """Return the amounts whose save was rolled back. The object still has them."""
    return getattr(instance._state, "holdfast_undone", {})


def _keep(value: Any) -> object:
    """A file refers to its object. An expression such as F() has no value, which is kept as Ellipsis."""
    if type(value) in CONSTANTS:
        return value
    if hasattr(type(value), "chunks"):
        return value.name or ""
    return ... if hasattr(value, "resolve_expression") else copy_of(value) or ...


def _loaded(instance: Any) -> tuple[dict[str, Any], dict[str, int]]:
    return getattr(instance._state, "holdfast_loaded", ({}, {}))


def _old_value(instance: Any, name: str) -> Any:
    kept = _loaded(instance)[0].get(name, ...)
    return kept() if isinstance(kept, partial) else kept


def _fields(instance: Any, names: Collection[str] | None) -> list[Any]:
    """Return the named fields that are loaded."""
    fields = [field for field in instance._meta.concrete_fields if field.attname in vars(instance)]
    return [field for field in fields if names is None or field.name in names or field.attname in names]


# What an object has written


def _note_save(
    instance: Any, using: str | None = None, update_fields: Collection[str] | None = None, **_: object
) -> None:
    """An application that sends post_save itself may leave out the other arguments."""
    from django.db import DEFAULT_DB_ALIAS, connections

    connection, values = connections[using or DEFAULT_DB_ALIAS], _loaded(instance)[0]
    if connection.in_atomic_block or (connection.connection and not connection.get_autocommit()):
        transaction = _uncommitted.get(connection) or _uncommitted.setdefault(connection, _Transaction())
        before = transaction.before.setdefault(instance._state, {}).setdefault(len(transaction.steps), {})
        for field in _fields(instance, update_fields):
            before.setdefault(field.attname, values.get(field.attname, ...))
    _note(instance, update_fields)
    _follow_relations(instance)


def _noting_savepoint(savepoint: Callable[[Any], Any]) -> Callable[[Any], Any]:
    @wraps(savepoint)
    def begin(connection: Any) -> Any:
        if (sid := savepoint(connection)) and (transaction := _uncommitted.get(connection)):
            transaction.steps.setdefault(sid, len(transaction.steps) + 1)
        return sid

    return begin


def _noting_return(savepoint_rollback: Callable[[Any, str], None]) -> Callable[[Any, str], None]:
    @wraps(savepoint_rollback)
    def roll_back(connection: Any, sid: str) -> None:
        savepoint_rollback(connection, sid)
        if sid and (transaction := _uncommitted.get(connection)):
            transaction.take_back(transaction.steps.get(sid, 0))  # an unknown one is older than the first save

    return roll_back


def _noting_end(end: Callable[[Any], None], commits: bool) -> Callable[[Any], None]:
    @wraps(end)
    def ended(connection: Any) -> None:
        end(connection)
        if (transaction := _uncommitted.pop(connection, None)) and not commits:
            transaction.take_back(0)

    return ended


# Relations that load or write without a signal


def _is_new(a_class: Any) -> bool:
    if a_class in _followed:
        return False
    _followed.add(a_class)
    return True


def _follow_relations(instance: Any) -> None:
    if not _is_new(model := instance.__class__):
        return
    with suppress(Exception):  # a model may be used before the others are loaded
        for field in model._meta.get_fields():
            if field.one_to_one and field.concrete and issubclass(model, field.related_model):
                _note_parents(type(getattr(model, field.name)))
            elif field.one_to_many and field.auto_created:
                _note_additions(type(getattr(instance, field.get_accessor_name())), field.field.name)
            elif field.one_to_many:  # a GenericRelation
                keys = field.content_type_field_name, field.object_id_field_name
                _note_additions(type(getattr(instance, field.name)), *keys)


def _note_parents(descriptor_class: Any) -> None:
    """Django builds the object of a parent class from the child's values, without a query."""
    get = descriptor_class.__get__
    if not _is_new(descriptor_class):
        return

    def get_and_note(descriptor: object, child: Any, *args: object, **kwargs: object) -> Any:
        parent = get(descriptor, child, *args, **kwargs)
        if child is not None and type(parent) in type(child).__mro__[1:] and not _loaded(parent)[0]:
            parent._state.holdfast_loaded = _Loaded(*_loaded(child))
        return parent

    descriptor_class.__get__ = get_and_note


def _note_additions(manager_class: Any, *foreign_key: str) -> None:
    """add() writes the foreign key with update()."""
    add = manager_class.add
    if not _is_new(manager_class):
        return

    @wraps(add)
    def add_and_note(manager: object, *objs: Any, **options: object) -> None:
        add(manager, *objs, **options)
        for instance in objs:
            _note_save(instance, instance._state.db, foreign_key)

    manager_class.add = add_and_note


# Saves


def _check_save(instance: Any, using: str, update_fields: Collection[str] | None, **_: object) -> None:
    if _guards:
        _check([instance], using, update_fields)


def _checking_update(bulk_update: Callable[..., object]) -> Callable[..., object]:
    @wraps(bulk_update)
    def update(queryset: Any, objs: Iterable[Any], fields: Any, *args: object, **kwargs: object) -> object:
        objs, using = tuple(objs), queryset.select_for_update().db
        _check_many(objs, using, fields)
        count = bulk_update(queryset, objs, fields, *args, **kwargs)
        for instance in objs:
            _note_save(instance, using, fields)
        return count

    return update


def _checking_creation(bulk_create: Callable[..., object]) -> Callable[..., object]:
    @wraps(bulk_create)
    def create(queryset: Any, objs: Iterable[Any], *args: Any, **kwargs: Any) -> object:
        options = dict(zip(("batch_size", "ignore_conflicts", "update_conflicts", "update_fields"), args), **kwargs)
        objs, updated = list(objs), (options.get("update_conflicts") and options.get("update_fields")) or ()
        using = queryset.select_for_update().db
        _check_many(objs if updated else (), using, updated)
        created = bulk_create(queryset, objs, *args, **kwargs)
        for instance in objs:
            had_row = (updated or options.get("ignore_conflicts")) and _has_its_key(instance)
            if instance.pk is not None:  # MySQL returns no keys
                _note_save(instance, using, updated if had_row else None)
        return created

    return create


def _check_many(instances: Sequence[Any], using: str, names: Collection[str]) -> None:
    for start in range(0, len(instances) if _guards else 0, _ROWS_IN_QUERY):
        _check(instances[start : start + _ROWS_IN_QUERY], using, names)


def _check(instances: Collection[Any], using: str, names: Collection[str] | None) -> None:
    """This locks the rows, as their write will."""
    from django.db import connections

    guards = _guards.get(id(connections[using]))
    due = [(each, old) for each in instances if guards and (old := _fields_at_risk(each, using, names, guards[-1]))]
    if not due or connections[using].get_autocommit():  # a callback of on_commit() is past the lock
        return
    no_key = connections[using].features.has_select_for_no_key_update
    rows = type(due[0][0])._base_manager.using(using).select_for_update(no_key=no_key).order_by()
    columns = {field.attname for _, fields in due for field in fields}
    found = {row["pk"]: row for row in rows.filter(pk__in=[each.pk for each, _ in due]).values("pk", *columns)}
    for instance, fields in due:
        own = rows.filter(pk=instance.pk)
        if not (row := found.get(instance.pk) or next(iter(own.values("pk", *columns)), None)):
            _refuse(f"the row of this {type(instance).__name__} has been deleted")
        for field in fields:
            _refuse_repeated_change(instance, field)
            if _would_undo(instance, field, row[field.attname], own):
                _refuse(f"{type(instance).__name__}.{field.name} has changed in the database")


def _fields_at_risk(instance: Any, using: str, names: Collection[str] | None, since: int) -> list[Any]:
    """Return those that the save writes, although they were loaded before the guard. A copy of a row has none."""
    from django.db import router

    (values, times), own = _loaded(instance), vars(instance)
    if instance._state.adding or not _has_its_key(instance):
        return []
    if using not in (instance._state.db, router.db_for_write(type(instance), instance=instance)):
        return []
    return [
        field
        for field in _fields(instance, names)
        if times.get(field.attname, 0) < since
        and values.get(field.attname, ...) is not ...
        and not hasattr(own[field.attname], "resolve_expression")
        and not (getattr(field, "generated", False) or getattr(field, "auto_now", False))
    ]


def _has_its_key(instance: Any) -> bool:
    keys = [field.attname for field in instance._meta.concrete_fields if field.primary_key]
    return all(_old_value(instance, name) == vars(instance).get(name) for name in keys)


def _would_undo(instance: Any, field: Any, stored: Any, row: Any) -> bool:
    """A value that the program has saved itself may differ from its stored form."""
    old, own = _old_value(instance, field.attname), vars(instance)[field.attname]
    if are_equal(old, stored) or (is_time_of_visit(old, own, stored) and own != old):
        return False
    with suppress(Exception):  # a field of the application's may lack these conversions
        if isinstance(stored, Decimal):
            return bool(2 * abs(field.to_python(old) - stored) > Decimal(10) ** -field.decimal_places)
        if are_equal(field.to_python(old), stored):
            return False
        row = row.filter(**{field.attname: old})
        return (
            not (isinstance(old, (dict, list, tuple, float)) or not isinstance(old, type(stored))) or not row.exists()
        )
    return True


def _refuse_repeated_change(instance: Any, field: Any) -> None:
    """A retry of `balance -= 30` would begin with the amount that the failed try has left in the object."""
    old, undone, own = (
        _old_value(instance, field.attname),
        _undone(instance).get(field.attname),
        vars(instance)[field.attname],
    )
    with suppress(TypeError):  # one of them is no number
        if own != undone and own - undone == undone - old:
            raise OutdatedObject(
                f"{type(instance).__name__}.{field.name} still had a change that was rolled back, so this save would "
                "make it twice; pass the object as refresh=[...], or load it after the lock"
            )


def _refuse(change: str) -> NoReturn:
    raise OutdatedObject(
        f"{change} since the object was loaded, and this save would undo that; pass the object as refresh=[...], or "
        "load it after the lock. If the cause is your own update(), call refresh_from_db() after it. If the save "
        "should overwrite the row, pass lock_only=True"
    )


# Refreshes


def note_current(instance: Any) -> None:
    """The object was loaded ahead of the lock, which has had no holder since."""
    _note(instance, None)


@contextmanager
def refreshing(instance: Any, locked_at: int) -> Iterator[None]:
    """Surround a refresh. The changes may be wanted, or be left from a failed attempt, so the program must choose."""
    instance = getattr(getattr(instance, "save", None), "__self__", instance)  # request.user is only a lazy proxy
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
    old = {name: _old_value(instance, name) for name, at in _loaded(instance)[1].items() if at > since and name in own}
    return {name: own[name] for name, value in old.items() if value is not ... and not are_equal(own[name], value)}
