# SPDX-License-Identifier: MIT
"""The client's part of take-over. MySQL logs nothing about it, and shows a blocker only outside a transaction."""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable

from ..._errors import Error
from ..drivers.database import Database, Row, first_row
from ..refusals import is_lost_connection, is_timeout, raise_if_schema_error, text_of, with_wrapped
from ..sql.statements import statement, to_bytes

SHORTEST_SILENCE_MS = 1000
_DATABASE_ERRORS = ("DatabaseError", "InterfaceError", "DBAPIError", "PostgresError", "InternalClientError")
_ENDED = "if take-over is on, it may have ended this transaction because it was silent: see docs/operation/take-over.md"
_HINT = (
    "if take-over is off, holdfast_take_over() lets the next holder of a lock end it; if it is on, "
    "lock a name beside each key, or end that transaction by hand: see docs/operation/take-over.md"
)


def advice(timeout: Exception, otherwise: str = _HINT) -> str:
    """The server's message mentions take-over only if that is on, and applies to this wait."""
    found = re.search("take-over .*", text_of(timeout))
    return found[0] if found else otherwise


def note_ended(error: BaseException) -> None:
    """Add a note to the message of a lost connection. Unlike add_note(), that also shows in str()."""
    loss = next(filter(_is_loss_with_message, with_wrapped(error)), None)
    if loss and _ENDED not in loss.args[-1]:
        loss.args = (*loss.args[:-1], f"{loss.args[-1].rstrip()}; {_ENDED}")


def _is_loss_with_message(error: BaseException) -> bool:
    """The arguments of an application's own exception may mean anything, so that is left alone."""
    is_of_database = any(kind.__name__ in _DATABASE_ERRORS for kind in type(error).__mro__)
    has_message = bool(error.args) and isinstance(error.args[-1], str)
    return (is_of_database or isinstance(error, Error)) and has_message and is_lost_connection(error)


def report_in(text: str) -> str | None:
    """Return the report of a take-over, if this text has one."""
    found = re.search(r"take-over has ended.*?(\d s|$)", text)
    return found[0] if found else None


async def is_asked_for(error: Exception, execute: Callable[[str], Awaitable[Row | None]]) -> bool:
    """Return whether a join or a transaction lock has waited in vain while take-over is on.

    The drivers drop the SQLSTATE that says so. The server keeps it until the next statement.
    """
    if not is_timeout(error):
        return False
    await execute("GET DIAGNOSTICS CONDITION 1 @holdfast_state = RETURNED_SQLSTATE")
    row = await execute("SELECT @holdfast_state = '45205'")
    return bool(row and row[0])


def end_silent(database: Database, stamp: str, report: Callable[[str], None]) -> str | None:
    """End an earlier holder's transaction through a second connection. Return None, or why nothing was ended."""
    try:
        (name,) = database.execute("SELECT REPLACE(DATABASE(), '`', '``')")  # the application may have chosen a tenant
        with database.second_connection() as second:
            first_row(second.cursor(), f"USE `{to_bytes(name).decode()}`", ())
            first_row(second.cursor(), "ROLLBACK", ())  # a hook of the application may have begun a transaction
            first_row(second.cursor(), statement("mysql", "end_silent", "%s"), (stamp,))
            ended, obstacle = first_row(second.cursor(), "SELECT @holdfast_ended, @holdfast_obstacle", ()) or (None, "")
    except Exception as error:
        raise_if_schema_error(error)
        return f"take-over has failed on its second connection: {text_of(error)}"
    if ended:
        report(to_bytes(ended).decode())
    return None if ended else f"take-over is on, but {to_bytes(obstacle).decode()}"
