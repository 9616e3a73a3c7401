# SPDX-License-Identifier: MIT
"""A protected table accepts each form, and no connection keeps the permission to write to it."""

import asyncio
from contextlib import closing, suppress
from unittest.mock import patch

import pytest
import sqlalchemy.orm
from django.db.transaction import atomic

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import Bank, only, protect, scratch
from support import in_loop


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


@only("psycopg-session", "psycopg-django")
def test_postgresql_accepts_a_join(vault, lock):
    with vault.begun():
        lock.join(vault.db)
        vault.deposit()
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
