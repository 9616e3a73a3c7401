# SPDX-License-Identifier: MIT
"""A lock proves at its end that its transaction has not lost it."""

import asyncio
import itertools
from contextlib import closing, nullcontext, suppress

import pymysql
import pytest
import sqlalchemy

import holdfast
from async_databases import DEPOSIT, begun, opened, run, through
from databases import Bank, connect, only, protect, scratch
from support import in_loop, variants
from test_interruption import interruptions
from test_lock_in import heavy_rival, is_locked, needing_the_rival

NAME = "account:1"


@pytest.fixture(scope="module")
def urls():
    return []


@pytest.fixture
def vault(bank, urls):
    """Like `bank`, on MySQL with a protected account."""
    if not urls:
        with scratch(bank) as new:
            protect(new)
            urls.append(new.url)
    with closing(Bank(f"{bank.driver}-{bank.layer}", urls[0], sqlalchemy.QueuePool)) as vault:
        reset = "UPDATE account SET balance = 0", "DELETE FROM holdfast_guards"
        vault.outside("BEGIN", "CALL holdfast_bypass(60)", *reset, "COMMIT")
        yield vault


@pytest.fixture(params=["lock_in", "join"])
def take(request, local):
    return holdfast.lock_in if request.param == "lock_in" else lambda db, name: local.lock(name).join(db)


def native(bank):
    if bank.layer == "plain":
        return bank.db
    if bank.layer == "django":
        return bank.db.connection
    return (bank.db.connection() if bank.layer == "session" else bank.db).connection.dbapi_connection


def run_raw(bank, sql):
    with native(bank).cursor() as cursor:
        cursor.execute(sql)


def let_a_rival_commit(bank):
    with bank.rival() as rival:
        holdfast.lock_in(rival.db, NAME, within=0)
        rival.db.commit()


def permission(bank):
    with bank.begun():
        return bank.value("SELECT @holdfast_passed")


@only("pymysql-session", "mysqldb-django")
def test_a_deadlock_past_the_framework_fails_the_commit(vault, take):
    with pytest.raises(holdfast.TransactionError, match="lost the lock"), vault.begun():
        take(vault.db, NAME)
        with heavy_rival(vault, NAME), pytest.raises(Exception, match="Deadlock"), native(vault).cursor() as cursor:
            cursor.execute(needing_the_rival(NAME))
        vault.deposit()
    assert vault.balance == 0 and permission(vault) is None


@only("pymysql-session", "mysqldb-django")
def test_a_rollback_to_a_raw_savepoint_ends_only_the_later_locks(vault, take):
    with vault.begun():
        connection = native(vault)
        query = vars(connection).get("query")
        run_raw(vault, "SAVEPOINT earlier")
        take(vault.db, NAME)
        vault.deposit()
        run_raw(vault, "ROLLBACK TO earlier")
        with pytest.raises(Exception, match="holdfast LK012"):
            run_raw(vault, DEPOSIT)
        take(vault.db, NAME)
        run_raw(vault, "SAVEPOINT later")
        run_raw(vault, "ROLLBACK TO later")
        vault.deposit()
    assert vault.balance == 1 and permission(vault) is None and vars(connection).get("query") is query


@only("pymysql-session", "mysqldb-django")
def test_a_rollback_to_a_raw_savepoint_hides_no_deadlock(vault, take):
    with pytest.raises(holdfast.TransactionError, match="cannot commit"), vault.begun():
        run_raw(vault, "SAVEPOINT earlier")
        take(vault.db, NAME)
        with heavy_rival(vault, NAME), pytest.raises(Exception, match="Deadlock"):
            run_raw(vault, needing_the_rival(NAME))
        with suppress(Exception):
            run_raw(vault, "ROLLBACK TO earlier")
    assert permission(vault) is None


@only("pymysql-session", "mysqldb-django")
def test_a_commit_past_the_framework_is_proved_first(vault, take):
    with vault.begun():
        take(vault.db, NAME)
        vault.deposit()
        native(vault).commit()
        let_a_rival_commit(vault)
    assert vault.balance == 1 and permission(vault) is None


@only("pymysql-session", "mysqldb-django")
def test_a_rollback_past_the_framework_fails_its_commit(vault, take):
    with pytest.raises(holdfast.TransactionError, match="cannot commit"), vault.begun():
        take(vault.db, NAME)
        vault.deposit()
        native(vault).rollback()
    assert vault.balance == 0 and permission(vault) is None


@only("psycopg-session", "pymysql-session", "mysqldb-core")
def test_a_framework_may_commit_inside_the_block(bank, name):
    with holdfast.lock_in(bank.db, name):
        bank.deposit()
        bank.db.commit()
    assert bank.balance == 1


@through("aiomysql-core", "asyncmy-session")
@in_loop
async def test_a_raw_savepoint_of_an_async_engine(vault, way):
    async with opened(vault, way) as db, begun(db):
        connection = await db.connection() if way.endswith("session") else db
        raw = (await connection.get_raw_connection()).driver_connection
        await run(raw, "SAVEPOINT earlier")
        for sql in "ROLLBACK TO earlier", "DO 0":
            await holdfast.lock_in_async(db, NAME)
            await run(db, DEPOSIT)
            await run(raw, sql)
    assert vault.balance == 1


