# SPDX-License-Identifier: MIT
"""Random programs that are correct with redis-py's lock must give the same rows with a plain lock.

HF_PROGRAMS sets their number, and HF_SEED the first seed. With -s, each test prints its counts.
"""

import asyncio
import os
import random
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress
from functools import partial

import pytest
import redis
import redis.asyncio
import sqlalchemy
from django.db.transaction import atomic

import holdfast
from async_databases import opened
from databases import Bank, only
from holdfast._guards.support.blocking import complete
from support import PATIENCE
from test_plain_waits import shorten_waits

FIRST_SEED = int(os.environ.get("HF_SEED", 0))
SEEDS = range(FIRST_SEED, FIRST_SEED + int(os.environ.get("HF_PROGRAMS", 3 if os.environ.get("HF_QUICK") else 6)))
NAMES, CROWD, LEASE = 3, 3, 2
WAYS = only("psycopg-django", "mysqldb-django", "psycopg-session", "pymysql-session")


class Undo(Exception):
    pass


# The programs. A step is a kind, an argument and the steps inside it.


def make_request(rng, has_helpers):
    """Locks nest in the order of their names, and nobody waits for a row under a lock, so no program can hang."""

    def steps(lowest, depth):
        return [step(lowest, depth) for _ in range(rng.randint(1, 3))]

    def step(lowest, depth):
        kinds = ["write", "write", "read"] + ["count"] * (lowest == 0)
        if depth < 3:
            kinds += ["savepoint"] + (["lock"] * 4 + ["helper"] * has_helpers) * (lowest < NAMES)
        kind, name = rng.choice(kinds), rng.randrange(min(lowest, NAMES - 1), NAMES)
        if kind == "lock":
            return kind, (name, rng.choice([None, LEASE])), steps(name + 1, depth + 1)
        if kind == "savepoint":
            return kind, rng.random() < 0.4, steps(lowest, depth + 1)
        return kind, name, []

    if rng.random() < 0.15:
        return "lock", (NAMES, None), [("transaction", False, [("add", 0, [])])]
    is_slow = not has_helpers and rng.random() < 0.02
    return "transaction", rng.random() < 0.15, steps(0, 0) + steps(0, 0) + [("outlast", 0, [])] * is_slow


class Worker:
    """Runs requests on one connection. Its rows say what it has written and read."""

    def __init__(self, bank, make_lock, number, pool):
        self.bank, self.make_lock, self.number, self.pool = bank, make_lock, number, pool

    async def request(self, index, step):
        self.request_id = self.number * 100 + index
        self.written = self.seen = 0
        await self.run(step)

    async def run(self, step):
        kind, argument, inner = step
        if not inner:
            return await getattr(self, kind)(argument)
        with suppress(Undo):
            async with AsyncExitStack() as stack:
                await self.enter(stack, self.make_lock(*argument) if kind == "lock" else getattr(self, kind)())
                for each in inner:
                    await self.run(each)
                if argument is True:
                    raise Undo

    async def enter(self, stack, manager):
        stack.enter_context(manager)

    async def send(self, sql):
        return self.bank.value(sql) if sql.startswith("SELECT") else self.bank.run(sql)

    def transaction(self):
        return self.bank.begun()

    def savepoint(self):
        return atomic(self.bank.db.alias) if self.bank.layer == "django" else self.bank.db.begin_nested()

    async def write(self, _):
        self.written += 1
        await self.send(f"INSERT INTO journal VALUES({self.request_id}, {self.written}, {self.seen})")

    async def read(self, _):
        self.seen = await self.send(f"SELECT count(*) FROM journal WHERE request = {self.request_id}")

    async def count(self, _):
        await self.send("UPDATE account SET balance = balance + 1 WHERE id = 1")
        self.written += 1
        await self.send(f"INSERT INTO journal VALUES({self.request_id}, {self.written}, -1)")

    async def add(self, _):
        balance = await self.send("SELECT balance FROM account WHERE id = 2")
        await self.send(f"UPDATE account SET balance = {balance + 1} WHERE id = 2")

    async def outlast(self, _):
        time.sleep(LEASE + 0.2)

    async def helper(self, name):
        def use():
            with self.make_lock(name, None):
                pass

        self.pool.submit(use).result(PATIENCE)


class AsyncWorker(Worker):
    """`bank` is an AsyncSession, and a helper is a task that uses it too."""

    async def enter(self, stack, manager):
        await stack.enter_async_context(manager)

    async def send(self, sql):
        result = await self.bank.execute(sqlalchemy.text(sql))
        return result.scalar() if sql.startswith("SELECT") else None

    def transaction(self):
        return self.bank.begin()

    def savepoint(self):
        return self.bank.begin_nested()

    async def helper(self, name):
        await asyncio.wait_for(asyncio.create_task(self.run(("lock", (name, None), [("write", 0, [])]))), PATIENCE)


