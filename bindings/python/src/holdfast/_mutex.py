# SPDX-License-Identifier: MIT
"""A mutex that a signal handler's exception cannot leave locked."""

from __future__ import annotations

import sys
import threading
from contextlib import AbstractContextManager
from operator import attrgetter
from typing import cast

Mutex = AbstractContextManager[object]


class _EnteredInPython:
    """Python 3.14 runs signal handlers between a native __enter__ and its block, but not after one in Python."""

    def __init__(self) -> None:
        self._mutex = threading.RLock()

    def __enter__(self) -> None:
        try:
            self._mutex.acquire()
        except BaseException:
            try:  # noqa: SIM105 (a second handler could raise inside suppress(), before the release)
                self._mutex.release()
            except RuntimeError:  # the exception ended the wait, so this thread does not hold the mutex
                pass
            raise

    # This one stays native, because a handler can run at the start of a function in Python.
    __exit__ = property(attrgetter("_mutex.__exit__"))


def new_mutex() -> Mutex:
    """Return a re-entrant mutex for `with` statements."""
    if sys.version_info >= (3, 14):
        return cast(Mutex, _EnteredInPython())
    return threading.RLock()
