# SPDX-License-Identifier: MIT
"""Keeps the permission of a bare driver of MySQL, while a with block of lock_in() is open.

The server can report a write that has committed by itself after a caught deadlock, but only the client can prevent it.
The server also cannot tell the program's own rollback from a deadlock.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import Any

from ..sql.statements import start_of
from ..state.ended_early import refuse_lost
from ..state.permission import ROLLBACK, Entry, Permission
from ..support.blocking import complete
from .mysql import MySQLState

_ATTRIBUTE = "_holdfast_watch"
_ENDS = {"commit": "COMMIT", "rollback": "ROLLBACK", "begin": "BEGIN"}
# mysqlclient meets an error among the rows only in store_result.
_METHODS = ("query", "next_result", "store_result", "autocommit", *_ENDS)


class Watch:
    def __init__(self, driver: MySQLState, awaited: bool) -> None:
        self.permission = Permission(driver.dialect)
        self._driver, self._line, self._awaited = driver, driver.line(), awaited
        self._blocks: set[object] = set()
        self._replaced: dict[str, tuple[object, object]] = {}  # the new method, and any earlier replacement

    @staticmethod
    def of(driver: MySQLState) -> Watch | None:
        watch = vars(driver.connection).get(_ATTRIBUTE)
        return watch if watch and watch._blocks else None

    def open_block(self, block: object) -> None:
        is_first = not self._blocks
        self._blocks.add(block)
        if is_first:
            connection = self._driver.connection
            self._replace(_ATTRIBUTE, self)
            for name in _METHODS:
                if hasattr(connection, name):
                    self._replace(name, partial(self._call, name, getattr(connection, name)))

    def close_block(self, block: object, own: Entry | None) -> list[Entry]:
        """Return the entries that must leave. A call without a block of its own lasts as long as any block."""
        self._blocks.discard(block)
        if not self._blocks:
            self._restore()
        return [entry for entry in self.permission.entries if entry is own or not self._blocks]

    def _replace(self, name: str, new: object) -> None:
        own = vars(self._driver.connection)
        self._replaced[name] = new, own.get(name)
        own[name] = new

    def _restore(self) -> None:
        """A method that other code has replaced since then removes itself at a later call."""
        own = vars(self._driver.connection)
        for name, (method, before) in list(self._replaced.items()):
            if own.get(name) is not method:
                continue
            if before:
                own[name] = before
            else:
                del own[name]
            del self._replaced[name]

    def _call(self, name: str, method: Callable[..., Any], *args: Any, **kwargs: Any) -> object:
        if not self._blocks:
            self._restore()
        if not self._blocks or self.permission.is_leaving:
            return method(*args, **kwargs)
        running = self._run(self._sql_of(name, args), partial(method, *args, **kwargs))
        return running if self._awaited else complete(running)

    def _sql_of(self, name: str, args: tuple[object, ...]) -> str:
        if name == "autocommit" and any(args) and not self._driver.autocommits():
            return "COMMIT"
        return start_of(args[0]) if name == "query" and args else _ENDS.get(name, "")

    async def _run(self, sql: str, send: Callable[[], Any]) -> object:
        if sql and self.permission.is_lost and not ROLLBACK.match(sql):
            refuse_lost()
        if step := self.permission.note(sql):
            await step(self._line)
        try:
            return await send() if self._awaited else send()
        except Exception as error:
            self.permission.note_error(self._line, sql, error)
            raise
