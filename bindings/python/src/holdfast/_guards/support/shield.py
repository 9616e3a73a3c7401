# SPDX-License-Identifier: MIT
"""Keeps a cancellation from cutting a statement short.

A cancelled commit may still land, after the lock's release. Most drivers also close a connection whose statement is
cancelled. This module imports asyncio, so the others import it lazily.
"""

import asyncio
from collections.abc import Coroutine
from contextlib import AbstractAsyncContextManager, suppress
from contextvars import ContextVar
from typing import Any

from ..._aio import shield
from ..doubt import note_doubt

# The seconds for which a cancellation waits. The guard may wait for a frozen holder, and has written nothing yet.
ENTRY_PATIENCE = 1.0
EXIT_PATIENCE = 30.0
_REPEAT = 1.0  # the rollback after a cancelled statement may hang too

_inside: ContextVar[object] = ContextVar("holdfast.shield", default=None)


class _PatientTask[T](asyncio.Task[T]):
    """Its cancellation comes late. That also holds if a program cancels all tasks, as at the end of asyncio.run()."""

    def __init__(self, coroutine: Coroutine[Any, Any, T], patience: float) -> None:
        self._patience = patience
        self._timer: asyncio.TimerHandle | None = None
        self._mark = object()
        super().__init__(self._run(coroutine))

    async def _run(self, coroutine: Coroutine[Any, Any, T]) -> T:
        _inside.set(self._mark)
        try:
            return await coroutine
        finally:
            if self._timer:
                self._timer.cancel()

    def cancel(self, msg: object = None) -> bool:
        if self.done() or _inside.get() is self._mark:  # a driver's own timeout has a copy of this task's context
            return super().cancel(msg)
        self._timer = self._timer or self.get_loop().call_later(self._patience, self._insist)
        return True

    def _insist(self) -> None:
        if super().cancel():
            self._timer = self.get_loop().call_later(_REPEAT, self._insist)


async def _outlast[T](task: _PatientTask[T]) -> T:
    """Wait for the task's end, and only then raise a cancellation."""
    try:
        await asyncio.wait([task])
    except asyncio.CancelledError:
        task.cancel()
        while not task.done():
            with suppress(asyncio.CancelledError), shield():
                await asyncio.wait([task])
        if not task.cancelled():
            task.exception()  # or the loop would log it
        raise
    return task.result()


async def finish[T](coroutine: Coroutine[Any, Any, T], patience: float) -> T:
    return await _outlast(_PatientTask(coroutine, patience))


class Shielded[T]:
    """Shields the entry and the exit of a transaction, but not its block."""

    def __init__(self, manager: AbstractAsyncContextManager[T]) -> None:
        self._manager = manager

    async def __aenter__(self) -> T:
        entry = _PatientTask(self._manager.__aenter__(), ENTRY_PATIENCE)
        try:
            return await _outlast(entry)
        except asyncio.CancelledError as cancellation:
            if not entry.cancelled() and entry.exception() is None:
                await self.__aexit__(type(cancellation), cancellation, cancellation.__traceback__)
            raise

    async def __aexit__(self, *exception: Any) -> None:
        try:
            await finish(self._manager.__aexit__(*exception), EXIT_PATIENCE)
        except asyncio.CancelledError as cancellation:
            if exception[1] is None:
                note_doubt(cancellation)
            raise
