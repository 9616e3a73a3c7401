# SPDX-License-Identifier: MIT
"""The drivers of MySQL and MariaDB: PyMySQL, mysqlclient, aiomysql and asyncmy."""

import functools
import re
import sys
from abc import abstractmethod
from collections.abc import Callable
from contextlib import suppress
from typing import Any, NoReturn

from ..refusals import ROLLED_BACK, refuse_cut, refuse_early_end
from ..sql.mysql_tags import CLEAR, is_clean_up
from ..sql.statements import MYSQL_ENDS, start_of
from ..state.ended_early import refuse_mysql_commit
from ..state.permission import Line
from ..support.blocking import complete
from ..support.replacing import Around, replacing
from .async_driver import AsyncDriver, first_row_async
from .database import Database, Row
from .driver import Driver
from .driver_state import DriverState

_READS = re.compile(r"\s*(SELECT|SHOW|DO|GET|CALL holdfast_)", re.I)


class MySQLState(DriverState):
    dialect = "mysql"
    _package: str
    _has_ended = _is_cut = False
    _DISCONNECTED = ((2006,), (2013,))
    _ENDS_TRANSACTION = MYSQL_ENDS

    @classmethod
    def _is_end(cls, sql: str | bytes) -> bool:
        return bool(cls._ENDS_TRANSACTION.match(sql if isinstance(sql, str) else sql[:200].decode("latin-1")))

    def is_implicit(self) -> bool:
        return not (self.autocommits() and getattr(self.connection, "autocommit_mode", True))

    def autocommits(self) -> bool:
        return bool(self.connection.get_autocommit())

    def refuse_commit(self) -> None:
        refuse_mysql_commit(self.connection)

    def watching(self) -> Around:
        """MySQL begins the next transaction without a sign, so the connection's methods are replaced meanwhile."""
        self._has_ended, end = False, self._end
        query = functools.partial(self._query, self.connection.query)
        methods = {"query": query, "ping": self._ping, "connect": end, "begin": end, "commit": end, "rollback": end}
        self.depth = vars(self.connection).get("_holdfast_depth", 0) + 1
        yield from replacing(self.connection, {**methods, "_holdfast_depth": self.depth})
        if self._has_ended:
            self._end()

    def _end(self, *_: object) -> NoReturn:
        self._has_ended = True
        if self._is_cut:
            refuse_cut()
        refuse_early_end()

    def is_cut(self) -> bool:
        return self._is_cut

    def is_open(self) -> bool:
        return bool(self.connection.open)

    def line(self) -> Line:
        assert isinstance(self, Database)
        return Line(self.execute, self._close_after, self.note_rollback)

    def _close_after(self, error: BaseException) -> None:
        """A lost connection is left alone, because the application's close() would then raise."""
        if getattr(self.connection, "open", True) and error.args[:1] not in self._DISCONNECTED:
            with suppress(Exception):
                self.connection.close()

    def _shows_transaction(self) -> bool:
        """Return whether a reply has shown an open transaction. mysqlclient hides that."""
        return bool(getattr(self.connection, "server_status", 0) & 1)

    async def _admit_query(self, sql: str | bytes) -> None:
        if (self._has_ended and not is_clean_up(sql)) or self._is_end(sql):
            self._end()
        if self.lacks_savepoint and not _READS.match(start_of(sql)):
            self.has_written = True
        if self.permission and (step := self.permission.note(sql)):
            await step(self.line())

    def note_error(self, error: Exception) -> None:
        self._is_cut |= error.args[:1] in self._DISCONNECTED
        self._has_ended |= self._is_cut or error.args[:1] in ROLLED_BACK

    @abstractmethod
    def _query(self, send: Callable[..., Any], sql: str | bytes, *args: object, **kwargs: object) -> object: ...

    @abstractmethod
    def _ping(self, reconnect: bool = False) -> object:
        """A new session would have no guard, so this never reconnects."""


class _MySQL(MySQLState, Driver):
    def watching(self) -> Around:
        try:
            yield from super().watching()
        finally:
            try:
                self.revoke_permission()
            finally:  # a signal handler may have interrupted that call
                self.revoke_permission()

    def revoke_permission(self) -> None:
        if self.has_permission:
            try:
                self.execute(CLEAR)
            except Exception as error:
                self._close_after(error)
            self.has_permission = False

    def begin_lock(self) -> bool:
        return not self._shows_transaction() and super().begin_lock()

    def _query(self, send: Callable[..., Any], sql: str | bytes, *args: object, **kwargs: object) -> object:
        complete(self._admit_query(sql))
        try:
            return send(sql, *args, **kwargs)
        except Exception as error:
            self.note_error(error)
            raise

    def _ping(self, reconnect: bool = False) -> None:
        self.execute("DO 0")

    def _cursor(self) -> Any:
        return self.connection.cursor(sys.modules[f"{self._package}.cursors"].Cursor)


class PyMySQL(_MySQL):
    _package = "pymysql"

    def is_idle(self, may_ask: bool) -> bool:
        if getattr(self.connection, "_result", True) is not None and not self.autocommits():
            self.connection.ping(False)  # a reply with rows does not update the status
        return not self.connection.server_status & 1


class MySQLdb(_MySQL):
    _package = "MySQLdb"
    _IN_TRANSACTION_ERROR = 1568
    # This fails in a transaction. Otherwise it gives the next one the mode that it would have anyway.
    _PROBE = (
        "SET /*!80000 @@transaction_read_only = @@session.transaction_read_only */"
        " /*M! @@tx_read_only = @@session.tx_read_only */"
    )

    def is_idle(self, may_ask: bool) -> bool:
        """This driver hides the server's status. An empty last reply is taken for that of a commit."""
        last = self.connection
        if "query" in vars(last) or may_ask or last.field_count() or last.affected_rows() or last.info():
            return self._server_is_idle()
        return True

    def _server_is_idle(self) -> bool:
        try:
            self.execute(self._PROBE)
        except self.connection.Error as error:
            if error.args[0] != self._IN_TRANSACTION_ERROR:
                raise
            return False
        return True


class _AsyncMySQL(MySQLState, AsyncDriver):
    async def is_idle(self, may_ask: bool) -> bool:
        if not self.autocommits():
            await self.connection.ping(False)  # a reply with rows does not update the status
        return not self.connection.get_transaction_status()

    async def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        async with self.connection.cursor(sys.modules[f"{self._package}.cursors"].Cursor) as cursor:
            return await first_row_async(cursor, sql, parameters)

    async def execute_alone(self, sql: str) -> None:
        await self.connection.query(sql)  # a cursor would warn of each table that exists
        await self.connection.commit()

    async def revoke_permission(self) -> None:
        if self.has_permission:
            try:
                await self.execute(CLEAR)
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
            self.note_error(error)
            raise

    async def _ping(self, reconnect: bool = False) -> None:
        await self.execute("DO 0")


class Aiomysql(_AsyncMySQL):
    _package = "aiomysql"

    def is_open(self) -> bool:
        return not self.connection.closed


class Asyncmy(_AsyncMySQL):
    _package = "asyncmy"

    def is_open(self) -> bool:
        return bool(self.connection.connected)