@only("pymysql-session", "mysqldb-django", "pymysql-plain")
def test_the_work_must_return_from_another_database(vault):
    own = vault.url.rpartition("/")[2]

    def pay(*last_steps):
        with vault.begun(), holdfast.lock_in(vault.db, NAME):
            for sql in "USE information_schema", f"UPDATE {own}.account SET balance = balance + 1", *last_steps:
                vault.run(sql)

    pay(f"USE {own}")
    with pytest.raises(holdfast.TransactionError, match="switch back"):
        pay()
    assert vault.balance == 1 and permission(vault) is None


@only("pymysql-session", "mysqldb-django")
def test_the_proof_outlasts_a_visit_to_another_database(vault, take):
    with pytest.raises(holdfast.TransactionError, match="lost the lock"), vault.begun():
        take(vault.db, NAME)
        vault.run("USE information_schema")
        vault.run(f"USE {vault.url.rpartition('/')[2]}")
        with heavy_rival(vault, NAME), pytest.raises(Exception, match="Deadlock"):
            run_raw(vault, needing_the_rival(NAME))


@only("pymysql-plain", "pymysql-autocommit")
def test_a_deadlock_among_unbuffered_rows_fails_the_block(vault):
    has_autocommit = vault.layer == "autocommit"
    reason = "may have committed" if has_autocommit else "rolled back"
    with pytest.raises(holdfast.TransactionError, match=reason), vault.begun(), holdfast.lock_in(vault.db, NAME):
        with heavy_rival(vault, NAME), pytest.raises(Exception, match="Deadlock"):
            cursor = vault.db.cursor(pymysql.cursors.SSCursor)
            cursor.execute(needing_the_rival(NAME))
            cursor.fetchall()
        vault.deposit()
    assert vault.balance == has_autocommit and permission(vault) is None


@only("pymysql-session", "mysqldb-django")
@pytest.mark.parametrize("sql", ["DROP TABLE IF EXISTS nothing", "ANALYZE TABLE account"])
def test_a_statement_that_commits_implicitly_is_refused(vault, sql):
    with pytest.raises(holdfast.TransactionError, match="without their lock"), vault.begun():
        holdfast.lock_in(vault.db, NAME)
        vault.deposit()
        vault.run(sql)
    assert vault.balance == 0 and permission(vault) is None


@only("plain", "mysqldb-autocommit")
@pytest.mark.parametrize("end", ["commit", "rollback", "COMMIT", "ROLLBACK", "ROLLBACK TO earlier", "close"])
def test_a_block_that_ends_its_transaction_fails(bank, name, end):
    with pytest.raises(holdfast.TransactionError):
        bank.run("BEGIN" if bank.dialect != "postgresql" else "SELECT 1")
        bank.run("SAVEPOINT earlier")
        with holdfast.lock_in(bank.db, name):
            bank.deposit()
            getattr(bank.db, end)() if end.islower() else bank.run(end)
            if end != "close":
                bank.run("SELECT * FROM account")
    if end == "close":
        bank.db = connect(bank.driver, bank.url)
    bank.db.rollback()
    is_seen = bank.dialect == "mysql" or (bank.driver, end) == ("psycopg", "commit")
    assert bank.balance == (end.upper() == "COMMIT" and not is_seen)
    with bank.begun(), holdfast.lock_in(bank.db, name):
        assert bank.dialect != "mysql" or bank.value("SELECT LENGTH(@holdfast_passed)") == 67


@only("pymysql-plain")
def test_the_server_notices_a_commit_that_the_driver_hides(vault):
    vault.run("PREPARE hidden FROM 'COMMIT'")
    with (
        pytest.raises(holdfast.TransactionError, match="lost the lock"),
        vault.begun(),
        holdfast.lock_in(vault.db, NAME),
    ):
        vault.run("EXECUTE hidden")
        vault.deposit()
    assert vault.balance == 0 and permission(vault) is None


@through("plain")
@in_loop
async def test_an_async_block_that_rolls_back_fails(bank, way, name):
    async with opened(bank, way) as db:
        with pytest.raises(holdfast.TransactionError):
            await run(db, "BEGIN" if way != "psycopg-plain" else "SELECT 1")
            async with holdfast.lock_in_async(db, name):
                await run(db, "ROLLBACK")
                await run(db, "BEGIN" if way != "psycopg-plain" else "SELECT 1")


@only("psycopg-plain", "psycopg2-plain", "pymysql-plain", "mysqldb-plain")
@pytest.mark.parametrize("form", [holdfast.lock_in, holdfast.once_in])
def test_a_cut_that_the_work_has_caught_is_temporary(bank, name, form):
    is_mysql = bank.dialect == "mysql"
    with pytest.raises(holdfast.Unreachable), form(bank.db, name):
        session = bank.value("SELECT CONNECTION_ID()" if is_mysql else "SELECT pg_backend_pid()")
        bank.outside(f"KILL {session}" if is_mysql else f"SELECT pg_terminate_backend({session}, 20000)")
        with suppress(Exception):
            bank.run("SELECT SLEEP(1)" if is_mysql else "SELECT 1")
    bank.db = connect(bank.driver, bank.url)


