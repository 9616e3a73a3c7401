# SPDX-License-Identifier: MIT
"""Transactions on DB-API connections. That standard can neither begin one nor tell whether one is open."""

from __future__ import annotations

import functools
import sys
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from itertools import count
from typing import TYPE_CHECKING, Any, NoReturn

from ..._errors import SerializationFailure, TransactionError
from ..refusals import (
    ROLLED_BACK,
    is_conflict,
    is_missing_savepoint,
    refuse_autocommit,
    refuse_early_end,
    refuse_failed,
)
from ..sql.mysql_tags import is_clean_up
from ..sql.statements import ENDS, MYSQL_ENDS, statement
from ..state.ended_early import refuse_mysql_commit
from ..state.permission import Ledger, Line
from ..state.uncommitted import Ends, Work, expect_commit
from ..support.blocking import complete
from ..support.replacing import Around, replacing
from .attempt import attempt
from .postgresql_notices import Listener, Psycopg2Notices, PsycopgNotices
from .psycopg_prepared import keeping_prepared

if TYPE_CHECKING:
    from ..state.joins import Joins

Row = Sequence[Any]

LATE_STATEMENTS_MAX = 100  # how often a commit lets the statements of other tasks go first

_in_use: dict[int, DriverState] = {}  # by the id of the driver's connection, which several sessions may share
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
    origin: object  # stands for the database and the account in a cache
    pool: object = None  # connections with the same pool lead to the same database
    server: object = None  # of a framework: equal for the adapters that have the same second_connection()
    is_async = False  # of a framework: whether its driver is
    hides_failure = False  # whether a failed transaction would seem to commit
    keeps_objects = False  # whether the call has expire=False
    _block_driver: DriverState  # of a framework

    @property
    def block_driver(self) -> DriverState:
        """The driver that watches the open block."""
        return self if isinstance(self, DriverState) else self._block_driver

    def driver(self) -> DriverState:
        """A framework may take a connection for this."""
        return self.block_driver

    def in_transaction(self) -> Any:
        return not self.is_idle(may_ask=True)

    def is_block_open(self) -> bool:
        """A block that has rolled its session back has returned the connection to the pool."""
        return True

    def is_enclosed(self) -> bool:
        """Return whether transaction() would be only a savepoint in the transaction of a test."""
        return False

    def expect_commit(self, job: Work) -> None:
        """If the open transaction has begun by itself, report its end without a commit."""
        return

    def note_success(self) -> None:
        """A job has reported success in the application's transaction."""
        return

    def refuse_commit(self) -> None:
        """The application's transaction has ended without its knowledge, so its commit must not succeed."""
        return

    def prepare_close(self, must_commit_alone: bool) -> None:
        """Send the block's last writes. With `must_commit_alone`, raise if it has used several connections."""
        self.end_block()

    def watch_escapes(self) -> Callable[[], None]:
        """Warn of writes through the framework's other connections, until the returned function is called."""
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

    def take_snapshot(self) -> Any:
        """Return the values of the loaded objects, or None if no rollback of Holdfast's can expire them."""
        return None

    def restore_snapshot(self, snapshot: Any, objects: Sequence[object]) -> None:
        """Give those values back to all but `objects`."""
        return

    def refresh(self, objects: Sequence[object], expire: bool, strict: bool) -> None:
        """Load these objects again. With `expire`, any others are loaded again when they are used."""
        if objects:
            raise TypeError("refresh= loads objects of an ORM; pass a Session of SQLAlchemy or a connection of Django")

    def check_saves(self) -> Callable[[], None]:
        """Check each save until the returned function is called."""
        return lambda: None

    def begin_join(self, strict: bool) -> None:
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

    def open_ledger(self, awaited: bool) -> Ledger:
        """Return the ledger of watch_end(), which now exists."""
        refuse_join()

    def line(self) -> Line:
        """Return the way by which that ledger reaches the connection."""
        raise NotImplementedError

    def check_before_lock(self, is_first: bool) -> None:
        """Raise if an object has changes that a transaction lock would save, and no earlier lock has protected them."""
        return

    def check_before_join(self, is_first: bool) -> None:
        """Like check_before_lock(), for a join."""
        return

    def check_after_lock(self) -> None:
        """Raise if those two have let a change pass whose object is out of date."""
        return

    def load_under_lock(self, objects: Sequence[object], digests: Sequence[str]) -> None:
        """Like refresh(), after a transaction lock. Changes that were made under the same lock must not vanish."""
        self.refresh(objects, expire=True, strict=True)

    def load_under_join(self, objects: Sequence[object], stamps: Sequence[str], strict: bool) -> None:
        """Like load_under_lock(), after a join. It refuses nothing that refresh() accepts."""
        self.refresh(objects, expire=True, strict=strict)

    def execute_quietly(self, sql: str) -> Any:
        """Like execute(), but Django's assertNumQueries() does not count it."""
        return self.execute(sql)

    @abstractmethod
    def attempt(self, sql: str, parameters: Row) -> Any:
        """Run a lock or a join's guard. Its refusal leaves the transaction usable."""

    def second_connection(self) -> AbstractContextManager[Any]:
        """Open a connection with the same settings. It does not wait for the pool, which joins may have emptied."""
        refuse_join()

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
        """Like transaction(), inside an open one."""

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

    def query_catalog(self, sql: str) -> Any:
        """Return a query's row. If that begins a transaction, the next execute_alone() ends it."""
        return self.execute(sql)


