# SPDX-License-Identifier: MIT
"""The transactions and statements of all forms. Blocking and async callers run these same coroutines."""

from collections.abc import Awaitable, Callable, Coroutine, Iterable, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any, NoReturn, Protocol
from weakref import WeakValueDictionary, ref

from ... import _plain
from ..._caller import Caller
from ..._claims import log
from ..._errors import Busy, BusyDeadlock, Error, InDoubt, SerializationFailure, TransactionError
from ..._grants import Grant
from ..._metrics.meter import Meter
from ..._options import FOREVER, Deadline, now_ms
from .. import take_over
from ..adapters import database_of, for_async_with
from ..drivers.database import Row
from ..drivers.driver_state import DriverState
from ..drivers.mysql_keep_alive import KeepAlive
from ..drivers.psycopg_pipelines import with_pipelines
from ..error_table import LOCK_FIRST
from ..refusals import (
    TIMEOUTS_ROLL_BACK,
    advice_on_snapshot,
    is_aborted,
    is_conflict,
    is_outdated,
    is_timeout,
    raise_if_early_commit,
    raise_if_refusal,
    raise_if_schema_error,
    refuse_early_end,
    wraps_conflict,
)
from ..sql.mysql_tags import begin_work, new_tag
from ..sql.statements import parameters_of, statement
from ..state.joins import Held, Joins
from ..state.permission import Entry, Line
from ..support.blocking import awaiting, complete
from . import ahead, sweep
from .waits import DEFAULT_WAIT_MS

_TRIES = 10
_WAIT_MAX_MS = 2**31 - 1
_ADVICE = (
    "What it has read may be out of date. Inside a transaction, use holdfast.lock_in(db, name) or lock.join(db); "
    "holdfast.once_in(db, key) works there too. Threads must not share a connection. "
    'In the outer transaction of a test, give the Session join_transaction_mode="create_savepoint"'
)
_QUERIES = ("mark", "open", "answer")  # the statements that answer
_CLOSINGS = ("complete", "close", "end")
# The statements that take a time limit, and its position.
_BOUNDED = {"join": 1, "try_once": 3, "open": 5, "begin": 5}
_NO_WAIT = Deadline(0)
LOOKS_LATER = "take-over is on, and looks for a silent holder once this transaction has ended, so try again"

Opening = Callable[..., Awaitable[object]]

_joined: WeakValueDictionary[object, Joins] = WeakValueDictionary()  # by stamp, pool and runner
_blocks: dict[int, list[ref[Flow]]] = {}  # by the id of the driver's connection, from the outermost


class Named(Protocol):
    @property
    def name(self) -> str: ...


class Discard(Exception):
    """Rolls a transaction back."""


def digest_in(stamp: str) -> str:
    return stamp[4:36]


def refuse_open(advice: str = _ADVICE) -> NoReturn:
    raise TransactionError(f"a transaction is already open; commit or roll it back first. {advice}")


