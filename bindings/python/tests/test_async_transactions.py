# SPDX-License-Identifier: MIT
"""Guarded transactions through each async driver, bare and under SQLAlchemy."""

import asyncio
import uuid
from contextlib import ExitStack, suppress

import psycopg
import pytest
import sqlalchemy.orm
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

import holdfast
from async_databases import DEPOSIT, begun, opened, run, through
from databases import only
from support import in_loop, is_free, superseded, until_async


class Row(sqlalchemy.orm.declarative_base()):
    __tablename__ = "account"
    id = sqlalchemy.Column(sqlalchemy.Integer, primary_key=True)
    balance = sqlalchemy.Column(sqlalchemy.Integer)


@through("")
@in_loop
async def test_commit_rollback_and_refusal(bank, way, local, name):
    async with opened(bank, way) as db:
        await holdfast.install_guards_async(db)
        async with local.lock(name).transaction(db) as lock:
            await run(db, DEPOSIT)
            assert lock.owned() and bank.balance == 0
        with pytest.raises(KeyError):
            async with lock.transaction(db):
                await run(db, DEPOSIT)
                raise KeyError
        with superseded(local, name) as (stale, successor):
            await successor.transaction(db)(run)(db, DEPOSIT)
            with pytest.raises(holdfast.Stale):
                await stale.transaction(db)(run)(db, DEPOSIT)
        await lock.transaction(lambda db: db)(run)(db, DEPOSIT)
        await holdfast.prune_guards_async(db)
    assert bank.balance == 3 and is_free(local, name)


@through("psycopg-plain")
@in_loop
async def test_the_guard_by_hand(bank, way, local, name):
    async def deposit(lock):
        async with db.transaction():
            await db.execute("SELECT holdfast_guard(%s)", [lock.stamp])
            await db.execute(DEPOSIT)

    async with opened(bank, way) as db:
        with superseded(local, name) as (stale, successor):
            await deposit(successor)
            with pytest.raises(psycopg.Error, match="LK001"):
                await deposit(stale)
    assert bank.balance == 1


@through("")
@in_loop
async def test_both_forms_of_once(bank, way, local, name):
    async def work():
        await run(db, DEPOSIT)
        return {"id": uuid.uuid4()}

    async with opened(bank, way) as db:
        for form in local.once(name).transaction(db, local.lock(name + "lock")), holdfast.once_in(db, name + "in"):
            first = await form(work)()
            assert await form(work)() == first
            local.break_lock(name)
            assert await form(work)() == first
    assert bank.balance == 2 and is_free(local, name + "lock")


@through("")
@in_loop
async def test_in_an_open_transaction(bank, way, local, name):
    async with opened(bank, way) as db, begun(db):
        await holdfast.once_in(db, name + "first")(run)(db, DEPOSIT)
        with pytest.raises(holdfast.TransactionError, match="already open"):
            await local.lock(name).transaction(db)(run)(db, DEPOSIT)
        with pytest.raises(Exception, match="nowhere"):
            await holdfast.once_in(db, name)(run)(db, "SELECT * FROM nowhere")
        for _ in range(2):
            await holdfast.once_in(db, name)(run)(db, DEPOSIT)
        assert bank.balance == 0
    assert bank.balance == 2


@through("")
@in_loop
async def test_an_end_inside_the_block_is_an_error(bank, way, local, name):
    async with opened(bank, way) as db:
        with pytest.raises(holdfast.TransactionError):
            await local.lock(name).transaction(db)(run)(db, "COMMIT")


@through("asyncpg", "psycopg")
@in_loop
async def test_a_swallowed_error_is_not_taken_for_a_commit(bank, way, local, name):
    async with opened(bank, way) as db:
        for form in local.lock(name).transaction(db), local.once(name).transaction(db), holdfast.once_in(db, name):
            with pytest.raises(holdfast.TransactionError):
                async with form:
                    await run(db, DEPOSIT)
                    with suppress(Exception):
                        await run(db, "SELECT 1 / 0")
    assert bank.balance == 0


