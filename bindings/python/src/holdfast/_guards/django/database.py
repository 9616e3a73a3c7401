# SPDX-License-Identifier: MIT
"""Transactions of Django."""

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from typing import Any, NoReturn

from ..._errors import TransactionError, Unsupported
from ..._guarded import guarded
from ..._native import steady_ns
from ..drivers.attempt import attempt
from ..drivers.database import Database, Row, first_row, undoing
from ..drivers.driver import Driver
from ..drivers.lookup import driver_class
from ..frameworks import permission_hooks
from ..refusals import forbids_savepoints, is_conflict, refuse_early_end
from ..state.ended_early import refuse_lost
from ..state.joins import Joins
from ..state.permission import Line, Permission
from ..support.blocking import complete
from . import escapes, hooks, permissions, query_caches, replica_reads, row_locks, saves, tenants
from .replica_objects import check_origin

_ENDS = ("commit", "rollback", "close")
_SAVEPOINT_ENDS = ("savepoint_commit", "savepoint_rollback")
_COMMITS = ("commit", "savepoint_commit")


def _end_if_over(joins: Joins, _journal: object) -> None:
    """Inside atomic(), commit() and rollback() raise and end nothing."""
    connection: Any = joins.connection()
    if len(connection.atomic_blocks) < joins.depth or connection.closed_in_transaction:
        permissions.leave(connection, commits=False)  # after an interruption or a close
        complete(joins.end(awaited=False))


def _prove(joins: Joins, name: str) -> None:
    """atomic() rolls back only after Django's own errors. After any other, it would commit by turning autocommit on."""
    connection: Any = joins.connection()
    try:
        if name == "commit" and joins.needs_proof and connection.connection:
            Django(connection).driver().refuse_if_failed()
        for check in joins.before_commit:
            check()
        permissions.leave(connection, commits=True)
    except BaseException:
        with suppress(Exception):  # the connection may be broken, or the transaction is a test's
            connection.rollback()
        raise


@guarded(_end_if_over)
def _end_after(joins: Joins, journal: list[object], name: str, method: Callable[[], object], /) -> object:
    connection: Any = joins.connection()
    is_end = len(connection.atomic_blocks) < joins.depth and name != "close"
    if is_end and name in _COMMITS:
        _prove(joins, name)
    elif is_end:
        permissions.leave(connection, commits=False)
    outcome = method()
    _end_if_over(joins, journal)
    if is_end and name in _ENDS:
        joins.look()
    if is_end and joins.hides_rollback and sys.exc_info()[1] in (None, joins.handled):
        refuse_lost()
    return outcome


def _refuse_old_django() -> NoReturn:
    from django import get_version

    raise Unsupported(f"Holdfast's transactions need Django 4.1 or later, but this is {get_version()}; upgrade Django")


