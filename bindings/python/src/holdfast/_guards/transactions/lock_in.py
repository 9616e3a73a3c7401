# SPDX-License-Identifier: MIT
"""The steps of a transaction lock. Blocking and async callers run these same coroutines."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from functools import partial
from typing import Any, NoReturn
lazy from hashlib import sha256

from ..._errors import Busy, Error, SerializationFailure
from ..._options import decode_name
from .. import take_over
from ..drivers.driver_state import DriverState
from ..drivers.mysql import MySQLState
from ..drivers.sqlite import lock_observers
from ..drivers.watches import CommitWatch, Watch
from ..frameworks.lock_blocks import LockBlock
from ..refusals import (
    advice_on_snapshot,
    is_aborted,
    is_conflict,
    is_failed_proof,
    is_missing_savepoint,
    is_outdated,
    is_timeout,
    raise_if_refusal,
    raise_if_schema_error,
    refuse_autocommit,
    refuse_cut,
    refuse_failed,
    refuse_unproved,
    schema_error,
    text_of,
)
from ..sql.mysql_tags import AFTER_WORK, BEFORE_COMMIT, NO_PROOF, begin_work, new_tag
from ..sql.statements import statement
from ..state.permission import Entry, Line, Permission
from . import ahead, holders
from .outcomes import count_refusal
from .steps import LOOKS_LATER, Flow, digest_in

_NAMES_SHOWN = 5
_NEEDS_CONNECT = "take-over is on, but needs a second connection: pass connect=, a function that opens one"
_SLOW_CONNECT = "take-over is on, and looks for a silent holder once connect= gives its connection, so try again"
_SQLITE_SAVEPOINT = "SAVEPOINT holdfast_lock"  # it ends with the transaction. Any block may release that of another


class Locking:
    """One call of lock_in()."""

    _has_begun = False  # whether this call has begun the transaction
    _is_cancelled = False  # whether it has rolled that transaction back
    _is_counted = False  # a late with statement sends the lock again, which is no further wait
    _obstacle: str | None = None  # why take-over on MySQL has ended no holder
    _watch: Watch | None = None  # for the block of a bare driver on MySQL
    _commit_watch: CommitWatch | None = None  # for that block elsewhere
    _block: LockBlock | None = None  # for the block of a framework
    _tag: str | None = None  # of that block on PostgreSQL
    _permission: Permission | None = None
    _entry: Entry | None = None  # in that permission
    _line: Line

    def __init__(
        self, flow: Flow, names: Sequence[bytes], shared: Sequence[bytes], connect: Callable[[], Any] | None
    ) -> None:
        self._flow, self._database, self._names, self._connect = flow, flow.database, [*names, *shared], connect
        self._is_bare = isinstance(flow.database, DriverState)
        self._digests = sorted(_digests_of(names))
        self._shared = sorted(_digests_of(shared).difference(self._digests))
        self._held = [*self._digests, *(f"{digest}:shared" for digest in self._shared)]  # as a Permission notes them

    @property
    def name(self) -> str:
        more = len(self._names) - _NAMES_SHOWN
        return ", ".join(map(decode_name, self._names[:_NAMES_SHOWN])) + (f" and {more} more" if more > 0 else "")

    async def take(self, for_block: bool) -> None:
        """The caller must call leave() after an exception, and after the block if `for_block`."""
        flow, database = self._flow, self._database
        needs_proof = for_block and self._is_bare and not await flow.call(self._outermost_block)
        self._tag = new_tag() if needs_proof else None
        await self._lock(for_block)
        await flow.call(database.load_under_lock, flow.objects, self._held, flow.has_loaded)
        if for_block and self._watch:
            self._watch.open_block(self)
        elif needs_proof:
            if database.dialect == "sqlite":
                await flow.execute(_SQLITE_SAVEPOINT)
            self._commit_watch = CommitWatch(database.driver().connection)
            self._commit_watch.open_block()
        elif for_block and self._entry and not self._is_bare and (joins := database.joins()):
            self._block = LockBlock(joins, self._entry, database)

    @property
    def may_send_at_end(self) -> bool:
        return bool(self._watch or self._commit_watch or self._pending())

    async def leave(self, has_succeeded: bool = False) -> None:
        """A framework or an enclosing block of Holdfast proves the lock at its own end."""
        if block := self._block:
            self._block = None
            return block.close(has_succeeded)
        if self._commit_watch:
            self._commit_watch.close_block()
            self._commit_watch = None
            return await (self._prove() if has_succeeded else self._drop_proof())
        permission, watch = self._permission, self._watch
        entries = watch.close_block(self, self._entry) if watch else self._pending()
        if permission and watch and has_succeeded:
            try:
                watch.refuse_if_lost(self._entry)
            except Error:
                await permission.abandon(self._line, entries)
                raise
            await permission.leave(self._line, entries, AFTER_WORK if len(entries) == 1 else BEFORE_COMMIT)
        elif permission:
            await permission.abandon(self._line, entries)

    async def _prove(self) -> None:
        """For a bare driver on PostgreSQL or SQLite."""
        database, driver = self._database, self._database.driver()
        if driver.is_cut():
            refuse_cut()
        driver.refuse_if_failed()
        if not driver.can_commit():  # a statement would begin the next transaction
            refuse_unproved()
        try:
            if database.dialect == "sqlite":
                await self._flow.execute(f"RELEASE {_SQLITE_SAVEPOINT}")
            else:
                await self._flow.execute(statement(database.dialect, "end_work", database.placeholder), self._tag)
        except Exception as error:
            if is_aborted(error):
                refuse_failed(error)
            if is_failed_proof(error) or is_missing_savepoint(error):
                refuse_unproved(error)
            raise_if_schema_error(error)
            raise

    async def _drop_proof(self) -> None:
        if self._database.dialect == "sqlite":
            with suppress(Exception):  # the transaction may have ended
                await self._flow.execute(f"RELEASE {_SQLITE_SAVEPOINT}")

    def _pending(self) -> list[Entry]:
        """Return the entry of a lock that has failed."""
        entry = self._entry
        return (
            [entry]
            if entry and not entry.is_confirmed and self._permission and entry in self._permission.entries
            else []
        )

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
        self._has_begun = await flow.call(self._database.begin_lock)
        self._is_cancelled, self._obstacle = False, None
        if not self._has_begun and not self._is_bare:
            await flow.call(self._database.renew_snapshot)
        stamps = await flow.call(flow.guarded_stamps)
        permission = await flow.call(self._find_permission, for_block)
        locked = permission.digests if permission else set()
        is_new = bool(set(self._held).difference(map(digest_in, stamps)) - locked)
        if is_new and not self._is_counted:
            self._is_counted = True
            flow.meter.begin_wait(self, self._names)
        send = partial(self._send, permission, stamps, for_block)
        try:
            if self._database.dialect == "postgresql":
                await holders.lock_and_ask(flow, self._digests, send, bool(self._shared))
            else:
                await ahead.load_and_lock(flow, self._digests, send, self.leave, self._shared)
        except Exception as error:
            if await self._may_start_over(error):
                return False
            await self._raise_if_schema_error(error)
            await flow.call(self._explain, error)
        flow.meter.end_wait(self, was_contest=True)
        if permission and self._entry:
            permission.confirm(self._entry, self._held)
        if is_new and not self._is_bare:
            await flow.call(flow.watch_work)
        await flow.sweep_later(len(self._held))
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

    async def _announce(self, permission: Permission, tag: str | None) -> None:
        self._line = await self._flow.line()
        self._permission, self._entry = permission, Entry(tag, self._held)
        permission.entries.append(self._entry)

    # The statement

    async def _send(self, permission: Permission | None, stamps: Sequence[str], for_block: bool) -> None:
        flow, database = self._flow, self._database
        if database.dialect == "mysql":
            return await self._send_to_mysql(permission, stamps, for_block)
        if permission:
            await self._announce(permission, None)
        if database.dialect == "sqlite":
            return await self._send_to_sqlite(statement("sqlite", "lock", database.placeholder), ",".join(stamps))
        name, *values = self._call_on_postgresql()
        sql = statement(database.dialect, name, database.placeholder)
        with (await flow.call(database.driver)).hearing(flow.report_take_over):
            await flow.call(database.attempt, sql, (*values, flow.left_ms()))

    def _call_on_postgresql(self) -> tuple[str, ...]:
        """Return the name of the statement, and its values before the wait."""
        digests = ",".join(self._digests)
        if self._shared:
            return "begin_shared", self._tag or "-", digests or "-", ",".join(self._shared)
        return ("begin_work", self._tag, digests) if self._tag else ("lock", f"#holdfast-digests:{digests}")

    async def _send_to_mysql(self, permission: Permission | None, stamps: Sequence[str], for_block: bool) -> None:
        """Blocks may end in any order, so each block of a driver has its own permission."""
        flow, own = self._flow, set(self._held)
        permits = permission and ((for_block and self._watch) or not own <= permission.permitted)
        tag = new_tag() if permits else None
        if permission:
            await self._announce(permission, tag)
        own_stamps = [stamp for stamp in stamps if digest_in(stamp) in own]
        sql = begin_work(tag, self._digests, own_stamps, flow.left_ms(), self._shared)
        await flow.call(self._database.attempt, sql, ())

    async def _send_to_sqlite(self, sql: str, stamps: str) -> None:
        flow, database = self._flow, self._database
        for digest in self._digests + self._shared:
            await flow.call(database.send_within, flow.left_ms(), database.attempt, sql, (digest, stamps))
        driver = await flow.call(database.driver)
        if not driver.can_commit():
            refuse_autocommit()
        for observe in lock_observers:
            observe(driver.connection)

    async def _may_start_over(self, error: Exception) -> bool:
        """A transaction that this call has begun has no work to lose."""
        flow = self._flow
        if self._database.dialect == "mysql" and await flow.asks_for_take_over(error):
            return await self._take_over(error)
        if self._has_begun and (is_conflict(error) or is_outdated(error)) and flow.left_ms():
            await self._cancel()
            flow.meter.count("transactions", "retried")
            return True
        return False

    async def _cancel(self) -> None:
        await self.leave()
        await self._flow.call(self._database.cancel_lock)
        self._has_begun, self._is_cancelled = False, True

    async def _raise_if_schema_error(self, error: Exception) -> None:
        if refusal := schema_error(error):
            if self._has_begun:
                await self._cancel()
            raise refusal from error

    def _explain(self, error: Exception) -> NoReturn:
        database, name = self._database, self.name
        if database.dialect == "mysql" and not self._is_cancelled and (is_conflict(error) or is_outdated(error)):
            database.note_rollback()
        raise_if_refusal(error, name, "lock")
        if is_conflict(error) or is_outdated(error):
            raise SerializationFailure(
                f"this transaction conflicts with another one over {name!r} ({text_of(error).splitlines()[0]}); roll "
                "back and retry it. To avoid that, commit after a login's queries, and then lock all names in one call"
                + advice_on_snapshot(error)
            ) from error
        if is_timeout(error):
            one_of = "one of " if len(self._held) > 1 else ""
            raise Busy(f"another transaction still holds {one_of}{name!r}; {self._advice(error)}") from error
        raise error

    def _advice(self, timeout: Exception) -> str:
        if self._database.dialect == "sqlite":
            return "any writer blocks SQLite's whole file, and a transaction that has already read cannot wait for it"
        otherwise = "try again later. If it is frozen, see docs/operation/take-over.md"
        return self._obstacle or take_over.advice(timeout, otherwise)

    # Take-over on MySQL

    async def _take_over(self, error: Exception) -> bool:
        """Look for a silent holder, now or after the transaction. Return whether the call should wait once more."""
        flow = self._flow
        look = None
        if self._has_begun:
            look = await self._cancel_and_look()
        elif self._connect:
            look = await take_over.look_beside(self._new_look(), flow.execute_quietly, self._connect, flow.awaited)
        if not look:
            looks_later = await flow.look_later(self._new_look())
            self._obstacle = LOOKS_LATER if looks_later else _SLOW_CONNECT if self._connect else _NEEDS_CONNECT
            return False
        if look.failure:
            await self._raise_if_schema_error(look.failure)
        self._obstacle = look.obstacle
        if not look.has_ended or not (self._is_cancelled or is_timeout(error)):  # LK008 has lost the earlier work
            return False
        flow.extend_wait(take_over.SHORTEST_SILENCE_MS)  # the look may have been another call's
        return True

    def _new_look(self) -> take_over.Look:
        return take_over.Look(",".join(self._digests + self._shared), self._flow.count_take_over)

    async def _cancel_and_look(self) -> take_over.Look:
        """A session returns its connection to the pool at the end of its transaction."""
        look, flow = self._new_look(), self._flow
        if not self._is_bare:
            await flow.look_later(look)
        await self._cancel()
        if self._is_bare:
            await look.through(flow.execute)
        return look


def _digests_of(names: Sequence[bytes]) -> set[str]:
    return {sha256(name).hexdigest()[:32] for name in names}


def _permission_of_block(block: Flow, line: Line) -> Permission:
    """The block's close proves its locks. That of holdfast_begin also takes their permissions back."""
    driver = block.database.block_driver
    if not driver.permission:
        permission = driver.permission = Permission("mysql")
        if not driver.has_permission:
            block.before_close.append(lambda: permission.leave(line, permission.entries, NO_PROOF))
            block.at_end.append(lambda: permission.end(line, commits=False))
    return driver.permission
