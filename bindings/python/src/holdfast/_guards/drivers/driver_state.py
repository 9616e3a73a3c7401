# SPDX-License-Identifier: MIT
"""What blocking and async drivers share, whatever their dialect."""

from abc import ABC, abstractmethod
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import Any

from ..refusals import refuse_cut, refuse_early_end
from ..sql.statements import ENDS
from ..state.ended_early import refuse_mysql_commit
from ..state.permission import Permission
from ..support.replacing import Around
from .postgresql_notices import Listener

LATE_STATEMENTS_MAX = 100  # how often a commit lets the statements of other tasks go first
_in_use: dict[int, DriverState] = {}  # by the id of the driver's connection, which several sessions may share


class DriverState(ABC):
    """What a blocking or an async driver knows of its transaction, without a request."""

    _ENDS_TRANSACTION = ENDS

    admitted = 0  # counts the calls of admit()
    depth = 0  # on MySQL: the open blocks of the connection, down to the one that this object watches
    has_permission = False  # whether MySQL's session may still be allowed to write to protected tables
    lacks_savepoint = False  # on MariaDB: whether only a whole rollback can undo the watched block
    has_written = False  # on MySQL: whether the watched block has sent a statement that may have written
    permission: Permission | None = None  # on MySQL: of the locks that a bare driver has taken in the watched block

    def __init__(self, connection: Any) -> None:
        self.connection = connection
        self.identity = id(connection)

    def admit(self, sql: object) -> None:
        """Refuse a statement that would end the transaction, or run after its end."""
        self.admitted += 1
        if isinstance(sql, str) and self._ENDS_TRANSACTION.match(sql):
            refuse_early_end()

    @abstractmethod
    def autocommits(self) -> bool: ...

    def can_commit(self) -> bool:
        return True

    def is_cut(self) -> bool:
        """Return whether the connection is known to have ended, but not by the program's close()."""
        return False

    def end_block(self) -> None:
        if self.is_cut():
            refuse_cut()
        if not self.can_commit():
            refuse_early_end()

    def refuse_if_failed(self) -> None:
        """Raise if PostgreSQL has failed the transaction. It would answer COMMIT with a silent rollback."""
        return

    def revoke_permission(self) -> Any:
        """Call this after the watch, which may refuse all statements. If it fails, it closes the connection."""
        return None

    def note_rollback(self) -> None:
        """A block of Holdfast notices that by itself."""
        if "_holdfast_depth" not in vars(self.connection):
            refuse_mysql_commit(self.connection)

    def hearing(self, listener: Listener) -> AbstractContextManager[None]:
        """Pass PostgreSQL's warnings in this block to the listener."""
        return nullcontext()

    def takes_scripts(self) -> bool:
        """Return whether one request may have several statements."""
        return False

    def watching(self) -> Around:
        """Raise if the transaction does not last to the end of the block. What follows its end would be unguarded."""
        yield
        self.end_block()

    @contextmanager
    def watch(self) -> Around:
        return self.watching()

    def _occupy(self) -> bool:
        """Return whether no other guarded transaction uses the connection."""
        return _in_use.setdefault(self.identity, self) is self

    def _vacate(self) -> None:
        if _in_use.get(self.identity) is self:
            del _in_use[self.identity]
