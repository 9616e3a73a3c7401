# SPDX-License-Identifier: MIT
"""Refuses guarded work that writes through another bind. Each session has a list of the engines that it is guarding."""

import functools
from collections.abc import Callable
from typing import Any

from ..frameworks.second_databases import Stop, is_allowed, refuse
from ..sql.statements import is_write
from ..state.joins import Joins
from . import session_routing

_GUARDED = "_holdfast_guarded"


def watch(session: Any, engine: object) -> Stop:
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
    if guarded and engine not in guarded and not is_allowed(engine.url) and is_write(sql) and not _has_lock(connection):
        refuse(f"the database {guarded[-1].url.database!r}", f"another bind, to {engine.url.database!r}", "engine")


def _has_lock(connection: object) -> bool:
    joins = Joins.of(connection)
    return bool(joins and (joins.permission or any(hold.stamps for hold in joins.holds)))
