# SPDX-License-Identifier: MIT
"""The drivers of PostgreSQL: psycopg 3, psycopg2 and asyncpg."""

import sys
from collections.abc import AsyncIterator, Iterator
from contextlib import AbstractContextManager, AsyncExitStack, ExitStack, asynccontextmanager, contextmanager, suppress
from typing import Any
lazy import asyncio

from ..._errors import TransactionError
from ..refusals import refuse_cut, refuse_early_end, refuse_failed, refuse_other_task
from ..sql.statements import HAS_ONLY_READ
from ..support.replacing import Around
from .async_driver import AsyncDriver, first_row_async
from .database import Row
from .driver import Driver
from .driver_state import LATE_STATEMENTS_MAX, DriverState
from .postgresql_notices import AsyncpgNotices, Listener, Psycopg2Notices, PsycopgNotices
from .psycopg_prepared import keeping_prepared


class PostgreSQLState(DriverState):
    dialect = "postgresql"
    _IDLE, _IN_TRANSACTION, _FAILED, _BROKEN = 0, 2, 3, 4

    def _has_no_transaction(self) -> bool:
        return self._status() in (self._IDLE, self._BROKEN)

    def _status(self) -> int:
        return int(self.connection.info.transaction_status)

    def autocommits(self) -> bool:
        return bool(self.connection.autocommit)

    def can_commit(self) -> bool:
        """After an error, the server would answer COMMIT with a silent rollback."""
        return not self.connection.closed and self._status() == self._IN_TRANSACTION

    def refuse_if_failed(self) -> None:
        if self.is_cut():
            refuse_cut()
        if not self.connection.closed and self._status() == self._FAILED:
            refuse_failed()


class _PostgreSQL(PostgreSQLState, Driver):
    def is_idle(self, may_ask: bool) -> bool:
        return self.has_adopted or self._has_no_transaction()

    def adopt(self) -> bool:
        """A new transaction would lose what SET LOCAL has set, such as a tenant."""
        self.has_adopted = self.can_commit() and all(self.execute(HAS_ONLY_READ) or [False])
        return self.has_adopted

    def send(self, sql: str, parameters: Row) -> None:
        self._cursor().execute(sql, parameters)

    def execute_alone(self, sql: str) -> None:
        with self._autocommit(True):
            self.execute(sql)

    @contextmanager
    def _autocommit(self, value: bool) -> Iterator[None]:
        before, self.connection.autocommit = self.connection.autocommit, value
        try:
            yield
        finally:
            if not self.connection.closed:
                self.connection.autocommit = before


class PsycopgState(PostgreSQLState):
    def is_implicit(self) -> bool:
        return not (self.autocommits() or self.connection._num_transactions)

    def _status(self) -> int:
        return int(self.connection.pgconn.transaction_status)

    def is_cut(self) -> bool:
        return bool(self.connection.broken)

    def takes_scripts(self) -> bool:
        return self.connection.prepare_threshold != 0 and not self.connection.pgconn.pipeline_status

    def begin_replay(self) -> AbstractContextManager[None]:
        return keeping_prepared(self.connection, self.can_commit)

    def hearing(self, listener: Listener) -> AbstractContextManager[None]:
        return PsycopgNotices(self.connection, listener)

    def _refuse_pipeline(self) -> None:
        if self.connection.pgconn.pipeline_status:
            raise TransactionError("a pipeline would delay the database's answer to Holdfast; open it inside the block")


class Psycopg(PsycopgState, _PostgreSQL):
    def in_transaction(self) -> bool:
        self._refuse_pipeline()
        return bool(super().in_transaction())

    def _transaction(self) -> Around:
        """Without autocommit, psycopg would hide a COMMIT statement by beginning the next transaction."""
        if self.has_adopted:
            return (yield from Driver._transaction(self))
        self._refuse_pipeline()
        connection, finished = self.connection, False
        before = connection._autocommit  # the public setter would repeat is_idle(), slowly
        try:
            connection._autocommit = True
            with connection.transaction():
                yield from self.watching()
                finished = True
        finally:
            connection._autocommit = before
        if not finished:  # psycopg swallows its exception Rollback
            refuse_early_end()

    def _cursor(self) -> Any:
        psycopg = sys.modules["psycopg"]
        client_side = issubclass(self.connection.cursor_factory, psycopg.ClientCursor)
        return (psycopg.ClientCursor if client_side else psycopg.Cursor)(
            self.connection, row_factory=psycopg.rows.tuple_row
        )


