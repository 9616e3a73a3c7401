# SPDX-License-Identifier: MIT
"""Gives each process its own client of a store."""

import copy
import os
import sys
import threading
from collections.abc import Callable
from contextlib import AbstractContextManager, nullcontext
from weakref import WeakSet
lazy import asyncio

from . import _aio, _green, _records, _system
from ._errors import Closed, Error, Unreachable, Unsupported
from ._metrics.meter import Meter
from ._metrics.process import this_process
from ._native import Client, read_store_file, signal_loss
from ._options import FOREVER, Deadline

_RETRY_MS = 250


class Connection:
    """Opens a client on first use, and again after fork() or unpickling. A stored pickle may lack `require_shared`."""

    def __init__(
        self, url: str | None, note: str | None, watchdog_ms: int, server_timeout_ms: int, require_shared: bool = False
    ) -> None:
        self.closed = False
        self.shown_url = ""
        self._url = url
        self._options = (note, watchdog_ms, server_timeout_ms)
        self._require_shared = require_shared
        self._client: Client | None = None
        self._mutexes: dict[int, threading.RLock] = {}  # by process, because fork() may copy a locked one
        self._failure: Error | None = None  # of the latest open that failed
        self._meter: Meter | None = None

    def __reduce__(self) -> tuple[object, ...]:
        if self.is_private():
            text = "a memory: store cannot be pickled, because it excludes no other process"
            raise TypeError(f"{text}; use {_system.SHARED_STORE}")
        return Connection, (self._url, *self._options, self._require_shared)

    def resolve(self) -> Connection:
        return self

    def is_private(self) -> bool:
        return (self.shown_url or self._url or os.environ.get("HOLDFAST_STORE", "")).lower().startswith("memory:")

    def current(self) -> Client | None:
        client = self._client
        return None if client is None or client.inherited else client

    def client(self) -> Client:
        return self.current() or self._open_once(self._failure)

    def meter(self) -> Meter:
        if self._meter is None or self._meter.pid != os.getpid():
            self._meter = this_process().meter_of(self)
        return self._meter

    def open(self, wait_ms: int, name: bytes | None = None) -> int:
        """Connect within a wait, and return the rest of the wait. An acquire passes its name, for the metrics."""
        if self.current():
            return wait_ms
        deadline = Deadline(wait_ms)
        with self._counting(name):
            while not self.current():
                try:
                    self.client()
                except Unreachable as error:
                    _green.sleep(_pause_after(error, deadline))
        return deadline.left_ms()

    async def open_async(self, wait_ms: int, name: bytes | None = None) -> int:
        _aio.require_loop()
        if self.current():
            return wait_ms
        deadline = Deadline(wait_ms)
        with self._counting(name):
            while not self.current():
                try:
                    await asyncio.to_thread(self._open_once, self._failure)
                except Unreachable as error:
                    await _aio.sleep(_pause_after(error, deadline))
        return deadline.left_ms()

    def close(self) -> None:
        with self.mutex():
            self.closed = True
            if client := self.current():
                try:
                    _records.finish(client)
                    self.meter().drop_client()
                finally:
                    _close(client)

    def mutex(self) -> threading.RLock:
        return self._mutexes.setdefault(os.getpid(), threading.RLock())

    def _counting(self, name: bytes | None) -> AbstractContextManager[None]:
        return nullcontext() if name is None else self.meter().opening(name)

    def _open_once(self, earlier_failure: Error | None) -> Client:
        """Open the client. Callers that arrive meanwhile share the outcome, so that their timeouts do not add up."""
        with self.mutex():
            if self.closed:
                raise Closed("the store was closed")
            if self._failure and self._failure is not earlier_failure:
                raise copy.copy(self._failure)
            try:
                return self.current() or self._open()
            except Error as error:
                self._failure = copy.copy(error)
                if isinstance(error, Unreachable):
                    self.meter().count("request_errors")
                raise

    def _open(self) -> Client:
        if self._client and self.is_private():
            text = "a forked child cannot use its parent's memory: store, because it would not exclude the parent"
            raise Unsupported(f"{text}; use {_system.SHARED_STORE}")
        url = self._url or os.environ.get("HOLDFAST_STORE")
        url = url or read_store_file() or url
        _system.refuse_test_store_of_parent(url)
        client = Client(url, *self._options, self._require_shared)
        self.shown_url = os.fsdecode(client.url())
        # A child must open the same store, even with another environment or working directory.
        _, separator, parameters = (url or "").partition("?")
        self._url = self.shown_url + separator + parameters if self.shown_url.startswith("sqlite:") else url
        self.meter().client = self._client = client
        _close_with_worker(self)
        return client


class DefaultConnection:
    """Stands for the connection of `holdfast.default_store`, which may be replaced after a lock was made."""

    def __init__(self, resolve: Callable[[], Connection]) -> None:
        self.resolve = resolve

    def __reduce__(self) -> tuple[object, ...]:
        return Connection.resolve, (self.resolve(),)


def _close(client: Client) -> None:
    try:
        client.close()
    finally:
        _aio.dispatch(client)
        signal_loss()


def _pause_after(error: Unreachable, deadline: Deadline) -> float:
    """Return the pause before the next attempt to connect, or raise the error if there is to be none.

    A wait without a timeout gets no second attempt, because a wrong URL would be retried for ever and in silence.
    """
    left_ms = deadline.left_ms()
    if left_ms in (0, FOREVER):
        raise error
    return min(left_ms, _RETRY_MS * (0.5 + os.urandom(1)[0] / 255)) / 1000


_of_worker: dict[int, WeakSet[Connection]] = {}


def _close_with_worker(connection: Connection) -> None:
    """In a forked worker of multiprocessing, close the connection when the worker ends.

    Such a worker ends with os._exit(), which skips the native module's exit handler.
    """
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
