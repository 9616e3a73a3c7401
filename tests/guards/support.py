# SPDX-License-Identifier: MIT
"""Stamps, the rule that all resources share, and the command."""

import hashlib
import os
import subprocess
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

import harness

ROOT = Path(__file__).parents[2]
HOLDFAST = os.environ["HOLDFAST"]
RESOURCE = os.environ.get("HF_RESOURCE", "sqlite:")
DAY = 86400
START = time.time()


def stamp(fence: int, age: float = 0, name: str = "account:1", holder: str = "0") -> str:
    digest = hashlib.sha256(name.encode()).hexdigest()[:32]
    return f"hs1-{digest}-{fence:019}-{int((START - age) * 1000):013}-{holder:0<16}"


GOOD = stamp(1)
NOT_STAMPS = ["", "17", stamp(0), GOOD[:-1], GOOD + "0", GOOD + " ", GOOD + "\n", "hs1" + GOOD[3:].upper()]
NOT_STAMPS += [GOOD[:at] + bad + GOOD[at + 1 :] for at, bad in [(2, "2"), (9, "-"), (40, "a"), (60, "e"), (86, "é")]]


def refused(code: str) -> Any:
    return pytest.raises(Exception, match=code)


def check_order(guard: Callable[[str], object]) -> None:
    """Fences above 2**53 stay apart, and time and id break ties. Danish would sort "aa" after "b"."""
    big = 899 * 10**16
    rising = [stamp(9, 5), stamp(10, 5), stamp(big, 5), stamp(big + 1, 5)]
    rising += [stamp(big + 1, holder=holder) for holder in ("9", "aa", "b")]
    guard(rising[0])
    for earlier, later in zip(rising, rising[1:]):
        guard(earlier)
        guard(later)
        with refused("stale: "):
            guard(earlier)
    guard(stamp(108 * 10**16 + 100, 5, name="restored"))
    # SQLite's text is fixed. The SQL routines keep the older path, because released doctors compare their bodies.
    with refused("fences fell.*epoch=(109 or more| in its URL to SELECT).*docs/(operation/)?restore.md"):
        guard(stamp(4, name="restored"))
    guard(stamp(109 * 10**16 + 4, name="restored"))
    for text in NOT_STAMPS:
        with refused("not a stamp|no stamp"):
            guard(text)


def check_age(guard: Callable[[str], object]) -> None:
    for fence in (1, 2):  # without and with a predecessor
        for days in (7.1, -1.1):
            with refused("LK005"):
                guard(stamp(fence, days * DAY))
        guard(stamp(fence, 6.9 * DAY))


def run(*command: object, **options: Any) -> subprocess.CompletedProcess[str]:
    return subprocess.run([str(word) for word in command], capture_output=True, text=True, timeout=120, **options)


def output(*command: object, **options: Any) -> str:
    result = run(*command, **options)
    assert result.returncode == 0, result.stderr
    return result.stdout


def schema(dialect: str) -> str:
    return output(HOLDFAST, "schema", "--guards", dialect)


def eventually(condition: Callable[[], object]) -> None:
    harness.until(condition, timeout=60, pause=0.02)
