# SPDX-License-Identifier: MIT
"""Reports the runs of periodic jobs that the library could not record."""

import atexit

from . import _green
from ._claims import log
from ._native import Client
from ._options import Deadline

_PATIENCE_MS = 8000  # a writer that has died blocks a record for 5 s
_PAUSE = 0.02

_reported: dict[Client, int] = {}  # the failures so far, of each client that has run a periodic job


def note_job(client: Client) -> None:
    if not _reported:
        atexit.unregister(_finish_all)
        atexit.register(_finish_all)
    _reported.setdefault(client, 0)
    _report(client, pending=0)


def finish(client: Client) -> None:
    """Call it before the client is closed, which would drop the records that are still being written."""
    if client not in _reported:
        return
    deadline = Deadline(_PATIENCE_MS)
    while (pending := client.records()[0]) and deadline.left_ms():
        _green.sleep(_PAUSE)
    _report(client, pending)
    _reported.pop(client, None)


def _finish_all() -> None:
    for client in list(_reported):
        finish(client)


def _report(client: Client, pending: int) -> None:
    failures = client.records()[1]
    if pending or failures > _reported.get(client, failures):
        _reported[client] = failures
        log.warning("a run of a periodic job could not be recorded, so the alert of a missed period may be wrong")
