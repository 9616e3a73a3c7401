# SPDX-License-Identifier: MIT
"""Holders of a transaction lock are killed, frozen or lose power, while other processes deposit into the same account.
No deposit may be lost, and each call of those others must finish."""

import os
import signal
import socket
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack, closing, suppress
from pathlib import Path

import psycopg
import pymysql

import harness
from deaths import TAKE_OVER, prepared_server
from depositor import deposit, locked, open_database
from machine import lose_power
from servers import BOUND, PATIENCE, execute, processes, server, unguarded
from tellers import names, start

HERE = Path(__file__).parent
FAULTS = ["kill", "freeze", "power"]
COLUMNS = ["faults", "confirmed", "lost", "unfinished", *(f"{fault}, s" for fault in FAULTS)]


def suffer(fault, pipe, keeper, url, name):
    """Tell the test when the balance is read. A frozen holder later wakes, and tries to write."""

    def strike():
        pipe.send((time.monotonic(), read(db, name)))
        if fault == "power":
            lose_power(keeper)
        os.kill(os.getpid(), signal.SIGKILL if fault == "kill" else signal.SIGSTOP)

    db = open_database(url)
    with suppress(psycopg.Error, pymysql.Error), locked(db, url, name):
        deposit(db, name, strike)


def read(db, name):
    return execute(db, f"SELECT balance FROM {name}").fetchone()[0]


def committed_balance(db, name):
    with unguarded(db):
        return read(db, name)


def seconds_blocked(stack, fault, db, url, name):
    """Return the time from a holder's fault to the next deposit."""
    keeper, _ = map(stack.enter_context, socket.socketpair())
    ours, theirs = processes().Pipe()
    holder = start(stack, suffer, fault, theirs, keeper, url, name)
    assert ours.poll(PATIENCE), "the holder did not get its lock"
    struck_at, balance = ours.recv()
    harness.until(lambda: committed_balance(db, name) > balance, timeout=BOUND, pause=0.01)
    seconds = time.monotonic() - struck_at
    if fault == "freeze":
        os.kill(holder.pid, signal.SIGCONT)
    holder.join(PATIENCE)
    return seconds


def released_environment(folder):
    scripts = HERE.parents[1] / "compat/released"
    source = subprocess.check_output([scripts / "build-release"], text=True).strip()
    subprocess.run([scripts / "unpack-wheel", source, folder], check=True)
    return os.environ | {"PYTHONPATH": folder}


def start_depositor(stack, url, name, kind, environment):
    command = [sys.executable, "-B", HERE / "depositor.py", url, name, kind]
    process = subprocess.Popen(command, env=environment, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
    stack.enter_context(process)
    stack.callback(process.kill)
    assert process.stdout.readline() == "ready\n"
    return process


def run(title, url, kinds, rounds):
    """Print one row. Return the lost deposits and the unfinished calls."""
    name = next(names)
    with closing(open_database(url)) as db, ExitStack() as stack:
        with unguarded(db):
            execute(db, f"CREATE TABLE {name} AS SELECT 0 AS balance")
        crowd = [start_depositor(stack, url, name, *kind) for kind in kinds]
        waits = [[seconds_blocked(stack, fault, db, url, name) for _ in range(rounds)] for fault in FAULTS]
        time.sleep(1)
        confirmed, unfinished = zip(*(map(int, each.communicate(timeout=PATIENCE)[0].split()) for each in crowd))
        lost = sum(confirmed) - read(db, name)
    assert all(confirmed), "a process has made no deposit"
    longest = [f"{max(seconds):.2f}" for seconds in waits if seconds]
    show(title, [rounds * len(FAULTS), sum(confirmed), lost, sum(unfinished), *longest])
    return lost, sum(unfinished)


def show(title, cells):
    print(f"{title:32}" + "".join(f"{cell:>12}" for cell in cells), flush=True)


def run_all(rounds, silence):
    """Print the table, and yield what went wrong. The times are the longest from a fault to the next deposit."""
    print()
    show("transaction locks", COLUMNS)
    with server("redis") as store, tempfile.TemporaryDirectory() as folder:
        released = released_environment(folder)
        locks, old = [("lock", None)] * 2, [(store, released), ("lock", released)]
        for kind in TAKE_OVER:
            with prepared_server(kind, silence) as url:
                for title, kinds in (kind, locks * 2), (f"{kind}, beside the release", locks + old):
                    if any(run(title, url, kinds, rounds)):
                        yield f"bank: a deposit under a transaction lock is lost or unfinished on {title}"
                if run(f"{kind}, without a lock", url, [("none", None)] * 4, 0)[0] <= 0:
                    yield "bank: a control lost nothing, so this run proves nothing"
