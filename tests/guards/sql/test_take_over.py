# SPDX-License-Identifier: MIT
"""A later holder ends the transaction of a silent one, and no other transaction."""

import os
import re
import secrets
import signal
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest
from database import DIALECT, LEVELS, Session, apply_schema, blocked, dump
from entries import GUARDS, Entry
from pymysql.cursors import SSCursor
from support import refused, stamp
from test_install import new_database, only, with_path

VERB = "CALL" if DIALECT == "mysql" else "SELECT"
LONG_MS = 60_000
PAST_SILENCE_MS = 3000 if DIALECT == "mysql" else 1500  # MySQL's clock counts whole seconds
TIMEOUT = "(?i)lock (wait )?timeout"
RIGHTS = {
    "mysql": [
        "SELECT ON holdfast_guards",
        *(f"EXECUTE ON PROCEDURE holdfast_{name}" for name in ("end_silent", "silence")),
    ],
    "postgresql": [
        *(f"SELECT ON {name}" for name in ("pg_locks", "pg_stat_activity")),
        *(f"EXECUTE ON FUNCTION {name}" for name in ("pg_terminate_backend", "holdfast_await_name")),
    ],
}


def without_pooler(test):
    """The tests' pooler has one account, and takes no options."""
    return None if "HF_PGBOUNCER" in os.environ else test


def take_over(session, seconds):
    session(f"{VERB} holdfast_take_over({seconds})")


def enter(session, *stamps, wait_ms=LONG_MS, level=""):
    """Begins and guards, and after a conflict begins again, as the clients do. Returns what the server has said."""
    said, nonce = [], secrets.token_hex(16)
    while True:
        session.begin(level)
        try:
            if DIALECT == "mysql":
                session("begin", nonce, ",".join(stamps), "-", "-", 1, wait_ms, True)
                return " ".join(said)
            session("open", nonce, ",".join(stamps), "-", "-", 1, wait_ms)
            session("close", nonce, "-", "-")
            return " ".join(session.connection.notices)
        except Exception as error:
            session.rollback()
            if "LK008" not in str(error) or said:
                raise
            said.append(str(error))


def hold(session, *stamps):
    enter(session, *stamps)
    session.deposit()


def check_ended(old, new):
    new.deposit()
    new("COMMIT")
    with refused("(?i)connection|server"):
        old("COMMIT")
    assert new.balance() == 10


def check_spared(old, new, mine, reason=""):
    with refused(f"{TIMEOUT}.*{reason}"):
        enter(new, mine, wait_ms=PAST_SILENCE_MS)
    old("COMMIT")
    assert old.balance() == 10


def new_account(owner):
    """Returns the URL of an account that has only the manual's rights."""
    name = f"user_{secrets.token_hex(4)}"
    owner(f"CREATE USER {name}")
    owner(f"GRANT SELECT, UPDATE ON account TO {name}")
    if DIALECT == "postgresql":
        owner(f"GRANT SELECT, INSERT, UPDATE ON holdfast_guards, holdfast_done TO {name}")
    else:
        owner(f"GRANT SELECT ON holdfast_guards TO {name}")
        for routine in "begin", "join", "end_silent", "refuse", "silence":
            owner(f"GRANT EXECUTE ON PROCEDURE holdfast_{routine} TO {name}")
    return owner.url.replace("app@", f"{name}@")


@pytest.fixture(autouse=True)
def turned_on(new):
    take_over(new, 1)


@pytest.mark.parametrize("level", LEVELS)
def test_a_silent_holder_is_ended(old, new, level):
    if level in LEVELS[::2]:  # the name has a committed row
        new.guard(stamp(1))
    hold(old, stamp(9_999_999_999))
    assert "take-over has ended" in enter(new, stamp(10_000_000_000), level=level)
    check_ended(old, new)


@only("postgresql")
def test_one_of_several_waiters_reports_the_end(url, old):
    hold(old, stamp(1))
    [(pid,)] = old("SELECT pg_backend_pid()")
    waiters = [Session(url), Session(url)]
    time.sleep(PAST_SILENCE_MS / 1000)
    os.kill(pid, signal.SIGSTOP)  # so that both still find it
    try:
        for waiter in waiters:
            waiter.begin("")
            assert waiter(f"SELECT obstacle FROM holdfast_end_if_silent({pid}, 1, NULL)") == [(None,)]
    finally:
        os.kill(pid, signal.SIGCONT)
    assert ["has ended" in " ".join(waiter.connection.notices) for waiter in waiters] == [True, False]
    for waiter in waiters:
        waiter.rollback()


