# SPDX-License-Identifier: MIT
"""Listens to all engines of SQLAlchemy from their first statement on, without importing that library.

A request reads its user before it first calls Holdfast, so a listener that this call added would come too late.
"""

from __future__ import annotations

import sys
from typing import Any

from . import _plain
from ._guards.frameworks import lock_blocks
from ._guards.frameworks.open_transactions import OfSQLAlchemy
from ._guards.state import bypass, history


class _Finder:
    """Finds no module. It only notices the import of a dialect, which precedes the first engine."""

    _is_listening = False

    def find_spec(self, name: str, *_: object, **__: object) -> None:
        if not self._is_listening and name.startswith("sqlalchemy.dialects.") and _is_imported():
            self._is_listening = True
            _listen()


def listen() -> None:
    if _is_imported():
        _listen()
    else:
        sys.meta_path.insert(0, _Finder())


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


def _before_statement(connection: Any, _cursor: object, sql: str, *_: object) -> None:
    lock_blocks.check_statement(connection, sql)
    _plain.note_statement(connection, sql, OfSQLAlchemy)
    history.note_statement(connection, sql)
    bypass.announce(connection, sql)
