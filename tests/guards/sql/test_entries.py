# SPDX-License-Identifier: MIT
"""One table of rules, against each routine by which a transaction passes a guard or writes a mark."""

import re
import time
from contextlib import nullcontext, suppress

import pytest
from database import DIALECT, blocked
from entries import GUARDS, HOUR_MS, MARKS, SCOPES, WITHOUT_A_WAIT, Entry
from protection import IS_MYSQL, OWN_LOCK, protect
from support import DAY, check_age, check_order, refused, schema, stamp
from test_scopes import done
from test_take_over import TIMEOUT, take_over

ALL = list(dict.fromkeys(GUARDS + MARKS))
NAMES = sorted(["account:1", "account:2", "account:3"], key=lambda name: stamp(1, name=name))
OWN_WAIT = "SELECT @@innodb_lock_wait_timeout" if IS_MYSQL else "SHOW lock_timeout"


def each(routines):
    return pytest.mark.parametrize("routine", routines)


def stamps(fence):
    return [stamp(fence, name=name) for name in NAMES]


def job(routine, session, name="account:1", key="job", **terms):
    return Entry(routine, session, [stamp(1, name=name)], key, **terms)


@pytest.fixture(autouse=True, params=[0, 3600], ids=["plain", "take-over"])
def silence(request, new):
    take_over(new, request.param)


def test_the_table_has_each_generation_of_a_routine():
    assert set(re.findall(r"holdfast_((?:guard|join|open|begin|once|try_once)(?:_v\d+)?)\(", schema(DIALECT))) == {*ALL}


@each(GUARDS)
def test_the_order_of_stamps(routine, new):
    check_order(lambda mine: Entry(routine, new, [mine or "none"]).pay())


@each(GUARDS)
def test_the_age_of_stamps(routine, new):
    check_age(lambda mine: Entry(routine, new, [mine]).pay())
    new("UPDATE holdfast_guards SET stamp = ?", stamp(3, 30 * DAY))
    assert Entry(routine, new, [stamp(3, 30 * DAY)]).pay() == "run"


@each(GUARDS)
def test_each_stamp_is_stored_and_outlives_the_next_pruning(routine, new):
    Entry(routine, new, stamps(1)).pay()
    new.age_guards(9)
    Entry(routine, new, stamps(2)).pay()
    new("CALL holdfast_prune()")
    for stale in stamps(1):
        with refused("LK001"):
            new.guard(stale)


@each(GUARDS)
@pytest.mark.parametrize("name", NAMES)
def test_a_stale_stamp_is_refused_at_each_position(routine, new, name):
    new.guard(stamp(2, name=name))
    for key in "", "job":
        with refused("LK001"):
            Entry(routine, new, stamps(1), key).pay()
    assert (new.balance(), new.count("holdfast_guards"), new.count("holdfast_done")) == (0, 1, 0)


def pay_after_a_wait(entry):
    """After a wait of more than a second, holdfast_begin asks for a new transaction."""
    try:
        return entry.pay()
    except Exception as error:
        assert "has waited for another" in str(error)
        return entry.pay()


@each(GUARDS)
def test_a_successor_waits_and_then_sees_the_commit(routine, old, new):
    with Entry(routine, old, stamps(1)).transaction():
        successor = blocked(lambda: pay_after_a_wait(Entry(routine, new, stamps(2)[-1:])))
        old.deposit()
    assert (successor.result(60), new.balance()) == ("run", 20)


@each(GUARDS)
def test_a_snapshot_that_has_missed_a_holder_is_refused(routine, old, new):
    for fence in 1, 1, 2:
        new.begin("REPEATABLE READ")
        new.balance()
        Entry(routine, old, [stamp(fence)]).pay()
        with refused("LK008|could not serialize|Record has changed"):
            Entry(routine, new, [stamp(3)]).enter()
        new.rollback()


@each(ALL)
def test_autocommit_is_refused(routine, new):
    with refused("LK004"):
        job(routine, new).enter()
    assert new.count("holdfast_guards") == new.count("holdfast_done") == 0


@each([routine for routine in ALL if routine not in WITHOUT_A_WAIT])
def test_a_wait_is_limited_and_the_session_keeps_its_own_limit(routine, old, new):
    new("SET innodb_lock_wait_timeout = 777" if IS_MYSQL else "SET lock_timeout = '777s'")
    own_wait = new(OWN_WAIT)
    rivals = [{"key": "other"}] * (routine in GUARDS) + [{"name": "other"}] * (routine in MARKS)
    with job(routine, old).transaction():
        for terms in rivals:
            with refused(TIMEOUT):
                job(routine, new, wait_ms=0, **terms).pay()
        with job(routine, new, name="other", key="other", wait_ms=0).transaction() as state:
            assert (state, new(OWN_WAIT)) == ("run", own_wait)


