# SPDX-License-Identifier: MIT
"""The Python worker of the settlement. workers.py describes its commands."""
import contextlib
import sys

import holdfast
import psycopg


def settle(lock, order, point):
    def step(name):
        if name == point:
            print("paused", flush=True)
            sys.stdin.readline()
        with lock.transaction(db) if lock else db.transaction():
            return db.execute(f"SELECT settlement_{name}(%s)", [order]).fetchone()[0]

    with lock or contextlib.nullcontext():
        if step("begin") == 0:
            step("charge")
        step("finish")


for line in sys.stdin:
    command, *words = line.rstrip("\n").split("\t")
    status = "ok"
    try:
        if command == "open":
            store = holdfast.Store(words[0], watchdog=int(words[1]) / 1000)
        elif command == "connect":
            db = psycopg.connect(words[1])
        elif command == "settle":
            settle(store.lock(f"settle:{words[0]}") if words[2] == "locked" else None, *words[:2])
    except (holdfast.Stale, holdfast.LockLost):
        status = "HF_STALE"
    print(status, flush=True)
