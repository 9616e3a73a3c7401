# SPDX-License-Identifier: MIT
"""Settings of a MySQL connection."""

from database import Session
from pymysql.constants import CLIENT
from support import check_order, refused, stamp


def test_found_rows_and_character_set_change_nothing(new: Session, url: str) -> None:
    other = Session(url, client_flag=CLIENT.FOUND_ROWS, charset="latin1", sql_mode="ANSI")
    other("SET time_zone = '+12:00'")
    check_order(other.guard)
    new.transact("once", "jöb", "", 3_600_000)
    with refused("LK006"):
        other.transact("once", "jöb", "", 3_600_000)
    assert other("result", "jöb")


def test_implicit_transaction(old: Session, new: Session) -> None:
    new("SET autocommit = 0")
    new("guard", stamp(2))
    new("COMMIT")
    with refused("31001"):
        old.guard(stamp(1))


def test_ignoring_a_lock_timeout_does_not_help(old: Session, new: Session) -> None:
    new.begin()
    new("guard", stamp(2))
    old("SET innodb_lock_wait_timeout = 1")
    old.begin()
    with refused("Lock wait timeout"):
        old("guard", stamp(1))
    with refused("READ ONLY"):
        old.deposit()


def test_a_failed_close_rolls_back_after_a_read_of_an_aria_table(new: Session) -> None:
    new("CREATE TABLE IF NOT EXISTS rates (id INT) /*M! ENGINE = Aria */")
    new.begin()
    new("SELECT * FROM rates")
    new.deposit()
    with refused("LK010"):
        new("undo", "0" * 32, "-")
    new("COMMIT")
    assert new.balance() == 0
