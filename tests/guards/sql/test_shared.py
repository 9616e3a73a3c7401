# SPDX-License-Identifier: MIT
"""holdfast_lock_shared: transaction locks that readers hold together."""

import json
import random
import re
import secrets
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager

import pytest
from database import Session, blocked
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, protect
from support import eventually, refused, stamp
from test_install import only
from test_lock import NAME, digest, hold, lock, locked
from test_take_over import LONG_MS, TIMEOUT, VERB, without_pooler

RETRY = "LK008|[Dd]eadlock|could not serialize"
SNAPSHOT_LEVELS = ["REPEATABLE READ"] if IS_MYSQL else ["REPEATABLE READ", "SERIALIZABLE"]
WRITERS = {
    "lock": lambda session: lock(session, NAME),
    "two names": lambda session: lock(session, NAME, "other"),
    "beside a shared name": lambda session: share(session, "other", exclusive=[NAME]),
    "guard": lambda session: session("guard", stamp(1, name=NAME)),
    "join": lambda session: session("join", stamp(1, name=NAME), LONG_MS),
}

Connect = Callable[[], Session]


@pytest.fixture
def connect(url: str, new: Session) -> Iterator[Connect]:
    with ExitStack() as stack:

        def open_one() -> Session:
            session = Session(url)
            stack.enter_context(closing(session.connection))
            return session

        yield open_one


def share(session: Session, *names: str, exclusive: Sequence[str] = (), wait_ms: int = LONG_MS) -> None:
    if IS_MYSQL:
        session("CALL holdfast_lock_shared(?, ?, ?)", json.dumps(exclusive), json.dumps(names), wait_ms)
    else:
        session("SELECT holdfast_lock_shared(?, ?, ?)", list(exclusive), list(names), wait_ms)


def read(session: Session, *names: str, level: str = "READ COMMITTED", **options) -> Session:
    session.begin(level)
    share(session, *names, **options)
    return session


def use_once(session: Session, *names: str) -> None:
    """A name's first reader refuses older snapshots as a writer does. On MySQL, it is also alone."""
    read(session, *names)("COMMIT")


def open_snapshot(session: Session, level: str = "REPEATABLE READ") -> None:
    session.begin(level)
    session.balance()


def prune(session: Session) -> None:
    session("CALL holdfast_prune()")


def age(session: Session) -> None:
    session.age_guards(9)
    if IS_MYSQL:
        session("UPDATE holdfast_done SET expires_at = expires_at - INTERVAL 9 DAY")


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ"])
def test_readers_hold_together(connect: Connect, new: Session, level: str) -> None:
    if IS_MYSQL or level != "READ COMMITTED":
        use_once(new, NAME)
    for reader in [read(connect(), NAME, level=level, wait_ms=0) for _ in range(20)]:
        share(reader, NAME, wait_ms=0)
        reader("COMMIT")


@pytest.mark.parametrize("is_new", [True, False])
@pytest.mark.parametrize("writer", WRITERS)
def test_readers_and_writers_exclude_each_other(old: Session, new: Session, writer: str, is_new: bool) -> None:
    if not is_new:
        use_once(old, NAME)
    read(old, NAME)
    new.begin("READ COMMITTED")
    waiter = blocked(lambda: WRITERS[writer](new))
    old("COMMIT")
    waiter.result(60)
    waiter = blocked(lambda: read(old, NAME))
    new.deposit()
    new("COMMIT")
    assert waiter.result(60).balance() == 10


def test_a_new_reader_waits_behind_a_writer_but_a_holder_re_enters(connect: Connect, new: Session) -> None:
    use_once(new, NAME)
    first, second = read(connect(), NAME), connect()
    writer = blocked(lambda: hold(new, NAME))
    reader = blocked(lambda: read(second, NAME))
    share(first, NAME, wait_ms=0)
    first("COMMIT")
    writer.result(60)
    lock(new, NAME, wait_ms=0)
    share(new, NAME, wait_ms=0)
    assert not reader.done()
    new("COMMIT")
    reader.result(60)


def test_a_name_in_both_lists_is_exclusive(old: Session, new: Session) -> None:
    use_once(old, NAME, "other")
    read(old, NAME, "other", exclusive=[NAME])
    read(new, "other", wait_ms=0)
    with refused(TIMEOUT):
        share(new, NAME, wait_ms=0)


