# SPDX-License-Identifier: MIT
"""Each job is killed once and then run again. With its mark in the transaction, it must have exactly one effect."""

import argparse
import os
import random
import signal
import sys
import time

import holdfast
from servers import BOUND, DATABASES, PATIENCE, connect, execute, processes, server, unguarded


def effect(db, name):
    execute(db, "INSERT INTO effects VALUES (%s, %s)", name, os.getpid())
    return str(os.getpid()).encode()


def mark_in_transaction(store, db, name):
    with store.once(name, timeout=BOUND).transaction(db) as job:
        if not job.done:
            job.result = effect(db, name)
    return job.result


def mark_in_store(store, db, name):
    with store.once(name, timeout=BOUND, keep=3600) as job:
        if not job.done:
            with unguarded(db):
                job.result = effect(db, name)
    return job.result


def work_until_killed(work, store_url, db_url, name, share):
    """Have the kernel kill this process after a share of the time that a job takes. SIGALRM has no handler."""
    store, db = holdfast.Store(store_url, server_timeout=10), connect(db_url)
    for practice in range(2):
        began = time.monotonic()
        work(store, db, f"practice-{practice}-{name}")
    signal.setitimer(signal.ITIMER_REAL, max(1e-6, share * (time.monotonic() - began)))
    work(store, db, name)
    os._exit(0)


def effects(db, name):
    with unguarded(db):
        return [str(pid).encode() for (pid,) in execute(db, "SELECT pid FROM effects WHERE name = %s", name)]


def run(work, store_url, db_url, jobs):
    """Return how many killed jobs had committed, their effects in the end, and how many went wrong or stayed busy."""
    db, killed, committed, total, wrong, unfinished = connect(db_url), 0, 0, 0, 0, 0
    with holdfast.Store(store_url, server_timeout=10) as store:
        while killed < jobs:
            name = os.urandom(8).hex()
            process = processes().Process(
                target=work_until_killed, args=(work, store_url, db_url, name, random.random())
            )
            process.start()
            process.join(PATIENCE)
            if process.exitcode == 0:
                continue  # the job was faster than the timer
            assert process.exitcode == -signal.SIGALRM
            killed += 1
            try:
                result = work(store, db, name)
            except holdfast.Busy:
                unfinished += 1
                continue
            found = effects(db, name)
            committed += str(process.pid).encode() in found
            total += len(found)
            wrong += found != [result]
    return committed, total, wrong, unfinished


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--jobs", type=int, default=1000, help="killed jobs on each database")
    parser.add_argument("--controls", type=int, default=200, help="the same, with the mark only in the lock's store")
    options = parser.parse_args()
    wrong, unfinished = {mark_in_transaction: 0, mark_in_store: 0}, 0
    print(f"{'':32}{'killed':>14}{'after commit':>14}{'effects':>14}{'wrong':>14}{'unfinished':>14}", flush=True)
    for kind in DATABASES:
        with server("sqlite") as store_url, server(kind) as db_url:
            db = connect(db_url)
            holdfast.install_guards(db)
            with unguarded(db):
                execute(db, "CREATE TABLE effects (name VARCHAR(40), pid INTEGER)")
                execute(db, "CREATE INDEX effects_by_name ON effects (name)")
            for work, jobs in (mark_in_transaction, options.jobs), (mark_in_store, options.controls):
                row = run(work, store_url, db_url, jobs)
                wrong[work] += row[-2]
                unfinished += row[-1]
                cells = "".join(f"{cell:14}" for cell in (jobs, *row))
                print(f"{kind:12}{work.__name__.replace('_', ' '):20}{cells}", flush=True)
    if wrong[mark_in_transaction] > 0:
        sys.exit("kills: a job has no effect, two effects, or the result of another run")
    if unfinished:
        sys.exit(f"kills: a job was still busy {BOUND} s after its runner was killed")
    if wrong[mark_in_store] == 0:
        sys.exit("kills: the control repeated nothing, so this run proves nothing")


if __name__ == "__main__":
    main()
