# SPDX-License-Identifier: MIT
"""Watches what the program sends through a driver's connection under a lock.

The server can report a write that has committed by itself, or a commit inside the work, but only the client can prevent
them.
"""

from abc import ABC, abstractmethod
from collections.abc import Callable
from functools import partial
from typing import Any

from ..refusals import refuse_cut, refuse_inner_commit, refuse_unproved
from ..sql.statements import start_of
from ..state.ended_early import refuse_lost
from ..state.permission import ROLLBACK, Entry, Line, Permission, is_commit
from ..support.blocking import complete
from .mysql import MySQLState

_ATTRIBUTE = "_holdfast_watch"
_RAW_ATTRIBUTE = "_holdfast_raw_watch"
_STATEMENTS = {"commit": "COMMIT", "rollback": "ROLLBACK", "begin": "BEGIN"}
_SENDERS = ("query", "autocommit", *_STATEMENTS)
_READERS = ("next_result", "store_result")  # mysqlclient meets an error among the rows only in store_result


class _Methods(ABC):
    """Replaces methods of the driver's connection, from start() until stop()."""

    _is_on = False

    def __init__(self, connection: object) -> None:
        self._connection = connection
        self._replaced: dict[str, tuple[object, object]] = {}  # the new method, and any earlier replacement

    def start(self, names: tuple[str, ...]) -> None:
        self._is_on = True
        for name in names:
            if hasattr(self._connection, name):
                self._replace(name, partial(self._call, name, getattr(self._connection, name)))

    def _replace(self, name: str, new: object) -> None:
        own = vars(self._connection)
        self._replaced[name] = new, own.get(name)
        own[name] = new

    def stop(self) -> None:
        """A method that other code has replaced since then removes itself at a later call."""
        self._is_on, own = False, vars(self._connection)
        for name, (method, before) in list(self._replaced.items()):
            if own.get(name) is not method:
                continue
            if before:
                own[name] = before
            else:
                del own[name]
            del self._replaced[name]

    def _call(self, name: str, method: Callable[..., Any], *args: Any, **kwargs: Any) -> object:
        if self._is_on:
            return self._watched(name, method, args, kwargs)
        self.stop()
        return method(*args, **kwargs)

    @abstractmethod
    def _watched(self, name: str, method: Callable[..., Any], args: tuple[Any, ...], kwargs: Any) -> object: ...


class CommitWatch(_Methods):
    """Refuses commit() on PostgreSQL and SQLite, unless the driver's class is written in C."""

    def open_block(self) -> None:
        if hasattr(self._connection, "__dict__"):
            self.start(("commit",))

    def close_block(self) -> None:
        if self._is_on:
            self.stop()

    def _watched(self, name: str, method: Callable[..., Any], args: tuple[Any, ...], kwargs: Any) -> object:
        refuse_inner_commit()


class _Statements(_Methods):
    """Shows a permission the statements that go to MySQL."""

    def __init__(self, driver: MySQLState, permission: Permission, line: Line, awaited: bool) -> None:
        super().__init__(driver.connection)
        self.permission = permission
        self._driver, self._line, self._awaited = driver, line, awaited

    def _watched(self, name: str, method: Callable[..., Any], args: tuple[Any, ...], kwargs: Any) -> object:
        if self.permission.is_leaving:
            return method(*args, **kwargs)
        running = self._run(self._sql_of(name, args), partial(method, *args, **kwargs))
        return running if self._awaited else complete(running)

    def _sql_of(self, name: str, args: tuple[object, ...]) -> str:
        if name == "autocommit" and any(args) and not self._driver.autocommits():
            return "COMMIT"
        return start_of(args[0]) if name == "query" and args else _STATEMENTS.get(name, "")

    @abstractmethod
    async def _run(self, sql: str, send: Callable[[], Any]) -> object: ...


class Watch(_Statements):
    """Keeps the permission of a bare driver, while a with block of lock_in() is open."""

    def __init__(self, driver: MySQLState, awaited: bool) -> None:
        super().__init__(driver, Permission(driver.dialect), driver.line(), awaited)
        self._blocks: set[object] = set()

    @staticmethod
    def of(driver: MySQLState) -> Watch | None:
        watch = vars(driver.connection).get(_ATTRIBUTE)
        return watch if watch and watch._blocks else None

    def open_block(self, block: object) -> None:
        is_first = not self._blocks
        self._blocks.add(block)
        if is_first:
            self._replace(_ATTRIBUTE, self)
            self.start(_SENDERS + _READERS)

    def close_block(self, block: object, own: Entry | None) -> list[Entry]:
        """Return the entries that must leave. A call without a block of its own lasts as long as any block."""
        self._blocks.discard(block)
        if not self._blocks:
            self.stop()
        return [entry for entry in self.permission.entries if entry is own or not self._blocks]

    def refuse_if_lost(self, own: Entry | None) -> None:
        """A rollback to an earlier savepoint ends a block's entry."""
        if self._driver.is_cut():
            refuse_cut()
        if self.permission.is_lost:
            refuse_lost()
        if own not in self.permission.entries or not self._driver.is_open():
            refuse_unproved()

    async def _run(self, sql: str, send: Callable[[], Any]) -> object:
        if sql and self.permission.is_lost and not ROLLBACK.match(sql):
            refuse_lost()
        if is_commit(sql):
            refuse_inner_commit()
        if step := self.permission.note(sql):
            await step(self._line)
        try:
            return await send() if self._awaited else send()
        except Exception as error:
            self._driver.note_error(error)
            self.permission.note_error(self._line, sql, error)
            raise


class RawWatch(_Statements):
    """For the raw connection under a framework. A statement that the framework has already shown changes nothing."""

    def start(self, names: tuple[str, ...] = _SENDERS) -> None:
        if earlier := vars(self._connection).get(_RAW_ATTRIBUTE):  # an interruption has kept it from its end
            earlier.stop()
        self._replace(_RAW_ATTRIBUTE, self)
        super().start(names)

    async def _run(self, sql: str, send: Callable[[], Any]) -> object:
        if step := self.permission.note(sql, sees_errors=False):
            await step(self._line)
        return await send() if self._awaited else send()