@each(MARKS)
def test_each_routine_honours_the_mark_of_each_other(routine, new):
    assert job(routine, new, request="ab").pay() == "run"
    for other in MARKS:
        states = [job(other, new, request=request).pay() for request in ("ab", "cd", "")]
        assert states == [done(), "mismatch", "mismatch"]
    assert new.balance() == 10


@each(MARKS)
def test_a_mark_is_kept_as_long_as_asked(routine, new):
    job(routine, new, request="ab", keep_ms=1).pay()
    time.sleep(0.02)
    for minutes, state in (0, "run"), (55, done()), (6, "run"):
        new(f"UPDATE holdfast_done SET expires_at = expires_at - INTERVAL '{minutes}' MINUTE")
        assert job(routine, new, keep_ms=HOUR_MS).pay() == state


@each(MARKS)
def test_the_time_of_a_mark_counts_from_the_end_of_the_work(routine, new):
    with job(routine, new).transaction():
        new("UPDATE holdfast_done SET expires_at = expires_at - INTERVAL '2' HOUR")
    assert job(routine, new).pay() == done()


@each(MARKS)
@pytest.mark.parametrize("fails", [False, True])
def test_a_duplicate_waits_and_runs_only_after_a_failure(routine, old, new, fails):
    with suppress(InterruptedError), job(routine, old).transaction():
        duplicate = blocked(job(routine, new, name="other").pay)
        old.deposit()
        if fails:
            raise InterruptedError
    assert (duplicate.result(60), new.balance()) == ("run" if fails else done(), 10)


@each(MARKS)
def test_an_old_snapshot_hides_no_mark(routine, old, new):
    new.begin("REPEATABLE READ")
    new.balance()
    job(routine, old).pay()
    try:
        state = job(routine, new, name="other").enter()
    except Exception as error:
        state = str(error)
    assert re.search(f"{done()}|could not serialize|Record has changed", state)


@each(MARKS)
def test_bad_terms_are_refused(routine, new):
    for terms in {"key": "x" * 2049}, {"keep_ms": 0}, {"keep_ms": 10**14 + 1}, {"keep_ms": None}:
        with refused("LK003"):
            job(routine, new, **terms).pay()


@each(SCOPES)
@pytest.mark.parametrize("key", ["", "job"])
@pytest.mark.parametrize("ending", ["COMMIT", "ROLLBACK"])
def test_work_that_ends_its_transaction_never_counts_as_done(routine, new, ending, key):
    with refused("LK010|LK011"), job(routine, new, key=key).transaction():
        new(ending)
        new.begin()
    assert job(routine, new).pay() == ("unfinished" if IS_MYSQL and key and ending == "COMMIT" else "run")


@each(SCOPES)
def test_only_the_opened_scope_can_be_closed(routine, new):
    with refused("LK010"), job(routine, new, key="").transaction():
        job(routine, new, key="").leave()
        pytest.fail("another nonce has closed the scope")
    for change in "DELETE FROM holdfast_done", "UPDATE holdfast_done SET request = 'ab'":
        with refused("LK010.*its own mark"), job(routine, new).transaction():
            new(change)


@pytest.fixture
def cards(new):
    new("CREATE TABLE card (id INT)")
    protect(new, "card", lock=OWN_LOCK, operations=["locked_insert"])
    yield
    new("DROP TABLE card")


@each(GUARDS)
def test_a_protected_table_admits_just_the_guarded_names(routine, new, cards):
    is_admitted = not IS_MYSQL or routine.startswith("begin")
    with nullcontext() if is_admitted else refused("LK012"), Entry(routine, new, stamps(2)).transaction():
        new("INSERT INTO card VALUES (1), (2), (3)")
    with refused("LK012"):
        new("INSERT INTO card VALUES (1)")
    Entry(routine, new, stamps(3)).pay()
    with refused("LK012"), Entry(routine, new, stamps(3)).transaction():
        new("INSERT INTO card VALUES (4)")
    with refused("LK001"):
        Entry(routine, new, stamps(1)).pay()
    with refused("LK012"):
        new("INSERT INTO card VALUES (1)")
