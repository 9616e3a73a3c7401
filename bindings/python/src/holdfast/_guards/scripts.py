# SPDX-License-Identifier: MIT
"""Saves once_in() two round trips on psycopg. A script is several statements in one request, without parameters."""

from __future__ import annotations

import sys
from typing import Any

from .drivers import Database, Driver, Psycopg, Row
from .refusals import refuse_early_end
from .replacing import Around


def with_scripts(database: Database) -> Database:
    """Use the result only for transactions whose first statement is Holdfast's. Until that, none is open."""
    return _Scripted(database.connection) if type(database) is Psycopg and database.takes_scripts() else database


class _Scripted(Psycopg):
    """BEGIN travels with the first statement, and COMMIT with the last."""

    _must_begin = _has_committed = False

    def _transaction(self) -> Around:
        """The two fields are as in psycopg's own transaction(), so the block cannot call commit() or rollback()."""
        connection, before = self.connection, self.connection._autocommit
        connection._autocommit = True
        connection._num_transactions += 1
        try:
            yield from Driver._transaction(self)
        except sys.modules["psycopg"].Rollback:
            refuse_early_end()
        finally:
            connection._autocommit = before
            connection._num_transactions -= 1

    def _begin(self) -> None:
        self._must_begin = True

    def can_commit(self) -> bool:
        return self._has_committed or super().can_commit()

    def _commit(self) -> None:
        if self.connection._num_transactions != 1:
            refuse_early_end()
        if not self._has_committed:
            self._run("COMMIT", ())

    def _rollback(self) -> None:
        if not self._has_no_transaction():
            self._run("ROLLBACK", ())

    def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        if not self._must_begin:
            return super().execute(sql, parameters)
        self._must_begin = False
        cursor = self._run(f"{self.connection._get_tx_start_command().decode()}; {sql}", parameters)
        cursor.nextset()
        row: Row | None = cursor.fetchone()
        return row

    def send(self, sql: str, parameters: Row) -> None:
        self.execute(sql, parameters)

    def execute_last(self, sql: str, parameters: Row) -> Row | None:
        """A block that has failed, has ended the transaction or has left a savepoint open must not commit."""
        if not self.can_commit() or self.connection._num_transactions != 1 or self.connection.pgconn.pipeline_status:
            return self.execute(sql, parameters)
        row: Row | None = self._run(f"{sql}; COMMIT", parameters).fetchone()
        self._has_committed = True
        return row

    def _run(self, script: str, parameters: Row) -> Any:
        """The parameters are numbers, stamps and hexadecimal digits, which need no escaping."""
        return self._cursor().execute(script % tuple(map(repr, parameters)), prepare=False)
