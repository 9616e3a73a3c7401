# SPDX-License-Identifier: MIT
"""Each recipe of docs/guide/python.md keeps its promise to a second caller, a repeat or a late writer."""

import math
import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
import redis

import holdfast
from manual import examples_of
from support import PATIENCE, ROOT, until, waiting

pytestmark = pytest.mark.usefixtures("holdfast_store")


def recipe(text):
    pages = "docs/guide/python.md", "bindings/python/examples/README.md"
    (code,) = [code for page in pages for _, code in examples_of(page) if text in code]
    return code


def run(code, log):
    """Run the code, and return its variables. The work of most recipes is a print(), which goes to the log."""
    variables = {"print": lambda *words: log.append(" ".join(map(str, words)))}
    exec(code, variables)
    return variables


def run_behind_a_holder(store, name, code, meanwhile):
    """Run the code while another caller holds the name, and pass its log to `meanwhile` once it waits."""
    log = []
    with ThreadPoolExecutor() as pool:
        with store.lock(name):
            caller = pool.submit(run, code, log)
            until(lambda: waiting(store))
            meanwhile(log)
        caller.result(PATIENCE)
    return log


def test_the_first_lock_keeps_a_second_caller_out(holdfast_store):
    code, log = recipe("still held by"), []
    with holdfast_store.lock("order:1001"):
        run(code.replace("timeout=5", "timeout=0.1"), log)
    run(code, log)
    assert log[0].startswith("still held by") and log[1:] == ["one at a time"]


def rows(file, query):
    with closing(sqlite3.connect(file)) as db:
        return db.execute(query).fetchall()


@pytest.mark.parametrize("page", ["docs/guide/python.md", "bindings/python/README.md"])
def test_a_transaction_lock_books_a_room_once(page):
    (code,) = [code for _, code in examples_of(page) if "hotel.db" in code]
    run(code.replace("12", "11"), [])
    slow = code.replace('cursor.execute("INSERT', 'import time; time.sleep(0.1); cursor.execute("INSERT')
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda _: run(slow, []), range(4)))
    assert rows("hotel.db", "SELECT room FROM booking") == [(11,), (12,)]


def test_a_transaction_sees_the_earlier_holder(holdfast_store):
    def deposit(log):
        with closing(sqlite3.connect("bank.db")) as db:
            db.executescript("UPDATE account SET balance = balance + 1000")

    run_behind_a_holder(holdfast_store, "account:1", recipe("bank.db"), deposit)
    assert rows("bank.db", "SELECT balance FROM account") == [(1105,)]


def test_a_repeated_order_is_inserted_once():
    code = recipe("shop.db")
    run(code, [])
    run(code, [])
    with pytest.raises(holdfast.Mismatch), closing(sqlite3.connect("shop.db")) as db:
        exec(code[code.index("for attempt") :].replace("30", "50"), {"db": db, "holdfast": holdfast, "math": math})
    assert rows("shop.db", "SELECT cents FROM orders") == [(30,)]


def test_refresh_sees_a_debit_from_before_the_lock():
    def debit():
        with closing(sqlite3.connect("wallets.db")) as db:
            db.executescript("UPDATE wallet SET balance = balance - 50")

    pytest.importorskip("sqlalchemy")
    code = recipe("wallets.db").replace("holdfast.lock_in(", "wallet.balance; debit(); holdfast.lock_in(")
    exec(code, {"debit": debit})
    assert rows("wallets.db", "SELECT balance FROM wallet") == [(20,)]


def test_the_invoices_go_out_once_after_a_failure():
    code, log = recipe("invoices"), []
    with pytest.raises(ZeroDivisionError):
        exec(code, {"print": lambda *words: 1 / 0})
    with ThreadPoolExecutor() as pool:
        periods = set(pool.map(lambda _: run(code, log)["job"].period, range(4)))
    assert sum(line.startswith("sending") for line in log) == len(periods)
    assert log.count("2 invoices have gone out today") == 4


def test_an_export_raises_at_its_loss():
    log = []
    run(recipe("lost.is_set"), log)
    assert log[-1].endswith(f"the export has stopped before page {len(log) - 1}")


def test_a_waiting_task_lets_other_tasks_run(holdfast_store):
    def await_the_other_order(log):
        until(lambda: log and waiting(holdfast_store) == 2)

    log = run_behind_a_holder(holdfast_store, "order:1", recipe("asyncio.gather"), await_the_other_order)
    assert log == ["settling 2", "settling 1", "settling 1"]


def test_a_decorated_payment_runs_once_for_each_order():
    example = run(recipe("def pay").replace("db.close()", ""), [])
    with closing(example["db"]):
        example["pay"](1002, 5)
        with pytest.raises(holdfast.Mismatch):
            example["pay"](1001, 90)
    assert rows("till.db", "SELECT balance FROM account") == [(65,)]


@pytest.mark.parametrize(("late_write", "in_file"), [("lock.replace(", "2"), ('lock.redis(r, "SET"', "3")])
def test_the_counters_refuse_a_late_writer(holdfast_store, redis_url, late_write, in_file):
    def overtake():
        holdfast_store.break_lock("counter")
        for _ in range(2):
            with ThreadPoolExecutor() as pool:
                pool.submit(run, code, []).result(PATIENCE)

    code = (ROOT / "bindings/python/examples/counters.py").read_text().replace("redis://localhost", redis_url)
    with redis.Redis.from_url(redis_url) as server:
        server.delete("count")
        with pytest.raises(holdfast.Stale):
            exec(code.replace(late_write, f"overtake(); {late_write}"), {"overtake": overtake})
        assert Path("counter.txt").read_text() == in_file and server.get("count") == b"2"