class DriverState(ABC):
    """What a blocking or an async driver knows of its transaction, without a request."""

    _ENDS_TRANSACTION = ENDS

    admitted = 0  # counts the calls of admit()
    depth = 0  # on MySQL: the open blocks of the connection, down to the one that this object watches
    has_permission = False  # whether MySQL's session may still be allowed to write to protected tables
    ledger: Ledger | None = None  # on MySQL: of the locks that a bare driver has taken in the watched block

    def __init__(self, connection: Any) -> None:
        self.connection = self.origin = connection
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

    def end_block(self) -> None:
        if not self.can_commit():
            refuse_early_end()

    def refuse_if_failed(self) -> Any:
        """Raise if PostgreSQL has failed the transaction. It would answer COMMIT with a silent rollback."""
        return None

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

    def _implicit_ends(self) -> Ends | None:
        """Return None if the transaction is explicit."""
        return None

    def expect_commit(self, job: Work) -> None:
        if ends := self._implicit_ends():
            expect_commit(self.connection, ends, job)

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


class Driver(DriverState, Database):
    def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        return first_row(self._cursor(), sql, parameters)

    def begin_lock(self) -> bool:
        if self.in_transaction():
            return False
        if self.dialect == "postgresql" and self.autocommits():  # the lock itself shows it elsewhere
            refuse_autocommit()
        return True

    def cancel_lock(self) -> None:
        self._rollback()

    def attempt(self, sql: str, parameters: Row) -> None:
        attempt(self, self, sql, parameters)

    @contextmanager
    def transaction(self) -> Iterator[None]:
        """Other code may have taken the connection during the wait for the lock. Its work must not end with ours."""
        try:
            if not self._occupy() or not self.is_idle(may_ask=False):
                raise TransactionError("other code has a transaction on this connection; give each thread its own")
            yield from self._transaction()
        finally:
            try:
                self._vacate()
            finally:  # a signal handler may have interrupted that call, and the connection would stay refused
                self._vacate()

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        begin, undo, release = savepoint_statements()
        self.execute(begin)
        try:
            yield from self.watching()
        except BaseException as error:
            with undoing(self, error):
                self.execute(undo)
                self.execute(release)
            raise
        self.execute(release)

    def _transaction(self) -> Around:
        try:
            self._begin()
            yield from self.watching()
            self._commit()
        except BaseException:
            with suppress(Exception):  # the connection may be broken
                self._rollback()
            raise

    def execute_alone(self, sql: str) -> None:
        self.execute(sql)
        self.connection.commit()

    def _begin(self) -> None:
        if self.autocommits():
            self.execute("BEGIN")

    def _commit(self) -> None:
        self.connection.commit()

    def _rollback(self) -> None:
        self.connection.rollback()


