# SPDX-License-Identifier: MIT
"""Charges each order once with peewee.

It needs Holdfast's schema, and the table account(id, balance) in PostgreSQL or MySQL.
Set $DATABASE_URL to that database's URL.

Holdfast runs its transaction on the driver's connection, which `lent_connection()` borrows from peewee. The ORM
meanwhile believes that it has a transaction of its own. So its models use that connection, and its `atomic()`
makes a savepoint.

- Make one call of Holdfast in each block of `lent_connection()`, and let its exceptions leave the block.
- Load your objects inside the block, because the option `refresh` does not know this ORM's objects.
- To retry, repeat the whole block. With the option `retries`, `after_commit()` would keep a failed try's callbacks.
- A thread keeps its connection while it waits for the lock.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from peewee import IntegerField
from playhouse.db_url import connect

import holdfast

db = connect(os.environ["DATABASE_URL"])


@contextmanager
def lent_connection() -> Iterator[Any]:
    if db.in_transaction():
        raise holdfast.TransactionError("call this outside atomic()")
    with db.transaction() as empty:
        empty.rollback(begin=False)  # Holdfast begins the real transaction
        try:
            yield db.connection()
        finally:
            db.begin()  # peewee expects one that it can end


class Account(db.Model):
    balance = IntegerField()


def charge(pk: int, order: int, cents: int) -> None:
    lock = holdfast.lock(f"account:{pk}")
    with (
        lent_connection() as connection,
        holdfast.once_in(connection, f"order:{order}", request=[pk, cents], lock=lock, within=10) as job,
    ):
        if not job.done:
            account = Account.get_by_id(pk)
            account.balance -= cents
            account.save()
