# SPDX-License-Identifier: MIT
"""The forms that only Python has end the transaction of a silent holder too."""

import asyncio
from contextlib import contextmanager

import pytest

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import only, scratch
from support import PATIENCE, in_loop, variants

ENDED = "it may have ended this transaction"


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
        with pytest.raises(Exception, match=ENDED):
            transaction.__exit__(None, None, None)
        assert bank.balance == 1


@only("psycopg-plain", "psycopg2-plain", "pymysql-session")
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


@through("asyncpg-plain", "asyncpg-session", "psycopg-plain", "asyncmy-plain", "aiomysql-session")
@pytest.mark.parametrize("pause_s", variants(0.2, 0))
@pytest.mark.parametrize("goes_on", [True, False])
@in_loop
async def test_an_ended_async_holder_mentions_take_over(bank, way, local, name, goes_on, pause_s):
    def take_over():
        local.break_lock(name)
        with local.lock(name).transaction(later.db, within=PATIENCE):
            later.deposit()

    async def work(db):
        async with local.lock(name).transaction(db):
            await run(db, DEPOSIT)
            await asyncio.get_running_loop().run_in_executor(None, take_over)
            await asyncio.sleep(pause_s)  # asyncpg has another error once it has read the socket's end
            if goes_on:
                await run(db, DEPOSIT)

    with scratch(bank) as later:
        later.outside(f"{'CALL' if bank.dialect == 'mysql' else 'SELECT'} holdfast_take_over(1)")
        async with opened(later, way) as db:
            with pytest.raises(Exception, match=ENDED):
                await work(db)
        assert later.balance == 1
