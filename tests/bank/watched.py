# SPDX-License-Identifier: MIT
"""For once_cost.py: the least code that refuses an open transaction, and notices a block that ends its own."""

import re
from contextlib import contextmanager

ENDS = re.compile(r"\s*(COMMIT|ROLLBACK|BEGIN|START|TRUNCATE|ALTER|RENAME|LOCK|CREATE|DROP)\b", re.I)
IDLE, IN_TRANSACTION = 0, 2


@contextmanager
def postgresql(db):
    assert db.pgconn.transaction_status == IDLE
    db._autocommit = True  # or psycopg would hide a COMMIT statement by beginning the next transaction
    try:
        with db.transaction():
            yield
            assert db.pgconn.transaction_status == IN_TRANSACTION
    finally:
        db._autocommit = False


@contextmanager
def mysql(db):
    def query(sql, send=db.query):
        assert not ENDS.match(sql)
        return send(sql)

    assert not db.server_status & 1
    db.query, db.commit, db.rollback, db.begin = query, None, None, None
    try:
        yield
    finally:
        del db.query, db.commit, db.rollback, db.begin
    db.commit()


@contextmanager
def sqlite(db):
    assert not db.in_transaction
    db.execute("SAVEPOINT holdfast")
    yield
    db.execute("RELEASE holdfast")


WATCHED = {"postgresql": postgresql, "pgbouncer": postgresql, "mysql": mysql, "sqlite": sqlite}
