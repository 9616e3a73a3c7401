# SPDX-License-Identifier: MIT
"""holdfast_enter and holdfast_leave, which clients send around the work of a transaction lock on MySQL."""

import uuid
from contextlib import closing, nullcontext

import pytest
from database import Session, apply_schema, blocked
from support import refused, stamp
from test_lock import NAME, deposit, digest, hold, lock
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


def enter(session, *names, stamps="-", wait_ms=LONG_MS, tag=None):
    tag = tag or uuid.uuid4().hex
    session("enter", tag, ",".join(sorted(map(digest, names))), stamps, wait_ms)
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
    caller("leave", first, True)
    assert all(digest(name).encode() in permission(caller) for name in "abc")
    caller("leave", second, True)
    assert digest("a").encode() not in permission(caller)
    caller("leave", f"{third},{first},{enter(caller, 'd')}", True)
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
    caller("leave", tag, True)


@pytest.mark.parametrize("was_last_holder", [False, True])
@pytest.mark.parametrize("then", ["nothing", "write", "leave a nested call", "lock again"])
def test_a_caught_deadlock_is_noticed(caller, new, was_last_holder, then):
    if was_last_holder:
        enter(caller, NAME, tag="-")
        caller("COMMIT")
        caller.begin("READ COMMITTED")
    tag, nested = enter(caller, NAME), enter(caller, "other")
    lose_deadlock(caller, new, lambda: caller(ROW))
    if then == "write":
        caller(ROW)
    elif then == "leave a nested call":
        caller("leave", nested, False)
    elif then == "lock again":
        caller.begin()
        caller("leave", enter(caller, NAME), True)
    with refused("LK010.*" + ("committed by themselves" if caller.has_autocommit else "rolled back")):
        caller("leave", f"{tag},{nested}", True)
    caller("COMMIT")
    assert (new.balance(), permission(caller)) == (then == "write" and caller.has_autocommit, None)


def test_after_the_locks_own_deadlock_nothing_commits_and_other_calls_retry(caller, new):
    tag = enter(caller, NAME)
    lose_deadlock(caller, new, lambda: enter(caller, "7"))
    if caller.has_autocommit:
        with refused("READ ONLY"):
            caller(ROW)
    else:
        caller(ROW)
    with refused("LK008"):
        caller("leave", tag, True)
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


@pytest.mark.parametrize("then", ["SELECT 1", None])
def test_work_may_commit_and_no_transaction_stays_open(caller, then):
    outer, inner = enter(caller, "a"), enter(caller, NAME)
    caller("COMMIT")
    if then:
        caller(then)
    caller("leave", inner, True)
    caller("leave", outer, True)
    caller("SET TRANSACTION READ WRITE")
    assert permission(caller) is None


@pytest.mark.parametrize("end", ["ROLLBACK", "COMMIT"])
def test_the_works_own_end_is_told_from_a_deadlock_beside_a_rival(caller, new, end):
    outer, inner = enter(caller, "a"), enter(caller, NAME)
    caller(end)
    deposit(new, NAME)
    for tag in inner, outer:
        with refused("LK016"):
            caller("leave", tag, True)
    caller("SET TRANSACTION READ WRITE")
    assert permission(caller) is None


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK", "DROP TABLE IF EXISTS nothing", None])
def test_the_strict_proof_refuses_each_end_inside_the_work(caller, end):
    outer = enter(caller, NAME)
    caller(end or "DO 0")
    if end:
        caller.begin()
    tags = f"{outer},{enter(caller, 'other')}"
    with refused("LK010") if end else nullcontext():
        caller("leave", tags, 2)
    assert permission(caller) is None


def test_a_late_call_spares_the_transaction_of_the_connections_next_user(new):
    new.begin()
    tag = enter(new, NAME)
    new("ROLLBACK")
    new.begin()
    new(ROW)
    with refused("LK010"):
        new("leave", tag, True)
    new("COMMIT")
    assert new.balance() == 1


def test_it_removes_what_a_rolled_back_call_has_left(caller):
    enter(caller, "a")
    enter(caller, NAME)
    caller("ROLLBACK")
    caller.begin()
    caller("leave", enter(caller, NAME), True)
    assert permission(caller) is None


def test_a_call_in_another_database_keeps_the_permission_and_the_proof(caller, new, tenant):
    outer = enter(caller, NAME)
    caller(f"USE {tenant}")
    caller("leave", enter(caller, "other"), True)
    assert digest(NAME).encode() in permission(caller)
    caller("USE bank")
    lose_deadlock(caller, new, lambda: caller(ROW))
    with refused("LK010"):
        caller("leave", outer, True)


def test_a_call_may_leave_in_another_database(caller, tenant):
    tag = enter(caller, NAME)
    caller(f"USE {tenant}")
    caller("leave", tag, True)
    assert permission(caller) is None


def test_the_stamp_of_its_own_guard_stays_valid(caller):
    caller("join", stamp(1), 0)
    caller("leave", enter(caller, NAME, stamps=stamp(1)), True)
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
    caller("leave", tag, False)
    assert caller(state) == before
