# SPDX-License-Identifier: MIT
"""A framework's transaction that ends inside the block of lock_in()."""

from contextlib import suppress

import pytest
from django.db.transaction import TransactionManagementError, atomic

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import only
from support import in_loop
from test_join import Row

sqlalchemy_ways = only("sqlite3-session", "psycopg-session", "pymysql-session", "psycopg-core", "mysqldb-core")


@sqlalchemy_ways
@pytest.mark.parametrize("in_sql", [False, True])
def test_a_rollback_fails_the_block(bank, name, in_sql):
    with pytest.raises(holdfast.TransactionError), holdfast.lock_in(bank.db, name):
        bank.run("ROLLBACK") if in_sql else bank.db.rollback()
        with suppress(holdfast.TransactionError):
            bank.deposit()
            bank.db.commit()
    bank.db.rollback()
    with holdfast.lock_in(bank.db, name):
        bank.deposit()
    bank.db.commit()
    assert bank.balance == 1


@sqlalchemy_ways
def test_only_reads_may_follow_a_commit(bank, name):
    with holdfast.lock_in(bank.db, name):
        bank.deposit()
        bank.db.commit()
        assert bank.value("SELECT balance FROM account") == 1
        with pytest.raises(holdfast.TransactionError, match="commit after the block"):
            bank.deposit()
        bank.db.commit()
        holdfast.lock_in(bank.db, name)
        bank.deposit()
        bank.db.commit()
    bank.deposit()
    bank.db.commit()
    assert bank.balance == 3


@only("psycopg-session")
def test_an_unflushed_change_after_a_commit_fails_the_block(bank, name):
    with pytest.raises(holdfast.TransactionError, match="commit after the block"), holdfast.lock_in(bank.db, name):
        bank.db.commit()
        bank.db.get(Row, 1).balance += 1


@only("session", "django")
def test_a_savepoint_inside_the_block_may_roll_back(bank, name):
    with bank.begun(), holdfast.lock_in(bank.db, name):
        with suppress(KeyError), atomic(bank.db.alias) if bank.layer == "django" else bank.db.begin_nested():
            bank.deposit()
            raise KeyError
        bank.deposit()
    assert bank.balance == 1


@only("django")
@pytest.mark.parametrize("end", ["ROLLBACK", "COMMIT"])
def test_django_fails_after_an_end_in_sql(bank, name, end):
    with (
        pytest.raises((holdfast.TransactionError, TransactionManagementError)),
        bank.begun(),
        holdfast.lock_in(bank.db, name),
    ):
        bank.deposit()
        bank.run(end)
    assert bank.balance == 0


@through("session")
@in_loop
async def test_under_asyncio(bank, way, name):
    async with opened(bank, way) as db:
        with pytest.raises(holdfast.TransactionError, match="a rollback inside"):
            async with holdfast.lock_in_async(db, name):
                await db.rollback()
        async with holdfast.lock_in_async(db, name):
            await db.commit()
            with pytest.raises(holdfast.TransactionError, match="a commit inside"):
                await run(db, DEPOSIT)