class SQLiteState(DriverState):
    """The transaction is a savepoint. Its release commits, and fails if the block has begun another transaction."""

    dialect = "sqlite"
    placeholder: str | None = "?"

    def _mode(self) -> object:
        return getattr(self.connection, "autocommit", None)  # of Python 3.12; with False, a transaction is always open

    def autocommits(self) -> bool:
        return not self.connection.in_transaction and (self.connection.isolation_level is None or self._mode() is True)

    def can_commit(self) -> bool:
        return bool(self.connection.in_transaction)

    def admit(self, sql: object) -> None:
        super().admit(sql)
        if not self.can_commit():  # some errors roll back, such as a full disk
            refuse_early_end()


class SQLite(SQLiteState, Driver):
    _END_METHODS = Ends(
        lambda connection: connection.in_transaction, loses=lambda connection, key: SQLite(connection)._loses(key)
    )

    def _implicit_ends(self) -> Ends | None:
        is_explicit = self._mode() is True or (self.connection.isolation_level is None and self._mode() is not False)
        return None if is_explicit else self._END_METHODS

    def _loses(self, key: str) -> bool:
        """`with connection` commits without a call of commit(). The caller is about to roll back anyway."""
        find = functools.partial(self.execute, "SELECT 1 FROM holdfast_done WHERE name = ?", (key,))
        was_marked = find()
        self.connection.rollback()
        return bool(was_marked and not find())

    def is_idle(self, may_ask: bool) -> bool:
        return not self.connection.in_transaction or self._mode() is False

    def in_transaction(self) -> bool:
        return bool(self.connection.in_transaction)

    def _cursor(self) -> Any:
        cursor = self.connection.cursor()
        cursor.row_factory = None
        return cursor

    def send(self, sql: str, parameters: Row) -> None:
        self.connection.cursor().execute(sql, parameters)

    def _begin(self) -> None:
        self.connection.execute("SAVEPOINT holdfast")

    def _commit(self) -> None:
        try:
            self.connection.execute("RELEASE holdfast")
        except self.connection.OperationalError as error:
            if is_missing_savepoint(error):
                refuse_early_end()
            raise
        self.connection.commit()

    def _rollback(self) -> None:
        if self._mode() is False and not self.connection.in_transaction:  # a refusal has ended it
            self.connection.execute("BEGIN")
        elif self._mode() is True:
            self.connection.execute("ROLLBACK")
        self.connection.rollback()


class PostgreSQLState(DriverState):
    dialect = "postgresql"
    _IDLE, _IN_TRANSACTION, _FAILED, _BROKEN = 0, 2, 3, 4

    def _has_no_transaction(self) -> bool:
        return self._status() in (self._IDLE, self._BROKEN)

    def _status(self) -> int:
        return int(self.connection.info.transaction_status)

    def autocommits(self) -> bool:
        return bool(self.connection.autocommit)

    def can_commit(self) -> bool:
        """After an error, the server would answer COMMIT with a silent rollback."""
        return self._status() == self._IN_TRANSACTION

    def refuse_if_failed(self) -> None:
        if self._is_broken() or (not self.connection.closed and self._status() == self._FAILED):
            refuse_failed()

    @abstractmethod
    def _is_broken(self) -> bool:
        """Return whether the connection has ended, but not by the program's close()."""

    def _has_standard_strings(self) -> bool:
        """Return whether standard_conforming_strings is on. Without it, an older schema's routines fail in a script."""
        return bool(self.connection.info.parameter_status("standard_conforming_strings") == "on")


