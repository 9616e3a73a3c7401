# SPDX-License-Identifier: MIT
"""Gives each process its own client of a store."""

from __future__ import annotations

import copy
import os
import sys
import threading
import time
from weakref import WeakSet

from . import _aio
from ._errors import Closed, Error
from ._native import Client, signal_loss


class Connection:
    """Opens a client on first use, and again after fork() or unpickling."""

    def __init__(self, url: str | None, note: str | None, watchdog_ms: int, server_timeout_ms: int) -> None:
        self.closed = False
        self.shown_url = ""
        self._url = url
        self._options = (note, watchdog_ms, server_timeout_ms)
        self._client: Client | None = None
        self._mutexes: dict[int, threading.RLock] = {}  # by process, because fork() may copy a locked one
        self._failure: tuple[float, Error] | None = None

    def __reduce__(self) -> tuple[object, ...]:
        return Connection, (self._url, *self._options)

    def current(self) -> Client | None:
        client = self._client
        return None if client is None or client.inherited else client

    def client(self) -> Client:
        return self.current() or self._open_once(time.monotonic())

    async def open_async(self) -> None:
        if not self.current():
            import asyncio

            await asyncio.to_thread(self._open_once, time.monotonic())

    def close(self) -> None:
        with self.mutex():
            self.closed = True
            if client := self.current():
                try:
                    client.close()
                finally:
                    _aio.dispatch(client)
                    signal_loss()

    def mutex(self) -> threading.RLock:
        return self._mutexes.setdefault(os.getpid(), threading.RLock())

    def _open_once(self, called_at: float) -> Client:
        """Callers that arrive during an open share its outcome, so that their timeouts do not add up."""
        with self.mutex():
            if self.closed:
                raise Closed("the store was closed")
            if self._failure and self._failure[0] > called_at:
                raise copy.copy(self._failure[1])
            try:
                return self.current() or self._open()
            except Error as error:
                self._failure = (time.monotonic(), copy.copy(error))
                raise

    def _open(self) -> Client:
        url = self._url or os.environ.get("HOLDFAST_STORE")
        client = Client(url, *self._options)
        self.shown_url = os.fsdecode(client.url())
        # A child must open the same store, even with another environment or working directory.
        _, mark, parameters = (url or "").partition("?")
        self._url = self.shown_url + mark + parameters if self.shown_url.startswith("sqlite:") else url
        self._client = client
        _close_with_worker(self)
        return client


_of_worker: dict[int, WeakSet[Connection]] = {}


def _close_with_worker(connection: Connection) -> None:
    """A forked worker of multiprocessing ends with os._exit(), which skips the native module's exit handler."""
    if "multiprocessing.util" not in sys.modules:
        return
    import multiprocessing.util

    if multiprocessing.parent_process() is None or multiprocessing.get_start_method(allow_none=True) == "spawn":
        return
    if os.getpid() not in _of_worker:
        multiprocessing.util.Finalize(None, _on_worker_exit, exitpriority=-1000)
    _of_worker.setdefault(os.getpid(), WeakSet()).add(connection)


def _on_worker_exit() -> None:
    if any(not thread.daemon and thread is not threading.current_thread() for thread in threading.enumerate()):
        return  # that thread continues, and may be in a critical section
    for connection in list(_of_worker[os.getpid()]):
        connection.close()
