# SPDX-License-Identifier: MIT
"""Each recipe of docs/guide/python.md keeps its promise to a second caller, a repeat or a late writer."""

import sqlite3
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
import redis

import holdfast
from manual import example_with
from support import PATIENCE, until, waiting

pytestmark = pytest.mark.usefixtures("holdfast_store")


def recipe(text):
    return example_with(text, "python.md")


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
    code, log = recipe("checkout"), []
    with holdfast_store.lock("order:1001", note="a rival"):
        run(code.replace("timeout=5", "timeout=0.1"), log)
    run(code, log)
    assert log[0].endswith("for a rival") and log[1:] == ["one at a time"]


def test_a_transaction_lock_loses_no_update():
    code = recipe("shop.db")
    run(code, [])
    slow = code.replace("fetchone()", "fetchone(); import time; time.sleep(0.02)")
    with ThreadPoolExecutor(4) as pool, closing(sqlite3.connect("shop.db")) as db:
        list(pool.map(lambda _: run(slow, []), range(8)))
        assert db.execute("SELECT units FROM stock").fetchall() == [(91,)]


def test_a_transaction_sees_the_earlier_holder_and_pays_once(holdfast_store):
    def deposit(log):
        db.executescript("UPDATE account SET balance = balance + 1000")

    code = recipe("bank.db").replace("(75,)", "(1075,)")
    with closing(sqlite3.connect("bank.db")) as db:
        run_behind_a_holder(holdfast_store, "account:1", code, deposit)
        assert db.execute("SELECT balance FROM account").fetchall() == [(1075,)]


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


def test_a_decorated_charge_runs_once_for_each_order():
    log = []
    charge = run(recipe("def charge"), log)["charge"]
    with pytest.raises(holdfast.Mismatch):
        charge(1, 900)
    assert log == ["charging 500 for order 1", "charging 700 for order 2"]


@pytest.mark.parametrize(("late_write", "in_file"), [("lock.replace(", "2"), ('lock.redis(r, "SET"', "3")])
def test_the_counters_refuse_a_late_writer(holdfast_store, redis_url, late_write, in_file):
    def overtake():
        holdfast_store.break_lock("counter")
        for _ in range(2):
            with ThreadPoolExecutor() as pool:
                pool.submit(run, code, []).result(PATIENCE)

    code = recipe("counter.txt").replace("redis://localhost", redis_url)
    with redis.Redis.from_url(redis_url) as server:
        server.delete("count")
        with pytest.raises(holdfast.Stale):
            exec(code.replace(late_write, f"overtake(); {late_write}"), {"overtake": overtake})
        assert Path("counter.txt").read_text() == in_file and server.get("count") == b"2"
