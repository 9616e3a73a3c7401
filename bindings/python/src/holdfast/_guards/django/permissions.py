# SPDX-License-Identifier: MIT
"""Keeps the permission of Django's transaction, and refuses its commit once the server has rolled it back."""

import sys
from collections.abc import Callable
from functools import partial
from typing import Any

from ..._errors import TransactionError
from ..drivers.database import Row, first_row
from ..drivers.lookup import driver_class
from ..frameworks import lock_blocks
from ..frameworks.permission_hooks import after_error, before_statement, leave_all, undoes_lost_savepoint
from ..state.ended_early import refuse_lost
from ..state.joins import Joins
from ..state.permission import Line
from . import statements


def watch(connection: Any) -> None:
    statements.wrap(connection, _around_statement)


def _around_statement(
    execute: Callable[..., object], sql: object, parameters: object, many: bool, context: Any
) -> object:
    connection = context["connection"]
    lock_blocks.check_statement(connection, sql)
    before_statement(connection, line_of, sql)
    try:
        result = execute(sql, parameters, many, context)
    except Exception as error:
        after_error(connection, line_of(connection), sql, error)
        if isinstance(error, TransactionError) and undoes_lost_savepoint(connection, sql):
            from django.db import DatabaseError

            raise DatabaseError(str(error)) from error  # in atomic(), any other class would hide the deadlock
        raise
    joins = Joins.of(connection)
    if joins and joins.permission and joins.permission.undoes_lost_savepoint(sql):
        # The server had kept the transaction.
        joins.permission.is_lost = joins.hides_rollback = False
        vars(connection).pop("set_rollback", None)
    return result


def lose(connection: Any) -> None:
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


def line_of(connection: Any) -> Line:
    def execute(sql: str) -> Row | None:
        """Django's own cursor refuses all statements after an error."""
        with connection.wrap_database_errors:
            return first_row(connection.connection.cursor(), sql, ())

    return Line(execute, lambda _: connection.close(), partial(lose, connection))


def leave(connection: Any, commits: bool) -> None:
    if connection.connection and not connection.closed_in_transaction:
        leave_all(connection, line_of, commits)


def refuse_silent_rollback(connection: Any) -> None:
    """Django's outermost atomic() would roll back and end normally."""
    own = vars(connection)
    if "_rollback" in own:
        return

    def rollback() -> None:
        del own["_rollback"]
        is_silent = sys.exc_info()[1] is None
        try:
            connection._rollback()
        finally:  # atomic() would also hide a broken connection
            if is_silent:
                refuse_lost()

    own["_rollback"] = rollback
