# SPDX-License-Identifier: MIT
"""For the floors of the benchmarks: the least code that watches a transaction as Holdfast promises to."""

import re
import weakref
from contextlib import contextmanager
from functools import partial

ENDS = re.compile(r"\s*(COMMIT|ROLLBACK|BEGIN|START|TRUNCATE|ALTER|RENAME|LOCK|CREATE|DROP)\b", re.I)
IDLE, IN_TRANSACTION = 0, 2
ENDING_METHODS = ("_commit_impl", "_rollback_impl", "_commit_twophase_impl", "_rollback_twophase_impl")


# These three refuse an open transaction, and notice a block that ends its own.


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
joined = {}  # by name: the connection, so that a second join need not wait for the first


def join_session(session, lock):
    """Acquire after the connection, and release when the session's last connection ends or is collected."""
    connection, name = session.connection(), lock.name
    binds = session.get_transaction()._connections.values()
    assert name not in joined and not session.identity_map.check_modified()
    assert lock.acquire(timeout=10)
    joined[name] = weakref.ref(connection, lambda _: lock.release())

    def end(method):
        try:
            method()
        finally:
            assert not any(bind is not connection and bind.in_transaction() for bind, *_ in binds)
            for each in ENDING_METHODS:
                delattr(connection, each)
            del joined[name]
            lock.release()

    for each in ENDING_METHODS:
        setattr(connection, each, partial(end, getattr(connection, each)))
