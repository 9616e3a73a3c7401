# SPDX-License-Identifier: MIT
"""holdfast_begin_work and holdfast_end_work, which clients send around the work of a transaction lock on MySQL."""

import uuid
from contextlib import closing, nullcontext

import pytest
from database import Session, apply_schema, blocked
from support import refused, stamp
from test_lock import NAME, deposit, digest, hold, lock
from test_scopes import Scope
from test_take_over import LONG_MS, TIMEOUT

ROW = "UPDATE account SET balance = balance + 1 WHERE id = 1"


@pytest.fixture(params=[1, 0], ids=["autocommit", "no-autocommit"])
def caller(request, url, new):
    session = Session(url)
    with closing(session.connection):
        session(f"SET autocommit = {request.param}")
        session.has_autocommit = bool(request.param)
        session.begin("READ COMMITTED")
        yield session


@pytest.fixture(scope="module")
def tenant(url):
    """The name of a second database with the schema."""
    session = Session(url)
    with closing(session.connection):
        session("CREATE DATABASE tenant")
    apply_schema(url.rpartition("/")[0] + "/tenant")
    return "tenant"


def enter(session, *names, stamps="-", wait_ms=LONG_MS, tag=None, permits=1):
    tag = tag or uuid.uuid4().hex
    session("begin_work", tag, ",".join(sorted(map(digest, names))), stamps, wait_ms, permits)
    return tag


def permission(session):
    return session("SELECT @holdfast_passed")[0][0]


def lose_deadlock(victim, rival, step):
    """The victim has the lock NAME. InnoDB spares the rival, because it has written more."""
    hold(rival, *map(str, range(50)))
    rival(ROW)
    waiter = blocked(lambda: lock(rival, NAME))
    with refused("Deadlock"):
        step()
    waiter.result(60)
    rival("ROLLBACK")


def test_calls_overlap_and_end_in_any_order(caller):
    first, second, third = enter(caller, "a", "b"), enter(caller, "a"), enter(caller, "c", "b")
    caller("end_work", first, True)
    assert all(digest(name).encode() in permission(caller) for name in "abc")
    caller("end_work", second, True)
    assert digest("a").encode() not in permission(caller)
    caller("end_work", f"{third},{first},{enter(caller, 'd')}", True)
    assert permission(caller) is None


def test_a_call_without_a_tag_only_locks(caller, new):
    enter(caller, NAME, tag="-")
    assert permission(caller) is None
    with refused(TIMEOUT):
        deposit(new, NAME, wait_ms=0)


def test_the_release_of_an_older_savepoint_keeps_the_proof(caller):
    caller("SAVEPOINT nested")
    tag = enter(caller, NAME)
    caller("RELEASE SAVEPOINT nested")
    caller("end_work", tag, True)


@pytest.mark.parametrize("was_last_holder", [False, True])
@pytest.mark.parametrize("then", ["nothing", "change no row", "write", "leave a nested call", "lock again"])
def test_a_caught_deadlock_is_noticed(caller, new, was_last_holder, then):
    if was_last_holder:
        enter(caller, NAME, tag="-")
        caller("COMMIT")
        caller.begin("READ COMMITTED")
    tag, nested = enter(caller, NAME), enter(caller, "other")
    lose_deadlock(caller, new, lambda: caller(ROW))
    if then == "write":
        caller(ROW)
    elif then == "change no row":
        caller("DELETE FROM account WHERE id = 7")
    elif then == "leave a nested call":
        caller("end_work", nested, False)
    elif then == "lock again":
        caller.begin()
        caller("end_work", enter(caller, NAME), True)
    with refused("LK010.*" + ("may have committed" if caller.has_autocommit else "rolled back")):
        caller("end_work", f"{tag},{nested}", True)
    caller("COMMIT")
    assert (new.balance(), permission(caller)) == (then == "write" and caller.has_autocommit, None)


def test_after_the_locks_own_deadlock_nothing_commits(caller, new):
    tag = enter(caller, NAME)
    lose_deadlock(caller, new, lambda: enter(caller, "7"))
    if caller.has_autocommit:
        with refused("READ ONLY"):
            caller(ROW)
    else:
        caller(ROW)
    with refused("LK010"):
        caller("end_work", tag, True)
    caller("COMMIT")
    assert (new.balance(), permission(caller)) == (0, None)


def test_an_old_snapshot_leaves_the_transaction_open_or_read_only(caller, new):
    caller("ROLLBACK")
    caller.begin("REPEATABLE READ")
    caller.balance()
    deposit(new, NAME)
    with refused("LK008"):
        enter(caller, NAME)
    caller("SAVEPOINT probe")
    caller("RELEASE SAVEPOINT probe")


