# SPDX-License-Identifier: MIT
"""Transactions of SQLAlchemy. Its async classes wrap these blocking ones, which then run in a greenlet."""

from collections.abc import Callable, Coroutine, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager, nullcontext, suppress
from contextvars import ContextVar
from functools import cached_property, partial
from itertools import chain
from typing import Any

from ..._errors import OutdatedObject, TransactionError
from ..._guarded import guarded
from ..drivers.async_driver import AsyncDriver
from ..drivers.attempt import attempt
from ..drivers.database import Database, Row, first_row, undoing
from ..drivers.driver import Driver
from ..drivers.driver_state import LATE_STATEMENTS_MAX, DriverState
from ..drivers.lookup import async_driver_class, driver_class
from ..frameworks import permission_hooks
from ..refusals import forbids_savepoints, is_aborted, is_conflict, refuse_early_end, refuse_other_task, refusing_failed
from ..state.joins import Joins, replacing_ends
from ..state.permission import Line, Permission
from ..support.blocking import complete
from ..support.replacing import Around, replacing
from . import bypass, escapes, events, history, permissions, session_routing
from .binds import commit_last
from .commit_hooks import checking_connection_hooks, run_session_hooks, skipping_session_hooks
from .unflushed import covering_sessions, innermost_transaction, is_clean, sessions_of, sessions_with_objects
from .versions import check_sqlalchemy

# The events commit and rollback come before the statement, so these methods of a Connection are replaced.
_ENDS = ("_commit_impl", "_rollback_impl")
_TWO_PHASE_ENDS = ("_commit_twophase_impl", "_rollback_twophase_impl")
_STATEMENTS = ("execute", "scalar", "exec_driver_sql")

_committing: ContextVar[object] = ContextVar("holdfast.committing", default=None)  # a commit may get a task of its own


def _wait_for(result: object) -> object:
    if not hasattr(result, "__await__"):
        return result
    from sqlalchemy.util import await_only

    return await_only(result)


def watch_end(connection: Any, awaited: bool) -> Joins:
    wrapper = _end_after_async if awaited else _end_after
    return Joins.of(connection) or Joins(connection, wrapper, _ENDS, _TWO_PHASE_ENDS)


def _end(joins: Joins, awaited: bool) -> Coroutine[Any, Any, None]:
    """A session commits its connections in any order, and the last one releases."""
    own = joins.connection()
    for peer, *_ in chain.from_iterable(joins.peers):
        if peer is not own and peer.in_transaction():
            joins.pass_to(watch_end(peer, awaited))
            break
    return joins.end(awaited)


def _prove(joins: Joins, name: str) -> None:
    """SQLAlchemy sends no rollback after a commit that has failed."""
    connection: Any = joins.connection()
    try:
        if joins.needs_proof and not connection.invalidated:
            SQLAlchemyConnection(connection).refuse_if_failed()
        for check in joins.before_commit:
            check()
        permissions.leave(connection, commits=True)
    except BaseException:
        with suppress(Exception):  # the connection may be broken
            if name in _ENDS:
                permissions.leave(connection, commits=False)  # after an interruption
                connection.dialect.do_rollback(connection.connection)
            else:
                connection.invalidate()
        raise


def _leave_before(joins: Joins, name: str, method: Callable[[], object]) -> object:
    if name.startswith("_rollback"):
        permissions.leave(joins.connection(), commits=False)
    else:
        _prove(joins, name)
    outcome = method()
    joins.look()
    return outcome


def _end_now(joins: Joins, _journal: object) -> None:
    permissions.leave(joins.connection(), commits=False)  # after an interruption
    complete(_end(joins, awaited=False))


@guarded(_end_now)
def _end_after(joins: Joins, journal: list[object], name: str, method: Callable[[], object], /) -> object:
    outcome = _leave_before(joins, name, method)
    _end_now(joins, journal)
    return outcome


def _end_after_async(joins: Joins, name: str, method: Callable[[], object]) -> object:
    from sqlalchemy.util import greenlet_spawn

    from ..support.shield import EXIT_PATIENCE, finish

    async def end() -> object:
        try:
            return await greenlet_spawn(_leave_before, joins, name, method)
        finally:
            await _end(joins, awaited=True)

    return _wait_for(finish(end(), EXIT_PATIENCE))


