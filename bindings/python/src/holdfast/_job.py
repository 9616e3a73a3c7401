# SPDX-License-Identifier: MIT
"""One attempt at work that is done once."""

from collections.abc import Iterator, Sequence
from contextlib import contextmanager

from . import _call, _late_mark, _records, _result, _whole
from ._caller import Caller
from ._claims import log, undo_async
from ._connection import Connection
from ._errors import Done, Error, ResultLost
from ._grants import Grant, Target
from ._guards.resources import Stamped
from ._guards.sql.mark import Mark
from ._lock import Lock
from ._loss import LostEvent
from ._metrics.meter import Meter
from ._native import RESULT_MAX, Claim
from ._options import Deadline, now_ms

_HOUR_MS = 3_600_000
_DAY_MS = 24 * _HOUR_MS


@contextmanager
def _counting_as_cut(name: str) -> Iterator[None]:
    """Log a failure to write the companion mark, and do not raise it, so that the job's own mark is still written."""
    try:
        yield
    except Error as error:
        log.warning("later callers of %r will take its result of exactly 64 KiB for a cut one: %s", name, error)


class _JobLock(Lock):
    """The lock of one attempt. It keeps its claim, which carries the period and the result even without a grant."""

    forced: Claim | None = None

    def _new_grant(self, caller: Caller, targets: Sequence[Target], pin: bool) -> Grant:
        if self.forced is None:
            self._bound = super()._new_grant(caller, targets, pin)
        else:
            self._bound = Grant(caller, targets, [self.forced], pin)
        self.claim = self._bound.claims[0]
        return self._bound


