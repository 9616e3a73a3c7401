# SPDX-License-Identifier: MIT
"""Tells the callers of a lock apart. The docstring of `Lock` states the rules, under "Ownership".

A thread does not identify a caller. Tasks and greenlets share one thread, a pool's thread serves many requests, and a
generator may resume on another thread. So a caller is either a generator, or a runner (a task, greenlet or thread) that
is registered in its contextvars.
"""

import sys
import threading
from collections.abc import Sequence
from contextvars import ContextVar
from functools import cache, wraps
from types import FrameType
from typing import Any
from weakref import ref

from ._aio import running_loop, trio_task
from ._shared_list import SharedList

_ASYNC_GENERATOR = 0x200  # the CO_ flags of inspect, which is slow to import
_GENERATOR = 0x20 | _ASYNC_GENERATOR
_COROUTINE = 0x80
_FORWARDERS = frozenset({"__enter__", "__exit__", "__aenter__", "__aexit__", "acquire", "release", "<genexpr>"})
_POOLS = frozenset(
    {
        "anyio._backends._asyncio",
        "anyio._backends._trio",
        "asgiref.sync",
        "concurrent.futures.thread",
        "gevent.threadpool",
        "multiprocessing.pool",
        "trio._threads",
    }
)
_PRUNE_EVERY = 8

_registered: ContextVar[tuple[ref[object], ...]] = ContextVar("holdfast", default=())
_local = threading.local()


class _Life:
    """An object to which only one thread's local storage refers, so that it dies with that thread."""


class _Thread:
    """Tells whether a thread has ended. Unlike threading.Thread, it also works for a thread of another library."""

    def __init__(self) -> None:
        _local.life = _Life()
        self._life = ref(_local.life)

    def done(self) -> bool:
        return self._life() is None


def runner() -> Any:
    """Return the current task, or else the greenlet, or else the thread."""
    if task := (running_loop() and sys.modules["asyncio"].current_task()) or trio_task():
        return task
    current_greenlet = getattr(sys.modules.get("greenlet"), "getcurrent", None)
    if current_greenlet and current_greenlet().parent is not None:
        return current_greenlet()
    if not hasattr(_local, "thread"):
        _local.thread = _Thread()
    return _local.thread


def has_ended(a_runner: Any) -> bool:
    if hasattr(a_runner, "dead"):  # a greenlet
        return bool(a_runner.dead)
    return bool(a_runner.done() if hasattr(a_runner, "done") else a_runner.coro.cr_frame is None)


def _job_of(frame: FrameType | None) -> FrameType | None:
    """Return the frame of the ThreadPoolExecutor's job that has led to this frame, or None.

    The jobs of such a pool share their thread's context, so only this frame tells them apart.
    """
    while frame and frame.f_globals.get("__name__") != "concurrent.futures.thread":
        frame = frame.f_back
    return frame


def current_job() -> FrameType | None:
    return _job_of(sys._getframe())


def _is_running(wanted: FrameType) -> bool:
    """Return whether that frame has called this code. A task that it has started does not count."""
    awaits = wanted.f_code.co_flags & _ASYNC_GENERATOR
    frame = sys._getframe().f_back
    while frame and frame is not wanted:
        if frame.f_code.co_name == "create_task" or (frame.f_code.co_flags & _COROUTINE and not awaits):
            return False
        frame = frame.f_back
    return frame is not None


def register(value: object) -> None:
    """Note a value in the current context, for as long as the value lives."""
    if sys.flags.thread_inherit_context:
        _hide_from_new_threads()
    entries = _registered.get()
    if len(entries) % _PRUNE_EVERY == 0:
        entries = tuple([entry for entry in entries if entry()])
    _registered.set((*entries, ref(value)))


