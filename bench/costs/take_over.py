# SPDX-License-Identifier: MIT
"""Measure the server's processor time for an empty transaction with take-over off and on, beside 0.6.0's schema."""

import argparse
import itertools
import statistics
import subprocess
import sys
from pathlib import Path

import holdfast
from protection import server_ms

ROOT = Path(__file__).resolve().parents[2]
sys.path.append(str(ROOT / "tests/faults/bank"))
from servers import connect, execute, server, unguarded  # noqa: E402

RELEASE = "a4a24877"
FORMS = ("released", "off", "on")
CALLS = 30
keys = map(str, itertools.count())


def prepare(url, kind, form):
    """Return a connection to a new database."""
    with connect(url) as admin:
        if kind == "postgresql":
            admin.autocommit = True
        execute(admin, f"CREATE DATABASE db_{form}")
    db = connect(f"{url.rpartition('/')[0]}/db_{form}")
    released = subprocess.check_output(["git", "show", f"{RELEASE}:src/guards/{kind}/schema.sql"], cwd=ROOT, text=True)
    with unguarded(db):
        for statement in released.split("\n----\n"):
            db.cursor().execute(statement)
    if form != "released":
        holdfast.install_guards(db)
    if form == "on":
        with unguarded(db):
            execute(db, f"{'CALL' if kind == 'mysql' else 'SELECT'} holdfast_take_over(30)")
    return db


def measure(db, kind, transaction):
    began = server_ms(db, kind)
    for _ in range(CALLS):
        with transaction(db):
            pass
    return (server_ms(db, kind) - began) / CALLS


def transactions(lock):
    return {
        "a lock": lock.transaction,
        "a lock and a key": lambda db: holdfast.once_in(db, next(keys), lock=lock),
        "a key": lambda db: holdfast.once_in(db, next(keys), commit=True),
    }


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=101)
    parser.add_argument("--databases", nargs="+", default=["postgresql", "mysql"])
    options = parser.parse_args()
    print(f"{'':30}{'0.6.0, ms':>10}{'off':>7}{'on':>7}")
    for kind in options.databases:
        with server(kind) as url, holdfast.Store("memory:") as store:
            connections = [prepare(url, kind, form) for form in FORMS]
            for name, transaction in transactions(store.lock("account:1")).items():
                rounds = [[measure(db, kind, transaction) for db in connections] for _ in range(options.rounds)]
                released = statistics.median(times[0] for times in rounds)
                off, on = (statistics.median(times[form] / times[0] for times in rounds) for form in (1, 2))
                print(f"{kind:12}{name:18}{released:10.2f}{off:7.2f}{on:7.2f}", flush=True)


if __name__ == "__main__":
    main()
