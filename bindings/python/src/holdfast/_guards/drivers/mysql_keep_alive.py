# SPDX-License-Identifier: MIT
"""Pings a driver's connection to MySQL while its caller waits for a store's lock.

MySQL limits an idle transaction only through wait_timeout, which also ends a connection that has none.
"""

import os
import threading
from contextlib import suppress
from typing import Any
lazy import asyncio

from ..._options import now_ms
from .database import Database
from .driver_state import DriverState

_PAUSE_MS = 1000
_PING = "SELECT 1"

_waits: dict[KeepAlive, bool] = {}  # whether the caller is a thread, and not a task
_turn = threading.Lock()  # the thread that pings holds it, and nobody waits for it


def _reset() -> None:
    global _turn
    _waits.clear()
    _turn = threading.Lock()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_reset)


def _ping_all() -> None:
    while any(_waits.copy().values()) and _turn.acquire(blocking=False):
        try:
            threading.Event().wait(_PAUSE_MS / 1000)  # an application's test may have replaced time.sleep()
            for wait, is_of_thread in _waits.copy().items():
                if is_of_thread:
                    wait.ping()
        finally:
            _turn.release()


class KeepAlive:
    """Surrounds one wait. If the connection breaks, the transaction's first statement reports that."""

    _is_shared = False
    _timer: Any = None
    _task: Any = None

    def __init__(self, database: Database) -> None:
        self._database = database
        self._is_waiting = database.dialect == "mysql" and isinstance(database, DriverState)

    def _enlist(self, is_of_thread: bool) -> None:
        """Callers that share a connection rely on their lock to take turns, so nobody may ping it."""
        _waits[self] = is_of_thread
        for other in _waits.copy():
            if other is not self and other._database.identity == self._database.identity:
                self._is_shared = other._is_shared = True

    def __enter__(self) -> None:
        if not self._is_waiting:
            return
        self._began_ms, self._mutex = now_ms(), threading.RLock()
        self._enlist(is_of_thread=True)
        if not _turn.locked():
            with suppress(RuntimeError):  # the interpreter is ending, or has no room for a thread
                threading.Thread(target=_ping_all, name="holdfast-keep-alive", daemon=True).start()

    def __exit__(self, *exception: object) -> None:
        if self._is_waiting:
            self._is_waiting = False
            _waits.pop(self, None)
            with self._mutex:  # a ping may have the connection
                pass

    def ping(self) -> None:
        with self._mutex, suppress(Exception):
            if self._is_waiting and not self._is_shared and now_ms() - self._began_ms >= _PAUSE_MS:
                self._database.execute(_PING)

    async def __aenter__(self) -> KeepAlive:
        if self._is_waiting:
            self._enlist(is_of_thread=False)
            self._schedule()
        return self

    async def __aexit__(self, *exception: object) -> None:
        await self.stop()

    async def stop(self) -> None:
        self._is_waiting = False
        _waits.pop(self, None)
        if self._timer:
            self._timer.cancel()
        if self._task and not self._task.done():
            await asyncio.wait([self._task])  # a cancelled statement would break the connection

    def _schedule(self) -> None:
        if self._is_waiting:
            loop = asyncio.get_running_loop()
            self._timer = loop.call_later(_PAUSE_MS / 1000, self._start_ping, loop)

    def _start_ping(self, loop: Any) -> None:
        self._task = loop.create_task(self._ping_async(), name="holdfast-keep-alive")

    async def _ping_async(self) -> None:
        if self._is_waiting and not self._is_shared:
            with suppress(Exception):
                await self._database.execute(_PING)
                self._schedule()
