# SPDX-License-Identifier: MIT
"""All that the package does differently on Linux, macOS and Windows."""

import os
import sys
import threading
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from weakref import WeakValueDictionary, ref
lazy from asyncio import AbstractEventLoop
lazy from pathlib import Path
lazy from urllib.parse import quote

from ._errors import Unsupported

HAS_COMMAND = sys.platform == "linux"
HAS_SQLITE_STORE = sys.platform != "win32"
SHARED_STORE = "sqlite:" if HAS_SQLITE_STORE else "redis: or postgresql:"  # what a message recommends

_TEST_STORE = "memory:holdfast-test-"
_CHECK_SECONDS = 2  # how soon an idle thread notices that its reader is gone


def new_test_store(folder: Path) -> str:
    """Return the URL of an empty store. Without SQLite it is in memory, and its name says in which process."""
    if HAS_SQLITE_STORE:
        return f"sqlite://{quote(str(folder))}/locks.db"
    return f"{_TEST_STORE}{os.getpid()}-{os.urandom(8).hex()}"


def refuse_test_store_of_parent(url: str | None) -> None:
    """A child that inherits such a URL would get a store of its own, and exclude nobody."""
    if url and url.startswith(_TEST_STORE) and not url.startswith(f"{_TEST_STORE}{os.getpid()}-"):
        raise Unsupported(
            "on Windows, the store of the fixture holdfast_store is in the memory of the test, so a child process "
            "cannot use it; give the test and the child a redis: or postgresql: URL"
        )


def add_reader(loop: AbstractEventLoop, fd: int, owner: object, callback: Callable[..., object], *args: object) -> None:
    """Like loop.add_reader(), which the default loop of Windows lacks. `fd` stays open as long as `owner` lives."""
    try:
        loop.add_reader(fd, callback, *args)
    except NotImplementedError:
        reader = _readers[loop, fd] = _Reader(loop, partial(callback, *args))
        try:
            threading.Thread(target=_watch, args=(ref(reader), fd, owner), name="holdfast-reader", daemon=True).start()
        except BaseException:
            reader.stop()
            raise


def remove_reader(loop: AbstractEventLoop, fd: int) -> None:
    try:
        loop.remove_reader(fd)
    except NotImplementedError:
        if reader := _readers.pop((loop, fd), None):
            reader.stop()


class _Reader:
    """A callback that a thread schedules on a loop while a descriptor is readable.

    As with a loop's own readers, only the loop keeps this object alive, here through a timer that never fires. So the
    tasks of a closed loop can be collected.
    """

    def __init__(self, loop: AbstractEventLoop, callback: Callable[[], object]) -> None:
        self._loop, self._callback = loop, callback
        self._timer = loop.call_at(float("inf"), self.stop)

    def stop(self) -> None:
        self._timer.cancel()

    def is_active(self) -> bool:
        return not self._timer.cancelled() and not self._loop.is_closed()

    def schedule(self, then: Callable[[], None]) -> None:
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._run, then)

    def _run(self, then: Callable[[], None]) -> None:
        """The tasks that the callback wakes run before `then`, because they often remove the reader."""
        try:
            if self.is_active():
                self._callback()
        finally:
            self._loop.call_soon(then)


def _watch(weak: ref[_Reader], fd: int, _owner: object) -> None:
    """This thread holds no reference to the reader while it sleeps."""
    from select import select

    handled, is_readable = threading.Event(), False
    handled.set()
    while (reader := weak()) and reader.is_active():
        if is_readable:
            handled.clear()
            reader.schedule(handled.set)
        del reader
        if handled.is_set():
            is_readable = bool(select([fd], [], [], _CHECK_SECONDS)[0])
        else:
            is_readable = False
            handled.wait(_CHECK_SECONDS)


_readers: WeakValueDictionary[tuple[AbstractEventLoop, int], _Reader] = WeakValueDictionary()
