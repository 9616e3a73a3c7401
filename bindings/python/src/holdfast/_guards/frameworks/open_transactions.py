# SPDX-License-Identifier: MIT
"""What a plain lock must know about the transaction of a statement that is about to be sent."""

from abc import ABC, abstractmethod
from contextlib import suppress
from typing import Any

from ..checks.unflushed import sessions_of
from ..state import history
from ..state.joins import Joins
from . import sqlalchemy
from .django import Django


class Kind(ABC):
    @staticmethod
    @abstractmethod
    def is_open(connection: Any) -> bool: ...

    @staticmethod
    def will_commit(connection: Any) -> bool:
        """Return whether a write in the open transaction waits for that transaction's commit."""
        return True

    @staticmethod
    @abstractmethod
    def watch_end(connection: Any) -> Joins: ...

    @staticmethod
    @abstractmethod
    def keeps_old_snapshot(connection: Any) -> bool:
        """Renew the snapshot if that is possible. Otherwise return whether reads would miss the latest commits."""


def has_django() -> bool:
    import django
    from django.conf import settings

    return bool(settings.configured and django.VERSION >= (4, 1))


def has_changes(connection: Any) -> bool:
    """Return whether a session of this connection has changes that are not flushed."""
    return hasattr(connection, "get_transaction") and any(not each._is_clean() for each in sessions_of(connection))


class OfDjango(Kind):
    @staticmethod
    def is_open(connection: Any) -> bool:
        database = Django(connection)
        return bool(connection.connection) and database.in_transaction() and not database.is_enclosed()

    @staticmethod
    def watch_end(connection: Any) -> Joins:
        return Django(connection).watch_end(awaited=False)

    @staticmethod
    def keeps_old_snapshot(connection: Any) -> bool:
        """Django chooses READ COMMITTED, unless its settings name another level, or on MySQL none."""
        level = connection.settings_dict["OPTIONS"].get("isolation_level", "read committed")
        is_repeatable = "repeatable" in str(getattr(level, "name", level)).lower()
        if not (is_repeatable or (level is None and connection.vendor == "mysql")):
            return False
        is_in_test = any(block._from_testcase for block in connection.atomic_blocks)
        return not is_in_test and not Django(connection).driver().is_idle(may_ask=True)


class OfSQLAlchemy(Kind):
    @staticmethod
    def is_open(connection: Any) -> bool:
        return bool(connection.in_transaction())

    @staticmethod
    def will_commit(connection: Any) -> bool:
        """The transaction of a test never commits, and with AUTOCOMMIT each statement does."""
        if connection.invalidated:
            return False
        if connection.in_nested_transaction() and any(map(sqlalchemy.is_of_test, sessions_of(connection))):
            return False
        if getattr(connection.connection.driver_connection, "in_transaction", None) is True:  # of SQLite
            return True
        with suppress(AttributeError, NotImplementedError):  # before SQLAlchemy 2.0.43, or with a rare driver
            return not connection.dialect.detect_autocommit_setting(connection.connection.dbapi_connection)
        return bool(connection.get_execution_options().get("isolation_level") != "AUTOCOMMIT")

    @staticmethod
    def watch_end(connection: Any) -> Joins:
        return sqlalchemy.watch_end(connection, awaited=connection.dialect.is_async)

    @staticmethod
    def keeps_old_snapshot(connection: Any) -> bool:
        history.renew_snapshot(connection)
        return history.has_old_snapshot(connection)