@through("")
@in_loop
async def test_a_frozen_holder_gives_busy(bank, way, local, name):
    async with opened(bank, way) as db:
        with local.lock(name).transaction(bank.db):
            local.break_lock(name)
            with pytest.raises(holdfast.Busy):
                await local.lock(name, timeout=9).transaction(db, timeout=0)(run)(db, DEPOSIT)
        await local.lock(name).transaction(db, timeout=0)(run)(db, DEPOSIT)
    assert bank.balance == 1


@through("asyncpg-plain", "aiomysql-session")
@in_loop
async def test_a_cancellation_ends_the_wait_for_the_guard(bank, way, local, name):
    async with opened(bank, way) as db:
        with local.lock(name).transaction(bank.db):
            local.break_lock(name)
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(local.lock(name, timeout=9).transaction(db)(run)(db, DEPOSIT), 0.2)
            assert is_free(local, name)
    assert bank.balance == 0


@through("asyncpg", "psycopg")
@pytest.mark.parametrize("everyone", [False, True])
@in_loop
async def test_a_cancellation_waits_for_the_commit(bank, way, local, name, everyone):
    async def joined():
        await local.lock(name).join_async(db)
        await run(db, insert)
        await db.commit()

    insert = f"INSERT INTO late VALUES({uuid.uuid4().int % 10**9})"
    bank.outside("CREATE TABLE IF NOT EXISTS late(n int UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    bank.run(insert)  # the commit of the same number waits for this transaction
    before, others = bank.outside("SELECT count(*) FROM late"), asyncio.all_tasks()
    async with opened(bank, way) as db:
        task = asyncio.create_task(joined() if "core" in way else local.lock(name).transaction(db)(run)(db, insert))
        await until_async(lambda: bank.outside("SELECT count(*) FROM pg_locks WHERE NOT granted"))
        for _ in range(3):
            for each in asyncio.all_tasks() - others if everyone else [task]:
                each.cancel()
            await asyncio.sleep(0.02)
        assert not task.done() and not is_free(local, name)
        bank.db.rollback()
        await asyncio.wait([task])
    assert task.cancelled() and is_free(local, name) and bank.outside("SELECT count(*) FROM late") == before + 1


@through("asyncpg-session", "psycopg-session", "asyncmy-session")
@in_loop
async def test_deposits_after_a_login_query(bank, way, local, name):
    async def deposit(joins):
        async with opened(bank, way) as session:
            await session.connection(execution_options={"isolation_level": "READ COMMITTED"})
            me = await session.get(Row, 1)
            if joins:
                await local.lock(name).join_async(session, refresh=[me], timeout=60)
                me.balance += 1
            await session.commit()
            async with local.lock(name).transaction(session, refresh=[me]):
                me.balance += 1

    await asyncio.gather(*(deposit(number % 2) for number in range(10)))
    assert bank.balance == 15 and is_free(local, name)


@through("session", "core")
@in_loop
async def test_a_join_ends_with_the_transaction(bank, way, local, name):
    async with opened(bank, way) as db:
        for end in db.commit, db.rollback, db.close:
            await local.lock(name).join_async(db)
            await run(db, DEPOSIT)
            assert not is_free(local, name)
            await end()
            assert is_free(local, name)
    assert bank.balance == 1


@only("psycopg-plain")
@in_loop
async def test_blocking_and_async_do_not_mix(bank, local, name):
    async with opened(bank, "psycopg-session") as db:
        with pytest.raises(TypeError, match="async with"), local.lock(name).transaction(db):
            pytest.fail("entered")
        with pytest.raises(TypeError, match="_async"):
            local.lock(name).join(db)
    with pytest.raises(TypeError, match="not async"):
        await local.lock(name).transaction(bank.db)(run)(bank.db, DEPOSIT)


@through("aiosqlite-plain", "asyncpg-session")
@in_loop
async def test_once_in_does_not_join_the_block_of_another_task(bank, way, name):
    async with opened(bank, way) as db:
        jobs = [holdfast.once_in(db, name + key)(run)(db, DEPOSIT) for key in "ab"]
        first, second = await asyncio.gather(*jobs, return_exceptions=True)
    assert first == b"" and isinstance(second, holdfast.TransactionError) and bank.balance == 1


@through("asyncpg-plain")
@in_loop
async def test_a_task_of_the_holder_keeps_the_lock_until_its_commit(bank, way, local, name):
    lock, entered, left = local.lock(name), asyncio.Event(), asyncio.Event()

    @lock.transaction(lambda db: db)
    async def child(db):
        entered.set()
        await left.wait()
        return is_free(local, name)

    async with opened(bank, way) as db:
        async with lock:
            task = asyncio.create_task(child(db))
            await entered.wait()
        asyncio.get_running_loop().call_later(0.05, left.set)
        async with lock:  # the owner now waits for its task, and not for itself
            assert not await task
    assert is_free(local, name)


@only("sqlite3-plain")
def test_a_blocking_transaction_outlasts_an_event_loop(bank, local, name):
    async def enter():
        stack.enter_context(local.lock(name).transaction(bank.db))
        bank.deposit()

    with ExitStack() as stack:
        asyncio.run(enter())
    assert bank.balance == 1


@through("session")
@in_loop
async def test_a_replay_leaves_the_objects_usable(bank, way, local, name):
    async with opened(bank, way) as db:
        async with db.begin():
            me = await db.get(Row, 1)
        for form in 2 * [holdfast.once_in(db, name), local.once(name).transaction(db, refresh=[me], within=20)]:
            async with form:
                me.balance += 1
            assert me.balance == 1 and not db.in_transaction()
        async with db.begin(), holdfast.once_in(db, name):
            me.balance += 1
        assert me.balance == bank.balance == 1


@through("psycopg", "mysql-plain", "asyncmy", "aiosqlite", "asyncpg-session")
@in_loop
async def test_a_transaction_that_a_write_has_begun_is_refused(bank, way, name):
    async with opened(bank, way) as db:
        await run(db, DEPOSIT)
        with pytest.raises(holdfast.TransactionError, match="neither commit nor join"):
            await holdfast.once_in(db, name)(run)(db, DEPOSIT)
    assert bank.balance == 0


@through("asyncpg-core")
@in_loop
async def test_in_the_outer_transaction_of_a_test(bank, way, local, name):
    async with opened(bank, way) as outer:
        await outer.begin()
        async with AsyncSession(outer, join_transaction_mode="create_savepoint") as db:
            for lock in local.lock(name), local.lock(name), local.all(name, name + "b"):
                await lock.transaction(db, within=20)(run)(db, DEPOSIT)
                async with db.begin():
                    await local.lock(name).join_async(db, within=20)
            with pytest.raises(holdfast.Deadlock):
                await local.lock(name, timeout=20)(run)(db, DEPOSIT)
            assert (await db.get(Row, 1)).balance == 3
    assert bank.balance == 0 and is_free(local, name)


@through("aiosqlite-session")
@in_loop
async def test_once_in_commits_no_second_bind(bank, way, name):
    engine = create_async_engine("sqlite+aiosqlite:///marks.db", poolclass=sqlalchemy.NullPool)
    async with opened(bank, way) as second, AsyncSession(engine, binds={Row: second.bind}) as db:
        await holdfast.install_guards_async(db)
        with pytest.raises(holdfast.TransactionError, match="another bind"):
            async with holdfast.once_in(db, name):
                (await db.get(Row, 1)).balance += 1
    assert bank.balance == 0


@through("aiosqlite-session")
@in_loop
async def test_a_replay_on_the_connection_of_a_session(bank, way, name):
    for _ in range(2):
        async with opened(bank, way) as db, db.begin(), holdfast.once_in(await db.connection(), name):
            (await db.get(Row, 1)).balance += 1
    assert bank.balance == 1


@through("psycopg", "-session", "-core")
@in_loop
async def test_a_job_commits_after_a_read(bank, way, name):
    async with opened(bank, way) as db:
        await run(db, "SELECT balance FROM account")
        await holdfast.once_in(db, name)(run)(db, DEPOSIT)
    assert bank.balance == 1


@through("psycopg-plain")
@in_loop
async def test_a_replay_keeps_the_prepared_statements(bank, way, name):
    async with opened(bank, way) as db:
        for _ in range(2):
            async with holdfast.once_in(db, name) as job:
                if not job.done:
                    await db.execute("SELECT 'mine'", prepare=True)
        cursor = await db.execute("SELECT statement FROM pg_prepared_statements")
        assert await cursor.fetchall() == [("SELECT 'mine'",)]
