# SPDX-License-Identifier: MIT
"""Hears PostgreSQL's warnings during a block, through each driver. The application still gets them too."""

from collections.abc import Callable
from contextlib import suppress
from typing import Any

Listener = Callable[[str], None]


class _Notices:
    def __init__(self, connection: Any, listener: Listener) -> None:
        self._connection, self._listener = connection, listener


class PsycopgNotices(_Notices):
    """The listener runs after the block, because a handler of the log may want to use the connection."""

    def __enter__(self) -> None:
        self._texts: list[str] = []
        self._connection.add_notice_handler(self._hear)

    def __exit__(self, *exception: object) -> None:
        self._connection.remove_notice_handler(self._hear)
        for text in self._texts:
            self._listener(text)

    def _hear(self, notice: Any) -> None:
        self._texts.append(notice.message_primary or "")


class Psycopg2Notices(_Notices):
    """Stands in for the connection's list `notices`, which SQLAlchemy empties after each statement."""

    def __enter__(self) -> None:
        self._texts: list[str] = []
        self._original, self._connection.notices = self._connection.notices, self

    def __exit__(self, *exception: object) -> None:
        self._connection.notices = self._original
        for text in self._texts:
            self._listener(text)

    def append(self, text: str) -> None:
        self._texts.append(text)
        self._original.append(text)
        if isinstance(self._original, list):
            del self._original[:-50]  # as the driver would


class AsyncpgNotices(_Notices):
    """On a closed connection these calls raise, which must not replace the error of the statement."""

    def __enter__(self) -> None:
        with suppress(Exception):
            self._connection.add_log_listener(self._hear)

    def __exit__(self, *exception: object) -> None:
        with suppress(Exception):
            self._connection.remove_log_listener(self._hear)

    def _hear(self, _connection: object, notice: Any) -> None:
        self._listener(notice.message)
