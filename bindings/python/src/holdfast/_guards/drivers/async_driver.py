# SPDX-License-Identifier: MIT
"""Transactions on the connections of async drivers."""

from __future__ import annotations

import functools
import sys
from abc import abstractmethod
from collections.abc import AsyncIterator, Callable
from contextlib import AbstractContextManager, asynccontextmanager, suppress
from typing import Any

from ..._errors import TransactionError
from ..refusals import (
    is_missing_savepoint,
    refuse_autocommit,
    refuse_closed,
    refuse_early_end,
    refuse_failed,
    refuse_other_task,
    refusing_failed,
)
from ..sql.statements import statement
from ..state.uncommitted import Ends
from .database import (
    LATE_STATEMENTS_MAX,
    Database,
    DriverState,
    MySQLState,
    PsycopgState,
    Row,
    SQLiteState,
    class_names,
    has_rows,
    savepoint_statements,
    undoing,
)
from .postgresql_notices import AsyncpgNotices, Listener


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
        await self.execute(begin)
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


class Asyncpg(AsyncDriver):
    dialect, placeholder = "postgresql", None
    hides_failure = True

    def __init__(self, connection: Any) -> None:
        super().__init__(connection)
        self.origin = getattr(connection, "_con", connection)  # a pool has a new proxy for each use

    async def is_idle(self, may_ask: bool) -> bool:
        return not self.can_commit()

    def autocommits(self) -> bool:
        return True

    def can_commit(self) -> bool:
        return not self.connection.is_closed() and bool(self.connection.is_in_transaction())

    def hearing(self, listener: Listener) -> AbstractContextManager[None]:
        return AsyncpgNotices(self.connection, listener)

    def end_block(self) -> None:
        if self.connection.is_closed():  # this driver notices that between two statements
            refuse_closed()
        super().end_block()

    async def refuse_if_failed(self) -> None:
        if self.connection.is_closed():
            refuse_failed()
        if self.can_commit():
            with refusing_failed():
                await self.connection.execute("SELECT 1")

    @asynccontextmanager
    async def _transaction(self) -> AsyncIterator[None]:
        """The block's own transaction() is a savepoint only inside that of the driver."""
        transaction = self.connection.transaction()
        await transaction.start()
        try:
            yield
        except BaseException:
            with suppress(Exception):
                await transaction.rollback()
            raise
        await transaction.commit()

    async def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        if not parameters and not sql.startswith("SELECT"):  # nothing is prepared then
            await self.connection.execute(sql)
            return None
        row = await self.connection.fetchrow(sql, *parameters)
        return None if row is None else tuple(row)

    async def execute_alone(self, sql: str) -> None:
        await self.execute(sql)


class AsyncPsycopg(PsycopgState, AsyncDriver):
    async def is_idle(self, may_ask: bool) -> bool:
        return self._has_no_transaction()

    async def in_transaction(self) -> bool:
        self._refuse_pipeline()
        return await super().in_transaction()

    @asynccontextmanager
    async def _transaction(self) -> AsyncIterator[None]:
        """Turn autocommit on, or psycopg would hide a COMMIT statement by beginning the next transaction."""
        self._refuse_pipeline()
        finished = False
        async with self._autocommit(), self.connection.transaction():
            yield
            await self._outwait_other_tasks()
            finished = True
        if not finished:
            refuse_early_end()

    async def _outwait_other_tasks(self) -> None:
        """A statement that waits for the connection would run before the commit, and could turn it into a rollback.

        None is waiting if this task gets the connection before the loop's next turn.
        """
        import asyncio

        for _ in range(LATE_STATEMENTS_MAX):
            next_turn = asyncio.Event()
            asyncio.get_running_loop().call_soon(next_turn.set)
            async with self.connection.lock:
                self.end_block()
            if not next_turn.is_set():
                return
        refuse_other_task()

    @asynccontextmanager
    async def _autocommit(self) -> AsyncIterator[None]:
        before = self.connection.autocommit
        await self.connection.set_autocommit(True)
        try:
            yield
        finally:
            if self._status() == self._IDLE:
                await self.connection.set_autocommit(before)

    async def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        import psycopg

        client_side = issubclass(self.connection.cursor_factory, psycopg.AsyncClientCursor)
        kind = psycopg.AsyncClientCursor if client_side else psycopg.AsyncCursor
        async with kind(self.connection, row_factory=psycopg.rows.tuple_row) as cursor:
            return await _first_row(cursor, sql, parameters)

    async def execute_alone(self, sql: str) -> None:
        async with self._autocommit():
            await self.execute(sql)


class Aiosqlite(SQLiteState, AsyncDriver):
    _END_METHODS = Ends(lambda connection: connection._connection and connection.in_transaction)

    def _implicit_ends(self) -> Ends | None:
        return None if self.connection.isolation_level is None else self._END_METHODS

    async def is_idle(self, may_ask: bool) -> bool:
        return not self.connection.in_transaction

    async def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        async with self.connection.cursor() as cursor:
            cursor.row_factory = None
            return await _first_row(cursor, sql, parameters)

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


class _AsyncMySQL(MySQLState, AsyncDriver):
    async def is_idle(self, may_ask: bool) -> bool:
        if not self.autocommits():
            await self.connection.ping(False)  # a reply with rows does not update the status
        return not self.connection.get_transaction_status()

    async def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        async with self.connection.cursor(sys.modules[f"{self._package}.cursors"].Cursor) as cursor:
            return await _first_row(cursor, sql, parameters)

    async def execute_alone(self, sql: str) -> None:
        await self.connection.query(sql)  # a cursor would warn of each table that exists
        await self.connection.commit()

    async def revoke_permission(self) -> None:
        if self.has_permission:
            try:
                await self.execute(statement("mysql", "clear", None))
            except BaseException as error:
                self._close_after(error)
                if not isinstance(error, Exception):
                    raise
            self.has_permission = False

    async def begin_lock(self) -> bool:
        return not self._shows_transaction() and await super().begin_lock()

    async def _rollback(self) -> None:
        await self.revoke_permission()
        await super()._rollback()

    async def _query(self, send: Callable[..., Any], sql: str | bytes, *args: object, **kwargs: object) -> object:
        await self._admit_query(sql)
        try:
            return await send(sql, *args, **kwargs)
        except Exception as error:
            self._note_error(error)
            raise

    async def _ping(self, reconnect: bool = False) -> None:
        await self.execute("DO 0")


class Aiomysql(_AsyncMySQL):
    _package = "aiomysql"


class Asyncmy(_AsyncMySQL):
    _package = "asyncmy"


async def _first_row(cursor: Any, sql: str, parameters: Row) -> Row | None:
    await cursor.execute(sql, *([parameters] if parameters else []))
    rows = await cursor.fetchall() if has_rows(cursor) else ()
    return rows[0] if rows else None


_DRIVERS: dict[str, type[AsyncDriver]] = {
    "asyncpg.Connection": Asyncpg,
    "asyncpg.PoolConnectionProxy": Asyncpg,
    "psycopg.AsyncConnection": AsyncPsycopg,
    "aiomysql.Connection": Aiomysql,
    "asyncmy.Connection": Asyncmy,
    "aiosqlite.Connection": Aiosqlite,
}


@functools.lru_cache
def async_driver_class(kind: type) -> type[AsyncDriver] | None:
    return next((_DRIVERS[name] for name in class_names(kind) if name in _DRIVERS), None)
