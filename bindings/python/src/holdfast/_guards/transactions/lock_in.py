# SPDX-License-Identifier: MIT
"""The steps of a transaction lock. Blocking and async callers run these same coroutines."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from contextlib import AbstractContextManager, nullcontext
from functools import partial
from typing import Any, NoReturn

from ..._claims import log
from ..._errors import Busy, Error, SerializationFailure
from ..._options import decode_name
from .. import take_over
from ..drivers.driver_state import DriverState
from ..drivers.mysql import MySQLState
from ..drivers.mysql_watch import Watch
from ..refusals import is_conflict, is_outdated, is_timeout, raise_if_refusal, refuse_autocommit, schema_error, text_of
from ..sql.mysql_tags import Tag
from ..sql.statements import statement
from ..state.ended_early import refuse_lost
from ..state.permission import Entry, Line, Permission
from ..take_over import second_connection, watcher
from .outcomes import count_refusal
from .steps import Flow, digest_in

_NAMES_SHOWN = 5
_NEEDS_CONNECT = "take-over is on, but needs a second connection: pass connect=, a function that opens one"


class Locking:
    """One call of lock_in()."""

    _has_begun = False  # whether this call has begun the transaction
    _has_locked = False  # at the call, before its with statement
    _is_counted = False  # the with statement sends the lock again, which is no further wait
    _is_asked_for = False  # whether the wait has ended while take-over is on
    _wait: watcher.Wait | None = None  # on MySQL
    _watch: Watch | None = None  # on MySQL, for the block of a bare driver
    _permission: Permission | None = None
    _entry: Entry | None = None  # in that permission
    _line: Line
    _removals = -1  # the permission's count when this call got its lock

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
        if not await self._still_has_lock():
            await self._lock(for_block)
            self._has_locked, self._has_begun = True, False
            await flow.call(self._database.load_under_lock, flow.objects, self._digests)
        if for_block and self._watch:
            self._watch.open_block(self)

    @property
    def may_send_at_end(self) -> bool:
        return bool(self._watch or self._pending() or (self._is_bare and self._database.hides_failure))

    async def leave(self, has_succeeded: bool = False) -> None:
        """A framework or an enclosing block of Holdfast proves the lock at its own end."""
        permission, watch = self._permission, self._watch
        entries = watch.close_block(self, self._entry) if watch else self._pending()
        if permission and not has_succeeded:
            await permission.abandon(self._line, entries)
        elif permission and watch:
            await permission.leave(self._line, entries, proves=not permission.is_lost)
            if permission.is_lost:
                refuse_lost()
        elif has_succeeded and isinstance(self._database, DriverState):
            await self._flow.call(self._database.refuse_if_failed)

    def _pending(self) -> list[Entry]:
        """Return the entry of a lock that has failed."""
        entry = self._entry
        return (
            [entry]
            if entry and not entry.is_confirmed and self._permission and entry in self._permission.entries
            else []
        )

    async def _still_has_lock(self) -> bool:
        """The call comes before its with statement, and its transaction may have ended since."""
        permission, entry = self._permission, self._entry
        if not (
            permission
            and entry
            and permission.removals == self._removals
            and permission.permitted.issuperset(self._digests)
        ):
            return False
        if self._watch and not entry.tag:  # the block that covers it may end first
            return False
        return await self._flow.call(self._find_permission, False) is permission

    async def _lock(self, for_block: bool) -> None:
        flow = self._flow
        flow.start(self)
        try:
            while not await self._try(for_block):
                await self.leave()  # the failed try
        except Error as error:
            flow.meter.end_wait(self, was_contest=isinstance(error, Busy))
            count_refusal(flow.meter, error)
            raise
        finally:
            flow.meter.end_wait(self)

    async def _try(self, for_block: bool) -> bool:
        """Return False if the call should start over."""
        flow = self._flow
        if not (self._is_bare and self._has_locked and self._wait):  # mysqlclient would ask the server once more
            self._has_begun = await flow.call(self._database.begin_lock)
        stamps = await flow.call(flow.guarded_stamps)
        permission = await flow.call(self._find_permission, for_block)
        locked = permission.digests if permission else set()
        is_new = bool(set(self._digests).difference(map(digest_in, stamps)) - locked)
        if is_new:
            await flow.call(self._database.check_before_lock, not (stamps or locked))
        if is_new and not self._is_counted:
            self._is_counted = True
            flow.meter.begin_wait(self, self._names)
        try:
            await self._send(permission, stamps, for_block)
        except Exception as error:
            if await self._may_start_over(error):
                return False
            await self._raise_if_schema_error(error)
            await flow.call(self._explain, error)
        flow.meter.end_wait(self, was_contest=True)
        await flow.call(self._database.check_after_lock)  # before the confirmation, so that a second call checks too
        if permission and self._entry:
            permission.confirm(self._entry, self._digests)
            self._removals = permission.removals
        if is_new and not self._is_bare:
            await flow.call(flow.watch_work)
        return True

    # The permission

    def _find_permission(self, for_block: bool) -> Permission | None:
        """A bare driver has one only on MySQL, inside a with block."""
        if not self._is_bare:
            return self._database.open_permission(self._flow.awaited)
        driver, self._watch = self._database, None
        if not isinstance(driver, MySQLState):
            return None
        if outermost := self._outermost_block():
            return _permission_of_block(outermost, driver.line())
        self._watch = Watch.of(driver) or (Watch(driver, self._flow.awaited) if for_block else None)
        return self._watch.permission if self._watch else None

    def _outermost_block(self) -> Flow | None:
        """A framework's block does not count, because its end may return the driver's connection to a pool."""
        return next((flow for flow in self._flow.enclosing() if isinstance(flow.database, DriverState)), None)

    async def _announce(self, permission: Permission, tag: Tag | None) -> None:
        self._line = await self._flow.line()
        self._permission, self._entry = permission, Entry(tag, self._digests)
        permission.entries.append(self._entry)

    # The statement

    async def _send(self, permission: Permission | None, stamps: Sequence[str], for_block: bool) -> None:
        flow, database = self._flow, self._database
        if database.dialect == "mysql":
            return await self._send_to_mysql(permission, stamps, for_block)
        if permission:
            await self._announce(permission, None)
        sql = statement(database.dialect, "lock", database.placeholder)
        if database.dialect == "sqlite":
            return await self._send_to_sqlite(sql, ",".join(stamps))
        with (await flow.call(database.driver)).hearing(flow.report_take_over):
            await flow.call(database.attempt, sql, (self._argument, flow.left_ms()))

    async def _send_to_mysql(self, permission: Permission | None, stamps: Sequence[str], for_block: bool) -> None:
        """Blocks may end in any order, so each block of a driver has its own permission."""
        flow, own = self._flow, set(self._digests)
        permits = bool(permission and ((for_block and self._watch) or not own <= permission.permitted))
        tag = Tag(self._digests, [stamp for stamp in stamps if digest_in(stamp) in own])
        if permission:
            await self._announce(permission, tag if permits else None)
        sql = statement("mysql", "enter", self._database.placeholder)
        self._wait = await flow.call(self._new_wait)
        with self._watching():
            parameters = tag.text if permits else "-", tag.digests, tag.stamps, flow.left_ms()
            await flow.call(self._database.attempt, sql, parameters)

    async def _send_to_sqlite(self, sql: str, stamps: str) -> None:
        flow, database = self._flow, self._database
        for digest in self._digests:
            await flow.call(database.send_within, flow.left_ms(), database.attempt, sql, (digest, stamps))
        if not (await flow.call(database.driver)).can_commit():
            refuse_autocommit()

    async def _may_start_over(self, error: Exception) -> bool:
        """A transaction that this call has begun has no work to lose."""
        flow = self._flow
        self._is_asked_for = bool(self._wait) and await take_over.is_asked_for(error, flow.execute_quietly)
        if self._wait and self._is_asked_for:
            return await self._take_over(self._wait)
        if self._has_begun and (is_conflict(error) or is_outdated(error)) and flow.left_ms():
            await self._cancel()
            flow.meter.count("transactions", "retried")
            return True
        return False

    async def _cancel(self) -> None:
        await self.leave()
        await self._flow.call(self._database.cancel_lock)
        self._has_begun = False

    async def _raise_if_schema_error(self, error: Exception) -> None:
        """After a timeout, it is take-over that may have missed a routine."""
        cause = self._wait.finding.failure if self._wait and self._is_asked_for else error
        if cause and (refusal := schema_error(cause)):
            if self._has_begun:
                await self._cancel()
            raise refusal from cause

    def _explain(self, error: Exception) -> NoReturn:
        database, name = self._database, self.name
        if database.dialect == "mysql" and (is_conflict(error) or is_outdated(error)):
            database.note_rollback()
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
        if self._wait and self._is_asked_for:
            return self._wait.finding.obstacle or _NEEDS_CONNECT
        return take_over.advice(timeout, "try again later. If it is frozen, see docs/operation/take-over.md")

    # Take-over on MySQL

    def _new_wait(self) -> watcher.Wait:
        flow, database = self._flow, self._database
        connect: watcher.Connect | None = None
        if self._connect:
            connect = partial(second_connection.of_application, self._connect, flow.awaited)
        elif not self._is_bare:
            connect = partial(second_connection.of_framework, database, flow.call)
        server = id(self._connect) if self._connect else database.server
        session = int(database.driver().connection.thread_id())
        return watcher.Wait(server, connect, session, self._argument, flow.count_take_over)

    def _watching(self) -> AbstractContextManager[None]:
        """Inside SQLAlchemy's run_sync(), a thread could not use the async driver."""
        wait, awaited = self._wait, self._flow.awaited
        if not wait or not wait.connect or (self._database.is_async and not awaited):
            return nullcontext()
        return watcher.watching_in_task(wait) if awaited else watcher.watching_in_thread(wait)

    async def _take_over(self, wait: watcher.Wait) -> bool:
        """Look once more at the end of the wait. Return whether that has ended a holder."""
        flow = self._flow
        if wait.connect:
            wait.schema = await watcher.schema_of(flow.execute_quietly)
            await watcher.look_from_outside([wait], is_last=True)
        elif self._has_begun:
            await self._cancel()
            await self._look_if_idle(wait)
        elif outermost := self._outermost_block():
            outermost.at_end.append(partial(self._look_after_block, wait))
        if wait.finding.has_ended:
            flow.extend_wait(take_over.SHORTEST_SILENCE_MS)  # for the holder's rollback
        return wait.finding.has_ended

    async def _look_if_idle(self, wait: watcher.Wait) -> None:
        try:
            wait.finding = await watcher.look(self._flow.execute, wait)
        except Exception as error:  # the routine also refuses inside a transaction
            wait.finding = wait.finding._replace(failure=error)

    async def _look_after_block(self, wait: watcher.Wait) -> None:
        """The block may have committed, so this must not raise."""
        await self._look_if_idle(wait)
        if wait.finding.failure and (refusal := schema_error(wait.finding.failure)):
            log.warning("take-over has failed in the wait for %r: %s", self.name, refusal)


def _permission_of_block(block: Flow, line: Line) -> Permission:
    """The block's close proves its locks. That of holdfast_begin also takes their permissions back."""
    driver = block.database.block_driver
    if not driver.permission:
        permission = driver.permission = Permission("mysql")
        if not driver.has_permission:
            block.before_close.append(lambda: permission.leave(line, permission.entries, proves=False))
            block.at_end.append(lambda: permission.end(line, commits=False))
    return driver.permission
