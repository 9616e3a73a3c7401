# SPDX-License-Identifier: MIT
"""Transaction locks, through each driver and framework."""

import asyncio
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from hashlib import sha256
from threading import Barrier

import pytest
import sqlalchemy.orm
from django.utils.functional import SimpleLazyObject

import holdfast
from async_databases import DEPOSIT, begun, opened, run, through
from databases import Bank, only, pgbouncer, waiters
from support import PATIENCE, in_loop, until, until_async, variants
from test_join import Row, add_one, load

servers = only("psycopg-plain", "psycopg-django", "pymysql-plain", "pymysql-session", "mysqldb-django")


def is_locked(bank, name):
    with bank.rival() as rival:
        try:
            holdfast.lock_in(rival.db, name, within=0)
        except holdfast.Busy:
            return True
        rival.db.rollback()
    return False


def like(bank):
    return closing(Bank(f"{bank.driver}-{bank.layer}", bank.url))


@only("")
def test_the_lock_lasts_until_the_commit_or_rollback(bank, name):
    with bank.begun():
        with holdfast.lock_in(bank.db, name, name + "b", name):
            holdfast.lock_in(bank.db, name.encode())
            bank.deposit()
        assert is_locked(bank, name + "b")
    assert not is_locked(bank, name)
    with pytest.raises(KeyError), bank.begun():
        holdfast.lock_in(bank.db, name)
        bank.deposit()
        raise KeyError
    with holdfast.once_in(bank.db, name, commit=True):
        holdfast.lock_in(bank.db, name)
        bank.deposit()
    assert not is_locked(bank, name) and bank.balance == 2


@only("")
def test_a_shared_name_excludes_a_writer_until_the_commit(bank, name):
    with bank.begun():
        with holdfast.lock_in(bank.db, shared=[name]):
            holdfast.lock_in(bank.db, name + "b", shared=(name, name + "b"))
            bank.deposit()
        assert is_locked(bank, name) and is_locked(bank, name + "b")
    assert not is_locked(bank, name) and bank.balance == 1
    with pytest.raises(TypeError, match="list of names"):
        holdfast.lock_in(bank.db, shared=name)


@only("psycopg-plain", "pymysql-plain")
@pytest.mark.parametrize("shares", [False, True])
def test_a_read_only_transaction_is_told_the_remedy(bank, name, shares):
    with pytest.raises(holdfast.TransactionError, match="use a writable one"), bank.begun():
        bank.run(f"{'START' if bank.dialect == 'mysql' else 'SET'} TRANSACTION READ ONLY")
        holdfast.lock_in(bank.db, *[name] * (not shares), shared=[name] * shares)


@through("")
@in_loop
async def test_the_async_form_shares(bank, way, name):
    async with opened(bank, way) as db, begun(db), holdfast.lock_in_async(db, shared=[name]):
        assert is_locked(bank, name)


@through("")
@in_loop
async def test_the_async_forms(bank, way, name):
    async with opened(bank, way) as db:
        async with begun(db):
            await asyncio.create_task(holdfast.lock_in_async(db, name))
            assert is_locked(bank, name)
        async with holdfast.once_in(db, name, commit=True), holdfast.lock_in_async(db, name):
            await run(db, DEPOSIT)
        with bank.rival() as rival:
            holdfast.lock_in(rival.db, name)
            async with begun(db):
                with pytest.raises(holdfast.Busy, match=name):
                    await holdfast.lock_in_async(db, name, within=0)
                rival.db.rollback()
                await run(db, DEPOSIT)
    assert bank.balance == 2


@through("asyncpg-plain", "aiomysql-session", "aiosqlite-core")
@in_loop
async def test_a_forgotten_await_commits_nothing(bank, way, name, caplog):
    async def forgetful(call):
        async with opened(bank, way) as db, begun(db):
            call(db, name)
            await run(db, DEPOSIT)

    with pytest.raises(TypeError, match="lock_in_async"):
        await forgetful(holdfast.lock_in)
    with pytest.raises(asyncio.CancelledError):
        await asyncio.create_task(forgetful(holdfast.lock_in_async))
    assert "never awaited" in caplog.text and bank.balance == 0


@through(*variants("aiomysql-session", "asyncmy-plain", "asyncpg-plain", "psycopg-session"))
@in_loop
async def test_a_cancelled_waiter_holds_nothing(bank, way, name):
    async def wait():
        async with opened(bank, way) as db, holdfast.once_in(db, name, commit=True):
            await holdfast.lock_in_async(db, name, within=3600)
            await run(db, DEPOSIT)

    holdfast.lock_in(bank.db, name)
    waiter = asyncio.create_task(wait())
    await until_async(lambda: waiters(bank))
    waiter.cancel()
    with pytest.raises(asyncio.CancelledError):
        await waiter
    bank.db.commit()
    holdfast.lock_in(bank.db, name, within=PATIENCE)
    assert bank.balance == 0


