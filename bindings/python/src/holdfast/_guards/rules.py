# SPDX-License-Identifier: MIT
"""The rule of a protected table, and the statements by which a migration applies it."""

import logging
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass

from .. import _native
from .adapters import require_dialect


@dataclass(frozen=True)
class Rule:
    lock: str | None = None
    operations: Sequence[str] | None = None
    columns: Sequence[str] | None = None
    mode: str = "refuse"

    def __post_init__(self) -> None:
        for option, names in ("operations", self.operations), ("columns", self.columns):
            if isinstance(names, str):
                raise TypeError(f"{option} must be a list, such as [{names!r}]")
            if names is not None and not names:
                raise ValueError(f"{option} is empty; leave it out to check all {option}")

    def statements(self, dialect: str, table: str, quoted_table: str) -> list[str]:
        require_dialect(dialect)
        if dialect == "postgresql":
            given = {"lock": self.lock, "operations": self.operations, "columns": self.columns, "mode": self.mode}
            options = [f"{name} => {_literal(value)}" for name, value in given.items() if value is not None]
            return [f"SELECT holdfast_protect({_literal(quoted_table)}, {', '.join(options)})"]
        if dialect == "mysql":
            operations = ",".join(self.operations) if self.operations else None
            return _native.guard_triggers(table, self.lock, operations, tuple(self.columns or ()), self.mode)
        if self.mode != "off":
            logging.getLogger("holdfast").warning("SQLite has no protected tables, so %s accepts all writes", table)
        return []


def run(statements: list[str], execute: Callable[[str], object]) -> None:
    """Run a script, and leave no table of MySQL locked if it fails."""
    try:
        for statement in statements:
            execute(statement)
    except Exception:
        if "UNLOCK TABLES" in statements:
            with suppress(Exception):
                execute("UNLOCK TABLES")
        raise


def for_mysql_shell(statements: list[str]) -> str:
    """Without a delimiter, the shell would end a routine or a trigger at its first semicolon."""
    return "DELIMITER //\n" + "//\n".join(statements) + "//\nDELIMITER ;"


def _literal(value: str | Sequence[str]) -> str:
    if isinstance(value, str):
        return "E'" + value.replace("\\", "\\\\").replace("'", "''") + "'"
    return f"ARRAY[{', '.join(map(_literal, value))}]"
