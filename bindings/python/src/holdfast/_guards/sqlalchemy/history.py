# SPDX-License-Identifier: MIT
"""What a transaction of SQLAlchemy has done so far.

MySQL does not tell an ordinary account whether its transaction has written or locked, so the statements are watched.
"""

import re
import sys
from collections.abc import Callable
from types import FrameType
from typing import Any, cast

from ..sql.statements import is_query, may_block, only_reads
from . import bypass

_ATTRIBUTE = "_holdfast_history"
_CONNECTIONS = "sqlalchemy.engine.base"
_PLAIN_WRITES = re.compile(r"\s*(?:INSERT|UPDATE|DELETE|REPLACE)\b", re.I)
SET_UP = "call holdfast.setup_sqlalchemy() once at the program's start, before its first query"

observers: list[Callable[[Any, str, object], None]] = []  # each gets a connection, its statement and the parameters


class History:
    def __init__(self, is_implicit: bool, is_known: bool = True) -> None:
        self.is_implicit = is_implicit  # whether a statement has begun the transaction
        self.has_snapshot = self.may_have_locking_read = not is_known
        self.has_only_read = self.has_only_read_since_savepoint = is_known


def of(connection: Any) -> History:
    """Assume the worst of a transaction that has begun before Holdfast listened, but trust a with statement."""
    if history := vars(connection).get(_ATTRIBUTE):
        return cast(History, history)
    return History(not getattr(connection.get_transaction(), "_trans_subject", None), is_known=False)


def is_known(connection: object) -> bool:
    """Return whether Holdfast has heard the start of the connection's last transaction."""
    return _ATTRIBUTE in vars(connection)


def advice(connection: Any) -> str:
    """Return the end of a message that refuses this connection's transaction."""
    if bypass.has_seen_start(connection):
        return ""
    return f". Holdfast has not seen this transaction's first statements; if they have only read, {SET_UP}"


def note_begin(connection: object) -> None:
    setattr(connection, _ATTRIBUTE, History(_is_autobegin(sys._getframe())))
    bypass.note_begin(connection)


def note_twophase(connection: object, _xid: object) -> None:
    history = History(is_implicit=False)
    history.has_only_read = False  # no plain COMMIT can end it
    setattr(connection, _ATTRIBUTE, history)


def _is_autobegin(frame: FrameType | None) -> bool:
    """Return whether the connection has called its own begin(). The event is the same in both cases."""
    while frame and not (frame.f_code.co_name == "begin" and frame.f_globals.get("__name__") == _CONNECTIONS):
        frame = frame.f_back
    if not (frame and (caller := frame.f_back)):
        return not frame  # an AsyncConnection calls begin() as the first function of a greenlet
    return caller.f_globals.get("__name__") == _CONNECTIONS and caller.f_code.co_name != "begin"


def note_statement(connection: Any, sql: str) -> None:
    history = of(connection)
    if not history.has_snapshot:
        history.has_snapshot = is_query(sql) if _is_mysql(connection) else not sql.startswith(("SAVEPOINT", "SET"))
    if not history.may_have_locking_read and _is_mysql(connection):
        history.may_have_locking_read = not _PLAIN_WRITES.match(sql) and may_block(sql)
    if sql.startswith("SAVEPOINT"):
        history.has_only_read, history.has_only_read_since_savepoint = False, True
    elif history.has_only_read_since_savepoint and not only_reads(sql) and sql != "BEGIN":  # as in a hook for SQLite
        history.has_only_read = history.has_only_read_since_savepoint = False


def has_old_snapshot(connection: Any) -> bool:
    """Return whether a read would miss what was committed since an earlier one. SERIALIZABLE notices that by itself."""
    return of(connection).has_snapshot and repeats_reads(connection)


def may_be_past_snapshot(connection: Any) -> bool:
    """Return whether a read may have returned rows that are newer than the snapshot, which only MySQL allows."""
    return _is_mysql(connection) and of(connection).may_have_locking_read and repeats_reads(connection)


def repeats_reads(connection: Any) -> bool:
    level = connection.get_execution_options().get("isolation_level") or connection.default_isolation_level
    return str(level).replace("_", " ").upper() == "REPEATABLE READ"


def renew_snapshot(connection: Any) -> None:
    """At MySQL's default level, begin anew if nothing is lost by that. A level that the program has chosen stays."""
    history = of(connection)
    is_stock = _is_mysql(connection) and "isolation_level" not in connection.get_execution_options()
    if is_stock and history.has_only_read and has_old_snapshot(connection) and bypass.is_ruled_out(connection):
        connection.exec_driver_sql("COMMIT").close()
        setattr(connection, _ATTRIBUTE, History(history.is_implicit))


def _is_mysql(connection: Any) -> bool:
    return connection.dialect.name in ("mysql", "mariadb")
