# SPDX-License-Identifier: MIT
"""A protected table accepts each form, and no connection keeps the permission to write to it."""

import asyncio
import gc
from contextlib import ExitStack, closing, nullcontext, suppress
from unittest.mock import patch

import pytest
import sqlalchemy.orm
from django.db.transaction import atomic

import holdfast
from async_databases import DEPOSIT, begun, opened, run, through
from databases import Bank, deadlock, only, protect, scratch
from support import in_loop, variants
from test_interruption import interruptions


class Account(sqlalchemy.orm.declarative_base()):
    __tablename__ = "account"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.Integer)


@pytest.fixture(scope="module")
def urls():
    return {}


@pytest.fixture
def vault(bank, urls):
    """Like `bank`, with a protected account. A session keeps its connection, as a pool would."""
    if bank.dialect not in urls:
        with scratch(bank) as new:
            protect(new)
            urls[bank.dialect] = new.url
    with closing(Bank(f"{bank.driver}-{bank.layer}", urls[bank.dialect], sqlalchemy.QueuePool)) as vault:
        bypass = "CALL holdfast_bypass(60)" if bank.dialect == "mysql" else "SELECT holdfast_bypass()"
        vault.outside("BEGIN", bypass, "UPDATE account SET balance = 0", "DELETE FROM holdfast_guards", "COMMIT")
        yield vault


@pytest.fixture
def lock(local):
    return local.lock("account:1")


def forms(db, local, lock, name):
    yield lock.transaction(db)
    yield holdfast.once_in(db, name, lock=lock)
    yield holdfast.once_in(db, name + "yearly", lock=lock, every="year")
    yield local.once(name + "stored").transaction(db, lock)


def assert_refused(vault):
    with pytest.raises(Exception, match="holdfast LK012"), vault.begun():
        vault.deposit()


@only("psycopg", "mysql")
def test_each_form_may_write_until_its_end(vault, local, lock, name):
    for form in 2 * list(forms(vault.db, local, lock, name)):
        form(vault.deposit)()
        assert_refused(vault)
    with lock.transaction(vault.db):
        holdfast.once_in(vault.db, name + "nested")(vault.deposit)()
        with suppress(KeyError), holdfast.once_in(vault.db, name + "failed"):
            raise KeyError
        vault.deposit()
    with holdfast.once_in(vault.db, name + "alone"):
        vault.run("INSERT INTO account VALUES(2, 0)")
    with local.lock("account:2").transaction(vault.db):
        vault.run("DELETE FROM account WHERE id = 2")
    assert vault.balance == 7


@pytest.fixture(params=["lock_in", "join"])
def take(request, local):
    """Lock a name inside an open transaction."""
    return holdfast.lock_in if request.param == "lock_in" else lambda db, name: local.lock(name).join(db)


def assert_refused_inside(vault):
    vault.run("SAVEPOINT probe")
    with pytest.raises(Exception, match="holdfast LK012"):
        vault.deposit()
    vault.run("ROLLBACK TO probe")


def nested(vault):
    return vault.begun() if vault.layer == "django" else vault.db.begin_nested()


@only("psycopg-session", "psycopg-django", "mysql-session", "mysqldb-core", "mysqldb-django")
def test_a_frameworks_lock_permits_until_its_end(vault, take, name):
    with vault.begun():
        take(vault.db, "account:2")
        for undone in nested, lambda _: holdfast.once_in(vault.db, name):
            with suppress(KeyError), undone(vault):
                with nested(vault):
                    take(vault.db, "account:1")
                vault.deposit()
                raise KeyError
            assert_refused_inside(vault)
        take(vault.db, "account:1")
        vault.run("ROLLBACK TO SAVEPOINT probe")
        assert_refused_inside(vault)
        take(vault.db, "account:1")
        with suppress(KeyError), nested(vault):
            take(vault.db, "account:1")
            raise KeyError
        vault.deposit()
    assert_refused(vault)
    for outer in vault.begun, lambda: holdfast.once_in(vault.db, name, commit=True):
        for fails in True, False:
            with suppress(KeyError), outer():
                take(vault.db, "account:1")
                vault.deposit()
                if fails:
                    raise KeyError
            assert_refused(vault)
    assert vault.balance == 3


@only("pymysql-session", "mysqldb-django")
def test_an_end_past_the_framework_ends_the_permission(vault, take):
    with vault.begun():
        take(vault.db, "account:1")
        vault.run("COMMIT")
        assert_refused_inside(vault)
    with pytest.raises(holdfast.TransactionError), vault.begun():
        take(vault.db, "account:1")
        vault.deposit()
        with pytest.raises(Exception, match="Deadlock"):
            deadlock(vault)
        native = vault.db.connection if vault.layer == "django" else vault.db.connection().connection
        with native.cursor() as cursor:
            cursor.execute("SELECT @holdfast_passed")
            assert cursor.fetchone() == (None,)


@only("pymysql-session")
@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("end", ["commit", "rollback", "close", None])
@pytest.mark.parametrize("twophase", [False, True])
def test_no_session_returns_a_permission_to_the_pool(vault, take, end, twophase):
    session = sqlalchemy.orm.Session(vault.engine, twophase=twophase)
    take(session, "account:1")
    session.get(Account, 1).balance += 1
    if end:
        getattr(session, end)()
    del session
    gc.collect()
    assert vault.engine.pool.checkedout() == 0 and vault.balance == (end == "commit")
    assert_refused(vault)


