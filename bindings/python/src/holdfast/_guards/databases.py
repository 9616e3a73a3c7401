# SPDX-License-Identifier: MIT
"""Finds the adapter for an application's connection, and gives it the one interface of the flows."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable, Sequence
from contextlib import AbstractAsyncContextManager, AbstractContextManager, asynccontextmanager
from typing import Any, TypeVar, cast

from .._errors import Unsupported
from .async_drivers import AsyncDatabase, async_driver_of
from .django import Django
from .drivers import Database, Row, class_names, driver_of
from .joins import Joins
from .sqlalchemy import SQLAlchemyConnection, SQLAlchemySession
from .uncommitted import Work

T = TypeVar("T")


class _Entered:
    """A blocking context manager, for async with."""

    def __init__(self, manager: AbstractContextManager[None]) -> None:
        self._manager = manager

    async def __aenter__(self) -> None:
        self._manager.__enter__()

    async def __aexit__(self, *exception: Any) -> None:
        self._manager.__exit__(*exception)


class _Blocking(AsyncDatabase):
    _is_awaited = False

    def __init__(self, database: Database) -> None:
        self._database = database
        self.dialect, self.identity, self.placeholder = database.dialect, database.identity, database.placeholder
        self.pool = database.pool

    async def _call(self, method: Callable[..., T], *arguments: object) -> T:
        return method(*arguments)

    def _within(self, manager: AbstractContextManager[None]) -> AbstractAsyncContextManager[None]:
        return _Entered(manager)

    def hides_failure(self) -> bool:
        return self._database.hides_failure()

    def check_saves(self) -> Callable[[], None]:
        return self._database.check_saves()

    def transaction(self) -> AbstractAsyncContextManager[None]:
        return self._within(self._database.transaction())

    def savepoint(self) -> AbstractAsyncContextManager[None]:
        return self._within(self._database.savepoint())

    async def is_idle(self, may_ask: bool) -> bool:
        return self._database.is_idle(may_ask)

    async def in_transaction(self) -> bool:
        return self._database.in_transaction()

    async def execute(self, sql: str, parameters: Row = ()) -> Row | None:
        return await self._call(self._database.execute, sql, parameters)

    async def execute_alone(self, sql: str) -> None:
        await self._call(self._database.execute_alone, sql)

    async def refresh(self, objects: Sequence[object], expire: bool, strict: bool) -> None:
        await self._call(self._database.refresh, objects, expire, strict)

    def is_enclosed(self) -> bool:
        return self._database.is_enclosed()

    def expect_commit(self, job: Work) -> None:
        self._database.expect_commit(job)

    async def refuse_other_binds(self) -> None:
        await self._call(self._database.refuse_other_binds)

    async def commit_last(self, name: str) -> None:
        await self._call(self._database.commit_last, name)

    async def begin_join(self, strict: bool) -> None:
        await self._call(self._database.begin_join, strict)

    async def attempt(self, sql: str, parameters: Row) -> None:
        await self._call(self._database.attempt, sql, parameters)

    async def pragma(self, sql: str) -> Row | None:
        return await self._call(self._database.pragma, sql)

    async def cancel_join(self) -> None:
        await self._call(self._database.cancel_join)

    def joins(self) -> Joins | None:
        return self._database.joins()

    def has_changes(self) -> bool:
        return self._database.has_changes()

    def refuse_changes(self) -> None:
        self._database.refuse_changes()

    async def watch_end(self) -> Joins:
        return await self._call(self._database.watch_end, self._is_awaited)


class _InGreenlet(_Blocking):
    """The blocking object behind an async one of SQLAlchemy."""

    _is_awaited = True

    async def _call(self, method: Callable[..., T], *arguments: object) -> T:
        from sqlalchemy.util import greenlet_spawn

        return cast(T, await greenlet_spawn(method, *arguments))

    def note_objects(self) -> None:
        """Only a blocking session can load an expired object when it is used."""
        self._database.note_objects()

    async def restore_objects(self) -> None:
        await self._call(self._database.restore_objects)

    @asynccontextmanager
    async def _within(self, manager: AbstractContextManager[None]) -> AsyncIterator[None]:
        await self._call(manager.__enter__)
        try:
            yield
        except BaseException as error:
            await self._call(manager.__exit__, type(error), error, error.__traceback__)
            raise
        await self._call(manager.__exit__, None, None, None)


def _of_this_thread(connection: Any) -> Any:
    """A decorator may have got the connection of the thread that imported its module."""
    from django.db import connections

    if connection.allow_thread_sharing or connection.alias not in connections:
        return connection
    own = connections[connection.alias]
    return connection if connection._thread_ident == own._thread_ident else own


def _blocking(db: Any, names: list[str]) -> Database:
    if "django.ConnectionProxy" in names:
        return Django(db._connections[db._alias])
    if "django.BaseDatabaseWrapper" in names:
        return Django(_of_this_thread(db))
    if "sqlalchemy.scoped_session" in names:
        return SQLAlchemySession(db())
    if "sqlalchemy.Session" in names:
        return SQLAlchemySession(db)
    return SQLAlchemyConnection(db) if "sqlalchemy.Connection" in names else driver_of(db)


def _async(db: Any, names: list[str]) -> AsyncDatabase | None:
    if "sqlalchemy.async_scoped_session" in names:
        return _InGreenlet(SQLAlchemySession(db().sync_session))
    if "sqlalchemy.AsyncSession" in names:
        return _InGreenlet(SQLAlchemySession(db.sync_session))
    if "sqlalchemy.AsyncConnection" in names:
        return _InGreenlet(SQLAlchemyConnection(db.sync_connection))
    return async_driver_of(db)


def require_dialect(dialect: str) -> None:
    if dialect not in ("postgresql", "mysql", "sqlite"):
        raise Unsupported(f"there are guards for PostgreSQL, MySQL, MariaDB and SQLite, but not for {dialect}")


def database_of(db: Any, awaited: bool) -> AsyncDatabase:
    names = class_names(db.__class__)
    database = _async(db, names) or _Blocking(_blocking(db, names))
    if awaited and type(database) is _Blocking:
        raise TypeError(
            f"{names[0]} is not async, and would block the event loop; pass an async connection, or make the blocking "
            "call in a thread, as with asyncio.to_thread or sync_to_async"
        )
    if not awaited and type(database) is not _Blocking:
        raise TypeError(f"{names[0]} is async; use async with, or await the method whose name ends in _async")
    require_dialect(database.dialect)
    return database
