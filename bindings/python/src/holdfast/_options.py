# SPDX-License-Identifier: MIT
"""Converts names and times to the library's units."""

from __future__ import annotations

import math
from datetime import timedelta
from typing import NamedTuple, Union

from ._errors import InvalidArgument

Name = Union[str, bytes]
Seconds = Union[float, timedelta]

FOREVER = 2**63 - 1


class Spec(NamedTuple):
    """What the library needs to create a handle. native/claim.c reads the fields in this order."""

    kind: str
    name: bytes
    fair: bool = False
    lease_ms: int = 0
    max_hold_ms: int = 0
    min_hold_ms: int = 0
    note: str | None = None
    limit: int = 0
    weight: int = 0
    keep_ms: int = 0
    tries: int = 0
    request: str | bytes | None = None


def encode_name(name: Name) -> bytes:
    if isinstance(name, str):
        return name.encode("utf-8", "surrogateescape")
    if isinstance(name, bytes):
        return name
    raise TypeError(f"a lock's name must be str or bytes, not {type(name).__name__}")


def decode_name(name: bytes) -> str:
    return name.decode("utf-8", "surrogateescape")


def to_ms(option: str, value: Seconds) -> int:
    seconds = value.total_seconds() if isinstance(value, timedelta) else value
    if not isinstance(seconds, (int, float)):
        raise TypeError(f"{option} must be a number of seconds or a timedelta, not {type(value).__name__}")
    if not seconds >= 0:  # also true for NaN
        raise InvalidArgument(f"{option} must be a non-negative number of seconds, not {value!r}")
    return math.ceil(min(seconds * 1000, FOREVER))


def duration_ms(option: str, value: Seconds | None) -> int:
    """Return 0, the library's default, for None only."""
    if value is None:
        return 0
    ms = to_ms(option, value)
    if ms == 0:
        raise InvalidArgument(f"{option} must be above 0; leave it out for the default")
    return ms


def timeout_ms(timeout: Seconds | None, default_ms: int = FOREVER) -> int:
    return default_ms if timeout is None or timeout == -1 else to_ms("timeout", timeout)


def count(option: str, value: int) -> int:
    if not isinstance(value, int):
        raise TypeError(f"{option} must be an int, not {type(value).__name__}")
    if value < 1:
        raise InvalidArgument(f"{option} must be at least 1, not {value}")
    return value
