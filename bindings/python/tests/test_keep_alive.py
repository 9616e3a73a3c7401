# SPDX-License-Identifier: MIT
"""A wait for a lock outlasts MySQL's limit on an idle connection."""

import asyncio

from async_databases import opened, run, through
from databases import only
from support import PATIENCE, in_loop, variants

IDLE_LIMIT = "SET wait_timeout = 4"


def occupy_beyond_the_idle_limit(store, name):
    with store.lock(name, min_hold=4.5):
        pass


@only(*variants("pymysql-plain", "mysqldb-autocommit"))
def test_a_wait_outlasts_the_idle_limit(bank, local, name):
    bank.db.cursor().execute(IDLE_LIMIT)
    occupy_beyond_the_idle_limit(local, name)
    form = local.lock(name) if bank.driver == "pymysql" else local.once(name)
    with form.transaction(bank.db, within=PATIENCE):
        bank.deposit()
    assert bank.balance == 1


@through("aiomysql-plain")
@in_loop
async def test_the_wait_of_a_task_outlasts_the_idle_limit(bank, way, local, name):
    async with opened(bank, way) as db:
        await run(db, IDLE_LIMIT)
        occupy_beyond_the_idle_limit(local, name)
        async with local.lock(name).transaction(db, within=PATIENCE):
            await run(db, "UPDATE account SET balance = 1")
    assert bank.balance == 1


@through("aiomysql-plain")
@in_loop
async def test_tasks_that_take_turns_on_one_connection_are_not_disturbed(bank, way, local, name):
    async def pay(db):
        async with local.lock(name).transaction(db, within=PATIENCE):
            await run(db, "UPDATE account SET balance = balance + 1 + SLEEP(1.2 - balance)")

    async with opened(bank, way) as db:
        await db.autocommit(True)
        await asyncio.gather(pay(db), pay(db))
    assert bank.balance == 2
