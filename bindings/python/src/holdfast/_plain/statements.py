# SPDX-License-Identifier: MIT
"""Hears the statements of Django and SQLAlchemy, and tells their transactions which plain locks the caller holds."""

import sys
import threading
from collections.abc import Callable
from functools import partial
from typing import Any
from weakref import WeakSet

from .._caller import Caller, registered
from .._guards.django.open_transactions import OfDjango, has_django
from .._guards.django.statements import wrap_all
from .._guards.frameworks.open_transactions import Kind
from .._guards.sql.statements import may_block
from .._guards.sqlalchemy import events, history
from .._guards.sqlalchemy.open_transactions import OfSQLAlchemy
from .keeping import Keeping
from .transactions import Transaction

holders: WeakSet[Caller] = WeakSet()  # of plain locks. While it is empty, no statement looks for its caller's
_this_thread = threading.local()


def note_statement(connection: Any, sql: object, parameters: object, kind: type[Kind]) -> None:
    if not kind.is_open(connection):
        return
    held = _held() if holders else []
    transaction = Transaction.of(connection)
    if transaction or held or kind.has_sessions or may_block(sql):
        (transaction or Transaction(connection, kind)).note(sql, parameters, held)


def note_lock(connection: Any) -> None:
    """Call this after a lock or a guard in a framework's transaction, whose statement may have gone unheard."""
    kind = OfDjango if hasattr(connection, "atomic_blocks") else OfSQLAlchemy
    transaction = Transaction.of(connection) or Transaction(connection, kind)
    transaction.visit()
    transaction.note_blocking()


def _held() -> list[Keeping]:
    return [each for caller in registered() for each in getattr(caller, "plain_locks", ()) if each.is_held]


def has_frameworks() -> bool:
    return "sqlalchemy" in sys.modules or "django.db" in sys.modules


def watch_frameworks() -> bool:
    """Return whether the program uses one."""
    if has_sqlalchemy := "sqlalchemy" in sys.modules:
        events.listen_to_engines()
    return _watch_django() or has_sqlalchemy


def _watch_django() -> bool:
    """Watch this thread's connections, and all that are opened later."""
    if hasattr(_this_thread, "is_watched"):
        return True
    if "django.db" not in sys.modules or not has_django():
        return False
    for connection in wrap_all(_around_statement):
        if OfDjango.is_open(connection) and OfDjango.may_have_written(connection):
            note_lock(connection)
    _this_thread.is_watched = True
    return True


def _around_statement(
    execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any
) -> object:
    note_statement(context["connection"], sql, parameters, OfDjango)
    return execute(sql, parameters, many, context)


history.observers.append(partial(note_statement, kind=OfSQLAlchemy))
