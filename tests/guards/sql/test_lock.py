# SPDX-License-Identifier: MIT
"""holdfast_lock, the lock that ends with its transaction."""

import hashlib
import json
import random
import time
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, contextmanager, nullcontext

import pytest
from database import LEVELS, Session, blocked
from entries import GUARDS, SCOPES, Entry
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, guarded, protect
from support import eventually, refused, stamp
from test_install import only
from test_take_over import LONG_MS, TIMEOUT, VERB

NAME = "account:1"


def digest(name):
    return hashlib.sha256(name.encode()).hexdigest()[:32]


def lock(session, *names, wait_ms=LONG_MS):
    session("lock", json.dumps(names) if IS_MYSQL else list(names), wait_ms)


def hold(session, *names, level="READ COMMITTED", wait_ms=LONG_MS):
    session.begin(level)
    lock(session, *names, wait_ms=wait_ms)


@contextmanager
def locked(session, *names, **options):
    try:
        hold(session, *names, **options)
        yield
        session("COMMIT")
    finally:
        session.rollback()


def deposit(session, *names, **options):
    with locked(session, *names, **options):
        session.deposit()


def rows(session):
    return {name.decode() if IS_MYSQL else name for (name,) in session("SELECT name FROM holdfast_guards")}


@pytest.mark.parametrize("level", LEVELS if IS_MYSQL else LEVELS[:2])
def test_a_crowd_with_several_names_loses_nothing_and_is_never_refused(url, new, level):
    def work(_):
        session = Session(url)
        with closing(session.connection):
            for _ in range(15):
                deposit(session, *random.sample("abc", 2), level=level)

    if IS_MYSQL:  # on an overloaded server, the waiters for several new names can deadlock
        with locked(new, *"abc"):
            pass
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(8)))
    assert new.balance() == 1200


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK", "disconnect"])
def test_it_re_enters_and_lasts_until_the_end(url, new, end):
    holder = Session(url)
    hold(holder, NAME)
    waiter = blocked(lambda: deposit(new, NAME))
    lock(holder, NAME, NAME, wait_ms=0)
    holder.deposit()
    holder.connection.close() if end == "disconnect" else holder(end)
    waiter.result(60)
    assert new.balance() == (20 if end == "COMMIT" else 10)


def test_it_needs_a_transaction(new):
    for names in NAME, "#holdfast-digests:" + digest(NAME):  # first without a row, and then with one
        with refused("LK004"):
            new("lock", names, 0)
        deposit(new, NAME)


def test_the_wait_is_limited_and_the_sessions_own_limit_stays(old, new):
    setting = "SELECT @@innodb_lock_wait_timeout" if IS_MYSQL else "SHOW lock_timeout"
    before = new(setting)
    hold(old, NAME)
    with locked(new, "other", wait_ms=0):
        new.deposit()
        new("SAVEPOINT trying")
        began = time.monotonic()
        with refused(TIMEOUT):
            lock(new, NAME, wait_ms=300)
        assert 0.29 < time.monotonic() - began < 30
        new("ROLLBACK TO trying")
        assert new(setting) == before
    assert new.balance() == 10


def test_the_limit_is_for_all_names_together(url, new):
    names = sorted("abcdefghijkl", key=digest)
    holders = [Session(url) for _ in names]
    for holder, name in zip(holders, names):
        hold(holder, name)
    waiter = blocked(lambda: deposit(new, *names, wait_ms=1000))
    for holder in holders:
        wait([waiter], 0.6)
        holder("COMMIT")
    with refused(TIMEOUT):
        waiter.result(60)


@only("postgresql")
def test_waiters_pass_in_the_order_of_their_arrival(url, old):
    def queue(place):
        with locked(Session(url), NAME):
            order.append(place)

    order, pool = [], ThreadPoolExecutor(6)
    hold(old, NAME)
    for place in range(6):
        pool.submit(queue, place)
        eventually(lambda place=place: old.count("pg_locks WHERE NOT granted") > place)
        time.sleep(0.3)
    old("COMMIT")
    pool.shutdown()
    assert order == list(range(6))


def check_one_of_two_commits(old, new):
    def cross(session, name):
        try:
            lock(session, name)
            session.deposit()
            session("COMMIT")
        except Exception as error:
            assert "deadlock" in str(error).lower()
            session.rollback()

    hold(old, "a")
    hold(new, "b")
    list(ThreadPoolExecutor(2).map(cross, [old, new], "ba"))
    assert new.balance() == 10


def test_the_database_finds_a_deadlock(old, new):
    check_one_of_two_commits(old, new)


@pytest.mark.parametrize("known", [["a"], ["a", NAME]])
def test_a_snapshot_that_has_missed_a_holder_is_refused(old, new, known):
    deposit(new, *known)
    old.begin("REPEATABLE READ")
    old.balance()
    deposit(new, NAME)
    lock(old, "a")
    with refused("LK008.*retry"):
        lock(old, "a", NAME)


