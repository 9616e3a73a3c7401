# SPDX-License-Identifier: MIT
"""Keeps the permission of a framework's transaction, and lets MySQL's locks leave before they end.

The frameworks' hooks show each statement, so they also show a savepoint in plain SQL. A lock leaves before the commit
or rollback, because a proxy may choose another server afterwards.
"""

import weakref
from collections.abc import Callable
from functools import partial
from typing import Any

from ..._errors import TransactionError
from ..drivers.database import Row, first_row
from ..drivers.lookup import driver_class
from ..drivers.watches import RawWatch
from ..sql.mysql_tags import NOTHING
from ..state.ended_early import refuse_lost, refuse_sqlalchemy_commit
from ..state.joins import Joins
from ..state.permission import Line, Permission
from ..support.blocking import complete
from . import lock_blocks

_WATCHED = "_holdfast_has_permission"


def _permission_of(connection: object) -> Permission | None:
    joins = Joins.of(connection)
    return joins.permission if joins else None


def _before(connection: object, line_of: Callable[[Any], Line], sql: object) -> None:
    if (permission := _permission_of(connection)) and (step := permission.note(sql)):
        complete(step(line_of(connection)))


def _after(connection: object, line: Line, sql: object, error: BaseException) -> None:
    if (permission := _permission_of(connection)) and permission.note_error(line, sql, error):
        complete(permission.end(line, commits=False))


def _undoes_lost_savepoint(connection: object, sql: object) -> bool:
    permission = _permission_of(connection)
    return bool(permission and permission.undoes_lost_savepoint(sql))


def _leave_all(connection: object, line_of: Callable[[Any], Line], commits: bool) -> None:
    if (permission := _permission_of(connection)) and permission.entries and not permission.is_leaving:
        complete(permission.end(line_of(connection), commits))


def watch_raw(
    connection: object, permission: Permission, driver: Any, lose: Callable[[Any], None], is_async: bool = False
) -> Callable[[], None]:
    """Watch what the program sends to MySQL past its framework, until the returned function is called."""
    weak = weakref.ref(connection)  # the pool keeps the raw connection, which must not keep a dropped session
    watch = RawWatch(driver, permission, driver.line()._replace(lose=lambda: lose(weak())), is_async)
    watch.start()
    return watch.stop


# Django


def watch_django(connection: Any) -> None:
    if _around_statement not in connection.execute_wrappers:
        connection.execute_wrappers.insert(0, _around_statement)  # the end of an execute_wrapper() removes the last one


def _around_statement(
    execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any
) -> object:
    connection = context["connection"]
    lock_blocks.check_statement(connection, sql)
    _before(connection, django_line, sql)
    try:
        result = execute(sql, parameters, many, context)
    except Exception as error:
        _after(connection, django_line(connection), sql, error)
        if isinstance(error, TransactionError) and _undoes_lost_savepoint(connection, sql):
            from django.db import DatabaseError

            raise DatabaseError(str(error)) from error  # in atomic(), any other class would hide the deadlock
        raise
    joins = Joins.of(connection)
    if joins and joins.permission and joins.permission.undoes_lost_savepoint(sql):
        # The server had kept the transaction.
        joins.permission.is_lost = joins.hides_rollback = False
        vars(connection).pop("set_rollback", None)
    return result


def lose_in_django(connection: Any) -> None:
    """Nothing more may commit, and atomic() may end normally only after set_rollback(True)."""
    connection.needs_rollback = True
    joins = Joins.of(connection)
    if not joins or not joins.permission or joins.permission.is_lost:
        return
    joins.permission.is_lost = True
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


def django_line(connection: Any) -> Line:
    def execute(sql: str) -> Row | None:
        """Django's own cursor refuses all statements after an error."""
        with connection.wrap_database_errors:
            return first_row(connection.connection.cursor(), sql, ())

    return Line(execute, lambda _: connection.close(), partial(lose_in_django, connection))


def leave_in_django(connection: Any, commits: bool) -> None:
    if connection.connection and not connection.closed_in_transaction:
        _leave_all(connection, django_line, commits)


# SQLAlchemy


def watch_sqlalchemy(connection: Any) -> None:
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
    if _undoes_lost_savepoint(connection, sql):
        return NOTHING, parameters
    _before(connection, sqlalchemy_line, sql)
    return sql, parameters


def _before_prepare(connection: Any, _xid: object) -> None:
    """A prepared transaction can run no routine."""
    leave_in_sqlalchemy(connection, commits=True)


def lose_in_sqlalchemy(connection: Any) -> None:
    if permission := _permission_of(connection):
        permission.is_lost = True
    refuse_sqlalchemy_commit(connection)


def _after_error(context: Any) -> None:
    if (connection := context.connection) and _permission_of(connection):
        line = sqlalchemy_line(connection)._replace(execute=partial(_execute_past_sqlalchemy, connection))
        _after(connection, line, context.statement, context.original_exception)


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


def sqlalchemy_line(connection: Any) -> Line:
    execute = partial(_execute_in_sqlalchemy, connection)
    return Line(execute, lambda _: connection.invalidate(), partial(lose_in_sqlalchemy, connection))


def leave_in_sqlalchemy(connection: Any, commits: bool) -> None:
    if not (connection.closed or connection.invalidated):
        _leave_all(connection, sqlalchemy_line, commits)
