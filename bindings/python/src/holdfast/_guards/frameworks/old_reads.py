# SPDX-License-Identifier: MIT
"""Tells whether MySQL's snapshot has given some queries what the latest commits would give them.

Each query runs again, once in the snapshot and once as a locking read. That read waits for nobody, and its shared locks
last until the transaction ends.
"""

import re
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import closing
from functools import partial
from typing import Any

from ..sql.statements import only_reads

Read = tuple[str, object]  # a query and its parameters

_LOCK = " /*!80000 FOR SHARE */ /*M! LOCK IN SHARE MODE */ NOWAIT"
_TOKENS = re.compile(r"""'[^']*'|"[^"]*"|`[^`]*`|%\(\w+\)s|\(\s*SELECT\b|[()]|\w+|[\\#;]|--|/\*""", re.I)
_FROM = re.compile(r"\b(?:FROM|TABLE)\b", re.I)
_UNCLEAR = frozenset({"\\", "#", ";", "--", "/*", "UNION", "EXCEPT", "INTERSECT"})


def are_current(connection: Any, reads: Iterable[Read]) -> bool:
    """`connection` is the driver's. A row that another transaction is changing gives that driver's error."""
    return all(_is_current(partial(_rows, connection, values), sql.rstrip("; \t\r\n")) for sql, values in reads)


def _is_current(rows: Callable[[str], list[Any]], sql: str) -> bool:
    """No locking clause reaches into a stored function, or into each part of a view."""
    if only_reads(sql) and not _FROM.search(sql):  # it uses no table, but may tell the time
        return True
    locking = only_reads(sql) and _with_locks(sql)
    if not locking or _uses_view(rows(f"EXPLAIN FORMAT=TRADITIONAL {sql}"), locking):
        return False
    return Counter(map(repr, rows(sql))) == Counter(map(repr, rows(locking)))


def _uses_view(plan: list[Any], locking: str) -> bool:
    """A view adds a SELECT or a table that the query does not name."""
    words, selects = set(re.findall(r"\w+", locking.lower())), locking.count(_LOCK)
    tables = [table.lower() for _, _, table, *_ in plan if table and not table.startswith("<")]
    return any(int(row[0] or 0) > selects for row in plan) or not words.issuperset(re.findall(r"\w+", " ".join(tables)))


def _with_locks(sql: str) -> str | None:
    """A locking clause holds only for its own SELECT, so each subquery gets one. Return None if that is not sure."""
    parts, start = [], 0
    is_subquery: list[bool] = []  # for each open parenthesis
    for token in _TOKENS.finditer(sql):
        text = token[0].upper()
        if text in _UNCLEAR or (text[0] in "'\"" and "\\" in text) or (text == "SELECT" and is_subquery):
            return None
        if text[0] == "(":
            is_subquery.append(text != "(")
        elif text == ")" and is_subquery and is_subquery.pop():
            parts.append(sql[start : token.start()])
            start = token.start()
    return _LOCK.join([*parts, sql[start:]]) + _LOCK


def _rows(connection: Any, parameters: object, sql: str) -> list[Any]:
    with closing(connection.cursor()) as cursor:
        cursor.execute(sql, parameters)
        return list(cursor.fetchall())
