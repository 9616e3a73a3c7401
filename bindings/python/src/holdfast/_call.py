# SPDX-License-Identifier: MIT
"""Waits for a call on a native thread. A cancelled caller awaits its end, so that no request of it comes later."""

from contextlib import suppress
from importlib import import_module
lazy import asyncio

from . import _aio, _green, _system
from ._native import Call, Client

_GREEN_SELECT = {"gevent": "gevent.select", "eventlet": "eventlet.green.select"}
_SIGNAL_CHECK_MS = 100  # for a signal that arrived just before the sleep, or on another thread, as on Windows


def finish(call: Call, client: Client) -> None:
    try:
        _wait(call)
    except BaseException:
        call.cancel()
        if not client.inherited:
            _wait(call)
        raise
    call.check_outcome()


async def finish_async(call: Call, client: Client) -> None:
    loop, ended = _aio.require_loop(), asyncio.Event()
    try:
        _system.add_reader(loop, call.fileno(), call, ended.set)
        await ended.wait()
    except asyncio.CancelledError:
        call.cancel()
        while not ended.is_set():
            with suppress(asyncio.CancelledError), _aio.shield():
                await ended.wait()
        raise
    finally:
        call.cancel()
        if not client.inherited:  # a forked child shares the loop's epoll set with its parent
            _system.remove_reader(loop, call.fileno())
    call.check_outcome()


def _wait(call: Call) -> None:
    """Windows and eventlet's patches have no poll(), and elsewhere select() takes only low descriptors."""
    green = _green.library()
    select = import_module(_GREEN_SELECT[green.__name__] if green else "select")
    if not hasattr(select, "poll"):
        while not select.select([call], [], [], _SIGNAL_CHECK_MS / 1000)[0]:
            pass
        return
    poller = select.poll()
    poller.register(call, select.POLLIN)
    while not poller.poll(_SIGNAL_CHECK_MS):
        pass
