# SPDX-License-Identifier: MIT
"""The locks of an open transaction, and the savepoints between them.

On MySQL, a lock comes with the permission to write to protected tables. No commit or rollback ends that permission, so
each lock must leave before its end.
"""

import re
from collections.abc import Awaitable, Callable, Collection, Coroutine, Sequence
from contextlib import suppress
from functools import partial
from itertools import count
from typing import Any, NamedTuple

from ..._errors import TransactionError
from ..._native import steady_ns
from ..refusals import ends_mysql_transaction, is_failed_proof, raise_if_lock_lost
from ..sql.mysql_tags import BEFORE_COMMIT, CLEAR, NO_PROOF, end_work
from ..sql.statements import BLANKS, COMMITS, ENDS, MYSQL_ENDS, start_of
from ..support.blocking import awaiting

_SAVEPOINT = re.compile(
    rf"{BLANKS}(?:SAVEPOINT|(ROLLBACK)\s+(?:(?:WORK|TRANSACTION)\s+)?TO(?:\s+SAVEPOINT\b)?)\s*[`\"]?([^`\"\s;]+)", re.I
)
ROLLBACK = re.compile(rf"{BLANKS}ROLLBACK\b", re.I)
_MAINTENANCE = re.compile(rf"{BLANKS}(ANALYZE|OPTIMIZE)\s+((LOCAL|NO_WRITE_TO_BINLOG)\s+)?TABLE", re.I)  # these commit

_positions = count()


class Line(NamedTuple):
    """How a permission reaches its connection."""

    execute: Callable[[str], Any]
    close: Callable[[BaseException], object]  # after this error, the permission can end in no other way
    lose: Callable[[], object]  # the transaction has lost its locks, so what follows must not commit
    call: Callable[..., Awaitable[Any]] = awaiting


class Entry:
    """One call. It exists before its lock is sent, because the reply may be lost."""

    is_confirmed = is_committed = False
    digests: Collection[str] = ()  # of its transaction locks

    def __init__(self, tag: str | None, permits: Collection[str]) -> None:
        self.tag, self.permits, self.position = tag, permits, next(_positions)


def is_commit(sql: str) -> bool:
    """Return whether MySQL commits at this statement."""
    return bool((MYSQL_ENDS.match(sql) or _MAINTENANCE.match(sql)) and not ROLLBACK.match(sql))


Step = Callable[[Line], Coroutine[Any, Any, None]]


