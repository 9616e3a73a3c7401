# SPDX-License-Identifier: MIT
"""Time once_in() beside a hand-written table of keys, on durable servers, and count the round trips of both."""

import argparse
import json
import random
import statistics
import sys
import time
import uuid
from collections import defaultdict
from collections.abc import Callable
from contextlib import closing
from typing import Any

import holdfast
from proxy import proxy
from servers import connect, execute, server, unguarded

INSERT = {
    "postgresql": "INSERT INTO requests (name) VALUES (%s) ON CONFLICT DO NOTHING",
    "pgbouncer": "INSERT INTO requests (name) VALUES (%s) ON CONFLICT DO NOTHING",
    "mysql": "INSERT IGNORE INTO requests (name) VALUES (%s)",
    "sqlite": "INSERT OR IGNORE INTO requests (name) VALUES (%s)",
}
CALLS = ["first", "repeat"]
COLUMNS = ["by hand µs", "once_in µs", "ratio", "trips by hand", "once_in"]
COUNTED_ROUNDS = 30


class Trips:
    """Counts the requests that follow a reply."""

    def __init__(self) -> None:
        self.count, self.answered = 0, True

    def request(self, data: bytes) -> None:
        self.count += self.answered
        self.answered = False

    def reply(self, data: bytes) -> None:
        self.answered = True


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
    with holdfast.once_in(db, key) as job:
        if not job.done:
            job.result = work(db, key)
    return job.result


FORMS = [by_hand, once_in]


def measure(kind: str, url: str, rounds: int, meter: Callable[[], float]) -> dict[str, list[float]]:
    """Return the median cost of each call in each form. The forms alternate, each on its own connection."""
    costs = defaultdict(list)
    with closing(connect(url)) as one, closing(connect(url)) as other:
        if kind == "pgbouncer":
            one.prepare_threshold = other.prepare_threshold = None
        for _ in range(rounds):
            keys = {form: uuid.uuid4().hex for form in FORMS}
            for call in CALLS:
                for form, db in random.sample(list(zip(FORMS, [one, other])), 2):
                    before = meter()
                    result = form(kind, db, keys[form])
                    costs[call, form].append(meter() - before)
                    assert result == {"order": keys[form]}, f"the {call} call of {form.__name__} returned {result!r}"
    return {call: [statistics.median(costs[call, form]) for form in FORMS] for call in CALLS}


def count_trips(kind: str, url: str) -> dict[str, list[float]]:
    if kind == "sqlite":
        return measure(kind, url, COUNTED_ROUNDS, lambda: 0)
    trips = Trips()
    with proxy(url, trips.request, trips.reply) as counted_url:
        return measure(kind, counted_url, COUNTED_ROUNDS, lambda: trips.count)


def run(kind: str, rounds: int) -> bool:
    """Print the rows of one database, and return whether once_in() needs no more round trips."""
    with server(kind, "--durable") as url, closing(connect(url)) as db:
        holdfast.install_guards(db)
        with unguarded(db):
            execute(db, "CREATE TABLE requests (name VARCHAR(64) PRIMARY KEY, result TEXT)")
            execute(db, "CREATE TABLE orders (name VARCHAR(64))")
        trips, times = count_trips(kind, url), measure(kind, url, rounds, time.perf_counter)
        orders = execute(db, "SELECT COUNT(*), COUNT(DISTINCT name) FROM orders").fetchone()
    assert set(orders) == {len(FORMS) * (rounds + COUNTED_ROUNDS)}, (
        f"{kind} has {orders[0]} orders for {orders[1]} keys"
    )
    for call, (hand, ours) in times.items():
        counted = "".join(f"{count:14g}" for count in trips[call] if count)
        print(f"{kind:12}{call:8}{1e6 * hand:14.0f}{1e6 * ours:14.0f}{ours / hand:14.2f}{counted}", flush=True)
    return all(ours <= hand for hand, ours in trips.values())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog="The target is a ratio of at most 1.4.")
    parser.add_argument("--rounds", type=int, default=2000)
    parser.add_argument("--databases", nargs="+", choices=INSERT, default=list(INSERT))
    options = parser.parse_args()
    print(" " * 20 + "".join(f"{column:>14}" for column in COLUMNS), flush=True)
    if wasteful := [kind for kind in options.databases if not run(kind, options.rounds)]:
        sys.exit(f"bench-once: once_in() needs more round trips than the table on {', '.join(wasteful)}")


if __name__ == "__main__":
    main()
