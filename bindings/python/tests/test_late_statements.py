# SPDX-License-Identifier: MIT
"""A statement between the block and its commit never causes a false success."""

import asyncio
from contextlib import suppress

import pytest
from sqlalchemy import event
from sqlalchemy.orm import Session

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import only
from support import in_loop


@only("-session")
@pytest.mark.parametrize("hook", ["before_commit", "commit"])
def test_a_hook_that_rolls_back(bank, local, name, hook):
    def roll_back(source):
        connection = source.connection() if hook == "before_commit" else source
        with suppress(Exception):
            connection.connection.rollback()
            connection.exec_driver_sql(DEPOSIT)

    target = bank.db if hook == "before_commit" else bank.engine
    for form in local.lock(name).transaction(bank.db), holdfast.once_in(bank.db, name, commit=True):
        event.listen(target, hook, roll_back)
        with pytest.raises(holdfast.TransactionError):
            form(bank.deposit)()
        event.remove(target, hook, roll_back)
        form(bank.deposit)()
    assert bank.balance == 2


@only("-session")
def test_each_hook_runs_once_for_each_commit(bank, local, name):
    calls = []
    for target, hook in (bank.db, "before_commit"), (bank.engine, "commit"), (bank.db, "after_commit"):
        event.listen(target, hook, lambda _, hook=hook: calls.append(hook))
    for block in local.lock(name).transaction(bank.db), bank.begun():
        with block:
            bank.deposit()
    assert calls == 2 * ["before_commit", "commit", "after_commit"] and bank.balance == 2


@only("pymysql-session")
def test_the_hook_of_a_commit_in_two_phases(bank, local, name):
    event.listen(bank.engine, "prepare_twophase", lambda connection, _: connection.exec_driver_sql(DEPOSIT))
    with Session(bank.engine, twophase=True) as session, local.lock(name).transaction(session):
        session.connection().exec_driver_sql(DEPOSIT)
    assert bank.balance == 2


@through("asyncpg-core", "psycopg-core")
@pytest.mark.parametrize("hook", ["after_cursor_execute", "commit"])
@in_loop
async def test_a_hook_that_swallows_an_error_after_the_close(bank, way, local, name, hook):
    def fail(connection, *arguments):
        if hook == "commit" or "holdfast_close(" in arguments[1]:
            with suppress(Exception):
                connection.exec_driver_sql("SELECT nothing")

    async with opened(bank, way) as db:
        event.listen(db.sync_connection, hook, fail)
        with pytest.raises(holdfast.TransactionError):
            await local.lock(name).transaction(db)(run)(db, DEPOSIT)


@through("asyncpg", "psycopg")
@in_loop
async def test_a_task_that_outlives_the_block(bank, way, local, name):
    async def stray(turns):
        for _ in range(turns):
            await asyncio.sleep(0)
        with suppress(Exception):
            await run(db, "SELECT nothing")

    successes = 0
    for turns in range(1, 5):
        async with opened(bank, way) as db:
            with suppress(Exception):
                async with local.lock(name).transaction(db):
                    await run(db, DEPOSIT)
                    task = asyncio.create_task(stray(turns))
                successes += 1
            await task
    assert bank.balance == successes


@through("asyncpg-core", "psycopg-core")
@pytest.mark.parametrize("last", ["holdfast_close(", "RELEASE SAVEPOINT holdfast_hooks"])
@in_loop
async def test_a_task_that_overtakes_the_commit(bank, way, local, name, last):
    """Under a plain lock, or with a hook, other tasks run between Holdfast's last statement and the commit."""

    async def stray():
        await is_due.wait()
        with suppress(Exception):
            await run(db, "SELECT nothing")

    is_due = asyncio.Event()
    task = asyncio.create_task(stray())
    async with opened(bank, way) as db, local.lock(f"{name}-plain"):
        hook = "before_cursor_execute" if "hooks" in last else "after_cursor_execute"
        event.listen(db.sync_connection, hook, lambda _, __, sql, *___: last in sql and is_due.set())
        if "hooks" in last:
            event.listen(db.sync_connection, "commit", lambda _: None)
        await local.lock(name).transaction(db)(run)(db, DEPOSIT)
        await task
    assert bank.balance == 1
