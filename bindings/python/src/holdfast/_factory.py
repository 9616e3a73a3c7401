# SPDX-License-Identifier: MIT
"""Makes locks from names and options."""

from __future__ import annotations

import warnings
from collections.abc import Callable, Iterable
from datetime import tzinfo
from typing import TYPE_CHECKING, Any, TypedDict, Union, overload

from ._all import MultiLock
from ._attached import AttachedLock
from ._connection import Connection, DefaultConnection
from ._decorator import PerCall
from ._lock import Lock, OnLost
from ._native import Claim
from ._once import Once
from ._options import (
    FOREVER,
    Name,
    Seconds,
    Spec,
    count,
    duration_ms,
    encode_key,
    encode_name,
    offset_ms,
    period_text,
    timeout_ms,
    to_ms,
    zone_name,
)
from ._request import Request, Requester, encode_request
from ._wait import Names, WaitOptions, wait, wait_async

if TYPE_CHECKING:
    from typing_extensions import Unpack

Namer = Callable[..., Name]
Members = Union[Lock, Name, Iterable[Union[Lock, Name]]]


class Options(TypedDict, total=False):
    """The keyword arguments of every kind of lock; see `Store.lock()`."""

    timeout: Seconds | None
    lease: Seconds | None
    max_hold: Seconds | None
    min_hold: Seconds | None
    fair: bool
    note: str | None
    on_lost: OnLost | None


class _OnceOptions(Options, total=False):
    keep: Seconds | None
    tries: int | None
    every: str | Seconds | None
    zone: str | tzinfo | None
    offset: Seconds
    period: str | None
    force: bool


