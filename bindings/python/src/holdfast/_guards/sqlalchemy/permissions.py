# SPDX-License-Identifier: MIT
"""Keeps the permission of SQLAlchemy's transaction, and refuses its commit once the server has rolled it back."""

import weakref
from collections.abc import Callable
from functools import partial
from typing import Any

from ..drivers.database import Row, first_row
from ..frameworks.permission_hooks import after_error, before_statement, leave_all, permission_of, undoes_lost_savepoint
from ..sql.mysql_tags import NOTHING
from ..state.ended_early import refuse_lost
from ..state.permission import Line

_WATCHED = "_holdfast_has_permission"


def watch(connection: Any) -> None:
    """An engine shares its dialect and its listeners for errors with the copies that execution_options() makes."""
    from sqlalchemy import event

    if _WATCHED not in vars(connection):
        event.listen(connection, "before_cursor_execute", _before_statement, retval=True)
        setattr(connection, _WATCHED, True)
    if connection.dialect.name in ("mysql", "mariadb") and hasattr(connection.get_transaction(), "xid"):
        event.listen(connection, "prepare_twophase", _before_prepare)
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
    if undoes_lost_savepoint(connection, sql):
        return NOTHING, parameters
    before_statement(connection, line_of, sql)
    return sql, parameters


def _before_prepare(connection: Any, _xid: object) -> None:
    """A prepared transaction can run no routine."""
    leave(connection, commits=True)


def lose(connection: Any) -> None:
    if permission := permission_of(connection):
        permission.is_lost = True
    refuse_commit(connection)


def _after_error(context: Any) -> None:
    if (connection := context.connection) and permission_of(connection):
        line = line_of(connection)._replace(execute=partial(_execute_past_sqlalchemy, connection))
        after_error(connection, line, context.statement, context.original_exception)


def _execute_past_sqlalchemy(connection: Any, sql: str) -> Row | None:
    return first_row(connection.connection.cursor(), sql, ())


def _execute_in_sqlalchemy(connection: Any, sql: str) -> Row | None:
    """SQLAlchemy refuses all statements once a savepoint's release has failed, or a with block has committed."""
    from sqlalchemy.exc import InvalidRequestError

    try:
        result = connection.exec_driver_sql(sql)
    except InvalidRequestError:
        return _execute_past_sqlalchemy(connection, sql)
    return result.first() if result.returns_rows else None


def line_of(connection: Any) -> Line:
    execute = partial(_execute_in_sqlalchemy, connection)
    return Line(execute, lambda _: connection.invalidate(), partial(lose, connection))


def leave(connection: Any, commits: bool) -> None:
    if not (connection.closed or connection.invalidated):
        leave_all(connection, line_of, commits)


def refuse_commit(connection: Any) -> None:
    """SQLAlchemy sends no rollback after a commit that has failed."""
    from sqlalchemy import event

    def commit(connection: Any) -> None:
        if connection.get_transaction() is transaction:
            connection.dialect.do_rollback(connection.connection)
            refuse_lost()

    if transaction := connection.get_transaction():
        event.listen(connection, "commit", commit)
