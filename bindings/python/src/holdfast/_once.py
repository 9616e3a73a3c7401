# SPDX-License-Identifier: MIT
"""Work that is done once."""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from types import FrameType
from typing import TYPE_CHECKING, Any, overload

from ._caller import Block, Blocks, Caller
from ._claims import raise_unless_committed
from ._decorator import Check, Function, decorate, refuse_template
from ._errors import Error, GaveUp, Mismatch, NotHeld, Unsupported
from ._guarded import guarded
from ._guards import sql
from ._guards.drivers import Database
from ._job import Job
from ._lock import Lock
from ._transaction import Transaction

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")


def _undo_entry(once: Once, journal: list[Block[Job]]) -> None:
    for block in journal:
        once._blocks.discard(block)
        block.value._abandon()


def _finish_exit(once: Once, journal: list[Block[Job]]) -> None:
    if not journal and (block := once._blocks.take(sys._getframe(), journal)):
        journal.append(block)
    _undo_entry(once, journal)


class Once:
    """A context manager and decorator, made by `Store.once()`.

    A block that ends normally marks the name done. One that raises releases it, so that the next caller tries.
    """

    _stores_result = True

    def __init__(self, template: Lock, force: bool = False) -> None:
        self._template = template
        self._force = force
        self._blocks: Blocks[Job] = Blocks()

    def __reduce__(self) -> tuple[object, ...]:
        return Once, (self._template, self._force)

    def transaction(self, db: Any, lock: Lock | None = None) -> Transaction[Job]:
        """Run the block in a transaction that commits the mark and the result with the work.

        `db` is as for `Lock.transaction()`. If `job.done`, the block's transaction is rolled back.
        `lock` is held and guarded too, for work that changes what other jobs change.
        """
        if lock is not None and not isinstance(lock, Lock):
            raise TypeError(f"lock must be a lock, such as holdfast.lock(name), not {type(lock).__name__}")
        if self._force:
            raise Unsupported("force=True cannot undo the mark that a transaction has committed; use another name")
        return Transaction(lambda: self._transaction(db, lock), Job._perform, self._check, stores_result=True)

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
        job = self._close_block(sys._getframe(), [])
        if job._lock._grants:
            await job._lock._exit_async(job._lock._bound, error, None if error is not None else job._seal())

    @overload
    def __call__(
        self, function: Callable[P, Coroutine[Any, Any, bytes | None]]
    ) -> Callable[P, Coroutine[Any, Any, bytes]]: ...

    @overload
    def __call__(self, function: Callable[P, bytes | None]) -> Callable[P, bytes]: ...

    @overload
    def __call__(self, function: Function) -> Function: ...

    def __call__(self, function: Callable[..., Any]) -> Callable[..., object]:
        """Decorate a function. Each call returns the result of the first success; None becomes b""."""
        return decorate(function, lambda arguments: self, self._check(function))

    def _check(self, function: Callable[..., Any]) -> Check | None:
        return refuse_template(function, self._template.name, self._template._targets[0][1].request)

    def _run(self, work: Callable[[], object]) -> object:
        with self as job:
            return job._perform(work)

    async def _run_async(self, work: Callable[[], Awaitable[object]]) -> object:
        async with self as job:
            return job.result if job.done else job._answer(await work())

    def _close_block(self, method: FrameType, journal: list[Block[Job]]) -> Job:
        block = self._blocks.take(method, journal)
        if block is None:
            raise NotHeld(f"the job {self._template.name!r} has not begun")
        journal.append(block)
        self._blocks.discard(block)
        return block.value

    @contextmanager
    def _transaction(self, db: Any, lock: Lock | None) -> Iterator[Job]:
        """The lock comes first, so that a failed wait for it costs the job no try."""
        job, database = Job(self._template), sql.idle_database(db)
        with lock._around_transaction() if lock else nullcontext((None, ())) as (_, stamps):
            yield from self._attempt(job, database, stamps)

    def _attempt(self, job: Job, database: Database, stamps: Sequence[str]) -> Iterator[Job]:
        committed = False
        try:
            try:
                job._enter(Caller().register())
            except (GaveUp, Mismatch):  # the store does not know of a try that died after its commit
                if not job._find_row(database):
                    raise
            with job._transaction(database, stamps):
                yield job
            committed = True
            job._exit(None)
        except Error as error:
            raise_unless_committed(error, committed)
        finally:
            job._abandon()
