# SPDX-License-Identifier: MIT
"""The driver for Python, with psycopg 3, PyMySQL and redis-py. protocol.py describes what it does."""

from contextlib import AbstractContextManager, ExitStack, closing
from typing import Any
from urllib.parse import urlsplit

import psycopg
import pymysql  # type: ignore[import-untyped]
import redis
from protocol import Call, serve

import holdfast


def connect(url: str, autocommit: bool) -> Any:
    at = urlsplit(url)
    if at.scheme == "postgresql":
        return psycopg.connect(url, autocommit=autocommit)
    return pymysql.connect(
        host=at.hostname, port=at.port or 0, user=at.username, database=at.path[1:], autocommit=autocommit
    )


def execute(db: Any, sql: str) -> int:
    with db.cursor() as cursor:
        cursor.execute(sql)
        return int(cursor.fetchone()[0]) if cursor.description else 0


def names(call: Call) -> list[str]:
    return [f"{call.name}:{number}" for number in range(call.size)]


def use(lock: AbstractContextManager[object], call: Call) -> int:
    with lock:
        return call.work()


def outcome(job: Any, call: Call, ran: bool) -> int:
    if len(job.result) != call.size:
        raise ValueError("the result is wrong")
    return ran


class Operations:
    def __init__(self, store: str, database: str) -> None:
        stack = ExitStack()
        self.close = stack.close
        self.store = stack.enter_context(holdfast.Store(store))
        if store.startswith("redis:"):
            self.redis = stack.enter_context(redis.Redis.from_url(store))
        if database != "-":
            self.db = stack.enter_context(closing(connect(database, autocommit=False)))
            self.autocommit = stack.enter_context(closing(connect(database, autocommit=True)))

    def mutex(self, call: Call) -> int:
        return use(self.store.lock(call.name), call)

    def peer_mutex(self, call: Call) -> int:
        return use(self.redis.lock(call.name, timeout=30), call)

    def fair(self, call: Call) -> int:
        return use(self.store.fair(call.name), call)

    def reader(self, call: Call) -> int:
        return use(self.store.reader(call.name), call)

    def writer(self, call: Call) -> int:
        return use(self.store.writer(call.name), call)

    def semaphore(self, call: Call) -> int:
        return use(self.store.semaphore(call.name, 5), call)

    def set(self, call: Call) -> int:
        return use(self.store.all(*map(self.store.lock, names(call))), call)

    def reenter(self, call: Call) -> int:
        lock = self.store.lock(call.name, reentrant=True)
        with ExitStack() as stack:
            for _ in range(call.size):
                stack.enter_context(lock)
            return use(lock, call)

    def once(self, call: Call) -> int:
        with self.store.once(call.name, keep=3600) as job:
            if ran := not job.done:
                job.result = "x" * call.size
        return outcome(job, call, ran)

    def period(self, call: Call) -> int:
        with self.store.once(call.name, every="0 3 * * *", zone="UTC") as job:
            return not job.done

    def lock_in(self, call: Call) -> int:
        with holdfast.lock_in(self.db, *names(call)):
            execute(self.db, call.sql)
        self.db.commit()
        return 1

    def share_in(self, call: Call) -> int:
        with holdfast.lock_in(self.db, shared=names(call)):
            execute(self.db, call.sql)
        self.db.commit()
        return 1

    def guard(self, call: Call) -> int:
        locks = [self.store.lock(name) for name in names(call)]
        with (self.store.all(*locks) if call.size > 1 else locks[0]).transaction(self.db):
            execute(self.db, call.sql)
        return 1

    def key(self, call: Call) -> int:
        with holdfast.once_in(self.db, call.name) as job:
            if ran := not job.done:
                execute(self.db, call.sql)
                job.result = "x" * call.size
        return outcome(job, call, ran)

    def holders(self, call: Call) -> int:
        return self.store.holder(call.name) is not None

    def sql(self, call: Call) -> int:
        db, total = self.db if "BEGIN" in call.sql else self.autocommit, 0
        for statement in call.sql.split(";"):
            if statement == "COMMIT":
                db.commit()
            elif statement != "BEGIN":
                total += execute(db, statement)
        return total


serve(Operations)
