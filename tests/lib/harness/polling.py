# SPDX-License-Identifier: MIT
"""Waits for a state, with a deadline. Times are in seconds."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import TypeVar

T = TypeVar("T")

PATIENCE = 20  # below the default lease, so that an expiry cannot pass for a release
PAUSE = 0.01


def happens(condition: Callable[[], T], timeout: float, pause: float = PAUSE) -> T:
    """Polls until the condition is true or the time is over, and returns the condition's last value."""
    deadline = time.monotonic() + timeout
    while not (value := condition()) and time.monotonic() < deadline:
        time.sleep(pause)
    return value


def until(
    condition: Callable[[], T | None], what: str = "the condition", timeout: float = PATIENCE, pause: float = PAUSE
) -> T:
    """Polls until the condition is true, and returns its value. The test fails if the time is over first."""
    if value := happens(condition, timeout, pause):
        return value
    raise AssertionError(f"did not happen in {timeout} s: {what}")
