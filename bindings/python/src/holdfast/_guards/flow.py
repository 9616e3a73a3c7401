# SPDX-License-Identifier: MIT
"""The statements of each form, in their order. Blocking and async callers run these same coroutines."""

from __future__ import annotations

import functools
import logging
import re
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable, Sequence
from contextlib import AbstractAsyncContextManager, AsyncExitStack, asynccontextmanager, suppress
from itertools import count
from typing import Any, TypeVar
from weakref import WeakValueDictionary

from .. import _native
from .._caller import Caller
from .._errors import Busy, BusyDeadlock, Done, Mismatch, SerializationFailure, TransactionError
from .._options import Deadline
from .._result import Outcome
from .async_drivers import AsyncDatabase
from .databases import database_of
from .drivers import Row, refuse_early_end
from .joins import Held, Joins
from .mark import Mark
from .refusals import TIMEOUTS_ROLL_BACK, is_conflict, is_outdated, is_timeout, raise_if_refusal
from .uncommitted import Work, handled_exception
from .waits import DEFAULT_WAIT_MS, Waits

_TRIES = 10
_WAIT_MAX_MS = 2**31 - 1
_ADVICE = (
    "What it has read may be out of date. Inside a transaction of Django or SQLAlchemy, use lock.join(db); "
    "holdfast.once_in(db, key) works inside any. Threads must not share a connection. In a test's outer "
    'transaction, give the Session join_transaction_mode="create_savepoint"'
)
_COMMIT_ADVICE = (
    "With commit=True, once_in() needs a transaction of its own. Any read may have begun this one, even that of an "
    "object's attribute in the key"
)

Job = TypeVar("Job", bound=Outcome)
Opening = Callable[[], Awaitable[None]]

_users: dict[int, list[Caller]] = {}  # by connection or session: the callers of its open blocks, from the outermost
_joined: WeakValueDictionary[object, Joins] = WeakValueDictionary()  # by stamp, pool and runner

log = logging.getLogger("holdfast")


class _Discard(Exception):
    """Rolls a transaction back."""


async def require_idle(database: AsyncDatabase, may_ask: bool, advice: str) -> None:
    if not await database.is_idle(may_ask):
        raise TransactionError(f"a transaction is already open; commit or roll it back first. {advice}")


@functools.cache
def _statement(dialect: str, name: str, placeholder: str | None) -> str:
    text = _native.guard_statement(dialect, name)
    if (dialect, name) == ("mysql", "complete"):  # aiomysql cannot send bytes with PyMySQL 1.2
        text = text.replace("?)", "UNHEX(?))")
    return re.sub(r"\?|\$\d", placeholder, text) if placeholder else text


def _bytes(value: Any) -> bytes:
    return value.encode() if isinstance(value, str) else bytes(value)