@pytest.mark.parametrize("is_new", [True, False])
@pytest.mark.parametrize("level", SNAPSHOT_LEVELS)
@pytest.mark.parametrize("writer", WRITERS)
def test_a_writer_whose_snapshot_has_missed_a_reader_is_refused(
    old: Session, new: Session, writer: str, level: str, is_new: bool
) -> None:
    if not is_new:
        use_once(new, NAME)
        use_once(old, NAME)
    open_snapshot(new, level)
    use_once(old, NAME)
    with refused(RETRY):
        WRITERS[writer](new)
    new.rollback()
    open_snapshot(new, level)
    WRITERS[writer](new)


@contextmanager
def steady_readers(connect: Connect, *names: str) -> Iterator[None]:
    """Each name has three readers whose transactions overlap."""

    def keep_reading(session: Session, name: str) -> None:
        while not stops.is_set():
            read(session, name)
            time.sleep(random.uniform(0.02, 0.06))
            session("COMMIT")

    stops = threading.Event()
    use_once(connect(), *names)
    readers = [ThreadPoolExecutor(1).submit(keep_reading, connect(), name) for name in names * 3]
    try:
        yield
    finally:
        stops.set()
        for reader in readers:
            reader.result(60)


def commit_with_retries(session: Session, level: str, work: Callable[[Session], object]) -> None:
    """Pauses before each attempt, so that the readers are under way again."""
    for _ in range(60):
        time.sleep(0.1)
        session.begin(level)
        try:
            work(session)
            session("COMMIT")
            return
        except Exception as error:
            session.rollback()
            assert re.search(RETRY, str(error))
    pytest.fail("the writer has starved")


def lock_both(session: Session) -> None:
    lock(session, NAME)
    lock(session, "other")


@pytest.mark.parametrize("level", SNAPSHOT_LEVELS)
@pytest.mark.parametrize("writer", [WRITERS["lock"], WRITERS["two names"], WRITERS["guard"], lock_both])
def test_steady_readers_do_not_starve_a_writer(
    connect: Connect, new: Session, writer: Callable[[Session], None], level: str
) -> None:
    with steady_readers(connect, NAME, "other"):
        for _ in range(2):
            commit_with_retries(new, level, writer)


def test_steady_readers_do_not_starve_several_writers(connect: Connect) -> None:
    names = [f"event:{number}" for number in range(4)]
    with steady_readers(connect, *names), ThreadPoolExecutor(8) as pool:
        writers = [
            pool.submit(commit_with_retries, connect(), "REPEATABLE READ", lambda writer, name=name: lock(writer, name))
            for name in names * 2
        ]
        for writer in writers:
            writer.result(300)


def miss_reader(writer: Session, reader: Session, name: str) -> None:
    open_snapshot(writer)
    use_once(reader, name)


def expect_refusal(writer: Session, name: str) -> None:
    with refused("LK008"):
        lock(writer, name)
    writer.rollback()


@pytest.fixture
def stopped_clock(new: Session) -> Iterator[None]:
    """No turn expires, however slow the machine is."""
    new("SELECT setval('holdfast_turn', 0, false)")
    definition = new("SELECT pg_get_functiondef('holdfast_turn_time'::regproc)")[0][0]
    new("CREATE OR REPLACE FUNCTION holdfast_turn_time() RETURNS bigint LANGUAGE sql AS 'SELECT 1::bigint'")
    yield
    new.rollback()
    new(definition)


def reserved(session: Session, *names: str) -> list[str]:
    return [name for name in names if session("SELECT holdfast_is_reserved(?)", [digest(name)])[0][0]]


@only("postgresql")
@without_pooler
@pytest.mark.usefixtures("stopped_clock")
def test_each_refused_writer_keeps_its_turn_until_it_passes(connect: Connect, old: Session) -> None:
    names = list("abcdef")
    writers = [connect() for _ in names]
    use_once(old, *names)
    for writer, name in zip(writers, names, strict=True):
        miss_reader(writer, old, name)
    with ThreadPoolExecutor(len(names)) as pool:
        list(pool.map(expect_refusal, writers, names))
    for place, writer in enumerate(writers):
        assert reserved(old, *names) == names[place:]
        writer.transact("lock", names[place], 0, level="REPEATABLE READ")
    assert not reserved(old, *names)


