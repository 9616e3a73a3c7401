# SPDX-License-Identifier: MIT
"""Finds the adapter for the class of a bare driver's connection."""

import functools

from .async_driver import AsyncDriver
from .driver import Driver
from .mysql import Aiomysql, Asyncmy, MySQLdb, PyMySQL
from .postgresql import Asyncpg, AsyncPsycopg, Psycopg, Psycopg2
from .sqlite import Aiosqlite, SQLite

_DRIVERS: dict[str, type[Driver]] = {
    "sqlite3.Connection": SQLite,
    "psycopg.Connection": Psycopg,
    "psycopg2.connection": Psycopg2,
    "pymysql.Connection": PyMySQL,
    "MySQLdb.Connection": MySQLdb,
}
_ASYNC_DRIVERS: dict[str, type[AsyncDriver]] = {
    "asyncpg.Connection": Asyncpg,
    "asyncpg.PoolConnectionProxy": Asyncpg,
    "psycopg.AsyncConnection": AsyncPsycopg,
    "aiomysql.Connection": Aiomysql,
    "asyncmy.Connection": Asyncmy,
    "aiosqlite.Connection": Aiosqlite,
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


@functools.lru_cache
def async_driver_class(kind: type) -> type[AsyncDriver] | None:
    return next((_ASYNC_DRIVERS[name] for name in class_names(kind) if name in _ASYNC_DRIVERS), None)
