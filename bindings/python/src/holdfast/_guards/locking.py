# SPDX-License-Identifier: MIT
"""The steps of a transaction lock. Blocking and async callers run these same coroutines."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext, suppress
from functools import partial
from typing import Any, NoReturn

from .._errors import Busy, Error, SerializationFailure, TransactionError
from .._options import decode_name
from . import lookout, second, take_over
from .deadlocks import DeadlockWatch
from .drivers import DriverState, MySQLState
from .flow import Flow
from .ledger import Ledger, restoring
from .outcomes import count_refusal
from .refusals import (
    ends_mysql_transaction,
    is_conflict,
    is_outdated,
    is_timeout,
    lacks_lock,
    raise_if_refusal,
    refuse_autocommit,
    text_of,
)
from .statements import statement, to_bytes

_NAMES_SHOWN = 5
_DIGEST_IN_STAMP = slice(4, 36)
_BLOCKS = "_holdfast_blocks"
_NEEDS_CONNECT = "take-over is on, but needs a second connection: pass connect=, a function that opens one"


class Locking:
    """One call of lock_in()."""

    _has_begun = False  # whether this call has begun the transaction
    _is_counted = False  # the with statement sends the lock again, which is no further wait
    _restore: str | None = None  # on MySQL: takes this call's permission back
    _wait: lookout.Wait | None = None  # on MySQL
    _watch: DeadlockWatch | None = None  # on MySQL, for the block of a bare driver
    is_in_block = False  # whether leave() has a permission to end

    def __init__(self, flow: Flow, names: Sequence[bytes], connect: Callable[[], Any] | None) -> None:
        from hashlib import sha256

        self._flow, self._database, self._names, self._connect = flow, flow.database, names, connect
        self._is_bare = isinstance(flow.database, DriverState)
        self._digests = sorted({sha256(name).hexdigest()[:32] for name in names})
        self._argument = "#holdfast-digests:" + ",".join(self._digests)

    @property
    def name(self) -> str:
        more = len(self._names) - _NAMES_SHOWN
        return ", ".join(map(decode_name, self._names[:_NAMES_SHOWN])) + (f" and {more} more" if more > 0 else "")

    async def take(self, for_block: bool) -> None:
        """The caller must call leave() after an exception, and after the block if `for_block`."""
        flow = self._flow
        flow.start(self)
        try:
            while not await self._try():
                pass
        except Error as error:
            flow.meter.end_wait(self, was_contest=isinstance(error, Busy))
            count_refusal(flow.meter, error)
            raise
        finally:
            flow.meter.end_wait(self)
        if not for_block:
            await self.leave()
        elif self.is_in_block and isinstance(self._database, MySQLState):
            self._watch = DeadlockWatch(self._database, flow.awaited)
            self._watch.start()
        await flow.call(self._database.load_under_lock, flow.objects, self._digests)

    async def leave(self) -> None:
        """End the permission of a block. If blocks overlap, the later one ends that of both."""
        self.is_in_block = False
        if self._watch:
            self._watch.stop()
        if not isinstance(driver := self._database, MySQLState):
            return
        blocks = vars(driver.connection).get(_BLOCKS)
        while blocks and not blocks[-1].is_in_block:
            await self._flow.call(driver.restore_permission, blocks[-1]._restore)
            blocks.pop()  # only now, so that a second call finishes an interrupted one

    def raise_if_lost(self) -> None:
        """Call this after a block that has ended normally."""
        if self._watch:
            self._watch.raise_if_lost()

    async def _try(self) -> bool:
        """Return False if the call should start over."""
        flow = self._flow
        self._has_begun = await flow.call(self._database.begin_lock)
        stamps = await flow.call(flow.guarded_stamps)
        ledger = await flow.call(self._find_ledger)
        is_new = self._has_new_names(ledger, stamps)
        if is_new:
            await flow.call(self._database.check_before_lock, not await flow.call(flow.has_any_lock))
        if is_new and not self._is_counted:
            self._is_counted = True
            flow.meter.begin_wait(self, self._names)
        await self._announce(ledger)
        try:
            await self._send(stamps)
        except Exception as error:
            if await self._may_start_over(error):
                return False
            await flow.call(self._explain, error)
        flow.meter.end_wait(self, was_contest=True)
        await flow.call(self._database.check_after_lock)  # before the confirmation, so that a second call checks too
        if ledger:
            ledger.confirm(self._digests)
        if is_new and not self._is_bare:
            await flow.call(flow.watch_work)
        return True

    def _has_new_names(self, ledger: Ledger | None, stamps: Sequence[str]) -> bool:
        unguarded = set(self._digests).difference(stamp[_DIGEST_IN_STAMP] for stamp in stamps)
        return bool(unguarded - ledger.digests if ledger else unguarded)

    # The permission to write

    def _find_ledger(self) -> Ledger | None:
        """A bare driver has one only on MySQL, inside a block of Holdfast."""
        if not self._is_bare:
            return self._database.open_ledger(self._flow.awaited)
        driver = self._database
        if not isinstance(driver, MySQLState) or not (outermost := self._outermost_block()):
            return None
        watcher = outermost.database.block_driver
        if not watcher.ledger:
            watcher.ledger = Ledger()
            if not watcher.has_permission:  # or the block clears the variable anyway
                outermost.at_end.append(partial(self._revoke, driver, watcher.ledger))
        return watcher.ledger

    def _outermost_block(self) -> Flow | None:
        """A framework's block does not count, because its end may return the driver's connection to a pool."""
        return next((flow for flow in self._flow.enclosing() if isinstance(flow.database, DriverState)), None)

    async def _revoke(self, driver: MySQLState, ledger: Ledger) -> None:
        if ledger.restore:
            await self._flow.call(driver.restore_permission, ledger.restore)

    async def _announce(self, ledger: Ledger | None) -> None:
        driver = self._database
        if driver.dialect == "mysql":
            sql = statement("mysql", "passed", None) + ", HEX(DATABASE())"
            length, schema = await self._flow.call(driver.execute_quietly, sql)
            self._restore = restoring(length)
            self._wait = self._new_wait(bytes.fromhex(to_bytes(schema).decode()).decode())
        if ledger:
            ledger.announce(self._restore)
        elif isinstance(driver, MySQLState) and not self.is_in_block:
            vars(driver.connection).setdefault(_BLOCKS, []).append(self)
            self.is_in_block = True

    # The statement

    async def _send(self, stamps: Sequence[str]) -> None:
        flow, database = self._flow, self._database
        sql = statement(database.dialect, "lock", database.placeholder)
        if database.dialect == "sqlite":
            return await self._send_to_sqlite(sql, ",".join(stamps))
        with self._watching(), (await flow.call(database.driver)).hearing(flow.report_take_over):
            await flow.call(database.attempt, sql, (self._argument, flow.left_ms()))

    async def _send_to_sqlite(self, sql: str, stamps: str) -> None:
        flow, database = self._flow, self._database
        for digest in self._digests:
            await flow.call(database.send_within, flow.left_ms(), database.attempt, sql, (digest, stamps))
        if not (await flow.call(database.driver)).can_commit():
            refuse_autocommit()

    async def _may_start_over(self, error: Exception) -> bool:
        """A transaction that this call has begun has no work to lose."""
        flow = self._flow
        if self._wait and take_over.is_asked_for(error):
            return await self._take_over(self._wait)
        if self._has_begun and (is_conflict(error) or is_outdated(error)) and flow.left_ms():
            await flow.call(self._database.cancel_lock)
            flow.meter.count("transactions", "retried")
            return True
        return False

    def _explain(self, error: Exception) -> NoReturn:
        database, name = self._database, self.name
        if database.dialect == "mysql" and ends_mysql_transaction(error):
            database.note_rollback()
        if lacks_lock(error):
            raise TransactionError(
                f"cannot lock {name!r}: this database lacks holdfast_lock, or this account may not use it; install "
                "the schema again, with holdfast.install_guards(db) or by migrating the app holdfast.django, and "
                "grant its rights"
            ) from error
        raise_if_refusal(error, name, "lock")
        if is_conflict(error) or is_outdated(error):
            raise SerializationFailure(
                f"this transaction conflicts with another one over {name!r} ({text_of(error).splitlines()[0]}); roll "
                "back and retry it. To avoid that, lock all names in one call, before the first read or write"
            ) from error
        if is_timeout(error):
            one_of = "one of " if len(self._digests) > 1 else ""
            raise Busy(f"another transaction still holds {one_of}{name!r}; {self._advice(error)}") from error
        raise error

    def _advice(self, timeout: Exception) -> str:
        if self._database.dialect == "sqlite":
            return "any writer blocks SQLite's whole file, and a transaction that has already read cannot wait for it"
        if self._wait and take_over.is_asked_for(timeout):
            return self._wait.finding.obstacle or _NEEDS_CONNECT
        return take_over.advice(timeout, "try again later. If it is frozen, see docs/operation/take-over.md")

    # Take-over on MySQL

    def _new_wait(self, schema: str) -> lookout.Wait:
        flow, database = self._flow, self._database
        connect: lookout.Connect | None = None
        if self._connect:
            connect = partial(second.of_application, self._connect, flow.awaited)
        elif not self._is_bare:
            connect = partial(second.of_framework, database, flow.call)
        server = id(self._connect) if self._connect else database.server
        return lookout.Wait(server, connect, schema, self._argument, flow.report_take_over)

    def _watching(self) -> AbstractContextManager[None]:
        """Inside SQLAlchemy's run_sync(), a thread could not use the async driver."""
        wait, awaited = self._wait, self._flow.awaited
        if not wait or not wait.connect or (self._database.is_async and not awaited):
            return nullcontext()
        return lookout.watching_in_task(wait) if awaited else lookout.watching_in_thread(wait)

    async def _take_over(self, wait: lookout.Wait) -> bool:
        """Look once more at the end of the wait. Return whether that has ended a holder."""
        flow = self._flow
        if wait.connect:
            await lookout.look_from_outside([wait], is_last=True)
        elif self._has_begun:
            await flow.call(self._database.cancel_lock)
            await self._look_if_idle(wait)
        elif outermost := self._outermost_block():
            outermost.at_end.append(partial(self._look_if_idle, wait))
        if wait.finding.has_ended:
            flow.extend_wait(take_over.SHORTEST_SILENCE_MS)  # for the holder's rollback
        return wait.finding.has_ended

    async def _look_if_idle(self, wait: lookout.Wait) -> None:
        with suppress(Exception):  # the routine refuses inside a transaction
            wait.finding = await lookout.look(self._flow.execute, wait)
