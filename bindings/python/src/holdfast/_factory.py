# SPDX-License-Identifier: MIT
"""Makes locks from names and options."""

from collections.abc import Callable, Iterable
from datetime import tzinfo
from typing import Any, TypedDict, Unpack, overload

from ._all import MultiLock
from ._attached import AttachedLock
from ._connection import Connection, DefaultConnection
from ._decorator import PerCall
from ._errors import InvalidArgument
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

Namer = Callable[..., Name]
Members = Lock | Name | Iterable[Lock | Name]


class Options(TypedDict, total=False):
    """The keyword arguments that every kind of lock takes, for type checkers. `Store.lock()` describes each one."""

    timeout: Seconds | None
    lease: Seconds | None
    max_hold: Seconds | None
    min_hold: Seconds | None
    fair: bool
    note: str | None
    on_lost: OnLost | None
    lock_only: bool


class _AllOptions(TypedDict, total=False):
    timeout: Seconds | None
    on_lost: OnLost | None
    lock_only: bool


class _OnceOptions(Options, total=False):
    keep: Seconds | None
    tries: int | None
    every: str | Seconds | None
    zone: str | tzinfo | None
    offset: Seconds
    period: str | None
    force: bool


class Factory:
    """Makes locks. A `Store` has these methods, and the module has them as functions for the default store."""

    def __init__(self, connection: Connection | DefaultConnection) -> None:
        self._connection = connection

    @overload
    def lock(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def lock(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def lock(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return a mutex, which has one holder at a time. This call does not acquire it.

        Use the `Lock` in `with` or `async with`, as a decorator, or through its methods. Times are seconds or
        timedeltas. All keyword arguments but `reentrant` are the `options` that every kind of lock takes.

        Args:
            name: Text or bytes that identify the lock. Use each name for only one kind of lock. For a decorator, the
                name may be a function of the call's arguments; see `PerCall`.
            timeout: The longest wait for the lock. After it, a with statement raises Busy, and `acquire()` returns
                False. With 0, the lock is tried once. By default there is no limit.
            lease: A fixed lease, of 0.1 s to 366 days. With `lease=60`, the lock is lost 60 s after the grant, unless
                you call `renew()`. By default, Holdfast renews the lock until its release, even while your code holds
                the GIL.
            max_hold: The time after the grant beyond which the lock is not renewed. With `max_hold=600`, a holder that
                hangs loses the lock after ten minutes. By default there is no limit.
            min_hold: The time after the grant for which the name stays taken, even if you release it. With
                `min_hold=60`, work that takes 5 s keeps the next holder out for another 55 s.
            fair: If true, waiters get the lock in the order of their arrival. Only Redis needs this option. Redlock
                does not support it, and the other stores are always fair.
            note: A text for callers that find the name busy, who get its first 95 bytes as `Busy.holder.note`. The
                default is the store's note.
            on_lost: A function or coroutine function, which is called with the lock when the lock is lost. If the lock
                was acquired by `async with` or `acquire_async()`, it runs in that event loop. After a blocking acquire,
                it runs in a new thread. Without it, the logger "holdfast" reports a loss at the release, or after 5 s
                if `acquire()` has taken the lock and no release has come. A fixed `lease` or a `max_hold` may run out
                on purpose, so the release logs that loss only if no LockLost reaches you.
            lock_only: If true, the lock ignores your transactions, as that of redis-py does: it ends at its release,
                even if an open transaction has written under it. See `Lock`. It is also the default for the same option
                of this lock's `transaction()` and `join()`.
            reentrant: If true, the owner may acquire the name again, as with `threading.RLock`, and only the owner may
                release it. The owner may re-enter through any reentrant lock object of the same store and name. The
                `lease`, `max_hold` and `min_hold` of the outermost acquire apply.
        """
        return self._named("mutex", name, options, reentrant)

    @overload
    def fair(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def fair(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def fair(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return a mutex that serves its waiters in the order of their arrival.

        This is `lock()` with `fair=True`. `name`, `reentrant` and the `options` are those of `lock()`.
        """
        if not options.get("fair", True):
            raise InvalidArgument("fair() is always fair; for fair=False, use lock()")
        options["fair"] = True
        return self._named("mutex", name, options, reentrant)

    @overload
    def reader(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def reader(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def reader(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return the read lock of `name`, which admits many readers or one writer.

        A reader has no stamp, so it cannot be guarded. `reentrant` and the `options` are those of `lock()`.

        A reader may be nested inside another reader of the same name. If a writer is waiting, the inner reader cannot
        queue behind that writer, because the writer waits for the outer reader. So the inner reader shares the outer
        reader's grant. These are the details:

        - A task that the outer reader's owner has started shares the grant too, if the task's reader has no timeout.
        - A plain thread is another caller, and waits behind the writer. To let it share the grant, start it through
          `contextvars.copy_context().run`.
        - The inner reader cannot share the grant if it has a `min_hold`, or a `lease` or `max_hold` that differs from
          the outer one. Nor can it share the grant of an enclosing `holdfast run -s`. In both cases, a wait that could
          never end raises Deadlock.
        """
        return self._named("reader", name, options, reentrant)

    @overload
    def writer(self, name: Name, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock: ...
    @overload
    def writer(self, name: Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> PerCall: ...
    def writer(self, name: Name | Namer, *, reentrant: bool = False, **options: Unpack[Options]) -> Lock | PerCall:
        """Return the write lock of `name`, which excludes all readers and all other writers.

        `Lock.downgrade()` turns a held write lock into a read lock. A reader cannot become a writer, and must release
        first. `reentrant` and the `options` are those of `lock()`.
        """
        return self._named("writer", name, options, reentrant)

    @overload
    def semaphore(self, name: Name, limit: int, *, weight: int = 1, **options: Unpack[Options]) -> Lock: ...
    @overload
    def semaphore(self, name: Namer, limit: int, *, weight: int = 1, **options: Unpack[Options]) -> PerCall: ...
    def semaphore(
        self, name: Name | Namer, limit: int, *, weight: int = 1, **options: Unpack[Options]
    ) -> Lock | PerCall:
        """Return a semaphore, whose holders together have at most `limit` permits.

        A semaphore is never reentrant, so each acquire takes further permits. It has no stamp, so it cannot be guarded.
        `name` and the `options` are those of `lock()`.

        Args:
            limit: The number of permits. All users of the name must give the same number, or they get Conflict.
            weight: The number of permits that each acquire takes. With `limit=10` and `weight=4`, there are at most two
                holders.
        """
        return self._named(
            "semaphore", name, options, False, limit=count("limit", limit), weight=count("weight", weight)
        )

    @overload
    def all(self, *locks: Members, **options: Unpack[_AllOptions]) -> MultiLock: ...
    @overload
    def all(self, *locks: Callable[..., Members], **options: Unpack[_AllOptions]) -> PerCall: ...
    def all(
        self, *locks: Any, timeout: Seconds | None = None, on_lost: OnLost | None = None, lock_only: bool = False
    ) -> MultiLock | PerCall:
        """Return a `MultiLock`, which acquires all of several locks or none of them.

        It holds some of the locks for at most one server timeout while it waits for the others, so two callers cannot
        deadlock, whatever the order of their names.

        Args:
            locks: Names, locks, or iterables of either. A name stands for its mutex in this store. A lock keeps its own
                options, and may belong to another store. For a decorator, an argument may be a function that returns
                names or locks; see `PerCall`.
            timeout: The longest wait for all of the locks. The default is the shortest timeout that any of them has.
            on_lost: A function that is called when any of the locks is lost, as for `lock()`.
            lock_only: If true, each of the locks has this option of `lock()`.

        Raises:
            InvalidArgument: There is no lock, or a name is listed twice.
            Unsupported: One of the locks is reentrant, comes from `attach()`, or is itself a `MultiLock`.
        """
        if namers := [item for item in locks if callable(item) and not isinstance(item, Lock)]:
            fixed = [item for item in locks if item not in namers]
            options = _AllOptions(timeout=timeout, on_lost=on_lost, lock_only=lock_only)
            return PerCall(lambda *built: self.all(*fixed, *built, **options), *namers)
        given = [lock for item in locks for lock in ([item] if isinstance(item, (Lock, str, bytes)) else item)]
        members = [lock if isinstance(lock, Lock) else self.lock(encode_name(lock)) for lock in given]
        shortest_ms = min((member._wait_ms for member in members), default=FOREVER)
        return MultiLock(members, timeout_ms(timeout, shortest_ms), on_lost, lock_only)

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
        """Return a `Once`: a context manager and decorator for work that is to be done once.

            with holdfast.once("charge:1001", keep=30 * 86400, request={"cents": 3477}) as job:
                if not job.done:
                    job.result = charge()

        The work runs under a mutex, and its success leaves a mark in the store. A process that dies between the work
        and the mark leaves the name undone, so the work runs again. For work in a database, `once_in()` has no such
        gap.

        Args:
            name: Text or bytes that identify the work. For a decorator, `name` and `request` may be functions of the
                call's arguments; see `PerCall`.
            request: The content to which the name is bound: text, bytes, a list or a dict. The order of a dict's keys
                does not matter. If the first caller gave `{"cents": 3477}`, a caller with `{"cents": 5000}`, or with no
                request, gets Mismatch.
            keep: How long the store remembers the outcome, counted from the end of the work. Give `keep` or
                `every`. With `every`, the mark always outlasts its period, and `keep` can only make it last longer.
                The most is 366 days; `once_in()` has no such limit.
            tries: How often the work may be started without a success. With `tries=3`, callers get GaveUp after three
                failures. By default there is no limit.
            every: Makes the work a job that succeeds once in each period. With a cron expression such as "0 3 * * 1-5",
                a period lasts from one scheduled time to the next. Otherwise it is "minute", "hour", "day", "week",
                "month", "quarter", "year", or a duration such as "15m" or 900. A call belongs to the period in which it
                begins, however long it waits. Runs of different periods never overlap.
            zone: The time zone of the periods, as a name such as "Europe/Berlin" or as a `ZoneInfo`. The default is
                $CRON_TZ, $TZ, or else the host's zone. For a length of an hour or less, the default is UTC.
            offset: Moves the start of each period. A cron expression needs none. With `every="day"` and
                `offset=3 * 3600`, each period lasts from 03:00 to 03:00.
            period: The label of the period to run, such as "2026-03-29"; see `Job.period`. Use it to make up a period
                that was missed. The default is the current period.
            force: If true, the mark is removed first, so that work which is done or given up runs again.
            options: The options of `lock()` except `reentrant`. For example, `timeout` limits the wait for another
                caller's run, and by default that wait has no limit. With `every`, it ends with the call's period,
                unless `period` is given.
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
        """Wait until other callers have done the work of `once()` under these names. This takes no lock.

        Args:
            names: Names, or iterables of names. A periodic job must be done for its current period.
            options: The keyword arguments that follow.
            timeout: The longest wait. By default there is no limit.
            count: How many of the names must be done. By default all of them must.
            every, zone, offset, period: These choose one period for all of the names, as they do in `once()`.

        Raises:
            Busy: The timeout has passed. The message names the work that is missing.
            GaveUp: So many of the names have used all their `tries` that the wait can no longer succeed.
        """
        wait(self._connection.resolve(), names, options)

    async def wait_async(self, *names: Names, **options: Unpack[WaitOptions]) -> None:
        """Like `wait()`, for asyncio. It takes the same `names` and `options`."""
        await wait_async(self._connection.resolve(), names, options)

    def attach(self, token: str) -> Lock:
        """Return a lock that holds the grant of `token`, which `Lock.detach()` or the command has made.

        Holdfast does not renew that grant, so call `renew()` before its lease ends. `release()` or the end of a with
        statement releases it. Closing the store or ending the process does not release it. The lock cannot be acquired
        again or pickled.

        Raises:
            LockLost: The token's grant has ended.
            InvalidArgument: The text is not a token.
        """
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
            Claim(client, spec.beside_database())  # reports a wrong name or option here, and not at the first acquire
        wait_ms, lock_only = timeout_ms(options.get("timeout")), options.get("lock_only", False)
        return Lock([(self._connection, spec)], wait_ms, options.get("on_lost"), reentrant, lock_only)
