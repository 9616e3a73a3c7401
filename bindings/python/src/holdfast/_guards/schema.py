# SPDX-License-Identifier: MIT
"""Installs and prunes the guards of a database."""

import re
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import ExitStack, asynccontextmanager, suppress
from functools import partial
from itertools import count
from typing import Any

from .. import _native
from .._errors import InvalidArgument, Unsupported
from .._options import Seconds, to_ms
from .adapters import Call, database_of
from .drivers.database import Database
from .refusals import installing, raise_if_schema_error
from .support.blocking import awaiting, complete
from .transactions.steps import refuse_open

_INSTALL_ADVICE = "Use engine.connect(), not begin(); in an Alembic revision, holdfast.alembic.install_guards()"


def _all_of(statement_at: Callable[[int], str | None]) -> Iterator[str]:
    for index in count():
        if not (statement := statement_at(index)):
            return
        yield statement


def statements(dialect: str) -> list[str]:
    return list(_all_of(partial(_native.guard_schema, dialect)))


def _replacement(statement: str) -> list[str]:
    definition = statement.partition("CREATE PROCEDURE IF NOT EXISTS ")[2]
    name = definition.partition("(")[0]
    steps = _all_of(_native.guard_replacement)
    return [step.replace("NAME", name).replace("DEFINITION", definition) for step in steps]


def mysql_script() -> list[str]:
    """The statements for a database that cannot be asked what it has, as in `holdfast schema --guards --replace`.

    `first` creates the procedure that waits, and `last` is the check. Each procedure that has a revision is replaced.
    """
    first, *rest, last = statements("mysql")
    waits = [_native.guard_statement("mysql", name) for name in ("await_guards", "await_marks", "limit_wait")]
    check, restore = (_native.guard_statement("mysql", name) for name in ("check_version", "restore_wait"))
    replacing = [step for each in (first, *rest) if "COMMENT 'revision " in each for step in _replacement(each)]
    return [check, first, *waits, *rest, restore, *replacing, last]


async def apply(
    dialect: str, query: Callable[[str], Any], execute: Callable[[str], Any], call: Call = awaiting
) -> None:
    """Install the schema through these functions, which must use one connection. `query` returns a row.

    On MySQL, this leaves out what is current, because the server would wait for open transactions.
    """
    existing = ""
    if dialect == "mysql":
        (too_old,) = await call(query, _native.guard_statement("mysql", "too_old"))
        if "MySQL" in str(too_old):
            raise Unsupported(str(too_old))
        existing = str((await call(query, _native.guard_statement("mysql", "existing")))[0])
    with installing():
        for statement in statements(dialect):
            found = re.search(r"IF NOT EXISTS (holdfast_\w+)", statement)
            if found and f"({found[1]})" in existing:
                await _replace(_replacement(statement), partial(call, execute))
            elif not found or f"<{found[1]}>" not in existing:
                await call(execute, statement)


async def _replace(steps: list[str], execute: Callable[[str], Awaitable[object]]) -> None:
    """The last step restores the session."""
    try:
        for step in steps:
            await execute(step)
    except Exception:
        with suppress(Exception):
            await execute(steps[-1])
        raise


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


@asynccontextmanager
async def _one_connection(database: Database, call: Call, advice: str) -> AsyncIterator[None]:
    if not await call(database.is_idle, True):
        refuse_open(advice)
    stack = ExitStack()
    try:
        await call(lambda: stack.enter_context(database.one_connection()))
        yield
    except Exception:
        if database.dialect == "mysql":  # without autocommit, a query has begun a transaction
            with suppress(Exception):
                await call(database.execute_alone, "ROLLBACK")
        raise
    finally:
        await call(stack.close)


async def _install(db: Any, take_over: Seconds | None, awaited: bool) -> None:
    database, call = database_of(db, awaited)
    setting = take_over_statements(database.dialect, take_over)
    async with _one_connection(database, call, _INSTALL_ADVICE):
        await apply(database.dialect, database.execute, database.execute_alone, call)
        for statement in setting:
            await call(database.execute_alone, statement)


async def _prune(db: Any, awaited: bool) -> None:
    database, call = database_of(db, awaited)
    async with _one_connection(database, call, "In Django, stay outside of atomic() and ATOMIC_REQUESTS"):
        try:
            if database.dialect != "sqlite":
                await call(database.execute_alone, "CALL holdfast_prune()")
        except Exception as error:
            raise_if_schema_error(error)
            raise


def install_guards(db: Any, *, take_over: Seconds | None = None) -> None:
    """Create or upgrade the tables and routines that `transaction()`, `join()` and `once_in()` need.

    It is safe at each start, and if the schema is current, it needs no right to create anything. It raises
    TransactionError if the schema is not current and this connection may not change it, or if the schema needs a
    repair, as when its tables were dropped. On MySQL, only the account that has created a procedure may replace it.

    `db` is a blocking connection or session, as for `Lock.transaction()`. If it has an open transaction, the call
    raises TransactionError.

    The next holder of a store's lock always ends a transaction that has lost it, and has been silent for 5 s.
    `take_over` sets another time, and also lets a waiter end the silent holder of a transaction lock; see
    docs/operation/take-over.md. It takes whole seconds from 1 to 86400. Without it, the database's setting stays.
    SQLite has no take-over, and raises Unsupported.
    """
    complete(_install(db, take_over, awaited=False))


async def install_guards_async(db: Any, *, take_over: Seconds | None = None) -> None:
    """Like `install_guards()`, also with `take_over`, but `db` is an async connection or session."""
    await _install(db, take_over, awaited=True)


def prune_guards(db: Any) -> None:
    """Delete the marks that have expired, and the guards' rows of names that have not been guarded for 8 days.

    The schema does this by itself, in small steps, so no program needs this call. On SQLite, it deletes nothing.

    `db` is a blocking connection or session, as for `Lock.transaction()`. If it has an open transaction, the call
    raises TransactionError.
    """
    complete(_prune(db, awaited=False))


async def prune_guards_async(db: Any) -> None:
    """Like `prune_guards()`, but `db` is an async connection or session."""
    await _prune(db, awaited=True)
