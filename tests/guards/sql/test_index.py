# SPDX-License-Identifier: MIT
"""A protected table of MySQL under many locks, whose permission has an index."""

import os
import uuid
from contextlib import closing
from pathlib import Path

import pytest
from database import Session
from protection import OWN_LOCK, protect
from support import refused, stamp
from test_take_over import LONG_MS
from test_work import enter

MANY, ROWS = 400, 12_000


def names(first, count):
    return [f"account:{number}" for number in range(first, first + count)]


def pay(session, first, count=1):
    session(f"UPDATE wallet SET balance = balance + 1 WHERE id >= {first} AND id < {first + count}")


def refuse(session, *numbers):
    for number in numbers:
        with refused(f"needs the lock 'account:{number}'"):
            pay(session, number)


def in_one_call(session, count):
    enter(session, *names(0, count))


def in_many_calls(session, count):
    for first in range(0, count, 100):
        enter(session, *names(first, 100))


def in_a_store(session, count):
    stamps = ",".join(sorted(stamp(1, name=name) for name in names(0, count)))
    session("begin", uuid.uuid4().hex, stamps, "-", "-", 1, LONG_MS, 0)


each_way = pytest.mark.parametrize("take", [in_one_call, in_many_calls, in_a_store])


@pytest.fixture(scope="module")
def wallet(url):
    with closing((session := Session(url)).connection):
        session("CREATE TABLE wallet (id INT PRIMARY KEY, balance INT)")
        session("INSERT INTO wallet VALUES " + ", ".join(f"({number}, 0)" for number in range(ROWS + 1)))
        protect(session, "wallet", lock=OWN_LOCK, operations=["locked_insert", "update", "delete"])


@pytest.fixture
def caller(wallet, new):
    new.begin()
    return new


def server_time(session):
    """The processor time of the server in nanoseconds, which other programs on the machine hardly change."""
    pid = Path(os.path.join(*session("SELECT @@datadir, @@pid_file")[0])).read_text().strip()
    return sum(int((task / "schedstat").read_text().split()[0]) for task in Path(f"/proc/{pid}/task").iterdir())


@each_way
def test_a_row_costs_about_the_same_under_thirty_times_the_locks(caller, take):
    """Without the index, it costs over 12 times as much."""
    def cost(count):
        caller.begin()
        take(caller, count)
        times = []
        for _ in range(5):
            before = server_time(caller)
            pay(caller, count - 200, 200)
            times.append(server_time(caller) - before)
        caller("clear")
        caller.rollback()
        return min(times)

    assert cost(ROWS) < 5 * cost(MANY)


@each_way
def test_it_permits_only_its_own_rows_until_it_is_cleared(caller, take):
    take(caller, MANY)
    pay(caller, 0, MANY)
    caller(f"DELETE FROM wallet WHERE id = {MANY - 1}")
    refuse(caller, MANY)
    with refused(f"needs the lock 'account:{ROWS + 1}'"):
        caller(f"UPDATE wallet SET id = {ROWS + 1} WHERE id = {MANY - 2}")
    caller(f"INSERT INTO wallet VALUES ({MANY - 1}, 0)")
    caller("clear")
    caller.rollback()
    refuse(caller, 0, MANY - 1)
    caller.begin()
    enter(caller, *names(MANY, 1))
    refuse(caller, 0, MANY - 1)
    enter(caller, *names(MANY + 1, MANY))
    refuse(caller, 0, MANY - 1)


def test_each_call_takes_only_its_own_share_back(caller):
    small, first = enter(caller, *names(5, 1)), enter(caller, *names(0, MANY))
    second, inner = enter(caller, *names(MANY // 2, MANY)), enter(caller, *names(7, 1))
    caller("end_work", inner, 0)
    pay(caller, 7)
    caller("end_work", first, 0)
    pay(caller, MANY // 2, MANY)
    pay(caller, 5)
    refuse(caller, *range(6, MANY // 2))
    caller("end_work", second, 0)
    refuse(caller, *range(MANY // 2, MANY + MANY // 2, 7))
    caller("end_work", small, 2)
    refuse(caller, 5)