class _PostgreSQL(PostgreSQLState, Driver):
    def is_idle(self, may_ask: bool) -> bool:
        return self._has_no_transaction()

    def send(self, sql: str, parameters: Row) -> None:
        self._cursor().execute(sql, parameters)

    def execute_alone(self, sql: str) -> None:
        with self._autocommit(True):
            self.execute(sql)

    @contextmanager
    def _autocommit(self, value: bool) -> Iterator[None]:
        before, self.connection.autocommit = self.connection.autocommit, value
        try:
            yield
        finally:
            if not self.connection.closed:
                self.connection.autocommit = before


class PsycopgState(PostgreSQLState):
    _END_METHODS = Ends(
        lambda connection: connection.pgconn.transaction_status == PostgreSQLState._IN_TRANSACTION,
        commits=("commit", "tpc_prepare", "tpc_commit"),
    )

    def _implicit_ends(self) -> Ends | None:
        return None if self.autocommits() or self.connection._num_transactions else self._END_METHODS

    def _status(self) -> int:
        return int(self.connection.pgconn.transaction_status)

    def _is_broken(self) -> bool:
        return bool(self.connection.broken)

    def takes_scripts(self) -> bool:
        is_plain = self.connection.prepare_threshold != 0 and not self.connection.pgconn.pipeline_status
        return is_plain and self._has_standard_strings()

    def begin_replay(self) -> AbstractContextManager[None]:
        return keeping_prepared(self.connection, self.can_commit)

    def hearing(self, listener: Listener) -> AbstractContextManager[None]:
        return PsycopgNotices(self.connection, listener)

    def _refuse_pipeline(self) -> None:
        if self.connection.pgconn.pipeline_status:
            raise TransactionError("a pipeline would delay the database's answer to Holdfast; open it inside the block")


class Psycopg(PsycopgState, _PostgreSQL):
    def in_transaction(self) -> bool:
        self._refuse_pipeline()
        return bool(super().in_transaction())

    def _transaction(self) -> Around:
        """Without autocommit, psycopg would hide a COMMIT statement by beginning the next transaction."""
        self._refuse_pipeline()
        connection, finished = self.connection, False
        before = connection._autocommit  # the public setter would repeat is_idle(), slowly
        try:
            connection._autocommit = True
            with connection.transaction():
                yield from self.watching()
                finished = True
        finally:
            connection._autocommit = before
        if not finished:  # psycopg swallows its exception Rollback
            refuse_early_end()

    def _cursor(self) -> Any:
        psycopg = sys.modules["psycopg"]
        client_side = issubclass(self.connection.cursor_factory, psycopg.ClientCursor)
        return (psycopg.ClientCursor if client_side else psycopg.Cursor)(
            self.connection, row_factory=psycopg.rows.tuple_row
        )


