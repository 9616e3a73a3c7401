# SPDX-License-Identifier: MIT
"""Work that is done once, by a row in the application's database alone."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractAsyncContextManager, closing
from datetime import tzinfo
from typing import Any, overload

from . import _result
from ._decorator import Check, PerCall, deferred, refuse_template
from ._errors import InvalidArgument
from ._guards.flow import Flow
from ._guards.mark import Mark, Period
from ._guards.scopes import OnceInDatabase
from ._guards.waits import DEFAULT_WAIT_MS, waits_of
from ._native import Claim, Client
from ._options import (
    Name,
    Seconds,
    Spec,
    decode_name,
    duration_ms,
    encode_name,
    offset_ms,
    period_text,
    zone_name,
)
from ._request import Request, Requester, encode_request
from ._transaction import Refresh, Transaction


class DatabaseJob(_result.Outcome):
    """One caller's view of a `once_in`. If `done`, an earlier caller did the work: see `result`."""

    def __init__(self, name: bytes, period: Period | None) -> None:
        super().__init__()
        self._name = decode_name(name)
        self.period = period[0] if period else None
        """With `every`, the label of this run's period, such as "2026-03-29"."""

    @property
    def name(self) -> str:
        return self._name

    def _is_running(self) -> bool:
        return self._stored is None

    def _seal(self) -> bytes:
        if self._stored is None:
            stored = _result.encode(self._value)
            if (reason := _result.why_lost(stored)) is not None:
                raise InvalidArgument(f"{self.name!r} is rolled back, because its result cannot be stored: {reason}")
            self._stored, self._value = stored, _result.decode(stored, self._name)
        return self._stored


def _period_of(spec: Spec) -> Period | None:
    """The library's calendar works on a handle, which sends no request."""
    with closing(Client("memory:", None, 0, 0)) as client:
        return Claim(client, spec).period


class _Form:
    _stores_result = True

    def __init__(self, key: Name, request: Request | None, keep_ms: int, calendar: Spec | None, commit: bool) -> None:
        self._name, self._request = encode_name(key), encode_request(request)
        self._keep_ms, self._calendar, self._commit = keep_ms, calendar, commit

    def _check(self, function: Any) -> Check | None:
        return refuse_template(function, decode_name(self._name), self._request)

    def _begin(self, flow: Flow) -> OnceInDatabase[DatabaseJob]:
        name, calendar = self._name, self._calendar
        period = (
            _period_of(calendar._replace(name=name, request=self._request, keep_ms=self._keep_ms)) if calendar else None
        )
        mark, any_run = Mark.of(name, self._request, self._keep_ms, period), Mark.of_any_run(name) if period else None
        return OnceInDatabase(flow, DatabaseJob(name, period), mark, any_run, self._commit)

    def _begin_async(self, flow: Flow) -> AbstractAsyncContextManager[DatabaseJob]:
        from ._guards.shield import Shielded

        return Shielded(self._begin(flow))


def _calendar(every: str | Seconds | None, zone: str | tzinfo | None, offset: Seconds, period: object) -> Spec | None:
    label = None if period is None else str(period)
    spec = Spec("once", b"", every=period_text(every), zone=zone_name(zone), offset_ms=offset_ms(offset), period=label)
    return spec if spec.every or spec.zone or spec.offset_ms or spec.period else None


@overload
def once_in(db: Any, key: Name, *, request: Request | None = None, **options: Any) -> Transaction[DatabaseJob]: ...
@overload
def once_in(db: Any, key: Callable[..., Name], *, request: Any = None, **options: Any) -> PerCall: ...
@overload
def once_in(db: Any, key: Name, *, request: Requester, **options: Any) -> PerCall: ...
def once_in(  # type: ignore[misc]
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
    commit: bool = False,
) -> Transaction[DatabaseJob] | PerCall:
    """Return a context manager and decorator for work in `db` that is to be done once. It needs no store.

    A row in the table holdfast_done commits with the work. If a transaction is open, the block runs under a savepoint,
    and the caller commits. Otherwise the block is a transaction. If `job.done`, the block is rolled back.

    commit   the block must commit by itself, so an open transaction raises TransactionError
    within   the longest wait for another caller's transaction, after which Busy is raised; 10 s by default
    timeout  like `within`, but a deadlock in the server raises the driver's exception, not SerializationFailure

    `db` and `refresh` are as for `Lock.transaction()`, and the other options as for `once()`.
    """
    keep_ms, waits = duration_ms("keep", keep), waits_of(timeout, within, DEFAULT_WAIT_MS)
    calendar = (
        None if (every, zone, offset, period) == (None, None, 0, None) else _calendar(every, zone, offset, period)
    )

    def make(db: Any, refresh: Refresh, key: Name, request: Request | None) -> Transaction[DatabaseJob]:
        return Transaction(_Form(key, request, keep_ms, calendar, commit), db, refresh, waits)

    if callable(key) or callable(request):
        return PerCall(make, deferred(db), deferred(refresh), key, request)
    return make(db, refresh, key, request)
