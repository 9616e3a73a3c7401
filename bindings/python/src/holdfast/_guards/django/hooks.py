# SPDX-License-Identifier: MIT
"""Tells the check of saves what Django loads and writes. The app holdfast.django installs these hooks.

Without that app, the first call that gets a connection does. No signal follows a load, a refresh, a write in bulk or
the end of a transaction, so methods are wrapped.
"""

import re
import threading
from collections.abc import Callable, Collection, Iterable, Sequence
from contextlib import suppress
from functools import wraps
from typing import Any
from weakref import WeakSet, ref

from . import copies, loaded_fields, own_writes, peers, rollbacks, row_locks, saves
from .loaded_fields import Load, kept_row

Method = Callable[..., Any]

_CONSTANT_KINDS = re.compile(r"\w*(Auto|Integer|Boolean|Char|Slug|Text|Float|Decimal|Date|Time|Duration|UUID)Field")

_starting = threading.Lock()
_is_listening = False
_followed: WeakSet[Any] = WeakSet()  # the functions, and the classes of relations, that are watched


def listen() -> None:
    global _is_listening
    if not _is_listening:
        with _starting:
            if not _is_listening:
                _install()
                _is_listening = True


def _install() -> None:
    from django.db.backends.base.base import BaseDatabaseWrapper
    from django.db.models import signals
    from django.db.models.base import Model, ModelState
    from django.db.models.query import QuerySet

    wrappers: dict[type, dict[str, Callable[[Method], Method]]] = {
        Model: {"refresh_from_db": _noting_refresh, "__setstate__": _noting_copy},
        QuerySet: {
            "filter": _noting_filter,
            "update": _noting_update,
            "bulk_update": _checking_update,
            "bulk_create": _checking_creation,
        },
        BaseDatabaseWrapper: {
            "set_autocommit": _noting_start,
            "savepoint": _noting_savepoint,
            "savepoint_rollback": _noting_return,
            "commit": lambda end: _noting_end(end, commits=True),
            "rollback": _noting_end,
            "close": _noting_end,
        },
    }
    for owner, of_owner in wrappers.items():
        for name, wrap in of_owner.items():
            setattr(owner, name, wraps(method := getattr(owner, name))(wrap(method)))
    copies.listen(ModelState)
    signals.class_prepared.connect(_note_loads_of)
    _note_loads_below(Model)
    signals.pre_save.send = _before_receivers(signals.pre_save.send, saves.check_save, Model)
    signals.post_save.send = _before_receivers(signals.post_save.send, _note_save, Model)


# Loads


def _note_loads_below(model: Any) -> None:
    _note_loads_of(model)
    for subclass in type.__subclasses__(model):
        _note_loads_below(subclass)


def _note_loads_of(sender: Any, **_: object) -> None:
    """A model's own from_db() need not call that of its base."""
    owner = next(base for base in sender.__mro__ if "from_db" in vars(base))
    method = vars(owner)["from_db"]
    if isinstance(method, classmethod) and _is_new(method.__func__):
        _is_new(noting := _noting_load(method.__func__))
        owner.from_db = classmethod(noting)


def _noting_load(from_db: Method) -> Method:
    @wraps(from_db)
    def load(model: Any, db: object, field_names: Any, values: Any, *args: object, **kwargs: object) -> Any:
        instance = from_db(model, db, field_names, values, *args, **kwargs)
        try:
            known = model._meta.holdfast
        except AttributeError:
            known = _meet(instance)
        if (last := known.last_load).names is not field_names:
            last = known.last_load = peers.load_of(model, field_names, kwargs.get("fetch_mode"))
        state = instance._state
        state.holdfast_loaded = values if known.is_constant and type(values) is tuple else kept_row(values)
        state.holdfast_load = last
        if last.peers is not None:
            last.peers.append(ref(instance))
        return instance

    return load


class _Known:
    """A model. It is constant if none of its values can be changed in place, so that a load copies none."""

    def __init__(self, meta: Any) -> None:
        self.is_constant, self.last_load = all(map(_is_constant, meta.concrete_fields)), Load([], 0)


def _meet(instance: Any) -> _Known:
    _follow_relations(instance)
    known = instance._meta.holdfast = _Known(instance._meta)
    return known


def _is_constant(field: Any) -> bool:
    is_scalar = not hasattr(field, "from_db_value") and _CONSTANT_KINDS.fullmatch(field.get_internal_type())
    return bool(field.is_relation or is_scalar)


def _noting_refresh(refresh_from_db: Method) -> Method:
    def refresh(instance: Any, using: object = None, fields: Any = None, *args: object, **kwargs: object) -> None:
        fields = fields if fields is None or isinstance(fields, Collection) else list(fields)
        refresh_from_db(instance, using, fields, *args, **kwargs)
        loaded_fields.note_fields(instance, fields)

    return refresh


