# SPDX-License-Identifier: MIT
"""Work that is done once, by a row in the application's database alone."""

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager
from datetime import tzinfo
from functools import partial
from typing import Any, Literal, TypedDict, Unpack, overload

from . import _result
from ._decorator import PerCall, deferred, is_function, refuse_template
from ._errors import InvalidArgument
from ._guards.sql.mark import Mark, Period
from ._guards.support.blocking import complete
from ._guards.transactions.cron_edits import covering_labels
from ._guards.transactions.scopes import COMMIT_ADVICE, OnceInDatabase
from ._guards.transactions.steps import Flow
from ._guards.transactions.waits import limit_of
from ._lock import Lock, check_lock
from ._metrics.meter import Meter
from ._metrics.process import this_process
from ._options import (
    DATABASE_KEEP_MAX_MS,
    STORE_KEEP_MAX_MS,
    Name,
    Seconds,
    Spec,
    decode_name,
    duration_ms,
    encode_key,
    offset_ms,
    period_text,
    zone_name,
)
from ._periods import limit_to_period, period_of
from ._request import Request, Requester, encode_request
from ._transaction import Refresh, Transaction
lazy from ._guards.support.shield import Shielded

_KEY_MAX = 2048


class DatabaseJob(_result.Outcome):
    """What the with statement of `once_in()` gives: whether the work is done, and its result.

    Attributes:
        done: Whether an earlier caller has done the work. If it is true, skip the work, and read `result`. It stays
            false for the caller that does the work, even after the block.
        done_by: Always None, because the database does not record who has done the work.
        period: With `every`, the label of this run's period, such as "2026-03-29" for a day. Without it, None.
    """

    def __init__(self, name: bytes, period: Period | None) -> None:
        super().__init__()
        self._name = decode_name(name)
        self.period = period[0] if period else None
        """With `every`, the label of this run's period, such as "2026-03-29"."""

    @property
    def name(self) -> str:
        """The key of the work."""
        return self._name

    def _is_running(self) -> bool:
        return self._stored is None

    def _seal(self) -> bytes:
        if self._stored is None:
            stored = _result.encode(self._value)
            if (reason := _result.why_lost(stored)) is not None:
                raise InvalidArgument(
                    f"{self.name!r} is rolled back, because its result cannot be stored: {reason}. Give at most 64 KiB "
                    'of plain data, such as that of dataclasses.asdict() or model_dump(mode="json")'
                )
            self._stored, self._value = stored, _result.decode(stored, self._name)
        return self._stored


class _Form:
    _stores_result = True

    def __init__(
        self, key: Name, request: Request | None, keep_ms: int, calendar: Spec | None, commit: bool, lock: Lock | None
    ) -> None:
        check_lock(lock)
        self._name, self._request = encode_key(key), encode_request(request)
        if not 1 <= len(self._name) <= _KEY_MAX:
            raise InvalidArgument(f"a key needs 1 to {_KEY_MAX} bytes, but {key!r:.60} has {len(self._name)}")
        self._keep_ms, self._calendar, self._commit, self._lock = keep_ms, calendar, commit, lock

    def _check(self, function: Any) -> None:
        refuse_template(function, decode_name(self._name), self._request)

    def _meter(self) -> Meter:
        return self._lock._meter() if self._lock else this_process().without_store

    def _period(self, begun_ms: int = 0) -> Period | None:
        if self._calendar is None:
            return None
        keep_ms = min(self._keep_ms, STORE_KEEP_MAX_MS)
        spec = self._calendar._replace(name=self._name, request=self._request, keep_ms=keep_ms)
        return period_of(spec._replace(begun_ms=begun_ms))

    def _scope(
        self, period: Period | None, flow: Flow, _lock: object, stamps: Sequence[str]
    ) -> OnceInDatabase[DatabaseJob]:
        mark = Mark.of(self._name, self._request, self._keep_ms, period)
        any_run = Mark.of_any_run(self._name) if period else None
        scope = OnceInDatabase(flow, DatabaseJob(self._name, period), mark, any_run, self._commit, stamps)
        if period and self._calendar and not self._calendar.period:
            scope.covering = covering_labels(period, self._calendar.offset_ms, self._period)
        return scope

    def _choose_period(self, flow: Flow) -> Period | None:
        """Choose the period before the wait for the lock, which must not move the call into the next period."""
        period = self._period()
        if self._lock and self._calendar and not self._calendar.period:
            limit_to_period(flow, self._lock, period)
        return period

    def _begin(self, flow: Flow) -> AbstractContextManager[DatabaseJob]:
        scope = partial(self._scope, self._choose_period(flow))
        if self._lock is None:
            return scope(flow, None, [])
        complete(flow.end_reading())
        complete(flow.require_idle(may_ask=False, advice=COMMIT_ADVICE))
        return self._lock._around_transaction(flow, scope, [])

    def _begin_async(self, flow: Flow) -> AbstractAsyncContextManager[DatabaseJob]:
        scope = partial(self._scope, self._choose_period(flow))
        return self._locked_async(flow, self._lock, scope) if self._lock else Shielded(scope(flow, None, []))

    @asynccontextmanager
    async def _locked_async(self, flow: Flow, lock: Lock, scope: Callable[..., Any]) -> AsyncIterator[DatabaseJob]:
        await flow.end_reading()
        await flow.require_idle(may_ask=False, advice=COMMIT_ADVICE)
        async with lock._around_transaction_async(flow) as (held, stamps), Shielded(scope(flow, held, stamps)) as job:
            yield job