@only("psycopg-plain", "pymysql-plain")
def test_a_block_that_is_entered_late_has_its_lock(bank, name):
    block = holdfast.lock_in(bank.db, name)
    bank.db.commit()
    with block:
        assert is_locked(bank, name)
    with pytest.raises(holdfast.TransactionError, match="used before"), block:
        pytest.fail("entered")


@only("autocommit", "django", "core")
def test_a_call_outside_a_transaction_is_refused(bank, name):
    if bank.layer == "core":
        bank.db.execution_options(isolation_level="AUTOCOMMIT")
    with pytest.raises(holdfast.TransactionError, match=r"transaction|AUTOCOMMIT"):
        holdfast.lock_in(bank.db, name)


@only("sqlite3-plain")
def test_wrong_arguments(bank):
    for names in [], [""], ["a", "x" * 1025], ["a\0"], ["#holdfast-digests:a"]:
        with pytest.raises(holdfast.InvalidArgument):
            holdfast.lock_in(bank.db, *names)
    for name, options in (["a"], {}), (7, {}), ("a", {"refresh": [bank]}), ("a", {"connect": 1}):
        with pytest.raises(TypeError):
            holdfast.lock_in(bank.db, name, **options)


@only("sqlite3-plain", "psycopg-session", "mysqldb-django")
def test_a_missing_routine(bank, name):
    url = f"{bank.url}_{uuid.uuid4().hex}"
    if bank.dialect != "sqlite":
        bank.outside(f"CREATE DATABASE {url.rpartition('/')[2]}")
    with closing(Bank(f"{bank.driver}-{bank.layer}", url)) as empty, empty.begun():
        with pytest.raises(holdfast.TransactionError, match=f"holdfast schema --guards {bank.dialect}"):
            holdfast.lock_in(empty.db, name)


@only("psycopg", "pymysql-plain", "pymysql-session", "mysqldb-django")
def test_a_caught_busy_keeps_the_earlier_writes(bank, name):
    with bank.rival() as rival, bank.begun():
        holdfast.lock_in(rival.db, name)
        bank.deposit()
        with pytest.raises(holdfast.Busy, match=f"one of '{name}"):
            holdfast.lock_in(bank.db, name + "b", name, within=0)
        bank.deposit()
    assert bank.balance == 2


@only("psycopg2-session")
def test_behind_pgbouncer(bank, name):
    with pgbouncer(bank.url) as url, closing(Bank("psycopg2-session", url)) as pooled:
        test_a_caught_busy_keeps_the_earlier_writes(pooled, name)


@only("pymysql-plain")
@pytest.mark.parametrize("charset", ["latin1", "gbk"])
def test_the_character_set_does_not_change_a_name(bank, name, charset):
    bank.db.set_character_set(charset)
    holdfast.lock_in(bank.db, name + "é账")
    digest = sha256(f"{name}é账".encode()).hexdigest()[:32]
    assert bank.value(f"SELECT count(*) FROM holdfast_guards WHERE name = '{digest}'") == 1


@servers
def test_the_loser_of_crossed_locks_cannot_commit_a_part(bank, name):
    def cross(first, second):
        with like(bank) as own, suppress(holdfast.TransactionError), own.begun():
            holdfast.lock_in(own.db, f"{name}:{first}")
            own.run(f"INSERT INTO account VALUES({first}, 0)")
            both.wait(PATIENCE)
            try:
                holdfast.lock_in(own.db, f"{name}:{second}", within=PATIENCE)
            except holdfast.SerializationFailure:
                losers.append(first)
                if own.layer == "django" or own.dialect == "postgresql":
                    raise
            own.run(f"INSERT INTO account VALUES({first + 10}, 0)")

    both, losers = Barrier(2), []
    with ThreadPoolExecutor() as pool:
        list(pool.map(cross, (2, 3), (3, 2)))
    assert len(losers) == 1 and bank.outside("SELECT count(*) FROM account") == 3


@contextmanager
def heavy_rival(bank, name):
    """It holds the name + "b", and asks for the name. In a deadlock, MySQL rolls the lighter transaction back."""
    with bank.rival() as rival, ThreadPoolExecutor() as pool:
        holdfast.lock_in(rival.db, name + "b", *(f"{name}:{n}" for n in range(99)))
        pool.submit(lambda: (holdfast.lock_in(rival.db, name, within=PATIENCE), rival.db.rollback()))
        yield


