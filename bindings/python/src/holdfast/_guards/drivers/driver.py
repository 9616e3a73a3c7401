# SPDX-License-Identifier: MIT
"""Transactions on DB-API connections. That standard can neither begin one nor tell whether one is open."""

from collections.abc import Iterator
from contextlib import contextmanager, suppress

from ..._errors import TransactionError
from ..refusals import forbids_savepoints, refuse_autocommit
from ..support.replacing import Around
from .attempt import attempt
from .database import Database, Row, first_row, savepoint_statements, undoing
from .driver_state import DriverState


class Driver(DriverState, Database):
    def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        return first_row(self._cursor(), sql, parameters)

    def begin_lock(self) -> bool:
        if self.in_transaction():
            return False
        if self.dialect == "postgresql" and self.autocommits():  # the lock itself shows it elsewhere
            refuse_autocommit()
        return True

    def cancel_lock(self) -> None:
        self._rollback()

    def attempt(self, sql: str, parameters: Row) -> None:
        attempt(self, self, sql, parameters)

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Other code may have taken the connection during the wait for the lock. Its work must not end with ours."""
        try:
            if not self._occupy() or not self.is_idle(may_ask=False):
                raise TransactionError("other code has a transaction on this connection; give each thread its own")
            yield from self._transaction()
        finally:
            try:
                self._vacate()
            finally:  # a signal handler may have interrupted that call, and the connection would stay refused
                self._vacate()

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        begin, undo, release = savepoint_statements()
        try:
            self.execute(begin)
        except Exception as error:
            self.lacks_savepoint = forbids_savepoints(error)
            if not self.lacks_savepoint:
                raise
        if self.lacks_savepoint:
            yield from self.watching()
            return
        try:
            yield from self.watching()
        except BaseException as error:
            with undoing(self, error):
                self.execute(undo)
                self.execute(release)
            raise
        self.execute(release)

    def _transaction(self) -> Around:
        try:
            self._begin()
            yield from self.watching()
            self._commit()
        except BaseException:
            with suppress(Exception):  # the connection may be broken
                self._rollback()
            raise

    def execute_alone(self, sql: str) -> None:
        self.execute(sql)
        self.connection.commit()

    def _begin(self) -> None:
        if self.autocommits():
            self.execute("BEGIN")

    def _commit(self) -> None:
        self.connection.commit()

    def _rollback(self) -> None:
        self.connection.rollback()