def test_a_caller_that_does_not_wait_takes_over_too(old, new):
    hold(old, stamp(1))
    time.sleep(PAST_SILENCE_MS / 1000)
    with suppress(Exception):  # on a busy machine, the rollback may outlast the wait
        enter(new, stamp(2), wait_ms=0)
    with refused("(?i)connection|server"):
        old("COMMIT")


def test_each_of_several_names_is_taken_over(url, old, new):
    other = Session(url)
    hold(old, stamp(1, name="a"), stamp(900, name="b"))
    enter(other, stamp(5, name="c"))
    enter(new, stamp(2, name="a"), stamp(6, name="c"))
    check_ended(old, new)


@pytest.mark.parametrize("fence", [9_999_999_999, 10_000_000_001])
def test_only_a_later_holder_ends_a_transaction(old, new, fence):
    hold(old, stamp(10_000_000_001), stamp(1, name="other"))
    check_spared(old, new, stamp(fence), "no earlier holder")


def test_by_default_a_holder_that_has_lost_its_lock_is_ended(old, new):
    hold(old, stamp(1))
    take_over(new, 0)  # it does not wait for that transaction
    assert re.search(r"take-over has ended .* silent for ([5-9]|\d\d) s", enter(new, stamp(2)))
    check_ended(old, new)


@without_pooler
@pytest.mark.parametrize("right", RIGHTS.get(DIALECT, []))
def test_an_account_without_a_right_for_it_gets_the_ordinary_timeout(tmp_path, right):
    owner = new_database(tmp_path)
    apply_schema(owner.url)
    take_over(owner, 1)
    owner("CREATE TABLE account AS SELECT 1 AS id, 0 AS balance")
    url = new_account(owner)
    owner(f"REVOKE {right} FROM {urlsplit(url).username if DIALECT == 'mysql' else 'PUBLIC'}")
    old, later = Session(url), Session(url)
    hold(old, *sorted(stamp(1, name=f"account:{number}") for number in range(20)))
    check_spared(old, later, stamp(2))
    enter(later, stamp(2))


def test_the_whole_silence_must_pass(old, new):
    hold(old, stamp(1))
    take_over(new, 3600)
    check_spared(old, new, stamp(2), "not yet been silent for 3600 s")


def test_a_holder_that_still_works_commits(old, new):
    take_over(new, 8)
    hold(old, stamp(1))
    later = blocked(lambda: enter(new, stamp(2)))
    old("SELECT pg_sleep(9)" if DIALECT == "postgresql" else "SELECT SLEEP(9)")
    time.sleep(1.5)  # the query does not count as silence
    old("COMMIT")
    assert "has ended" not in later.result(60)
    assert new.balance() == 10


def read_slowly(session, query_s, pause_s):
    """Pauses after the first row of a result that exceeds the sockets' buffers."""
    if DIALECT == "postgresql":
        pauses = [pause_s]
        reader = SimpleNamespace(write=lambda row: pauses and time.sleep(pauses.pop()))
        rows = f"SELECT lpad('', 9999) FROM pg_sleep({query_s}), generate_series(1, 3000)"
        session.connection.cursor().copy_expert(f"COPY ({rows}) TO STDOUT", reader)
        return
    numbers = f"numbers (n) AS (SELECT SLEEP({query_s}) UNION ALL SELECT n + 1 FROM numbers WHERE n < 900)"
    with session.connection.cursor(SSCursor) as cursor:
        cursor.execute(f"WITH RECURSIVE {numbers} SELECT SPACE(33000) FROM numbers")
        cursor.fetchone()
        time.sleep(pause_s)


@without_pooler
def test_a_long_query_is_no_silence_while_its_rows_are_read(old, new):
    """The server waits for the client then, but shows only when the query began."""
    take_over(new, 8)
    hold(old, stamp(1))
    later = blocked(lambda: enter(new, stamp(2)))
    read_slowly(old, query_s=8, pause_s=2.5)
    old("COMMIT")
    assert "has ended" not in later.result(60)


def test_a_connection_that_has_moved_on_is_spared(url, old, new):
    enter(old, stamp(1))
    old("COMMIT")
    hold(old, stamp(1, name="other"))
    blocker = Session(url)
    blocker.begin()
    if DIALECT == "mysql":
        digest = stamp(1).split("-")[1]
        blocker("UPDATE holdfast_guards SET uses = uses + 1 WHERE name = ?", digest)  # the signature of `old` stays
    else:
        blocker("SELECT FROM holdfast_guards FOR UPDATE")
    check_spared(old, new, stamp(3))
    blocker("COMMIT")


