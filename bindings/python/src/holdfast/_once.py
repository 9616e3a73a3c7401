# SPDX-License-Identifier: MIT
"""Work that is done once."""

import sys
from collections.abc import AsyncIterator, Awaitable, Callable, Coroutine, Iterator, Sequence
from contextlib import AbstractContextManager, asynccontextmanager, contextmanager
from functools import partial
from types import FrameType
from typing import Any, overload

from ._caller import Block, Blocks, Caller
from ._claims import raise_unless_committed
from ._decorator import decorate, refuse_template
from ._errors import Error, GaveUp, Mismatch, NotHeld, Unsupported
from ._guarded import guarded
from ._guards.support.blocking import complete
from ._guards.transactions.open_close import find_row
from ._guards.transactions.scopes import OnceInStore
from ._guards.transactions.steps import Flow
from ._guards.transactions.waits import limit_of
from ._job import Job
from ._lock import Lock, check_lock
from ._metrics.meter import Meter
from ._options import FOREVER, Seconds
from ._periods import limit_to_period, period_of
from ._transaction import Refresh, Transaction
lazy from ._guards.support.shield import Shielded


def _undo_entry(once: Once, journal: list[Block[Job]]) -> None:
    for block in journal:
        once._blocks.discard(block)
        block.value._abandon()


def _finish_exit(once: Once, journal: list[Block[Job]]) -> None:
    if not journal and (block := once._blocks.take(sys._getframe(), journal)):
        journal.append(block)
    _undo_entry(once, journal)


class Once:
    """A context manager and decorator for work that is done once. `once()` makes one, and describes its options.

    `with` and `async with` give a `Job`. The block always runs, so it must check `job.done`. A block that ends without
    an exception marks the name as done, even if it ends by `return` or `break`. So work that stops early must raise.
    The name is then released without a success, and the next caller tries.

    Entering the block raises InvalidArgument without `keep` or `every`, Busy after the `timeout`, Mismatch for another
    `request`, and GaveUp if no `tries` are left. The end of the block raises LockLost if the lock was lost, and then
    the name is not marked as done. If the store is out of reach, it waits to write the mark for the rest of the lease,
    but at most 30 seconds. After that it raises Unreachable, and the work may run again.
    """

    _stores_result = True

    def __init__(self, template: Lock, force: bool = False) -> None:
        self._template = template
        self._force = force
        self._blocks: Blocks[Job] = Blocks()

    def __reduce__(self) -> tuple[object, ...]:
        return Once, (self._template, self._force)

    def transaction(
        self,
        db: Any,
        lock: Lock | None = None,
        *,
        refresh: Refresh = (),
        timeout: Seconds | None = None,
        within: Seconds | None = None,
        retries: int | None = None,
        lock_only: bool = False,
    ) -> Transaction[Job]:
        """Return a `Transaction` that commits the work together with its mark, and then marks the store too.

        It needs neither `keep` nor `every`, and without them the database keeps the mark for ever.

        It writes the same row as `once_in()`. Choose it if you need `tries`, if `holdfast show` should know the job, or
        if a duplicate should wait without occupying a connection. It cannot run inside an open transaction. If the
        store has the work as done and the database has no mark, as after a restore, it raises Mismatch.

        The with statement gives a `Job`. If `job.done` is true, whatever the block writes is rolled back. To repeat a
        job, delete its row from the table holdfast_done, and run `holdfast forget NAME`.

        Args:
            db, refresh, within, timeout, retries, lock_only: These are the arguments of `Lock.transaction()`.
            lock: A lock that is held and guarded too. Give one if jobs of other names change the same rows.

        Raises:
            Unsupported: The job has `force=True`, which could not remove the row.
        """
        check_lock(lock)
        if self._force:
            raise Unsupported("force=True cannot undo the mark that a transaction has committed; use another name")
        lock_only = lock_only or self._template._lock_only or bool(lock and lock._lock_only)
        return Transaction(_Form(self, lock), db, refresh, limit_of(timeout, within), retries, lock_only)

    @guarded(_undo_entry)
    def __enter__(self, journal: list[Block[Job]]) -> Job:
        block = Block(Caller().register(), Job(self._template))
        journal.append(block)
        if self._force:
            block.value._forget()
        block.value._enter(block.caller)
        self._blocks.append(block)
        return block.value

    async def __aenter__(self) -> Job:
        caller, job = Caller().register(), Job(self._template)
        if self._force:
            await job._forget_async()
        await job._enter_async(caller)
        self._blocks.append(Block(caller, job))
        return job

    @guarded(_finish_exit)
    def __exit__(
        self, journal: list[Block[Job]], kind: object, error: BaseException | None, traceback: object, /
    ) -> None:
        self._close_block(sys._getframe(), journal)._exit(error)

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        await self._close_block(sys._getframe(), [])._exit_async(error)

    @overload
    def __call__[**P](
        self, function: Callable[P, Coroutine[Any, Any, bytes | None]]
    ) -> Callable[P, Coroutine[Any, Any, bytes]]: ...

    @overload
    def __call__[**P](self, function: Callable[P, bytes | None]) -> Callable[P, bytes]: ...

    @overload
    def __call__[Function: Callable[..., Any]](self, function: Function) -> Function: ...

    def __call__(self, function: Callable[..., Any]) -> Callable[..., object]:
        """Decorate `function`, so that it is not called if the work is done. See `PerCall`.

        Each call returns the result of the first success. A result of None becomes b"".
        """
        self._check(function)
        return decorate(function, lambda arguments: self)

    def _check(self, function: Callable[..., Any]) -> None:
        refuse_template(function, self._template.name, self._template._targets[0][1].request)

    def _run(self, work: Callable[[], object]) -> object:
        with self as job:
            return job._perform(work)

    async def _run_async(self, work: Callable[[], Awaitable[object]]) -> object:
        async with self as job:
            return await job._perform_async(work)

    def _close_block(self, method: FrameType, journal: list[Block[Job]]) -> Job:
        block = self._blocks.take(method, journal)
        if block is None:
            raise NotHeld(f"the job {self._template.name!r} has not begun")
        journal.append(block)
        self._blocks.discard(block)
        return block.value


