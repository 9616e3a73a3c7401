# SPDX-License-Identifier: MIT
"""Measure the server's processor time for a guarded transaction, on a table with and without protection."""

import argparse
import ctypes
import statistics
import subprocess
import sys
import time
from pathlib import Path

import holdfast

sys.path.append(str(Path(__file__).resolve().parents[2] / "tests/faults/bank"))
from servers import BUILD, connect, execute, server, unguarded

FORMS = ("unprotected", "any lock", "own lock", "balance")
MANY = 10_000


def protect(db, kind, form):
    if kind == "postgresql":
        lock = None if form == "any lock" else "'owner:' || ROW.owner"
        options = ", '{update}', '{balance}'" if form == "balance" else ""
        execute(db, f"SELECT holdfast_protect('account', %s{options})", lock)
        return
    lock = ["--lock", "CONCAT('owner:', ROW.owner)"] if form != "any lock" else []
    lock += ["--operations", "update", "--column", "balance"] if form == "balance" else []
    script = subprocess.check_output([BUILD / "cli/holdfast", "schema", "--protect", "account", *lock, kind], text=True)
    for statement in script.split(" //\n")[1:-1]:
        execute(db, statement)


def prepare(url, kind, form):
    """Return a connection to a new database. The unprotected one then has no trigger for protection at all."""
    name = form.replace(" ", "_")
    with connect(url) as admin:
        if kind == "postgresql":
            admin.autocommit = True
        execute(admin, f"CREATE DATABASE {name}")
    db = connect(f"{url.rpartition('/')[0]}/{name}")
    holdfast.install_guards(db)
    with unguarded(db):
        execute(db, "CREATE TABLE account (id INT PRIMARY KEY, owner INT, balance BIGINT)")
        execute(db, "INSERT INTO account VALUES " + ", ".join(f"({number}, 7, 0)" for number in range(MANY)))
        if form != "unprotected":
            protect(db, kind, form)
    return db


def server_ms(db, kind):
    """Return the processor time so far of PostgreSQL's backend, or of all threads of MySQL."""
    with unguarded(db):
        if kind == "postgresql":
            (pid,) = execute(db, "SELECT pg_backend_pid()").fetchone()
        else:
            pid = int(Path(*execute(db, "SELECT @@datadir, @@pid_file").fetchone()).read_text())
    clock = ctypes.c_int()
    assert ctypes.CDLL(None).clock_getcpuclockid(pid, ctypes.byref(clock)) == 0
    return 1000 * time.clock_gettime(clock.value)


def measure(db, kind, lock, rows):
    calls, condition = (20, "WHERE id = 1") if rows == 1 else (2, "")
    began = server_ms(db, kind)
    for _ in range(calls):
        with lock.transaction(db):
            (balance,) = execute(db, "SELECT balance FROM account WHERE id = 1").fetchone()
            execute(db, f"UPDATE account SET balance = %s {condition}", balance + 1)
    return (server_ms(db, kind) - began) / calls


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=15)
    parser.add_argument("--databases", nargs="+", default=["postgresql", "mysql"])
    options = parser.parse_args()
    print(f"{'':12}{'rows':>7}{'unprotected, ms':>17}" + "".join(f"{form:>10}" for form in FORMS[1:]))
    for kind in options.databases:
        with server(kind) as url, holdfast.Store("memory:") as store:
            connections, lock = [prepare(url, kind, form) for form in FORMS], store.lock("owner:7")
            for rows, count in (1, 10 * options.rounds), (MANY, options.rounds):
                rounds = [[measure(db, kind, lock, rows) for db in connections] for _ in range(count)]
                plain = statistics.median(times[0] for times in rounds)
                ratios = [statistics.median(times[form] / times[0] for times in rounds) for form in (1, 2, 3)]
                print(f"{kind:12}{rows:7}{plain:17.2f}" + "".join(f"{ratio:10.2f}" for ratio in ratios), flush=True)


if __name__ == "__main__":
    main()
