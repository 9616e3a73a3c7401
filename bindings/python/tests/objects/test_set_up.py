# SPDX-License-Identifier: MIT
"""A bare import leaves SQLAlchemy alone, and a call that needs the set-up names it. Each test has its own process."""

import subprocess
import sys
from pathlib import Path

import pytest
from shop_models import address, shop_in

from databases import only
from support import PATIENCE

START = """
finders = list(__import__("sys").meta_path)
import sys, holdfast
from shop_models import *
from sqlalchemy import text
from sqlalchemy.orm import Session, selectinload
engine = create_engine(sys.argv[1])
"""
EARLIER = """
db = Session(engine, expire_on_commit=False)
cart = db.get(Wallet, CART, options=[selectinload(Wallet.lines.and_(~Line.paid))])
"""
pytestmark = only("psycopg-plain")


@pytest.fixture
def run(bank):
    def run(program):
        command = [sys.executable, "-B", "-c", START + program, address(bank, "psycopg")]
        folder = Path(__file__).parent
        done = subprocess.run(command, cwd=folder, capture_output=True, text=True, timeout=3 * PATIENCE, check=False)
        return done.stdout + done.stderr

    with shop_in(bank):
        yield run


def test_an_import_adds_no_listener(run):
    program = """
print(any([engine.dispatch.before_cursor_execute, engine.dispatch.begin, db.dispatch.before_flush]))
print(bool(Wallet.__mapper__.class_manager.dispatch.load), sys.meta_path == finders)"""
    assert run(EARLIER + program) == "False\nFalse True\n"


def test_an_object_from_before_the_set_up_fails_the_lock(run):
    program = EARLIER + "holdfast.lock_in(db, 'cart')\nprint(len(cart.lines))"
    assert "has a Wallet that Holdfast cannot reload" in (failure := run(program)) or "has a Line that" in failure
    assert "holdfast.setup_sqlalchemy()" in failure and "lock_only" in failure
    assert run("holdfast.setup_sqlalchemy()" + program) == "1\n"


def test_such_an_object_may_be_expired_or_be_left_alone(run):
    program = """
holdfast.lock_in(db, "cart", lock_only=True)
db.rollback()
holdfast.lock_in(db, "cart")
print(cart.balance)
holdfast.lock_in(db, "cart")"""
    assert run(EARLIER + program) == "100\n"


def test_a_named_object_keeps_its_filter_or_is_refused(run):
    assert "Wallet.lines (key 3) may be out of date" in run(
        EARLIER + "holdfast.lock_in(db, 'cart', refresh=[cart], lock_only=True)"
    )


def test_a_transaction_from_before_the_set_up_is_not_ended(run, name):
    program = f"""
db = Session(engine)
db.execute(text("SELECT 1"))
with holdfast.once_in(db, "{name}"):
    print("entered")"""
    assert "holdfast.setup_sqlalchemy()" in run(program)
    assert run("holdfast.setup_sqlalchemy()" + program) == "entered\n"


def test_a_job_joins_a_block_from_before_the_set_up(run, bank, name):
    program = f"""
with engine.begin() as db, holdfast.once_in(db, "{name}"):
    db.execute(text("UPDATE account SET balance = 1"))"""
    assert run(program) == "" and bank.balance == 1


def test_a_wait_ends_if_a_transaction_from_before_the_set_up_may_have_written(run, name):
    program = f"""
import threading
holdfast._guards.transactions.waits.DEFAULT_WAIT_MS = 100
rival = holdfast.Store().lock("{name}", lock_only=True)
rival.acquire()
threading.Timer(2, rival.release).start()
db = engine.connect()
db.execute(text("SELECT 1"))
print(holdfast.lock("{name}").acquire())"""
    assert "might never end" in (failure := run(program)) and "holdfast.setup_sqlalchemy()" in failure
    assert run("holdfast.setup_sqlalchemy()" + program).startswith("True\n")


def test_a_plain_lock_hears_a_connection_that_was_open_before_it(run, name):
    program = f"""
db = engine.connect()
db.execute(text("SELECT 1"))
with (lock := holdfast.lock("{name}")):
    db.execute(text("UPDATE account SET balance = 1"))
print(lock.locked())
db.commit()
print(lock.locked())"""
    assert run(program) == "True\nFalse\n"


def test_a_wait_goes_on_while_a_transaction_from_before_the_set_up_does(run, name):
    program = f"""
import threading, time
holdfast._guards.transactions.waits.DEFAULT_WAIT_MS = 1500
rival = holdfast.Store().lock("{name}", lock_only=True)
rival.acquire()
db = engine.connect()
db.execute(text("SELECT 1"))
def report():
    for _ in range(80):
        db.execute(text("SELECT pg_sleep(0.05)"))
    db.commit()
    rival.release()
threading.Thread(target=report).start()
print(holdfast.lock("{name}").acquire())"""
    assert run(program).startswith("True\n")
