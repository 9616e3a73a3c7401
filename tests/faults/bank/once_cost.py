# SPDX-License-Identifier: MIT
"""Time once_in() beside a hand-written table of keys, on durable servers, and count the round trips of both."""

import argparse
import json
import random
import sqlite3
import statistics
import sys
import time
import uuid
from collections import defaultdict
from collections.abc import Callable
from contextlib import ExitStack, closing
from typing import Any

import holdfast
from holdfast._caller import Caller
from holdfast._result import decode, encode
from harness import Relay
from proxy import Trips
from servers import connect, execute, server, unguarded, within_ten_seconds
from watched import WATCHED

INSERT = {
    "postgresql": "INSERT INTO requests (name) VALUES (%s) ON CONFLICT DO NOTHING",
    "pgbouncer": "INSERT INTO requests (name) VALUES (%s) ON CONFLICT DO NOTHING",
    "mysql": "INSERT IGNORE INTO requests (name) VALUES (%s)",
    "sqlite": "INSERT OR IGNORE INTO requests (name) VALUES (%s)",
}
TRY_ONCE = dict.fromkeys(INSERT, "SELECT * FROM holdfast_try_once(%s, '', 86400000, 10000)") | {
    "mysql": "CALL holdfast_try_once(%s, '', 86400000, 10000)",
    "sqlite": "INSERT INTO holdfast_try_once VALUES (%s, '', 86400000)",
}
COMPLETE = dict.fromkeys(INSERT, "SELECT holdfast_complete(%s, %s)") | {
    "mysql": "CALL holdfast_complete(%s, %s)",
    "sqlite": "INSERT INTO holdfast_complete VALUES (%s, %s)",
}
CALLS = ["first", "repeat"]
COLUMNS = ["by hand µs", "routines", "with checks", "once_in", "trips by hand", "once_in"]
COUNTED_ROUNDS = 30


def work(db: Any, key: str) -> dict[str, str]:
    execute(db, "INSERT INTO orders VALUES (%s)", key)
    return {"order": key}


def by_hand(kind: str, db: Any, key: str) -> Any:
    """As usual, psycopg sends the BEGIN, and MySQL needs none."""
    with unguarded(db):
        if execute(db, INSERT[kind], key).rowcount == 0:
            return json.loads(execute(db, "SELECT result FROM requests WHERE name = %s", key).fetchone()[0])
        result = work(db, key)
        execute(db, "UPDATE requests SET result = %s WHERE name = %s", json.dumps(result), key)
        return result


def once_in(kind: str, db: Any, key: str) -> Any:
    with holdfast.once_in(db, key, commit=True) as job:
        if not job.done:
            job.result = work(db, key)
    return job.result


def try_once(kind: str, db: Any, key: str) -> bytes | None:
    """Return the result of the earlier work, if any."""
    try:
        cursor = within_ten_seconds(db, execute, db, TRY_ONCE[kind], key)
    except sqlite3.IntegrityError:
        return execute(db, "SELECT result FROM holdfast_done WHERE name = %s", key).fetchone()[0]
    _, stored = cursor.fetchone() or ("run", None)
    cursor.close()
    return stored


def routines(kind: str, db: Any, key: str) -> Any:
    """The statements of once_in(), without its checks of the connection and of the block."""
    with unguarded(db):
        if stored := try_once(kind, db, key):
            return json.loads(stored)
        result = work(db, key)
        execute(db, COMPLETE[kind], key, json.dumps(result).encode())
        return result


def checked(kind: str, db: Any, key: str) -> Any:
    """The floor: those statements with the least code for the promises of once_in(), if nothing goes wrong.

    It watches the transaction, notes its caller so that another task could be refused, and returns the stored result.
    """
    Caller().register()
    with WATCHED[kind](db):
        if not (stored := try_once(kind, db, key)):
            stored = encode(work(db, key))
            execute(db, COMPLETE[kind], key, stored)
        return decode(stored, key)


FORMS = [by_hand, routines, checked, once_in]


def measure(kind: str, url: str, rounds: int, meter: Callable[[], float]) -> dict[str, list[float]]:
    """Return the median cost of each call in each form. The forms alternate, each on its own connection."""
    costs = defaultdict(list)
    with ExitStack() as stack:
        connections = [stack.enter_context(closing(connect(url))) for _ in FORMS]
        for db in connections if kind == "pgbouncer" else ():
            db.prepare_threshold = None
        for _ in range(rounds):
            keys = {form: uuid.uuid4().hex for form in FORMS}
            for call in CALLS:
                for form, db in random.sample(list(zip(FORMS, connections)), len(FORMS)):
                    before = meter()
                    result = form(kind, db, keys[form])
                    costs[call, form].append(meter() - before)
                    assert result == {"order": keys[form]}, f"the {call} call of {form.__name__} returned {result!r}"
    return {call: [statistics.median(costs[call, form]) for form in FORMS] for call in CALLS}


def count_trips(kind: str, url: str) -> dict[str, list[float]]:
    if kind == "sqlite":
        return measure(kind, url, COUNTED_ROUNDS, lambda: 0)
    trips = Trips()
    with Relay(url, trips.request, trips.reply) as relay:
        return measure(kind, relay.url, COUNTED_ROUNDS, lambda: trips.count)


def measure_times(kind: str, url: str, rounds: int, delay_ms: float) -> dict[str, list[float]]:
    if kind == "sqlite" or not delay_ms:
        return measure(kind, url, rounds, time.perf_counter)
    with Relay(url, lambda data: time.sleep(delay_ms / 1000)) as relay:
        return measure(kind, relay.url, rounds, time.perf_counter)


def run(kind: str, rounds: int, delay_ms: float) -> bool:
    """Print the rows of one database, and return whether once_in() needs no more round trips."""
    with server(kind, "--durable") as url, closing(connect(url)) as db:
        holdfast.install_guards(db)
        with unguarded(db):
            execute(db, "CREATE TABLE requests (name VARCHAR(64) PRIMARY KEY, result TEXT)")
            execute(db, "CREATE TABLE orders (name VARCHAR(64))")
        trips, times = count_trips(kind, url), measure_times(kind, url, rounds, delay_ms)
        orders = execute(db, "SELECT COUNT(*), COUNT(DISTINCT name) FROM orders").fetchone()
    assert set(orders) == {len(FORMS) * (rounds + COUNTED_ROUNDS)}, (
        f"{kind} has {orders[0]} orders for {orders[1]} keys"
    )
    for call, (hand, *others) in times.items():
        ratios = "".join(f"{other / hand:14.2f}" for other in others)
        counted = "".join(f"{count:14g}" for count in (trips[call][0], trips[call][-1]) if count)
        print(f"{kind:12}{call:8}{1e6 * hand:14.0f}{ratios}{counted}", flush=True)
    answer = kind == "mysql"  # its procedure's answer needs a query of its own
    return all(ours <= hand + answer for hand, *_, ours in trips.values())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="The target is a ratio of at most 1.5.")
    parser.add_argument("--rounds", type=int, default=2000)
    parser.add_argument("--databases", nargs="+", choices=INSERT, default=list(INSERT))
    parser.add_argument("--delay", type=float, default=0, help="milliseconds that a proxy adds to each request")
    options = parser.parse_args()
    print(" " * 20 + "".join(f"{column:>14}" for column in COLUMNS), flush=True)
    if wasteful := [kind for kind in options.databases if not run(kind, options.rounds, options.delay)]:
        sys.exit(f"bench-once: once_in() needs too many round trips on {', '.join(wasteful)}")


if __name__ == "__main__":
    main()