class Factory:
    """The methods that a `Store` shares with the module. For a decorator, a name may be a function of the arguments."""

    def __init__(self, connection: Connection | DefaultConnection) -> None:
        self._connection = connection

    @overload
    def lock(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def lock(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def lock(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return a mutex. Times are seconds or timedeltas.

        timeout    the longest wait, after which a with statement raises Busy; no limit by default
        lease      a fixed lease that is never renewed; by default the lock is renewed until its release
        max_hold   no renewal beyond this time after the grant
        min_hold   the name stays taken this long after the grant, even if it is released
        fair       first come, first served
        note       shown to clients that find the name busy
        on_lost    called with the lock when it is lost
        reentrant  the holder may acquire the name again, and only it may release
        """
        return self._named("mutex", name, options, reentrant)

    @overload
    def fair(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def fair(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def fair(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return a mutex that serves its waiters in order of arrival."""
        if not options.get("fair", True):
            warnings.warn("fair() is fair even with fair=False; use lock()", stacklevel=2)
        options["fair"] = True
        return self._named("mutex", name, options, reentrant)

    @overload
    def reader(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def reader(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def reader(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return the read lock of a name, which has many readers or one writer."""
        return self._named("reader", name, options, reentrant)

    @overload
    def writer(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def writer(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def writer(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return the write lock of a name."""
        return self._named("writer", name, options, reentrant)

    @overload
    def semaphore(self, name: Name, limit: int, *, weight: int = 1, **options: Unpack[Options]) -> Lock: ...
    @overload
    def semaphore(self, name: Namer, limit: int, *, weight: int = 1, **options: Unpack[Options]) -> PerCall: ...
    def semaphore(
        self, name: Name | Namer, limit: int, *, weight: int = 1, **options: Unpack[Options]
    ) -> Lock | PerCall:
        """Return a semaphore of `limit` permits. Each acquire takes `weight` of them."""
        return self._named(
            "semaphore", name, options, False, limit=count("limit", limit), weight=count("weight", weight)
        )

    @overload
    def all(self, *locks: Members, timeout: Seconds | None = None, on_lost: OnLost | None = None) -> MultiLock: ...
    @overload
    def all(
        self, *locks: Callable[..., Members], timeout: Seconds | None = None, on_lost: OnLost | None = None
    ) -> PerCall: ...
    def all(self, *locks: Any, timeout: Seconds | None = None, on_lost: OnLost | None = None) -> MultiLock | PerCall:
        """Return a lock on all of these or none. A name stands for its mutex. Locks may be of other stores.

        Without a timeout, the shortest one of the members applies.
        """
        if namers := [item for item in locks if callable(item) and not isinstance(item, Lock)]:
            fixed = [item for item in locks if item not in namers]
            return PerCall(lambda *built: self.all(*fixed, *built, timeout=timeout, on_lost=on_lost), *namers)
        given = [lock for item in locks for lock in ([item] if isinstance(item, (Lock, str, bytes)) else item)]
        members = [lock if isinstance(lock, Lock) else self.lock(encode_name(lock)) for lock in given]
        shortest_ms = min((member._wait_ms for member in members), default=FOREVER)
        return MultiLock(members, timeout_ms(timeout, shortest_ms), on_lost)

    @overload
    def once(self, name: Name, *, request: Request | None = None, **options: Unpack[_OnceOptions]) -> Once: ...
    @overload
    def once(
        self, name: Namer, *, request: Request | Requester | None = None, **options: Unpack[_OnceOptions]
    ) -> PerCall: ...
    @overload
    def once(self, name: Name, *, request: Requester, **options: Unpack[_OnceOptions]) -> PerCall: ...
    def once(
        self,
        name: Name | Namer,
        *,
        request: Request | Requester | None = None,
        keep: Seconds | None = None,
        tries: int | None = None,
        every: str | Seconds | None = None,
        zone: str | tzinfo | None = None,
        offset: Seconds = 0,
        period: str | None = None,
        force: bool = False,
        **options: Unpack[Options],
    ) -> Once | PerCall:
        """Return a context manager and decorator for work that is to be done once.

        request  binds the name to this text, dict or list; callers with another get Mismatch
        keep     how long the store remembers the outcome, from the job's end; a day by default
        tries    after this many failures, callers get GaveUp
        every    once per period: "minute", "hour", "day", "week", "month", "quarter", "year", or a duration
        zone     the time zone of the periods; the host's by default
        offset   moves the start of each period; give the job's scheduled time
        period   the label of the period to run or make up, as in `Job.period`; the current one by default
        force    forget the mark first, so that work which is done or given up runs again
        """
        fields: dict[str, Any] = {
            "keep_ms": duration_ms("keep", keep),
            "tries": 0 if tries is None else count("tries", tries),
            "every": period_text(every),
            "zone": zone_name(zone),
            "offset_ms": offset_ms(offset),
            "period": None if period is None else str(period),
        }

        def make(name: Name, request: Request | None) -> Once:
            template = self._make("once", encode_key(name), options, False, request=encode_request(request), **fields)
            return Once(template, force)

        return PerCall(make, name, request) if callable(name) or callable(request) else make(name, request)

    def wait(self, *names: Names, **options: Unpack[WaitOptions]) -> None:
        """Return when these works of `once()` are done. Raise GaveUp as soon as too many have used all their tries.

        timeout  then raise Busy, which names what is missing
        count    this many of them suffice

        A periodic job must be done for its current period. `every`, `zone`, `offset` and `period` choose one for all.
        """
        wait(self._connection.resolve(), names, options)

    async def wait_async(self, *names: Names, **options: Unpack[WaitOptions]) -> None:
        """Like `wait()`, for asyncio."""
        await wait_async(self._connection.resolve(), names, options)

    def attach(self, token: str) -> Lock:
        """Return the held lock of a token. Only renew() extends it, and the exit does not release it."""
        return AttachedLock(self._connection.resolve(), token)

    def _named(self, kind: str, name: Name | Namer, options: Options, reentrant: bool, **fields: Any) -> Lock | PerCall:
        if callable(name):
            return PerCall(lambda built: self._make(kind, built, options, reentrant, **fields), name)
        return self._make(kind, name, options, reentrant, **fields)

    def _make(self, kind: str, name: Name, options: Options, reentrant: bool, **fields: Any) -> Lock:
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
            **fields,
        )
        if client := self._connection.resolve().current():
            Claim(client, spec)  # reports a wrong name or option here, and not at the first acquire
        return Lock([(self._connection, spec)], timeout_ms(options.get("timeout")), options.get("on_lost"), reentrant)