@cache
def _hide_from_new_threads() -> None:
    """Free-threaded Python gives a new thread a copy of its starter's context, although it may serve other callers.

    Nothing tells that copy from one that the program has passed on purpose, so it must be made without the values.
    """
    start = threading.Thread.start

    @wraps(start)
    def start_without_values(thread: threading.Thread) -> None:
        values = _registered.get()
        try:
            _registered.set(())
            start(thread)
        finally:
            _registered.set(values)

    threading.Thread.start = start_without_values  # type: ignore[method-assign,assignment]


def registered() -> list[object]:
    """Return the values of the current context. Those that have died are None."""
    return [entry() for entry in _registered.get()]


def is_registered(value: object) -> bool:
    return ref(value) in _registered.get()


class Caller:
    """The code that has called `method`; by default, the function that creates this object.

    site       what pairs an entry with its exit on any thread: an ExitStack, or a generator's or coroutine's frame
    generator  the outermost of the generators that lead to the call
    job        the frame of the pool's job that resumed that generator. The next job may serve another request
    pooled     a thread pool made the call, or resumed that generator, on behalf of code that runs elsewhere
    """

    __slots__ = ("__weakref__", "generator", "job", "plain_locks", "pooled", "runner", "site", "thread")

    def __init__(self, method: FrameType | None = None) -> None:
        self.runner = runner()
        self.thread = threading.get_ident()
        self.site: object = None
        self.generator: FrameType | None = None
        self.pooled = False
        self.plain_locks: Sequence[Any] = ()  # see _plain
        frame = (method or sys._getframe(1)).f_back
        while frame and self._passes_through(frame):
            frame = frame.f_back
        self.job = _job_of(frame) if self.generator else None

    def _passes_through(self, frame: FrameType) -> bool:
        code, module = frame.f_code, frame.f_globals.get("__name__")
        if code.co_flags & _GENERATOR and code.co_name != "<genexpr>":
            self.site, self.generator = self.site or frame, frame
        elif module == "contextlib":
            self.site = self.site or frame.f_locals.get("self")
        elif code.co_name not in _FORWARDERS:
            if code.co_flags & _COROUTINE:
                self.site = self.site or frame
            else:
                self.pooled = module in _POOLS
            return False
        return True

    def register(self) -> Caller:
        """Note this caller in the current context, and so in the copies that its helpers get."""
        if not (self.pooled and self.generator):
            register(self)
        return self

    def is_registered(self) -> bool:
        return is_registered(self)

    def continues_in(self, current_runner: object) -> bool:
        """Return whether the code that runs now is this same caller."""
        if self.runner is current_runner and self.is_registered() and (self.job is None or self.job is current_job()):
            return True
        return self.generator is not None and _is_running(self.generator)

    def has_ended(self) -> bool:
        return has_ended(self.runner)


class Block[T]:
    """A with statement that has been entered, and what it got."""

    __slots__ = ("caller", "exits", "value")

    def __init__(self, caller: Caller, value: T) -> None:
        self.caller = caller
        self.value = value
        self.exits: list[object] = []  # the first one has taken the block


class Blocks[T](SharedList[Block[T]]):
    """The open with statements of one object, oldest first."""

    def take(self, method: FrameType, ticket: object) -> Block[T] | None:
        """Return the block that the method's caller leaves. A repeat with the same ticket returns the same block."""
        while free := [block for block in self.copy() if not block.exits or block.exits[0] is ticket]:
            block = free[0] if len(free) == 1 else _left_by(Caller(method), free)
            block.exits.append(ticket)
            if block.exits[0] is ticket:
                return block
        return None


def _left_by[T](caller: Caller, blocks: list[Block[T]]) -> Block[T]:
    """Choose the block that this caller leaves.

    A bare __exit__() from elsewhere gets the oldest block, so that a stale holder never ends its successor's.
    """
    at_site = [block for block in blocks if block.caller.site is caller.site]
    if at_site and caller.site:
        return at_site[-1]
    for block in () if caller.pooled else reversed(blocks + at_site):
        if block.caller.continues_in(caller.runner):
            return block
    return blocks[0]
