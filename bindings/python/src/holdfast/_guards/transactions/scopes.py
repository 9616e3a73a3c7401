# SPDX-License-Identifier: MIT
"""What each form does before and after its block. A scope is entered once, by `with` or by `async with`."""

from collections.abc import Sequence
from contextlib import AbstractContextManager, nullcontext
from datetime import UTC, datetime
from typing import Any
from weakref import ref

from ..._errors import Mismatch, TransactionError
from ..._options import now_ms
from ..._result import Outcome, for_database, why_lost
from .. import doubt
from ..drivers.database import Row
from ..drivers.driver_state import DriverState
from ..sql.mark import Mark
from ..sql.statements import to_bytes
from ..support.blocking import complete
from . import ahead, loss_rule, sweep
from .cron_edits import Labels, covering_mark
from .open_close import Bracket, lock_row, open_bracket, undo_all
from .steps import Discard, Flow, digest_in

COMMIT_ADVICE = "With commit=True, lock= or retries=, once_in() needs a transaction of its own"
_IMPLICIT = (
    "once_in() can neither commit nor join this transaction: a statement may have begun it, and it may have written or "
    "locked. Roll it back, and move those statements into the block, or commit before the call. To join, open the "
    "transaction with session.begin(), atomic(), psycopg's transaction(), or BEGIN on a connection with autocommit on"
)
_CLOCK_MARGIN_MS = 60_000


_users: dict[int, list[ref[Flow]]] = {}  # by connection or session: its open blocks, from the outermost


class _Scope[T]:
    _flow: Flow
    _bracket: Bracket
    _is_entered = False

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
        self._is_entered = True
        try:
            value = await self._open()
            self._stop_checks = flow.database.check_saves()
            flow.begin_block()
            await flow.sweep_later(max(len(flow.stamps), 1))
            return value
        except BaseException as error:
            await self.__aexit__(None, error, None)
            raise

    @property
    def _is_own(self) -> bool:
        return not self._flow.is_nested or self._flow.is_enclosed  # a test's transaction does not exist in production

    async def _open_bracket(self, stamps: Sequence[str], mark: Mark | None = None) -> None:
        async def send() -> None:
            with flow.database.block_driver.hearing(flow.report_take_over):
                self._bracket = await open_bracket(flow, stamps, mark, self._is_own)

        flow = self._flow
        if not flow.is_nested:
            flow.restore_snapshot(for_work=True)
        await ahead.load_and_lock(flow, list(map(digest_in, stamps)), send)
        flow.stamps = stamps

    async def _close_bracket(self, stored: bytes = b"") -> None:
        await self._flow.call(self._flow.database.prepare_close)
        for step in self._flow.before_close:
            await step()
        if rows := len(stored) // sweep.BYTES_PER_ROW:
            await self._flow.sweep_later(rows)
        await self._bracket.close(stored)

    async def _commit(self) -> None:
        try:
            await self._flow.end(None)
        except BaseException as error:
            if not self._flow.is_nested:
                doubt.raise_if_in_doubt(error)
            raise
        if not self._flow.is_nested:
            self._flow.outcome = "committed"

    async def _roll_back(self, error: BaseException) -> None:
        try:
            await self._flow.end(error)
        except Exception as failure:
            if not doubt.is_in_doubt(error):
                self._flow.note_take_over(failure)
                raise
        finally:
            self._flow.has_lost_lock = any(grant.is_lost() for grant in self._flow.grants)
        self._flow.note_take_over(error)
        self._flow.explain(error)

    async def __aexit__(self, kind: object, error: BaseException | None, traceback: object) -> None:
        """A second call does nothing, unless the first was interrupted at its start."""
        if not self._is_entered:
            return
        flow, self._is_entered = self._flow, False
        try:
            await (self._close() if error is None else self._roll_back(error))
        except BaseException as failure:
            await self._roll_back(failure)
            raise
        finally:
            self._users.remove(ref(flow))
            if not self._users:
                _users.pop(flow.database.identity, None)
            if self._stop_checks:
                self._stop_checks()
            while flow.at_end:
                await flow.at_end.pop(0)()


