# SPDX-License-Identifier: MIT
"""Take-over for transaction locks on MySQL, which shows a lock's holder only outside a transaction.

A waiter that stopped to look would lose its place in the server's queue. So one thread, or one task of each event loop,
looks for all waiters once a second, through one further connection at a time.
"""

from __future__ import annotations

import os
import threading
from collections.abc import Awaitable, Callable, Hashable, Iterable, Iterator
from contextlib import AbstractAsyncContextManager, contextmanager, suppress
from contextvars import copy_context
from typing import Any, NamedTuple

from ..._options import now_ms
from ..refusals import text_of
from ..sql.statements import statement, to_bytes
from ..support.blocking import complete
from . import SHORTEST_SILENCE_MS

Execute = Callable[[str], Awaitable[Any]]
Connect = Callable[[], AbstractAsyncContextManager[Execute]]

_PAUSE_S = SHORTEST_SILENCE_MS / 1000
# The routine remembers in these variables when it last saw the holder at work, but each look has a new connection.
_MEMORY = "@holdfast_worker, @holdfast_worked_s"


class Finding(NamedTuple):
    has_ended: bool = False
    obstacle: str | None = None
    is_off: bool = False
    memory: str = "0, 0"
    failure: Exception | None = None  # of the look itself


class Wait:
    """One call's wait. Those with the same `server` can share a second connection."""

    schema: str | None = None  # the waiter's own, because the application may have chosen a tenant

    def __init__(
        self, server: Hashable, connect: Connect | None, session: int, names: str, report: Callable[[str], None]
    ) -> None:
        self.server, self.connect, self.session, self.names = server, connect, session, names
        self.report = report
        self.context = copy_context()  # the application's hooks for a new connection may need it
        self.began_ms = now_ms()
        self.finding = Finding()
        self.is_over = False


async def look(execute: Execute, wait: Wait) -> Finding:
    """End the holders that have been silent for too long. The connection must have no transaction."""
    await execute(f"SELECT {wait.finding.memory} INTO {_MEMORY}")
    await execute(statement("mysql", "end_silent_holders", f"'{wait.names}'"))
    ended, obstacle, *memory = await execute(f"SELECT @holdfast_ended, @holdfast_obstacle, {_MEMORY}")
    if ended:
        wait.report(to_bytes(ended).decode())
    reason = f"take-over is on, but {to_bytes(obstacle).decode()}" if obstacle and not ended else None
    return Finding(bool(ended), reason, not (ended or obstacle), ", ".join(str(int(number)) for number in memory))


async def look_from_outside(waits: list[Wait], is_last: bool = False) -> None:
    """Give each of these waits, which have one server, a new finding. `is_last` follows a timeout."""
    first = waits[0]
    assert first.connect
    try:
        async with first.connect() as execute:
            own_schema = await schema_of(execute)
            for wait in waits:
                wait.schema = wait.schema or await _schema_of_waiter(execute, wait)
            for alike in _grouped(waits, lambda wait: (wait.schema, wait.names)):
                if is_last or not all(wait.is_over for wait in alike):
                    await execute(f"USE `{(alike[0].schema or own_schema).replace('`', '``')}`")
                    await execute("ROLLBACK")  # a hook of the application may have begun a transaction
                    _report(alike, await look(execute, alike[0]))
    except Exception as error:
        obstacle = f"take-over has failed on its second connection: {text_of(error)}"
        _report(waits, Finding(obstacle=obstacle, failure=error))


async def schema_of(execute: Execute) -> str:
    return _decoded(await execute("SELECT HEX(DATABASE())"))


async def _schema_of_waiter(execute: Execute, wait: Wait) -> str:
    """Return "" if the waiter is not found, as behind a proxy that numbers its connections by itself."""
    where = f"id = {wait.session} AND command = 'Query'"
    with suppress(Warning):  # MySQL has deprecated the table, and aiomysql raises that if warnings are errors
        await execute(f"SELECT HEX(MAX(db)) INTO @holdfast_schema FROM information_schema.processlist WHERE {where}")
    return _decoded(await execute("SELECT @holdfast_schema"))


def _decoded(row: Any) -> str:
    return bytes.fromhex(to_bytes(row[0]).decode()).decode()


def _report(waits: list[Wait], finding: Finding) -> None:
    for wait in waits:
        wait.finding = finding


def _grouped(waits: Iterable[Wait], key: Callable[[Wait], Hashable]) -> Iterable[list[Wait]]:
    groups: dict[Hashable, list[Wait]] = {}
    for wait in waits:
        groups.setdefault(key(wait), []).append(wait)
    return groups.values()


def _due(waits: list[Wait]) -> Iterable[list[Wait]]:
    long = (wait for wait in waits if now_ms() - wait.began_ms >= SHORTEST_SILENCE_MS and not wait.finding.is_off)
    return _grouped(long, lambda wait: wait.server)


class _Thread:
    """It ends when it finds no waits. Nobody waits for `_turn`, which the running thread holds."""

    def __init__(self) -> None:
        self.reset()

    def reset(self) -> None:
        self._waits: dict[Wait, None] = {}
        self._turn = threading.Lock()

    @contextmanager
    def watching(self, wait: Wait) -> Iterator[None]:
        try:
            self._waits[wait] = None
            if not self._turn.locked():
                with suppress(RuntimeError):  # without a thread, the waiter still looks at the end of its wait
                    threading.Thread(target=self._run, name="holdfast-take-over", daemon=True).start()
            yield
        finally:
            wait.is_over = True
            self._waits.pop(wait, None)

    def _run(self) -> None:
        while self._waits and self._turn.acquire(blocking=False):
            try:
                threading.Event().wait(_PAUSE_S)  # an application's test may have replaced time.sleep()
                for waits in _due(list(self._waits.copy())):
                    waits[0].context.run(complete, look_from_outside(waits))
            finally:
                self._turn.release()


_thread = _Thread()
_tasks: dict[object, tuple[Any, list[Wait]]] = {}  # by event loop

if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_thread.reset)

watching_in_thread = _thread.watching


@contextmanager
def watching_in_task(wait: Wait) -> Iterator[None]:
    import asyncio

    loop = asyncio.get_running_loop()
    timer = loop.call_later(_PAUSE_S, _enlist, loop, wait)
    try:
        yield
    finally:
        wait.is_over = True
        timer.cancel()


def _enlist(loop: Any, wait: Wait) -> None:
    if loop not in _tasks or _tasks[loop][0].done():  # it may have been cancelled before its start
        waits: list[Wait] = []
        _tasks[loop] = loop.create_task(_run_task(loop, waits), name="holdfast-take-over"), waits
    _tasks[loop][1].append(wait)


async def _run_task(loop: object, waits: list[Wait]) -> None:
    import asyncio

    try:
        while waits:
            for group in _due(waits):
                await look_from_outside(group)
            await asyncio.sleep(_PAUSE_S)
            waits[:] = [wait for wait in waits if not wait.is_over]
    finally:
        del _tasks[loop]