class Django(Database):
    def __init__(self, connection: Any) -> None:
        if not hasattr(connection, "atomic_blocks"):
            _refuse_old_django()
        self._connection = connection
        self.identity = id(connection)
        self.dialect = connection.vendor

    def listen(self) -> None:
        hooks.listen()

    def driver(self) -> Driver:
        self._connection.ensure_connection()
        native = self._connection.connection
        return driver_class(native.__class__)(native)

    def is_idle(self, may_ask: bool) -> bool:
        """Like atomic(durable=True), this overlooks the transaction of a TestCase."""
        blocks = self._connection.atomic_blocks
        return bool(blocks[-1]._from_testcase if blocks else self._connection.get_autocommit())

    def in_transaction(self) -> bool:
        return not self._connection.get_autocommit() or self._connection.in_atomic_block

    def is_enclosed(self) -> bool:
        blocks = self._connection.atomic_blocks
        return bool(blocks and blocks[-1]._from_testcase)

    def is_implicit(self) -> bool:
        """With autocommit off, not even the outermost atomic() commits."""
        return not (self._connection.in_atomic_block and self._connection.commit_on_exit)

    def key_prefix(self, key: str) -> str:
        return tenants.key_prefix(self._connection, key)

    def note_success(self) -> None:
        for outermost in self._connection.atomic_blocks[:1]:
            outermost._holdfast_has_jobs = True

    def refuse_commit(self) -> None:
        """Django will roll back by itself. That may end normally unless a job has reported success before."""
        blocks = self._connection.atomic_blocks
        if blocks and hasattr(blocks[0], "_holdfast_has_jobs"):
            permissions.refuse_silent_rollback(self._connection)

    def end_block(self) -> None:
        self._block_driver.end_block()
        if self._connection.needs_rollback:  # atomic() would roll back without an exception
            refuse_early_end()

    def transaction(self) -> AbstractContextManager[None]:
        return self._atomic(durable=True)

    def savepoint(self) -> AbstractContextManager[None]:
        return self._atomic(durable=False)

    @contextmanager
    def _atomic(self, durable: bool) -> Iterator[None]:
        from django.db.transaction import atomic

        driver = self._block_driver = self.driver()

        def admit(execute: Callable[..., object], sql: object, *arguments: object) -> object:
            driver.admit(sql)
            return execute(sql, *arguments)

        with ExitStack() as block:
            try:
                block.enter_context(atomic(self._connection.alias, durable=durable))
            except Exception as error:
                driver.lacks_savepoint = forbids_savepoints(error)
                if not driver.lacks_savepoint:
                    raise
            block.callback(self.watch_escapes())
            block.callback(self._watch_reads())
            try:
                with driver.watch(), self._connection.execute_wrapper(admit):
                    yield
                    self.end_block()
            except BaseException as error:
                with undoing(self, error):
                    block.__exit__(type(error), error, error.__traceback__)
                if self._connection.needs_rollback:  # atomic() has hidden that its savepoint is gone
                    self.refuse_commit()
                raise

    def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        return first_row(self._connection.cursor(), sql, parameters)

    def _cursor(self) -> Any:
        return self.driver()._cursor()

    def attempt(self, sql: str, parameters: Row) -> None:
        """If the server has rolled back, atomic() must not commit what follows."""
        driver = self.driver()
        try:
            attempt(self, driver, sql, parameters)
        except Exception as error:
            if self._connection.in_atomic_block and not self._has_survived(driver, error):
                self._connection.needs_rollback = True
                self.refuse_commit()
            raise

    def _has_survived(self, driver: Driver, error: Exception) -> bool:
        return not is_conflict(error) if self.dialect == "mysql" else driver.can_commit()

    def driver_row(self) -> Callable[[str], Row | None]:
        return self.driver().execute

    def execute_alone(self, sql: str) -> None:
        self.execute(sql)

    def refresh(self, objects: Sequence[Any], is_replay: bool = False) -> None:
        for instance in objects:
            if not hasattr(instance, "refresh_from_db"):
                raise TypeError(f"refresh= takes instances of models, not {type(instance).__name__}")
            with replica_reads.unwatched():
                check_origin(instance, self._connection)
            if self.dialect == "mysql" and self.repeats_reads():
                row_locks.refresh(instance, self._connection)
            else:
                instance.refresh_from_db(using=self._connection.alias)  # a router might choose a replica

    def _watch_reads(self) -> Callable[[], None]:
        """Keep the reads from replicas and caches, until the returned function is called."""
        if self.lock_only:
            return lambda: None
        query_caches.pass_by(self._connection)
        return replica_reads.watch(self._connection)

    def _watch_objects(self, joins: Joins) -> None:
        joins.at_end.append(self._watch_reads())

    def can_load_ahead(self, objects: Sequence[object]) -> bool:
        return bool(objects) and self.repeats_reads() and self.driver().is_idle(may_ask=True)

    def repeats_reads(self) -> bool:
        """Django chooses READ COMMITTED, unless its settings name another level, or on MySQL none."""
        level = self._connection.settings_dict["OPTIONS"].get("isolation_level", "read committed")
        return "repeatable" in str(getattr(level, "name", level)).lower() or (level is None and self.dialect == "mysql")

    def load_ahead(self, objects: Sequence[object]) -> bool:
        from django.core.exceptions import ObjectDoesNotExist

        row_locks.note_start(self._connection)
        stop = self._watch_reads()
        try:
            self.refresh(objects)
        except ObjectDoesNotExist:
            return False
        finally:
            stop()
            row_locks.note_start(self._connection)  # the caller closes the snapshot of these loads
        return True

    def load_under_lock(self, objects: Sequence[object], digests: Sequence[str], has_loaded: bool) -> None:
        joins, permission = self.watch_end(awaited=False), self.open_permission(awaited=False)
        self._watch_objects(joins)
        self._load(objects, min(permission.locked_at[digest] for digest in digests), has_loaded)

    def load_under_join(self, objects: Sequence[object], stamps: Sequence[str], has_loaded: bool) -> None:
        joins = self.watch_end(awaited=False)
        self._watch_objects(joins)
        self._load(objects, min(joins.joined_at.setdefault(stamp, steady_ns()) for stamp in stamps), has_loaded)

    def _load(self, objects: Sequence[object], locked_at: int, has_loaded: bool) -> None:
        for instance in objects:
            if has_loaded:
                saves.note_current(instance)
            else:
                with saves.refreshing(instance, locked_at):
                    self.refresh([instance])
        if has_loaded:
            row_locks.note_start(self._connection)  # these objects are older than any later snapshot

    def watch_escapes(self) -> Callable[[], None]:
        return super().watch_escapes() if self.lock_only else escapes.watch(self._connection)

    def check_saves(self) -> Callable[[], None]:
        return super().check_saves() if self.lock_only else saves.watch(self._connection)

    def begin_join(self) -> None:
        self._require_transaction("join()")

    def begin_lock(self) -> bool:
        self._require_transaction("lock_in()")
        return False

    def _require_transaction(self, call: str) -> None:
        if not self.in_transaction() or self.is_enclosed():
            in_test = ". That of the TestCase does not exist in production" if self.is_enclosed() else ""
            raise TransactionError(f"{call} needs an open transaction; call it inside atomic(){in_test}")

    def note_rollback(self) -> None:
        permissions.lose(self._connection)
        self.refuse_commit()

    def note_undo(self) -> None:
        self._connection.needs_rollback = True
        if self._connection.in_atomic_block and self._connection.commit_on_exit:
            permissions.refuse_silent_rollback(self._connection)
        else:
            self._block_driver.note_rollback()

    def open_permission(self, awaited: bool) -> Permission:
        joins = self.watch_end(awaited)
        if not joins.permission:
            joins.permission = Permission(self.dialect)
            if self.dialect == "mysql":
                lose = permissions.lose
                joins.at_end.append(permission_hooks.watch_raw(self._connection, joins.permission, self.driver(), lose))
        permissions.watch(self._connection)
        return joins.permission

    def line(self) -> Line:
        return permissions.line_of(self._connection)

    def execute_quietly(self, sql: str) -> Row | None:
        with self._connection.wrap_database_errors:
            return self.driver().execute(sql)

    def joins(self) -> Joins | None:
        return Joins.of(self._connection)

    def watch_end(self, awaited: bool) -> Joins:
        """A TestCase never commits, so there the application's outermost block stands for the transaction."""
        if joins := Joins.of(self._connection):
            return joins
        blocks = self._connection.atomic_blocks
        of_test = sum(block._from_testcase for block in blocks)
        joins = Joins(self._connection, _end_after, _ENDS, _SAVEPOINT_ENDS if of_test else ())
        joins.handled = sys.exc_info()[1]
        joins.depth = max(min(of_test + 1, len(blocks)), 1)
        return joins
