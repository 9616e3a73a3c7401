# SPDX-License-Identifier: MIT
"""The library's statements, as a driver takes them. A server gets only ASCII, so no charset can merge two keys."""

from __future__ import annotations

import functools
import re
from collections.abc import Sequence
from itertools import count

from ... import _native

# The lookahead rejects most statements at their first letters.
BLANKS = r"(?!SE|UP|IN|DE|CA)(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*"
_ENDS = r"COMMIT|END|ABORT|ROLLBACK(?!\s+((WORK|TRANSACTION)\s+)?TO)"
ENDS = re.compile(rf"{BLANKS}({_ENDS})\b", re.I)
MYSQL_ENDS = re.compile(
    rf"{BLANKS}({_ENDS}|BEGIN(?!\s+NOT)|START|TRUNCATE|ALTER|RENAME|LOCK"
    r"|(CREATE|DROP)(?!\s+(OR\s+REPLACE\s+)?TEMPORARY))\b",
    re.I,
)

_TEXT = {
    "postgresql": "convert_from(decode({}, 'hex'), 'UTF8')",
    "mysql": "CONVERT(UNHEX(CONVERT({} USING ascii)) USING utf8mb4)",
}
# Without a limit in milliseconds, the session's own timeout applies. PostgreSQL's 0 means for ever.
_WAIT = {
    "postgresql": "coalesce({}::bigint, "
    "nullif(1000 * extract(epoch FROM current_setting('lock_timeout')::interval), 0)::bigint, 2147483647)",
    "mysql": "COALESCE({}, 1000 * @@innodb_lock_wait_timeout)",
}

# By statement and position: the expression that a server evaluates in place of a parameter.
_EXPRESSIONS = {"mark": {0: _TEXT}, "open": {5: _WAIT}, "begin": {5: _WAIT}}


@functools.cache
def statement(dialect: str, name: str, placeholder: str | None) -> str:
    expressions, positions = _EXPRESSIONS.get(name, {}), count()

    def parameter(found: re.Match[str]) -> str:
        expression = expressions.get(next(positions), {}).get(dialect, "{}")
        return expression.format(placeholder or found[0])

    return re.sub(r"\?|\$\d", parameter, _native.guard_statement(dialect, name))


def parameters_of(dialect: str, name: str, values: Sequence[object]) -> tuple[object, ...]:
    """Turn the keys among these values into the digits that statement() expects."""
    parameters = list(values)
    for position, expression in _EXPRESSIONS.get(name, {}).items():
        value = parameters[position]
        if dialect in expression and isinstance(value, (str, bytes)):
            parameters[position] = to_bytes(value).hex()
    return tuple(parameters)


def text_literal(dialect: str, text: str) -> str:
    """Return an expression that compares with the keys of marks by its bytes."""
    digits = f"'{text.encode().hex()}'"
    return {"mysql": "X{}", "sqlite": "CAST(X{} AS TEXT)"}.get(dialect, _TEXT["postgresql"]).format(digits)


def start_of(sql: object) -> str:
    return sql if isinstance(sql, str) else sql[:200].decode("latin-1") if isinstance(sql, bytes) else ""


def to_bytes(value: str | bytes | memoryview | None) -> bytes:
    """The type of a column's value depends on the driver and its options."""
    return value.encode() if isinstance(value, str) else bytes(value or b"")
