# SPDX-License-Identifier: MIT
"""Remembers which databases have the routines that open and close a block, and let the application call them."""

from __future__ import annotations

from contextlib import suppress
from weakref import WeakKeyDictionary

from ..._options import FOREVER, now_ms
from ..adapters import Call
from ..drivers.database import Database

_RECHECK_MS = 60_000  # a running program notices an upgrade after this time
_POSTGRESQL_PROBE = (
    "SELECT 1 WHERE has_function_privilege(to_regproc('holdfast_open'), 'EXECUTE') "
    "AND has_function_privilege(to_regproc('holdfast_close'), 'EXECUTE')"
)

# By origin, and then by the statement that opens a block: the answer, and its expiry.
_known: WeakKeyDictionary[object, dict[str, tuple[bool, int]]] = WeakKeyDictionary()


async def may_have_routines(database: Database, call: Call, opening: str) -> bool:
    """A failed call would abort PostgreSQL's transaction, so that server is asked first. On MySQL it does no harm."""
    with suppress(KeyError, TypeError):  # an application's proxy may allow no weak reference
        has_routines, until_ms = _known[database.origin][opening]
        if now_ms() < until_ms:
            return has_routines
    if database.dialect != "postgresql":
        return True
    has_routines = await call(database.execute, _POSTGRESQL_PROBE, ()) is not None
    note(database, opening, has_routines)
    return has_routines


def note(database: Database, opening: str, has_routines: bool) -> None:
    until_ms = FOREVER if has_routines else now_ms() + _RECHECK_MS
    with suppress(TypeError):
        _known.setdefault(database.origin, {})[opening] = has_routines, until_ms


def forget_all() -> None:
    """Call this after an installation."""
    _known.clear()
