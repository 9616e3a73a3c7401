# SPDX-License-Identifier: MIT
"""The interface that each adapter implements, for a bare driver or for a framework."""

from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from itertools import count
from typing import Any, NoReturn

from ..._errors import SerializationFailure, TransactionError
from ..refusals import is_conflict, is_missing_savepoint
from ..state.joins import Joins
from ..state.permission import Line, Permission
from .driver_state import DriverState

Row = Sequence[Any]
_savepoints = count()


def savepoint_statements() -> tuple[str, str, str]:
    """Return those that set, undo and release a new savepoint. MySQL forgets an outer one of the same name."""
    name = f"SAVEPOINT holdfast_{next(_savepoints)}"
    return name, f"ROLLBACK TO {name}", f"RELEASE {name}"


@contextmanager
def undoing(database: Database, error: BaseException) -> Iterator[None]:
    """Surround the rollback to a savepoint after this error. The whole transaction may have ended with the savepoint.

    A conflict or an interruption then propagates as it is, because the caller needs it.
    """
    must_propagate = is_conflict(error) or isinstance(error, SerializationFailure) or not isinstance(error, Exception)
    try:
        yield
    except Exception as failure:
        if must_propagate or is_missing_savepoint(failure):
            database.refuse_commit()
        if must_propagate:
            return
        if not is_missing_savepoint(failure):
            raise
        raise TransactionError(
            "the whole transaction was ended inside this block, by a commit, a rollback or an error such as a "
            "deadlock, so its earlier writes may be lost; roll it back and repeat all of it"
        ) from error
    if is_missing_savepoint(error):  # of SQLAlchemy's own rollback after a failed flush
        database.refuse_commit()


def refuse_join() -> NoReturn:
    raise TypeError(
        "join() cannot see the end of a bare driver's transaction; pass a Session or Connection of SQLAlchemy or a "
        "connection of Django, or use transaction() or holdfast.lock_in()"
    )


def has_rows(cursor: Any) -> bool:
    """psycopg's description is slow to build."""
    return bool(cursor.pgresult.nfields if getattr(cursor, "pgresult", None) else cursor.description)


def first_row(cursor: Any, sql: str, parameters: Row) -> Row | None:
    try:
        cursor.execute(sql, parameters) if parameters else cursor.execute(sql)
        rows = cursor.fetchall() if has_rows(cursor) else ()
    finally:
        cursor.close()
    return rows[0] if rows else None