class Guarded(_Scope[Any]):
    def __init__(self, flow: Flow, lock: Any, stamps: Sequence[str]) -> None:
        self._flow, self._lock, self._stamps = flow, lock, stamps

    async def _open(self) -> Any:
        flow = self._flow
        flow.start(self._lock)
        flow.use_pipelines()
        await flow.begin(self._open_bracket, self._stamps)
        await flow.load()
        return self._lock

    async def _close(self) -> None:
        await self._close_bracket()
        await self._commit()


class _OfJob[Job: Outcome](_Scope[Job]):
    _job: Job
    _mark: Mark
    _around_rollback: AbstractContextManager[None] = nullcontext()

    async def _open_mark(self, stamps: Sequence[str]) -> None:
        await self._open_bracket(stamps, self._mark)
        if self._bracket.found is not None:
            self._job._found_done(self._bracket.found)

    def _sightings(self) -> int:
        return sum(grant.sightings() for grant in self._flow.grants)

    def _note_start(self) -> None:
        self._sightings_before, self._began_ms = self._sightings(), now_ms()
        if self._job.done:
            self._around_rollback = self._flow.database.begin_replay()

    async def _close(self) -> None:
        flow, job = self._flow, self._job
        if job.done:
            await self._discard()
            flow.outcome = "repeated"
            return
        if self._sightings() > self._sightings_before:
            loss_rule.refuse_commit(flow, job.name, self._began_ms)
        await self._close_bracket(for_database(job._seal()))
        if flow.database.pool:
            await flow.call(flow.database.commit_last, job.name)
        await self._commit()

    async def _discard(self) -> None:
        """Only a blocking session can load an expired object when it is used."""
        flow = self._flow
        if flow.awaited:
            flow.database.note_objects()
        with self._around_rollback:
            await flow.end(Discard())
        flow.restore_snapshot(for_work=False)
        if flow.awaited:
            await flow.call(flow.database.restore_objects)


class OnceInStore[Job: Outcome](_OfJob[Job]):
    """The store has granted the job, or has found it done."""

    def __init__(self, flow: Flow, job: Job, mark: Mark, stamps: Sequence[str], least_keep_ms: int) -> None:
        self._flow, self._job, self._mark, self._stamps = flow, job, mark, stamps
        self._least_keep_ms = least_keep_ms

    async def _open(self) -> Job:
        self._flow.start(self._job)
        self._mark = self._mark.under(await self._flow.call(self._flow.database.key_prefix, self._mark.key))
        await self._flow.begin(self._opening)
        self._note_start()
        await self._flow.load(self._job.done)
        return self._job

    async def _opening(self) -> None:
        flow, job = self._flow, self._job
        if not job.done:
            await self._open_mark(self._stamps)
        elif job.done_by:
            self._compare_with(await flow.run("mark", self._mark.key))

    def _compare_with(self, row: Row | None) -> None:
        """The store has found the job done. The row may hold a result that was too large for the store."""
        job = self._job
        if row and why_lost(job._stored or b"") is not None and to_bytes(row[0]) == self._mark.request.encode():
            job._found_done(to_bytes(row[1]) or job._stored or b"", job.done_by)
        elif row is None and not self._may_have_expired():
            raise Mismatch(
                f"the store has {job.name!r:.100} as done, but this database has no mark of it; give each database its "
                "own key, or use holdfast.once_in(). After a restore, `holdfast forget` lets the work run again"
            )

    def _may_have_expired(self) -> bool:
        """The store's mark is written after the database's, and by another clock."""
        since = self._job.done_by and self._job.done_by.since
        age_ms = (datetime.now(UTC) - since).total_seconds() * 1000 if since else 0
        return age_ms > self._least_keep_ms - _CLOCK_MARGIN_MS


