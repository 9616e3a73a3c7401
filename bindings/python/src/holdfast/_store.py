# SPDX-License-Identifier: MIT
"""The store, which makes locks."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, TypedDict

from ._all import MultiLock
from ._attached import AttachedLock
from ._connection import Connection
from ._errors import Holder, parse_holder
from ._lock import Lock, OnLost
from ._native import Claim
from ._once import Once
from ._options import Name, Seconds, Spec, count, duration_ms, encode_name, timeout_ms, to_ms

if TYPE_CHECKING:
    from typing_extensions import Self, Unpack


class Options(TypedDict, total=False):
    """The keyword arguments of every kind of lock; see `Store.lock()`."""

    timeout: Seconds | None
    lease: Seconds | None
    max_hold: Seconds | None
    min_hold: Seconds | None
    fair: bool
    note: str | None
    on_lost: OnLost | None


class Store:
    """A connection to a store of locks. Threads, tasks and child processes may share it.

    url             the default is $HOLDFAST_STORE, or else an SQLite file in the user's state directory
    note            shown to clients that find a name busy
    watchdog        the lease that is renewed in the background; 30 s by default
    server_timeout  the longest wait for a reply; 2 s by default
    lazy            connect on first use, not now
    """

    def __init__(
        self,
        url: str | None = None,
        *,
        note: str | None = None,
        watchdog: Seconds | None = None,
        server_timeout: Seconds | None = None,
        lazy: bool = False,
    ) -> None:
        self._connection = Connection(
            url, note, duration_ms("watchdog", watchdog), duration_ms("server_timeout", server_timeout)
        )
        if not lazy:
            self._connection.client()

    def __repr__(self) -> str:
        return f"<holdfast.Store {self._connection.shown_url or 'not connected'}>"

    @property
    def url(self) -> str:
        """The store's URL without passwords."""
        self._connection.client()
        return self._connection.shown_url

    def lock(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock:
        """Return a mutex. Times are seconds or timedeltas.

        timeout    the longest wait, after which a with statement raises Busy; no limit by default
        lease      a fixed lease that is never renewed; by default the lock is renewed until its release
        max_hold   no renewal beyond this time after the grant
        min_hold   the name stays taken this long after the grant, even if it is released
        fair       first come, first served
        note       shown to clients that find the name busy
        on_lost    called with the lock when it is lost
        reentrant  the holding thread or task may acquire the name again, and only it may release
        """
        return self._make("mutex", name, options, reentrant)

    def fair(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock:
        """Return a mutex that serves its waiters in order of arrival."""
        options["fair"] = True
        return self._make("mutex", name, options, reentrant)

    def reader(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock:
        """Return the read lock of a name, which has many readers or one writer."""
        return self._make("reader", name, options, reentrant)

    def writer(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock:
        """Return the write lock of a name."""
        return self._make("writer", name, options, reentrant)

    def semaphore(self, name: Name, limit: int, *, weight: int = 1, **options: Unpack[Options]) -> Lock:
        """Return a semaphore of `limit` permits. Each acquire takes `weight` of them."""
        return self._make("semaphore", name, options, limit=count("limit", limit), weight=count("weight", weight))

    def all(
        self, *locks: Lock | Name | Iterable[Lock | Name], timeout: Seconds | None = None, on_lost: OnLost | None = None
    ) -> MultiLock:
        """Return a lock on all of these or none. A name stands for its mutex. Locks may be of other stores."""
        given = [lock for item in locks for lock in ([item] if isinstance(item, (Lock, str, bytes)) else item)]
        members = [lock if isinstance(lock, Lock) else self.lock(lock) for lock in given]
        return MultiLock(members, timeout_ms(timeout), on_lost)

    def once(
        self,
        name: Name,
        *,
        keep: Seconds | None = None,
        tries: int | None = None,
        request: str | bytes | None = None,
        **options: Unpack[Options],
    ) -> Once:
        """Return a guard for work that is to be done once.

        keep     how long the store remembers the outcome; a day by default
        tries    after this many failures, callers get GaveUp
        request  binds the name to this value; callers with another get Mismatch
        """
        tries = 0 if tries is None else count("tries", tries)
        return Once(self._make("once", name, options, keep_ms=duration_ms("keep", keep), tries=tries, request=request))

    def attach(self, token: str) -> Lock:
        """Return the held lock of a token. Only renew() extends it, and the exit does not release it."""
        return AttachedLock(self._connection, token)

    def holder(self, name: Name) -> Holder | None:
        """Return the first holder of a name, or None if it is free."""
        holder = self._connection.client().holder(encode_name(name))
        return parse_holder(holder) if holder else None

    def break_lock(self, name: Name) -> int:
        """Remove a name's grants and its mark of `once` by force, and return their number."""
        return self._connection.client().break_lock(encode_name(name))

    def metrics(self) -> str:
        """Return this process's counters and histograms as OpenMetrics text."""
        return self._connection.client().metrics()

    def close(self) -> None:
        """End all waits with Closed, release all locks, and disconnect."""
        self._connection.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        await self._connection.open_async()
        return self

    async def __aexit__(self, *exception: object) -> None:
        import asyncio

        await asyncio.to_thread(self.close)

    def _make(
        self,
        kind: str,
        name: Name,
        options: Options,
        reentrant: bool = False,
        limit: int = 0,
        weight: int = 0,
        keep_ms: int = 0,
        tries: int = 0,
        request: str | bytes | None = None,
    ) -> Lock:
        for option in options:
            if option not in Options.__optional_keys__:
                raise TypeError(f"unknown option {option!r}; known are {', '.join(Options.__annotations__)}")
        min_hold = options.get("min_hold")
        spec = Spec(
            kind,
            encode_name(name),
            options.get("fair", False),
            duration_ms("lease", options.get("lease")),
            duration_ms("max_hold", options.get("max_hold")),
            0 if min_hold is None else to_ms("min_hold", min_hold),
            options.get("note"),
            limit,
            weight,
            keep_ms,
            tries,
            request,
        )
        if client := self._connection.current():
            Claim(client, spec)  # reports a wrong name or option here, and not at the first acquire
        return Lock([(self._connection, spec)], timeout_ms(options.get("timeout")), options.get("on_lost"), reentrant)
