# SPDX-License-Identifier: MIT
"""Runs bench/peers/service.py briefly on PostgreSQL, and checks that every row has all its results.

    service_table.py SERVICE-PY BUILD-FOLDER
"""
import json
import os
import subprocess
import sys

BY_HAND = ["INSERT and DELETE", "advisory locks"]


def check_group(group: dict, printed: str) -> None:
    ours, *by_hand, spring = group["rows"]
    assert [row["name"] for row in by_hand] == BY_HAND and spring["absent"] == "not fetched", group
    for row in (ours, *by_hand):
        assert not row["absent"] and row["version"] and list(row["rates"]) == ["1", "64", "512"], row
    assert 0 <= ours["lost"] <= 100, ours  # Holdfast has timeouts, so a busy machine may fail its calls
    for row in by_hand:
        assert row["failed"] == 0 and row["lost"] is None, row
        assert 0 < row["rates"]["1"][0] < 1000 / 4, row  # a pair crosses the proxy four times
    assert printed.count(f"\n{group['store']}  ") == 2, "the store's table or its row of ratios is missing"


def main() -> None:
    table = os.path.join(os.environ["HF_TEST_DIR"], "service.json")
    options = "--stores postgresql --debian --fsync no --delay 1 --rounds 1 --scale 0.01".split()
    printed = subprocess.run([sys.executable, *sys.argv[1:], *options, "--json", table], check=True,
                             stdout=subprocess.PIPE, text=True).stdout
    print(printed)
    with open(table, encoding="utf-8") as file:
        (group,) = json.load(file)
    check_group(group, printed)


main()
