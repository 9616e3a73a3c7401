# SPDX-License-Identifier: MIT
"""Lets a warning be logged only once, without a mutex."""

from __future__ import annotations


def is_first_time(seen: dict[object, object], topic: object) -> bool:
    """Enter the topic in `seen`, and return whether it was new."""
    ticket = object()  # only one of several threads gets its own back
    return seen.setdefault(topic, ticket) is ticket
