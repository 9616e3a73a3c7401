# SPDX-License-Identifier: MIT
"""The routines for a transaction that is already open, in every SQL database."""

from database import DIALECT, Session, blocked
from support import check_age, check_order, refused, stamp
from test_install import only

HOUR_MS = 3_600_000


def wait(ms: int) -> list[int]:
    return [] if DIALECT == "sqlite" else [ms]


def try_once(session: Session, request: str) -> tuple[str, bytes]:
    try:
        session("try_once", "job", request, HOUR_MS)
    except Exception as error:
        if "LK00" not in str(error):
            raise
        return ("done", session("result", "job")[0][1]) if "LK006" in str(error) else ("mismatch", b"")
    return "run", b""


def test_join_judges_stamps_as_the_guard_does(new: Session) -> None:
    check_order(lambda mine: new.transact("join", mine, *wait(1000)))
    new("DELETE FROM holdfast_guards")
    check_age(lambda mine: new.transact("join", mine, *wait(1000)))


def test_a_refused_join_keeps_earlier_writes(old: Session, new: Session) -> None:
    new.guard(stamp(2))
    old.begin()
    old.deposit()
    for mine, code in (stamp(1), "LK001"), ("", "LK003"):
        old("SAVEPOINT before_join")
        with refused(code):
            old("join", mine, *wait(1000))
        old("ROLLBACK TO SAVEPOINT before_join")
    old.deposit()
    old("COMMIT")
    assert new.balance() == 20


@only("sqlite")
def test_try_once_answers_and_keeps_earlier_writes(old: Session, new: Session) -> None:
    old.begin()
    assert try_once(old, "r") == ("run", b"")
    old("complete", "job", b"paid")
    new.begin()
    duplicate = blocked(lambda: try_once(new, "r"))
    old("COMMIT")
    assert duplicate.result() == ("done", b"paid")
    new.deposit()
    assert try_once(new, "other") == ("mismatch", b"")
    new("COMMIT")
    assert old.balance() == 10


if DIALECT != "sqlite":

    def test_autocommit_and_a_long_wait_are_refused(old: Session, new: Session) -> None:
        call = "join", stamp(1), 0
        with refused("LK004"):
            new(*call)
        old.begin()
        old(*call)
        new.begin()
        with refused("lock timeout|Lock wait timeout"):
            new(*call)
