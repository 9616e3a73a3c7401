# SPDX-License-Identifier: MIT
"""Installs and prunes the guards of a database."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count, takewhile
from typing import Any, cast

from .. import _native
from . import upgrades
from .blocking import complete
from .databases import database_of
from .flow import refuse_open

_INSTALL_ADVICE = "Use engine.connect(), not begin(); in an Alembic revision, holdfast.alembic.install_guards()"


def statements(dialect: str) -> Iterator[str]:
    return cast("Iterator[str]", takewhile(bool, (_native.guard_schema(dialect, index) for index in count())))


async def _install(db: Any, awaited: bool) -> None:
    database, call = database_of(db, awaited)
    if not await call(database.is_idle, True):
        refuse_open(_INSTALL_ADVICE)
    for statement in statements(database.dialect):
        await call(database.execute_alone, statement)
    upgrades.forget_all()


async def _prune(db: Any, awaited: bool) -> None:
    database, call = database_of(db, awaited)
    if not await call(database.is_idle, True):
        refuse_open("In Django, stay outside of atomic() and ATOMIC_REQUESTS")
    if database.dialect != "sqlite":
        await call(database.execute_alone, "CALL holdfast_prune()")


def install_guards(db: Any) -> None:
    """Create or upgrade the tables and routines that `transaction()`, `join()` and `once_in()` need.

    Call this when you deploy, and again after each upgrade of Holdfast. A repeated call does no harm.

    `db` is a blocking connection or session, as for `Lock.transaction()`. If it has an open transaction, the call
    raises TransactionError.
    """
    complete(_install(db, awaited=False))


async def install_guards_async(db: Any) -> None:
    """Like `install_guards()`, but `db` is an async connection or session."""
    await _install(db, awaited=True)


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
