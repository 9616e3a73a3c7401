# SPDX-License-Identifier: MIT
"""Listens to SQLAlchemy, from setup_sqlalchemy() or from the first call that needs it. An import alone adds nothing."""

import sys
import threading
from typing import Any

from ..frameworks import lock_blocks
from . import bypass, history

_starting = threading.Lock()
_is_listening = False


def setup_sqlalchemy() -> None:
    """Let Holdfast follow all sessions and connections of SQLAlchemy. Call it at the start, before the first query.

    A lock must know how a session has loaded its objects, and whether a transaction has only read. Without this call,
    Holdfast follows SQLAlchemy only from the first call that gets a session or a connection. A call that meets older
    objects, or must end an older transaction, then raises TransactionError. A second call does nothing.
    """
    import sqlalchemy.orm  # noqa: F401

    listen()


def listen() -> None:
    listen_to_engines()
    if "sqlalchemy.orm" in sys.modules:
        from . import objects  # noqa: F401


def listen_to_engines() -> None:
    """This also reaches the connections that are open. Statements come first, so no history can miss one."""
    global _is_listening
    if _is_listening:
        return
    from sqlalchemy import event
    from sqlalchemy.engine import Connection, Engine

    with _starting:
        if not _is_listening and hasattr(Connection, "get_transaction"):  # since SQLAlchemy 1.4
            event.listen(Engine, "before_cursor_execute", _before_statement)
            event.listen(Engine, "begin", history.note_begin)
            event.listen(Engine, "begin_twophase", history.note_twophase)
            event.listen(Engine, "rollback", bypass.note_start)
            event.listen(Engine, "engine_connect", bypass.note_start)
        _is_listening = True


def _before_statement(connection: Any, _cursor: object, sql: str, parameters: object, *_: object) -> None:
    lock_blocks.check_statement(connection, sql)
    for observe in history.observers:
        observe(connection, sql, parameters)
    history.note_statement(connection, sql)
    bypass.announce(connection, sql)
