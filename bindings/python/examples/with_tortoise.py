# SPDX-License-Identifier: MIT
"""Charges each order once with Tortoise ORM, whose driver must be asyncpg or asyncmy.

It needs Holdfast's schema, and the table account(id, balance) in PostgreSQL or MySQL.

Holdfast runs its transaction on the driver's connection, which `lent_connection()` borrows from Tortoise. The ORM
meanwhile believes that it has a transaction of its own. So its models use that connection, and its `in_transaction()`
makes a savepoint.

- Make one call of Holdfast in each block of `lent_connection()`, and let its exceptions leave the block.
- Load your objects inside the block, because the option `refresh` does not know this ORM's objects.
"""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Any

from tortoise import Model, connections, fields
from tortoise.backends.base.client import TransactionalDBClient
from tortoise.transactions import in_transaction

import holdfast


@asynccontextmanager
async def lent_connection(name: str = "default") -> AsyncIterator[Any]:
    if isinstance(connections.get(name), TransactionalDBClient):
        raise holdfast.TransactionError("call this outside in_transaction()")
    async with in_transaction(name) as empty:
        async with empty.acquire_connection() as connection:
            await empty.rollback()  # Holdfast begins the real transaction
        yield connection


class Account(Model):
    balance = fields.IntField()


async def charge(pk: int, order: int, cents: int) -> None:
    lock = holdfast.lock(f"account:{pk}")
    if not await lock.acquire_async(timeout=10):  # first, so that a waiter occupies no connection of the pool
        raise holdfast.Busy(f"account {pk} is busy")
    try:
        async with (
            lent_connection() as db,
            holdfast.once_in(db, f"order:{order}", request=[pk, cents], lock=lock, within=10) as job,
        ):
            if not job.done:
                account = await Account.get(pk=pk)
                account.balance -= cents
                await account.save()
    finally:
        with suppress(holdfast.LockLost):  # a guarded commit is right even after a loss
            await lock.release_async()
