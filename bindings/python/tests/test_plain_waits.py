# SPDX-License-Identifier: MIT
"""A wait without a timeout ends if a kept lock may have made it endless, and only then."""

import asyncio
import contextvars
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager, nullcontext

import pytest

import holdfast
from async_databases import DEPOSIT, opened, run, through
from databases import Bank, only
from holdfast import _loss
from holdfast._guards.transactions import waits
from holdfast._plain import statements
from support import PATIENCE, in_loop

LIMIT = 0.1
EACH = only("psycopg-django", "psycopg-session", "mysqldb-django", "pymysql-session", "sqlite3-core")
ends = lambda: pytest.raises(holdfast.Deadlock, match=r"waiting for a commit.*timeout.*lock_only")  # noqa: E731


def shorten_waits(monkeypatch, limit_ms):
    monkeypatch.setattr(waits, "DEFAULT_WAIT_MS", limit_ms)
    monkeypatch.setattr(_loss, "_PATROL_MS", 20)
    _loss.signal_loss()


@pytest.fixture
def short_limit(monkeypatch):
    return lambda: shorten_waits(monkeypatch, int(LIMIT * 1000))


@contextmanager
def rival(name, seconds=None):
    """Hold the name through another client, for the block or for so many seconds."""
    with holdfast.Store(server_timeout=10) as other:
        lock = other.lock(name, lock_only=True)
        contextvars.Context().run(lock.acquire)
        timer = threading.Timer(seconds or PATIENCE, lock.release)
        timer.start()
        try:
            yield
        finally:
            timer.cancel()
            timer.join()


def forget_locks(bank):
    """Before the first lock of a process, nothing hears Django's statements."""
    if bank.layer == "django":
        bank.db.execute_wrappers.clear()
        vars(statements._this_thread).clear()


@EACH
@pytest.mark.parametrize("step", ["write", "row lock", "lock_in", "join"])
@pytest.mark.parametrize("is_first_lock", [True, False])
def test_it_ends_in_a_transaction_that_others_may_wait_for(bank, local, name, short_limit, step, is_first_lock):
    with bank.begun(), local.lock(name):
        pass
    if is_first_lock:
        forget_locks(bank)
    with rival(name), bank.begun():
        if step in ("lock_in", "join"):
            holdfast.lock_in(bank.db, name + "b") if step == "lock_in" else local.lock(name + "b").join(bank.db)
        else:
            bank.run(DEPOSIT if step == "write" or bank.dialect == "sqlite" else "SELECT 1 FROM account FOR UPDATE")
        short_limit()
        with ends() as raised:
            (local.lock(name) if is_first_lock else local.all(name, name + "c")).acquire()
        assert isinstance(raised.value, holdfast.Busy)
        with pytest.raises(holdfast.Busy, match="lock_only"), local.lock(name, timeout=0):
            pass


@EACH
@pytest.mark.parametrize("case", ["read", "earlier transaction", "lock_only", "timeout"])
def test_any_other_wait_goes_on(bank, local, name, short_limit, case):
    short_limit()
    with bank.begun(), local.lock(name):
        bank.deposit()
    options = {"lock_only": {"lock_only": True}, "timeout": {"timeout": PATIENCE}}.get(case, {})
    with rival(name, 4 * LIMIT), bank.begun():
        if case != "earlier transaction":
            bank.value("SELECT balance FROM account") if case == "read" else bank.deposit()
        with local.lock(name, **options) as lock:
            assert lock.owned()


@only("psycopg-django", "psycopg-session")
@pytest.mark.parametrize("between", ["nothing", "statement", "another lock"])
def test_a_loop_of_short_waits_ends_too_unless_it_does_other_work(bank, local, name, short_limit, between):
    short_limit()
    with rival(name, None if between == "nothing" else 5 * LIMIT), bank.begun():
        bank.deposit()
        with ends() if between == "nothing" else nullcontext():
            while not local.lock(name).acquire(timeout=LIMIT / 2):
                if between == "statement":
                    bank.deposit()
                elif between == "another lock":
                    with local.lock(name + "b"):
                        pass


@only("psycopg-django")
def test_the_server_tells_what_came_before_the_first_lock(bank, local, name, short_limit):
    short_limit()
    forget_locks(bank)
    with rival(name, 4 * LIMIT), bank.begun():
        bank.value("SELECT balance FROM account")
        assert local.lock(name).acquire()


