# SPDX-License-Identifier: MIT
"""Lets fixtures, tests and repairs write to protected tables without a lock.

With "holdfast.django.bypass" in INSTALLED_APPS, the commands `flush` and `loaddata` run inside `bypass()`.
"""

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from django.db import DEFAULT_DB_ALIAS, connections, transaction

__all__ = ["bypass"]


@contextmanager
def bypass(using: str = DEFAULT_DB_ALIAS) -> Iterator[None]:
    """Run a block in `atomic()`, and let it write to the protected tables of the database `using`. Blocks may nest.

    SQLite has no protected tables, so there the block runs as it is.
    """
    # These set what holdfast_bypass() sets, so they also work in a database that has no guards.
    connection = connections[using]
    if connection.vendor == "postgresql":
        with transaction.atomic(using):
            before = _query(connection, "SELECT current_setting('holdfast.bypass', true)")
            _query(connection, "SELECT set_config('holdfast.bypass', 'true', true)")
            yield
            if not transaction.get_rollback(using):
                _query(connection, "SELECT set_config('holdfast.bypass', %s, true)", before)
    elif connection.vendor == "mysql":
        before = _query(connection, "SELECT @holdfast_bypass_until")
        _query(connection, "SET @holdfast_bypass_until = UNIX_TIMESTAMP() + 86400")
        try:
            with transaction.atomic(using):
                yield
        finally:
            _query(connection, "SET @holdfast_bypass_until = %s", before)
    else:
        yield


def _query(connection: Any, sql: str, *parameters: object) -> object:
    with connection.cursor() as cursor:
        cursor.execute(sql, parameters)
        return cursor.fetchone()[0] if cursor.description else None