def _awaits_begin(connection: Any) -> bool:
    """sqlite3 begins only at a write. The release of an earlier savepoint is a commit."""
    if connection.dialect.name != "sqlite" or connection.closed or connection.invalidated:
        return False
    driver = connection.connection.driver_connection
    if getattr(driver, "in_transaction", True) or getattr(driver, "autocommit", None) is True:
        return False
    return driver.isolation_level is not None


@contextmanager
def _beginning_binds(transaction: Any) -> Iterator[None]:
    """Begin on each bind that a session's next savepoint reaches. One that was only read gives up its file lock."""
    connect, begun = transaction._connection_for_bind, []

    def begin(*args: object, **kwargs: object) -> object:
        connection = connect(*args, **kwargs)
        if _awaits_begin(connection):
            driver = connection.connection.driver_connection
            _wait_for(driver.execute("BEGIN"))
            begun.append((driver, driver.total_changes))
        return connection

    yield from replacing(transaction, {"_connection_for_bind": begin})
    for driver, changes in begun:
        if driver.total_changes == changes:
            _wait_for(driver.commit())


def _watching_statements(connection: Any, driver: DriverState) -> Around:
    """A listener for each transaction would cost more than the guard."""

    def admit(execute: Callable[..., object], statement: object, *args: object, **kwargs: object) -> object:
        driver.admit(getattr(statement, "text", statement))
        return execute(statement, *args, **kwargs)

    return replacing(connection, {name: partial(admit, getattr(connection, name)) for name in _STATEMENTS})


@contextmanager
def _refusing_other_tasks(connection: Any) -> Around:
    """Another task's statement could overtake the commit, and its error would make that a silent rollback."""

    def admit(execute: Callable[..., object], *args: object, **kwargs: object) -> object:
        if _committing.get() is not connection:
            raise TransactionError("another task is committing on this connection; give each task its own connection")
        return execute(*args, **kwargs)

    token = _committing.set(connection)
    try:
        yield from replacing(connection, {name: partial(admit, getattr(connection, name)) for name in _STATEMENTS})
    finally:
        _committing.reset(token)


def _watching_mysql(connection: Any, driver: DriverState) -> Around:
    """The block may return the driver's connection to the pool, so the watch ends when the transaction does."""

    def watch() -> Around:
        try:
            yield from driver.watching()
        finally:
            if driver.has_permission and not connection.invalidated:  # an async driver's watch cannot send anything
                _wait_for(driver.revoke_permission())

    def stop(end: Callable[[], None]) -> None:
        watching.close()
        end()

    methods = {name: partial(stop, getattr(connection, name)) for name in _ENDS}
    watching = replacing_ends(connection, methods, watch())
    return watching


def is_of_test(session: Any) -> bool:
    """Return whether the session's commit only ends a savepoint, if its Connection has a transaction."""
    return getattr(session, "join_transaction_mode", None) == "create_savepoint"


def _commits(session: Any, connection: object) -> bool:
    transaction = session.get_transaction()
    return bool(transaction and connection in transaction._connections and transaction._connections[connection][2])


def _has_autobegun(session: Any) -> bool:
    """A transaction that begin_nested() has begun claims to be explicit, but no with statement has it."""
    transaction = session.get_transaction()
    origin = getattr(transaction, "origin", None)  # SQLAlchemy 1.4 has none
    if origin is None or session.in_nested_transaction():
        return not getattr(transaction, "_trans_subject", None)
    return bool(origin.name == "AUTOBEGIN")


def _has_only_read(session: Any) -> bool:
    if session.in_nested_transaction() or not (session.is_active and is_clean(session)):
        return False
    for connection, _, commits, _ in set(session.get_transaction()._connections.values()):  # each has two keys
        past = history.of(connection)
        if not (commits and (past.has_only_read_since_savepoint if is_of_test(session) else past.has_only_read)):
            return False
        if not (connection.in_nested_transaction() or bypass.is_ruled_out(connection)):  # a test's commits nothing
            return False
    return True


def _encloses(outer: object, transaction: Any) -> bool:
    return transaction is not None and (transaction is outer or _encloses(outer, transaction.parent))


