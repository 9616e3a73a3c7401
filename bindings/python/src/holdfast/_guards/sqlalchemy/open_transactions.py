# SPDX-License-Identifier: MIT
"""What a plain lock must know about a transaction of SQLAlchemy."""

import gc
import sys
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from typing import Any
from weakref import ref

from ..frameworks import old_reads
from ..frameworks.open_transactions import Kind
from ..state.joins import Joins
from . import database, history
from .unflushed import Unsent, is_clean, sessions_of


def unheard_connections() -> list[Any]:
    """Return those of SQLAlchemy whose open transaction had begun before Holdfast listened."""
    roots = [each() for each in _unheard()] if "sqlalchemy" in sys.modules else []
    return [root.connection for root in roots if root and root.is_active]


@cache
def _unheard() -> list[ref[Any]]:
    """No list of connections exists. This search is slow, so only a long wait calls for it."""
    from sqlalchemy.engine import Connection

    connections = [each for each in gc.get_objects() if type(each) is Connection and not history.is_known(each)]
    return [ref(root) for each in connections if (root := each.get_transaction())]


class OfSQLAlchemy(Kind):
    has_sessions = True

    @staticmethod
    def is_open(connection: Any) -> bool:
        return bool(connection.in_transaction())

    @staticmethod
    def watch_open(connection: Any) -> Callable[[], bool]:
        transaction = ref(connection.get_transaction())
        return lambda: bool((root := transaction()) and root.is_active)

    @staticmethod
    def advice(connection: Any) -> str:
        return history.advice(connection)

    @staticmethod
    def unsent_changes(connection: Any) -> Unsent | None:
        sessions = [each for each in sessions_of(connection) if not is_clean(each)]
        return Unsent(sessions) if sessions else None

    @staticmethod
    def are_current(connection: Any, reads: Sequence[old_reads.Read]) -> bool:
        is_mysql = connection.dialect.name in ("mysql", "mariadb")
        return is_mysql and old_reads.are_current(connection.connection.dbapi_connection, reads)

    @staticmethod
    def will_commit(connection: Any) -> bool:
        """The transaction of a test never commits, and with AUTOCOMMIT each statement does."""
        if connection.invalidated:
            return False
        if connection.in_nested_transaction() and any(map(database.is_of_test, sessions_of(connection))):
            return False
        if getattr(connection.connection.driver_connection, "in_transaction", None) is True:  # of SQLite
            return True
        with suppress(AttributeError, NotImplementedError):  # before SQLAlchemy 2.0.43, or with a rare driver
            return not connection.dialect.detect_autocommit_setting(connection.connection.dbapi_connection)
        return bool(connection.get_execution_options().get("isolation_level") != "AUTOCOMMIT")

    @staticmethod
    def watch_end(connection: Any) -> Joins:
        return database.watch_end(connection, awaited=connection.dialect.is_async)

    @staticmethod
    def keeps_old_snapshot(connection: Any) -> bool:
        history.renew_snapshot(connection)
        return history.has_old_snapshot(connection)
