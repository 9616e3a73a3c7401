# SPDX-License-Identifier: MIT
"""Converts names and times to the library's units."""

import math
from contextlib import suppress
from datetime import timedelta, timezone, tzinfo
from typing import NamedTuple

from ._errors import InvalidArgument
from ._native import steady_ns

Name = str | bytes
Seconds = float | timedelta

FOREVER = 2**63 - 1
STORE_KEEP_MAX_MS = 366 * 86_400_000
_COPY_KEEP_MS = 86_400_000
DATABASE_KEEP_MAX_MS = 10**14  # over 3,000 years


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
    every: str | None = None
    zone: str | None = None
    offset_ms: int = 0
    begun_ms: int = 0  # now_ms() at the start of a periodic job's call
    period: str | None = None
    derived: bool = False  # the name is one of Holdfast's own

    def beside_database(self) -> Spec:
        """If the database keeps a mark for ever, the store's copy only spares duplicates a transaction."""
        is_for_ever = self.kind == "once" and not (self.keep_ms or self.every)
        return self._replace(keep_ms=_COPY_KEEP_MS) if is_for_ever else self


class WaitSpec(NamedTuple):
    """What the library needs to create a latch. native/client.c reads the fields in this order."""

    names: tuple[bytes, ...]
    needed: int
    every: str | None
    zone: str | None
    offset_ms: int
    begun_ms: int
    period: str | None


def now_ms() -> int:
    """The library's clock. freezegun stops time.monotonic(), but not this."""
    return steady_ns() // 1_000_000


class Deadline:
    """The end of a wait that has several steps."""

    def __init__(self, wait_ms: int) -> None:
        self._until_ms = now_ms() + 1 + wait_ms if wait_ms else 0

    def left_ms(self) -> int:
        return FOREVER if self._until_ms > FOREVER else max(self._until_ms - now_ms(), 0)


def encode_name(name: Name) -> bytes:
    if isinstance(name, str):
        return name.encode("utf-8", "surrogateescape")
    if isinstance(name, bytes):
        return name
    raise TypeError(f"a lock's name must be str or bytes, not {type(name).__name__}")


def unreserved(name: bytes) -> bytes:
    if b"#holdfast-" in name:
        raise InvalidArgument(
            f'{decode_name(name)!r:.100} contains "#holdfast-", which is reserved for Holdfast\'s own names; '
            "choose another"
        )
    return name


def encode_key(key: Name) -> bytes:
    """Like encode_name(), for work that is done once. Two keys must never have the same bytes."""
    with suppress(UnicodeEncodeError):
        encoded = encode_name(key)
        if isinstance(key, bytes) or decode_name(encoded) == key:
            return unreserved(encoded)
    raise InvalidArgument(
        f"the key {key!r:.60} has a lone surrogate, which UTF-8 cannot hold; pass bytes or valid text"
    )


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


def period_text(every: str | Seconds | None) -> str | None:
    return every if every is None or isinstance(every, str) else f"{duration_ms('every', every)}ms"


def zone_name(zone: str | tzinfo | None) -> str | None:
    if zone is None or isinstance(zone, str):
        return zone
    if name := getattr(zone, "key", None) or getattr(zone, "zone", None):  # of zoneinfo and pytz
        return str(name)
    if isinstance(zone, tzinfo) and (offset := zone.utcoffset(None)) is not None:
        return str(timezone(offset)).removeprefix("UTC") or "UTC"
    raise TypeError(f"zone must be a name such as 'Europe/Berlin' or a ZoneInfo, not {zone!r}")


def offset_ms(offset: Seconds) -> int:
    seconds = offset.total_seconds() if isinstance(offset, timedelta) else offset
    return -to_ms("offset", -seconds) if isinstance(seconds, (int, float)) and seconds < 0 else to_ms("offset", seconds)
