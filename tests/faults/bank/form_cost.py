# SPDX-License-Identifier: MIT
"""For cost.py: transaction() and join() beside the same transaction with the guard's statement written by hand."""

import random
import statistics
import time
from collections.abc import Callable
from contextlib import closing
from functools import partial
from typing import Any, NamedTuple

import sqlalchemy.orm

import holdfast
from harness import Relay
from proxy import Trips
from servers import connect, execute, unguarded, within_ten_seconds
from watched import join_session

DRIVERS = {"postgresql": "psycopg", "mysql": "pymysql", "sqlite": "pysqlite"}
GUARD = {
    "postgresql": "SELECT holdfast_guard(%s)",
    "mysql": "CALL holdfast_guard(%s)",
    "sqlite": "INSERT INTO holdfast_guard VALUES (?)",
}
JOIN = {
    "postgresql": "SAVEPOINT a; SELECT holdfast_join('%s', 10000); RELEASE a",
    "mysql": "CALL holdfast_join(%s, 10000)",
    "sqlite": "INSERT INTO holdfast_join VALUES (?)",
}
COLUMNS = ["by hand µs", "transaction()", "join's SQL", "with checks", "join", "trips"]
COUNTED_ROUNDS = 15
PERMISSION_TRIPS = 3  # on MySQL, join() also gives and takes back the permission for protected tables

Meter = Callable[[], float]


class Way(NamedTuple):
    """Each form acquires and releases, on the store memory:."""

    kind: str
    connection: Any
    db: Any
    begin: Callable[[], Any]
    run: Callable[..., Any]

    def deposit(self) -> None:
        (balance,) = self.run("SELECT balance FROM account WHERE id = 1").fetchone()
        self.run(f"UPDATE account SET balance = {'?' if self.kind == 'sqlite' else '%s'} WHERE id = 1", balance + 1)

    def by_hand(self, lock: holdfast.Lock) -> None:
        with lock, self.begin():
            self.run(GUARD[self.kind], lock.stamp)
            self.deposit()

    def transaction(self, lock: holdfast.Lock) -> None:
        with lock.transaction(self.db):
            self.deposit()

    def join_by_hand(self, lock: holdfast.Lock) -> None:
        """The floor of a guard whose wait is bounded, and whose refusal keeps the transaction."""
        with lock, self.begin():
            self.guard_within_ten_seconds(lock)
            self.deposit()

    def join_with_checks(self, lock: holdfast.Lock) -> None:
        with self.begin():
            join_session(self.db, lock)
            self.guard_within_ten_seconds(lock)
            self.db.expire_all()
            self.deposit()

    def guard_within_ten_seconds(self, lock: holdfast.Lock) -> None:
        sql = JOIN[self.kind]
        statement = [sql % lock.stamp] if self.kind == "postgresql" else [sql, lock.stamp]
        within_ten_seconds(self.connection, self.run, *statement)

    def join(self, lock: holdfast.Lock) -> None:
        with self.begin():
            lock.join(self.db, within=10)
            self.deposit()


def forms_of(kind: str, layer: str, db: Any) -> list[Callable[[holdfast.Lock], None]]:
    if layer == "driver":
        way = Way(kind, db, db, partial(unguarded, db), partial(execute, db))
        return [way.by_hand, way.transaction]
    session = sqlalchemy.orm.Session(sqlalchemy.create_engine(f"{kind}+{DRIVERS[kind]}://", creator=lambda: db))
    way = Way(kind, db, session, session.begin, lambda sql, *values: session.connection().exec_driver_sql(sql, values))
    return [way.by_hand, way.transaction, way.join_by_hand, way.join_with_checks, way.join]


def measure(kind: str, layer: str, lock: holdfast.Lock, url: str, rounds: int, meter: Meter) -> list[float]:
    with closing(connect(url)) as db:
        costs = {form: [] for form in forms_of(kind, layer, db)}
        for _ in range(rounds):
            for form in random.sample(list(costs), len(costs)):
                before = meter()
                form(lock)
                costs[form].append(meter() - before)
    return [statistics.median(values) for values in costs.values()]


def row(kind: str, layer: str, lock: holdfast.Lock, url: str, rounds: int) -> str:
    hand, *others = measure(kind, layer, lock, url, rounds, time.perf_counter)
    counted, trips = [], Trips()
    if kind != "sqlite":
        with Relay(url, trips.request, trips.reply) as relay:
            counted = measure(kind, layer, lock, relay.url, COUNTED_ROUNDS, lambda: trips.count)
        by_hand, with_close, *joins = counted
        if joins and kind == "mysql":
            joins[-1] -= PERMISSION_TRIPS
        assert max([with_close - 1, *joins]) <= by_hand, f"{kind}, {layer}: too many round trips: {counted}"
    ratios = "".join(f"{other / hand:14.2f}" for other in others)
    return f"{kind:12}{layer:>14}{1e6 * hand:14.0f}{ratios:56}{'/'.join(map(str, counted)):>14}"