class Job(_result.Outcome, Stamped):
    """What the with statement of `once()` gives: whether the work is done, and its result.

    Unless `done` is true, the caller holds the job's lock until the end of the block. The job then has that lock's
    `fence`, `stamp`, `left` and `lost`, and can guard a file or Redis.

    Attributes:
        done: Whether an earlier caller has done the work. If it is true, skip the work, and read `result`. It stays
            false for the caller that does the work, even after the block.
        done_by: The `Holder` that has done the work. It is None if `done` is false, or if only the database knows that
            the work is done.
    """

    def __init__(self, template: Lock, in_database: bool = False) -> None:
        super().__init__()
        connection, spec = template._targets[0]
        self._keep_ms = spec.keep_ms
        if in_database:
            spec = spec.beside_database()
        if spec.every:  # a wait for the store must not move the call into the next period
            spec = spec._replace(begun_ms=now_ms())
        self._lock = _JobLock([(connection, spec)], template._wait_ms, template._on_lost, False, template._lock_only)

    @property
    def name(self) -> str:
        """The name of the work."""
        return self._lock.name

    @property
    def period(self) -> str | None:
        """With `every`, the label of this run's period, such as "2026-03-29" for a day. Without it, None."""
        period = self._lock.claim.period
        return period[0] if period else None

    @property
    def fence(self) -> int:
        """The `Lock.fence` of the job's lock."""
        return self._lock.fence

    @property
    def stamp(self) -> str:
        """The `Lock.stamp` of the job's lock."""
        return self._lock.stamp

    @property
    def left(self) -> float:
        """The `Lock.left` of the job's lock: the seconds for which the caller may still rely on it."""
        return self._lock.left

    @property
    def lost(self) -> LostEvent:
        """The `Lock.lost` of the job's lock: an event that is set when that lock is lost."""
        return self._lock.lost

    def _is_running(self) -> bool:
        return self._lock._is_owned()

    def _seal(self) -> bytes:
        """Work whose result cannot be stored is still done. Only a caller with plain JSON gets the stored form."""
        if self._stored is None:
            self._stored = _result.encode(self._value)
            try:
                if not _result.is_typed(self._stored):
                    self._value = _result.decode(self._stored, self.name)
            except ResultLost as error:
                log.warning("%s", error)
        return self._stored

    def _enter(self, caller: Caller) -> None:
        try:
            self._lock._acquire(caller, [], self._lock._wait_ms, pin=False)
        except Done as done:
            self._found_done(self._lock.claim.result, done.holder)
            if (companion := self._companion_to_check()) and not _whole.is_marked(self._connection(), companion):
                self._stored = _result.CUT
        self._warn_of_period()

    async def _enter_async(self, caller: Caller) -> None:
        try:
            await self._lock._acquire_async(caller, self._lock._wait_ms, pin=False)
        except Done as done:
            self._found_done(self._lock.claim.result, done.holder)
            companion = self._companion_to_check()
            if companion and not await _whole.is_marked_async(self._connection(), companion):
                self._stored = _result.CUT
        self._warn_of_period()

    def _connection(self) -> Connection:
        return self._lock._resolve()[0][0]

    def _meter(self) -> Meter:
        return self._lock._meter()

    def _companion_to_check(self) -> bytes | None:
        """Return the name of the mark without which the result that was found counts as cut."""
        if self.done_by is None or len(self._stored or b"") < RESULT_MAX:
            return None
        return _whole.companion_name(self._lock._targets[0][1], self._lock.claim.period, self.done_by.pid)

    def _companion(self) -> Job:
        spec = _whole.companion_of(self._lock._targets[0][1], self._lock.claim.period)
        return Job(Lock([(self._connection(), spec)], wait_ms=0, on_lost=None, reentrant=False))

    def _mark_whole(self) -> None:
        """Write the companion mark anew, because an earlier run with this pid may have left one that expires early."""
        companion = self._companion()
        with _counting_as_cut(self.name):
            companion._forget()
            companion._enter(Caller().register())
            companion._exit(None)

    async def _mark_whole_async(self) -> None:
        companion = self._companion()
        with _counting_as_cut(self.name):
            await companion._forget_async()
            await companion._enter_async(Caller().register())
            await companion._exit_async(None)

    def _warn_of_period(self) -> None:
        spec, claim = self._lock._targets[0][1], self._lock.claim
        if not (period := claim.period):
            return
        _records.note_job(claim.client)
        label, mark, length_ms, ended_ms = period
        grace_ms = 2 * _DAY_MS if length_ms > _HOUR_MS else max(length_ms, 60_000)
        if mark.endswith(f"-cron-{label}".encode()):
            grace_ms = min(100 * length_ms, 2 * _DAY_MS)
        if spec.period and not (self.done or self._lock.forced) and ended_ms > max(grace_ms, spec.keep_ms - length_ms):
            log.warning("%s is older than the marks of %r, so it may have been done before", label, self.name)

    def _forget(self) -> None:
        """Remove the job's mark, for `force`. The acquire that follows gets the rest of the wait."""
        connection, spec = self._lock._resolve()[0]
        deadline = Deadline(connection.open(self._lock._wait_ms, spec.name))
        client = connection.client()
        claim = Claim(client, spec)
        _call.finish(call := claim.start_force(deadline.left_ms()), client)
        claim.end_force(call)
        self._lock._wait_ms, self._lock.forced = deadline.left_ms(), claim

    async def _forget_async(self) -> None:
        connection, spec = self._lock._resolve()[0]
        deadline = Deadline(await connection.open_async(self._lock._wait_ms, spec.name))
        client = connection.client()
        claim = Claim(client, spec)
        await _call.finish_async(call := claim.start_force(deadline.left_ms()), client)
        claim.end_force(call)
        self._lock._wait_ms, self._lock.forced = deadline.left_ms(), claim

    def _exit(self, error: BaseException | None, patience_ms: int = _late_mark.PATIENCE_MS) -> None:
        if not self._lock._grants:
            return
        stored = _result.for_store(self._seal()) if error is None else None
        if stored and len(stored) == RESULT_MAX:
            self._mark_whole()
        with _late_mark.awaiting(self._lock.claim, patience_ms):
            self._lock._exit(self._lock._bound, error, stored)

    async def _exit_async(self, error: BaseException | None, patience_ms: int = _late_mark.PATIENCE_MS) -> None:
        if not self._lock._grants:
            return
        stored = _result.for_store(self._seal()) if error is None else None
        try:
            if stored and len(stored) == RESULT_MAX:
                await self._mark_whole_async()
        finally:  # the work is done, even if this task is cancelled
            async with _late_mark.awaiting_async(self._lock.claim, patience_ms):
                await self._lock._exit_async(self._lock._bound, error, stored)

    def _abandon(self) -> None:
        self._lock._force_leave(self._lock._bound, 1, None)

    async def _abandon_async(self) -> None:
        if (grant := self._lock._bound) and self._lock._remove(grant):
            await undo_async(grant.claims)

    def _mark(self) -> Mark:
        spec = self._lock._targets[0][1]
        return Mark.of(spec.name, spec.request, self._keep_ms, self._lock.claim.period)

    def _least_keep_ms(self) -> int:
        """Return how long the row of an earlier success was kept at least."""
        period, keep_ms = self._lock.claim.period, self._lock._targets[0][1].keep_ms
        return max(keep_ms, period[2] + _DAY_MS) if period else keep_ms

    def _stamps(self) -> list[str]:
        """Return the stamps to guard. The mark orders the runs of one key, so only a periodic job needs its stamp."""
        return [self.stamp] if self.period and not self.done else []
