# SPDX-License-Identifier: MIT
"""The forms that only Python has end the transaction of a silent holder too."""

import asyncio
import re
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from functools import partial
from threading import Event

import pytest
import sqlalchemy

import async_databases
import holdfast
from async_databases import DEPOSIT, begun, opened, run, through
from databases import Bank, connect, only, scratch
from support import PATIENCE, figure, in_loop, until, variants

ENDED = "may have ended this transaction"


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
        assert bank.balance == 1 and figure(local, "take_overs_total") == 1


@only("psycopg-plain", "psycopg2-plain", "pymysql-session")
def test_a_periodic_job_in_the_database(bank, local, name, caplog):
    def job(db, lock):
        return holdfast.once_in(db, "job", every="360d", lock=lock, within=PATIENCE)

    with behind_a_silent_holder(bank, local, name, job) as later, job(later.db, local.lock(name)):
        later.deposit()
    assert f"in the wait for {name!r}" in caplog.text


@only("pymysql-session", "mysqldb-django", "psycopg2-session")
def test_a_join(bank, local, name, caplog):
    """On MySQL, only the next try passes."""

    def has_passed():
        with suppress(holdfast.Busy), later.begun():
            later.run("INSERT INTO visit VALUES(1)")
            local.all(name, name + "b").join(later.db, within=1 if bank.dialect == "mysql" else PATIENCE)
            later.deposit()
        return later.balance == 1

    with behind_a_silent_holder(bank, local, name) as later:
        later.outside("CREATE TABLE visit(id INT)")
        until(has_passed)
        assert later.outside("SELECT count(*) FROM visit") == 1
        assert re.search(f"take-over has ended .*, in the wait for '{name}", caplog.text)


@through("asyncpg-plain", "asyncmy-plain", "aiomysql-session")
@in_loop
async def test_the_async_forms(bank, way, local, name):
    with behind_a_silent_holder(bank, local, name) as later:
        async with opened(later, way) as db:
            is_joined = way.endswith("session")
            while later.balance == 0:
                with suppress(holdfast.Busy):
                    async with db.begin() if is_joined else local.lock(name).transaction(db, within=PATIENCE):
                        if is_joined:
                            await local.lock(name).join_async(db, within=1)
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


@contextmanager
def behind_a_transaction_lock(usual, name, silence_s=1, waiters=1):
    """Like behind_a_silent_holder(), without a store. A waiter that is held up may report the same end again."""
    with scratch(usual) as bank, bank.rival() as silent:
        bank.outside(f"{'CALL' if bank.dialect == 'mysql' else 'SELECT'} holdfast_take_over({silence_s})")
        holdfast.lock_in(silent.db, name)
        silent.db.commit()  # on MySQL, the waiters for a new name would deadlock
        holdfast.lock_in(silent.db, name)
        silent.run("UPDATE account SET balance = 100000")
        before = figure(holdfast, "take_overs_total")
        yield bank
        until(lambda: before < figure(holdfast, "take_overs_total") <= before + waiters)
        with pytest.raises(silent.db.OperationalError):
            silent.db.commit()


@only(*variants("mysqldb-django", "pymysql-session", "pymysql-plain", "psycopg-django"))
def test_a_waiter_with_a_second_connection_keeps_its_transaction(bank, name, caplog):
    second = partial(connect, bank.driver, bank.url, dicts=True)
    with behind_a_transaction_lock(bank, name) as later, later.begun():
        later.outside("CREATE TABLE visit(id INT)")
        later.run("INSERT INTO visit VALUES(1)")
        holdfast.lock_in(later.db, name, name + "b", within=4, connect=second)
        later.deposit()
    assert later.outside("SELECT count(*) FROM visit") == 1
    assert re.search(f"take-over has ended .*, in the wait for '{name}", caplog.text)


@through(*variants("aiomysql-session", "asyncmy-plain", "aiomysql-plain", "asyncpg-plain"))
@in_loop
async def test_an_async_waiter_does_the_same(bank, way, name):
    second = partial(async_databases.connect, way.split("-")[0], bank.url)
    with behind_a_transaction_lock(bank, name) as later:
        async with opened(later, way) as db, begun(db), holdfast.lock_in_async(db, name, within=4, connect=second):
            await run(db, DEPOSIT)
    assert later.balance == 1


@only("pymysql-plain")
def test_no_call_waits_long_for_its_second_connection(bank, name):
    def from_a_full_pool():
        requests.append(None)
        has_room.wait(PATIENCE)
        return connect(bank.driver, bank.url)

    requests, has_room = [], Event()
    with behind_a_transaction_lock(bank, name) as later:
        for _ in range(2):
            with pytest.raises(holdfast.Busy, match="once connect= gives"), later.begun():
                holdfast.lock_in(later.db, name, within=1, connect=from_a_full_pool)
        has_room.set()
    assert len(requests) == 1


@only("mysqldb-django", "pymysql-session", "mysqldb-core")
@pytest.mark.parametrize("commits", variants(False, True))
def test_a_framework_takes_over_after_its_transaction(bank, name, commits):
    """It needs no second connection for that."""

    def has_passed():
        with suppress(holdfast.Busy), later.begun(), suppress(*[holdfast.Busy] * commits):
            holdfast.lock_in(later.db, name, within=1)
            later.deposit()
            return True

    with behind_a_transaction_lock(bank, name) as usual:
        with closing(Bank(f"{bank.driver}-{bank.layer}", usual.url, sqlalchemy.StaticPool)) as later:
            until(has_passed)
    assert usual.balance == 1


@only("pymysql-session", "mysqldb-core")
def test_a_call_that_has_begun_its_transaction_takes_over_and_passes(bank, name):
    with behind_a_transaction_lock(bank, name) as later:
        holdfast.lock_in(later.db, name, within=3)
        later.deposit()
        later.db.commit()
    assert later.balance == 1


@only("pymysql-plain")
@pytest.mark.parametrize("has_key", variants(True, False))
def test_a_bare_driver_takes_over_outside_its_transaction(bank, name, has_key):
    def deposit():
        holdfast.lock_in(later.db, name, within=1)
        later.deposit()

    def has_passed():
        with suppress(holdfast.Busy):
            holdfast.once_in(later.db, name, commit=True)(deposit)() if has_key else deposit()
            later.db.commit()
        return later.balance == 1

    with behind_a_transaction_lock(bank, name) as later:
        with pytest.raises(holdfast.Busy, match="pass connect="), later.begun():
            deposit()
        until(has_passed)


@only(*variants("mysqldb-session", "mysqldb-django", "psycopg-django"))
def test_a_crowd_ends_only_the_silent_holder(bank, name):
    """The large crowd waits for longer than the silence, also behind working holders."""

    def deposit():
        with closing(Bank(f"{bank.driver}-{bank.layer}", later.url)) as own:
            done = 0
            while done < rounds:
                with suppress(holdfast.Busy), own.begun():
                    holdfast.lock_in(own.db, name, within=2)
                    balance = own.value("SELECT balance FROM account")
                    time.sleep(0.1)
                    own.run(f"UPDATE account SET balance = {balance + 1}")
                    done += 1

    callers, rounds = variants((8, 1), (48, 3))[-1]
    with behind_a_transaction_lock(bank, name, 3, callers) as later, ThreadPoolExecutor(callers) as pool:
        for call in [pool.submit(deposit) for _ in range(callers)]:
            call.result()
    assert later.balance == callers * rounds
