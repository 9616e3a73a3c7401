# SPDX-License-Identifier: MIT
"""The forms that only Python has end the transaction of a silent holder too."""

from contextlib import contextmanager

import pytest

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import only, scratch
from support import PATIENCE, in_loop


@contextmanager
def behind_a_silent_holder(usual, local, name, form=lambda db, lock: lock.transaction(db)):
    """Yield a bank in which a holder that has lost its lock has an open transaction. The block must end that."""
    with scratch(usual) as bank, bank.rival() as silent:
        bank.outside(f"{'CALL' if bank.dialect == 'mysql' else 'SELECT'} holdfast_take_over(1)")
        transaction = form(silent.db, local.lock(name))
        transaction.__enter__()
        silent.deposit()
        local.break_lock(name)
        yield bank
        with pytest.raises(Exception, match=r"(?i)connection|server|ended"):
            transaction.__exit__(None, None, None)
        assert bank.balance == 1


@only("psycopg-plain", "pymysql-session")
def test_a_periodic_job_in_the_database(bank, local, name):
    def job(db, lock):
        return holdfast.once_in(db, name, every="360d", lock=lock, within=PATIENCE)

    with behind_a_silent_holder(bank, local, name, job) as later, job(later.db, local.lock(name)):
        later.deposit()


@only("pymysql-session", "mysqldb-django")
def test_a_join_keeps_its_earlier_writes(bank, local, name, caplog):
    with behind_a_silent_holder(bank, local, name) as later:
        later.outside("CREATE TABLE visit(id INT)")
        with later.begun():
            later.run("INSERT INTO visit VALUES(1)")
            local.all(name, name + "b").join(later.db, within=PATIENCE)
            later.deposit()
        assert later.outside("SELECT count(*) FROM visit") == 1
        assert "take-over has ended connection" in caplog.text


@through("asyncpg-plain", "asyncmy-plain", "aiomysql-session")
@in_loop
async def test_the_async_forms(bank, way, local, name):
    with behind_a_silent_holder(bank, local, name) as later:
        async with opened(later, way) as db:
            is_joined = way.endswith("session")
            async with db.begin() if is_joined else local.lock(name).transaction(db, within=PATIENCE):
                if is_joined:
                    await local.lock(name).join_async(db, within=PATIENCE)
                await run(db, DEPOSIT)
