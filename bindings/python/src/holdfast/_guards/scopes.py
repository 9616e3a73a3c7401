# SPDX-License-Identifier: MIT
"""What each form does before and after its block. A scope is entered once, by `with` or by `async with`."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from typing import Any, Generic, TypeVar
from weakref import ref

from .._errors import Done, TransactionError
from .._options import now_ms
from .._result import Outcome
from . import saves
from .blocking import complete
from .flow import Discard, Flow
from .mark import Mark
from .scripts import with_scripts
from .uncommitted import Work, handled_exception

_COMMIT_ADVICE = (
    "With commit=True, once_in() needs a transaction of its own. Any read may have begun this one, even that of an "
    "object's attribute in the key"
)

T = TypeVar("T")
Job = TypeVar("Job", bound=Outcome)

_users: dict[int, list[ref[Flow]]] = {}  # by connection or session: its open blocks, from the outermost

log = logging.getLogger("holdfast")


class _Scope(Generic[T]):
    _flow: Flow

    async def _open(self) -> T:
        raise NotImplementedError

    async def _close(self) -> None:
        """End the transaction of a block that has not raised."""
        raise NotImplementedError

    def __enter__(self) -> T:
        return complete(self.__aenter__())

    def __exit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        complete(self.__aexit__(kind, error, traceback))

    async def __aenter__(self) -> T:
        flow = self._flow
        self._stop_checks = None
        self._users = _users.setdefault(flow.database.identity, [])
        self._users.append(ref(flow))
        try:
            value = await self._open()
            if saves.is_enabled:
                self._stop_checks = flow.database.check_saves()
            return value
        except BaseException as error:
            await self.__aexit__(None, error, None)
            raise

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        flow = self._flow
        try:
            await (self._close() if error is None else flow.end(error))
        except BaseException as failure:
            await flow.end(failure)
            raise
        finally:
            self._users.remove(ref(flow))
            if not self._users:
                _users.pop(flow.database.identity, None)
            if self._stop_checks:
                self._stop_checks()


class Guarded(_Scope[Any]):
    def __init__(self, flow: Flow, lock: Any, stamps: Sequence[str]) -> None:
        self._flow, self._lock, self._stamps = flow, lock, stamps

    async def _open(self) -> Any:
        flow = self._flow
        flow.start(self._lock)
        await flow.begin(flow.guard, self._stamps)
        await flow.load(expire=True)
        return self._lock

    async def _close(self) -> None:
        if self._flow.database.hides_failure:
            await self._flow.confirm()
        await self._flow.end(None)


class _OfJob(_Scope[Job]):
    _job: Job
    _mark: Mark
    _begun_ms: int
    _around_rollback: AbstractContextManager[None] = nullcontext()

    def _note_start(self) -> None:
        self._begun_ms = now_ms()
        if self._job.done:
            self._around_rollback = self._flow.database.begin_replay()

    async def _close(self) -> None:
        """The row's time counts from its insertion, until "complete" restarts it."""
        flow, job = self._flow, self._job
        if job.done:
            await self._discard()
            return
        if (stored := job._seal()) or now_ms() - self._begun_ms >= self._mark.keep_ms // 100:
            await flow.run("complete", self._mark.key, stored.hex() if flow.database.dialect == "mysql" else stored)
        elif flow.database.hides_failure:
            await flow.confirm()
        if flow.database.pool:
            await flow.call(flow.database.commit_last, job.name)
        await self._commit()

    async def _commit(self) -> None:
        await self._flow.end(None)

    async def _discard(self) -> None:
        """Only a blocking session can load an expired object when it is used."""
        flow = self._flow
        if flow.awaited:
            flow.database.note_objects()
        with self._around_rollback:
            await flow.end(Discard())
        if flow.awaited:
            await flow.call(flow.database.restore_objects)


class OnceInStore(_OfJob[Job]):
    """The store has granted the job, or has found it done."""

    def __init__(self, flow: Flow, job: Job, mark: Mark, stamps: Sequence[str]) -> None:
        self._flow, self._job, self._mark, self._stamps = flow, job, mark, stamps

    async def _open(self) -> Job:
        self._flow.start(self._job)
        while not await self._begin():
            await self._flow.find_row(self._job, self._mark)  # or it has just expired
        self._note_start()
        await self._flow.load(expire=True)
        return self._job

    async def _begin(self) -> bool:
        try:
            await self._flow.begin(self._opening)
        except Done:
            return False
        return True

    async def _opening(self) -> None:
        flow, job = self._flow, self._job
        if not job.done:
            await flow.guard(self._stamps)
            await flow.mark(job, self._mark)
        elif job.done_by and await flow.run("result", self._mark.key) is None:
            log.warning(
                "the store says that %r is done, but this database has no mark of it. If the database was "
                "restored, the work is missing; holdfast.once_in() asks only the database",
                job.name,
            )


class OnceInDatabase(_OfJob[Job]):
    def __init__(self, flow: Flow, job: Job, mark: Mark, any_run: Mark | None, commit: bool) -> None:
        self._flow, self._job, self._mark, self._any_run, self._must_commit = flow, job, mark, any_run, commit
        self._handled = handled_exception()  # the statements may run in another task
        self._is_nested = False

    async def _open(self) -> Job:
        """Programs that do not pass `within` end the savepoint of an enclosed session themselves."""
        flow = self._flow
        if len(self._users) > 1:
            _refuse_other_user([user for user in self._users if user() is not flow])
        flow.start(self._job)
        if self._must_commit:
            await flow.require_idle(True, _COMMIT_ADVICE)
        else:
            self._is_nested = (flow.is_enclosed and not flow.is_strict) or await flow.call(flow.database.in_transaction)
        if not self._is_nested:
            flow.database = with_scripts(flow.database)
            if flow.awaited:
                flow.database.note_objects()  # the opening may have to start over
        await (flow.begin_nested if self._is_nested else flow.begin)(flow.mark, self._job, self._mark, self._any_run)
        self._note_start()
        if flow.objects:
            await flow.load(expire=False)
        return self._job

    async def _commit(self) -> None:
        flow = self._flow
        if self._must_commit:
            await flow.call(flow.database.refuse_other_binds)
        await flow.end(None)
        if self._is_nested and all(user() in (flow, None) for user in self._users):
            flow.database.expect_commit(Work(self._job.name, self._mark.key, self._handled))


def _refuse_other_user(users: list[ref[Flow]]) -> None:
    """A savepoint in another task's block would end with that block. A pooled dependency works for its request."""
    for caller in [flow.caller for user in users if (flow := user())][-1:]:
        if not caller.is_registered() and not (caller.pooled and caller.generator):
            raise TransactionError("other code has a transaction on this connection; give each task or thread its own")
