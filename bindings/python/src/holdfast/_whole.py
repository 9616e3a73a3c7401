# SPDX-License-Identifier: MIT
"""Tells a whole result of exactly 64 KiB from one that the command has cut.

A store's mark has no flag for that. So such a result counts as cut, unless a companion mark says that it is whole.
"""

import os

from . import _wait
from ._connection import Connection
from ._errors import Busy
from ._guards.sql.mark import Period
from ._options import STORE_KEEP_MAX_MS, Spec

_STEM_MAX = 960  # a longer name is cut here, and its hash is appended
_DAY_MS = 86_400_000
_MARGIN_MS = 3 * _DAY_MS  # covers the retention of a period's mark


def _fnv1a(name: bytes) -> int:
    digest = 0xCBF29CE484222325
    for byte in name:
        digest = (digest ^ byte) * 0x100000001B3 % 2**64
    return digest


def companion_name(job: Spec, period: Period | None, writer_pid: int) -> bytes:
    name = period[1] if period else job.name
    digest = b"%016x" % _fnv1a(name) if len(name) > _STEM_MAX else b""
    return b"%s%s#holdfast-whole-%d" % (name[:_STEM_MAX], digest, writer_pid)


def companion_of(job: Spec, period: Period | None) -> Spec:
    """Return the job whose mark says that this process's result is whole. It outlasts the mark of the result."""
    rest_of_period_ms = -period[3] if period else 0
    keep_ms = min(max(job.keep_ms, rest_of_period_ms) + _MARGIN_MS, STORE_KEEP_MAX_MS)
    return Spec("once", companion_name(job, period, os.getpid()), keep_ms=keep_ms, derived=True)


def is_marked(connection: Connection, companion: bytes) -> bool:
    try:
        _wait.wait(connection, [companion], {"timeout": 0})
    except Busy:
        return False
    return True


async def is_marked_async(connection: Connection, companion: bytes) -> bool:
    try:
        await _wait.wait_async(connection, [companion], {"timeout": 0})
    except Busy:
        return False
    return True
