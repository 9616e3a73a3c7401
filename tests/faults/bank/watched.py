# SPDX-License-Identifier: MIT
"""For the floor of form_cost.py: the least code that watches a transaction as Holdfast promises to."""

import weakref
from functools import partial

ENDING_METHODS = ("_commit_impl", "_rollback_impl", "_commit_twophase_impl", "_rollback_twophase_impl")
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