def _noting_copy(setstate: Method) -> Method:
    def restore(instance: Any, state: object) -> None:
        setstate(instance, state)
        copies.note_restored(instance)

    return restore


# Writes


def _before_receivers(send: Method, step: Method, model: type) -> Method:
    """A receiver would show among the application's own, and a test's mute_signals() would remove it."""
    from django.db import DEFAULT_DB_ALIAS

    @wraps(send)
    def announce(sender: object, **named: Any) -> object:
        if isinstance(instance := named.get("instance"), model):  # an application may send the signal itself
            step(instance, named.get("using") or DEFAULT_DB_ALIAS, named.get("update_fields"))
        return send(sender, **named)

    return announce


def _note_save(instance: Any, using: str, update_fields: Collection[str] | None) -> None:
    from django.db import connections

    connection = connections[using]
    if (is_guarded := saves.is_guarded(connection)) and loaded_fields.has_note(instance):
        fields, note = loaded_fields.fields_of(instance, update_fields), loaded_fields.note_of(instance)
        own_writes.note_save(connection, instance, fields, note.values)
    rollbacks.note_save(instance, connection, update_fields, is_guarded)
    loaded_fields.note_fields(instance, update_fields)
    if not hasattr(instance._meta, "holdfast"):
        _meet(instance)


def _noting_filter(filter_: Method) -> Method:
    def narrow(queryset: Any, /, *args: object, **conditions: object) -> object:
        filtered = filter_(queryset, *args, **conditions)
        own_writes.note_filter(queryset, filtered, conditions)
        return filtered

    return narrow


def _noting_update(update: Method) -> Method:
    def write(queryset: Any, /, **values: object) -> object:
        from django.db import connections

        count = update(queryset, **values)
        if count and own_writes.has_conditions(queryset):
            connection = connections[queryset.db]
            own_writes.note_update(connection, queryset, values, count, saves.is_guarded(connection))
        return count

    return write


def _checking_update(bulk_update: Method) -> Method:
    def update(queryset: Any, objs: Iterable[Any], fields: Any, *args: object, **kwargs: object) -> object:
        objs = tuple(objs)
        saves.check_many(objs, queryset, fields)
        count = bulk_update(queryset, objs, fields, *args, **kwargs)
        _note_saves(objs, queryset, fields)
        return count

    return update


def _checking_creation(bulk_create: Method) -> Method:
    def create(queryset: Any, objs: Iterable[Any], *args: Any, **kwargs: Any) -> object:
        options = dict(zip(("batch_size", "ignore_conflicts", "update_conflicts", "update_fields"), args), **kwargs)
        objs, updated = list(objs), (options.get("update_conflicts") and options.get("update_fields")) or ()
        saves.check_many(objs if updated else (), queryset, updated)
        may_have_rows = updated or options.get("ignore_conflicts")
        had_rows = {id(each) for each in objs if may_have_rows and saves.has_its_row(each)}
        created = bulk_create(queryset, objs, *args, **kwargs)
        _note_saves([each for each in objs if id(each) in had_rows], queryset, updated)
        _note_saves([each for each in objs if id(each) not in had_rows and each.pk is not None], queryset, None)
        return created

    return create


def _note_saves(instances: Sequence[Any], queryset: Any, names: Collection[str] | None) -> None:
    using = queryset.db if instances else ""
    for instance in instances:
        _note_save(instance, using, names)


# Transactions


def _noting_start(set_autocommit: Method) -> Method:
    def switch(connection: Any, *args: object, **kwargs: object) -> None:
        if connection.autocommit and not connection.in_atomic_block:
            row_locks.note_start(connection)
        set_autocommit(connection, *args, **kwargs)

    return switch


def _noting_savepoint(savepoint: Method) -> Method:
    def begin(connection: Any) -> Any:
        if sid := savepoint(connection):
            rollbacks.note_savepoint(connection, sid)
        return sid

    return begin


def _noting_return(savepoint_rollback: Method) -> Method:
    def roll_back(connection: Any, sid: str) -> None:
        savepoint_rollback(connection, sid)
        if sid:
            rollbacks.note_return(connection, sid)
            own_writes.note_end(connection, commits=False)

    return roll_back


def _noting_end(end: Method, commits: bool = False) -> Method:
    def ended(connection: Any) -> None:
        end(connection)
        rollbacks.note_end(connection, commits)
        own_writes.note_end(connection, commits)
        row_locks.note_start(connection)

    return ended


# Relations that load or write without a signal


def _is_new(item: Any) -> bool:
    if item in _followed:
        return False
    _followed.add(item)
    return True


def _follow_relations(instance: Any) -> None:
    model = instance.__class__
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
        if child is not None and type(parent) in type(child).__mro__[1:] and not loaded_fields.has_note(parent):
            parent._state.holdfast_loaded = loaded_fields.note_of(child)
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
