# SPDX-License-Identifier: MIT
"""A migration that meets an open transaction does not stop the service."""

from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager

import pytest
from database import Session, apply_schema
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, guarded, protect
from support import HOLDFAST, eventually, output, refused, schema
from test_install import only

WAITERS = "SELECT 1 FROM pg_stat_activity WHERE wait_event IN ('relation', 'PgSleep')"
if IS_MYSQL:
    WAITERS = "SELECT 1 FROM information_schema.processlist WHERE state REGEXP 'metadata lock|User sleep'"
MIGRATIONS = {
    "schema": lambda session: apply_schema(session.url),
    "new rule": lambda session: protect(session, "ledger"),
    "same rule": lambda session: protect(session, lock=OWN_LOCK),
    "no rule": lambda session: protect(session, mode="off"),
}
if not IS_MYSQL:
    MIGRATIONS["no triggers"] = lambda session: session("SELECT holdfast_note_passes(false)")


@pytest.fixture(autouse=True)
def protected(new):
    new("CREATE TABLE ledger (id INT)")
    new("INSERT INTO account VALUES (2, 0)")
    protect(new, lock=OWN_LOCK)
    yield
    protect(new, mode="off")
    new("DROP TABLE ledger")


@contextmanager
def deposit(session, number):
    with guarded(session, f"account:{number}", key=f"0{number}"):
        session("UPDATE account SET balance = balance + 10 WHERE id = ?", number)
        session("INSERT INTO ledger VALUES (?)", number)
        yield


def start(migrate, session, watcher):
    migration = ThreadPoolExecutor(1).submit(migrate, session)
    eventually(lambda: migration.done() or watcher(WAITERS))
    return migration


@pytest.mark.parametrize("name", MIGRATIONS)
def test_other_names_pass_while_a_migration_waits(old, new, url, name):
    other = Session(url)
    other("SET lock_wait_timeout = 20" if IS_MYSQL else "SET statement_timeout = '20s'")
    with closing(other.connection), deposit(old, 1):
        migration = start(MIGRATIONS[name], new, other)
        with deposit(other, 2):
            assert other.balance() == 0
    migration.result(100)
    assert new("SELECT balance FROM account") == [(10,), (10,)]


@contextmanager
def impatient(session):
    setting = "GLOBAL lock_wait_timeout" if IS_MYSQL else "lock_timeout"
    session(f"SET {setting} = 1")
    try:
        yield
    finally:
        session(f"SET {setting} = DEFAULT")


def test_a_migration_gives_up_with_the_reason_and_keeps_the_rule(old, new):
    with deposit(old, 1), impatient(new):
        with refused("timeout.*an open transaction uses account; end it"):
            protect(new, mode="off")
        if IS_MYSQL and "MariaDB" not in new("SELECT VERSION()")[0][0]:
            with refused("an open transaction uses holdfast_guards"):
                apply_schema(new.url)
    with refused("LK012"):
        new(DEPOSIT)


def test_several_programs_protect_a_table_at_once(new, url):
    list(ThreadPoolExecutor(4).map(MIGRATIONS["same rule"], [Session(url) for _ in range(12)]))
    with refused("LK012"):
        new(DEPOSIT)


def in_state(session, state):
    return session("SELECT id FROM information_schema.processlist WHERE state LIKE ?", state)


@only("mysql")
def test_several_scripts_share_their_pauses(old, new):
    with deposit(old, 1):
        migrations = [start(MIGRATIONS["same rule"], new, new) for _ in range(3)]
        eventually(lambda: len(in_state(new, "User lock")) == 2 and in_state(new, "User sleep"))
    for migration in migrations:
        migration.result(100)


@only("mysql")
@pytest.mark.parametrize("state", ["%metadata lock", "User sleep"])
def test_an_interrupted_wait_fails_and_leaves_its_turns_to_others(old, new, url, state):
    waiter = Session(url)
    with closing(waiter.connection):
        with deposit(old, 1):
            wait = start(lambda session: session("CALL holdfast_await_table('account')"), waiter, new)
            eventually(lambda: not in_state(new, state))  # so that the state has only just begun
            eventually(lambda: in_state(new, state))
            new("KILL QUERY ?", waiter.connection.thread_id())
            with refused("interrupted"):
                wait.result(30)
        protect(new)


@only("postgresql")
def test_a_migration_gives_up_if_its_earlier_step_blocks_others(old, new, url):
    old.begin()
    old.balance()
    migration = start(lambda session: session("LOCK ledger; SELECT holdfast_protect('account')"), new, Session(url))
    assert Session(url)("SET statement_timeout = '60s'; TABLE ledger") == []
    with refused("an open transaction uses account"):
        migration.result(60)


@only("mysql")
@pytest.mark.parametrize("limit", ["DEFAULT", "77"])
def test_the_scripts_keep_the_sessions_limit(new, limit):
    note = "INSERT INTO ledger VALUES (@@lock_wait_timeout);\n"
    scripts = schema("mysql"), output(HOLDFAST, "schema", "--protect", "account", "mysql")
    apply_schema(new.url, note.join([f"SET lock_wait_timeout = {limit};\n", *scripts, ""]))
    assert new("SELECT COUNT(*), COUNT(DISTINCT id) FROM ledger") == [(3, 1)]


@only("postgresql")
def test_a_rule_keeps_the_sessions_limit(new):
    assert new("SET lock_timeout = '77s'; SELECT holdfast_protect('account'); SHOW lock_timeout") == [("77s",)]


@only("postgresql")
def test_a_deadlock_with_a_waiting_migration_ends(old, new, url):
    old.begin()
    old.balance()
    migration = start(lambda session: session("LOCK ledger; SELECT holdfast_protect('account')"), new, Session(url))
    with refused("deadlock|an open transaction uses"):
        old("SET statement_timeout = '60s'; TABLE ledger")
        migration.result(60)
    old.rollback()
    migration.exception(60)