@only("postgresql")
@without_pooler
@pytest.mark.usefixtures("stopped_clock")
def test_a_writer_that_has_waited_for_another_gets_the_next_turn(connect: Connect, old: Session, new: Session) -> None:
    use_once(old, NAME)
    hold(old, NAME)
    open_snapshot(new)
    waiting = blocked(lambda: expect_refusal(new, NAME))
    eventually(lambda: old.count("pg_locks WHERE NOT granted"))
    old("COMMIT")
    waiting.result(60)
    assert reserved(old, NAME)
    use_once(connect(), NAME)  # a turn that never ends only delays a reader


@only("postgresql")
@pytest.mark.parametrize("wait_ms", [0, LONG_MS])
def test_a_refused_writer_that_never_returns_fails_no_reader(old: Session, new: Session, wait_ms: int) -> None:
    use_once(old, NAME)
    open_snapshot(new)
    use_once(old, NAME)
    with refused("LK008"):
        lock(new, NAME)
    new.rollback()
    read(old, NAME, wait_ms=wait_ms)
    with refused(TIMEOUT):
        hold(new, NAME, wait_ms=0)


@pytest.mark.parametrize("is_new", [True, False])
@pytest.mark.parametrize("shares", [True, False])
def test_a_first_call_that_times_out_keeps_no_name(connect: Connect, new: Session, shares: bool, is_new: bool) -> None:
    free, busy = sorted("ab", key=digest)
    if not is_new:
        use_once(new, free)
    hold(connect(), busy)
    waiter = connect()
    waiter.begin("REPEATABLE READ")
    with refused(TIMEOUT):
        share(waiter, *[free] * shares, exclusive=[busy] if shares else [free, busy], wait_ms=0)
    hold(new, free, wait_ms=0)


@only("mysql")
def test_a_first_reader_that_times_out_and_commits_leaves_no_gate(old: Session, new: Session) -> None:
    hold(old, NAME)
    new.begin()
    new.deposit()
    with refused(TIMEOUT):
        share(new, NAME, wait_ms=0)
    new("COMMIT")
    assert (new.balance(), new.count("holdfast_done")) == (10, 0)


@only("mysql")
def test_the_readers_that_wait_for_a_first_one_survive_its_rollback(connect: Connect, new: Session) -> None:
    """A deadlock remains possible after a long wait, which a busy machine can cause in a single round."""

    def buy(session: Session, event: str) -> bool:
        session.begin("READ COMMITTED")
        session("INSERT INTO account VALUES (?, 0)", random.randrange(2, 2**31))
        try:
            share(session, event)
        except Exception as error:
            assert re.search(RETRY, str(error))
            session.rollback()
            return False
        session("COMMIT")
        return True

    buyers, rounds = [connect() for _ in range(4)], []
    with ThreadPoolExecutor(len(buyers)) as pool:
        for event in (f"event:{number}" for number in range(8)):
            read(new, event)
            sales = [pool.submit(buy, each, event) for each in buyers]
            time.sleep(0.2)
            new.rollback()
            rounds.append(all([sale.result() for sale in sales]))
    assert rounds.count(True) >= 5


def test_a_reader_that_rolled_back_or_had_another_name_refuses_no_writer(old: Session, new: Session) -> None:
    use_once(old, NAME, "other")
    open_snapshot(new)
    read(old, NAME).rollback()
    use_once(old, "other")
    lock(new, NAME)
    use_once(old, "other", *(f"new:{number}" for number in range(20)))


@pytest.mark.parametrize("is_new", [True, False])
@pytest.mark.parametrize("level", SNAPSHOT_LEVELS)
def test_a_reader_whose_snapshot_has_missed_a_writer_is_refused(
    old: Session, new: Session, level: str, is_new: bool
) -> None:
    if not is_new:
        use_once(old, NAME)
    open_snapshot(new, level)
    with locked(old, NAME):
        pass
    with refused("LK008"):
        share(new, NAME)


def test_readers_do_not_refuse_each_others_snapshots(connect: Connect, new: Session) -> None:
    use_once(new, NAME)
    open_snapshot(new)
    for _ in range(5):
        use_once(connect(), NAME)
    share(new, NAME)
    new("COMMIT")