class Flow:
    """One use of a database."""

    _subject: Named
    _manager: Any = None  # of the transaction or savepoint that has begun
    _deadline = _NO_WAIT
    _unused_ms: int | None = None  # what was left of the limit when the block began
    _waits_for_itself = False
    _looks_later = False  # whether a join on MySQL has asked for take-over
    snapshot: Any = None  # the values that the objects had before the call
    stamps: Sequence[str] = ()  # those that the block has guarded
    has_loaded = False  # whether the objects were reloaded ahead of the lock, and are still current
    advice_on_set_up = ""  # for the refusal of a transaction that end_reading() has left open
    has_begun_block = False
    is_nested = False  # whether the block is a savepoint in a transaction that was already open
    has_lost_lock = False  # at its rollback
    outcome: str | None = None  # "committed" or "repeated", for the metrics

    def __init__(
        self,
        caller: Caller,
        meter: Meter,
        db: Any,
        refresh: Iterable[object],
        limit_ms: int,
        awaited: bool,
        lock_only: bool,
        retrying: bool = False,
    ) -> None:
        if type(refresh) is not tuple and not isinstance(refresh, Iterable):
            raise TypeError(f"refresh= takes a list of objects, not {type(refresh).__name__}")
        self.caller, self.meter, self.awaited = caller, meter, awaited
        self.database, self.call = database_of(db, awaited)
        self.database.lock_only = lock_only
        self.objects = tuple(refresh)
        self.grants: list[Grant] = []  # of the call's locks
        self.holder: tuple[Any, Grant] | None = None  # the block's lock, and its grant
        self.before_close: list[Callable[[], Awaitable[None]]] = []  # these follow a block that has not raised
        self.at_end: list[Callable[[], Awaitable[None]]] = []  # these follow the block's commit or rollback
        self.owed_rows = 0  # on MySQL: the rows that the sweep after the block is for
        self.is_enclosed = self.database.is_enclosed()
        self.is_retrying = retrying  # whether `retries` is given, even as 0
        self._send = self.database.send
        self._total = None if limit_ms == FOREVER else Deadline(limit_ms)

    @property
    def _name(self) -> str:
        return self._subject.name

    def use_pipelines(self) -> None:
        """Call this before a transaction of Holdfast's own begins."""
        self.database = with_pipelines(self.database)
        self._send = self.database.send

    async def require_idle(self, may_ask: bool, advice: str = _ADVICE) -> None:
        if not await self.call(self.database.is_idle, may_ask):
            refuse_open(advice + self.advice_on_set_up)

    async def end_reading(self) -> None:
        """End a transaction that a read has begun, such as that of a login."""
        if not await self.call(self.database.end_reading):
            self.advice_on_set_up = await self.call(self.database.advice_on_set_up)

    def keeping_alive(self) -> KeepAlive:
        """Surround the wait for a store's lock with this."""
        return KeepAlive(self.database)

    def limit(self, wait_ms: int) -> int:
        """Shorten a wait to what is left of the call's limit."""
        return min(wait_ms, self._total.left_ms()) if self._total else wait_ms

    def limit_by(self, lock_wait_ms: int) -> int:
        """Like limit(), for a lock's own timeout. That becomes the limit of a call which has none."""
        if not self._total and lock_wait_ms != FOREVER:
            self._total = Deadline(lock_wait_ms)
        return self.limit(lock_wait_ms)

    def unused_ms(self) -> int:
        """Return the limit of the next try. The block's own time does not count."""
        return self.limit(FOREVER) if self._unused_ms is None else self._unused_ms

    def spend(self, pause_ms: int) -> float:
        """Take the pause before the next try off its limit. Return that pause in seconds."""
        unused_ms = self.unused_ms()
        self._unused_ms = unused_ms if unused_ms == FOREVER else max(unused_ms - pause_ms, 0)
        return min(pause_ms, unused_ms) / 1000

    def start(self, subject: Named) -> None:
        """Begin the wait for the database."""
        self._subject, self.started_ms = subject, now_ms()
        self._deadline = self._total or Deadline(DEFAULT_WAIT_MS)

    def left_ms(self) -> int:
        return min(self._deadline.left_ms(), _WAIT_MAX_MS)

    def extend_wait(self, wait_ms: int) -> None:
        self._deadline = Deadline(max(wait_ms, self.left_ms()))

    # Blocks

    def note_lock(self, lock: object, grant: Grant) -> None:
        self.grants.append(grant)
        self.holder = lock, grant

    def begin_block(self) -> None:
        self.has_begun_block, self._unused_ms = True, self.limit(FOREVER)
        _blocks.setdefault(self.database.block_driver.identity, []).append(ref(self))

    def _end_block(self) -> None:
        """This precedes the commit or rollback, after which a pool may lend the connection to other code."""
        key = self.database.block_driver.identity if self.has_begun_block else 0
        if ref(self) in (blocks := _blocks.get(key, [])):
            blocks.remove(ref(self))
            if not blocks:
                _blocks.pop(key, None)

    def enclosing(self) -> list[Flow]:
        """Return the flows whose blocks are open in this transaction, from the outermost."""
        flows = [block() for block in _blocks.get(self.database.driver().identity, ())]
        return [flow for flow in flows if flow and flow.database.is_block_open()]

    def guarded_stamps(self) -> list[str]:
        joins = self.database.joins()
        joined = [stamp for hold in joins.holds for stamp in hold.stamps.values()] if joins else []
        return joined + [stamp for flow in self.enclosing() for stamp in flow.stamps]

    # Joins

    def holds(self, keys: Iterable[object]) -> dict[object, Any]:
        """Return the hold of each of these keys that the transaction has joined."""
        joins = self.database.joins()
        return {key: hold for key in keys for hold in joins.holds if key in hold.stamps} if joins else {}

    async def cancel_join(self) -> None:
        with suppress(Exception):  # the connection may be broken
            await self.call(self.database.cancel_join)

    async def join(self, lock: Named, stamps: Sequence[str], new: Held | None) -> None:
        """The transaction's end releases `new`. If this raises, the caller must."""
        database = self.database
        self.start(lock)
        stamps = [*stamps, *new.stamps.values()] if new else stamps
        await self.call(database.renew_snapshot)
        await ahead.load_and_lock(self, list(map(digest_in, stamps)), partial(self._guard_inside, stamps))
        if database.dialect == "mysql":
            await self._permit(sorted(stamps))
        await self.call(database.load_under_join, self.objects, stamps, self.has_loaded)
        await self.sweep_later(len(stamps))
        joins = database.watch_end(self.awaited)
        if new:
            await self.call(self.watch_work)
            joins.holds.append(new)
            for stamp in new.stamps.values() if database.pool else ():
                _joined[self._place_of(stamp)] = joins

    def watch_work(self) -> None:
        """Check the saves and the writes to other databases, until the transaction ends."""
        joins = self.database.watch_end(self.awaited)
        if self.database.dialect == "postgresql" and not self._is_in_own_transaction():  # whose close is the proof
            joins.needs_proof = True
        joins.at_end += self.database.check_saves(), self.database.watch_escapes()
        _plain.note_lock(joins.connection())

    def _is_in_own_transaction(self) -> bool:
        return any(not (flow.is_nested or flow.is_enclosed) for flow in self.enclosing())

    async def line(self) -> Line:
        line: Line = await self.call(self.database.line)
        return line._replace(call=self.call)

    async def _permit(self, stamps: Sequence[str]) -> None:
        """Let a join write to MySQL's protected tables, and give it a proof. Its guards have locked the rows."""
        permission = await self.call(self.database.open_permission, self.awaited)
        if permission.permitted.issuperset(stamps):
            return
        permission.entries.append(entry := Entry(new_tag(), stamps))
        try:
            await self.execute_quietly(begin_work(entry.tag, sorted(map(digest_in, stamps)), stamps, 0))
        except Exception as error:
            await permission.abandon(await self.line(), [entry])
            if is_conflict(error):
                await self.call(self.database.note_rollback)
            self._raise_if_conflict(error)
            raise_if_schema_error(error)
            raise
        permission.confirm(entry, ())

    async def _guard_inside(self, stamps: Sequence[str]) -> None:
        """A framework's savepoint costs two round trips. It makes several guards one step, and sees a rollback."""
        if len(stamps) > 1 or self.database.has_changes():
            await self._enter(self.database.savepoint_without_flush, self._open_inside, (self._join_each, stamps))
            await self.end(None)
        else:
            self._send = self.database.attempt
            await self._open_inside(self._join_each, stamps)

    async def _join_each(self, stamps: Sequence[str]) -> None:
        database = self.database
        if database.dialect != "mysql":
            with (await self.call(database.driver)).hearing(self.report_take_over):
                return await self.guard(stamps)
        try:
            await self.guard(stamps)
        except Exception as error:
            if await self.asks_for_take_over(error):
                self._looks_later = await self.look_later(take_over.Look(",".join(stamps), self.count_take_over))
            raise

    # Take-over on MySQL

    async def asks_for_take_over(self, error: Exception) -> bool:
        """A server that rolls back after a timeout gives LK008, which does not say whether take-over is on."""
        if is_outdated(error):
            return not self.left_ms()
        return await take_over.is_asked_for(error, self.execute_quietly)

    async def look_later(self, look: take_over.Look) -> bool:
        return await self._after_transaction(partial(look.after_call, name=self._name))

    async def sweep_later(self, rows: int) -> None:
        database = self.database
        if database.dialect != "mysql" or not (owed := sweep.draw(rows)):
            return
        debtor = self._own_block() if isinstance(database, DriverState) else database.watch_end(self.awaited)
        if debtor and (debtor.owed_rows or await self._after_transaction(partial(sweep.pay, debtor))):
            debtor.owed_rows += owed

    def _own_block(self) -> Flow | None:
        """Return the flow that has begun this transaction, if there is one."""
        return next((block for block in self.enclosing()[:1] if not block.is_nested), None)

    async def _after_transaction(self, step: Callable[[take_over.Execute], Coroutine[Any, Any, None]]) -> bool:
        """Take a step on this connection once its transaction has ended. Return False if that end will go unseen."""
        database = self.database
        if isinstance(database, DriverState):
            if block := self._own_block():
                block.at_end.append(partial(step, self.execute))
            return block is not None
        execute = partial(awaiting, await self.call(database.driver_row))
        database.watch_end(self.awaited).looks.append(lambda: complete(step(execute)))
        return True

    # Transactions

    async def begin(self, opening: Opening, *arguments: object) -> None:
        """If the opening waits for another transaction, a high isolation level demands a new start."""
        for tries in count(1):
            try:
                return await self._enter(self.database.transaction, opening, arguments)
            except Exception as error:
                if not await self._may_start_over(error, tries):
                    raise
                if not is_timeout(error):
                    self.meter.count("transactions", "retried")

    async def begin_nested(self, opening: Opening, *arguments: object) -> None:
        """After Busy or a refusal, the outer transaction has lost nothing."""
        await self._enter(self.database.savepoint, self._open_inside, (opening, *arguments))

    async def begin_reading(self, subject: Named, reading: Opening) -> None:
        """Begin a transaction that waits for no other."""
        self._subject = subject
        await self._enter(self.database.transaction, reading, ())

    async def _enter(self, begin: Callable[[], Any], opening: Opening, arguments: Row) -> None:
        manager = begin()
        if self.awaited:
            manager = for_async_with(manager)
            await manager.__aenter__()
        else:
            manager.__enter__()
        self._manager = manager
        try:
            await opening(*arguments)
        except BaseException as error:
            await self.end(error)
            raise

    async def end(self, error: BaseException | None) -> None:
        """Commit what has begun, or with an error roll it back."""
        self._end_block()
        manager, self._manager = self._manager, None
        exception = (None, None, None) if error is None else (type(error), error, error.__traceback__)
        if manager and self.awaited:
            await manager.__aexit__(*exception)
        elif manager:
            manager.__exit__(*exception)

    def explain(self, error: BaseException) -> None:
        """Raise this package's exception for an error of the block or of its commit, if it has one."""
        if isinstance(error, Error):
            return
        raise_if_early_commit(error)
        if self.is_retrying and wraps_conflict(error):
            raise self._conflict() from error

    def report_take_over(self, text: str) -> None:
        """Count and log a take-over, if this message of the server tells of one."""
        if report := take_over.report_in(text):
            self.count_take_over(report)

    def count_take_over(self, report: str) -> None:
        self.meter.count("take_overs")
        name = self.holder[0].name if self.holder else self._name
        log.warning("%s, in the wait for %r", report, name)
        self.extend_wait(take_over.SHORTEST_SILENCE_MS)  # for the holder's rollback

    def note_take_over(self, error: BaseException) -> None:
        """Let an error of the block or of its commit say if take-over can be its cause."""
        can_be_ended = self.database.dialect == "postgresql" or (self.database.dialect == "mysql" and self.stamps)
        if can_be_ended and self.has_begun_block and now_ms() - self.started_ms >= take_over.SHORTEST_SILENCE_MS:
            take_over.note_ended(error)

    async def _may_start_over(self, error: Exception, tries: int) -> bool:
        if self.is_enclosed or self.database.has_adopted:  # a new start would not be the same transaction
            await self._raise_if_survived(error)
            return False
        has_time = self._deadline.left_ms() > 0
        if is_timeout(error):
            if not has_time or tries >= _TRIES:  # SQLite's BEGIN IMMEDIATE has the connection's own timeout
                raise self._busy(error) from error
        elif not (is_conflict(error) or isinstance(error, SerializationFailure)) or (tries >= _TRIES and not has_time):
            self._raise_if_conflict(error)
            return False
        return True

    async def _open_inside(self, opening: Opening, *arguments: object) -> None:
        try:
            await opening(*arguments)
        except Exception as error:
            await self._raise_if_survived(error)
            raise

    async def _raise_if_survived(self, error: Exception) -> None:
        if is_outdated(error):
            raise SerializationFailure(
                f"another transaction has used {self._name!r} since this one took its snapshot; retry the whole "
                f"transaction, and make this call before its first read or write. To avoid this, {LOCK_FIRST}"
            ) from error
        self._raise_if_conflict(error)
        if is_timeout(error):
            if not (self.database.dialect == "mysql" and await self._timeouts_roll_back()):
                raise self._busy(error) from error
            await self.call(self.database.note_rollback)

    def _raise_if_conflict(self, error: BaseException) -> None:
        if is_conflict(error):
            raise self._conflict(advice_on_snapshot(error)) from error

    def _conflict(self, advice: str = "") -> SerializationFailure:
        return SerializationFailure(
            f"the server has aborted this transaction in a conflict over {self._name!r}; roll back and retry it{advice}"
        )

    async def _timeouts_roll_back(self) -> bool:
        row = await self.execute(TIMEOUTS_ROLL_BACK)
        return bool(row and row[0])

    def _busy(self, timeout: Exception) -> Busy:
        if self._waits_for_itself:
            return BusyDeadlock(f"the caller has joined {self._name!r} on another connection; commit there first")
        advice = f"; {LOOKS_LATER if self._looks_later else take_over.advice(timeout)}"
        return Busy(
            f"another transaction still uses {self._name!r} in the database; it may be slow or frozen, or be waiting "
            f"for a row that this one has{'' if self.database.dialect == 'sqlite' else advice}"
        )

    async def load(self, is_replay: bool = False) -> None:
        """An object that was loaded before the guard has old values."""
        if self.has_loaded and not is_replay:
            return
        if not self.is_nested:
            self.restore_snapshot(for_work=True)
        await self.call(self.database.refresh, self.objects, is_replay)
        if is_replay:
            self.snapshot = self.database.take_snapshot(())

    def restore_snapshot(self, for_work: bool) -> None:
        """The program has not asked for the rollback of an opening, of a failed try or of a repeated job."""
        if self.snapshot:
            self.database.restore_snapshot(self.snapshot, for_work)

    # Statements

    def execute(self, sql: str, *parameters: object) -> Awaitable[Row | None]:
        return self.call(self.database.execute, sql, parameters)

    def execute_quietly(self, sql: str) -> Awaitable[Row | None]:
        return self.call(self.database.execute_quietly, sql)

    async def run(self, name: str, *values: object, is_last: bool = False) -> Any:
        """Run one of the library's statements, with its time limit. If it `is_last`, only the commit follows."""
        try:
            return await self._run(name, values, is_last)
        except InDoubt:
            raise
        except Exception as error:
            raise_if_refusal(error, self._name)
            if name in _CLOSINGS and is_aborted(error):
                refuse_early_end()
            raise

    def _run(self, name: str, values: Row, is_last: bool) -> Awaitable[Any]:
        database, dialect = self.database, self.database.dialect
        sql = statement(dialect, name, database.placeholder)
        if name in _BOUNDED:
            left_ms = self.left_ms()
            if dialect == "sqlite":
                return self.call(database.send_within, left_ms, self._send, sql, values)
            position = _BOUNDED[name]
            values = (*values[:position], left_ms, *values[position:])
        send = database.execute_last if is_last else database.execute if name in _QUERIES + _CLOSINGS else self._send
        return self.call(send, sql, parameters_of(dialect, name, values))

    def _place_of(self, stamp: str) -> object:
        return stamp, id(self.database.pool), id(self.caller.runner)

    def _is_joined_elsewhere(self, stamp: str) -> bool:
        joins = _joined.get(self._place_of(stamp))
        return bool(joins and joins.holds and joins is not self.database.joins())

    def note_own_joins(self, stamps: Sequence[str]) -> None:
        """A wait for the caller's own join on another connection could only end in Busy."""
        if self.database.pool and _joined and any(map(self._is_joined_elsewhere, stamps)):
            self._waits_for_itself, self._deadline = True, _NO_WAIT

    async def guard(self, stamps: Sequence[str]) -> None:
        """All holders lock the rows in the same order. On MySQL, a second call would open the snapshot."""
        self.note_own_joins(stamps)
        calls = sorted(stamps)
        if calls and self.database.dialect == "mysql":
            calls = [",".join(calls)]
        for each in calls:
            await self.run("join", each)
