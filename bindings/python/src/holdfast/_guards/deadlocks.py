# SPDX-License-Identifier: MIT
"""Notices that MySQL has rolled back, and so released the lock, inside the with block of a bare driver."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from .drivers import MySQLState
from .ledger import is_restoring, start_of
from .lost import refuse_lost
from .refusals import ends_mysql_transaction

_METHODS = ("query", "next_result", "store_result")  # mysqlclient meets an error among the rows only in the last
_ROLLBACK = re.compile(r"\s*ROLLBACK\b", re.I)


class DeadlockWatch:
    _is_lost = _is_stopped = False

    def __init__(self, driver: MySQLState, awaited: bool) -> None:
        self._driver, self._awaited = driver, awaited
        self._replaced: dict[str, tuple[object, object]] = {}  # the new method, and any earlier replacement

    def start(self) -> None:
        connection = self._driver.connection
        for name in _METHODS:
            if hasattr(connection, name):
                method = partial(self._call, name, getattr(connection, name))
                self._replaced[name] = method, vars(connection).get(name)
                setattr(connection, name, method)

    def stop(self) -> None:
        """A method that other code has replaced since then removes itself at a later call."""
        self._is_stopped, own = True, vars(self._driver.connection)
        for name, (method, before) in list(self._replaced.items()):
            if own.get(name) is not method:
                continue
            if before:
                own[name] = before
            else:
                del own[name]
            del self._replaced[name]

    def raise_if_lost(self) -> None:
        if self._is_lost:
            refuse_lost()

    def _call(self, name: str, method: Callable[..., Any], *args: Any, **kwargs: object) -> object:
        if self._is_stopped:
            self.stop()
            return method(*args, **kwargs)
        if name == "query" and args and not (is_restoring(args[0]) or _ROLLBACK.match(start_of(args[0]))):
            self.raise_if_lost()  # under autocommit, the statement would commit by itself
        try:
            result = method(*args, **kwargs)
        except Exception as error:
            self._note(error)
            raise
        return self._await(result) if self._awaited else result

    async def _await(self, result: Awaitable[object]) -> object:
        try:
            return await result
        except Exception as error:
            self._note(error)
            raise

    def _note(self, error: Exception) -> None:
        if ends_mysql_transaction(error):
            self._is_lost = True
            self._driver.note_rollback()
