# SPDX-License-Identifier: MIT
"""Listens to all engines of SQLAlchemy from their first statement on, without importing that library.

A request reads its user before it first calls Holdfast, so a listener that this call added would come too late.
"""

import sys
from functools import cache
from typing import Any

from . import _plain
from ._guards.frameworks import lock_blocks
from ._guards.frameworks.open_transactions import OfSQLAlchemy
from ._guards.state import bypass, history
from ._guards.support.on_import import on_import


def listen() -> None:
    """The import of a dialect precedes the first engine."""
    if _is_imported():
        _listen()
    else:
        on_import(lambda name: name.startswith("sqlalchemy.dialects.") and _is_imported(), _listen)


def _is_imported() -> bool:
    return hasattr(sys.modules.get("sqlalchemy"), "__version__")


def _listen() -> None:
    from sqlalchemy import event
    from sqlalchemy.engine import Connection, Engine

    if hasattr(Connection, "get_transaction"):  # since SQLAlchemy 1.4
        event.listen(Engine, "begin", history.note_begin)
        event.listen(Engine, "begin_twophase", history.note_twophase)
        event.listen(Engine, "before_cursor_execute", _before_statement)
        event.listen(Engine, "engine_connect", bypass.note_start)
        event.listen(Engine, "rollback", bypass.note_start)
        event.listen(Engine, "begin", bypass.note_begin)


@cache
def _listen_to_orm() -> None:
    """A program may import the ORM after its engine has begun to work, but each load follows a statement."""
    from ._guards import objects  # noqa: F401


def _before_statement(connection: Any, _cursor: object, sql: str, *_: object) -> None:
    if "sqlalchemy.orm" in sys.modules:
        _listen_to_orm()
    lock_blocks.check_statement(connection, sql)
    _plain.note_statement(connection, sql, OfSQLAlchemy)
    history.note_statement(connection, sql)
    bypass.announce(connection, sql)
