# SPDX-License-Identifier: MIT
"""Transactions on the connections of async drivers."""

from abc import abstractmethod
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

from ..._errors import TransactionError
from ..refusals import forbids_savepoints, refuse_autocommit
from .database import Database, Row, has_rows, savepoint_statements, undoing
from .driver_state import DriverState


class AsyncDriver(DriverState, Database):
    @abstractmethod
    async def execute(self, sql: str, parameters: Row = ()) -> Row | None: ...

    async def in_transaction(self) -> bool:
        return not await self.is_idle(may_ask=True)

    async def begin_lock(self) -> bool:
        if await self.in_transaction():
            return False
        if self.dialect == "postgresql" and self.autocommits():  # the lock itself shows it elsewhere
            refuse_autocommit()
        return True

    async def cancel_lock(self) -> None:
        await self._rollback()

    async def attempt(self, sql: str, parameters: Row) -> None:
        if self.dialect != "postgresql":
            await self.execute(sql, parameters)
            return
        async with self.savepoint():
            await self.execute(sql, parameters)

    @asynccontextmanager
    async def transaction(self) -> AsyncIterator[None]:
        try:
            if not self._occupy() or not await self.is_idle(may_ask=False):
                raise TransactionError("other code has a transaction on this connection; give each task its own")
            async with self._transaction():
                with self.watch():
                    yield
        finally:
            self._vacate()

    @asynccontextmanager
    async def savepoint(self) -> AsyncIterator[None]:
        begin, undo, release = savepoint_statements()
        try:
            await self.execute(begin)
        except Exception as error:
            self.lacks_savepoint = forbids_savepoints(error)
            if not self.lacks_savepoint:
                raise
        if self.lacks_savepoint:
            with self.watch():
                yield
            return
        try:
            with self.watch():
                yield
        except BaseException as error:
            with undoing(self, error):
                await self.execute(undo)
                await self.execute(release)
            raise
        await self.execute(release)

    @asynccontextmanager
    async def _transaction(self) -> AsyncIterator[None]:
        try:
            await self._begin()
            yield
            await self._commit()
        except BaseException:
            with suppress(Exception):  # the connection may be broken
                await self._rollback()
            raise

    async def execute_alone(self, sql: str) -> None:
        await self.execute(sql)
        await self.connection.commit()

    async def _begin(self) -> None:
        if self.autocommits():
            await self.execute("BEGIN")

    async def _commit(self) -> None:
        await self.connection.commit()

    async def _rollback(self) -> None:
        await self.connection.rollback()


async def first_row_async(cursor: Any, sql: str, parameters: Row) -> Row | None:
    await cursor.execute(sql, *([parameters] if parameters else []))
    rows = await cursor.fetchall() if has_rows(cursor) else ()
    return rows[0] if rows else None
