# SPDX-License-Identifier: MIT
"""Holdfast's tables under Alembic: a filter for env.py, and a step for a revision."""

from __future__ import annotations

from ._guards import upgrades
from ._guards.databases import require_dialect
from ._guards.schema import statements

TABLES = frozenset(
    f"holdfast_{name}" for name in ("guards", "done", "lock", "claim", "mark", "meta")
)  # of the guards, and of a store in the same database


def include_name(name: str | None, type_: str, parent_names: object) -> bool:
    """Pass this to context.configure(). Without it, the next automatic revision drops Holdfast's tables."""
    return not (type_ == "table" and name in TABLES)


def install_guards() -> None:
    """Create or upgrade the guards. Call this in a revision's upgrade(); it also works with --sql."""
    from alembic import op
    from sqlalchemy import DDL

    context = op.get_context()
    dialect = context.dialect.name.replace("mariadb", "mysql")
    require_dialect(dialect)
    schema = statements(dialect)
    if context.as_sql and dialect == "mysql":  # the server's shell would end a routine at its first semicolon
        context.impl.static_output("DELIMITER //\n" + "//\n".join(schema) + "//\nDELIMITER ;")
        return
    for statement in schema:
        op.execute(DDL(statement.replace("%", "%%")))
    upgrades.forget_all()
