# SPDX-License-Identifier: MIT
"""On MySQL, a lock leaves no snapshot behind, and still refuses an old one."""

import re
import uuid
from contextlib import closing

import pytest
from database import Session, apply_schema, blocked
from entries import Entry
from support import refused, schema, stamp
from test_install import new_database
from test_lock import NAME, hold, lock
from test_replace import is_mariadb
from test_take_over import LONG_MS
from test_work import ROW, enter

OTHER = "UPDATE account SET balance = balance + 1 WHERE id = 2"
STAMPS = sorted(stamp(2, name=name) for name in (NAME, "second", "new"))
LOCKS = {
    "lock": lambda session: lock(session, NAME),
    "locks": lambda session: lock(session, NAME, "second", "new"),
    "work": lambda session: enter(session, NAME),
    "guard": lambda session: session("guard", stamp(2)),
    "guards": lambda session: session("guard", ",".join(STAMPS)),
    "join": lambda session: session("join", stamp(2), LONG_MS),
    "open": lambda session: Entry("open", session, STAMPS, key="order").enter(),
    "begin": lambda session: Entry("begin", session, [stamp(2)], key="order").enter(),
    "begin with a set": lambda session: Entry("begin", session, STAMPS).enter(),
}
each_lock = pytest.mark.parametrize("take", LOCKS.values(), ids=LOCKS)


@pytest.fixture(params=["BEGIN", "SET autocommit = 0"])
def caller(request, url, old):
    """Another connection was the last holder of two names."""
    hold(old, NAME, "second")
    old("INSERT INTO account VALUES (2, 0)")
    old("COMMIT")
    session = Session(url)
    with closing(session.connection):
        session(request.param)
        yield session


def has_snapshot(session, rival):
    rival(ROW)
    return session.balance() != rival.balance()


def take_after_a_wait(take, session, holder):
    hold(holder, NAME)
    waiter = blocked(lambda: take(session))
    holder("COMMIT")
    waiter.result(60)


@each_lock
@pytest.mark.parametrize("is_busy", [False, True])
@pytest.mark.parametrize("has_used_savepoints", [False, True])
def test_a_first_lock_leaves_no_snapshot(caller, old, take, is_busy, has_used_savepoints):
    if has_used_savepoints:  # the session's count of those rollbacks is then no longer 0
        for sql in OTHER, "SAVEPOINT own", "ROLLBACK TO own", "COMMIT AND CHAIN":
            caller(sql)
    take_after_a_wait(take, caller, old) if is_busy else take(caller)
    assert not has_snapshot(caller, old)
    old.begin()
    with refused("NOWAIT|Lock wait timeout"):
        old("SELECT * FROM holdfast_guards FOR UPDATE NOWAIT")


def test_a_join_that_waives_the_check_still_writes_the_row_and_checks_the_stamp(caller, old):
    caller.balance()
    old.begin()
    old("guard", stamp(2))
    old("COMMIT")
    with refused("LK001"):
        caller("join", "=" + stamp(1), LONG_MS)
    caller("join", "=" + stamp(3), LONG_MS)
    caller("COMMIT")
    old.begin()
    with refused("LK001"):
        old("guard", stamp(2))


@pytest.mark.parametrize("key", ["order", "with\0nul"])
def test_a_key_leaves_no_snapshot(caller, old, key):
    assert Entry("open", caller, ["-"], key=key).enter() == "run"
    assert not has_snapshot(caller, old)


@each_lock
@pytest.mark.parametrize("is_busy", [False, True])
def test_an_old_snapshot_is_refused(caller, old, take, is_busy):
    caller.balance()
    with refused("LK008.*first in one call, retry, or use READ COMMITTED"):
        if is_busy:
            take_after_a_wait(take, caller, old)
        hold(old, NAME)
        old("COMMIT")
        take(caller)


@each_lock
def test_a_snapshot_that_begins_with_the_transaction_is_refused(caller, old, take):
    caller("START TRANSACTION WITH CONSISTENT SNAPSHOT")
    with refused("LK008"):
        take_after_a_wait(take, caller, old)


@each_lock
def test_the_level_of_one_transaction_counts_and_not_that_of_the_session(caller, old, take):
    for sql in "ROLLBACK", "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED":
        caller(sql)
    caller.begin("REPEATABLE READ")
    take(caller)
    assert not has_snapshot(caller, old)
    caller("ROLLBACK")
    caller.begin("REPEATABLE READ")
    caller.balance()
    with refused("LK008"):
        take_after_a_wait(take, caller, old)


