# SPDX-License-Identifier: MIT
"""Renews a fixed lease while its lock waits for a commit. That lease bounds only the block.

One thread per process does so, from the first such wait. It shares `_renewals` and `_next_ms` with all callers, and no
mutex protects them: the thread resets `_next_ms` before it reads `_renewals`, and a caller does the reverse.
"""

import os
import queue
import threading
from contextlib import suppress
from dataclasses import dataclass

from .._errors import Error
from .._native import Claim
from .._options import FOREVER, now_ms

_SHORTEST_MS = 1000  # the thread needs the GIL, which a shorter lease might not outlast
_PAUSE_MS = 20  # the least, so that one pass serves many leases


@dataclass(slots=True)
class _Renewal:
    lease_ms: int
    due_ms: int


_renewals: dict[Claim, _Renewal] = {}
_wakers: dict[int, queue.SimpleQueue[None]] = {}  # by process
_next_ms = FOREVER


def start(claim: Claim, lease_ms: int) -> None:
    lease_ms = max(lease_ms, _SHORTEST_MS)
    renewal = _renewals[claim] = _Renewal(lease_ms, now_ms() + claim.left_ms - lease_ms * 2 // 3)
    waker = _wakers.get(os.getpid()) or _start_thread()
    if renewal.due_ms < _next_ms:
        waker.put(None)


def stop(claim: Claim) -> None:
    _renewals.pop(claim, None)


def _start_thread() -> queue.SimpleQueue[None]:
    pid, waker = os.getpid(), queue.SimpleQueue[None]()
    threading.Thread(target=_run, args=[waker], name="holdfast-leases", daemon=True).start()
    return _wakers.setdefault(pid, waker)


def _run(waker: queue.SimpleQueue[None]) -> None:
    """Two callers may each have started a thread, of which one stays."""
    global _next_ms
    while _wakers.setdefault(os.getpid(), waker) is waker:
        _next_ms = FOREVER
        _next_ms = _renew_due()
        with suppress(queue.Empty):
            waker.get(timeout=None if _next_ms == FOREVER else max(_next_ms - now_ms(), _PAUSE_MS) / 1000)
            while True:
                waker.get_nowait()


def _renew_due() -> int:
    """Return the time of the next renewal."""
    renewals = _renewals.copy()
    for claim, renewal in renewals.items():
        if claim.lost or not claim.held:
            stop(claim)
        elif renewal.due_ms <= now_ms() and claim in _renewals:
            renewal.due_ms = now_ms() + renewal.lease_ms // 10
            with suppress(Error):  # the commit reports a loss
                claim.renew(renewal.lease_ms)
                renewal.due_ms = now_ms() + renewal.lease_ms // 3
    return min((renewal.due_ms for renewal in renewals.values()), default=FOREVER)
