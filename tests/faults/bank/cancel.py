# SPDX-License-Identifier: MIT
"""Cancel async transactions at random. A rival checks that no lock is left, and that none ends before its commit."""

import argparse
import asyncio
import random
import re
import sqlite3
import sys
import threading
import time
from collections import Counter
from collections.abc import AsyncIterator, Callable
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from contextlib import ExitStack, asynccontextmanager, closing, nullcontext
from functools import partial
from typing import Any

import aiomysql
import aiosqlite
import asyncmy
import asyncpg
import psycopg
from sqlalchemy import text
from sqlalchemy.ext.asyncio import AsyncSession

import holdfast
from harness import Relay
from proxy import async_engine
from servers import PATIENCE, connect, execute, login, processes, server, unguarded

DRIVERS = {
    "postgresql": ["asyncpg", "psycopg"],
    "pgbouncer": ["asyncpg", "psycopg"],
    "mysql": ["aiomysql", "asyncmy"],
    "sqlite": ["aiosqlite"],
}
FORMS = ["lock", "once", "session, lock", "session, once", "session, join"]
CONTROL = "session, control"
MANNERS = ["once", "repeatedly", "all tasks"]
FAULTS = ["left", "early", "wrong"]
COLUMNS = ["cancelled", "in commit", "committed", *FAULTS]
LEGEND = """left: the lock or the row was still locked afterwards. early: the row changed while the rival had the lock.
wrong: an exception other than the cancellation, or an outcome that the row contradicts."""
COMMIT = re.compile(rb"(?<![A-Z])COMMIT(?![A-Z])|^RELEASE holdfast$")
DELAY = 0.05  # seconds for which each commit is kept back
LEFT_AFTER = 15  # seconds; far less than the lease
LEASE = 600
PRELOADED = ["sqlalchemy.ext.asyncio", "sqlalchemy.dialects.postgresql", "asyncpg", "aiomysql", "asyncmy"]


class SlowCommits:
    """Keeps commits back: in a proxy, or in the thread of an SQLite connection."""

    def __init__(self) -> None:
        self.waiting = False
        self.on_commit: Callable[[], object] | None = None

    def __call__(self, data: bytes) -> None:
        if COMMIT.search(data):
            self.waiting = True
            if on_commit := self.on_commit:
                on_commit()
            time.sleep(DELAY)
            self.waiting = False

    def sqlite(self, *arguments: Any, **options: Any) -> sqlite3.Connection:
        db = sqlite3.Connection(*arguments, **options)
        db.set_trace_callback(lambda statement: self(statement.encode()))
        return db


async def connect_async(driver: str, url: str, slow: SlowCommits) -> Any:
    if driver == "asyncpg":
        return await asyncpg.connect(url, statement_cache_size=0)
    if driver == "psycopg":
        return await psycopg.AsyncConnection.connect(url, prepare_threshold=None)
    if driver == "aiosqlite":
        return await aiosqlite.connect(url.removeprefix("sqlite://"), factory=slow.sqlite)
    options = login(url)
    return await (aiomysql if driver == "aiomysql" else asyncmy).connect(db=options.pop("database"), **options)


@asynccontextmanager
async def opened(driver: str, url: str, form: str, slow: SlowCommits) -> AsyncIterator[Any]:
    """Yield a new connection, or a session whose pool has one."""
    if form.startswith("session"):
        engine = async_engine(url, driver, {"factory": slow.sqlite} if driver == "aiosqlite" else None)
        async with engine.connect():
            pass
        db, close = AsyncSession(engine), engine.dispose
    else:
        db = await connect_async(driver, url, slow)
        close = db.close
    try:
        yield db
    finally:
        if closed := close():  # a plain function in the drivers of MySQL
            await closed


async def deposit(db: Any, number: int) -> None:
    update = f"UPDATE account SET balance = balance + 1 WHERE id = {number}"
    if hasattr(db, "execute"):
        await db.execute(text(update) if isinstance(db, AsyncSession) else update)
    else:
        async with db.cursor() as cursor:
            await cursor.execute(update)


