# SPDX-License-Identifier: MIT
"""Proves that nothing has written or locked past SQLAlchemy, through the driver's own connection.

PostgreSQL can be asked. SQLite counts its changes. On MySQL, each statement passes the driver's method query().
"""

import re
from contextlib import suppress
from typing import Any
from weakref import WeakValueDictionary

from ..drivers.sqlite import lock_observers
from ..refusals import is_aborted
from ..sql.statements import HAS_ONLY_READ, only_reads

_START = "_holdfast_start"
_COUNTER = "_holdfast_counter"
_MYSQL_DRIVERS = ("pymysql", "mysqldb", "aiomysql", "asyncmy")
_SETTING = re.compile(r"\s*(SET\b[^(;]*|COMMIT)", re.I)  # SQLAlchemy sets an isolation level with these
_PREFIX = len("SELECT")  # the driver has put the parameters into the rest

_sqlite_users: WeakValueDictionary[int, Any] = WeakValueDictionary()  # by the id of the driver's connection


class _Counter:
    """Counts the statements since the last commit that SQLAlchemy has not announced, and that may write or lock."""

    total_changes = 0
    announced: str | None = None

    def __init__(self, driver: Any) -> None:
        self._query, self._commit = driver.query, driver.commit
        vars(driver).update({_COUNTER: self}, query=self.query, commit=self.commit)

    def commit(self) -> object:
        self.total_changes = 0
        return self._commit()

    def query(self, sql: Any, *args: object, **kwargs: object) -> object:
        announced, self.announced = self.announced, None
        if announced is None or announced[:_PREFIX] != _text(sql[:_PREFIX]):
            self.total_changes += not (_SETTING.fullmatch(text := _text(sql)) or only_reads(text))
        return self._query(sql, *args, **kwargs)


def _text(sql: str | bytes) -> str:
    return sql if isinstance(sql, str) else sql.decode("latin-1")


def note_start(connection: Any, *_: object) -> None:
    """Call this when a connection is taken, and at its rollback. A listener for its commit would cost a savepoint."""
    setattr(connection, _START, None)
    if connection.invalidated or not (connection.dialect.name == "sqlite" or _is_countable(connection)):
        return
    with suppress(Exception):  # the connection may be closed, or of an unknown class. There is then no proof
        counter = driver = connection.connection.driver_connection
        if _is_countable(connection):
            counter = vars(driver).get(_COUNTER) or _Counter(driver)
            counter.total_changes = 0
        else:
            _sqlite_users[id(driver)] = connection
        setattr(connection, _START, (counter, counter.total_changes))


def has_seen_start(connection: object) -> bool:
    return _START in vars(connection)


def note_begin(connection: Any) -> None:
    """SQLite's count goes on after a commit."""
    if connection.dialect.name == "sqlite" and (start := vars(connection).get(_START)):
        with suppress(Exception):  # the connection may be closed
            if not start[0].in_transaction:
                note_start(connection)


def _note_sqlite_lock(driver: object) -> None:
    """A lock changes no row."""
    if (connection := _sqlite_users.get(id(driver))) and vars(connection).get(_START):
        setattr(connection, _START, (driver, None))


lock_observers.append(_note_sqlite_lock)


def _is_countable(connection: Any) -> bool:
    return connection.dialect.driver in _MYSQL_DRIVERS


def announce(connection: object, sql: str) -> None:
    if (start := vars(connection).get(_START)) and isinstance(start[0], _Counter):
        start[0].announced = sql


def is_ruled_out(connection: Any) -> bool:
    if connection.dialect.name == "postgresql":
        return _ask_postgresql(connection)
    if not (start := vars(connection).get(_START)):
        return False
    counter, changes = start
    return bool(counter.total_changes == changes or not getattr(counter, "in_transaction", True))


def _ask_postgresql(connection: Any) -> bool:
    try:
        return all(connection.exec_driver_sql(HAS_ONLY_READ).one())
    except Exception as error:
        if is_aborted(error):
            return False
        raise