@only("postgresql")
@pytest.mark.parametrize("level", LEVELS[2:])
def test_a_waiter_with_a_snapshot_is_refused_but_no_other_name(url, old, new, level):
    with locked(old, NAME, level=level):
        deposit(Session(url), "other", level=level)
        waiter = blocked(lambda: deposit(new, NAME, level=level))
        eventually(lambda: old.count("pg_locks WHERE NOT granted"))
    with refused("LK008.*retry"):
        waiter.result(60)


@pytest.mark.parametrize("level", LEVELS[1:3] if IS_MYSQL else LEVELS[1:2])
def test_the_rollbacks_of_a_new_names_holders_fail_no_waiter(url, old, level):
    def pay(is_refused):
        session = Session(url)
        with closing(session.connection):
            hold(session, NAME, level=level)
            session.deposit()
            time.sleep(0.02)
            session("ROLLBACK" if is_refused else "COMMIT")

    hold(old, NAME, level=level)
    waiters = [blocked(lambda number=number: pay(number < 4)) for number in range(6)]
    old.rollback()
    assert [waiter.exception(60) for waiter in waiters] == [None] * 6
    assert old.balance() == 20


def test_the_database_finds_a_deadlock_behind_another_waiter(url, old, new):
    def pass_through(name):
        with locked(Session(url), name):
            pass

    def cross(session, name):
        try:
            lock(session, name)
        except Exception as error:
            return "deadlock" in str(error).lower()
        finally:
            session.rollback()

    deposit(new, "a", "b")
    hold(old, "a")
    hold(new, "b")
    calls = [blocked(lambda name=name: pass_through(name)) for name in "ab"]
    calls += map(ThreadPoolExecutor(2).submit, [cross] * 2, [old, new], "ba")
    assert not wait(calls, LONG_MS / 2000).not_done
    assert any(call.exception() or call.result() for call in calls)


@only("mysql")
def test_waiters_that_have_only_written_keep_their_snapshot_open(url, old):
    def pay():
        session = Session(url)
        with closing(session.connection):
            session.begin("REPEATABLE READ")
            session("INSERT INTO account (id, balance) VALUES (100 + CONNECTION_ID(), 0)")
            lock(session, NAME)
            session.deposit()
            session("COMMIT")

    hold(old, NAME)
    waiters = [blocked(pay) for _ in range(3)]
    old("COMMIT")
    assert [waiter.exception(60) for waiter in waiters] == [None] * 3
    assert old.balance() == 30


def test_each_form_of_a_name_gives_the_same_row(new):
    names = ["a", "A", "a ", " ", "a,b", "é", "账户", "🔒", "'\"\\%", "{a}:b", "null", "7", "x" * 1024]
    digests = sorted(map(digest, names))
    marks = ", ".join("?" * len(names))
    with locked(new, *names):
        new(f"{VERB} holdfast_lock({f'JSON_ARRAY({marks})' if IS_MYSQL else f'ARRAY[{marks}]'}, 0)", *names)
        for name in *names, "#holdfast-digests:" + ",".join(digests):
            new("lock", name, 0)
    assert rows(new) == set(digests)


@pytest.mark.parametrize(("charset", "name"), [("latin1", "café"), ("gbk", "账户")])
def test_the_connections_charset_does_not_change_a_name(url, new, charset, name):
    session = Session(url, charset=charset)
    if not IS_MYSQL:
        session.connection.set_client_encoding(charset)
    session.transact("lock", name, 0)
    session.transact(f"{VERB} holdfast_lock({'JSON_ARRAY(?)' if IS_MYSQL else 'ARRAY[?]'}, 0)", name)
    assert rows(new) == {digest(name)}


def test_bad_arguments_are_refused(new):
    lists = [["a", None], ["a", ""], ["x" * 1025], ["x" * 2000], []]
    lists = map(json.dumps, [*lists, [["a"]], [{}]]) if IS_MYSQL else [*lists, "{a,b}"]
    for names in None, "", "x" * 1025, "['a', 'b']", "#holdfast-digests:", "#holdfast-digests:a", *lists:
        with refused("LK003"):
            new.transact("lock", names, 0)
    for wait_ms in None, -1:
        with refused("LK003.*wait_ms"):
            new.transact("lock", NAME, wait_ms)


def test_twenty_thousand_names(old, new):
    names = sorted(map(str, range(20_000)), key=digest)
    with locked(old, *names):
        waiter = blocked(lambda: deposit(new, names[-1]))
        lock(old, names[-1])
    waiter.result(60)
    assert new.count("holdfast_guards") == 20_000


@pytest.mark.parametrize("routine", GUARDS)
def test_it_and_a_guarded_transaction_exclude_each_other(old, new, routine):
    for fence in 1, 3:
        with locked(new, NAME):
            waiter = blocked(Entry(routine, old, [stamp(fence)]).pay)
            new.deposit()
        waiter.result(60)
        with Entry(routine, old, [stamp(fence + 1)]).transaction():
            waiter = blocked(lambda: deposit(new, NAME))
            old.deposit()
        waiter.result(60)
    assert new.balance() == 80