@only("mysql")
@pytest.mark.parametrize(
    "call", [lambda s: share(s, NAME), lambda s: share(s, "other", exclusive=[NAME]), WRITERS["lock"]]
)
def test_the_lock_opens_no_snapshot(old: Session, new: Session, call: Callable[[Session], None]) -> None:
    use_once(old, NAME, "other")
    new.begin("REPEATABLE READ")
    call(new)
    old.deposit()
    assert new.balance() == 10


def test_one_reader_upgrades_and_two_get_the_deadlock(old: Session, new: Session) -> None:
    def upgrade(session: Session) -> str:
        try:
            lock(session, NAME)
            session.deposit()
            session("COMMIT")
            return "done"
        except Exception as error:
            session.rollback()
            return str(error)

    assert upgrade(read(old, NAME)) == "done"
    outcomes = ThreadPoolExecutor(2).map(upgrade, [read(old, NAME), read(new, NAME)], timeout=60)
    assert sorted("deadlock" in each.lower() for each in outcomes) == [False, True]
    assert new.balance() == 20


@pytest.mark.parametrize("end", ["COMMIT", "ROLLBACK"])
@pytest.mark.parametrize("level", ["READ COMMITTED", *["REPEATABLE READ"] * IS_MYSQL])
def test_the_readers_behind_a_names_first_holder_pass_together(connect: Connect, end: str, level: str) -> None:
    first = read(connect(), NAME) if IS_MYSQL else read(connect(), exclusive=[NAME])
    together = threading.Barrier(4)

    def follow(session: Session) -> None:
        if end == "ROLLBACK":  # one of them is then the first
            read(session, NAME, level=level)("COMMIT")
        read(session, NAME, level=level)
        together.wait(60)
        session("COMMIT")

    followers = [blocked(lambda: follow(connect())) for _ in range(4)]
    first(end)
    for follower in followers:
        follower.result(60)


def test_pruning_spares_a_name_in_use_and_finally_leaves_nothing(old: Session, new: Session) -> None:
    use_once(old, NAME)
    age(new)
    read(old, NAME)
    prune(new)
    new.begin()
    with refused(TIMEOUT):
        lock(new, NAME, wait_ms=0)
    new.rollback()
    old("COMMIT")
    for _ in range(2):
        age(new)
        prune(new)
    assert (new.count("holdfast_guards"), new.count("holdfast_done")) == (0, 0)


def test_pruning_does_not_hide_a_reader_from_a_writer(old: Session, new: Session) -> None:
    use_once(old, NAME)
    age(old)
    open_snapshot(new)
    use_once(old, NAME)
    prune(old)
    with refused(RETRY):
        lock(new, NAME)


@pytest.mark.parametrize("level", ["READ COMMITTED", "REPEATABLE READ"])
def test_a_crowd_of_buyers_and_auditors_beside_the_pruning(connect: Connect, new: Session, level: str) -> None:
    """Each buyer adds to its quota under the shared event. An auditor moves the quotas into the event's row."""
    new("INSERT INTO account VALUES (2, 0), (3, 0), (4, 0)")
    if IS_MYSQL:  # after a rollback, the waiters for several new names can deadlock
        use_once(new, "event", "quota:2", "quota:3", "quota:4")

    def add(session: Session, row: int, amount: int) -> None:
        [(balance,)] = session("SELECT balance FROM account WHERE id = ?", row)
        session("UPDATE account SET balance = ? WHERE id = ?", balance + amount, row)

    def buy(session: Session) -> None:
        quota = random.randint(2, 4)
        share(session, "event", exclusive=[f"quota:{quota}"])
        add(session, quota, 1)

    def audit(session: Session) -> None:
        lock(session, "event")
        add(session, 1, int(session("SELECT sum(balance) FROM account WHERE id > 1")[0][0]))
        session("UPDATE account SET balance = 0 WHERE id > 1")

    def work(action: Callable[[Session], None]) -> None:
        session, commits = connect(), 0
        while commits < 25:
            assert time.monotonic() < deadline
            try:
                session.begin(level)
                if level != "READ COMMITTED":
                    session.balance()
                action(session)
                commits += (keeps := random.random() < 0.8)
                session("COMMIT" if keeps else "ROLLBACK")
            except Exception as error:
                session.rollback()
                if level == "READ COMMITTED" or not re.search(RETRY, str(error)):
                    raise

    deadline = time.monotonic() + 200
    workers = [ThreadPoolExecutor(1).submit(work, action) for action in [buy] * 6 + [audit] * 2]
    while not all(worker.done() for worker in workers):
        prune(new)
        time.sleep(0.05)
    assert [worker.result() for worker in workers] == [None] * 8
    assert new("SELECT sum(balance) FROM account") == [(150,)]


