# SPDX-License-Identifier: MIT
"""What a plain lock must know about the transaction of a statement that is about to be sent."""

import gc
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import cache
from typing import Any
from weakref import ref

from ..checks import old_reads
from ..checks.unflushed import Unsent, sessions_of
from ..sql.statements import HAS_ONLY_READ
from ..state import history
from ..state.joins import Joins
from . import sqlalchemy
from .django import Django


class Kind(ABC):
    has_sessions = False  # which send their changes later

    @staticmethod
    @abstractmethod
    def is_open(connection: Any) -> bool: ...

    @staticmethod
    @abstractmethod
    def watch_open(connection: Any) -> Callable[[], bool]:
        """Return a function that tells any thread whether the transaction that is open now still is."""

    @staticmethod
    def unsent_changes(connection: Any) -> Unsent | None:
        return None

    @staticmethod
    def advice(connection: Any) -> str:
        """Return the end of a message that refuses its snapshot."""
        return ""

    @staticmethod
    @abstractmethod
    def are_current(connection: Any, reads: Sequence[old_reads.Read]) -> bool:
        """Return whether these reads from an old snapshot have missed no commit for certain."""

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


def has_unheard_transaction() -> bool:
    """Return whether SQLAlchemy has an open transaction that had begun before Holdfast listened."""
    return "sqlalchemy" in sys.modules and any((root := each()) and root.is_active for each in _unheard())


@cache
def _unheard() -> list[ref[Any]]:
    """No list of connections exists. This search is slow, so only a long wait calls for it."""
    from sqlalchemy.engine import Connection

    connections = [each for each in gc.get_objects() if type(each) is Connection and not history.is_known(each)]
    return [ref(root) for each in connections if (root := each.get_transaction())]


class OfDjango(Kind):
    @staticmethod
    def is_open(connection: Any) -> bool:
        if not connection.connection or (connection.autocommit and not connection.in_atomic_block):
            return False
        return not Django(connection).is_enclosed()

    @staticmethod
    def watch_open(connection: Any) -> Callable[[], bool]:
        joins = ref(OfDjango.watch_end(connection))
        return lambda: bool((open_joins := joins()) and open_joins.is_open)

    @staticmethod
    def may_have_written(connection: Any) -> bool:
        """For a transaction whose statements have gone unseen. Only PostgreSQL can be asked."""
        with suppress(Exception):  # the transaction may have failed, or its driver be unknown
            driver = Django(connection).driver()
            if driver.is_idle(may_ask=True):
                return False
            return connection.vendor != "postgresql" or not all(driver.execute(HAS_ONLY_READ) or [False])
        return True

    @staticmethod
    def are_current(connection: Any, reads: Sequence[old_reads.Read]) -> bool:
        return connection.vendor == "mysql" and old_reads.are_current(connection.connection, reads)

    @staticmethod
    def watch_end(connection: Any) -> Joins:
        return Django(connection).watch_end(awaited=False)

    @staticmethod
    def keeps_old_snapshot(connection: Any) -> bool:
        if not Django(connection).repeats_reads():
            return False
        is_in_test = any(block._from_testcase for block in connection.atomic_blocks)
        return not is_in_test and not Django(connection).driver().is_idle(may_ask=True)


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
        sessions = [each for each in sessions_of(connection) if not each._is_clean()]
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