class Flow:
    """One use of a database."""

    def __init__(self, caller: Caller, db: Any, refresh: Iterable[object], waits: Waits, awaited: bool) -> None:
        if not isinstance(refresh, Iterable):
            raise TypeError(f"refresh= takes a list of objects, not {type(refresh).__name__}")
        self._caller = caller
        self._handled = handled_exception()  # the statements may run in another task
        self._database = database_of(db, awaited)
        self._execute: Callable[[str, Row], Awaitable[Row | None]] = self._database.execute
        self._objects = tuple(refresh)
        self._is_enclosed = self._database.is_enclosed()
        # The first schema's routines would refuse a test's earlier reads, or roll back its whole transaction.
        self._wait_ms = DEFAULT_WAIT_MS if waits.guard_ms is None and self._is_enclosed else waits.guard_ms
        self._total = None if waits.total_ms is None else Deadline(waits.total_ms)
        self._waits_for_itself = False
        self._deadline = Deadline(0)
        self._name = ""
        self._stop_checks: Callable[[], None] = lambda: None

    async def require_idle(self, may_ask: bool) -> None:
        await require_idle(self._database, may_ask, _ADVICE)

    def limit(self, wait_ms: int) -> int:
        """Shorten a wait to what is left of `within`."""
        return min(wait_ms, self._total.left_ms()) if self._total else wait_ms

    # The forms

    @asynccontextmanager
    async def guarded(self, name: str, stamps: Sequence[str]) -> AsyncIterator[None]:
        self._start(name)
        with self:
            async with self._transaction(lambda: self._guard(stamps)):
                await self._load(expire=True)
                yield
                await self._confirm()

    @asynccontextmanager
    async def once(self, job: Outcome, mark: Mark, stamps: Sequence[str]) -> AsyncIterator[None]:
        """The store has granted the job, or has found it done."""

        async def opening() -> None:
            if not job.done:
                await self._guard(stamps)
                await self._mark(job, mark)
            elif job.done_by and await self._run("result", mark.key) is None:
                log.warning(
                    "the store says that %r is done, but this database has no mark of it. If the database was "
                    "restored, the work is missing; holdfast.once_in() asks only the database",
                    job.name,
                )

        self._start(job.name)
        with self, suppress(_Discard):
            async with AsyncExitStack() as stack:
                while not await self._entered(stack, self._transaction(opening)):
                    await self.find_row(job, mark)  # or it has just expired
                brief = Deadline(mark.keep_ms // 100)
                await self._load(expire=True)
                yield
                await self._complete(job, mark, brief)
        if job.done:
            await self._database.restore_objects()

    @asynccontextmanager
    async def once_in(self, job: Job, mark: Mark, any_run: Mark | None, commit: bool) -> AsyncIterator[Job]:
        async def opening() -> None:
            if any_run:
                await self._try_once(any_run)
            await self._mark(job, mark)

        self._start(job.name)
        self._refuse_other_users()
        with self, suppress(_Discard):
            is_nested = await self._nests(commit)
            if not is_nested:
                self._database.note_objects()  # the opening may have to start over
            async with (self._savepoint if is_nested else self._transaction)(opening):
                brief = Deadline(mark.keep_ms // 100)
                await self._load(expire=False)
                yield job
                await self._complete(job, mark, brief)
                if commit:
                    await self._database.refuse_other_binds()
            if is_nested and len(self._users) == 1:
                self._database.expect_commit(Work(job.name, mark.key, self._handled))
        if job.done:
            await self._database.restore_objects()

    async def _nests(self, commit: bool) -> bool:
        """Programs that do not pass `within` end the savepoint of an enclosed session themselves."""
        if commit:
            await require_idle(self._database, True, _COMMIT_ADVICE)
            return False
        return (self._is_enclosed and not self._total) or await self._database.in_transaction()

    def _holds(self, keys: Sequence[object]) -> dict[object, Any]:
        joins = self._database.joins()
        return {key: hold for hold in (joins.holds if joins else ()) for key in keys if key in hold.stamps}

    def enclosing_holds(self, keys: Iterable[object]) -> dict[object, Any]:
        """Return the hold of each of these keys that a test's transaction has joined."""
        return self._holds(list(keys)) if self._is_enclosed else {}

    async def begin_join(self, keys: Sequence[object]) -> dict[object, Any]:
        """Return the hold of each of these keys that the transaction has joined before."""
        await self._database.begin_join(strict=self._total is not None)
        held = self._holds(keys)
        if len(held) < len(keys):
            self._database.refuse_changes()
        return held

    async def cancel_join(self) -> None:
        with suppress(Exception):  # the connection may be broken
            await self._database.cancel_join()

    async def join(self, name: str, stamps: Sequence[str], new: Held | None) -> None:
        """Unless this raises, the transaction's end releases `new`."""
        self._start(name)
        await self._guard_inside([*stamps, *(new.stamps.values() if new else ())])
        await self._database.refresh(self._objects, expire=True, strict=self._total is not None)
        joins = await self._database.watch_end()
        if new:
            joins.at_end.append(self._database.check_saves())
            joins.holds.append(new)
            _joined.update((self._place_of(stamp), joins) for stamp in new.stamps.values() if self._database.pool)

    async def find_row(self, job: Outcome, mark: Mark) -> bool:
        """Return whether the work has committed, and tell the job."""
        self._name = job.name
        with suppress(_Discard):
            async with self._database.transaction():
                if (stored := await self._result(mark)) is not None:
                    job._found_done(stored)
                raise _Discard
        return job.done

    # Transactions

    def _start(self, name: str) -> None:
        self._name, self._deadline = name, Deadline(self.limit(self._wait_ms or 0))

    def __enter__(self) -> None:
        """Note that the caller uses the connection."""
        self._users = _users.setdefault(self._database.identity, [])
        self._users.append(self._caller)

    def __exit__(self, *exception: object) -> None:
        self._users.remove(self._caller)
        if not self._users:
            _users.pop(self._database.identity, None)
        self._stop_checks()

    def _refuse_other_users(self) -> None:
        """A savepoint in another task's block would end with that block. A pooled dependency works for its request."""
        for user in _users.get(self._database.identity, [])[-1:]:
            if not user.is_registered() and not (user.pooled and user.generator):
                raise TransactionError(
                    "other code has a transaction on this connection; give each task or thread its own"
                )

    async def _entered(self, stack: AsyncExitStack, transaction: AbstractAsyncContextManager[None]) -> bool:
        try:
            await stack.enter_async_context(transaction)
        except Done:
            return False
        return True

    @asynccontextmanager
    async def _transaction(self, opening: Opening) -> AsyncIterator[None]:
        """If the opening waits for another transaction, a high isolation level demands a new start."""
        for tries in count(1):
            entered = False
            try:
                async with self._database.transaction():
                    await opening()
                    entered = True
                    yield
                return
            except Exception as error:
                if entered:
                    raise
                if self._is_enclosed:  # a new start would have the same snapshot
                    await self._raise_if_survived(error)
                    raise
                has_time = self._deadline.left_ms() > 0
                if self._wait_ms is not None and is_timeout(error):
                    if not has_time or tries >= _TRIES:  # SQLite's BEGIN IMMEDIATE has the connection's own timeout
                        raise self._busy() from error
                elif not is_conflict(error) or (tries >= _TRIES and not has_time):
                    self._raise_if_conflict(error)
                    raise

    @asynccontextmanager
    async def _savepoint(self, opening: Opening) -> AsyncIterator[None]:
        """After Busy or a refusal, the outer transaction has lost nothing."""
        async with self._database.savepoint():
            await self._open_inside(opening)
            yield

    async def _guard_inside(self, stamps: Sequence[str]) -> None:
        """A framework's savepoint costs two round trips. It makes several guards one step, and flushes a session."""
        if len(stamps) > 1 or self._database.has_changes():
            async with self._savepoint(lambda: self._guard(stamps)):
                return
        self._execute = self._database.attempt
        await self._open_inside(lambda: self._guard(stamps))

    async def _open_inside(self, opening: Opening) -> None:
        try:
            await opening()
        except Exception as error:
            await self._raise_if_survived(error)
            raise

    async def _raise_if_survived(self, error: Exception) -> None:
        if is_outdated(error):
            raise SerializationFailure(
                f"another transaction has used {self._name!r} since this one took its snapshot; retry the whole "
                "transaction, make this call before its first read, or use READ COMMITTED"
            ) from error
        self._raise_if_conflict(error)
        if is_timeout(error) and not (self._database.dialect == "mysql" and await self._timeouts_roll_back()):
            raise self._busy() from error

    def _raise_if_conflict(self, error: Exception) -> None:
        """Programs that do not pass `within` catch the driver's exception."""
        if self._total and is_conflict(error):
            raise SerializationFailure(
                f"the server has aborted this transaction in a conflict over {self._name!r}; roll back and retry it"
            ) from error

    async def _timeouts_roll_back(self) -> bool:
        row = await self._database.execute(TIMEOUTS_ROLL_BACK)
        return bool(row and row[0])

    def _busy(self) -> Busy:
        if self._waits_for_itself:
            return BusyDeadlock(f"the caller has joined {self._name!r} on another connection; commit there first")
        return Busy(
            f"another transaction still uses {self._name!r} in the database; it may be slow or frozen, or be waiting "
            "for a row that this one has"
        )

    async def _load(self, expire: bool) -> None:
        """An object that was loaded before the guard has old values."""
        if expire or self._objects:
            await self._database.refresh(self._objects, expire, strict=self._total is not None)
        self._stop_checks = self._database.check_saves()

    async def _confirm(self) -> None:
        """After an error, PostgreSQL answers COMMIT with a silent rollback."""
        if self._database.hides_failure():
            try:
                await self._database.execute("SELECT 1")
            except Exception:
                refuse_early_end()

    # Statements

    async def _run(self, statement: str, *parameters: object) -> Row | None:
        database = self._database
        try:
            return await self._execute(_statement(database.dialect, statement, database.placeholder), parameters)
        except Exception as error:
            raise_if_refusal(error, self._name)
            raise

    async def _run_in_time(self, statement: str, *parameters: object) -> Row | None:
        database, left_ms = self._database, min(self._deadline.left_ms(), _WAIT_MAX_MS)
        if database.dialect != "sqlite":
            return await self._run(statement, *parameters, left_ms)
        (own_ms,) = await database.pragma("PRAGMA busy_timeout") or (0,)
        try:
            await database.pragma(f"PRAGMA busy_timeout = {left_ms}")
            return await self._run(statement, *parameters)
        finally:
            await database.pragma(f"PRAGMA busy_timeout = {own_ms}")

    def _place_of(self, stamp: str) -> object:
        return stamp, id(self._database.pool), id(self._caller.runner)

    def _is_joined_elsewhere(self, stamp: str) -> bool:
        joins = _joined.get(self._place_of(stamp)) if self._database.pool else None
        return bool(joins and joins.holds and joins is not self._database.joins())

    async def _guard(self, stamps: Sequence[str]) -> None:
        """All holders lock the rows in the same order."""
        for stamp in sorted(stamps):
            if self._is_joined_elsewhere(stamp):
                self._waits_for_itself, self._wait_ms, self._deadline = True, 0, Deadline(0)
            await (self._run("guard", stamp) if self._wait_ms is None else self._run_in_time("join", stamp))

    async def _mark(self, job: Outcome, mark: Mark) -> None:
        if self._wait_ms is None:
            await self._run("once", *mark)
        elif (stored := await self._try_once(mark)) is not None:
            job._found_done(stored)

    async def _try_once(self, mark: Mark) -> bytes | None:
        """Write the mark, or return the result of the earlier work."""
        try:
            state, stored = await self._run_in_time("try_once", *mark) or ("run", None)
        except Done:  # SQLite has no answer, and the mark may expire before the query
            stored = await self._result(mark)
            return await self._try_once(mark) if stored is None else stored
        if _bytes(state) == b"mismatch":
            raise self._mismatch(mark)
        return None if _bytes(state) == b"run" else _bytes(stored)

    async def _result(self, mark: Mark) -> bytes | None:
        row = await self._run("result", mark.key)
        if row is not None and _bytes(row[0]) != mark.request.encode():
            raise self._mismatch(mark)
        return None if row is None else _bytes(row[1])

    def _mismatch(self, mark: Mark) -> Mismatch:
        return Mismatch(f"{mark.key!r} was done for another request; use a new name")

    async def _complete(self, job: Outcome, mark: Mark, brief: Deadline) -> None:
        """The row's time counts from its insertion, until "complete" restarts it."""
        if job.done:
            self._database.note_objects()
            raise _Discard
        if (stored := job._seal()) or not brief.left_ms():
            await self._run("complete", mark.key, stored.hex() if self._database.dialect == "mysql" else stored)
        else:
            await self._confirm()
        await self._database.commit_last(job.name)
