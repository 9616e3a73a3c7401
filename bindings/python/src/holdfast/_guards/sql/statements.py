# SPDX-License-Identifier: MIT
"""The library's statements, as a driver takes them. A server gets only ASCII, so no charset can merge two keys."""

import functools
import re
from collections.abc import Sequence
from itertools import count

from ... import _native

# The lookahead rejects most statements at their first letters.
BLANKS = r"(?!SE|UP|IN|DE|CA)(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*"
_ENDS = r"COMMIT|END|ABORT|ROLLBACK(?!\s+((WORK|TRANSACTION)\s+)?TO)"
ENDS = re.compile(rf"{BLANKS}({_ENDS})\b", re.I)
COMMITS = re.compile(rf"{BLANKS}(COMMIT|END)\b", re.I)
MYSQL_ENDS = re.compile(
    rf"{BLANKS}({_ENDS}|BEGIN(?!\s+NOT)|START|TRUNCATE|ALTER|RENAME|LOCK"
    r"|(CREATE|DROP)(?!\s+(OR\s+REPLACE\s+)?TEMPORARY))\b",
    re.I,
)
_COMMENTS = r"(?:\s|--[^\n]*\n|/\*(?:[^*]|\*(?!/))*\*/)*"
_WRITES = re.compile(
    rf"{_COMMENTS}(?:INSERT|UPDATE|DELETE|REPLACE|MERGE|TRUNCATE|CALL|WITH\b.*[()]\s*(?:INSERT|UPDATE|DELETE|MERGE))\b"
    r"(?!\s+(?:INTO\s+)?holdfast_)",  # SQLite's guards are writes
    re.I | re.S,
)
_CONTROLS = re.compile(rf"{_COMMENTS}(?:SAVEPOINT|RELEASE|ROLLBACK|BEGIN|COMMIT|SET|SHOW|PRAGMA)\b", re.I)
_QUERIES = re.compile(rf"{_COMMENTS}[(\s]*(?:SELECT|WITH)\b", re.I)
_LOCKS = re.compile(r"\b(?:UPDATE|FOR\s+(?:KEY\s+)?SHARE|SHARE\s+MODE|INTO)\b", re.I)
_QUOTED = re.compile(r"""'[^']*'|("[^"]*"|`[^`]*`)""")
_UNCLEAR_QUOTES = re.compile(r"[\\#\[]|--|/\*|\$(?![\d.])")  # after these, the dialects disagree on what is a literal
_SECOND_STATEMENT = re.compile(r";\s*\S")
_CALLS = re.compile(r"""([\w.`"]+)\s*\(""")
# The words that may precede a parenthesis in a statement that only reads. Any other function may write or lock.
_HARMLESS = re.compile(
    r"select|from|join|on|using|where|having|by|and|or|not|in|any|all|exists|as|union|except|intersect|distinct|between"
    r"|like|case|when|then|else|over|filter|lateral|values|row|cast|(var)?char|numeric|decimal|count|sum|min|max|avg"
    r"|coalesce|ifnull|nullif|if|greatest|least|abs|round|lower|upper|length|trim|concat|substr(ing)?|now|date|extract"
    r"|row_number|json_(extract|unquote|contains|length|object|array)|md5|sha[12]?|hex|unhex|(to|from)_base64|encode"
    r"|decode|bin_to_uuid|uuid_to_bin|utc_(timestamp|date|time)|current_(timestamp|date|time)|cur(date|time)|datetime"
    r"|unix_timestamp|from_unixtime|date_(format|add|sub|trunc)|datediff|timestamp(add|diff)|convert(_tz)?|interval"
    r"|year|month|day|hour|minute|second|binary|(char|octet)_length|concat_ws|group_concat|replace|left|right|[lr]trim"
    r"|locate|instr|position|find_in_set|floor|ceil(ing)?|mod|isnull|(dense_)?rank",
    re.I,
)

# For PostgreSQL
HAS_ONLY_READ = (
    "SELECT txid_current_if_assigned() IS NULL AND NOT EXISTS (SELECT FROM pg_locks WHERE pid = pg_backend_pid() "
    "AND locktype <> 'virtualxid' AND mode NOT IN ('AccessShareLock', 'SIReadLock'))"
)

_TEXT = {
    "postgresql": "convert_from(decode({}, 'hex'), 'UTF8')",
    "mysql": "CONVERT(UNHEX(CONVERT({} USING ascii)) USING utf8mb4)",
}

# By statement and position: the expression that a server evaluates in place of a parameter.
_EXPRESSIONS = {
    "mark": {0: _TEXT},
    "lock": {0: {"postgresql": "CAST({} AS text)"}},  # an old schema would take a literal for an array
}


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
        if expression is _TEXT and dialect in expression and isinstance(value, (str, bytes)):
            parameters[position] = to_bytes(value).hex()
    return tuple(parameters)


def text_literal(dialect: str, text: str) -> str:
    """Return an expression that compares with the keys of marks by its bytes."""
    digits = f"'{text.encode().hex()}'"
    return {"mysql": "X{}", "sqlite": "CAST(X{} AS TEXT)"}.get(dialect, _TEXT["postgresql"]).format(digits)


def is_write(sql: object) -> bool:
    return isinstance(sql, str) and bool(_WRITES.match(sql))


def is_query(sql: object) -> bool:
    """Return whether this statement reads the transaction's snapshot, and locks no row."""
    return isinstance(sql, str) and bool(_QUERIES.match(sql)) and _judge_query(sql)[0]


def only_reads(sql: object) -> bool:
    """Like is_query(), if the statement surely has no other effect."""
    return isinstance(sql, str) and bool(_QUERIES.match(sql)) and _judge_query(sql)[1]


def may_block(sql: object) -> bool:
    """Return whether this statement may leave a write or a lock, for which another transaction would wait."""
    return not (only_reads(sql) or (isinstance(sql, str) and _CONTROLS.match(sql)))


@functools.lru_cache(maxsize=256)
def _judge_query(sql: str) -> tuple[bool, bool]:
    if not _UNCLEAR_QUOTES.search(sql):
        sql = _QUOTED.sub(lambda found: found[1] or "''", sql)
    is_plain = not (_LOCKS.search(sql) or _WRITES.match(sql))
    is_harmless = not _SECOND_STATEMENT.search(sql) and all(map(_HARMLESS.fullmatch, _CALLS.findall(sql)))
    return is_plain, is_plain and is_harmless


def start_of(sql: object) -> str:
    return sql if isinstance(sql, str) else sql[:200].decode("latin-1") if isinstance(sql, bytes) else ""


def to_bytes(value: str | bytes | memoryview | None) -> bytes:
    """The type of a column's value depends on the driver and its options."""
    return value.encode() if isinstance(value, str) else bytes(value or b"")
