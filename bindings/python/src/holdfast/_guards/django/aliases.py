# SPDX-License-Identifier: MIT
"""The aliases of Django that a check is watching in each thread.

A signal handler can raise just after a watch has begun, or just before it is stopped. So a watch also ends with its
transaction.
"""

import functools
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any


class _Watch:
    def __init__(self, connection: Any) -> None:
        self.connection = connection
        # Without autocommit, the transaction outlasts its blocks.
        self._outermost = connection.atomic_blocks[:1] if connection.commit_on_exit else []

    def is_open(self) -> bool:
        return not self._outermost or self._outermost == self.connection.atomic_blocks[:1]


@functools.cache
def _thread() -> threading.local:
    """This is made on first use, because gevent may patch the class after the import."""
    return threading.local()


class Aliases:
    def add(self, connection: Any) -> Callable[[], None]:
        """Count the connection's alias, until the returned function is called."""
        watches, watch = self._watches(), _Watch(connection)
        watches.append(watch)

        def stop() -> None:
            with suppress(ValueError):  # its transaction has ended first
                watches.remove(watch)

        return stop

    def current(self) -> list[str]:
        """Return this thread's aliases, with the newest last."""
        watches = self._watches()
        watches[:] = [watch for watch in watches if watch.is_open()]
        return [watch.connection.alias for watch in watches]

    @contextmanager
    def hidden(self) -> Iterator[None]:
        watches = self._watches()
        try:
            _lists()[self] = []
            yield
        finally:
            _lists()[self] = watches

    def _watches(self) -> list[_Watch]:
        return _lists().setdefault(self, [])


def _lists() -> dict[Aliases, list[_Watch]]:
    lists: dict[Aliases, list[_Watch]] = vars(_thread()).setdefault("lists", {})
    return lists
