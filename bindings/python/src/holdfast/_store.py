# SPDX-License-Identifier: MIT
"""The store, which makes locks."""

from typing import Self
lazy import asyncio

from . import _deadlock
from ._connection import Connection
from ._errors import Holder, parse_holder
from ._factory import Factory
from ._follow import LockStates
from ._metrics.families import Metrics, metrics_of
from ._options import Name, Seconds, duration_ms, encode_name


class Store(Factory):
    """A connection to a store of locks. Threads, tasks and child processes may share it.

    `with` and `async with` close the store at their end.

    Args:
        url: The store's URL, such as "redis://localhost", "postgresql://app@db/shop" or "memory:". The default is
            $HOLDFAST_STORE, or else the URL in /etc/holdfast/store. "sqlite:" is the user's local file.
        note: A text for callers that find one of this store's locks busy. A lock's own `note` replaces it.
        watchdog: The lease of a lock that has no fixed `lease`. The default is 30 s. Holdfast renews this lease after
            each third of it. On a server, the lock of a holder that dies stays taken for up to this time.
        server_timeout: The longest wait for each reply of the store. The default is the URL's, or else 2 s.
        lazy: If true, the store connects on first use, and not now. An acquire then tries to connect until its timeout.
            An acquire without a timeout tries only once, so that a wrong URL cannot make it hang.
        require_shared: If true, SQLite and "memory:" are refused, because they exclude no other machine.

    Raises:
        InvalidArgument: No store is named, or the URL or an option is wrong.
        Unsupported: This build does not have that kind of store, or `require_shared` has refused it.
        Unreachable: The store did not answer.
        StoreError: The store has refused the connection, for example because of a wrong password.
    """

    _connection: Connection

    def __init__(
        self,
        url: str | None = None,
        *,
        note: str | None = None,
        watchdog: Seconds | None = None,
        server_timeout: Seconds | None = None,
        lazy: bool = False,
        require_shared: bool = False,
    ) -> None:
        times_ms = duration_ms("watchdog", watchdog), duration_ms("server_timeout", server_timeout)
        super().__init__(Connection(url, note, *times_ms, require_shared))
        if not lazy:
            self._connection.client()

    def __repr__(self) -> str:
        return f"<holdfast.Store {self._connection.shown_url or 'not connected'}>"

    @property
    def url(self) -> str:
        """The store's URL without passwords. Reading it connects a lazy store."""
        self._connection.client()
        return self._connection.shown_url

    def holder(self, name: Name) -> Holder | None:
        """Ask the store who holds `name`, and return None if it is free. Of several holders, return the first."""
        holder = self._connection.client().holder(encode_name(name))
        return parse_holder(holder) if holder else None

    def watch(self, name: Name, interval: Seconds = 0.5) -> LockStates:
        """Return an endless iterable of the `LockState`s of `name`, for `for` or `async for`.

        It yields the present state first. It yields another state whenever the holders change, and whenever the store
        stops or resumes answering. It asks the store every `interval`, by default 0.5 s, so it can miss a hold that is
        shorter than that.
        """
        return LockStates(self._connection, encode_name(name), duration_ms("interval", interval) / 1000)

    def break_lock(self, name: Name) -> int:
        """Remove the grants of `name` by force, and return how many were removed.

        Waiters stay in the queue. A holder may not notice its loss until its next renewal, so it may still be working
        when the next holder starts. Work that is done stays done, unless `once()` has `force=True`.
        """
        client, encoded = self._connection.client(), encode_name(name)
        for grant in _deadlock.grants_of(self._connection, encoded):
            grant.logs_loss = False
        return client.break_lock(encoded)

    def metrics(self) -> Metrics:
        """Return the `Metrics` of this process's use of the store. This sends no request, and does not connect."""
        return metrics_of(self._connection.meter().read())

    def close(self) -> None:
        """Release all locks of this store, and disconnect. Calls that are waiting raise Closed, as do later calls."""
        self._connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        await self._connection.open_async(0)
        return self

    async def __aexit__(self, *exception: object) -> None:
        await asyncio.to_thread(self.close)
