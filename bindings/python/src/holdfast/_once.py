# SPDX-License-Identifier: MIT
"""Work that is done once."""

from __future__ import annotations

import functools
from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Any, overload

from ._aio import caller
from ._claims import undo
from ._decorator import is_async
from ._errors import Done, Holder, InvalidArgument, NotHeld
from ._guarded import guarded
from ._lock import Lock
from ._loss import LostEvent
from ._native import RESULT_MAX, Claim

if TYPE_CHECKING:
    from typing_extensions import ParamSpec

    P = ParamSpec("P")


class _JobLock(Lock):
    """Keeps its claim, which carries the result if the work is done."""

    claims: Sequence[Claim] = ()

    def abandon(self) -> None:
        for grant in self._grants[:]:
            self._remove(grant)
        undo(self.claims)

    def _new_claims(self) -> Sequence[Claim]:
        self.claims = super()._new_claims()
        return self.claims


class Job:
    """One caller's view of a `once`. If `done`, an earlier caller did the work: see `result` and `done_by`."""

    def __init__(self, template: Lock) -> None:
        self.done = False
        self.done_by: Holder | None = None
        self._result = b""
        self._owner = caller()
        self._lock = _JobLock(template._targets, template._wait_ms, template._on_lost, reentrant=False)

    @property
    def result(self) -> bytes:
        """The answer that later callers get, at most 64 KiB. Set it inside the block."""
        return self._result

    @result.setter
    def result(self, result: bytes) -> None:
        if not self._lock._is_owned():
            raise NotHeld(f"the result of {self._lock.name!r} can be set only in the block, and only if not job.done")
        if not isinstance(result, bytes):
            raise TypeError(f"a result must be bytes, not {type(result).__name__}; encode it first")
        if len(result) > RESULT_MAX:
            raise InvalidArgument(f"a result of {len(result)} bytes is above the limit of {RESULT_MAX}")
        self._result = result

    @property
    def fence(self) -> int:
        return self._lock.fence

    @property
    def left(self) -> float:
        return self._lock.left

    @property
    def lost(self) -> LostEvent:
        return self._lock.lost


def _undo_entry(once: Once, journal: list[Job]) -> None:
    for job in journal:
        if job in once._jobs:
            once._jobs.remove(job)
        job._lock.abandon()


def _finish_exit(once: Once, journal: list[Job]) -> None:
    if not journal:
        journal.append(once._current_job())
    _undo_entry(once, journal)


class Once:
    """A context manager and decorator, made by `Store.once()`.

    A block that ends normally marks the name done. One that raises releases it, so that the next caller tries.
    """

    def __init__(self, template: Lock) -> None:
        self._template = template
        self._jobs: list[Job] = []

    def __reduce__(self) -> tuple[object, ...]:
        return Once, (self._template,)

    @guarded(_undo_entry)
    def __enter__(self, journal: list[Job]) -> Job:
        with self._entering() as job:
            journal.append(job)
            job._lock.__enter__()
        return job

    async def __aenter__(self) -> Job:
        with self._entering() as job:
            await job._lock.__aenter__()
        return job

    @guarded(_finish_exit)
    def __exit__(self, journal: list[Job], kind: object, error: BaseException | None, traceback: object, /) -> None:
        job = self._current_job()
        journal.append(job)
        self._jobs.remove(job)
        if job.done_by is None:
            job._lock._exit(job._owner, error, job.result if error is None else None)

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        job = self._current_job()
        self._jobs.remove(job)
        if job.done_by is None:
            await job._lock._exit_async(job._owner, error, job.result if error is None else None)

    @overload
    def __call__(
        self, function: Callable[P, Coroutine[Any, Any, bytes | None]]
    ) -> Callable[P, Coroutine[Any, Any, bytes]]: ...

    @overload
    def __call__(self, function: Callable[P, bytes | None]) -> Callable[P, bytes]: ...

    def __call__(self, function: Callable[..., Any]) -> Callable[..., object]:
        """Decorate a function that returns bytes or None. Each call returns the result of the first success."""

        def call(*args: object, **kwargs: object) -> bytes:
            with self as job:
                if not job.done and (result := function(*args, **kwargs)) is not None:
                    job.result = result
            return job.result

        async def call_async(*args: object, **kwargs: object) -> bytes:
            async with self as job:
                if not job.done and (result := await function(*args, **kwargs)) is not None:
                    job.result = result
            return job.result

        return functools.wraps(function)(call_async if is_async(function) else call)

    @contextmanager
    def _entering(self) -> Iterator[Job]:
        job = Job(self._template)
        try:
            yield job
        except Done as done:
            job.done, job.done_by, job._result = True, done.holder, job._lock.claims[0].result
        self._jobs.append(job)

    def _current_job(self) -> Job:
        owner, jobs = caller(), self._jobs[:]
        return next((job for job in reversed(jobs) if job._owner is owner), jobs[0])
