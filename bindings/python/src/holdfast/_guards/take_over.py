# SPDX-License-Identifier: MIT
"""The client's part of take-over. MySQL logs nothing about it, and shows a blocker only outside a transaction."""

import os
import re
import threading
from collections.abc import Awaitable, Callable
from contextlib import closing
from contextvars import copy_context
from functools import partial
from typing import Any
lazy import asyncio

from .._claims import log
from .._errors import Error
from .adapters import database_of
from .drivers.database import Row
from .refusals import is_lost_connection, is_timeout, schema_error, text_of, with_wrapped
from .sql.statements import statement, to_bytes
from .support.blocking import complete

Execute = Callable[[str], Awaitable[Any]]

SHORTEST_SILENCE_MS = 1000
_PATIENCE_S = 1.5  # of a call, for its look through another connection. That look then goes on without it
_LOOK_MAX_S = 10  # for the statements of such a look in a task
_DATABASE_ERRORS = ("DatabaseError", "InterfaceError", "DBAPIError", "PostgresError", "InternalClientError")
_ENDED = "take-over may have ended this transaction because it was silent: see docs/operation/take-over.md"
_HINT = (
    "take-over ends a silent holder of a store's lock, and of a transaction lock only after holdfast_take_over(), but "
    "none that has only a key: see docs/operation/take-over.md"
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


class Look:
    """One search for the silent holders of some stamps or digests. It raises no Exception."""

    has_ended = False  # a holder
    obstacle: str | None = None  # why it has ended none
    failure: Exception | None = None

    def __init__(self, names: str, report: Callable[[str], None]) -> None:
        self.names, self._report = names, report

    async def through(self, execute: Execute) -> None:
        """The connection must have no transaction."""
        try:
            await execute(statement("mysql", "end_silent", "'{}'").format(self.names))
            ended, obstacle = await execute("SELECT @holdfast_ended, @holdfast_obstacle")
        except Exception as error:
            return self.fail(error)
        self.has_ended, self.failure = bool(ended), None
        self.obstacle = f"take-over is on, but {to_bytes(obstacle).decode()}" if obstacle and not ended else None
        if ended:
            self._report(to_bytes(ended).decode())

    def fail(self, error: Exception) -> None:
        self.failure, self.obstacle = (
            error,
            f"take-over has failed: {schema_error(error) or text_of(error) or repr(error)}",
        )

    async def after_call(self, execute: Execute, name: str) -> None:
        """The waiter has raised Busy before, so only the log can say why the holder stays."""
        await self.through(execute)
        if self.obstacle:
            log.warning("%s, after the wait for %r", self.obstacle, name)


# The looks through a connection that the caller has passed, with their threads or tasks. The caller's function may wait
# for a full pool, so each database and list of names has only one.
_running: dict[object, tuple[Look, Any]] = {}

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_running.clear)


async def look_beside(look: Look, execute: Execute, connect: Callable[[], Any], awaited: bool) -> Look | None:
    """Look through a connection of `connect`. Return the look that has finished, or None if none has in time.

    `execute` is the waiter's own, whose database the application may have chosen for a tenant.
    """
    hex_schema, *server = await execute("SELECT HEX(DATABASE()), @@hostname, @@port")
    schema = bytes.fromhex(to_bytes(hex_schema).decode()).decode().replace("`", "``")
    run = partial(_connect_and_look, look, connect, schema, awaited)
    return await (_in_task if awaited else _in_thread)((schema, look.names, *server), look, run)


async def _connect_and_look(look: Look, connect: Callable[[], Any], schema: str, awaited: bool, key: object) -> None:
    async def use(connection: Any) -> None:
        database, call = database_of(connection, awaited)
        execute = partial(call, database.execute)
        await execute(f"USE `{schema}`")
        await execute("ROLLBACK")  # a hook of the application may have begun a transaction
        await look.through(execute)
        if awaited:
            await connection.ensure_closed()  # or the server would log an aborted connection

    try:
        with closing(await connect() if awaited else connect()) as connection:
            await (_within(use(connection), _LOOK_MAX_S) if awaited else use(connection))
    except Exception as error:
        look.fail(error)
    finally:
        _running.pop(key, None)


def _within(steps: Awaitable[None], seconds: float) -> Awaitable[None]:
    return asyncio.wait_for(steps, seconds)


async def _in_thread(key: object, own: Look, run: Callable[[object], Any]) -> Look | None:
    """Only another thread can give a blocking driver a deadline."""
    has_finished = threading.Event()

    def work() -> None:
        complete(run(key))
        has_finished.set()

    look, event = _running.setdefault(key, (own, has_finished))
    if look is own:
        try:
            threading.Thread(target=copy_context().run, args=[work], name="holdfast-take-over", daemon=True).start()
        except RuntimeError:  # the interpreter is ending, or has no room for a thread
            del _running[key]
            return None
    return look if event.wait(_PATIENCE_S) else None


async def _in_task(key: object, own: Look, run: Callable[[object], Any]) -> Look | None:
    key = key, asyncio.get_running_loop()
    if key not in _running:
        _running[key] = own, asyncio.create_task(run(key), name="holdfast-take-over")
    look, task = _running[key]
    await asyncio.wait([task], timeout=_PATIENCE_S)
    return look if task.done() else None