@pytest.mark.parametrize("routine", GUARDS)
@pytest.mark.parametrize("name", "ac")
def test_each_routine_lets_its_first_and_last_name_be_taken_over(old, new, routine, name):
    old.begin()
    Entry(routine, old, [stamp(1, name=each) for each in "abc"]).enter()
    assert "take-over has ended" in enter(new, stamp(2, name=name))
    check_ended(old, new)


@pytest.mark.parametrize("seconds", ["-1", "0.4", "NULL", "86401"])
def test_a_wrong_silence_is_refused(new, seconds):
    with refused("LK003.*whole seconds"):
        take_over(new, seconds)


def test_several_programs_turn_it_on_at_once(url, new):
    take_over(new, 0)
    list(ThreadPoolExecutor(6).map(lambda session: take_over(session, 30), [Session(url) for _ in range(6)]))


@without_pooler
def test_an_ordinary_account_ends_only_its_own_sessions(new):
    own, foreign = new_account(new), new_account(new)
    old, later = Session(own), Session(own)
    hold(old, stamp(1))
    with refused(f"{TIMEOUT}.*may not end"):
        enter(Session(foreign), stamp(2), wait_ms=PAST_SILENCE_MS)
    assert old.balance() == 10
    with refused("denied|must be owner"):
        take_over(later, 2)
    enter(later, stamp(3))
    check_ended(old, later)


@without_pooler
def test_another_tenant_is_spared(old, new, tmp_path):
    tenant = with_path(new, "tenant") if DIALECT == "postgresql" else new_database(tmp_path)
    apply_schema(tenant.url)
    take_over(tenant, 1)
    hold(old, stamp(1))
    enter(tenant, stamp(1))
    assert "take-over has ended" in enter(Session(tenant.url), stamp(2))
    old("COMMIT")
    assert new.balance() == 10


@without_pooler
def test_the_setting_survives_a_dump_and_an_installation(new, tmp_path):
    old = new_database(tmp_path)
    apply_schema(old.url, dump(new))
    old("DROP FUNCTION holdfast_end_work" if DIALECT == "postgresql" else "DO 0")  # so that the schema is not current
    apply_schema(old.url)
    later = Session(old.url)
    hold(old, stamp(1))
    enter(later, stamp(2))
    check_ended(old, later)


@only("postgresql")
@pytest.mark.parametrize("guard", [["guard"], ["join", LONG_MS]])
def test_the_simple_guards_take_over(old, new, guard):
    for fence, session in enumerate([old, new], 1):
        session.begin()
        session(guard[0], stamp(fence), *guard[1:])
    check_ended(old, new)


@only("postgresql")
@without_pooler
def test_a_role_takes_over_with_the_rights_of_its_login(new):
    url = new_account(new)
    old, later = Session(url), Session(url)
    new(f"CREATE ROLE clerk ROLE {old('SELECT user')[0][0]}; GRANT ALL ON ALL TABLES IN SCHEMA public TO clerk")
    later("SET ROLE clerk")
    hold(old, stamp(1))
    enter(later, stamp(2))
    assert later("SELECT user") == [("clerk",)]
    check_ended(old, later)


@only("postgresql")
def test_a_deadlock_between_guards_is_noticed(old, new):
    take_over(new, 3600)
    enter(old, stamp(1, name="a"))
    enter(new, stamp(1, name="b"))
    first = blocked(lambda: old("join", stamp(2, name="b"), LONG_MS))
    with refused("deadlock"):
        new("join", stamp(2, name="a"), LONG_MS)
        first.result(60)


@only("postgresql")
def test_many_names_do_not_fill_the_table_of_locks(old, new):
    hold(old, stamp(1))
    new.begin()
    new("SELECT holdfast_guard(overlay(? PLACING md5(n::text) FROM 5)) FROM generate_series(1, 6000) n", stamp(2))
    new("join", stamp(2), LONG_MS)
    assert new("SELECT count(*) <= 32 * current_setting('max_connections')::int FROM pg_locks") == [(True,)]
    check_ended(old, new)