class OnceInDatabase[Job: Outcome](_OfJob[Job]):
    covering: Labels | None = None  # a success for one of these scheduled times counts as this period's

    def __init__(
        self, flow: Flow, job: Job, mark: Mark, any_run: Mark | None, commit: bool, stamps: Sequence[str]
    ) -> None:
        self._flow, self._job, self._mark, self._any_run, self._stamps = flow, job, mark, any_run, stamps
        self._must_commit_alone = commit
        self._has_opened = False

    async def _open(self) -> Job:
        flow = self._flow
        if len(self._users) > 1:
            _refuse_other_user([user for user in self._users if user() is not flow])
        flow.start(self._job)
        await flow.end_reading()
        if self._must_commit_alone:
            await flow.require_idle(may_ask=not self._stamps, advice=COMMIT_ADVICE)
        else:
            flow.is_nested = await self._joins()
        if prefix := await flow.call(flow.database.key_prefix, self._mark.key):
            self._mark, self._any_run = self._mark.under(prefix), self._any_run and self._any_run.under(prefix)
        if not flow.is_nested:
            flow.use_pipelines()
            if flow.awaited:
                flow.database.note_objects()  # the opening may have to start over
        await self._begin()
        self._has_opened = True
        self._note_start()
        await flow.load(self._job.done)
        return self._job

    async def _joins(self) -> bool:
        """Raise if nobody is known to commit the open transaction, and the block may not commit it either."""
        flow, database = self._flow, self._flow.database
        if not await flow.call(database.in_transaction):
            return False
        if (isinstance(database, DriverState) and flow.enclosing()) or not await flow.call(database.is_implicit):
            return True
        if not await flow.call(database.adopt):
            raise TransactionError(_IMPLICIT + flow.advice_on_set_up)
        return False

    async def _begin(self) -> None:
        flow = self._flow
        if flow.is_nested:
            if not isinstance(flow.database, DriverState):
                await flow.call(flow.database.renew_snapshot)  # a lock inside the block could no longer do that
            if flow.database.has_changes():  # a session's savepoint flushes them, so they are checked first
                await flow.load()
            return await flow.begin_nested(self._opening)
        await flow.begin(self._opening)

    async def _open_mark(self, stamps: Sequence[str]) -> None:
        if self.covering:
            self._mark = await covering_mark(self._flow, self._mark, self.covering)
        await super()._open_mark(stamps)

    async def _opening(self) -> None:
        if self._any_run:  # the guards come first, since only they can end a run whose holder has gone silent
            with self._flow.database.block_driver.hearing(self._flow.report_take_over):
                await lock_row(self._flow, self._stamps, self._any_run, self._is_own)
        await self._open_mark(self._stamps)

    async def _close(self) -> None:
        flow = self._flow
        if self._job.done and self._needs_whole_rollback():
            raise TransactionError(
                f"the block has written although {self._job.name!r} is done, and MariaDB can undo no part of a "
                "transaction that has read a table of the engine Aria, so all of it is rolled back; check job.done"
            )
        await super()._close()
        if flow.is_nested and not self._job.done:
            flow.database.note_success()

    async def _roll_back(self, error: BaseException) -> None:
        needs_whole_rollback, self._has_opened, has_opened = self._needs_whole_rollback(), False, self._has_opened
        try:
            await super()._roll_back(error)
        finally:
            if needs_whole_rollback:
                await undo_all(self._flow)
        if self._flow.is_nested and has_opened:
            await self._bracket.forget()

    def _needs_whole_rollback(self) -> bool:
        """Return whether a block that has no savepoint has left its mark or a write."""
        database = self._flow.database
        if not (self._has_opened and database.block_driver.lacks_savepoint):
            return False
        return not self._job.done or database.block_driver.has_written or database.has_changes()


def _refuse_other_user(users: list[ref[Flow]]) -> None:
    """A savepoint in another task's block would end with that block. A pooled dependency works for its request."""
    for caller in [flow.caller for user in users if (flow := user())][-1:]:
        if not caller.is_registered() and not (caller.pooled and caller.generator):
            raise TransactionError("other code has a transaction on this connection; give each task or thread its own")