@only("psycopg-django", "psycopg-session")
def test_a_thread_that_works_for_the_transaction_does_not_hang(bank, local, name, short_limit):
    short_limit()
    with ThreadPoolExecutor() as pool, bank.begun():
        with local.lock(name):
            bank.deposit()
        with ends():
            pool.submit(local.lock(name).acquire).result(PATIENCE)


@only("psycopg-session")
def test_the_transaction_of_another_thread_does_not_end_it(bank, local, name, short_limit):
    short_limit()
    lock = local.lock(name)
    with rival(name, 4 * LIMIT), bank.begun():
        bank.deposit()
        waiter = threading.Thread(target=lock.acquire, context=contextvars.Context())
        waiter.start()
        waiter.join(PATIENCE)
    assert lock.held


@only("psycopg-django", "psycopg-session")
def test_the_job_of_a_pool_goes_on_beside_an_unrelated_transaction(bank, local, name, short_limit):
    short_limit()
    with ThreadPoolExecutor() as pool, bank.begun():
        with local.lock(name + "b"):
            bank.deposit()
        with rival(name, 4 * LIMIT):
            assert pool.submit(contextvars.Context().run, local.lock(name).acquire).result(PATIENCE)


@only("psycopg-django", "psycopg-session")
def test_a_job_that_has_the_context_of_the_transaction_does_not_hang(bank, local, name, short_limit):
    short_limit()
    with ThreadPoolExecutor() as pool, rival(name), bank.begun():
        with local.lock(name + "b"):
            bank.deposit()
        with ends():
            pool.submit(contextvars.copy_context().run, local.lock(name).acquire).result(PATIENCE)


@only("psycopg-django", "psycopg-session")
@pytest.mark.parametrize("is_released", [True, False])
def test_it_goes_on_while_the_holder_works(bank, local, name, monkeypatch, is_released):
    shorten_waits(monkeypatch, 1500)
    with ThreadPoolExecutor() as pool:
        with bank.begun(), ExitStack() as block:
            block.enter_context(local.lock(name))
            bank.deposit()
            waiter = pool.submit(local.lock(name).acquire)
            if is_released:
                block.close()
            for _ in range(40):
                time.sleep(0.05)
                if is_released:
                    bank.deposit()
        assert waiter.result(PATIENCE)


@only("psycopg-session")
def test_a_transaction_that_a_dependency_has_handed_on_may_be_the_callers(bank, local, name, short_limit):
    short_limit()
    contextvars.copy_context().run(bank.deposit)
    with rival(name), ends():
        local.lock(name).acquire()


@only("psycopg-session")
def test_it_goes_on_if_such_a_transaction_ends_meanwhile(bank, local, name, monkeypatch):
    shorten_waits(monkeypatch, 2000)
    contextvars.copy_context().run(bank.deposit)
    commit = threading.Timer(0.1, bank.db.commit)
    with rival(name, 2.5):
        commit.start()
        assert local.lock(name).acquire()
    commit.join()


@through("session")
@pytest.mark.parametrize("tasks", [(1, 1), (2,)])
@in_loop
async def test_a_second_task_of_the_request_does_not_hang(bank, way, local, name, short_limit, tasks):
    async def step():
        async with local.lock(name):
            await run(db, DEPOSIT)

    short_limit()
    async with opened(bank, way) as db:
        with ends():
            for steps in tasks:
                await asyncio.gather(*(step() for _ in range(steps)))


@only("psycopg-django", "psycopg-session")
def test_a_cycle_through_a_row_ends(bank, local, name, short_limit):
    def print_label(own):
        with holdfast.Store(server_timeout=10) as store, own.begun():  # a client of its own, as in another process
            with store.lock(name):
                own.run("INSERT INTO account VALUES(2, 0)")
            halfway.wait(PATIENCE)
            own.run(f"{DEPOSIT} WHERE id = 1")

    def work():
        with closing(Bank(f"{bank.driver}-{bank.layer}", bank.url)) as own:
            print_label(own)

    short_limit()
    halfway = threading.Barrier(2)
    with ThreadPoolExecutor() as pool:
        other = pool.submit(work)
        with ends(), bank.begun():
            bank.deposit()
            halfway.wait(PATIENCE)
            time.sleep(LIMIT)
            local.lock(name).acquire()
        other.result(PATIENCE)
    assert bank.outside("SELECT sum(balance) FROM account") == 1
