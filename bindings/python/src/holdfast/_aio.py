# SPDX-License-Identifier: MIT
"""Runs the library's non-blocking calls on asyncio event loops.

A loop watches a client's descriptor while it has calls in progress. Loops of several threads may share a client, so
the loop that wakes first passes each outcome to the loop that waits for it. asyncio is slow to import, so this
package imports it lazily.
"""

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, nullcontext, suppress
from weakref import WeakValueDictionary
lazy import asyncio
lazy from asyncio import AbstractEventLoop, Future

from . import _system
from ._errors import Error, Unsupported
from ._native import Claim, Client
from ._options import now_ms

# Only a loop's reader keeps its calls alive. The tasks of a closed loop can thus be collected, which ends their waits.
wakers: WeakValueDictionary[Claim, Callable[[], None]] = WeakValueDictionary()
_readers: WeakValueDictionary[tuple[AbstractEventLoop, Client], set[_Call]] = WeakValueDictionary()


def running_loop() -> AbstractEventLoop | None:
    get_loop = getattr(sys.modules.get("asyncio"), "_get_running_loop", None)
    return get_loop() if get_loop else None


def trio_task() -> object:
    if trio := sys.modules.get("trio"):
        with suppress(RuntimeError, AttributeError):  # outside of a task, or amid the import
            return trio.lowlevel.current_task()
    return None


def require_loop() -> AbstractEventLoop:
    loop = running_loop()
    if loop is None or trio_task():
        raise Unsupported("holdfast awaits only under asyncio; under Trio, use the lock inside trio.to_thread.run_sync")
    return loop


async def sleep(seconds: float) -> None:
    """Like asyncio.sleep(), but also under freezegun, which stops the clock of the loop's timers."""
    frozen = abs(require_loop().time() * 1000 - now_ms()) > 60_000
    await (asyncio.to_thread(time.sleep, seconds) if frozen else asyncio.sleep(seconds))


def shield() -> AbstractContextManager[object]:
    """Return a shield against a cancelled scope of AnyIO, which would cancel its task in each turn of the loop."""
    anyio = sys.modules.get("anyio")
    return anyio.CancelScope(shield=True) if anyio else nullcontext()


def call_in(loop: AbstractEventLoop, function: Callable[[], object]) -> None:
    if loop is running_loop():
        function()
    else:
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(function)


class _Call:
    def __init__(self, loop: AbstractEventLoop) -> None:
        self.loop = loop
        self._future: Future[None] | None = None

    def sleep(self) -> Future[None]:
        self._future = self.loop.create_future()
        return self._future

    def __call__(self) -> None:
        call_in(self.loop, self._wake)

    def _wake(self) -> None:
        if self._future and not self._future.done():
            self._future.set_result(None)


def dispatch(client: Client, _keep_alive: object = None) -> None:
    while claim := client.dispatch():
        if wake := wakers.get(claim):
            wake()


@contextmanager
def _reading(client: Client, call: _Call) -> Iterator[None]:
    fd = client.fileno()
    calls = _readers.setdefault((call.loop, client), set())
    if not calls:
        _system.add_reader(call.loop, fd, client, dispatch, client, calls)
    calls.add(call)
    try:
        yield
    finally:
        calls.remove(call)
        if not calls and not client.inherited:  # a forked child shares the loop's epoll set with its parent
            _system.remove_reader(call.loop, fd)


def _abandon(claim: Claim) -> None:
    """End the call of a coroutine that is being collected and cannot await. The exit ends all calls by itself."""
    if sys.is_finalizing() or claim.client.inherited:
        return
    claim.cancel()
    while claim.running:
        time.sleep(0.001)
        dispatch(claim.client)
    if claim.held:
        with suppress(Error):
            claim.release(None)


async def run(claim: Claim, start: Callable[[], None]) -> None:
    """Start a call and await its outcome. Even a cancelled task awaits it, so that `claim.held` is final."""
    call = wakers[claim] = _Call(require_loop())
    with _reading(claim.client, call):
        try:
            start()
            while claim.running:
                await call.sleep()
        except GeneratorExit:
            _abandon(claim)
            raise
        except BaseException:
            claim.cancel()
            dispatch(claim.client)  # KeyboardInterrupt may have cut a dispatch short
            while claim.running:
                with suppress(asyncio.CancelledError), shield():
                    await call.sleep()
            raise
    claim.check_outcome()
