# SPDX-License-Identifier: MIT
"""MariaDB refuses savepoints once a transaction has read a table of the engine Aria."""

from contextlib import contextmanager

import pytest
import sqlalchemy

import holdfast
from async_databases import DEPOSIT, begun, opened, run, through
from databases import only
from support import in_loop

READ = "SELECT percent, rand() FROM rate"  # after a mere read, SQLAlchemy's transaction would begin anew

each_layer = only("pymysql-plain", "mysqldb-autocommit", "pymysql-session", "mysqldb-core", "mysqldb-django")


@pytest.fixture(autouse=True)
def rates(bank):
    if "MariaDB" not in bank.outside("SELECT VERSION()"):
        pytest.skip("only MariaDB has the engine Aria")
    bank.outside("CREATE TABLE IF NOT EXISTS rate(percent INT) ENGINE = Aria")


@contextmanager
def after_the_read(bank):
    with bank.declared():
        bank.run(READ)
        yield


@each_layer
def test_each_form_works(bank, local, name):
    with after_the_read(bank), holdfast.lock_in(bank.db, name):
        bank.deposit()
    with after_the_read(bank):
        for _ in range(2):
            holdfast.once_in(bank.db, name)(bank.deposit)()
        with pytest.raises(holdfast.Mismatch):
            holdfast.once_in(bank.db, name, request="another")(bank.deposit)()
        holdfast.once_in(bank.db, name, every="360d")(bank.deposit)()
        if bank.layer not in ("plain", "autocommit"):
            local.all(name, name + "b").join(bank.db)
    assert bank.balance == 3


@each_layer
@pytest.mark.parametrize("is_done", [False, True], ids=["fails", "writes although it is done"])
def test_a_block_that_cannot_be_undone_lets_nothing_commit(bank, name, is_done):
    if is_done:
        holdfast.once_in(bank.db, name)(lambda: None)()
    with pytest.raises(holdfast.TransactionError, match="cannot commit"), after_the_read(bank):
        bank.deposit()
        with pytest.raises(holdfast.TransactionError if is_done else KeyError), holdfast.once_in(bank.db, name):
            bank.deposit()
            if not is_done:
                raise KeyError
    assert bank.balance == 0
    bank.db.rollback()
    holdfast.once_in(bank.db, name)(bank.deposit)()
    assert bank.balance == (not is_done)


@only("pymysql-session")
def test_a_listener_of_the_commit(bank, name):
    sqlalchemy.event.listen(bank.engine, "commit", lambda _: None)
    with holdfast.once_in(bank.db, name, commit=True):
        bank.run(READ)
        bank.deposit()
    assert bank.balance == 1


@through("aiomysql-plain", "asyncmy-session")
@in_loop
async def test_the_async_forms(bank, way, name):
    async with opened(bank, way) as db:
        async with begun(db):
            await run(db, READ)
            async with holdfast.lock_in_async(db, name), holdfast.once_in(db, name):
                await run(db, DEPOSIT)
        with pytest.raises(holdfast.TransactionError, match="cannot commit"):
            async with begun(db):
                await run(db, READ)
                with pytest.raises(KeyError):
                    async with holdfast.once_in(db, name + "fails"):
                        await run(db, DEPOSIT)
                        raise KeyError
    assert bank.balance == 1