def needing_the_rival(name):
    """The error of a range comes among its rows."""
    digest = sha256(f"{name}b".encode()).hexdigest()[:32]
    return f"SELECT * FROM holdfast_guards WHERE name >= '{digest}' ORDER BY name LIMIT 1 FOR UPDATE"


def cross_in_a_savepoint(bank, name):
    holdfast.lock_in(bank.db, name)
    bank.deposit()
    with heavy_rival(bank, name), bank.begun() if bank.layer == "django" else bank.db.begin_nested():
        holdfast.lock_in(bank.db, name + "b")


@only("mysql")
@pytest.mark.parametrize("goes_on", [False, True])
def test_work_that_catches_its_deadlock_commits_nothing(bank, name, goes_on):
    with pytest.raises(holdfast.TransactionError, match="cannot commit"), bank.begun(), holdfast.lock_in(bank.db, name):
        with heavy_rival(bank, name), pytest.raises(Exception, match="Deadlock"):
            bank.run(needing_the_rival(name))
        if goes_on:
            with suppress(Exception):
                bank.deposit()
    with bank.begun(), holdfast.lock_in(bank.db, name):
        bank.deposit()
    assert bank.balance == 1 and not {"query", "set_rollback"} & set(vars(bank.db))


@only("pymysql-plain", "mysqldb-plain")
def test_no_commit_follows_a_block_with_a_deadlock(bank, name):
    with pytest.raises(Exception, match="Deadlock"), holdfast.lock_in(bank.db, name):
        with heavy_rival(bank, name):
            bank.run(needing_the_rival(name))
    with pytest.raises(holdfast.TransactionError, match="cannot commit"):
        bank.db.commit()


@through("aiomysql-plain", "asyncmy-plain", "aiomysql-session")
@in_loop
async def test_async_work_that_catches_its_deadlock(bank, way, name):
    async with opened(bank, way) as db:
        with pytest.raises(holdfast.TransactionError, match="cannot commit"):
            async with begun(db), holdfast.lock_in_async(db, name):
                with heavy_rival(bank, name), pytest.raises(Exception, match="Deadlock"):
                    await run(db, needing_the_rival(name))
        async with begun(db), holdfast.lock_in_async(db, name):
            await run(db, DEPOSIT)
    assert bank.balance == 1


@only("pymysql-session", "mysqldb-core", "mysqldb-django")
def test_a_deadlock_in_a_savepoint_fails_the_outer_transaction(bank, name):
    with pytest.raises(holdfast.TransactionError, match="cannot commit"), bank.begun():
        with pytest.raises(holdfast.SerializationFailure):
            cross_in_a_savepoint(bank, name)
    assert bank.balance == 0


@only("pymysql-session", "mysqldb-core", "mysqldb-django")
def test_a_deadlock_in_a_savepoint_is_retried(bank, name):
    tries = [lambda: cross_in_a_savepoint(bank, name), bank.deposit]
    holdfast.once_in(bank.db, name + "key", retries=1)(lambda: tries.pop(0)())()
    assert not tries and bank.balance == 1


@only("mysqldb-django")
def test_atomic_may_be_told_to_roll_back_after_a_deadlock(bank, name):
    with bank.begun():
        with pytest.raises(holdfast.SerializationFailure):
            cross_in_a_savepoint(bank, name)
        with pytest.raises(holdfast.TransactionError, match="cannot commit"):
            bank.db.set_rollback(False)
        bank.db.set_rollback(True)
    assert bank.balance == 0


@only("pymysql-plain", "mysqldb-plain", "pymysql-session", "mysqldb-core")
def test_the_waiters_of_a_new_name_start_over(bank, name):
    def deposit():
        with like(bank) as own:
            holdfast.lock_in(own.db, name, within=PATIENCE)
            own.deposit()
            own.db.commit()

    with ThreadPoolExecutor(3) as pool:
        holdfast.lock_in(bank.db, name)
        calls = [pool.submit(deposit) for _ in range(3)]
        until(lambda: waiters(bank) == 3)
        bank.db.rollback()
    assert [call.result() for call in calls] == [None] * 3 and bank.balance == 3


@only("psycopg-session", "pymysql-session")
def test_a_snapshot_that_has_missed_a_holder(bank, name):
    with bank.rival() as rival, pytest.raises(holdfast.SerializationFailure, match="missed a holder"), bank.begun():
        bank.db.connection(execution_options={"isolation_level": "REPEATABLE READ"})
        bank.run("SELECT balance FROM account")
        holdfast.lock_in(rival.db, name)
        rival.db.commit()
        holdfast.lock_in(bank.db, name)


