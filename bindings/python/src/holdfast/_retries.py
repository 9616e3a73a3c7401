# SPDX-License-Identifier: MIT
"""The option `retries` of a transaction."""

import os

from ._errors import InvalidArgument

_FIRST_PAUSE_MS = 10
_PAUSE_MAX_MS = 500


def check_retries(retries: int | None) -> None:
    if retries is None:
        return
    if not isinstance(retries, int):
        raise TypeError(f"retries must be an int, not {type(retries).__name__}")
    if retries < 0:
        raise InvalidArgument(f"retries must be 0 or more, not {retries}")


def pause_after(failures: int) -> int:
    """Return a random, growing pause in milliseconds. The application's random generator is left alone."""
    longest_ms = min(_FIRST_PAUSE_MS << failures, _PAUSE_MAX_MS)
    return longest_ms * os.urandom(1)[0] // 255
