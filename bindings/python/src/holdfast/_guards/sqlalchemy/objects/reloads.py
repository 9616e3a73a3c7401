# SPDX-License-Identifier: MIT
"""The last reload of all objects of a session. A lock whose names have had no holder since needs no other."""

from typing import Any
from weakref import WeakKeyDictionary

from ...._options import now_ms

_OBJECTS_MIN = 100  # fewer cost less than the question
_AGE_MAX_MS = 3_600_000  # far below the age at which a holder's row is pruned

_last: WeakKeyDictionary[Any, tuple[int, int]] = WeakKeyDictionary()  # by session: its horizon, and its time


def note(session: Any, horizon: int) -> None:
    """The reload has seen all transactions of PostgreSQL with an id below `horizon`."""
    _last[session] = horizon, now_ms()


def forget(session: Any) -> None:
    """The session has got an object that may be older than its last reload."""
    if session is not None:
        _last.pop(session, None)


def horizon_of(session: Any) -> int | None:
    """Return 0 if no reload is known, and None if the session has few objects."""
    if len(session.identity_map) < _OBJECTS_MIN:
        return None
    horizon, time = _last.get(session, (0, 0))
    return horizon if now_ms() - time < _AGE_MAX_MS else 0