# Running and judging them


async def serve(worker, program):
    """Return the error of each request that has failed."""
    errors = {}
    for index, step in enumerate(program):
        try:
            await worker.request(index, step)
        except Exception as error:
            errors[worker.request_id] = error
    return errors


def run_threads(bank, make_lock, programs):
    def work(number):
        with closing(Bank(f"{bank.driver}-{bank.layer}", bank.url)) as own:
            together.wait(PATIENCE)
            return complete(serve(Worker(own, make_lock, number, helpers), programs[number]))

    together = threading.Barrier(len(programs))
    with ThreadPoolExecutor(len(programs)) as workers, ThreadPoolExecutor(len(programs)) as helpers:
        return list(workers.map(work, range(len(programs)), timeout=4 * PATIENCE))


def run_tasks(bank, make_lock, programs):
    async def work(number):
        async with opened(bank, "asyncpg-session") as db:
            return await serve(AsyncWorker(db, make_lock, number, None), programs[number])

    async def main():
        return await asyncio.gather(*map(work, range(len(programs))))

    return asyncio.run(main())


def outcome(bank, run, make_lock, programs):
    """Return the errors, the journal, and what the two accounts have beyond it."""
    bank.outside(
        "CREATE TABLE IF NOT EXISTS journal(request INT, step INT, seen INT, PRIMARY KEY(request, step))",
        "DELETE FROM journal",
        "DELETE FROM account",
        "INSERT INTO account VALUES(1, 0), (2, 0)",
    )
    errors = {key: error for each in run(bank, make_lock, programs) for key, error in each.items()}
    with bank.rival() as reader, closing(reader.db.cursor()) as cursor:
        cursor.execute("SELECT request, step, seen FROM journal")
        rows = {tuple(row.values()) for row in cursor.fetchall()}
    counted, added = (bank.outside(f"SELECT balance FROM account WHERE id = {key}") for key in (1, 2))
    return errors, rows, (counted - sum(seen == -1 for *_, seen in rows), added)


@asynccontextmanager
async def async_control(url, name, **options):
    async with redis.asyncio.from_url(url) as client, client.lock(name, **options):
        yield


def compare(bank, run, url, name, mode):
    def control(number, lease):
        make = client.lock if run is run_threads else partial(async_control, url)
        return make(f"{name}:{seed}:control:{number}", timeout=lease, sleep=0.005)

    def own(number, lease):
        return store.lock(
            f"{name}:{seed}:{number}", lease=lease, **({"lock_only": True} if mode == "lock_only" else {})
        )

    counts, faults = Counter(), []
    with holdfast.Store(url, server_timeout=10) as store, redis.from_url(url) as client:
        for seed in SEEDS:
            rng, size = random.Random(seed), 1 if mode == "alone" else CROWD
            programs = [[make_request(rng, size > 1) for _ in range(4)] for _ in range(size)]
            no_errors, expected, balances = outcome(bank, run, control, programs)
            assert not no_errors
            errors, rows, own_balances = outcome(bank, run, own, programs)
            unexcused = [error for error in errors.values() if mode != "crowd" or "lock_only" not in str(error)]
            is_right = rows == {row for row in expected if row[0] not in errors} and own_balances == balances
            counts.update(requests=4 * size, refused=len(errors) - len(unexcused), failed=len(unexcused))
            counts.update(wrong_programs=not is_right)
            faults += [(seed, error) for error in unexcused] + [(seed, "wrong rows")] * (not is_right)
    print(mode, dict(counts))
    assert not faults


@pytest.fixture(params=["alone", "lock_only", "crowd"])
def check(request, bank, redis_url, name, monkeypatch):
    if "HF_PROGRAMS" not in os.environ:
        shorten_waits(monkeypatch, 200)
    return partial(compare, bank, url=redis_url.partition("?")[0], name=name, mode=request.param)


@WAYS
def test_threads(check):
    check(run_threads)


@only("psycopg-session")
def test_tasks(check):
    check(run_tasks)


@WAYS
def test_the_program_that_releases_before_its_commit_loses_nothing(bank, redis_url, name):
    request = "transaction", False, [("lock", (0, LEASE), [("add", 0, [])]), ("write", 0, [])]
    with holdfast.Store(redis_url, server_timeout=10) as store:
        make_lock = lambda _, lease: store.lock(name, lease=lease)  # noqa: E731
        errors, _, (_, added) = outcome(bank, run_threads, make_lock, [[request] * 10] * CROWD)
    assert not errors and added == 10 * CROWD
