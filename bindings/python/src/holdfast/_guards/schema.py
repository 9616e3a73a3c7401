# SPDX-License-Identifier: MIT
"""Installs and prunes the guards of a database."""

from __future__ import annotations

import re
from collections.abc import Iterator
from itertools import count
from typing import Any

from .. import _native
from .._errors import InvalidArgument, TransactionError, Unsupported
from .._options import Seconds, to_ms
from .adapters import database_of
from .refusals import installing, needed_repair, raise_if_schema_error
from .support.blocking import complete
from .transactions.steps import refuse_open

_INSTALL_ADVICE = "Use engine.connect(), not begin(); in an Alembic revision, holdfast.alembic.install_guards()"
MYSQL_EXISTING = _native.guard_statement("mysql", "existing")
MYSQL_TOO_OLD = _native.guard_statement("mysql", "too_old")


def check_version(answer: object) -> None:
    """Raise Unsupported if the answer to MYSQL_TOO_OLD is a message."""
    if "MySQL" in str(answer):
        raise Unsupported(str(answer))


def statements(dialect: str, existing: object) -> Iterator[str]:
    """Leave out what the answer to MYSQL_EXISTING lists, because MySQL would wait for open transactions."""
    for index in count():
        if not (statement := _native.guard_schema(dialect, index)):
            return
        name = re.search(r"IF NOT EXISTS (holdfast_\w+)", statement)
        if not name or f"<{name[1]}>" not in str(existing):
            yield statement


def mysql_script() -> list[str]:
    """The statements for a database that cannot be asked what it has. `first` creates the procedure that waits."""
    first, *rest = statements("mysql", "")
    waits = [_native.guard_statement("mysql", name) for name in ("await_guards", "await_marks", "limit_wait")]
    check, restore = (_native.guard_statement("mysql", name) for name in ("check_version", "restore_wait"))
    return [check, first, *waits, *rest, restore]


def silence_s(take_over: Seconds) -> int:
    seconds, rest_ms = divmod(to_ms("take_over", take_over), 1000)
    if isinstance(take_over, bool) or rest_ms or not 1 <= seconds <= 86400:
        raise InvalidArgument(f"take_over must be whole seconds from 1 to 86400, such as 30, not {take_over!r}")
    return seconds


def take_over_statements(dialect: str, take_over: Seconds | None) -> list[str]:
    if take_over is None:
        return []
    if dialect == "sqlite":
        raise Unsupported("only PostgreSQL and MySQL have take-over; on SQLite, leave out take_over")
    return [f"{'CALL' if dialect == 'mysql' else 'SELECT'} holdfast_take_over({silence_s(take_over)})"]


async def _install(db: Any, take_over: Seconds | None, awaited: bool) -> None:
    database, call = database_of(db, awaited)
    setting = take_over_statements(database.dialect, take_over)
    if not await call(database.is_idle, True):
        refuse_open(_INSTALL_ADVICE)
    is_mysql = database.dialect == "mysql"
    if is_mysql:
        check_version((await call(database.query_catalog, MYSQL_TOO_OLD))[0])
    existing = (await call(database.query_catalog, MYSQL_EXISTING))[0] if is_mysql else ""
    try:
        with installing():
            for statement in statements(database.dialect, existing):
                await call(database.execute_alone, statement)
        for statement in setting:
            await call(database.execute_alone, statement)
    except Exception as error:
        if not (repair := needed_repair(error)):
            raise
        if is_mysql:  # without autocommit, the check has begun a transaction
            await call(database.execute_alone, "ROLLBACK")
        raise TransactionError(repair) from error


async def _prune(db: Any, awaited: bool) -> None:
    database, call = database_of(db, awaited)
    if not await call(database.is_idle, True):
        refuse_open("In Django, stay outside of atomic() and ATOMIC_REQUESTS")
    if database.dialect == "sqlite":
        return
    try:
        await call(database.execute_alone, "CALL holdfast_prune()")
    except Exception as error:
        raise_if_schema_error(error)
        raise


def install_guards(db: Any, *, take_over: Seconds | None = None) -> None:
    """Create or upgrade the tables and routines that `transaction()`, `join()` and `once_in()` need.

    It is safe at each start, and if the schema is current, it needs no right to create anything. It raises
    TransactionError if the schema is not current and this connection may not change it, or if the schema needs a
    repair, as when its tables were dropped.

    `db` is a blocking connection or session, as for `Lock.transaction()`. If it has an open transaction, the call
    raises TransactionError.

    `take_over` lets the next holder end a transaction that has been silent for this long; see
    docs/operation/take-over.md. It takes whole seconds from 1 to 86400. Without it, the database's setting stays.
    SQLite has no take-over, and raises Unsupported.
    """
    complete(_install(db, take_over, awaited=False))


async def install_guards_async(db: Any, *, take_over: Seconds | None = None) -> None:
    """Like `install_guards()`, also with `take_over`, but `db` is an async connection or session."""
    await _install(db, take_over, awaited=True)


def prune_guards(db: Any) -> None:
    """Delete the marks that have expired, and the guards' rows of names that have not been guarded for 8 days.

    Call this about once a day. SQLite prunes by itself, so there the call deletes nothing.

    `db` is a blocking connection or session, as for `Lock.transaction()`. If it has an open transaction, the call
    raises TransactionError.
    """
    complete(_prune(db, awaited=False))


async def prune_guards_async(db: Any) -> None:
    """Like `prune_guards()`, but `db` is an async connection or session."""
    await _prune(db, awaited=True)