def _calendar(every: str | Seconds | None, zone: str | tzinfo | None, offset: Seconds, period: object) -> Spec | None:
    label = None if period is None else str(period)
    spec = Spec("once", b"", every=period_text(every), zone=zone_name(zone), offset_ms=offset_ms(offset), period=label)
    return spec if spec.every or spec.zone or spec.offset_ms or spec.period else None


class _Options(TypedDict, total=False):
    keep: Seconds | None
    every: str | Seconds | None
    zone: str | tzinfo | None
    offset: Seconds
    period: str | None
    refresh: Refresh
    timeout: Seconds | None
    within: Seconds | None
    commit: Literal[True]
    retries: int | None
    lock_only: bool


@overload
def once_in(
    db: Any, key: Name, *, request: Request | None = None, lock: Lock | None = None, **options: Unpack[_Options]
) -> Transaction[DatabaseJob]: ...
@overload
def once_in(
    db: Any,
    key: Name | Callable[..., Name],
    *,
    request: Request | Requester | None = None,
    lock: Lock | Callable[..., Lock] | None = None,
    **options: Unpack[_Options],
) -> PerCall: ...
def once_in(
    db: Any,
    key: Name | Callable[..., Name],
    *,
    request: Request | Requester | None = None,
    keep: Seconds | None = None,
    every: str | Seconds | None = None,
    zone: str | tzinfo | None = None,
    offset: Seconds = 0,
    period: str | None = None,
    refresh: Refresh = (),
    timeout: Seconds | None = None,
    within: Seconds | None = None,
    commit: Literal[True] | None = None,
    lock: Lock | Callable[..., Lock] | None = None,
    retries: int | None = None,
    lock_only: bool = False,
) -> Transaction[DatabaseJob] | PerCall:
    """Return a `Transaction`: a context manager and decorator for work in a database that commits only once.

        with holdfast.once_in(session, "order:1001", within=10) as job:
            if not job.done:
                job.result = charge(session)

    The key's mark is a row in the table holdfast_done, which commits together with the work. So the call needs the
    schema of `install_guards()`, but no store. An effect outside that database still needs an idempotency key.

    The block commits. In a transaction that you have opened, it runs under a savepoint and commits with that
    transaction, and Busy leaves the earlier writes intact. Such a transaction is one of `atomic()`, `session.begin()`,
    psycopg's `transaction()`, psycopg2's `with db`, or BEGIN on a connection with autocommit on.

    A transaction that a mere statement has begun may never be committed. If it has only read, as for a login, the block
    still commits. If it may have written or locked, the call raises TransactionError, and with psycopg2 also rolls it
    back. Holdfast can tell the two apart with SQLAlchemy and, unless the call has `commit`, `lock` or `retries`, with
    psycopg.

    The with statement gives a `DatabaseJob`. The block always runs, so it must check `job.done`. If that is true,
    whatever the block writes is rolled back. A decorated function is not called if the work is done; see `PerCall`.

    Args:
        db, refresh, within, timeout, lock_only: These are the arguments of `Lock.transaction()`.
        key: Text or bytes, at most 2,048, that identify the work. They must be the same for each try of the work.
        request, every, zone, offset, period: These are the arguments of `once()`.
        keep: How long the key stays done. The default is for ever, and with `every` one period and a day.
        commit: If true, the work must commit by itself, so a transaction that you have opened is refused too.
        lock: A lock that is acquired first, guarded in the transaction, and released after the commit. Give one if jobs
            with other keys change the same rows. It implies `commit=True`.
        retries: How often a decorated function is called again, as for `Lock.transaction()`. It implies `commit=True`.

    Raises:
        Busy: The lock was not free in time, or another caller's transaction with this key has not ended in time.
        Mismatch: The key was done for another request.
        InvalidArgument: The result cannot be stored. The work is rolled back.
        SerializationFailure: The transaction conflicts with another one, and can be repeated.
        Stale, TransactionError: These have the same causes as in `Lock.transaction()`.
    """
    keep_ms, limit_ms = min(duration_ms("keep", keep), DATABASE_KEEP_MAX_MS), limit_of(timeout, within)
    calendar = (
        None if (every, zone, offset, period) == (None, None, 0, None) else _calendar(every, zone, offset, period)
    )
    if commit not in (None, True):
        raise InvalidArgument("commit must be True or left out; to join a transaction, use begin() or atomic()")
    alone = bool(commit) or lock is not None or retries is not None

    def make(db: Any, refresh: Refresh, lock: Any, key: Name, request: Request | None) -> Transaction[DatabaseJob]:
        form = _Form(key, request, keep_ms, calendar, alone, lock)
        return Transaction(form, db, refresh, limit_ms, retries, lock_only or bool(lock and lock._lock_only))

    if callable(key) or callable(request) or is_function(lock):
        return PerCall(make, deferred(db), deferred(refresh), deferred(lock), key, request)
    return make(db, refresh, lock, key, request)