class Permission:
    """The locks that a transaction has taken. On MySQL, they permit its writes to protected tables."""

    is_lost = False  # whether the transaction has been rolled back under a lock
    is_leaving = False  # the statements are then Holdfast's own

    def __init__(self, dialect: str) -> None:
        self.entries: list[Entry] = []
        self.digests: set[str] = set()
        self.permitted: set[str] = set()  # the digests and stamps that a tag covers
        self.locked_at: dict[str, int] = {}  # by digest
        self._is_mysql = dialect == "mysql"
        self._savepoints: dict[str, int] = {}  # their positions. Any other is older than all entries

    def confirm(self, entry: Entry, digests: Collection[str]) -> None:
        self.locked_at.update(dict.fromkeys(set(digests) - self.digests, steady_ns()))
        entry.is_confirmed, entry.digests = True, digests
        self._count(entry)

    def _count(self, entry: Entry) -> None:
        self.digests.update(entry.digests)
        if entry.is_confirmed and entry.tag:
            self.permitted.update(entry.permits)

    def drop_tags(self) -> None:
        """The server has overwritten the variable."""
        self.permitted.clear()
        for entry in self.entries:
            entry.tag = None

    def note(self, sql: object, sees_errors: bool = True) -> Step | None:
        """Note a statement that is about to be sent. Return a step that must come before it, or None.

        Unless the caller `sees_errors`, a deadlock may have removed a savepoint, so a rollback to it needs the proof.
        """
        if self.is_leaving:
            return None
        text = start_of(sql)
        if found := _SAVEPOINT.match(text):
            is_rollback, name = found[1], found[2].lower()
            if is_rollback:
                position = self._savepoints.get(name, -1)
                undone = [entry for entry in self.entries if entry.position > position]
                return partial(self.leave, entries=undone, proves=NO_PROOF if sees_errors else BEFORE_COMMIT)
            self._savepoints[name] = next(_positions)
        elif self._is_mysql and is_commit(text):
            self._refuse_implicit_commit(text)
            self._savepoints.clear()
            return partial(self.end, commits=True) if self.entries else None
        elif self._is_mysql and self.entries and ROLLBACK.match(text):
            return self._end_at_rollback
        elif self.entries and ENDS.match(text):
            return partial(self.end, commits=bool(COMMITS.match(text)))
        return None

    async def _end_at_rollback(self, line: Line) -> None:
        """The owner of the transaction has not sent this rollback, and would report the lost work as a success."""
        await self.end(line, commits=False)
        self._lose(line)

    def _refuse_implicit_commit(self, sql: str) -> None:
        if self.entries and not ENDS.match(sql):
            raise TransactionError(
                f"MySQL would commit at {sql[:60]!r}, and run the later statements without their lock; send that "
                "statement outside the transaction"
            )

    def note_error(self, line: Line, sql: object, error: BaseException) -> bool:
        """Return whether MySQL may have rolled back. All entries must then leave."""
        if self.is_leaving or not (self._is_mysql and ends_mysql_transaction(error, start_of(sql))):
            return False
        self._savepoints.clear()
        if any(entry.is_confirmed for entry in self.entries):
            self._lose(line)
        return True

    def _lose(self, line: Line) -> None:
        self._savepoints.clear()
        line.lose()
        self.is_lost = True

    def undoes_lost_savepoint(self, sql: object) -> bool:
        """Return whether this statement rolls back to a savepoint that was lost with the transaction."""
        found = _SAVEPOINT.match(start_of(sql)) if self.is_lost else None
        return bool(found and found[1] and found[2].lower() not in self._savepoints)

    async def leave(self, line: Line, entries: Sequence[Entry], proves: int) -> None:
        """End these entries. If this `proves`, it raises unless the transaction has kept their locks."""
        tagged = sorted((entry for entry in entries if entry.tag), key=lambda entry: not entry.is_confirmed)
        try:
            self.is_leaving = True
            if tags := [entry.tag for entry in tagged if entry.tag]:
                await line.call(line.execute, end_work(tags, proves if tagged[0].is_confirmed else NO_PROOF))
        except BaseException as error:
            if not is_failed_proof(error):
                await _clear_or_close(line, error)
            if proves or ends_mysql_transaction(error):
                self._lose(line)
            raise_if_lock_lost(error)
            raise
        finally:
            self.is_leaving = False
            self._remove(entries)

    async def abandon(self, line: Line, entries: Sequence[Entry]) -> None:
        """Like leave(), after the work has failed. The error of the work comes first."""
        with suppress(Exception):
            await self.leave(line, entries, NO_PROOF)

    async def end(self, line: Line, commits: bool) -> None:
        """Call this before the transaction ends."""
        entries = self.entries
        await (self.leave(line, entries, BEFORE_COMMIT) if commits else self.abandon(line, entries))
        for entry in entries:
            entry.is_committed = commits

    def _remove(self, entries: Sequence[Entry]) -> None:
        if gone := set(entries):
            self.digests, self.permitted = set(), set()
            self.entries = [entry for entry in self.entries if entry not in gone]
            for entry in self.entries:
                self._count(entry)


async def _clear_or_close(line: Line, error: BaseException) -> None:
    """Galera reports a rollback in place of running a statement. A cancellation leaves the driver in no known state."""
    try:
        if not isinstance(error, (Exception, KeyboardInterrupt)):
            raise error
        await line.call(line.execute, CLEAR)
    except BaseException as failure:
        with suppress(Exception):
            await line.call(line.close, failure)
        if not isinstance(failure, Exception):
            raise