@only("mysqldb-django")
def test_atomic_reports_the_truth_after_an_old_snapshot(bank, name):
    """Only some servers roll back for it."""
    bank.run("SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ")
    commits = 0
    with bank.rival() as rival, suppress(holdfast.TransactionError):
        with bank.begun():
            bank.run("SELECT balance FROM account")
            bank.deposit()
            holdfast.lock_in(rival.db, name)
            rival.db.commit()
            with pytest.raises(holdfast.SerializationFailure), bank.begun():
                holdfast.lock_in(bank.db, name)
        commits += 1
    assert bank.balance == commits


@only("sqlite3-plain", "psycopg-plain", "pymysql-plain", "django", "pymysql-session")
def test_only_another_transaction_makes_a_stores_holder_stale(bank, local, name):
    with local.lock(name) as lock:
        for _ in range(2):
            with lock.transaction(bank.db):
                holdfast.lock_in(bank.db, name)
            if bank.layer != "plain":
                with bank.begun():
                    lock.join(bank.db)
                    holdfast.lock_in(bank.db, name)
        with bank.begun():
            holdfast.lock_in(bank.db, name)
        with pytest.raises(holdfast.Stale), lock.transaction(bank.db):
            pytest.fail("entered")


@only("psycopg-session", "pymysql-session", "django")
def test_objects_from_before_the_lock(bank, name):
    refreshed, forgotten = load(bank), load(bank)
    bank.outside("UPDATE account SET balance = 10")
    with bank.begun():
        holdfast.lock_in(bank.db, name, refresh=[refreshed])
        add_one(bank, refreshed)
    bank.db.close()
    with pytest.raises(holdfast.OutdatedObject), bank.begun():
        holdfast.lock_in(bank.db, name)
        add_one(bank, forgotten)
    assert bank.balance == 11


@only("psycopg-session", "pymysql-session", "sqlite3-session")
def test_a_session_keeps_its_changes_through_each_lock(bank, name):
    with bank.begun():
        account = bank.db.get(Row, 1)
    bank.outside("UPDATE account SET balance = 10")
    with bank.begun():
        for _ in range(2):
            holdfast.lock_in(bank.db, name)
            account.balance += 1
        with suppress(KeyError), bank.db.begin_nested():
            holdfast.lock_in(bank.db, name + "b")
            raise KeyError
        account.balance += 1
        holdfast.lock_in(bank.db, name + "b")
        account.balance += 1
        holdfast.lock_in(bank.db, name, refresh=[account])
    with bank.begun():
        account.balance += 1
        holdfast.lock_in(bank.db, name)
    assert bank.balance == 15


@only("psycopg-session", "sqlite3-session")
def test_the_connection_of_a_session_stands_for_it(bank, name):
    with sqlalchemy.orm.Session(binds={Row: bank.engine}) as session, session.begin():
        account = session.get(Row, 1)
        bank.outside("UPDATE account SET balance = 10")
        connection = session.connection(bind_arguments={"mapper": Row})
        for _ in range(2):
            holdfast.lock_in(connection, name)
            account.balance += 1
        assert account.balance == 12
        holdfast.lock_in(connection, name + "b")
    assert bank.balance == 12


@only("sqlite3-django")
@pytest.mark.parametrize("origin", ["refreshed", "lazy", "loaded", "by hand"])
def test_a_repeated_lock_discards_no_change_from_under_the_first(bank, name, origin):
    older, early = load(bank), load(bank)
    older.balance = early.balance = 99
    account = SimpleLazyObject(lambda: early) if origin == "lazy" else early
    with bank.begun():
        holdfast.lock_in(bank.db, name, refresh=[] if origin == "by hand" else [account])
        if origin == "by hand":
            account.refresh_from_db()
        account = load(bank) if origin == "loaded" else account
        account.balance += 1
        with pytest.raises(holdfast.TransactionError, match="balance has an unsaved change"):
            holdfast.lock_in(bank.db, name, name + "b", refresh=[account])
        account.save()
        bank.deposit()
        holdfast.lock_in(bank.db, name, refresh=[account, older])
        assert account.balance == older.balance == 2
        account.balance = 99
        holdfast.lock_in(bank.db, name + "c", refresh=[account])
        assert account.balance == 2


@only("core")
def test_in_the_outer_transaction_of_a_test(bank, local, name):
    def deposit():
        holdfast.lock_in(session, name)
        session.get(Row, 1).balance += 1

    with closing(bank.db.begin()):
        bank.deposit()
        with sqlalchemy.orm.Session(bank.db, join_transaction_mode="create_savepoint") as session:
            for _ in range(2):
                with session.begin():
                    deposit()
                local.lock(name).transaction(session)(deposit)()
        assert bank.value("SELECT balance FROM account") == 5
    assert bank.balance == 0