class Psycopg2(_PostgreSQL):
    _END_METHODS = Ends(
        lambda connection: connection.info.transaction_status == PostgreSQLState._IN_TRANSACTION,
        commits=("commit", "tpc_prepare", "tpc_commit"),
        rollbacks=("rollback", "tpc_rollback", "reset"),
    )

    def _implicit_ends(self) -> Ends | None:
        return None if self.autocommits() else self._END_METHODS

    def in_transaction(self) -> bool:
        return not self._has_no_transaction() or self._awaits_begin()

    def _is_broken(self) -> bool:
        return bool(self.connection.closed == 2)

    def _awaits_begin(self) -> bool:
        """Return whether an idle connection is inside `with connection`, whose transaction begins at a statement.

        Only a second entry reveals that. Its exit commits nothing, and sends nothing.
        """
        base = sys.modules["psycopg2.extensions"].connection
        try:
            base.__enter__(self.connection)
        except self.connection.ProgrammingError:
            return True
        base.__exit__(self.connection, None, None, None)
        return False

    def execute_alone(self, sql: str) -> None:
        """Inside `with connection`, psycopg2 sends BEGIN even in autocommit. That transaction is still empty."""
        if not self._awaits_begin():
            super().execute_alone(sql)
            return
        try:
            self.execute("COMMIT")
            self.execute(sql)
        finally:
            if not self.connection.closed:
                self.connection.rollback()  # or psycopg2 would not begin the block's next transaction

    def takes_scripts(self) -> bool:
        return self._has_standard_strings()

    def _transaction(self) -> Around:
        with self._autocommit(False):
            yield from super()._transaction()

    def watching(self) -> Around:
        """A named cursor knows of a commit or rollback since its creation. An empty query is never sent."""
        witness = self.connection.cursor("holdfast", cursor_factory=self._plain_cursor())
        yield from super().watching()
        try:
            witness.execute("")
        except self.connection.ProgrammingError as error:
            if "isn't valid anymore" in str(error):
                refuse_early_end()

    def hearing(self, listener: Listener) -> AbstractContextManager[None]:
        return Psycopg2Notices(self.connection, listener)

    def _plain_cursor(self) -> Any:
        return sys.modules["psycopg2.extensions"].cursor

    def _cursor(self) -> Any:
        return self.connection.cursor(cursor_factory=self._plain_cursor())


class MySQLState(DriverState):
    dialect = "mysql"
    _package: str
    _has_ended = False
    _DISCONNECTED = ((2006,), (2013,))
    _ENDS_TRANSACTION = MYSQL_ENDS
    _END_METHODS = Ends(
        lambda connection: getattr(connection, "server_status", 1) & 1,  # mysqlclient hides it
        commits=("commit", "begin", "autocommit"),
        closes=("close", "ensure_closed"),
        is_end=lambda sql: MySQLState._is_end(sql),
    )

    @classmethod
    def _is_end(cls, sql: str | bytes) -> bool:
        return bool(cls._ENDS_TRANSACTION.match(sql if isinstance(sql, str) else sql[:200].decode("latin-1")))

    def _implicit_ends(self) -> Ends | None:
        is_explicit = self.autocommits() and getattr(self.connection, "autocommit_mode", True)
        return None if is_explicit else self._END_METHODS

    def autocommits(self) -> bool:
        return bool(self.connection.get_autocommit())

    def refuse_commit(self) -> None:
        refuse_mysql_commit(self.connection)

    def watching(self) -> Around:
        """MySQL begins the next transaction without a sign, so the connection's methods are replaced meanwhile."""
        self._has_ended, end = False, self._end
        query = functools.partial(self._query, self.connection.query)
        methods = {"query": query, "ping": self._ping, "connect": end, "begin": end, "commit": end, "rollback": end}
        self.depth = vars(self.connection).get("_holdfast_depth", 0) + 1
        yield from replacing(self.connection, {**methods, "_holdfast_depth": self.depth})
        if self._has_ended:
            refuse_early_end()

    def _end(self, *_: object) -> NoReturn:
        self._has_ended = True
        refuse_early_end()

    def line(self) -> Line:
        assert isinstance(self, Database)
        return Line(self.execute, self._close_after, self.note_rollback, is_bare=True)

    def _close_after(self, error: BaseException) -> None:
        """A lost connection is left alone, because the application's close() would then raise."""
        if getattr(self.connection, "open", True) and error.args[:1] not in self._DISCONNECTED:
            with suppress(Exception):
                self.connection.close()

    def _shows_transaction(self) -> bool:
        """Return whether a reply has shown an open transaction. mysqlclient hides that."""
        return bool(getattr(self.connection, "server_status", 0) & 1)

    async def _admit_query(self, sql: str | bytes) -> None:
        if (self._has_ended and not is_clean_up(sql)) or self._is_end(sql):
            self._end()
        if self.ledger and (step := self.ledger.note(sql)):
            await step(self.line())

    def _note_error(self, error: Exception) -> None:
        self._has_ended |= error.args[:1] in (*ROLLED_BACK, *self._DISCONNECTED)

    @abstractmethod
    def _query(self, send: Callable[..., Any], sql: str | bytes, *args: object, **kwargs: object) -> object: ...

    @abstractmethod
    def _ping(self, reconnect: bool = False) -> object:
        """A new session would have no guard, so this never reconnects."""


