# SPDX-License-Identifier: MIT
"""The row that commits with a job's work."""

from typing import NamedTuple
lazy from hashlib import sha256

from ..._options import DATABASE_KEEP_MAX_MS

Period = tuple[str, bytes, int, int]  # as in Claim.period

_DAY_MS = 86_400_000


class Mark(NamedTuple):
    key: str
    request: str
    keep_ms: int

    @classmethod
    def of(cls, name: bytes, request: str | bytes | None, keep_ms: int, period: Period | None) -> Mark:
        if period is None:
            return cls(_key(name), _digest(request), keep_ms or DATABASE_KEEP_MAX_MS)
        _, name, length_ms, ended_ms = period
        return cls(_key(name), _digest(request), max(keep_ms, max(length_ms, -ended_ms) + _DAY_MS))

    @classmethod
    def of_any_run(cls, name: bytes) -> Mark:
        """Each run of a periodic job locks this row, so that runs of different periods do not overlap."""
        return cls(_key(name + b"#holdfast-running"), "", _DAY_MS)

    def under(self, prefix: str) -> Mark:
        return self._replace(key=prefix + self.key)


def _digest(request: str | bytes | None) -> str:
    if request is None:
        return ""

    return sha256(request.encode() if isinstance(request, str) else request).hexdigest()


def _key(name: bytes) -> str:
    """A key is text, in which PostgreSQL allows no NUL."""
    try:
        if b"\0" not in name:
            return name.decode()
    except UnicodeDecodeError:
        pass
    return f"#holdfast-sha256-{_digest(name)}"
