# SPDX-License-Identifier: MIT
"""The limit of the waits of one call."""

from ..._options import FOREVER, Seconds, timeout_ms, to_ms

DEFAULT_WAIT_MS = 10_000  # for the database, if the call has no limit


def limit_of(timeout: Seconds | None, within: Seconds | None) -> int:
    """Return the longest time for all waits together, or FOREVER."""
    return min(timeout_ms(timeout), FOREVER if within is None else to_ms("within", within))