class Psycopg2(_PostgreSQL):
    def is_implicit(self) -> bool:
        """After True, the connection is inside a with statement of Holdfast's, so adopt() must follow."""
        return not self.autocommits() and self._enter()

    def adopt(self) -> bool:
        try:
            return super().adopt()
        finally:
            if not self.has_adopted:
                self._leave()

    def _enter(self) -> bool:
        """Only the refusal of a second entry reveals the program's own `with connection`."""
        try:
            sys.modules["psycopg2.extensions"].connection.__enter__(self.connection)
        except self.connection.ProgrammingError:
            return False
        return True

    def _leave(self) -> None:
        """The driver has no way out of a with statement that leaves the transaction open."""
        with suppress(self.connection.Error):  # the connection may be broken
            sys.modules["psycopg2.extensions"].connection.__exit__(self.connection, Exception, None, None)

    def in_transaction(self) -> bool:
        return not self._has_no_transaction() or self._awaits_begin()

    def is_cut(self) -> bool:
        return bool(self.connection.closed == 2)

    def _awaits_begin(self) -> bool:
        """Return whether an idle connection is inside `with connection`, whose transaction begins at a statement."""
        if has_entered := self._enter():
            self._leave()
        return not has_entered

    def execute_alone(self, sql: str) -> None:
        """Inside `with connection`, psycopg2 sends BEGIN even in autocommit. That transaction is still empty."""
        if not self._awaits_begin():
            super().execute_alone(sql)
            return
        try:
            self.execute("COMMIT")
            self.execute(sql)
        finally:
            if not self.connection.closed:
                self.connection.rollback()  # or psycopg2 would not begin the block's next transaction

    def takes_scripts(self) -> bool:
        return True

    def _transaction(self) -> Around:
        with ExitStack() as stack:
            stack.callback(self._leave) if self.has_adopted else stack.enter_context(self._autocommit(False))
            yield from super()._transaction()

    def watching(self) -> Around:
        """A named cursor knows of a commit or rollback since its creation. An empty query is never sent."""
        witness = self.connection.cursor("holdfast", cursor_factory=self._plain_cursor())
        yield from super().watching()
        try:
            witness.execute("")
        except self.connection.ProgrammingError as error:
            if "isn't valid anymore" in str(error):
                refuse_early_end()

    def hearing(self, listener: Listener) -> AbstractContextManager[None]:
        return Psycopg2Notices(self.connection, listener)

    def _plain_cursor(self) -> Any:
        return sys.modules["psycopg2.extensions"].cursor

    def _cursor(self) -> Any:
        return self.connection.cursor(cursor_factory=self._plain_cursor())


class Asyncpg(AsyncDriver):
    dialect, placeholder = "postgresql", None

    async def is_idle(self, may_ask: bool) -> bool:
        return not self.can_commit()

    def autocommits(self) -> bool:
        return True

    def can_commit(self) -> bool:
        return not self.connection.is_closed() and bool(self.connection.is_in_transaction())

    def hearing(self, listener: Listener) -> AbstractContextManager[None]:
        return AsyncpgNotices(self.connection, listener)

    def is_cut(self) -> bool:
        """This driver notices a cut between two statements, and does not tell it from the program's close()."""
        return bool(self.connection.is_closed())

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
        return self.has_adopted or self._has_no_transaction()

    async def adopt(self) -> bool:
        self.has_adopted = self.can_commit() and all(await self.execute(HAS_ONLY_READ) or [False])
        return self.has_adopted

    async def in_transaction(self) -> bool:
        self._refuse_pipeline()
        return await super().in_transaction()

    @asynccontextmanager
    async def _transaction(self) -> AsyncIterator[None]:
        """Turn autocommit on, or psycopg would hide a COMMIT statement by beginning the next transaction."""
        self._refuse_pipeline()
        finished = False
        async with AsyncExitStack() as stack:
            if not self.has_adopted:
                await stack.enter_async_context(self._autocommit())
            await stack.enter_async_context(
                super()._transaction() if self.has_adopted else self.connection.transaction()
            )
            yield
            await self._outwait_other_tasks()
            finished = True
        if not finished:
            refuse_early_end()

    async def _outwait_other_tasks(self) -> None:
        """A statement that waits for the connection would run before the commit, and could turn it into a rollback.

        None is waiting if this task gets the connection before the loop's next turn.
        """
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
            return await first_row_async(cursor, sql, parameters)

    async def execute_alone(self, sql: str) -> None:
        async with self._autocommit():
            await self.execute(sql)
