# SPDX-License-Identifier: MIT
"""The limits of the waits of one call."""

from __future__ import annotations

from typing import Optional

from ..._options import FOREVER, Seconds, timeout_ms, to_ms

DEFAULT_WAIT_MS = 10_000

# For the guard, and in all. Without the first, only the server's own timeouts apply.
Waits = tuple[Optional[int], Optional[int]]


def waits_of(timeout: Seconds | None, within: Seconds | None, default_ms: int | None = None) -> Waits:
    if within is not None:
        return timeout_ms(timeout, FOREVER), to_ms("within", within)
    return default_ms if timeout is None or timeout == -1 else to_ms("timeout", timeout), None
