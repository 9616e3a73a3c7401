# SPDX-License-Identifier: MIT
"""The drivers of SQLite: sqlite3 and aiosqlite."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable
from typing import Any

from ..refusals import is_missing_savepoint, refuse_early_end
from ..state.uncommitted import Ends
from .async_driver import AsyncDriver, first_row_async
from .database import Row
from .driver import Driver
from .driver_state import DriverState


class SQLiteState(DriverState):
    """The transaction is a savepoint. Its release commits, and fails if the block has begun another transaction."""

    dialect = "sqlite"
    placeholder: str | None = "?"

    def _mode(self) -> object:
        return getattr(self.connection, "autocommit", None)  # of Python 3.12; with False, a transaction is always open

    def autocommits(self) -> bool:
        return not self.connection.in_transaction and (self.connection.isolation_level is None or self._mode() is True)

    def can_commit(self) -> bool:
        try:
            return bool(self.connection.in_transaction)
        except (sys.modules["sqlite3"].ProgrammingError, ValueError):  # the two drivers' errors after close()
            return False

    def admit(self, sql: object) -> None:
        super().admit(sql)
        if not self.can_commit():  # some errors roll back, such as a full disk
            refuse_early_end()


class SQLite(SQLiteState, Driver):
    _END_METHODS = Ends(
        lambda connection: connection.in_transaction, loses=lambda connection, key: SQLite(connection)._loses(key)
    )

    def _implicit_ends(self) -> Ends | None:
        is_explicit = self._mode() is True or (self.connection.isolation_level is None and self._mode() is not False)
        return None if is_explicit else self._END_METHODS

    def _loses(self, key: str) -> bool:
        """`with connection` commits without a call of commit(). The caller is about to roll back anyway."""
        find = functools.partial(self.execute, "SELECT 1 FROM holdfast_done WHERE name = ?", (key,))
        was_marked = find()
        self.connection.rollback()
        return bool(was_marked and not find())

    def is_idle(self, may_ask: bool) -> bool:
        return not self.connection.in_transaction or self._mode() is False

    def in_transaction(self) -> bool:
        return bool(self.connection.in_transaction)

    def _cursor(self) -> Any:
        cursor = self.connection.cursor()
        cursor.row_factory = None
        return cursor

    def send(self, sql: str, parameters: Row) -> None:
        self.connection.cursor().execute(sql, parameters)

    def _begin(self) -> None:
        self.connection.execute("SAVEPOINT holdfast")

    def _commit(self) -> None:
        try:
            self.connection.execute("RELEASE holdfast")
        except self.connection.OperationalError as error:
            if is_missing_savepoint(error):
                refuse_early_end()
            raise
        self.connection.commit()

    def _rollback(self) -> None:
        if self._mode() is False and not self.connection.in_transaction:  # a refusal has ended it
            self.connection.execute("BEGIN")
        elif self._mode() is True:
            self.connection.execute("ROLLBACK")
        self.connection.rollback()


class Aiosqlite(SQLiteState, AsyncDriver):
    _END_METHODS = Ends(lambda connection: connection._connection and connection.in_transaction)

    def _implicit_ends(self) -> Ends | None:
        return None if self.connection.isolation_level is None else self._END_METHODS

    async def is_idle(self, may_ask: bool) -> bool:
        return not self.connection.in_transaction

    async def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        async with self.connection.cursor() as cursor:
            cursor.row_factory = None
            return await first_row_async(cursor, sql, parameters)

    async def send_within(self, wait_ms: int, send: Callable[[str, Row], Any], sql: str, parameters: Row) -> None:
        (own_ms,) = await self.execute("PRAGMA busy_timeout") or (0,)
        try:
            await self.execute(f"PRAGMA busy_timeout = {wait_ms}")
            await send(sql, parameters)
        finally:
            await self.execute(f"PRAGMA busy_timeout = {own_ms}")

    async def _begin(self) -> None:
        await self.execute("SAVEPOINT holdfast")

    async def _commit(self) -> None:
        try:
            await self.execute("RELEASE holdfast")
        except sys.modules["sqlite3"].OperationalError as error:
            if is_missing_savepoint(error):
                refuse_early_end()
            raise
        await self.connection.commit()

    async def _rollback(self) -> None:
        """With the option autocommit of Python 3.12, rollback() does nothing."""
        await self.connection.rollback()
        if self.connection.in_transaction:
            await self.execute("ROLLBACK")
