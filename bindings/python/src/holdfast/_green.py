# SPDX-License-Identifier: MIT
"""Waits that let the other greenlets of gevent or eventlet run.

A hub of gevent watches a client's descriptor while it has calls in progress, as a loop does in _aio. eventlet allows
one reader per descriptor and no wake-up from another thread, so its greenlets poll.
"""

import sys
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any

from . import _aio
from ._errors import StoreError
from ._native import Claim, Client

POLL_SECONDS = 0.02

_readers: dict[tuple[object, Client], tuple[Any, set[Any]]] = {}  # a hub's watcher, and the events of its calls


def library() -> Any:
    """Return the module gevent or eventlet, if this thread has its hub and the caller can yield to it."""
    modules = sys.modules
    if "greenlet" not in modules or sys.is_finalizing() or _aio.running_loop():
        return None
    get_hub = getattr(modules.get("gevent._hub_local"), "get_hub_if_exists", None)
    if get_hub and (hub := get_hub()) is not None:
        return None if hub is modules["greenlet"].getcurrent() else modules["gevent"]
    if hub := getattr(getattr(modules.get("eventlet.hubs"), "_threadlocal", None), "hub", None):
        return None if hub.greenlet is modules["greenlet"].getcurrent() else modules["eventlet"]
    return None


def sleep(seconds: float) -> None:
    (library() or time).sleep(seconds)


def sleep_as_daemon(seconds: float) -> None:
    """gevent.wait() does not wait for this sleep."""
    library().sleep(seconds, **({"ref": False} if library().__name__ == "gevent" else {}))


def _on_readable(client: Client, events: set[Any]) -> None:
    _aio.dispatch(client)
    if client.inherited:
        for event in events:
            event.set()


@contextmanager
def _watching(claim: Claim) -> Iterator[Callable[[], None]]:
    from gevent import get_hub
    from gevent.event import Event

    hub, client, woken = get_hub(), claim.client, Event()

    def wake() -> None:
        hub.loop.run_callback_threadsafe(woken.set)

    def wait() -> None:
        woken.wait()
        woken.clear()

    _aio.wakers[claim] = wake
    if (hub, client) not in _readers:
        _readers[hub, client] = hub.loop.io(client.fileno(), 1), set()
    watcher, events = _readers[hub, client]
    if not events:
        watcher.start(_on_readable, client, events)
    events.add(woken)
    try:
        yield wait
    finally:
        events.remove(woken)
        if not events:
            del _readers[hub, client]
            watcher.stop()
            watcher.close()


@contextmanager
def _polling(claim: Claim) -> Iterator[Callable[[], None]]:
    pause = POLL_SECONDS / 64

    def wait() -> None:
        nonlocal pause
        sleep(pause)
        pause = min(2 * pause, POLL_SECONDS)
        _aio.dispatch(claim.client)

    yield wait


def run(claim: Claim, start: Callable[[], None]) -> None:
    """Start a call and wait for its outcome. Even a killed greenlet waits for it, so that `claim.held` is final."""
    client = claim.client
    with (_watching if library().__name__ == "gevent" else _polling)(claim) as wait:
        try:
            start()
            while claim.running and not client.inherited:
                wait()
        except BaseException:
            claim.cancel()
            _aio.dispatch(client)
            while claim.running and not client.inherited and not sys.is_finalizing():
                with suppress(BaseException):
                    wait()
                _aio.dispatch(client)
            raise
    if client.inherited:
        raise StoreError("the process forked during this call; repeat it in the child")
    claim.check_outcome()
