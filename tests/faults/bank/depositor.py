# SPDX-License-Identifier: MIT
"""A process of transaction_locks.py that makes deposits until its input ends. It then prints how many were confirmed,
and how many did not finish.

    depositor.py DATABASE_URL NAME lock|none|STORE_URL
"""

import os
import select
import sys
import time
from collections import Counter
from contextlib import contextmanager

import holdfast
from servers import BOUND, connect, execute, unguarded


def open_database(url):
    db = connect(url)
    if url.startswith("postgresql"):
        db.prepare_threshold = None  # PgBouncer may change the session
    return db


def tries(url):
    """On MySQL, a waiter looks for a silent holder only when its wait has ended, and may then have to call again."""
    return 6 if url.startswith("mysql") else 1


@contextmanager
def locked(db, url, name):
    with unguarded(db):
        holdfast.lock_in(db, name, within=BOUND / tries(url), connect=lambda: connect(url))
        yield


def deposit(db, name, pause=lambda: time.sleep(0.002)):
    (balance,) = execute(db, f"SELECT balance FROM {name}").fetchone()
    pause()
    execute(db, f"UPDATE {name} SET balance = %s", balance + 1)


def transactions(db, url, name, kind):
    if kind == "lock":
        return lambda: locked(db, url, name)
    if kind == "none":
        return lambda: unguarded(db)
    assert holdfast.__file__.startswith(os.environ["PYTHONPATH"]), "this is not the release's package"
    store = holdfast.Store(kind, server_timeout=10)
    return lambda: store.lock(name).transaction(db)


def try_deposit(transaction, db, name):
    try:
        with transaction():
            deposit(db, name)
    except holdfast.Busy:
        return False
    return True


def main(url, name, kind):
    db, counts = open_database(url), Counter()
    transaction = transactions(db, url, name, kind)
    calls = tries(url) if kind == "lock" else 1
    print("ready", flush=True)
    while not select.select([sys.stdin], [], [], 0.01)[0]:
        is_confirmed = any(try_deposit(transaction, db, name) for _ in range(calls))
        counts["confirmed" if is_confirmed else "unfinished"] += 1
    print(counts["confirmed"], counts["unfinished"])


if __name__ == "__main__":
    main(*sys.argv[1:])
