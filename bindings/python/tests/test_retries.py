# SPDX-License-Identifier: MIT
"""The options `retries` and `lock` of a transaction."""

import time
from contextlib import nullcontext

import pytest
from django.db import transaction

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import deadlock, only
from support import in_loop, is_free, superseded

CONFLICT = "DO $$ BEGIN RAISE serialization_failure; END $$"


def forms(db, local, name, retries):
    yield local.lock(name).transaction(db, retries=retries)
    yield local.lock(lambda: name).transaction(db, retries=retries)
    yield local.once(f"{name}:stored").transaction(db, local.lock(name), retries=retries)
    yield holdfast.once_in(db, f"{name}:row", lock=lambda: local.lock(name), retries=retries)


@only("psycopg-plain", "psycopg2-session", "psycopg-django")
@pytest.mark.parametrize("retries", [0, 1, 2])
def test_a_conflict_is_repeated_with_a_new_lock(bank, local, name, retries):
    def work():
        stamps.append(bank.value("SELECT stamp FROM holdfast_guards ORDER BY used_at DESC LIMIT 1"))
        bank.deposit()
        if len(stamps) <= 2:
            bank.run(CONFLICT)

    for form in forms(bank.db, local, name, retries):
        stamps = []
        with pytest.raises(holdfast.SerializationFailure) if retries < 2 else nullcontext():
            form(work)()
        assert len(set(stamps)) == retries + 1 and is_free(local, name)
    assert bank.balance == (4 if retries == 2 else 0)


@through("asyncpg-plain", "psycopg-session")
@in_loop
async def test_a_coroutine_is_repeated(bank, way, local, name):
    async def work():
        await run(db, DEPOSIT)
        await run(db, statements.pop())

    async with opened(bank, way) as db:
        for form in forms(db, local, name, retries=1):
            statements = ["SELECT 1", CONFLICT]
            await form(work)()
    assert bank.balance == 4


@only("pymysql-session")
def test_a_deadlock_is_the_drivers_error_without_retries(bank, local, name):
    for retries, error in (None, "Deadlock"), (0, "conflict"):
        with pytest.raises(Exception, match=error), local.lock(name).transaction(bank.db, retries=retries):
            bank.deposit()
            deadlock(bank)


@only("psycopg-django")
def test_a_conflict_after_the_commit_repeats_nothing(bank, local, name):
    @local.lock(name).transaction(bank.db, retries=3)
    def work(hook):
        bank.deposit()
        transaction.on_commit(hook, bank.db.alias)

    for hook in (
        lambda: bank.run(CONFLICT),
        local.lock(name + "b").transaction(bank.db, retries=0)(lambda: bank.run(CONFLICT)),
    ):
        with pytest.raises(Exception, match=r"serialization_failure|conflict"):
            work(hook)
    assert bank.balance == 2


@only("sqlite3-plain")
def test_what_cannot_be_repeated_is_refused(bank, local, name):
    with pytest.raises(holdfast.InvalidArgument, match="decorate"), local.lock(name).transaction(bank.db, retries=1):
        pytest.fail("entered")
    with pytest.raises(holdfast.InvalidArgument, match="0 or more"):
        holdfast.once_in(bank.db, name, retries=-1)
    for options in {"retries": 1}, {"lock": local.lock(name)}:
        with bank.begun(), pytest.raises(holdfast.TransactionError, match="of its own"):
            holdfast.once_in(bank.db, name, **options)(bank.deposit)()


@only("plain")
def test_a_lock_and_a_key_together(bank, local, name):
    with superseded(local, name) as (stale, successor):
        for _ in range(2):
            holdfast.once_in(bank.db, name, lock=successor)(bank.deposit)()
        with pytest.raises(holdfast.Stale):
            holdfast.once_in(bank.db, name + "b", lock=stale, retries=1)(bank.deposit)()
    with holdfast.once_in(bank.db, name + "b", lock=local.lock(name)) as job:
        assert not job.done and not is_free(local, name)
    assert bank.balance == 1 and is_free(local, name)


@only("psycopg-session", "psycopg-django")
def test_a_conflict_is_found_in_the_causes_of_an_error(bank, local, name):
    @local.lock(name).transaction(bank.db, retries=5)
    def work():
        try:
            bank.run(CONFLICT)
        except Exception as error:
            raise KeyError from error if names_cause.pop() else None

    names_cause = [False, True, True]
    with pytest.raises(KeyError):
        work()
    assert not names_cause


@only("sqlite3-plain")
def test_work_that_has_seen_a_loss_leaves_its_key_undone(bank, local, name):
    def work():
        bank.deposit()
        if loses.pop():
            local.break_lock(name)
            with pytest.raises(holdfast.LockLost):
                lock.renew()
        if not lock.lost:
            bank.deposit()

    lock = local.lock(name)
    for form in (
        holdfast.once_in(bank.db, name, lock=lock, retries=1),
        holdfast.once_in(bank.db, name + "all", lock=local.all(lock, name + "b"), retries=1),
        local.once(name + "stored").transaction(bank.db, lock, retries=1),
    ):
        loses = [False, True]
        form(work)()
    assert bank.balance == 6


@through("aiosqlite-plain")
@in_loop
async def test_a_job_that_has_seen_its_own_loss_is_rolled_back(bank, way, local, name):
    async with opened(bank, way) as db:
        with pytest.raises(holdfast.SerializationFailure, match="stopped early"):
            async with local.once(name, lease=1).transaction(db) as job:
                await run(db, DEPOSIT)
                await job.lost.wait_async()
    assert bank.balance == 0


@only("sqlite3-plain")
@pytest.mark.parametrize("limit", ["lease", "max_hold"])
def test_work_that_outlasts_its_limit_is_repeated(bank, local, name, limit):
    lock, runs = local.lock(name, **{limit: 0.5}), []

    @holdfast.once_in(bank.db, name, lock=lock, retries=2)
    def work():
        time.sleep(0.5)
        runs.append(lock.lost.wait(60))
        bank.deposit()

    with pytest.raises(holdfast.SerializationFailure, match=r"more time$"):
        work()
    assert (runs, bank.balance) == ([True] * 3, 0)
