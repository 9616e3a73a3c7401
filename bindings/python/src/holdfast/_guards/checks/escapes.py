# SPDX-License-Identifier: MIT
"""Refuses guarded work that writes through another alias of Django, or another bind of its session.

Each thread of Django and each session has a list of the aliases or engines that it is guarding.
"""

import functools
from collections.abc import Callable
from typing import Any, NoReturn

from ..._errors import TransactionError
from ..drivers.lookup import class_names
from ..sql.statements import is_write
from ..state.joins import Joins
from . import session_routing
from .aliases import Aliases

Stop = Callable[[], None]

_GUARDED = "_holdfast_guarded"

_allowed: set[object] = set()  # aliases, and the URLs of engines
_guarded_aliases = Aliases()


def allow_second_database(database: Any) -> None:
    """Declare that guarded work may write to this database too, although Holdfast does not guard it there.

    Such a write may stay after a rollback, and a retry repeats it. That suits a log, but not the data that the lock or
    the key is for. Without this call, such a write raises TransactionError before it is sent.

    `database` is an alias of Django, or an Engine or AsyncEngine of SQLAlchemy. The declaration holds for the process.
    A session commits that bind before the bind that has the job's mark.
    """
    if isinstance(database, str):
        _allowed.add(database)
    elif {"sqlalchemy.Engine", "sqlalchemy.AsyncEngine"}.intersection(class_names(database.__class__)):
        _allowed.add(database.url)
    else:
        raise TypeError(f"pass an alias of Django or an engine of SQLAlchemy, not {type(database).__name__}")


def _refuse(guarded: str, other: str, argument: str) -> NoReturn:
    raise TransactionError(
        f"work that is guarded in {guarded} writes through {other}. That write would have no guard, could stay after a "
        "rollback, and be repeated by a retry. Give Holdfast the connection or session of the database that has the "
        f"data. If the write is intended, as for a log, call holdfast.allow_second_database({argument}), "
        "or pass lock_only=True"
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
    if guarded and alias not in guarded and alias not in _allowed and is_write(sql):
        _refuse(f"the alias {guarded[-1]!r}", f"the alias {alias!r}", repr(alias))
    return execute(sql, parameters, many, context)


# SQLAlchemy


def watch_binds(session: Any, engine: object) -> Stop:
    """Watch the session's other connections, until the returned function is called."""
    guarded = vars(session).get(_GUARDED, [])
    if _GUARDED not in vars(session):
        session_routing.keep_reads(session, guarded)
    _listen(session, "after_begin", _watch_bind, guarded)
    guarded.append(engine)
    transaction = session.get_transaction()
    for connection, *_ in transaction._connections.values():
        _watch_bind(session, transaction, connection)
    return functools.partial(guarded.remove, engine)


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
    if guarded and engine not in guarded and engine.url not in _allowed and is_write(sql) and not _has_lock(connection):
        _refuse(f"the database {guarded[-1].url.database!r}", f"another bind, to {engine.url.database!r}", "engine")


def _has_lock(connection: object) -> bool:
    joins = Joins.of(connection)
    return bool(joins and (joins.permission or any(hold.stamps for hold in joins.holds)))
