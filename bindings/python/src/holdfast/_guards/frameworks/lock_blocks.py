# SPDX-License-Identifier: MIT
"""Keeps the block of lock_in() from going on without its lock, in Django and SQLAlchemy.

Both begin the next transaction without a sign. Reads may follow a commit, because it expires the loaded objects.
"""

from typing import Any, NoReturn
from weakref import WeakValueDictionary

from ..._errors import TransactionError
from ..drivers.database import Database
from ..refusals import refuse_inner_commit
from ..sql.statements import COMMITS, is_write, start_of
from ..state.ended_early import refuse_lost
from ..state.joins import Joins
from ..state.permission import Entry
from .permission_hooks import permission_of

_open: WeakValueDictionary[int, LockBlock] = WeakValueDictionary()


class LockBlock:
    def __init__(self, joins: Joins, entry: Entry, database: Database) -> None:
        self._connection: Any = joins.connection()
        self._latest = self._connection  # that of the last statement
        self._permission, self._entry, self._sessions = joins.permission, entry, list(database.sessions())
        self._sessions_of = database.sessions_of
        _open[id(self)] = self

    def close(self, has_succeeded: bool) -> None:
        _open.pop(id(self), None)
        if not has_succeeded or self._is_held() or getattr(self._connection, "needs_rollback", False):
            return  # in the last case, Django commits nothing more
        self._require_commit()
        if any(map(_has_changes, self._sessions)) and not self._is_locked_again(self._latest):
            _refuse_write()

    def check(self, connection: Any, sql: object) -> None:
        if self._is_held():
            is_of_django = connection is self._connection and hasattr(connection, "atomic_blocks")
            if is_of_django and COMMITS.match(start_of(sql)):
                refuse_inner_commit()
        elif self._goes_on_in(connection):
            self._latest = connection
            if is_write(sql):
                self._require_commit()
                if not self._is_locked_again(connection):
                    _refuse_write()

    def _require_commit(self) -> None:
        if self._permission and self._permission.is_lost:
            refuse_lost()
        if not self._entry.is_committed:
            _refuse_rollback()

    def _is_held(self) -> bool:
        permission = permission_of(self._connection)
        return bool(permission and self._entry in permission.entries)

    def _is_locked_again(self, connection: object) -> bool:
        permission = permission_of(connection)
        return bool(permission and permission.digests.issuperset(self._entry.digests))

    def _goes_on_in(self, connection: Any) -> bool:
        """A session takes a new connection for each transaction."""
        if connection is self._connection:
            return True
        is_same_database = self._sessions and getattr(connection, "engine", None) is self._connection.engine
        return bool(is_same_database) and any(session in self._sessions for session in self._sessions_of(connection))


def check_statement(connection: object, sql: object) -> None:
    for reference in _open.valuerefs() if _open else ():
        if block := reference():
            block.check(connection, sql)


def _has_changes(session: Any) -> bool:
    return bool(session.new or session.deleted or any(map(session.is_modified, session.dirty)))


def _refuse_rollback() -> NoReturn:
    raise TransactionError(
        "a rollback inside the block of lock_in() has ended its lock; roll back outside the block, and repeat all of "
        "it. To survive an error inside it, use a savepoint, such as begin_nested() or atomic()"
    )


def _refuse_write() -> NoReturn:
    raise TransactionError(
        "a commit inside the block of lock_in() has ended its lock, so the later changes have none; commit after the "
        "block, or lock again and then read again"
    )
