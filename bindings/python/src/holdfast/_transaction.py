# SPDX-License-Identifier: MIT
"""What `Lock.transaction()`, `Once.transaction()` and `once_in()` return."""

import sys
from collections.abc import Awaitable, Callable, Iterable
from contextlib import AbstractAsyncContextManager, AbstractContextManager
from types import FrameType
from typing import Any, NamedTuple, Protocol, cast

from . import _aio, _green
from ._caller import Block, Blocks, Caller
from ._decorator import Arguments, decorate, if_function
from ._errors import InvalidArgument, NotHeld, SerializationFailure, Stale
from ._guarded import guarded
from ._guards.support.blocking import complete
from ._guards.transactions.outcomes import count_end, count_retry
from ._guards.transactions.steps import Discard, Flow
from ._metrics.meter import Meter
from ._result import Outcome
from ._retries import check_retries, pause_after

Refresh = Iterable[object] | Callable[..., Iterable[object]]


class Form[T](Protocol):
    """One kind of transaction."""

    _stores_result: bool

    def _meter(self) -> Meter: ...
    def _begin(self, flow: Flow) -> AbstractContextManager[T]: ...
    def _begin_async(self, flow: Flow) -> AbstractAsyncContextManager[T]: ...
    def _check(self, function: Any) -> None:
        """Raise if the name does not suit this decorated function."""


class _Use(NamedTuple):
    """One with statement."""

    manager: Any
    flow: Flow


def _roll_back(transaction: Transaction[Any], journal: list[Block[_Use]]) -> None:
    """After a signal handler's exception, the block's transaction may still be open and its lock held."""
    for block in journal:
        transaction._blocks.discard(block)
        block.value.manager.__exit__(Discard, Discard(), None)
        complete(block.value.flow.end(Discard()))


def _finish_exit(transaction: Transaction[Any], journal: list[Block[_Use]]) -> None:
    if not journal and (block := transaction._blocks.take(sys._getframe(), journal)):
        journal.append(block)
    _roll_back(transaction, journal)


