# SPDX-License-Identifier: MIT
"""The drivers of SQLite: sqlite3 and aiosqlite."""

import sys
from collections.abc import Callable
from typing import Any

from ..refusals import is_missing_savepoint, refuse_early_end
from .async_driver import AsyncDriver, first_row_async
from .database import Row
from .driver import Driver
from .driver_state import DriverState

lock_observers: list[Callable[[object], None]] = []  # each gets a connection that has taken a transaction lock


class SQLiteState(DriverState):
    """The transaction is a savepoint. Its release commits, and fails if the block has begun another transaction."""

    dialect = "sqlite"
    placeholder: str | None = "?"

    def _mode(self) -> object:
        """aiosqlite has no such option. With False, a transaction is always open."""
        return getattr(self.connection, "autocommit", None)

    def autocommits(self) -> bool:
        return not self.connection.in_transaction and (self.connection.isolation_level is None or self._mode() is True)

    def is_implicit(self) -> bool:
        return self._mode() is False or (self._mode() is not True and self.connection.isolation_level is not None)

    def can_commit(self) -> bool:
        try:
            return bool(self.connection.in_transaction)
        except sys.modules["sqlite3"].ProgrammingError, ValueError:  # the two drivers' errors after close()
            return False

    def admit(self, sql: object) -> None:
        super().admit(sql)
        if not self.can_commit():  # some errors roll back, such as a full disk
            refuse_early_end()


class SQLite(SQLiteState, Driver):
    def adopt(self) -> bool:
        """In that mode, nothing shows what the transaction has done."""
        return self._mode() is False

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
        """With autocommit=True, rollback() does nothing."""
        await self.connection.rollback()
        if self.connection.in_transaction:
            await self.execute("ROLLBACK")
