# SPDX-License-Identifier: MIT
"""Runs the quick version of bench/peers with Debian's libraries, and checks that every row has all its results.

    peers_table.py BENCH-PEERS-RUN BUILD-FOLDER
"""
import json
import os
import subprocess
import sys

ALONE = {"pair_us", "paused_us"}  # all that a baseline has if it cannot wait
WAITING = ALONE | {"names_us", "lock_bytes", "handoff_us", "herd_us"}
SERVED = WAITING | {"herd_requests", "idle_requests"}  # where the server's requests are counted
REENTRY = {"reentry_ns"}
ROWS = {
    "Redis": {"Holdfast": SERVED | REENTRY, "by hand (hiredis)": SERVED, "redis-py": SERVED},
    "Redlock": {"Holdfast": WAITING | REENTRY, "one server": ALONE, "five in sequence": ALONE},
    "ZooKeeper": {"Holdfast": SERVED | REENTRY, "Curator": SERVED | REENTRY, "Kazoo": SERVED},
    "etcd": {"Holdfast": WAITING | REENTRY, "bare requests": ALONE},
    "PostgreSQL": {"Holdfast": SERVED | REENTRY, "INSERT and DELETE": ALONE},
    "MySQL": {"Holdfast": SERVED | REENTRY, "INSERT and DELETE": ALONE},
    "One machine": {"Holdfast": WAITING | REENTRY, "flock(2)": WAITING},
}
LEFT_OUT = {"Redis": {"Redisson", "node-redlock", "redsync", "bsm/redislock", "rueidislock"}, "etcd": {"etcd's mutex"}}


def main():
    folder = os.path.join(os.environ["HF_TEST_DIR"], "peers")
    table = os.path.join(os.environ["HF_TEST_DIR"], "peers.json")
    # The --json path is relative to the caller, as in `make bench T=peers`.
    printed = subprocess.run([sys.argv[1], sys.argv[2], "--debian", "--quick", "--quiet", "--json", "peers.json"],
                             check=True, stdout=subprocess.PIPE, text=True, cwd=os.path.dirname(table),
                             env={**os.environ, "HF_TEST_DIR": folder}).stdout
    print(printed)
    with open(table, encoding="utf-8") as file:
        groups = {group["store"]: group["rows"] for group in json.load(file)}
    assert set(groups) == set(ROWS), f"groups: {sorted(groups)}"
    for store, wanted in ROWS.items():
        rows = {row["name"]: row for row in groups[store]}
        absent = {name for name, row in rows.items() if row["absent"]}
        assert absent == LEFT_OUT.get(store, set()), f"{store}: left out: {[rows[name] for name in absent]}"
        for name, keys in wanted.items():
            figures = {key: value for key, value in rows[name]["figures"].items() if value is not None}
            assert set(figures) >= keys, f"{store}: {name}: missing {keys - set(figures)}"
            assert rows[name]["version"], f"{store}: {name}: no version"
            assert all(figures[key] > 0 for key in figures if key not in ("idle_requests", "lock_bytes")), figures
            assert f"{name}  " in printed, f"{name} is not in the table"
        for name in absent:
            assert f"{name}: left out: " in printed, f"the output does not say that {name} was left out"


main()
