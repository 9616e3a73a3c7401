# SPDX-License-Identifier: MIT
"""Reports lost locks. One thread per process does so, from the first use of `lost`, `on_lost` or `patrol`.

Where gevent or eventlet has patched `threading`, that thread is a greenlet, and it polls.
"""

import contextvars
import os
import threading
from collections.abc import Callable, Coroutine, Sequence
lazy import asyncio

from . import _aio, _green
from ._claims import log
from ._native import Claim, signal_loss, wait_for_loss
from ._options import FOREVER, Deadline, to_ms

_IDLE_MS = 3_600_000
_PATROL_MS = 500

_patrols: set[Callable[[], None]] = set()
_watches: set[Watch] = set()
_threads: dict[int, threading.Thread] = {}  # by process
_tasks: set[object] = set()  # a loop holds its tasks only weakly


class LostEvent(threading.Event):
    """The event `Lock.lost`, which is set when the lock is lost.

    It is true when it is set, so `if lock.lost:` means the same as `if lock.lost.is_set():`.
    """

    def __init__(self) -> None:
        super().__init__()
        self._claims: Sequence[Claim] = ()
        self._wakers: list[Callable[[], None]] = []
        self._sightings = 0  # how often the application has found it set

    def is_set(self) -> bool:
        """Return whether the lock is lost. This sends no request."""
        # After a pause of the whole process, the caller may run before the thread that sets the event.
        is_lost = super().is_set() or any(claim.lost for claim in self._claims)
        return self._sighted(is_lost)

    def _sighted(self, is_lost: bool) -> bool:
        if is_lost:
            self._sightings += 1
        return is_lost

    def __bool__(self) -> bool:
        return self.is_set()

    def set(self) -> None:
        """Set the event, and wake the threads and tasks that wait for it. This does not release the lock."""
        super().set()
        for wake in list(self._wakers):
            wake()

    def wait(self, timeout: float | None = None) -> bool:
        """Wait until the lock is lost, and return True. If `timeout` seconds pass first, return False."""
        if not _green.library():
            return self.is_set() or self._sighted(super().wait(timeout)) or self.is_set()
        deadline = Deadline(FOREVER if timeout is None else to_ms("timeout", max(timeout, 0)))
        while not self.is_set() and (left_ms := deadline.left_ms()):
            _green.sleep(min(left_ms / 1000, _green.POLL_SECONDS))
        return self.is_set()

    async def wait_async(self) -> None:
        """Wait until the lock is lost, without blocking the event loop."""
        loop, woken = _aio.require_loop(), asyncio.Event()

        def wake() -> None:
            _aio.call_in(loop, woken.set)

        self._wakers.append(wake)
        try:
            if not self.is_set():
                self._sighted(await woken.wait())
        finally:
            self._wakers.remove(wake)


class Watch:
    """Sets an event and runs a callback when one of the claims is lost."""

    def __init__(self, claims: Sequence[Claim], event: LostEvent, callback: Callable[[], None] | None) -> None:
        self.claims = event._claims = claims
        self.event = event
        self._callback = callback

    def start(self) -> None:
        _start_thread()
        _watches.add(self)
        if any(claim.lost for claim in self.claims):
            signal_loss()

    def stop(self) -> None:
        if any(claim.lost for claim in self.claims):  # the holder was faster than the reporting thread
            self.report()
        _watches.discard(self)

    def report(self) -> None:
        try:
            _watches.remove(self)
        except KeyError:
            return  # already reported or released
        if self.event._claims is self.claims:  # or the next grant has taken the event over
            self.event.set()
        try:
            if self._callback:
                self._callback()
        except RuntimeError as error:  # no thread can start, or the loop is closed
            log.error("cannot run the on_lost callback: %s", error)


def in_new_thread(callback: Callable[[], object]) -> Callable[[], None]:
    """Return a function that runs the callback in a daemon thread, where it delays no other report, nor the exit."""
    context = contextvars.copy_context()

    def call() -> None:
        if isinstance(result := callback(), Coroutine):
            asyncio.run(result)

    # Each callback has its own thread, so that one that blocks delays no other report.
    return lambda: threading.Thread(target=context.run, args=[call], name="holdfast-on-lost", daemon=True).start()


def in_this_loop(callback: Callable[[], object]) -> Callable[[], None]:
    loop, context = asyncio.get_running_loop(), contextvars.copy_context()

    def call() -> None:
        if isinstance(result := callback(), Coroutine):
            task = loop.create_task(result)
            _tasks.add(task)
            task.add_done_callback(_tasks.discard)

    def schedule() -> None:
        loop.call_soon_threadsafe(call, context=context)

    return schedule


def patrol(check: Callable[[], None]) -> None:
    """Run `check` twice a second from now on."""
    _start_thread()
    if check not in _patrols:
        _patrols.add(check)
        signal_loss()


def _start_thread() -> None:
    pid = os.getpid()
    if pid in _threads:
        return
    thread = threading.Thread(target=_run, name="holdfast-losses", daemon=True)
    if _threads.setdefault(pid, thread) is thread:
        try:
            thread.start()
        except BaseException:
            del _threads[pid]
            raise


def _run() -> None:
    while True:
        for check in _patrols.copy():
            check()
        wait_ms = _report_losses()
        if not _green.library():
            wait_for_loss(wait_ms)
        elif _watches:
            _green.sleep(_green.POLL_SECONDS)
        else:
            _green.sleep_as_daemon(5 * _green.POLL_SECONDS)


def _report_losses() -> int:
    """Return the time to the next deadline. The library signals each loss, except that of an attached token."""
    wait_ms = _PATROL_MS if _patrols else _IDLE_MS
    for watch in _watches.copy():
        for claim in watch.claims:
            if claim.lost:
                watch.report()
            elif claim.held:
                wait_ms = min(wait_ms, claim.left_ms + 1)
    return wait_ms
