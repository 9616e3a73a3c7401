# SPDX-License-Identifier: MIT
"""Runs a lock or a join's guard in one round trip, so that a refusal leaves the transaction usable.

The routines of MySQL and SQLite do that by themselves. PostgreSQL needs a savepoint, which travels with the guard.
"""

from contextlib import suppress

from .database import Database, Row
from .driver_state import DriverState

_SAVEPOINT = "SAVEPOINT holdfast_join"


def attempt(database: Database, driver: DriverState, sql: str, parameters: Row) -> None:
    """The parameters are a stamp or digests, and a number, which need no escaping."""
    if database.dialect != "postgresql":
        database.send(sql, parameters)
    elif driver.takes_scripts():
        _under_savepoint(database, driver, sql % tuple(map(repr, parameters)))
    else:
        with database.savepoint_without_flush():
            database.send(sql, parameters)


def _under_savepoint(database: Database, driver: DriverState, sql: str) -> None:
    try:
        database.execute(f"{_SAVEPOINT}; {sql}; RELEASE {_SAVEPOINT}")
    except BaseException:
        with suppress(Exception):  # the connection may be broken, or the transaction had failed before
            if not driver.can_commit():
                database.execute(f"ROLLBACK TO {_SAVEPOINT}; RELEASE {_SAVEPOINT}")
        raise