@pytest.mark.parametrize("take", [LOCKS[kind] for kind in ("lock", "locks", "work", "join")])
def test_after_a_write_a_lock_keeps_that_write_and_sees_its_last_holder(caller, old, take):
    caller(OTHER)
    hold(old, NAME)
    old(ROW)
    waiter = blocked(lambda: take(caller))
    old("COMMIT")
    waiter.result(60)
    if is_mariadb(old):  # MySQL cannot check without a read
        assert not has_snapshot(caller, old)
    assert caller("SELECT MIN(balance) FROM account") == [(1,)]


def test_after_a_write_a_new_name_and_the_connections_own_leave_no_snapshot(caller, old):
    caller(OTHER)
    outer = enter(caller, "new")
    caller("end_work", enter(caller, "new", "newer"), 2)
    caller("join", stamp(1, name="newest"), 0)
    assert not has_snapshot(caller, old)
    caller("end_work", outer, 2)


def test_a_session_that_keeps_no_diagnostics_learns_of_its_old_snapshot(caller, old):
    caller("SET max_error_count = 0")
    caller.balance()
    with refused("LK008|1020"):
        take_after_a_wait(LOCKS["work"], caller, old)


def test_a_set_after_a_write_locks_no_gap(caller, old):
    caller(OTHER)
    LOCKS["locks"](caller)
    hold(old, *map(str, range(40)), wait_ms=0)


def test_a_guard_that_follows_a_first_lock_leaves_no_snapshot(url, old):
    hold(old, NAME, "second")
    old("COMMIT")
    with closing((session := Session(url)).connection):
        session("SET autocommit = 0")
        lock(session, "second")
        session("begin", uuid.uuid4().hex, stamp(2), "-", "-", 1, LONG_MS, 8)
        assert not has_snapshot(session, old)


def test_a_waiter_keeps_its_place(url, caller, old):
    with closing((later := Session(url)).connection):
        later("SET autocommit = 0")
        hold(old, NAME)
        first = blocked(lambda: lock(caller, NAME))
        second = blocked(lambda: lock(later, NAME))
        old("COMMIT")
        first.result(30)
        caller("COMMIT")
        second.result(60)


def test_an_account_with_the_documented_rights_leaves_no_snapshot(tmp_path):
    admin, user = new_database(tmp_path), f"u{uuid.uuid4().hex[:8]}"
    admin(f"CREATE USER {user}")
    admin(f"GRANT ALL ON * TO {user}")
    url = admin.url.replace("app@", f"{user}@")
    owner = Session(url)
    for statement in re.findall(r"(?s)(.+?) //\n", schema("mysql").replace("DELIMITER //\n", "")):
        owner(statement)
    owner("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    hold(admin, NAME, "second")
    admin("COMMIT")
    owner.begin()
    LOCKS["locks"](owner)
    assert not has_snapshot(owner, admin)


@pytest.mark.parametrize("comments", [r"/\*M!.*?\*/", r"/\*M?!.*?\*/"])
@pytest.mark.parametrize("beginning", ["BEGIN", "SET autocommit = 0"])
def test_a_schema_without_its_comments_still_refuses_an_old_snapshot(tmp_path, comments, beginning):
    holder = new_database(tmp_path)
    apply_schema(holder.url, re.sub(comments, "", schema("mysql"), flags=re.S))
    for take in LOCKS["work"], LOCKS["join"]:
        with closing((reader := Session(holder.url)).connection):
            reader(beginning)
            reader.count("holdfast_done")
            hold(holder, NAME)
            holder("COMMIT")
            with refused("LK008"):
                take(reader)


def isolate_snapshots(session):
    """MariaDB does this by default from version 11.6. MySQL runs the same tests without it."""
    session("DO 0" if not is_mariadb(session) else "SET innodb_snapshot_isolation = ON")


@each_lock
def test_with_snapshot_isolation_a_common_row_can_be_updated(caller, old, take):
    isolate_snapshots(caller)
    take(caller)
    old(ROW)
    caller(ROW)
    assert caller.balance() == 2


def test_with_snapshot_isolation_a_stale_stamp_and_a_done_key_keep_the_transaction(caller, old):
    isolate_snapshots(caller)
    caller(OTHER)
    caller.balance()
    assert Entry("open", old, [stamp(3)], key="order").pay() == "run"
    with refused("LK001"):
        caller("join", stamp(2), 0)
    assert Entry("open", caller, ["-"], key="order").enter().startswith("done:")
    caller("COMMIT")
    assert old("SELECT balance FROM account WHERE id = 2") == [(1,)]


def test_no_write_commits_alone_after_an_old_snapshot(caller, old):
    """MariaDB rolls the transaction back, and MySQL keeps it."""
    caller(OTHER)
    caller.balance()
    with refused("LK008"):
        take_after_a_wait(LOCKS["join"], caller, old)
    if is_mariadb(old):
        with refused("READ ONLY"):
            caller(ROW)
    caller("COMMIT")
    assert old("SELECT balance FROM account ORDER BY id") == [(0,), (0 if is_mariadb(old) else 1,)]