class _MySQL(MySQLState, Driver):
    def watching(self) -> Around:
        try:
            yield from super().watching()
        finally:
            try:
                self.revoke_permission()
            finally:  # a signal handler may have interrupted that call
                self.revoke_permission()

    def revoke_permission(self) -> None:
        if self.has_permission:
            try:
                self.execute(statement("mysql", "clear", None))
            except Exception as error:
                self._close_after(error)
            self.has_permission = False

    def begin_lock(self) -> bool:
        return not self._shows_transaction() and super().begin_lock()

    def _query(self, send: Callable[..., Any], sql: str | bytes, *args: object, **kwargs: object) -> object:
        complete(self._admit_query(sql))
        try:
            return send(sql, *args, **kwargs)
        except Exception as error:
            self._note_error(error)
            raise

    def _ping(self, reconnect: bool = False) -> None:
        self.execute("DO 0")

    def _cursor(self) -> Any:
        return self.connection.cursor(sys.modules[f"{self._package}.cursors"].Cursor)


class PyMySQL(_MySQL):
    _package = "pymysql"

    def is_idle(self, may_ask: bool) -> bool:
        if getattr(self.connection, "_result", True) is not None and not self.autocommits():
            self.connection.ping(False)  # a reply with rows does not update the status
        return not self.connection.server_status & 1


class MySQLdb(_MySQL):
    _package = "MySQLdb"
    _IN_TRANSACTION_ERROR = 1568
    # This fails in a transaction. Otherwise it gives the next one the mode that it would have anyway.
    _PROBE = (
        "SET /*!80000 @@transaction_read_only = @@session.transaction_read_only */"
        " /*M! @@tx_read_only = @@session.tx_read_only */"
    )

    def is_idle(self, may_ask: bool) -> bool:
        """This driver hides the server's status. An empty last reply is taken for that of a commit."""
        last = self.connection
        if "query" in vars(last) or may_ask or last.field_count() or last.affected_rows() or last.info():
            return self._server_is_idle()
        return True

    def _server_is_idle(self) -> bool:
        try:
            self.execute(self._PROBE)
        except self.connection.Error as error:
            if error.args[0] != self._IN_TRANSACTION_ERROR:
                raise
            return False
        return True


_DRIVERS: dict[str, type[Driver]] = {
    "sqlite3.Connection": SQLite,
    "psycopg.Connection": Psycopg,
    "psycopg2.connection": Psycopg2,
    "pymysql.Connection": PyMySQL,
    "MySQLdb.Connection": MySQLdb,
}


@functools.lru_cache
def class_names(kind: type) -> list[str]:
    """Return package and name of the class and of each base. This imports nothing."""
    return [f"{base.__module__.partition('.')[0]}.{base.__name__}" for base in kind.__mro__]


@functools.lru_cache
def driver_class(kind: type) -> type[Driver]:
    names = class_names(kind)
    for name in names:
        if name in _DRIVERS:
            return _DRIVERS[name]
    raise TypeError(
        f"cannot guard through {names[0]}: pass a connection of sqlite3, psycopg, psycopg2, PyMySQL, mysqlclient or "
        "Django, or a Session or Connection of SQLAlchemy; for async with, one of asyncpg, psycopg, aiomysql, asyncmy, "
        "aiosqlite or SQLAlchemy. With another driver, send lock.stamp yourself, as "
        "bindings/python/examples/with_any_driver.py shows"
    )
