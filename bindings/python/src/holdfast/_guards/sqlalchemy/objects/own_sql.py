# SPDX-License-Identifier: MIT
"""Which tables with a version a session's statements use. Only their text also covers plain SQL and a connection."""

import re
from collections.abc import Iterable
from functools import lru_cache
from typing import Any
from weakref import WeakKeyDictionary, WeakSet

from ...._native import steady_ns
from ...sql.statements import is_write

_USES = r"\b(?:FROM|JOIN|UPDATE|ONLY|IGNORE|USING)[\s(]+|,\s*"
_WRITES = r"\b(?:UPDATE|ONLY|IGNORE|INTO|JOIN)\s+"
_CHANGES = re.compile(r"\b(?:UPDATE|REPLACE)\b", re.I)  # a plain INSERT gives no row a new version

_tables: frozenset[str] = frozenset()
_sessions: WeakKeyDictionary[Any, WeakSet[Any]] = WeakKeyDictionary()  # by connection
_changed_at: WeakKeyDictionary[Any, dict[str, int]] = WeakKeyDictionary()  # by session and table
_flushed: WeakKeyDictionary[Any, frozenset[str]] = WeakKeyDictionary()  # by session: those that its flush is updating


@lru_cache(maxsize=1024)
def _tables_of(mapper: Any) -> frozenset[str]:
    return frozenset(table.name for table in mapper.tables)


@lru_cache(maxsize=1024)
def _pattern(verbs: str, table: str) -> re.Pattern[str]:
    return re.compile(rf"""(?:{verbs})(?:[^\s.,]+\.)?["`\[]?{re.escape(table)}(?!\w|["`\]]?\.)""", re.I)


def watch(mapper: Any) -> None:
    global _tables
    while not _tables_of(mapper) <= _tables:
        _tables |= _tables_of(mapper)


def note_begin(session: Any, _transaction: object, connection: Any) -> None:
    _sessions.setdefault(connection, WeakSet()).add(session)


def sessions_of(connection: Any) -> Iterable[Any]:
    return _sessions.get(connection, ())


def uses(sql: str, mapper: Any) -> bool:
    return any(_pattern(_USES, table).search(sql) for table in _tables_of(mapper))


def note_flush(session: Any, mapper: Any | None) -> None:
    """The flush updates objects of this class now, or no longer. Those get their new versions from it."""
    if mapper and mapper.version_id_col is not None:
        _flushed[session] = _tables_of(mapper)
    elif _flushed:
        _flushed.pop(session, None)


def note_statement(connection: Any, sql: str, _parameters: object) -> None:
    if _tables and is_write(sql) and _CHANGES.search(sql):
        lowered = sql.lower()
        written = {table for table in _tables if table.lower() in lowered and _pattern(_WRITES, table).search(sql)}
        for session in sessions_of(connection) if written else ():
            tables = written.difference(_flushed.get(session, ()))
            _changed_at.setdefault(session, {}).update(dict.fromkeys(tables, steady_ns()))


def note_version(state: Any) -> None:
    """The object has its row's version now."""
    if state.mapper.version_id_col is not None:
        state.holdfast_version_at = steady_ns()


def may_have_changed(state: Any) -> bool:
    """Return whether the session's own SQL has updated the object's table since the object got its version."""
    times, since = _changed_at.get(state.session, {}), getattr(state, "holdfast_version_at", 0)
    return any(times.get(table, 0) > since for table in _tables_of(state.mapper))