def _objects() -> Any:
    from . import objects

    return objects


class SQLAlchemyConnection(Database):
    pool: Any
    _block: Any  # the transaction or savepoint of the block
    _block_connection: Any
    _has_had_holder = True  # whether the lock's names may have had one since the last reload

    def __init__(self, source: Any) -> None:
        self._source = source
        self.identity = id(source)
        bind = self._bind()
        check_sqlalchemy(source, bind)
        dialect, self.pool = bind.dialect, bind.engine.pool
        self.dialect = dialect.name.replace("mariadb", "mysql")
        self.is_async = dialect.is_async
        self._is_asyncpg = dialect.driver == "asyncpg"
        self.placeholder = "?" if self.dialect == "sqlite" else None if "numeric" in dialect.paramstyle else "%s"

    def listen(self) -> None:
        events.listen()

    def _bind(self) -> Any:
        return self._source

    def _connection(self) -> Any:
        return self._source

    def driver(self) -> Driver | AsyncDriver:
        pooled = self._connection().connection
        if self.is_async and (kind := async_driver_class(pooled.driver_connection.__class__)):
            return kind(pooled.driver_connection)
        return driver_class(pooled.dbapi_connection.__class__)(pooled.dbapi_connection)

    def is_idle(self, may_ask: bool) -> bool:
        return not self._source.in_transaction()

    def is_implicit(self) -> bool:
        owners = [session for session in sessions_of(self._source) if _commits(session, self._source)]
        return history.of(self._source).is_implicit or any(map(_has_autobegun, owners))

    def advice_on_set_up(self) -> str:
        return history.advice(self._source)

    def end_reading(self) -> bool:
        past = history.of(self._source)
        if not (self._source.in_transaction() and past.is_implicit and past.has_only_read) or any(self.sessions()):
            return False
        if not bypass.is_ruled_out(self._source):
            return False
        self._source.commit()
        return True

    def renew_snapshot(self) -> None:
        history.renew_snapshot(self._connection())

    def commit_last(self, name: str) -> None:
        for session in sessions_of(self._source):
            commit_last(session.get_transaction(), self._source, name)

    def _autocommits(self, driver: DriverState) -> bool:
        if self._is_asyncpg:  # SQLAlchemy sends its BEGIN itself, with the first statement
            return bool(self._connection().connection.dbapi_connection.autocommit)
        if self.dialect == "mysql" and driver.autocommits():  # MySQL's flag is wrong if its global default is off
            return bool(self._connection().exec_driver_sql("SELECT @@autocommit").scalar())
        return driver.autocommits()

    def _begin_on_server(self) -> DriverState:
        driver = self.driver()
        if self._autocommits(driver):
            raise TransactionError("a guard protects nothing with the isolation level AUTOCOMMIT; choose another")
        if self.dialect == "sqlite" and not driver.connection.in_transaction:
            _wait_for(driver.send("BEGIN", ()))  # sqlite3 would wait for a write
        return driver

    @contextmanager
    def transaction(self) -> Iterator[None]:
        with ExitStack() as around_commit, self._source.begin() as transaction:
            yield from self._watching(transaction, self._begin_on_server())
            if self.is_async:
                around_commit.enter_context(_refusing_other_tasks(self._block_connection))
            around_commit.enter_context(self._skipping_hooks())
            around_commit.enter_context(checking_connection_hooks(self._block_connection))

    def _skipping_hooks(self) -> AbstractContextManager[None]:
        """Surround the commit, which must not repeat the hooks that prepare_close() has run."""
        return nullcontext()

    @contextmanager
    def savepoint(self) -> Iterator[None]:
        driver = self._begin_on_server()
        with self._around_savepoint():
            yield from self._savepoint(driver)

    def _around_savepoint(self) -> AbstractContextManager[None]:
        return covering_sessions(self._source)

    def _begin_nested(self) -> Any:
        """Return None if MariaDB refuses the savepoint."""
        savepoint = None
        try:
            savepoint = self._source.begin_nested()
            self._connection()
        except BaseException as error:
            if savepoint:
                savepoint.close()
            if not forbids_savepoints(error):
                raise
            return None
        return savepoint

    def _savepoint(self, driver: DriverState) -> Around:
        savepoint = self._begin_nested()
        if not savepoint:
            driver.lacks_savepoint = True
            yield from self._watching(innermost_transaction(self._source), driver)
            return
        try:
            yield from self._watching(savepoint, driver)
            with self._skipping_hooks():
                savepoint.commit()
        except BaseException as error:
            with undoing(self, error):
                savepoint.rollback()
            raise

    def _watching(self, transaction: Any, driver: DriverState) -> Around:
        watching = _watching_mysql if self.dialect == "mysql" else _watching_statements
        self._block, self._block_connection, self._block_driver = transaction, self._connection(), driver
        stop = self.watch_escapes()
        try:
            yield from replacing(self._source, {"commit": refuse_early_end}, watching(self._block_connection, driver))
        finally:
            stop()
        self.end_block()

    def is_block_open(self) -> bool:
        return bool(self._block.is_active)

    def end_block(self) -> None:
        if not self._block.is_active:
            refuse_early_end()
        self._block_driver.end_block()

    def note_success(self) -> None:
        self._block_connection._holdfast_jobs_in = id(self._block_connection.get_transaction())

    def refuse_commit(self) -> None:
        permissions.refuse_commit(self._block_connection)

    def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        result = self._connection().exec_driver_sql(sql, tuple(parameters))
        return result.first() if result.returns_rows else None

    def execute_last(self, sql: str, parameters: Row) -> Row | None:
        """A listener or another task may send a statement meanwhile, whose error would make the commit a rollback."""
        driver = self._block_driver
        checked = driver.admitted + 1
        row = self.execute(sql, parameters)
        for _ in range(LATE_STATEMENTS_MAX):
            if driver.admitted <= checked:
                return row
            checked = driver.admitted
            with closing(self._cursor()) as cursor:
                cursor.execute("SELECT 1")
        refuse_other_task()

    def send(self, sql: str, parameters: Row) -> None:
        self._connection().exec_driver_sql(sql, tuple(parameters)).close()

    def _cursor(self) -> Any:
        return self._connection().connection.dbapi_connection.cursor()

    def attempt(self, sql: str, parameters: Row) -> None:
        """A conflict ends MySQL's transaction. A commit must then fail, if a job has reported success in it."""
        connection = self._connection()
        try:
            attempt(self, self._begin_on_server(), sql, parameters)
        except Exception as error:
            has_jobs = vars(connection).get("_holdfast_jobs_in") == id(connection.get_transaction())
            if self.dialect == "mysql" and is_conflict(error) and has_jobs:
                permissions.refuse_commit(connection)
            raise

    def driver_row(self) -> Callable[[str], Row | None]:
        connection = self._connection().connection.dbapi_connection
        return lambda sql: first_row(connection.cursor(), sql, ())

    def execute_alone(self, sql: str) -> None:
        _wait_for(self.driver().execute_alone(sql))

    def one_connection(self) -> AbstractContextManager[object]:
        return closing(self._source.begin())

    def begin_join(self) -> None:
        """SQLAlchemy begins a transaction by itself."""

    def begin_lock(self) -> bool:
        return not self._source.in_transaction()

    def sessions(self) -> Iterator[Any]:
        return sessions_of(self._source)

    @staticmethod
    def sessions_of(connection: Any) -> Iterator[Any]:
        return sessions_of(connection)

    def refresh(self, objects: Sequence[object], is_replay: bool = False) -> None:
        """The connection may be that of a session. Its new objects may be incomplete, so nothing is flushed."""
        if objects:
            raise TypeError(
                "refresh= loads objects of an ORM, and needs their Session instead of a Connection; if that session "
                "has only binds, call session.expire() on the objects before the lock"
            )
        for session in sessions_with_objects(self._source):
            with nullcontext() if session.in_transaction() else closing(session.begin()):
                self._renew(session, (), is_replay=is_replay)

    def _sessions_with_objects(self) -> list[Any]:
        return sessions_with_objects(self._source)

    def can_load_ahead(self, objects: Sequence[object]) -> bool:
        sessions = self._sessions_with_objects()
        if not (objects or any(_objects().renewing.earlier_objects(each, self._extent()) for each in sessions)):
            return False
        return history.repeats_reads(self._connection()) and bool(_wait_for(self.driver().is_idle(may_ask=True)))

    def load_ahead(self, objects: Sequence[object]) -> bool:
        history.of(self._connection()).may_have_locking_read = False  # the server has no transaction yet
        try:
            self.refresh(objects)
        except OutdatedObject:
            return False
        return True

    def load_under_lock(self, objects: Sequence[object], digests: Sequence[str], has_loaded: bool) -> None:
        if not has_loaded:
            self.refresh(objects)

    def load_under_join(self, objects: Sequence[object], stamps: Sequence[str], has_loaded: bool) -> None:
        self.load_under_lock(objects, stamps, has_loaded)

    def _extent(self) -> Any:
        extents = _objects().renewing.Extent
        return extents.NAMED if self.lock_only else extents.ALL if self._has_had_holder else extents.USED

    def _renew(self, session: Any, objects: Sequence[object], **options: bool) -> None:
        with session_routing.reading_where_locked(session, self._connection().engine):
            _objects().renewing.renew(session, objects, self._extent(), **options)

    def cancel_lock(self) -> None:
        self._source.get_transaction().close()

    def note_rollback(self) -> None:
        permissions.lose(self._connection())

    def open_permission(self, awaited: bool) -> Permission:
        connection = self._connection()
        joins = self.watch_end(awaited)
        if not joins.permission:
            permissions.watch(connection)
            if self.dialect == "mysql" and not self.is_async:  # SQLAlchemy closes a dropped async connection itself
                joins.at_end.append(permissions.close_if_dropped(connection))
            joins.permission = Permission(self.dialect)
            if self.dialect == "mysql":
                driver, lose = self.driver(), permissions.lose
                stop = permission_hooks.watch_raw(connection, joins.permission, driver, lose, self.is_async)
                joins.at_end.append(stop)
        return joins.permission

    def line(self) -> Line:
        return permissions.line_of(self._connection())

    def refuse_if_failed(self) -> None:
        if self._is_asyncpg:
            with refusing_failed():
                self.line().execute("SELECT 1")
        else:
            self.driver().refuse_if_failed()

    def joins(self) -> Joins | None:
        return Joins.of(self._connection())

    def watch_end(self, awaited: bool) -> Joins:
        """A session's commit() is not the end if its Connection has begun the transaction."""
        return watch_end(self._connection(), awaited)


