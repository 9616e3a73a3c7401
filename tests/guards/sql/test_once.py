# SPDX-License-Identifier: MIT
"""SQLite's mark, which commits with the work. test_scopes.py has that of the other databases."""

import time

import pytest
from database import LEVELS, Session, blocked
from support import refused

HOUR_MS = 3_600_000


@pytest.mark.parametrize("steps", range(1, 5))
def test_death_at_any_step_leaves_one_effect(url: str, new: Session, steps: int) -> None:
    result = bytes(range(256)) * 256
    job = [
        ("once", "job", "r", HOUR_MS),
        ("UPDATE account SET balance = 10",),
        ("complete", "job", result),
        ("COMMIT",),
    ]
    victim = Session(url)
    victim.begin()
    for step in job[:steps]:
        victim(*step)
    victim.connection.close()
    if steps < len(job):
        assert new("result", "job") == []
        new.transact("once", "job", "r", HOUR_MS, deposit=True)
        result = b""
    with refused("LK006"):
        new.transact("once", "job", "r", HOUR_MS, deposit=True)
    assert [(request, bytes(stored)) for request, stored in new("result", "job")] == [("r", result)]
    assert new.balance() == 10


@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
def test_duplicate_waits_for_the_first(old: Session, new: Session, level: str, end: str) -> None:
    old.begin(level)
    old("once", "job", "", HOUR_MS)
    duplicate = blocked(lambda: new.transact("once", "job", "", HOUR_MS, level=level, deposit=True))
    old.deposit()
    old(end)
    assert ("LK006" in str(duplicate.exception())) == (end == "COMMIT")
    assert new.balance() == 10


def test_keys_and_requests_are_compared_exactly(new: Session) -> None:
    for key in ["job", "JOB", "job ", "jöb", "😀", "😁", "it's", "1", "01", "x" * 2047, "x" * 2048]:
        new.transact("once", key, "r", HOUR_MS)
        assert len(new("result", key)) == 1
    for request in ["R", "r ", ""]:
        with refused("LK007"):
            new.transact("once", "job", request, HOUR_MS)


def test_mark_expires(new: Session) -> None:
    new.transact("once", "job", "first", 1)
    time.sleep(0.02)
    assert new("result", "job") == []
    new.transact("once", "job", "second", str(366 * 24 * HOUR_MS))
    assert new("result", "job")[0][0] == "second"


def test_complete_restarts_the_time(new: Session) -> None:
    new.begin()
    new("once", "job", "", 1)
    before = new("SELECT expires_at FROM holdfast_done")
    time.sleep(0.02)
    new("complete", "job", b"")
    assert new("SELECT expires_at FROM holdfast_done") > before


def test_bad_arguments(new: Session) -> None:
    keys = [(key, "", 1) for key in ("", None, "x" * 2049)]
    for arguments in [*keys, ("k", None, 1), ("k", "r" * 256, 1), ("k", "", 0), ("k", "", None)]:
        with refused("LK003"):
            new.transact("once", *arguments)
    with refused("LK003"):
        new.transact("complete", "unknown", b"")
    with refused("LK003|bigint|span_ms"):
        new.transact("once", "k", "", "1d")


def test_unfinished_work_has_no_result(new: Session) -> None:
    new.transact("once", "job", "#holdfast-open-" + "0" * 32, 3_600_000)
    assert new("result", "job") == []
    assert len(new("mark", "job")) == 1
