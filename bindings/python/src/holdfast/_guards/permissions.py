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

from .._errors import TransactionError
from .drivers import driver_class, first_row
from .joins import Joins
from .ledger import Ledger
from .lost import refuse_lost, refuse_sqlalchemy_commit
from .refusals import ends_mysql_transaction

_WATCHED = "_holdfast_has_ledger"


def _ledger_of(connection: object) -> Ledger | None:
    joins = Joins.of(connection)
    return joins.ledger if joins else None


def _note(connection: object, sql: object) -> str | None:
    ledger = _ledger_of(connection)
    return ledger.note(sql) if ledger else None


def _note_error(connection: object, error: BaseException, lose: Callable[[Any], None]) -> str | None:
    ledger = _ledger_of(connection)
    if not (ledger and ledger.restore and ends_mysql_transaction(error)):
        return None
    if ledger.digests:
        lose(connection)
    return ledger.forget()


def _undoes_lost_savepoint(connection: object, sql: object) -> bool:
    ledger = _ledger_of(connection)
    return bool(ledger and ledger.undoes_lost_savepoint(sql))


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
        result = execute(sql, parameters, many, context)
    except Exception as error:
        if restore := _note_error(connection, error, lose_in_django):
            _send_past_django(connection, restore)
        if isinstance(error, TransactionError) and _undoes_lost_savepoint(connection, sql):
            from django.db import DatabaseError

            raise DatabaseError(str(error)) from error  # in atomic(), any other class would hide the deadlock
        raise
    joins = Joins.of(connection)
    if joins and joins.ledger and joins.ledger.undoes_lost_savepoint(sql):  # so the server had kept the transaction
        joins.ledger.is_lost = joins.hides_rollback = False
        vars(connection).pop("set_rollback", None)
    return result


def lose_in_django(connection: Any) -> None:
    """Nothing more may commit, and atomic() may end normally only after set_rollback(True)."""
    connection.needs_rollback = True
    joins = Joins.of(connection)
    if not joins or not joins.ledger or joins.ledger.is_lost:
        return
    joins.ledger.is_lost = True
    if connection.in_atomic_block and connection.commit_on_exit:
        joins.hides_rollback = True
        joins.at_end.append(partial(vars(connection).pop, "set_rollback", None))
        connection.set_rollback = partial(_set_rollback, joins, connection.set_rollback)
    else:
        driver_class(connection.connection.__class__)(connection.connection).note_rollback()


def _set_rollback(joins: Joins, method: Callable[[bool], None], rollback: bool) -> None:
    """Under a savepoint, the program has asked to undo only a part."""
    if not rollback:
        refuse_lost()
    method(rollback)
    connection: Any = joins.connection()
    if not any(connection.savepoint_ids[joins.depth - 1 :]):
        joins.hides_rollback = False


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
        event.listen(connection, "before_cursor_execute", _before_statement, retval=True)
        setattr(connection, _WATCHED, True)
    if connection.dialect.name in ("mysql", "mariadb") and _WATCHED not in vars(connection.dialect):
        event.listen(connection.engine, "handle_error", _after_error)
        setattr(connection.dialect, _WATCHED, True)


def close_if_dropped(connection: Any) -> Callable[[], Any]:
    """The pool would lend a dropped session's connection again, with its permission. Return the end of this watch."""
    finalizer = weakref.finalize(connection, connection.connection.invalidate)
    finalizer.atexit = False
    return finalizer.detach


def _before_statement(connection: Any, _cursor: object, sql: str, parameters: object, *_: object) -> tuple[str, object]:
    """A harmless statement replaces the rollback to a lost savepoint, whose error would hide the deadlock."""
    ledger = _ledger_of(connection)
    if ledger and ledger.restore and ledger.undoes_lost_savepoint(sql):
        return ledger.restore, parameters
    if restore := _note(connection, sql):
        _send_in_sqlalchemy(connection, restore)
    return sql, parameters


def lose_in_sqlalchemy(connection: Any) -> None:
    if ledger := _ledger_of(connection):
        ledger.is_lost = True
    refuse_sqlalchemy_commit(connection)


def _after_error(context: Any) -> None:
    connection = context.connection
    if connection and (restore := _note_error(connection, context.original_exception, lose_in_sqlalchemy)):
        first_row(connection.connection.cursor(), restore, ())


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