async def release_at_once(db: AsyncSession, lock: holdfast.Lock, number: int, inside: threading.Event) -> None:
    """The control shields its commit, but a cancellation releases the lock without waiting for it.

    It writes first, because a write under the lock would keep the lock until the commit.
    """
    await deposit(db, number)
    commit = None
    try:
        async with lock:
            inside.set()
            await asyncio.shield(commit := asyncio.create_task(db.commit()))
    finally:
        if commit:
            await asyncio.wait([commit])


async def transact(form: str, db: Any, store: holdfast.Store, name: str, number: int, inside: threading.Event) -> None:
    async def work() -> None:
        inside.set()
        await deposit(db, number)

    lock = store.lock(name, lease=LEASE)
    async with db if isinstance(db, AsyncSession) else nullcontext():
        if form.endswith("join"):
            await db.execute(text("SELECT 1"))
            await lock.join_async(db)
            await work()
            await db.commit()
        elif form == CONTROL:
            await release_at_once(db, lock, number, inside)
        else:
            async with (store.once(name, lease=LEASE) if form.endswith("once") else lock).transaction(db):
                await work()


class Teller:
    """Runs the transactions of one driver on one account. The rival has its own thread, store and connection."""

    def __init__(self, stack: ExitStack, number: int, driver: str, url: str, store_url: str) -> None:
        self.number, self.driver, self.slow = number, driver, SlowCommits()
        self.thread = stack.enter_context(ThreadPoolExecutor(1))
        self.db = self.thread.submit(connect, url).result()
        stack.callback(self.thread.submit, self.db.close)
        if isinstance(self.db, psycopg.Connection):
            self.db.prepare_threshold = None
        self.url = url if driver == "aiosqlite" else stack.enter_context(Relay(url, self.slow)).url
        self.store, self.rival = (stack.enter_context(holdfast.Store(store_url, server_timeout=10)) for _ in range(2))
        self.balance, self.seconds = 0, 0.0

    def read(self, locking: bool) -> int:
        """A locking read waits for the end of the writer's transaction."""
        query = f"SELECT balance FROM account WHERE id = {self.number}"
        if isinstance(self.db, sqlite3.Connection):
            with unguarded(self.db) if locking else nullcontext():
                return execute(self.db, query).fetchall()[0][0]
        with unguarded(self.db):
            return execute(self.db, query + " FOR UPDATE" * locking).fetchone()[0]

    def observe(self, form: str, name: str, may_begin: threading.Event) -> Counter[str]:
        """Wait in line behind the transaction, and then read the row twice."""
        take = partial(self.rival.once, keep=3600) if form.endswith("once") else self.rival.lock
        assert may_begin.wait(PATIENCE)
        try:
            with take(name, timeout=LEFT_AFTER) as held:
                first, last = self.read(locking=False), self.read(locking=True)
        except holdfast.Busy:
            self.balance = self.read(locking=False)
            return Counter(left=1)
        committed, self.balance = last - self.balance, last
        falsely_done = form.endswith("once") and held.done and not committed
        return Counter(committed=committed, early=int(first != last), wrong=int(falsely_done))

    async def cancel(self, task: asyncio.Task[None], manner: str) -> Counter[str]:
        """Half of the cancellations aim at the commit, and the others at any moment before it."""
        if random.random() < 0.5:
            loop = asyncio.get_running_loop()
            committing = asyncio.Event()
            self.slow.on_commit = lambda: loop.call_soon_threadsafe(committing.set)
            task.add_done_callback(lambda task: committing.set())
            await asyncio.wait_for(committing.wait(), PATIENCE)
            self.slow.on_commit = None
            await asyncio.sleep(random.uniform(0, 1.1 * DELAY))
        else:
            await asyncio.sleep(random.uniform(0, self.seconds - DELAY))
        counts = Counter({"cancelled": int(not task.done()), "in commit": int(not task.done() and self.slow.waiting)})
        for victim in asyncio.all_tasks() - {asyncio.current_task()} if manner == "all tasks" else [task]:
            victim.cancel()
        deadline = time.monotonic() + PATIENCE
        while manner == "repeatedly" and time.monotonic() < deadline and task.cancel():
            await asyncio.sleep(random.choice([0, 0.001, 0.005]))
        return counts

    async def trial(self, form: str, name: str, manner: str | None) -> Counter[str]:
        """The connection stays open until the rival has ended, so that closing it cures nothing."""
        inside = threading.Event()
        async with opened(self.driver, self.url, form, self.slow) as db:
            rival = asyncio.get_running_loop().run_in_executor(self.thread, self.observe, form, name, inside)
            began = time.monotonic()
            task = asyncio.create_task(transact(form, db, self.store, name, self.number, inside))
            counts = await self.cancel(task, manner) if manner else Counter()
            await asyncio.wait([task], timeout=PATIENCE)
            assert task.done(), f"{name} does not end"
            self.seconds = self.seconds if manner else time.monotonic() - began
            inside.set()
            await asyncio.wait([rival], timeout=LEFT_AFTER + 1)
            counts["left"] += not rival.done()
        counts.update(await rival)
        error = None if task.cancelled() else task.exception()
        counts["wrong"] += not task.cancelled() and (error is not None or counts["committed"] != 1)
        if form != CONTROL and (faults := [fault for fault in FAULTS if counts[fault]]):
            print(f"{name}, cancelled {manner}: {', '.join(faults)} ({error!r})", file=sys.stderr)
        return counts

    async def run(self, form: str, wanted: int) -> Counter[str]:
        """Two transactions that are not cancelled tell how long one takes. A control goes on until it is caught."""
        counts: Counter[str] = Counter()
        for turn in range(10 * wanted + 50):
            manner = random.choice(["once"] if form == CONTROL else MANNERS) if turn >= 2 else None
            found = await self.trial(form, f"{self.driver}, {form}, {turn}", manner)
            counts.update(found if found["cancelled"] else {fault: found[fault] for fault in FAULTS})
            if counts["left"] or (counts["cancelled"] >= wanted and (form != CONTROL or counts["early"])):
                return counts
        sys.exit(f"bank-cancel: {self.driver}, {form}: too few cancellations took effect, so this run proves nothing")


