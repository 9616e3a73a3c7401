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
    """Create or upgrade the guards' tables and routines in the database of a connection or session."""
    complete(_install(db, awaited=False))


async def install_guards_async(db: Any) -> None:
    """Like install_guards(), for an async connection or session."""
    await _install(db, awaited=True)


def prune_guards(db: Any) -> None:
    """Delete expired marks, and guards that were not used for 8 days. SQLite does that by itself."""
    complete(_prune(db, awaited=False))


async def prune_guards_async(db: Any) -> None:
    """Like prune_guards(), for an async connection or session."""
    await _prune(db, awaited=True)
