# SPDX-License-Identifier: MIT
"""Keeps an outage from flooding the log."""

import logging
import threading
from collections import Counter, deque

from .._options import now_ms

_LINES_MAX = 10
_PERIOD_MS = 60_000

log = logging.getLogger("holdfast")


class ThrottledLog:
    """Logs at most 10 lines of each format in a minute."""

    def __init__(self) -> None:
        self._mutex = threading.RLock()
        self._times: dict[str, deque[int]] = {}
        self._left_out: Counter[str] = Counter()

    def warning(self, text: str, *arguments: object) -> None:
        with self._mutex:
            times = self._times.setdefault(text, deque(maxlen=_LINES_MAX))
            if len(times) == _LINES_MAX and now_ms() - times[0] < _PERIOD_MS:
                self._left_out[text] += 1
                return
            times.append(now_ms())
            left_out = self._left_out.pop(text, 0)
        log.warning(f"{text} (similar lines left out: {left_out})" if left_out else text, *arguments, stacklevel=2)
