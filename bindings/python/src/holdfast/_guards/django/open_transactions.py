# SPDX-License-Identifier: MIT
"""What a plain lock must know about a transaction of Django."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Any
from weakref import ref

from ..frameworks import old_reads
from ..frameworks.open_transactions import Kind
from ..sql.statements import HAS_ONLY_READ
from ..state.joins import Joins
from .database import Django


def has_django() -> bool:
    import django
    from django.conf import settings

    return bool(settings.configured and django.VERSION >= (4, 1))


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