@pytest.mark.parametrize("end", ["ROLLBACK", "COMMIT"])
@pytest.mark.parametrize("proves", [1, 2])
def test_work_that_ends_its_transaction_has_no_proof(caller, end, proves):
    outer, inner = enter(caller, "a"), enter(caller, NAME)
    caller(end)
    for tag in inner, outer:
        with refused("LK010"):
            caller("end_work", tag, proves)
        caller("ROLLBACK")
    assert permission(caller) is None


@pytest.mark.parametrize("end", ["ROLLBACK", "COMMIT", None])
def test_the_server_can_close_a_connection_that_would_keep_its_permission(caller, end):
    tag = enter(caller, NAME, permits=2)
    if not end:
        caller("end_work", tag, 2)
    caller(end or "COMMIT")
    with refused("2006|2013") if end else nullcontext():
        assert permission(caller) is None


@pytest.mark.parametrize("loses", [False, True])
def test_it_works_after_a_read_of_an_aria_table(caller, old, new, loses):
    new("CREATE TABLE IF NOT EXISTS rate (percent int) /*M! ENGINE = Aria */")
    hold(old, NAME)
    first = blocked(lambda: deposit(new, NAME))
    caller("SELECT * FROM rate")
    second = blocked(lambda: enter(caller, NAME))
    old("COMMIT")
    tag = second.result(60)
    scope = Scope(caller)
    if loses:
        caller("ROLLBACK")
        caller.begin()
    for step in scope.close, lambda: caller("end_work", tag, 2):
        with refused("LK010") if loses else nullcontext():
            step()
    caller("COMMIT")
    first.result(60)
    assert new.count("holdfast_done") == (not loses)


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK", "DROP TABLE IF EXISTS nothing", None])
def test_the_strict_proof_refuses_each_end_inside_the_work(caller, end):
    outer = enter(caller, NAME)
    caller(end or "DO 0")
    if end:
        caller.begin()
    tags = f"{outer},{enter(caller, 'other')}"
    with refused("LK010") if end else nullcontext():
        caller("end_work", tags, 2)
    assert permission(caller) is None


def test_a_late_call_spares_the_transaction_of_the_connections_next_user(new):
    new.begin()
    tag = enter(new, NAME)
    new("ROLLBACK")
    new.begin()
    new(ROW)
    with refused("LK010"):
        new("end_work", tag, True)
    new("COMMIT")
    assert new.balance() == 1


def test_it_removes_what_a_rolled_back_call_has_left(caller):
    enter(caller, "a", permits=0)
    enter(caller, NAME, permits=0)
    assert permission(caller) is None
    caller("ROLLBACK")
    caller.begin()
    caller("end_work", enter(caller, NAME), 2)
    assert caller("SELECT @holdfast_works") == [(None,)]


def test_a_call_in_another_database_keeps_the_permission_and_the_proof(caller, new, tenant):
    outer = enter(caller, NAME)
    caller(f"USE {tenant}")
    caller("end_work", enter(caller, "other"), True)
    assert digest(NAME).encode() in permission(caller)
    caller("USE bank")
    lose_deadlock(caller, new, lambda: caller(ROW))
    with refused("LK010"):
        caller("end_work", outer, True)


def test_in_another_database_only_the_savepoint_is_a_proof(caller, tenant):
    tag, inner = enter(caller, NAME), enter(caller, "other")
    caller(f"USE {tenant}")
    caller("end_work", tag, 2)
    with refused("LK010"):
        caller("end_work", inner, 2)
    assert permission(caller) is None


def test_the_stamp_of_its_own_guard_stays_valid(caller):
    caller("join", stamp(1), 0)
    caller("end_work", enter(caller, NAME, stamps=stamp(1)), True)
    caller("COMMIT")
    caller.guard(stamp(1))


def test_leaving_repairs_the_session_after_a_cancelled_wait(caller, new):
    state, tag = "SELECT @@innodb_lock_wait_timeout, RELEASE_ALL_LOCKS(), @holdfast_passed", uuid.uuid4().hex
    before = caller(state)
    hold(new, NAME)
    waiter = blocked(lambda: enter(caller, NAME, tag=tag))
    new(f"KILL QUERY {caller.connection.thread_id()}")
    with refused("interrupted"):
        waiter.result(60)
    caller("end_work", tag, False)
    assert caller(state) == before