@only("pymysql-session", "mysqldb-core", "mysqldb-django")
def test_a_lost_connection_fails_the_commit(vault, take, local):
    with pytest.raises(Exception) as caught, vault.begun():
        take(vault.db, "account:1")
        vault.deposit()
        vault.outside(f"KILL {vault.value('SELECT CONNECTION_ID()')}")
    assert caught.type.__name__ == "OperationalError" and vault.balance == 0 and not local.holder("account:1")
    assert_refused(vault)


@only("mysql-plain", "mysqldb-plain", "mysqldb-autocommit")
def test_a_bare_driver_may_write_inside_a_block(vault, name):
    with vault.begun():
        holdfast.lock_in(vault.db, "account:1")
        assert_refused_inside(vault)
        with suppress(KeyError), holdfast.lock_in(vault.db, "account:1"):
            with holdfast.lock_in(vault.db, "account:1", "account:2"):
                vault.deposit()
            vault.deposit()
            raise KeyError
        assert_refused_inside(vault)
        with ExitStack() as later:
            with holdfast.lock_in(vault.db, "account:2"):
                later.enter_context(holdfast.lock_in(vault.db, "account:1"))
            vault.deposit()
        assert vault.value("SELECT @holdfast_passed") is None
    for key, outer in ("own", nullcontext), ("joined", vault.declared):
        with outer(), holdfast.once_in(vault.db, name + key):
            with suppress(KeyError), holdfast.once_in(vault.db, name):
                holdfast.lock_in(vault.db, "account:1")
                raise KeyError
            assert_refused_inside(vault)
            holdfast.lock_in(vault.db, "account:1")
            vault.deposit()
        assert_refused(vault)
    assert vault.balance == 5


@only(*variants("mysqldb-plain", "mysqldb-session", "mysqldb-django"))
@pytest.mark.filterwarnings("ignore")
def test_no_interruption_leaves_a_permission(vault):
    def lock():
        with vault.begun(), holdfast.lock_in(vault.db, "account:1"):
            pass

    lock()  # so that no import is interrupted
    for step in interruptions(lock, stride=variants(11, 1)[-1]):
        assert vault.value("SELECT @holdfast_passed") is None, step
        vault.db.rollback()
        if vault.layer == "django":
            vault.db.set_autocommit(True)  # an interruption of atomic() itself leaves it off, also without Holdfast


@through("asyncpg-plain", "aiomysql", "asyncmy")
@in_loop
async def test_an_async_lock_permits_until_its_end(vault, way, lock, name):
    async def cancelled():
        async with begun(db), holdfast.lock_in_async(db, "account:1"):
            await run(db, DEPOSIT)
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

    async def with_a_key():
        async with begun(db), holdfast.once_in(db, name):
            await (holdfast.lock_in_async(db, "account:1") if "plain" in way else lock.join_async(db))
            await run(db, DEPOSIT)

    async with opened(vault, way) as db:
        for work in cancelled, with_a_key:
            with suppress(asyncio.CancelledError):
                await asyncio.create_task(work())
            with pytest.raises(Exception, match="holdfast LK012"):
                async with begun(db):
                    await run(db, DEPOSIT)
    assert vault.balance == 1


@only("mysql")
def test_no_failure_leaves_a_permission(vault, lock):
    for step in lambda: None, lambda: vault.run("ROLLBACK"), lambda: vault.db.rollback():
        with pytest.raises(KeyboardInterrupt), lock.transaction(vault.db):
            with suppress(Exception):
                step()
            raise KeyboardInterrupt
        assert_refused(vault)


@through("asyncpg", "psycopg", "aiomysql", "asyncmy")
@in_loop
async def test_async_forms_may_write_until_their_end(vault, way, local, lock, name):
    async def cancelled():
        async with lock.transaction(db):
            asyncio.current_task().cancel()
            await asyncio.Event().wait()

    async with opened(vault, way) as db:
        for form in 2 * list(forms(db, local, lock, name)):
            await form(run)(db, DEPOSIT)
        with pytest.raises(asyncio.CancelledError):
            await asyncio.create_task(cancelled())
        with pytest.raises(Exception, match="holdfast LK012"):
            await run(db, DEPOSIT)
    assert vault.balance == 5


@only("psycopg-session", "pymysql-session")
def test_the_hooks_and_the_flush_of_a_session_are_guarded(vault, local, lock, name):
    def deposit(session):
        session.get(Account, 1).balance += 1

    sqlalchemy.event.listen(vault.db, "before_commit", deposit)
    for form in forms(vault.db, local, lock, name):
        form(deposit)(vault.db)
    with pytest.raises(sqlalchemy.exc.DBAPIError, match="holdfast LK012"):
        local.lock("account:2").transaction(vault.db, retries=1)(deposit)(vault.db)
    assert vault.balance == 8


@only("mysqldb-django")
def test_the_transaction_of_a_test_changes_nothing(vault, lock, name):
    with patch.object(block := atomic(vault.db.alias), "_from_testcase", True), block:
        lock.transaction(vault.db)(vault.deposit)()
        holdfast.once_in(vault.db, name)(vault.run)("INSERT INTO account VALUES(2, 0)")
        assert_refused(vault)
        vault.db.set_rollback(True)


@only("mysqldb-core")
def test_a_session_inside_a_block_leaves_its_permission(vault, lock, name):
    with lock.transaction(vault.db):
        with sqlalchemy.orm.Session(vault.db, join_transaction_mode="create_savepoint") as session:
            holdfast.once_in(session, name, commit=True)(vault.deposit)()
        vault.deposit()
    assert vault.balance == 2