def test_a_stores_holder_is_stale_in_its_next_transaction(new):
    with guarded(new, NAME):
        pass
    deposit(new, NAME)
    with refused("LK001"):
        new.guard(stamp(1))
    new.guard(stamp(2))


def test_under_a_stores_guard_the_holder_stays_valid_and_passes_a_waiter(old, new):
    with guarded(old, NAME):
        waiter = blocked(lambda: hold(new, NAME))
        lock(old, NAME, wait_ms=0)
    waiter.result(60)
    new.rollback()
    old.guard(stamp(1))


@only("postgresql")
def test_a_guard_under_a_savepoint_stays_valid_too(new):
    new("BEGIN; SET CONSTRAINTS ALL IMMEDIATE")
    lock(new, "other")
    new("SAVEPOINT joining")
    new("join", stamp(1), 0)
    new("RELEASE joining")
    lock(new, NAME)
    new("COMMIT")
    new.guard(stamp(1))


def test_names_are_locked_in_the_order_of_stamps(old, new):
    assert digest("b") < digest("a")
    old.begin()
    old("guard", stamp(1, name="b"))
    waiter = blocked(lambda: deposit(new, "a", "b"))
    old("join", stamp(1, name="a"), 0)
    old("COMMIT")
    waiter.result(60)


@pytest.fixture
def protected(new):
    protect(new, lock=OWN_LOCK)
    yield new
    new.rollback()
    protect(new, mode="off")


@only("postgresql")
def test_it_satisfies_a_protected_table_while_it_lasts(protected):
    deposit(protected, "a", NAME)
    with refused("LK012"):
        protected(DEPOSIT)
    with refused("LK012"), locked(protected, "a"):
        protected("SAVEPOINT nested")
        lock(protected, "a", NAME)
        protected("ROLLBACK TO nested")
        protected(DEPOSIT)
    assert protected.balance() == 10


@only("mysql")
def test_it_gives_no_permission_that_could_outlast_it(protected):
    with refused("LK012"):
        deposit(protected, NAME)
    with refused("LK012"):
        protected(DEPOSIT)


@only("postgresql")
def test_a_statement_timeout_ends_the_wait_as_a_busy_lock(old, new):
    hold(old, NAME)
    new("SET statement_timeout = '2s'")
    with refused("lock timeout"):
        hold(new, NAME)
    new.rollback()
    new("RESET statement_timeout")


@only("postgresql")
@pytest.mark.parametrize("end", ["COMMIT AND CHAIN", "ROLLBACK AND CHAIN", "ROLLBACK TO earlier", "RELEASE earlier"])
def test_the_work_has_a_proof_only_in_its_own_transaction(new, end):
    new("BEGIN; SAVEPOINT earlier")
    for tag in "ab":
        new("begin_work", tag, digest(NAME), 0)
    new("end_work", "a")
    new(end)
    with nullcontext() if end.startswith("RELEASE") else refused("LK010"):
        new("end_work", "b")


@only("postgresql")
def test_a_try_answers_with_its_error_and_keeps_no_name(old, new):
    def try_work(*names):
        return new("SELECT holdfast_try_work('a', ?, 0)", ",".join(map(digest, names)))[0][0]

    free, taken = sorted(["a", "b"], key=digest)
    hold(old, taken)
    new.begin()
    assert try_work(free, taken).startswith("hf1:a:55P03")
    lock(old, free, wait_ms=0)
    old("COMMIT")
    assert try_work(free, taken) == "hf1:a:locked"
    new("end_work", "a")
    new("COMMIT")


@only("postgresql")
def test_a_check_searches_a_short_list_however_many_names_are_locked(protected):
    protected("INSERT INTO account SELECT id, 0 FROM generate_series(2, 1001) id, holdfast_bypass()")
    names = [f"account:{number}" for number in range(1, 1001)]
    with locked(protected, *names):
        protected("UPDATE account SET balance = 10 WHERE id <= 1000; DELETE FROM account WHERE id = 1000")
        assert protected("SELECT length(current_setting('holdfast.passed'))")[0][0] < 5000
        with refused("account:1001"):
            protected("UPDATE account SET balance = 10")
    last = max(names[:-1], key=digest).removeprefix("account:")
    with locked(protected, "other"), refused(f"account:{last}"):
        protected(f"UPDATE account SET balance = 20 WHERE id = {last}")


@pytest.mark.parametrize("routine", SCOPES)
def test_it_combines_with_a_key(protected, routine):
    for _ in range(2):
        with Entry(routine, protected, ["-"], key="order").transaction() as state:
            if state == "run":
                protected("begin_work", "0" * 32, digest(NAME), *(["-", 0, 1] if IS_MYSQL else [0]))
                protected.deposit()
                protected("end_work", "0" * 32, *[2] * IS_MYSQL)
    assert protected.balance() == 10


def test_its_row_is_pruned(new):
    deposit(new, "a", "b")
    new.age_guards(9)
    deposit(new, "a")
    new("CALL holdfast_prune()")
    assert rows(new) == {digest("a")}
