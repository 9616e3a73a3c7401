# SPDX-License-Identifier: MIT
"""A guarded transaction on a driver that Holdfast does not know. It follows src/transaction/statements.md.

The database needs Holdfast's schema. SQLite has no such routines, so on SQLite begin the transaction with the guard's
statement of docs/reference/guards.md, and give that statement `lock.stamp`.
"""

import secrets
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from typing import Any

import holdfast

OPEN = {
    "postgresql": "SELECT holdfast_open('{nonce}', '{stamp}', '-', '-', 1, 10000)",
    "mysql": "CALL holdfast_begin('{nonce}', '{stamp}', '-', '-', 1, 10000, FALSE)",
}
CLOSE = {
    "postgresql": "SELECT holdfast_close('{nonce}', '-', '-')",
    "mysql": "CALL holdfast_end('{nonce}', '-', FALSE)",
}


@contextmanager
def guarded_transaction(connection: Any, dialect: str, name: str) -> Iterator[None]:
    """Run the block in a transaction under the lock `name`, and commit. The block may write to a protected table.

    `connection` is a DB-API connection that has autocommit off and no open transaction. `dialect` is "postgresql", or
    "mysql" for MySQL and MariaDB. If the guard refuses the lock's holder, you get the driver's own exception, with one
    of the codes of docs/reference/errors.md.

    With an ORM on that connection, load the objects inside the block, and flush them before the block ends. A change
    that the ORM sends later is not a part of the transaction, and has no lock.
    """

    def send(statement: str) -> None:
        with closing(connection.cursor()) as cursor:
            cursor.execute(statement)

    lock, nonce = holdfast.lock(name), secrets.token_hex(16)
    if not lock.acquire(timeout=10):
        raise holdfast.Busy(f"{name} is busy")
    try:
        send(OPEN[dialect].format(nonce=nonce, stamp=lock.stamp))
        yield
        send(CLOSE[dialect].format(nonce=nonce))
        connection.commit()
    except BaseException:
        connection.rollback()
        if dialect == "mysql":
            send("SELECT NULL INTO @holdfast_passed")  # ends the permission to write to protected tables
        raise
    finally:
        with suppress(holdfast.LockLost):  # a guarded commit is right even after a loss
            lock.release()