class Database(ABC):
    """The application's way into its database. An async driver has coroutines for the methods that return Any."""

    dialect: str
    identity: int  # of the connection or session
    placeholder: str | None = "%s"  # None keeps the numbers of PostgreSQL
    pool: object = None  # connections with the same pool lead to the same database
    is_async = False  # of a framework: whether its driver is
    lock_only = False  # whether the call leaves a framework's objects, caches and other databases alone
    has_adopted = False  # whether transaction() goes on with one that has only read
    _block_driver: DriverState  # of a framework

    @property
    def block_driver(self) -> DriverState:
        """The driver that watches the open block."""
        return self if isinstance(self, DriverState) else self._block_driver

    def driver(self) -> DriverState:
        """A framework may take a connection for this."""
        return self.block_driver

    def listen(self) -> None:
        """Follow a framework from now on, if the program's set-up has not asked for that."""
        return

    def in_transaction(self) -> Any:
        return not self.is_idle(may_ask=True)

    def is_block_open(self) -> bool:
        """A block that has rolled its session back has returned the connection to the pool."""
        return True

    def is_enclosed(self) -> bool:
        """Return whether transaction() would be only a savepoint in the transaction of a test."""
        return False

    def is_implicit(self) -> bool:
        """Return whether a mere statement may have begun the open transaction, so that nobody may commit it."""
        return False

    def end_reading(self) -> bool:
        """End an implicit transaction that has only read, and return whether there was one."""
        return False

    def advice_on_set_up(self) -> str:
        """Return the end of a refusal's message, if Holdfast has missed the beginning of the open transaction."""
        return ""

    def adopt(self) -> Any:
        """Let transaction() go on with the implicit transaction, if that has only read. Return whether it will."""
        return False

    def renew_snapshot(self) -> None:
        """Let the next read see all commits, if the transaction has only read."""
        return

    def key_prefix(self, key: str) -> str:
        """Return what keeps this connection's marks apart from those of other tenants."""
        return ""

    def note_success(self) -> None:
        """A job has reported success in the application's transaction."""
        return

    def refuse_commit(self) -> None:
        """The application's transaction has ended without its knowledge, so its commit must not succeed."""
        return

    def prepare_close(self) -> None:
        """Send the block's last writes."""
        self.end_block()

    def watch_escapes(self) -> Callable[[], None]:
        """Refuse writes through the framework's other connections, until the returned function is called."""
        return lambda: None

    def commit_last(self, name: str) -> None:
        """If the transaction spans several connections, let that of this job's mark commit after the others."""
        return

    def begin_replay(self) -> AbstractContextManager[None]:
        """Note that the block's job is done already. Return the context for its rollback."""
        return nullcontext()

    def note_objects(self) -> None:
        """Note what is loaded, before a rollback expires it."""
        return

    def restore_objects(self) -> None:
        """Load what note_objects() has seen, if it has expired."""
        return

    def take_snapshot(self, objects: Sequence[object]) -> Any:
        """Return the values of these and all other loaded objects, or None if no rollback can expire them."""
        return None

    def restore_snapshot(self, snapshot: Any, for_work: bool) -> None:
        """Give those values back, for the block or after its replay."""
        return

    def refresh(self, objects: Sequence[object], is_replay: bool = False) -> None:
        """Load these objects again, and all others that the framework knows."""
        if objects:
            raise TypeError("refresh= loads objects of an ORM; pass a Session of SQLAlchemy or a connection of Django")

    def check_saves(self) -> Callable[[], None]:
        """Check each save until the returned function is called."""
        return lambda: None

    def begin_join(self) -> None:
        """Take a connection. Raise if no lock can join its transaction."""
        refuse_join()

    @abstractmethod
    def begin_lock(self) -> Any:
        """Like begin_join(), for a transaction lock. Return whether the lock begins the transaction."""

    def cancel_lock(self) -> Any:
        """Roll back a transaction that the lock has begun."""
        return self.cancel_join()

    @abstractmethod
    def note_rollback(self) -> None:
        """MySQL may have rolled the transaction back under a lock, so what follows must not commit."""

    def note_undo(self) -> None:
        """A block without a savepoint has rolled the whole transaction back. The program must learn of that."""
        self.note_rollback()

    def open_permission(self, awaited: bool) -> Permission:
        """Return the permission of watch_end(), which now exists."""
        refuse_join()

    def line(self) -> Line:
        """Return the way by which that permission reaches the connection."""
        raise NotImplementedError

    def can_load_ahead(self, objects: Sequence[object]) -> bool:
        """Return whether there are objects whose reload would open a snapshot, and no table has been used yet."""
        return False

    def load_ahead(self, objects: Sequence[object]) -> bool:
        """Like refresh(), before the lock. Return False after a conflict, which a reload under the lock must judge."""
        return False

    def last_reload(self) -> int | None:
        """Return the horizon of the last reload of all objects, or 0. Return None if the next one is cheap anyway."""
        return None

    def note_holders(self, has_had_holder: bool, horizon: int) -> None:
        """Tell load_under_lock() whether its names have had a holder since that reload, and the present horizon."""
        return

    def load_under_lock(self, objects: Sequence[object], digests: Sequence[str], has_loaded: bool) -> None:
        """Like refresh(), after a transaction lock. Changes that were made under the same lock must not vanish."""
        self.refresh(objects)

    def load_under_join(self, objects: Sequence[object], stamps: Sequence[str], has_loaded: bool) -> None:
        """Like load_under_lock(), after a join."""
        self.refresh(objects)

    def execute_quietly(self, sql: str) -> Any:
        """Like execute(), but Django's assertNumQueries() does not count it."""
        return self.execute(sql)

    @abstractmethod
    def attempt(self, sql: str, parameters: Row) -> Any:
        """Run a lock or a join's guard. Its refusal leaves the transaction usable."""

    def driver_row(self) -> Callable[[str], Row | None]:
        """Return a function that runs a statement past the framework, also just after the transaction's end."""
        raise NotImplementedError

    def send(self, sql: str, parameters: Row) -> Any:
        """Like execute(), for a statement whose rows are of no use."""
        return self.execute(sql, parameters)

    def execute_last(self, sql: str, parameters: Row) -> Any:
        """Like execute(), if only the commit follows."""
        return self.execute(sql, parameters)

    def send_within(self, wait_ms: int, send: Callable[[str, Row], Any], sql: str, parameters: Row) -> Any:
        """SQLite's statements cannot bound their own waits."""
        cursor = self._cursor()
        cursor.execute("PRAGMA busy_timeout")
        (own_ms,) = cursor.fetchone()
        try:
            cursor.execute(f"PRAGMA busy_timeout = {wait_ms}")
            cursor.fetchall()
            send(sql, parameters)
        finally:
            with suppress(Exception):  # SQLAlchemy closes the connection after an interrupt
                cursor.execute(f"PRAGMA busy_timeout = {own_ms}")
                cursor.close()

    def _cursor(self) -> Any:
        """Return a blocking cursor past any framework. Its rows are tuples, whatever the application prefers."""
        raise NotImplementedError

    def cancel_join(self) -> None:
        """End the transaction, if begin_join() has begun it."""
        return

    def joins(self) -> Joins | None:
        """Return the locks that the open transaction has joined."""
        return None

    def sessions(self) -> Iterator[Any]:
        """Yield the sessions of SQLAlchemy that use the transaction."""
        return iter(())

    @staticmethod
    def sessions_of(connection: Any) -> Iterator[Any]:
        """Like sessions(), for any connection of the same framework."""
        return iter(())

    def has_changes(self) -> bool:
        """Return whether a session has changes that are not flushed."""
        return False

    def savepoint_without_flush(self) -> Any:
        """Like savepoint(), around a lock or a guard, which must precede the writes that it protects."""
        return self.savepoint()

    def watch_end(self, awaited: bool) -> Joins:
        """Return joins(), which now exist, and end with the transaction."""
        refuse_join()

    @abstractmethod
    def end_block(self) -> None:
        """Raise if the transaction is known to have failed or ended."""

    @abstractmethod
    def savepoint(self) -> Any:
        """Like transaction(), inside an open one. If MariaDB refuses it, the block's driver `lacks_savepoint`."""

    @abstractmethod
    def is_idle(self, may_ask: bool) -> Any:
        """Return whether no transaction is open. Unless `may_ask`, the usual case costs no request."""

    @abstractmethod
    def transaction(self) -> Any:
        """Begin. Then commit, or else roll back and raise."""

    @abstractmethod
    def execute(self, sql: str, parameters: Row = ()) -> Any: ...

    @abstractmethod
    def execute_alone(self, sql: str) -> Any:
        """Run a statement outside of any transaction."""

    def one_connection(self) -> AbstractContextManager[object]:
        """Surround the calls of execute_alone(), and the queries before them."""
        return nullcontext()
