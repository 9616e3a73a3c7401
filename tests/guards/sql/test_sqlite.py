# SPDX-License-Identifier: MIT
"""SQLite prunes as it goes, and its transaction lock is that of the file."""

from database import Session, blocked
from support import refused, stamp


def test_new_names_prune_only_old_rows(new: Session) -> None:
    new.begin()
    for group, days in [("old", 0.2), ("kept", 7.9), ("new", 0)]:
        for number in range(200):
            new("guard", stamp(1, name=f"{group}{number}"))
        new.age_guards(days)
    assert new.count("holdfast_guards WHERE used_at > julianday() - 8") == 400
    assert new.count("holdfast_guards") < 430


def test_use_keeps_a_row(new: Session) -> None:
    new.guard(stamp(1))
    new.age_guards(0.1)
    new.guard(stamp(1))
    assert new.count("holdfast_guards WHERE used_at > julianday() - 0.05") == 1


def test_new_marks_prune_only_expired_ones(new: Session) -> None:
    new.transact("once", "expired", "", 1)
    new.transact("once", "kept", "", 10**9)
    new("UPDATE holdfast_done SET expires_at = expires_at - 2")
    new.transact("once", "new", "", 10**9)
    assert new("SELECT name FROM holdfast_done ORDER BY name") == [("kept",), ("new",)]


def test_a_transaction_lock_excludes_a_guard_and_outdates_only_anothers_stamp(old: Session, new: Session) -> None:
    digest = stamp(1)[4:36]
    new.begin()
    new("lock", digest, "")
    waiter = blocked(lambda: old.guard(stamp(1)))
    new("COMMIT")
    waiter.result(60)
    old.transact("lock", digest, stamp(1))
    old.guard(stamp(1))
    new.transact("lock", digest, "")
    with refused("LK001"):
        old.guard(stamp(1))
    old.guard(stamp(2))
    with refused("LK003"):
        new.transact("lock", "account:1", "")
