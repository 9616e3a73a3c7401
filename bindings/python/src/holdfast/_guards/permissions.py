# SPDX-License-Identifier: MIT
"""Keeps the ledger of a framework's transaction, and takes MySQL's permissions back when their locks end.

The frameworks' hooks show each statement, so they also show a savepoint in plain SQL. A restore goes before the commit
or rollback, because a proxy may choose another server afterwards. If it fails, the connection is closed.
"""

from __future__ import annotations

import weakref
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Any

from .drivers import first_row
from .joins import Joins
from .ledger import Ledger
from .refusals import ends_mysql_transaction

_WATCHED = "_holdfast_has_ledger"


def _ledger_of(connection: object) -> Ledger | None:
    joins = Joins.of(connection)
    return joins.ledger if joins else None


def _note(connection: object, sql: object) -> str | None:
    ledger = _ledger_of(connection)
    return ledger.note(sql) if ledger else None


def _note_error(connection: object, error: BaseException) -> str | None:
    ledger = _ledger_of(connection)
    return ledger.forget() if ledger and ledger.restore and ends_mysql_transaction(error) else None


def _revoke(ledger: Ledger, send: Callable[[str], object], close: Callable[[], object]) -> None:
    sql, ledger.restore = ledger.restore, None
    try:
        if sql:
            send(sql)
    except BaseException:
        with suppress(Exception):
            close()
        raise


# Django


def watch_django(connection: Any) -> None:
    if _around_statement not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _around_statement)  # the end of an execute_wrapper() removes the last one


def _around_statement(
    execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any
) -> object:
    connection = context["connection"]
    if restore := _note(connection, sql):
        _send_past_django(connection, restore)
    try:
        return execute(sql, parameters, many, context)
    except Exception as error:
        if restore := _note_error(connection, error):
            _send_past_django(connection, restore)
        raise


def _send_past_django(connection: Any, sql: str) -> None:
    """Django's own cursor refuses all statements after an error."""
    with connection.wrap_database_errors:
        first_row(connection.connection.cursor(), sql, ())


def revoke_in_django(connection: Any) -> None:
    if (ledger := _ledger_of(connection)) and connection.connection and not connection.closed_in_transaction:
        _revoke(ledger, partial(_send_past_django, connection), connection.close)


# SQLAlchemy


def watch_sqlalchemy(connection: Any) -> None:
    """An engine shares its dialect and its listeners for errors with the copies that execution_options() makes."""
    from sqlalchemy import event

    if _WATCHED not in vars(connection):
        event.listen(connection, "before_cursor_execute", _before_statement)
        setattr(connection, _WATCHED, True)
    if connection.dialect.name in ("mysql", "mariadb") and _WATCHED not in vars(connection.dialect):
        event.listen(connection.engine, "handle_error", _after_error)
        setattr(connection.dialect, _WATCHED, True)


def close_if_dropped(connection: Any) -> Callable[[], Any]:
    """The pool would lend a dropped session's connection again, with its permission. Return the end of this watch."""
    finalizer = weakref.finalize(connection, connection.connection.invalidate)
    finalizer.atexit = False
    return finalizer.detach


def _before_statement(connection: Any, _cursor: object, sql: str, *_: object) -> None:
    if restore := _note(connection, sql):
        _send_in_sqlalchemy(connection, restore)


def _after_error(context: Any) -> None:
    if context.connection and (restore := _note_error(context.connection, context.original_exception)):
        first_row(context.connection.connection.cursor(), restore, ())


def _send_in_sqlalchemy(connection: Any, sql: str) -> None:
    """SQLAlchemy refuses all statements once a savepoint's release has failed, or a with block has committed."""
    from sqlalchemy.exc import InvalidRequestError

    try:
        connection.exec_driver_sql(sql).close()
    except InvalidRequestError:
        first_row(connection.connection.cursor(), sql, ())


def revoke_in_sqlalchemy(connection: Any) -> None:
    if (ledger := _ledger_of(connection)) and not (connection.closed or connection.invalidated):
        _revoke(ledger, partial(_send_in_sqlalchemy, connection), connection.invalidate)
