# SPDX-License-Identifier: MIT
"""The features that are measured, and the usual libraries that stand beside them."""

from collections.abc import Callable
from typing import NamedTuple

LANGUAGES = ("c", "command", "python", "java", "go", "node")
LIBRARIES = tuple(language for language in LANGUAGES if language != "command")
REPLICATED = "redis-replica"  # a master with one replica, which is as far from it as the client is
DATABASES = ("postgresql", "mysql")
PLAIN_STORES = ("redis", *DATABASES)
STORES = ("redis", REPLICATED, *DATABASES)
ROWS = 1000  # in each of the two tables of accounts


class Task(NamedTuple):
    """One operation of a driver. drivers/protocol.py describes the operations, and what a call of each yields."""

    operation: str
    size: int = 1
    yields: int = 1
    name: str = "{cell}"  # with "+" at its end, each call has a new name
    sql: str = ""
    rows: int = 0  # that each call must have changed
    callers: int = 1


Peer = tuple[str, Task]


class Feature(NamedTuple):
    title: str
    task: Task
    peer: Callable[[Task, str, str], Peer | None] = lambda task, language, store: None
    languages: tuple[str, ...] = LANGUAGES
    stores: tuple[str, ...] = PLAIN_STORES
    fill: int = 0  # the store has that many held locks and marks, and a tenth as many jobs


def advisory_sql(store: str, count: int, variant: str = "") -> tuple[str, str]:
    """Returns a statement that takes the locks and one that releases them. Each selects the number of locks."""
    if store == "mysql":
        return "SELECT " + " + ".join(f"GET_LOCK('a{n}', 10)" for n in range(count)), "SELECT RELEASE_ALL_LOCKS()"
    keys = f"FROM generate_series(1, {count}) n"
    unlock = f"SELECT sum(pg_advisory_unlock{variant}(n)::int) {keys}"
    return f"SELECT count(pg_advisory_lock{variant}(n)) {keys}", unlock


def redis_peer(task: Task, language: str, store: str) -> Peer | None:
    """Only Redisson waits for a replica."""
    mutexes = {} if store == REPLICATED else {"python": "redis-py", "go": "redsync", "node": "node-redlock"}
    library = "Redisson" if language == "java" else mutexes.get(language) if task.operation == "mutex" else None
    return (library, task._replace(operation=f"peer-{task.operation}")) if library else None


def lock_peer(task: Task, language: str, store: str) -> Peer | None:
    if language == "command":
        has_it = task.operation in ("mutex", "reader", "writer")
        return ("flock", task._replace(operation=f"peer-{task.operation}")) if has_it else None
    if store not in DATABASES:
        return redis_peer(task, language, store)
    if task.operation not in ("mutex", "set", *(("reader", "writer") if store == "postgresql" else ())):
        return None
    statements = advisory_sql(store, task.size, "_shared" if task.operation == "reader" else "")
    return "advisory locks", Task("sql", yields=2 * task.size, sql=";".join(statements))


def peer_on_redis(task: Task, language: str, store: str) -> Peer | None:
    return None if store in DATABASES else redis_peer(task, language, store)


def transaction_lock_peer(task: Task, language: str, store: str) -> Peer:
    lock, unlock = advisory_sql(store, task.size)
    if store == "mysql":
        sql, yields = f"{lock};BEGIN;{task.sql};COMMIT;{unlock}", 2 * task.size
    else:
        sql, yields = f"BEGIN;{lock.replace('_lock', '_xact_lock')};{task.sql};COMMIT", task.size
    return "advisory locks", Task("sql", yields=yields, sql=sql, rows=task.rows)


def shared_lock_peer(task: Task, language: str, store: str) -> Peer | None:
    if store == "mysql":  # it has no shared advisory lock
        return None
    lock, _ = advisory_sql(store, task.size, "_shared")
    sql = f"BEGIN;{lock.replace('_lock', '_xact_lock')};{task.sql};COMMIT"
    return "advisory locks", Task("sql", yields=task.size, sql=sql, rows=task.rows)


def unprotected(task: Task, language: str, store: str) -> Peer:
    return "no protection", task._replace(sql=task.sql.replace("protected_account", "account"))


def update(operation: str, size: int, name: str = "{cell}", rows: int = 1, table: str = "account") -> Task:
    return Task(
        operation, size, name=name, sql=f"UPDATE {table} SET balance = balance + 1 WHERE id <= {rows}", rows=rows
    )


def in_filled_store(fill: int) -> list[Feature]:
    listers = ("c", "command")
    return [
        Feature(f"mutex beside {fill:,} locks", Task("mutex"), fill=fill),
        Feature(f"holder of one of {fill:,} locks", Task("holders", name="held:1:0"), fill=fill),
        Feature(f"list of {fill:,} locks", Task("list-locks", yields=fill), languages=listers, fill=fill),
        Feature(f"list of {fill:,} marks", Task("list-marks", yields=fill), languages=listers, fill=fill),
        Feature(f"list of {fill // 10:,} jobs", Task("list-jobs", yields=fill // 10), languages=listers, fill=fill),
        Feature(f"top of {fill:,} locks", Task("top", yields=fill), languages=("command",), fill=fill),
        Feature(f"metrics of {fill:,} locks", Task("metrics", yields=fill), languages=("command",), fill=fill),
    ]


NEW = "{cell}+"
RESULTS = {"50 B": 50, "5 kB": 5000, "50 kB": 50_000}
FEATURES = [
    # The crowd is first, since its many calls warm up the compilers of Java and Node.
    Feature("crowd of 64 callers", Task("mutex", name=NEW, callers=64), peer_on_redis, LIBRARIES, STORES),
    Feature("mutex", Task("mutex"), lock_peer, stores=STORES),
    *(Feature(kind, Task(kind), lock_peer) for kind in ("fair", "reader", "writer", "semaphore")),
    Feature("asynchronous mutex", Task("async"), peer_on_redis, ("java",)),
    Feature("asynchronous crowd", Task("async", name=NEW, callers=64), peer_on_redis, ("java",), ("redis",)),
    Feature("hand-over", Task("mutex"), peer_on_redis, LIBRARIES, STORES),
    *(Feature(f"set of {n}", Task("set", n), lock_peer, LIBRARIES, STORES) for n in (10, 100)),
    *(Feature(f"re-entry, {n} deep", Task("reenter", n), peer_on_redis, ("c", "python", "java")) for n in (1, 10)),
    *(Feature(f"once, {result}", Task("once", size, name=NEW), stores=STORES) for result, size in RESULTS.items()),
    Feature("once, already done", Task("once", 50, yields=0)),
    Feature("period", Task("period", name=NEW), stores=STORES),
    Feature("period, already done", Task("period", yields=0)),
    *(
        Feature(f"transaction lock of {n}", update("lock-in", n), transaction_lock_peer, LIBRARIES, DATABASES)
        for n in (1, 20, 200)
    ),
    Feature("shared transaction lock", update("share-in", 1), shared_lock_peer, LIBRARIES, DATABASES),
    *(Feature(f"guard of {n}", update("guard", n), languages=LIBRARIES) for n in (1, 10)),
    *(
        Feature(f"key, {result}", update("key", size, NEW), languages=LIBRARIES, stores=DATABASES)
        for result, size in RESULTS.items()
    ),
    *(
        Feature(
            f"protected rows, {n:,}",
            update("lock-in", 1, "owner", n, "protected_account"),
            unprotected,
            LIBRARIES,
            DATABASES,
        )
        for n in (1, ROWS // 10, ROWS)
    ),
    *in_filled_store(500),
    *in_filled_store(5000),
]