@only("pymysql-session", "mysqldb-django", "pymysql-plain")
def test_a_busy_name_gives_no_permission(vault):
    with vault.rival() as rival, vault.begun(), holdfast.lock_in(vault.db, "other"):
        holdfast.lock_in(rival.db, NAME)
        with pytest.raises(holdfast.Busy):
            holdfast.lock_in(vault.db, NAME, within=0)
        with pytest.raises(Exception, match="holdfast LK012"):
            vault.deposit()


@only("mysqldb-core")
def test_a_guarded_block_leaves_no_tag_behind(vault, local):
    """Its routines overwrite the variable, and in a test the transaction goes on."""
    with vault.begun(), sqlalchemy.orm.Session(vault.db, join_transaction_mode="create_savepoint") as session:
        for form in session.begin, lambda: local.lock("other").transaction(session), session.begin:
            with form():
                holdfast.lock_in(session, NAME)
                session.execute(sqlalchemy.text(DEPOSIT))
    assert vault.balance == 3 and permission(vault) is None


@only("mysqldb-core", "mysqldb-django", "pymysql-plain")
def test_the_requests_around_the_work(bank, name):
    def count():
        with bank.begun():
            return int(bank.value(f"SELECT variable_value FROM {status} WHERE variable_name = 'Questions'"))

    def requests(block):
        before = count()
        with bank.begun(), block():
            bank.deposit()
        return count() - before

    status = (
        f"{'information' if 'MariaDB' in bank.outside('SELECT VERSION()') else 'performance'}_schema.session_status"
    )
    assert requests(lambda: holdfast.lock_in(bank.db, name)) - requests(nullcontext) == 2


@only("pymysql-plain")
def test_only_a_block_has_the_permission(vault):
    with vault.begun():
        block = holdfast.lock_in(vault.db, NAME)
        assert is_locked(vault, NAME)
        assert vault.value("SELECT COALESCE(@holdfast_passed, @holdfast_works)") is None
        with block:
            vault.deposit()
    assert vault.balance == 1 and permission(vault) is None


@only("pymysql-plain")
@pytest.mark.filterwarnings("ignore")
def test_no_interruption_of_a_nested_lock_leaves_a_permission(vault):
    def lock():
        with holdfast.lock_in(vault.db, "other"), holdfast.lock_in(vault.db, NAME):
            pass

    for step in interruptions(lock, stride=variants(13, 1)[-1]):
        assert vault.value("SELECT @holdfast_passed") is None, step
        vault.db.rollback()


@through(*variants("aiomysql-plain", "asyncmy-plain", "aiomysql-core", "asyncmy-core"))
@in_loop
async def test_no_cancellation_leaves_a_permission(vault, way):
    async def deposit(db):
        async with begun(db), holdfast.lock_in_async(db, NAME):
            await run(db, DEPOSIT)

    for turns in itertools.count(0, variants(3, 1)[-1]):
        async with opened(vault, way) as db:
            task = asyncio.create_task(deposit(db))
            for _ in range(turns):
                await asyncio.sleep(0.0001)
            if not task.cancel():
                return await task
            with suppress(asyncio.CancelledError, Exception):  # a driver may close the connection
                await task
            with pytest.raises(Exception, match=r"LK012|onnect|rolled back|Cancelled during"):
                await run(db, DEPOSIT)


# PostgreSQL


def fail(connection):
    with suppress(Exception), connection.cursor() as cursor:
        cursor.execute("SELECT 1 / 0")


@only("psycopg-session", "psycopg2-session", "psycopg-core", "psycopg-django")
def test_a_failed_transaction_does_not_seem_to_commit(bank, take, local, name):
    with pytest.raises(holdfast.TransactionError, match="has failed"), bank.begun():
        take(bank.db, name)
        bank.deposit()
        fail(native(bank))
    assert not is_locked(bank, name) and not local.holder(name)
    with bank.begun():
        take(bank.db, name)
        with pytest.raises(Exception, match="zero"), bank.begun() if bank.layer == "django" else bank.db.begin_nested():
            bank.run("SELECT 1 / 0")
        bank.deposit()
    assert bank.balance == 1


@only("psycopg-plain", "psycopg2-plain")
def test_a_block_of_a_failed_transaction_raises(bank, name):
    for block in lambda: holdfast.lock_in(bank.db, name), lambda: holdfast.once_in(bank.db, name):
        with pytest.raises(holdfast.TransactionError, match="failed"), bank.begun(), block():
            fail(bank.db)


@through("asyncpg", "psycopg-plain", "psycopg-session")
@in_loop
async def test_a_failed_async_transaction(bank, way, name):
    async with opened(bank, way) as db:
        with pytest.raises(holdfast.TransactionError, match="has failed"):
            async with begun(db), holdfast.lock_in_async(db, name):
                with suppress(Exception):
                    await run(db, "SELECT 1 / 0")
        async with begun(db), holdfast.lock_in_async(db, name):
            await run(db, DEPOSIT)
    assert bank.balance == 1