@pytest.mark.parametrize("rule", [{}, {"lock": OWN_LOCK}])
def test_a_reader_may_not_write_to_a_protected_table(new: Session, rule: dict[str, str]) -> None:
    def begin(exclusive: str) -> str:
        tag = secrets.token_hex(16)
        new.begin()
        new("begin_shared", tag, exclusive, digest(NAME), *(("-", LONG_MS, 1) if IS_MYSQL else (LONG_MS,)))
        if not IS_MYSQL:
            new("SET CONSTRAINTS ALL IMMEDIATE")
        return tag

    protect(new, **rule)
    try:
        begin("-")
        with refused("LK012"):
            new(DEPOSIT)
        new.rollback()
        begin("-")
        tag = secrets.token_hex(16)
        new("begin_work", tag, digest(NAME), *(("-", LONG_MS, 1) if IS_MYSQL else (LONG_MS,)))
        new(DEPOSIT)
    finally:
        new.rollback()
        protect(new, mode="off")


@pytest.mark.parametrize("is_inner", [False, True])
def test_the_proof_notices_a_lost_lock(new: Session, is_inner: bool) -> None:
    def begin() -> str:
        tag = secrets.token_hex(16)
        new("begin_shared", tag, "-", digest(NAME), *(("-", LONG_MS, 1) if IS_MYSQL else (LONG_MS,)))
        return tag

    new.begin()
    if is_inner:
        begin()
    new("end_work", begin(), *[2] * IS_MYSQL)
    tag = begin()
    new.rollback()
    new.begin()
    with refused("LK010"):
        new("end_work", tag, *[2] * IS_MYSQL)


def test_it_needs_a_transaction_and_names(new: Session) -> None:
    with refused("LK004"):
        share(new, NAME)
    for names in [], [""]:
        new.begin()
        with refused("LK003"):
            share(new, *names)
        new.rollback()


@only("postgresql")
@pytest.mark.parametrize("is_new", [True, False])
def test_a_writer_without_advisory_locks_and_a_reader_exclude_each_other(
    old: Session, new: Session, is_new: bool
) -> None:
    if not is_new:
        use_once(old, NAME)
    hold(new, *(f"many:{number}" for number in range(5000)))
    assert new("SHOW holdfast.announced") == [("-1",)]
    read(old, NAME)
    writer = blocked(lambda: lock(new, NAME))
    old("COMMIT")
    writer.result(60)
    reader = blocked(lambda: read(old, NAME))
    new("COMMIT")
    reader.result(60)


def test_one_call_shares_thousands_of_names(old: Session, new: Session) -> None:
    names = sorted((f"many:{number}" for number in range(2000 if IS_MYSQL else 10_000)), key=digest)
    read(old, *names)
    new.begin()
    with refused(TIMEOUT):
        lock(new, names[-1], wait_ms=0)


@only("postgresql")
def test_a_call_reads_its_own_statement_only_once(new: Session) -> None:
    """Once for each name would take minutes."""
    names = "ARRAY(SELECT '{}' || generate_series(1, 2000))"
    new.begin()
    new("SET LOCAL statement_timeout = '60s'")
    new(f"/* {' ' * 30_000_000} */ SELECT holdfast_lock_shared({names.format('a')}, {names.format('b')}, 0)")
    assert new.count("holdfast_guards WHERE length(name) > 32") == 2000


@only("postgresql")
def test_many_calls_leave_room_in_the_table_of_locks(new: Session) -> None:
    new.begin()
    new("SELECT count(holdfast_lock_shared('{}', ARRAY['many:' || n], 0)) FROM generate_series(1, 3000) n")
    assert new.count("pg_locks") < 3 * 3000  # an announcement takes three


@only("postgresql")
def test_take_over_ends_a_silent_reader_and_serves_one(connect: Connect, new: Session) -> None:
    new(f"{VERB} holdfast_take_over(1)")
    try:
        read(connect(), NAME)
        hold(connect(), NAME)
        read(new, NAME)
    finally:
        new.rollback()
        new(f"{VERB} holdfast_take_over(0)")