class Transaction[T]:
    """A context manager and decorator that runs one transaction each time it is used. It also works with asyncio.

    `Lock.transaction()`, `Once.transaction()` and `once_in()` make one, and describe its options and exceptions. With
    the first, the with statement gives the lock. With the second it gives a `Job`, and with the third a `DatabaseJob`.

    If a task is cancelled during the commit, Holdfast gives the commit up to 30 s to finish before it releases the
    lock. So after CancelledError, the work may have committed.

    With Django:

    - Under ATOMIC_REQUESTS, decorate the view with `transaction.non_atomic_requests`.
    - `on_commit` callbacks run after the commit and before the release. A callback's exception becomes the cause of
      `InDoubt`, and is never retried.
    - `refresh` calls `refresh_from_db()` on the guarded database, which also drops an object's prefetched sets. The
      object must come from that database or from a copy of it. A copy has the same address, or its server says that it
      is read-only or replicates. To declare any other, add `"TEST": {"MIRROR": "default"}` to its entry in DATABASES,
      which Holdfast reads in production too.

    With SQLAlchemy:

    - Call `setup_sqlalchemy()` before the program's first query.
    - Each call gives the session's objects the values that a new query would give them. That reads all of their rows,
      with one query for each class and two for each loaded relationship. So let a large batch lock all of its names in
      one call, or pass `lock_only=True` and name each object in `refresh`.
    - An object whose row is deleted leaves its collections, and keeps only its key. See `OutdatedObject`.
    - A read goes to the guarded database, even if `get_bind()` prefers a replica.
    - The session's `before_commit` hooks and its last flush are a part of the block, so they may write to protected
      tables. A listener for the connection's event `commit` runs too late for a protected table of MySQL, and costs two
      more round trips.
    """

    def __init__(
        self, form: Form[T], db: Any, refresh: Any, limit_ms: int, retries: int | None, lock_only: bool
    ) -> None:
        check_retries(retries)
        self._form = form
        self._db = db
        self._refresh = tuple(refresh) if hasattr(refresh, "__next__") else refresh  # each use needs the objects
        self._limit_ms = limit_ms
        self._retries = retries
        self._lock_only = lock_only
        self._stores_result = form._stores_result
        self._blocks: Blocks[_Use] = Blocks()

    @guarded(_roll_back)
    def __enter__(self, journal: list[Block[_Use]]) -> T:
        self._refuse_retries()
        caller = Caller().register()
        flow = self._flow(caller, awaited=False)
        try:
            block = Block(caller, _Use(self._form._begin(flow), flow))
            journal.append(block)
            held: T = block.value.manager.__enter__()
        except BaseException as error:
            count_end(flow, error)
            raise
        self._blocks.append(block)
        return held

    @guarded(_finish_exit)
    def __exit__(
        self, journal: list[Block[_Use]], kind: object, error: BaseException | None, traceback: object, /
    ) -> None:
        manager, flow = self._close_block(sys._getframe(), journal)
        try:
            manager.__exit__(kind, error, traceback)
        except BaseException as failure:
            count_end(flow, failure)
            raise
        count_end(flow, error)

    async def __aenter__(self) -> T:
        self._refuse_retries()
        _aio.require_loop()
        caller = Caller().register()
        flow = self._flow(caller, awaited=True)
        try:
            block = Block(caller, _Use(self._form._begin_async(flow), flow))
            held: T = await block.value.manager.__aenter__()
        except BaseException as error:
            count_end(flow, error)
            raise
        self._blocks.append(block)
        return held

    async def __aexit__(self, *exception: Any) -> None:
        manager, flow = self._close_block(sys._getframe(), [])
        try:
            await manager.__aexit__(*exception)
        except BaseException as failure:
            count_end(flow, failure)
            raise
        count_end(flow, exception[1])

    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function:
        """Decorate `function`, so that each call runs in a transaction. See `PerCall`."""
        db, refresh = if_function(function, self._db), if_function(function, self._refresh)

        def of_call(arguments: Arguments) -> Transaction[T]:
            options = self._limit_ms, self._retries, self._lock_only
            return Transaction(self._form, db(arguments), refresh(arguments), *options)

        self._form._check(function)
        return decorate(function, of_call)

    def _flow(self, caller: Caller, awaited: bool, last_try: Flow | None = None) -> Flow:
        retrying, limit_ms = self._retries is not None, last_try.unused_ms() if last_try else self._limit_ms
        flow = Flow(caller, self._form._meter(), self._db, self._refresh, limit_ms, awaited, self._lock_only, retrying)
        flow.snapshot = last_try.snapshot if last_try else flow.database.take_snapshot(flow.objects)
        return flow

    def _refuse_retries(self) -> None:
        if self._retries:
            raise InvalidArgument("a with statement cannot repeat its block; for retries=, decorate a function")

    def _may_retry(self, error: BaseException, failures: int) -> bool:
        is_transient = isinstance(error, (Stale, SerializationFailure))
        return is_transient and failures <= (self._retries or 0)

    def _close_block(self, method: FrameType, journal: list[Block[_Use]]) -> _Use:
        block = self._blocks.take(method, journal)
        if block is None:
            raise NotHeld("the transaction has not begun")
        journal.append(block)
        self._blocks.discard(block)
        return block.value

    def _run(self, work: Callable[[], object]) -> object:
        failures, flow = 0, None
        while True:
            flow = self._flow(Caller().register(), awaited=False, last_try=flow)
            try:
                with self._form._begin(flow) as held:
                    result = cast(Outcome, held)._perform(work) if self._stores_result else work()
            except BaseException as error:
                failures += 1
                if not self._may_retry(error, failures):
                    count_end(flow, error)
                    raise
                count_retry(flow, error)
            else:
                count_end(flow, None)
                return result
            _green.sleep(flow.spend(pause_after(failures)))

    async def _run_async(self, work: Callable[[], Awaitable[object]]) -> object:
        _aio.require_loop()
        failures, flow = 0, None
        while True:
            flow = self._flow(Caller().register(), awaited=True, last_try=flow)
            try:
                async with self._form._begin_async(flow) as held:
                    result = await (cast(Outcome, held)._perform_async(work) if self._stores_result else work())
            except BaseException as error:
                failures += 1
                if not self._may_retry(error, failures):
                    count_end(flow, error)
                    raise
                count_retry(flow, error)
            else:
                count_end(flow, None)
                return result
            await _aio.sleep(flow.spend(pause_after(failures)))
