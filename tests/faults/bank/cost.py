# SPDX-License-Identifier: MIT
"""Time a durable transaction of one read and one write, with a guard and without. Each has a new grant."""

import argparse
import hashlib
import random
import statistics
import time
from contextlib import contextmanager

import holdfast
from form_cost import COLUMNS, GUARD, row
from servers import DATABASES, connect, execute, server, unguarded

BATCH = 10_000


def add_guard_rows(db, first, end):
    """Copy the row of name "0" for more names. A guard for each would take minutes."""
    with unguarded(db):
        cursor = execute(db, "SELECT * FROM holdfast_guards LIMIT 1")
        others = ", ".join(f"g.{column[0]}" for column in cursor.description[2:])
        model = cursor.fetchone()[0]
    digests = sorted(hashlib.sha256(str(name).encode()).hexdigest()[:32] for name in range(first, end))
    for at in range(0, len(digests), BATCH):
        rows = ",".join(f"('{digest}', 'hs1-{digest}-{1:019}-{1:013}-{1:016}')" for digest in digests[at : at + BATCH])
        with unguarded(db):
            execute(db, f"INSERT INTO batch VALUES {rows}")
            copy = f"INSERT INTO holdfast_guards SELECT b.*, {others} FROM batch b, holdfast_guards g WHERE g.name = %s"
            execute(db, copy, model)
            execute(db, "DELETE FROM batch")


def measure(kind, db, store, names, rounds):
    """Return the median microseconds of each form. The forms alternate, so that all meet the same load."""

    @contextmanager
    def floor(lock):
        """Any guard must store the stamp in the name's row. This does only that."""
        with unguarded(db):
            stamp = lock.stamp
            stored = execute(db, "UPDATE holdfast_guards SET stamp = %s WHERE name = %s", stamp, stamp.split("-")[1])
            assert stored.rowcount == 1
            yield

    @contextmanager
    def statement(lock):
        with unguarded(db):
            execute(db, GUARD[kind], lock.stamp)
            yield

    times = {form: [] for form in (lambda lock: unguarded(db), floor, statement, lambda lock: lock.transaction(db))}
    for _ in range(rounds):
        for form in random.sample(list(times), len(times)):
            with store.lock(str(random.randrange(names))) as lock:
                began = time.perf_counter()
                with form(lock):
                    (balance,) = execute(db, "SELECT balance FROM account WHERE id = 1").fetchone()
                    execute(db, "UPDATE account SET balance = %s WHERE id = 1", balance + 1)
                times[form].append(time.perf_counter() - began)
    return [1e6 * statistics.median(values) for values in times.values()]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=2000)
    parser.add_argument("--rows", type=int, default=1_000_000, help="guard rows of the second measurement")
    options = parser.parse_args()
    print(f"{'':12}{'guard rows':>14}{'unguarded µs':>14}{'floor':>14}{'statement':>14}{'wrapper':>14}", flush=True)
    forms = [" " * 26 + "".join(f"{column:>14}" for column in COLUMNS)]
    for kind in DATABASES:
        with server(kind, "--durable") as url, holdfast.Store("memory:") as store:
            db = connect(url)
            holdfast.install_guards(db)
            with unguarded(db):
                execute(db, "CREATE TABLE batch (name VARCHAR(32), stamp VARCHAR(87))")
                execute(db, "CREATE TABLE account (id INTEGER PRIMARY KEY, balance BIGINT)")
            with store.lock("0").transaction(db):
                execute(db, "INSERT INTO account VALUES (1, 0)")
            forms += [row(kind, layer, store.lock("0"), url, options.rounds) for layer in ("driver", "SQLAlchemy")]
            for rows in 1, options.rows:
                add_guard_rows(db, 1, rows)
                bare, *others = measure(kind, db, store, rows, options.rounds)
                ratios = "".join(f"{other / bare:14.2f}" for other in others)
                print(f"{kind:12}{rows:14}{bare:14.0f}{ratios}", flush=True)
    print("", *forms, sep="\n")


if __name__ == "__main__":
    main()