class _Form:
    _stores_result = True

    def __init__(self, once: Once, lock: Lock | None) -> None:
        self._once, self._lock = once, lock

    def _check(self, function: Any) -> None:
        self._once._check(function)

    def _meter(self) -> Meter:
        return (self._lock or self._once._template)._meter()

    def _new_job(self, flow: Flow) -> Job:
        job = Job(self._once._template, in_database=True)
        spec = job._lock._targets[0][1]
        if self._lock and spec.every and not spec.period and job._lock._wait_ms == FOREVER:
            limit_to_period(flow, self._lock, period_of(spec))
        return job

    def _begin(self, flow: Flow) -> AbstractContextManager[Job]:
        """The lock comes first, so that a failed wait for it costs the job no try."""
        attempt = partial(_attempt, self._new_job(flow))
        complete(flow.require_idle(may_ask=True))
        return self._lock._around_transaction(flow, attempt, []) if self._lock else attempt(flow, None, [])

    @asynccontextmanager
    async def _begin_async(self, flow: Flow) -> AsyncIterator[Job]:
        job, lock = self._new_job(flow), self._lock
        await flow.require_idle(may_ask=True)
        around = lock._around_transaction_async(flow) if lock else _without_lock()
        async with around as (_, stamps), _attempt_async(job, flow, stamps):
            yield job


def _scope(job: Job, flow: Flow, stamps: Sequence[str]) -> OnceInStore[Job]:
    for grant in job._lock._grants.copy():
        grant.logs_loss = False
        flow.grants.append(grant)
    return OnceInStore(flow, job, job._mark(), [*stamps, *job._stamps()], job._least_keep_ms())


@contextmanager
def _attempt(job: Job, flow: Flow, _lock: object, stamps: Sequence[str]) -> Iterator[Job]:
    job._lock._wait_ms = flow.limit_by(job._lock._wait_ms)
    committed = False
    try:
        try:
            with flow.keeping_alive():
                job._enter(Caller().register())
        except GaveUp, Mismatch:  # the store does not know of a try that died after its commit
            if not complete(find_row(flow, job, job._mark())):
                raise
        try:
            with _scope(job, flow, stamps):
                yield job
        except Exception as error:
            job._exit(error, patience_ms=0)  # unlike _abandon(), this logs a loss
            raise
        committed = True
        job._exit(None, patience_ms=0)  # the mark in the database prevents a repeat
    except Error as error:
        raise_unless_committed(error, committed, flow.meter)
    finally:
        job._abandon()


@asynccontextmanager
async def _attempt_async(job: Job, flow: Flow, stamps: Sequence[str]) -> AsyncIterator[None]:
    job._lock._wait_ms = flow.limit_by(job._lock._wait_ms)
    committed = False
    try:
        try:
            async with flow.keeping_alive():
                await job._enter_async(Caller().register())
        except GaveUp, Mismatch:
            if not await find_row(flow, job, job._mark()):
                raise
        try:
            async with Shielded(_scope(job, flow, stamps)):
                yield
        except Exception as error:
            await job._exit_async(error, patience_ms=0)
            raise
        committed = True
        await job._exit_async(None, patience_ms=0)
    except Error as error:
        raise_unless_committed(error, committed, flow.meter)
    finally:
        await job._abandon_async()


@asynccontextmanager
async def _without_lock() -> AsyncIterator[tuple[None, list[str]]]:
    yield None, []
