# SPDX-License-Identifier: MIT
"""Warns of guarded work that writes through another alias of Django, or another bind of its session.

Each thread of Django and each session has a list of the aliases or engines that it is guarding.
"""

from __future__ import annotations

import functools
import logging
import re
from collections.abc import Callable
from typing import Any

from ..drivers.lookup import class_names
from ..state.joins import Joins
from ..support.first_time import is_first_time
from . import session_routing
from .aliases import Aliases

Stop = Callable[[], None]

_GUARDED = "_holdfast_guarded"
_WRITES = re.compile(
    r"(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*"
    r"(?:INSERT|UPDATE|DELETE|REPLACE|MERGE|TRUNCATE|WITH\b.*[()]\s*(?:INSERT|UPDATE|DELETE|MERGE))\b"
    r"(?!\s+(?:INTO\s+)?holdfast_)",  # SQLite's guards are writes
    re.I | re.S,
)

# Both are by alias, or by the URL of an engine.
_allowed: set[object] = set()
_warned: dict[object, object] = {}

_guarded_aliases = Aliases()

log = logging.getLogger("holdfast")


def allow_second_database(database: Any) -> None:
    """Declare that guarded work may write to this database too, although Holdfast does not guard it there.

    Such a write may stay after a rollback, and a retry repeats it. That suits a log, but not the data that the lock or
    the key is for. Without this call, Holdfast logs a warning at the first such write. If the database is a bind of the
    guarded session, a call with `commit=True` or `retries`, or `once_in()` with a lock, also raises TransactionError.

    `database` is an alias of Django, or an Engine or AsyncEngine of SQLAlchemy. The declaration holds for the process.
    A session commits that bind before the bind that has the job's mark.
    """
    if isinstance(database, str):
        _allowed.add(database)
    elif {"sqlalchemy.Engine", "sqlalchemy.AsyncEngine"}.intersection(class_names(database.__class__)):
        _allowed.add(database.url)
    else:
        raise TypeError(f"pass an alias of Django or an engine of SQLAlchemy, not {type(database).__name__}")


def is_allowed(engine: Any) -> bool:
    return engine.url in _allowed


def _is_first_write(database: object, sql: object) -> bool:
    if database in _allowed or database in _warned or not (isinstance(sql, str) and _WRITES.match(sql)):
        return False
    return is_first_time(_warned, database)


def _warn(guarded: str, other: str, argument: str) -> None:
    log.warning(
        "work that is guarded in %s writes through %s. That write has no guard, may stay after a rollback, and is "
        "repeated by a retry. Give Holdfast the connection or session of the database that has the data. If the write "
        "is intended, as for a log, call holdfast.allow_second_database(%s)",
        guarded,
        other,
        argument,
    )


# Django


def watch_aliases(guarded: object) -> Stop:
    """Watch the other connections of this thread, until the returned function is called."""
    from django.db import connections

    if len(connections.settings) == 1:
        return lambda: None
    for connection in connections.all(initialized_only=True):
        _watch_alias(connection)
    _watch_new_aliases()
    return _guarded_aliases.add(guarded)


@functools.cache
def _watch_new_aliases() -> None:
    from django.db.backends.signals import connection_created

    connection_created.connect(_watch_alias)


def _watch_alias(connection: Any, **_: object) -> None:
    if _check_alias not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _check_alias)  # the end of an execute_wrapper() removes the last one


def _check_alias(execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any) -> object:
    guarded, alias = _guarded_aliases.current(), context["connection"].alias
    if guarded and alias not in guarded and _is_first_write(alias, sql):
        _warn(f"the alias {guarded[-1]!r}", f"the alias {alias!r}", repr(alias))
    return execute(sql, parameters, many, context)


# SQLAlchemy


def watch_binds(session: Any, engine: object) -> Stop:
    """Watch the session's other connections, until the returned function is called."""
    guarded = vars(session).get(_GUARDED, [])
    if _GUARDED not in vars(session) and session_routing.may_route(session):
        _watch_reads(session, guarded)
    _listen(session, "after_begin", _watch_bind, guarded)
    guarded.append(engine)
    transaction = session.get_transaction()
    for connection, *_ in transaction._connections.values():
        _watch_bind(session, transaction, connection)
    return functools.partial(guarded.remove, engine)


def _watch_reads(session: object, guarded: list[Any]) -> None:
    from sqlalchemy import event

    event.listen(session, "do_orm_execute", functools.partial(session_routing.check_read, guarded))


def _listen(target: object, name: str, listener: Callable[..., None], guarded: list[Any]) -> None:
    from sqlalchemy import event

    if _GUARDED not in vars(target):
        event.listen(target, name, listener)
    setattr(target, _GUARDED, guarded)


def _watch_bind(session: object, _transaction: object, connection: Any) -> None:
    guarded = getattr(session, _GUARDED, None)
    if guarded and connection.engine not in guarded:
        _listen(connection, "before_cursor_execute", _check_bind, guarded)


def _check_bind(connection: Any, _cursor: object, sql: str, *_: object) -> None:
    guarded, engine = getattr(connection, _GUARDED, None), connection.engine
    if guarded and engine not in guarded and not Joins.of(connection) and _is_first_write(engine.url, sql):
        _warn(f"the database {guarded[-1].url.database!r}", f"another bind, to {engine.url.database!r}", "engine")
