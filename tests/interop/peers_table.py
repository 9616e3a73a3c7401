# SPDX-License-Identifier: MIT
"""Runs the quick version of bench/peers with Debian's libraries, and checks that every row has all its results.

    peers_table.py BENCH-PEERS-RUN BUILD-FOLDER
"""
import json
import os
import subprocess
import sys

COMMON = {"pair_us", "names_us", "lock_bytes", "handoff_us", "herd_us"}
SERVED = {"herd_requests", "idle_requests"}  # only for stores with a server
ROWS = {
    "Redis": {"Holdfast": SERVED | {"reentry_ns"}, "by hand (hiredis)": SERVED, "redis-py": SERVED},
    "ZooKeeper, and etcd": {"Holdfast": SERVED | {"reentry_ns"}, "Curator": SERVED | {"reentry_ns"}, "Kazoo": SERVED},
    "One machine": {"Holdfast": {"reentry_ns"}, "flock(2)": set()},
}
LEFT_OUT = {"Redis": {"Redisson", "node-redlock", "redsync", "bsm/redislock", "rueidislock"},
            "ZooKeeper, and etcd": {"etcd's mutex"}, "One machine": set()}


def main():
    folder = os.path.join(os.environ["HF_TEST_DIR"], "peers")
    table = os.path.join(os.environ["HF_TEST_DIR"], "peers.json")
    # The run changes directory, but the --json path must stay relative to the caller, as in `make bench-peers`.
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
        assert absent == LEFT_OUT[store], f"{store}: left out: {[rows[name] for name in absent]}"
        for name, more in wanted.items():
            figures = {key: value for key, value in rows[name]["figures"].items() if value is not None}
            assert set(figures) >= COMMON | more, f"{store}: {name}: missing {(COMMON | more) - set(figures)}"
            assert rows[name]["version"], f"{store}: {name}: no version"
            assert all(figures[key] > 0 for key in figures if key not in ("idle_requests", "lock_bytes")), figures
            assert f"{name}  " in printed, f"{name} is not in the table"
        for name in absent:
            assert f"{name}: left out: " in printed, f"the output does not say that {name} was left out"


main()
