# SPDX-License-Identifier: MIT
"""Finds the adapter for an application's connection, and the way to call its methods from a flow."""

import functools
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import AbstractContextManager, asynccontextmanager
from typing import Any

from .._errors import Unsupported
from .django.database import Django
from .drivers.database import Database
from .drivers.lookup import async_driver_class, class_names, driver_class
from .drivers.versions import check_libraries
from .sqlalchemy.database import SQLAlchemyConnection, SQLAlchemySession
from .support.blocking import awaiting

Call = Callable[..., Awaitable[Any]]  # takes a method of the adapter, and its arguments
Adapt = Callable[[Any], Database]


async def _blocking(method: Callable[..., object], *arguments: object) -> object:
    return method(*arguments)


async def _in_greenlet(method: Callable[..., object], *arguments: object) -> object:
    """For the blocking object behind an async one of SQLAlchemy."""
    from sqlalchemy.util import greenlet_spawn

    return await greenlet_spawn(method, *arguments)


def for_async_with(manager: Any) -> Any:
    return manager if hasattr(manager, "__aenter__") else _entered_in_greenlet(manager)


@asynccontextmanager
async def _entered_in_greenlet(manager: AbstractContextManager[None]) -> AsyncIterator[None]:
    await _in_greenlet(manager.__enter__)
    try:
        yield
    except BaseException as error:
        await _in_greenlet(manager.__exit__, type(error), error, error.__traceback__)
        raise
    await _in_greenlet(manager.__exit__, None, None, None)


def _of_this_thread(connection: Any) -> Any:
    """A decorator may have got the connection of the thread that imported its module."""
    from django.db import connections

    if connection.allow_thread_sharing or connection.alias not in connections:
        return connection
    own = connections[connection.alias]
    return connection if connection._thread_ident == own._thread_ident else own


_FRAMEWORKS: dict[str, tuple[Adapt, Call]] = {
    "django.ConnectionProxy": (lambda db: Django(db.execute_wrapper.__self__), _blocking),
    "django.BaseDatabaseWrapper": (lambda db: Django(_of_this_thread(db)), _blocking),
    "sqlalchemy.scoped_session": (lambda db: SQLAlchemySession(db()), _blocking),
    "sqlalchemy.Session": (SQLAlchemySession, _blocking),
    "sqlalchemy.Connection": (SQLAlchemyConnection, _blocking),
    "sqlalchemy.async_scoped_session": (lambda db: SQLAlchemySession(db().sync_session), _in_greenlet),
    "sqlalchemy.AsyncSession": (lambda db: SQLAlchemySession(db.sync_session), _in_greenlet),
    "sqlalchemy.AsyncConnection": (lambda db: SQLAlchemyConnection(db.sync_connection), _in_greenlet),
}


@functools.lru_cache
def _find_adapter(kind: type) -> tuple[Adapt, Call]:
    check_libraries(class_names(kind))
    for name in class_names(kind):
        if name in _FRAMEWORKS:
            return _FRAMEWORKS[name]
    driver = async_driver_class(kind)
    return (driver, awaiting) if driver else (driver_class(kind), _blocking)


@functools.lru_cache
def _adapter(kind: type, awaited: bool) -> tuple[Adapt, Call]:
    (adapt, call), name = _find_adapter(kind), class_names(kind)[0]
    if awaited and call is _blocking:
        raise TypeError(
            f"{name} is not async, and would block the event loop; pass an async connection, or make the blocking "
            "call in a thread, as with asyncio.to_thread or sync_to_async"
        )
    if not awaited and call is not _blocking:
        raise TypeError(f"{name} is async; use async with, or await the method whose name ends in _async")
    return adapt, call


def is_async(db: Any) -> bool:
    return _find_adapter(db.__class__)[1] is not _blocking


def require_dialect(dialect: str) -> None:
    if dialect not in ("postgresql", "mysql", "sqlite"):
        raise Unsupported(f"there are guards for PostgreSQL, MySQL, MariaDB and SQLite, but not for {dialect}")


def database_of(db: Any, awaited: bool) -> tuple[Database, Call]:
    adapt, call = _adapter(db.__class__, awaited)
    database = adapt(db)
    require_dialect(database.dialect)
    database.listen()
    return database, call