class SQLAlchemySession(SQLAlchemyConnection):
    _has_begun = _has_run_hooks = False
    _horizon = 0  # of the reload that follows
    _connected: Any = None  # the Connection
    _connected_in: Any = None  # the transaction or savepoint that has provided it

    @cached_property
    def _loaded(self) -> dict[Any, set[str]]:
        """The attributes, by the state of their object."""
        return {}

    def _bind(self) -> Any:
        return self._source.get_bind()

    def _connection(self) -> Any:
        """A session sends a new savepoint only when it is asked for the connection."""
        current = innermost_transaction(self._source)
        if current is None or current is not self._connected_in or not current.is_active:
            self._connected, self._connected_in = self._source.connection(), innermost_transaction(self._source)
        return self._connected

    def is_idle(self, may_ask: bool) -> bool:
        """A session does not commit a transaction that its Connection has begun."""
        return not self._source.in_transaction() and (not self._has_outer_transaction() or self.is_enclosed())

    def _around_savepoint(self) -> AbstractContextManager[None]:
        return _beginning_binds(innermost_transaction(self._source))

    def end_block(self) -> None:
        """The commit would release the savepoints that the block has left open, but MySQL's close removes them."""
        super().end_block()
        while (inner := self._source.get_nested_transaction()) and not _encloses(inner, self._block):
            inner.commit()

    def prepare_close(self) -> None:
        self.end_block()
        try:
            run_session_hooks(self._source)
        except Exception as error:
            if is_aborted(error):
                refuse_early_end()
            raise
        self._has_run_hooks = True
        self.end_block()

    def _skipping_hooks(self) -> AbstractContextManager[None]:
        return skipping_session_hooks(self._source) if self._has_run_hooks else nullcontext()

    def watch_escapes(self) -> Callable[[], None]:
        return super().watch_escapes() if self.lock_only else escapes.watch(self._source, self._connected.engine)

    def commit_last(self, name: str) -> None:
        if (transaction := self._source.get_transaction()) and self._source.is_active:  # or the block's end raises
            commit_last(transaction, self._connection(), name)

    def _has_outer_transaction(self) -> bool:
        return bool(getattr(self._bind(), "in_transaction", bool)())

    def is_enclosed(self) -> bool:
        return is_of_test(self._source) and not self._source.in_transaction() and self._has_outer_transaction()

    def is_implicit(self) -> bool:
        if self._has_outer_transaction() and not (is_of_test(self._source) or _commits(self._source, self._bind())):
            return SQLAlchemyConnection(self._bind()).is_implicit()
        return _has_autobegun(self._source)

    def end_reading(self) -> bool:
        session = self._source
        if not (session.in_transaction() and _has_autobegun(session) and _has_only_read(session)):
            return False
        expires, session.expire_on_commit = session.expire_on_commit, False
        try:
            session.commit()
        finally:
            session.expire_on_commit = expires
        return True

    def begin_join(self) -> None:
        """A holder that had no connection yet could find the pool emptied by its waiters."""
        self._has_begun = not (self._source.in_transaction() or self._has_outer_transaction())
        self._connection()

    def begin_lock(self) -> bool:
        self.begin_join()
        return self._has_begun

    def advice_on_set_up(self) -> str:
        transaction = self._source.get_transaction()
        return (
            max((history.advice(each) for each, *_ in transaction._connections.values()), default="")
            if transaction
            else ""
        )

    def sessions(self) -> Iterator[Any]:
        yield self._source

    def savepoint_without_flush(self) -> AbstractContextManager[None]:
        return SQLAlchemyConnection(self._connection()).savepoint()

    def _sessions_with_objects(self) -> list[Any]:
        return [self._source]

    def load_under_lock(self, objects: Sequence[object], digests: Sequence[str], has_loaded: bool) -> None:
        if has_loaded:
            _objects().renewing.flush_if_due(self._source, objects, self._extent())
        else:
            self._renew(self._source, objects, may_flush=True)
        if self._horizon and self._has_had_holder and not _objects().renewing.is_flushing(self._source):
            _objects().reloads.note(self._source, self._horizon)

    def last_reload(self) -> int | None:
        if self.lock_only or session_routing.may_route(self._source):  # a replica may have answered since
            return None
        horizon: int | None = _objects().reloads.horizon_of(self._source)
        return horizon

    def note_holders(self, has_had_holder: bool, horizon: int) -> None:
        self._has_had_holder, self._horizon = has_had_holder, horizon

    def has_changes(self) -> bool:
        return not is_clean(self._source)

    def cancel_join(self) -> None:
        """Unlike a rollback, this expires no object."""
        if self._has_begun and self._source.in_transaction():
            self._source.get_transaction().close()

    def joins(self) -> Joins | None:
        return Joins.of(self._connected or self._bind())

    def watch_end(self, awaited: bool) -> Joins:
        joins = watch_end(self._connected, awaited)
        joins.peers.append(self._source.get_transaction()._connections.values())
        return joins

    def note_objects(self) -> None:
        for state in self._source.identity_map.all_states():
            self._loaded.setdefault(state, set()).update(name for name in state.dict if name in state.manager)

    def restore_objects(self) -> None:
        from sqlalchemy.exc import InvalidRequestError

        session = self._source
        expired = [(state.obj(), lost) for state, names in self._loaded.items() if (lost := names - state.dict.keys())]
        if not expired or (session.expire_on_commit and not session.in_transaction()):  # as after the first call
            return
        with nullcontext() if session.in_transaction() else closing(session.begin()):
            for instance, names in expired:
                with suppress(InvalidRequestError):  # the object or its row is gone
                    session.refresh(instance, names)

    def take_snapshot(self, objects: Sequence[object]) -> Any:
        return _objects().values.Snapshot(self._source, objects)

    def restore_snapshot(self, snapshot: Any, for_work: bool) -> None:
        if for_work or not self._source.expire_on_commit:  # a replay ends as the job's first run has
            snapshot.restore(self._source, for_work)

    def refresh(self, objects: Sequence[object], is_replay: bool = False) -> None:
        self._renew(self._source, objects, is_replay=is_replay)
