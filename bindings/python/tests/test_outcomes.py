# SPDX-License-Identifier: MIT
"""The metrics and the log of transactions. Other files check a commit in doubt and take-over, where they cause them."""

import asyncio
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, suppress

import pytest
import redis

import holdfast
from async_databases import opened, through
from databases import only
from support import PATIENCE, by_label, in_loop, superseded, until, variants

some = only(*variants("sqlite3-session", "psycopg-django", "pymysql-session"))


@contextmanager
def counting(source=holdfast, **expected):
    before = by_label(source, "transactions")
    yield
    assert by_label(source, "transactions") - before == expected


@contextmanager
def overtaken(bank, store, name):
    with superseded(store, name) as (stale, successor):
        with successor.transaction(bank.db):
            pass
        yield stale


@some
def test_each_end_of_a_call(bank, local, name):
    with counting(committed=1, repeated=1), counting(local):
        for _ in range(2):
            holdfast.once_in(bank.db, name, commit=True)(bank.deposit)()
    with counting(local, committed=1, repeated=1):
        for _ in range(2):
            with local.once(name + "b").transaction(bank.db):
                pass
    with counting(failed=1), pytest.raises(KeyError), local.lock(name).transaction(bank.db):
        raise KeyError
    with local.lock(name), counting(busy=1), pytest.raises(holdfast.Busy):
        local.lock(name).transaction(bank.db, within=0)(bank.deposit)()
    with overtaken(bank, local, name) as stale:
        with counting(stale=3, retried=2), pytest.raises(holdfast.Stale):
            stale.transaction(bank.db, retries=2)(bank.deposit)()
        with counting(stale=1), pytest.raises(holdfast.Stale), bank.begun():
            stale.join(bank.db)


@some
def test_a_lost_attempt_and_its_retry(bank, local, name):
    lock, tries = local.lock(name), []

    @holdfast.once_in(bank.db, name, lock=lock, retries=1)
    def work():
        tries.append(None)
        if len(tries) == 1:
            local.break_lock(name)
            with suppress(holdfast.LockLost):
                lock.renew()
        return bool(lock.lost)

    with counting(local, stale=1, retried=1, committed=1):
        assert work() is False


@some
def test_nested_calls_count_once(bank, local, name):
    with counting(committed=1), holdfast.once_in(bank.db, name), holdfast.once_in(bank.db, name + "b"):
        holdfast.lock_in(bank.db, name)
    with counting(repeated=1), bank.begun(), holdfast.once_in(bank.db, name):
        pass
    with overtaken(bank, local, name) as stale, counting(stale=1), pytest.raises(holdfast.Stale):
        with holdfast.once_in(bank.db, name + "c"), holdfast.once_in(bank.db, name + "d"):
            stale.join(bank.db)


@through(*variants("aiosqlite-plain", "asyncpg-session"))
@in_loop
async def test_the_ends_of_a_task(bank, way, local, name):
    async with opened(bank, way) as db:
        for _ in range(2):
            await holdfast.once_in(db, name, lock=local.lock(name))(asyncio.sleep)(0)
        with pytest.raises(asyncio.CancelledError):
            async with local.lock(name).transaction(db):
                raise asyncio.CancelledError
        with local.lock(name), pytest.raises(holdfast.Busy):
            async with local.lock(name).transaction(db, within=0):
                pass
    assert by_label(local, "transactions") == {"committed": 1, "repeated": 1, "failed": 1, "busy": 1}


def test_the_refusals_of_a_file_and_of_redis(local, redis_url, name):
    with redis.Redis.from_url(redis_url) as server, superseded(local, name) as (stale, successor):
        for write in lambda lock: lock.replace("file", "1"), lambda lock: lock.redis(server, "SET", name, 1):
            write(successor)
            with counting(local, stale=1), pytest.raises(holdfast.Stale):
                write(stale)


@some
def test_the_waits_of_a_transaction_lock(bank, name):
    def lock(within):
        with holdfast.lock_in(rival.db, name, name + "b", within=within):
            pass

    def total(family):
        return sum(by_label(holdfast, family).values())

    waits = total("prefix_waits")
    with bank.rival() as rival, ThreadPoolExecutor() as pool, counting(busy=1):
        with bank.begun():
            for _ in range(2):
                holdfast.lock_in(bank.db, name)
            with pytest.raises(holdfast.Busy):
                lock(within=0)
            call = pool.submit(lock, PATIENCE)
            until(lambda: total("prefix_waiting") == 1)
        call.result()
    assert total("prefix_waits") == waits + 3 and total("prefix_waiting") == 0


@only("sqlite3-session")
@pytest.mark.parametrize("form", ["lock", "once", "join"])
@pytest.mark.parametrize("fails", [False, True])
def test_a_loss_under_a_transaction_gets_one_line(bank, local, name, form, fails, caplog):
    block = bank.begun() if form == "join" else getattr(local, form)(name).transaction(bank.db)
    with holdfast.Store(server_timeout=10) as operator, suppress(KeyError), block:
        if form == "join":
            local.lock(name).join(bank.db)
        operator.break_lock(name)
        if fails:
            raise KeyError
    (message,) = caplog.messages
    assert f"{name!r} was lost" in message