@only("postgresql")
def test_only_a_transaction_lock_and_a_key_without_a_lock_get_the_keepalive(new):
    def keepalive(part):
        return int(new(f"SHOW tcp_keepalives_{part}")[0][0])

    def seconds_to_notice():
        return keepalive("idle") + keepalive("interval") * keepalive("count")

    usual = seconds_to_notice()
    for silence, stamps, expected in (60, "-", 60), (0, "-", 30), (86400, "-", usual), (30, stamp(1), usual):
        take_over(new, silence)
        new.begin()
        new("open", "0" * 32, stamps, "aa", "-", 1, 0)
        assert seconds_to_notice() == expected
        new("guard", stamp(1))
        assert seconds_to_notice() == usual
        new("lock", "other", 0)
        assert seconds_to_notice() == min(usual, silence or 30)
        new.rollback()
        assert seconds_to_notice() == usual


@only("postgresql")
def test_a_job_that_reads_slowly_is_not_ended(new):
    new.begin()
    new("once", "invoices", "", LONG_MS)
    read_slowly(new, query_s=0, pause_s=5)
    new("COMMIT")
    assert new.count("holdfast_done") == 1


@only("postgresql")
@without_pooler
def test_a_cloned_database_is_spared(tmp_path):
    """Its tables have the same ids, so its guards take the same advisory locks."""
    original = new_database(tmp_path)
    apply_schema(original.url)
    take_over(original, 1)
    name = original.url.rpartition("/")[2]
    original(f"CREATE DATABASE {name}_clone TEMPLATE {name}")
    clone = Session(f"{original.url}_clone")
    enter(clone, stamp(1))
    enter(original, stamp(3))
    with refused(f"{TIMEOUT}.*no earlier holder"):
        enter(Session(original.url), stamp(2), wait_ms=PAST_SILENCE_MS)
    clone("COMMIT")


@only("postgresql")
def test_the_setting_leaves_the_schema_current(new):
    digests = set()
    for seconds in 0, 30:
        take_over(new, seconds)
        digests.update(new("SELECT holdfast_schema_digest('public'::regnamespace)"))
    assert len(digests) == 1


@only("mysql")
def test_it_can_be_set_while_a_name_is_blocked(url, old, new):
    take_over(new, 0)
    hold(old, stamp(1))
    waiter = Session(url)
    waiter.begin()
    with refused(TIMEOUT):
        waiter("join", stamp(2), 0)
    take_over(new, 1)
    enter(new, stamp(3))
    check_ended(old, new)


@only("mysql")
@pytest.mark.parametrize("seconds", [0, 3600])
def test_a_long_wait_fixes_no_snapshot(old, new, seconds):
    take_over(new, seconds)
    hold(old, stamp(1))
    new.begin("REPEATABLE READ")
    later = blocked(lambda: new("join", stamp(2), LONG_MS))
    time.sleep(2.5)
    old("COMMIT")
    later.result(60)
    assert new.balance() == 10


@only("mysql")
def test_by_default_a_short_wait_keeps_its_transaction(old, new):
    take_over(new, 0)
    hold(old, stamp(1))
    later = blocked(lambda: enter(new, stamp(2), level="REPEATABLE READ"))
    time.sleep(1.5)
    old("COMMIT")
    assert later.result(60) == "" and new.balance() == 10


@only("mysql")
def test_a_signature_hides_no_old_snapshot(old, new):
    for fence in range(1, 33):  # the count of signatures comes full circle
        old.transact("join", stamp(fence), 0)
        if fence == 1:
            new.begin("REPEATABLE READ")
            new.balance()
    with refused("LK008|Record has changed"):
        new("join", stamp(40), 0)


@only("mysql")
def test_a_join_keeps_its_transaction_and_takes_over_outside(old, new):
    old.begin()
    old("CALL holdfast_open(?, ?, '-', '-', 1, 0)", "0" * 32, stamp(1))
    new.begin()
    new.deposit()
    with refused("needs CALL holdfast_end_silent"):
        new("join", stamp(2), PAST_SILENCE_MS)
    with refused("LK003.*outside a transaction"):
        new("end_silent", stamp(2))
    assert new.balance() == 10
    new.rollback()
    new("end_silent", stamp(2))
    assert "take-over has ended" in new("ended")[0][0]
    enter(new, stamp(2))
    check_ended(old, new)


@only("mysql")
def test_a_refused_caller_that_dies_blocks_nobody(old, new):
    new.guard(stamp(2))
    old.begin()
    with refused("LK001"):
        old("begin", "0" * 32, stamp(1), "-", "-", 1, 0, True)
    enter(new, stamp(3), wait_ms=0)
