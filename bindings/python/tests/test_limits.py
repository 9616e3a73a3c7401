# SPDX-License-Identifier: MIT
"""One limit bounds all waits of a call, and the database is pruned without a job."""

import itertools
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import holdfast
from databases import only, scratch
from holdfast._guards.transactions import steps, sweep
from support import PATIENCE


@only("sqlite3-session")
@pytest.mark.parametrize("option", ["timeout", "within"])
def test_it_bounds_the_wait_for_the_lock(bank, local, name, option):
    def call(form):
        with pytest.raises(holdfast.Busy):
            form(bank.deposit)()

    limit = {option: 0.05}
    forms = (
        local.lock(name).transaction(bank.db, **limit),
        holdfast.once_in(bank.db, name, lock=local.lock(name), **limit),
        local.once(name + "job").transaction(bank.db, local.lock(name), **limit),
    )
    with ThreadPoolExecutor() as pool, local.lock(name):
        for form in forms:
            pool.submit(call, form).result(PATIENCE)


@only("psycopg-plain", "pymysql-plain")
@pytest.mark.parametrize("limit", ["none", "infinite", "of the lock"])
def test_the_wait_in_the_database_always_ends(bank, local, name, monkeypatch, limit):
    monkeypatch.setattr(steps, "DEFAULT_WAIT_MS", 1000 * 10 * PATIENCE if limit == "of the lock" else 50)
    lock = local.lock(name, timeout=0.5 if limit == "of the lock" else None)
    form = lock.transaction(bank.db, within=float("inf") if limit == "infinite" else None)
    with ThreadPoolExecutor() as pool, bank.rival() as rival:
        holdfast.lock_in(rival.db, name)
        with pytest.raises(holdfast.Busy):
            pool.submit(form(bank.deposit)).result(PATIENCE)


@only("sqlite3-plain")
def test_retries_share_it_and_the_work_does_not_use_it(bank, local, name, monkeypatch):
    limits, start = [], steps.Flow.start

    def note_limit(flow, subject):
        limits.append(flow.unused_ms())
        time.sleep(0.1)  # as if the database were busy
        start(flow, subject)

    def work():
        if len(limits) < 4:
            raise holdfast.SerializationFailure("again")

    monkeypatch.setattr(steps.Flow, "start", note_limit)
    local.lock(name).transaction(bank.db, within=PATIENCE, retries=3)(work)()
    assert all(later <= earlier - 90 for earlier, later in itertools.pairwise(limits))
    flow = steps.Flow(None, None, bank.db, (), 50, awaited=False, lock_only=False)
    flow.begin_block()
    before = flow.unused_ms()
    time.sleep(0.1)
    assert flow.unused_ms() == before
    flow._end_block()


@only("pymysql-plain", "pymysql-session", "mysqldb-django")
@pytest.mark.parametrize("form", ["once_in", "transaction", "lock_in"])
def test_mysql_is_swept_after_some_calls(bank, local, name, monkeypatch, form):
    monkeypatch.setattr(sweep, "draw", lambda rows: rows)
    with scratch(bank) as new:
        holdfast.once_in(new.db, "old")(new.deposit)()
        new.outside("UPDATE holdfast_done SET expires_at = '2001-01-01'")
        if form == "lock_in" and bank.layer != "plain":
            with new.begun():
                holdfast.lock_in(new.db, name)
                new.deposit()
        else:
            (holdfast.once_in(new.db, name) if form == "once_in" else local.lock(name).transaction(new.db))(
                new.deposit
            )()
        assert new.outside("SELECT count(*) FROM holdfast_done WHERE name = 'old'") == 0 and new.balance == 2
        holdfast.prune_guards(new.db)  # it raises if a transaction was left open


@only("pymysql-session", "mysqldb-django")
def test_the_calls_of_a_transaction_share_one_sweep(bank, name, monkeypatch):
    sweeps = []

    async def pay(debtor, execute):
        sweeps.append(debtor.owed_rows)

    monkeypatch.setattr(sweep, "draw", lambda rows: rows)
    monkeypatch.setattr(sweep, "pay", pay)
    with bank.begun():
        holdfast.lock_in(bank.db, name, name + "b", name + "c")
        holdfast.once_in(bank.db, name)(lambda: bytes(5 * sweep.BYTES_PER_ROW))()
    assert sweeps == [3 + 1 + 5]