def serve(number: int, driver: str, url: str, store_url: str, wanted: int) -> dict[str, Counter[str]]:
    with ExitStack() as stack:
        teller = Teller(stack, number, driver, url, store_url)
        results = {form: asyncio.run(teller.run(form, wanted)) for form in FORMS}
        return results | {CONTROL: asyncio.run(teller.run(CONTROL, max(wanted // 4, 4)))}


def run(kind: str, wanted: int) -> dict[str, dict[str, Counter[str]]]:
    """The drivers of a database run side by side."""
    with server(kind) as url, server("redis") as store_url, closing(connect(url)) as db:
        holdfast.install_guards(db)
        with unguarded(db):
            execute(db, "CREATE TABLE account (id INTEGER PRIMARY KEY, balance BIGINT)")
            execute(db, "INSERT INTO account VALUES (0, 0), (1, 0)")
        with ProcessPoolExecutor(2, processes(*PRELOADED)) as pool:
            runs = {d: pool.submit(serve, n, d, url, store_url, wanted) for n, d in enumerate(DRIVERS[kind])}
            return {driver: results.result() for driver, results in runs.items()}


def show(title: str, counts: Counter[str]) -> None:
    print(f"{title:42}" + "".join(f"{counts[column]:10}" for column in COLUMNS), flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, epilog=LEGEND)
    parser.add_argument("--transactions", type=int, default=1000, help="the least number to cancel, without controls")
    parser.add_argument("--databases", nargs="+", choices=DRIVERS, default=list(DRIVERS))
    options = parser.parse_args()
    rows = len(FORMS) * sum(len(DRIVERS[kind]) for kind in options.databases)
    print(" " * 42 + "".join(f"{column:>10}" for column in COLUMNS), flush=True)
    guarded: Counter[str] = Counter()
    control: Counter[str] = Counter()
    for kind in options.databases:
        for driver, results in run(kind, -(-options.transactions // rows)).items():
            for form, counts in results.items():
                show(f"{kind:12}{driver:11}{form}", counts)
                (control if form == CONTROL else guarded).update(counts)
    show("all guarded", guarded)
    show("all controls: a plain lock", control)
    if any(guarded[fault] for fault in FAULTS):
        sys.exit("bank-cancel: a lock was left or released early, or a transaction ended wrongly")
    if not guarded["in commit"]:
        sys.exit("bank-cancel: no commit was cancelled, so this run proves nothing")


if __name__ == "__main__":
    main()
