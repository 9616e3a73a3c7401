#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Prints the size of the static command and the time of one run of `true`, beside flock(1) and etcdctl lock."""

import os
import shutil
import statistics
import tempfile
import time
from pathlib import Path
from urllib.parse import urlsplit

from support import server, static_command

ROUNDS = 50


def run(command: list[str]) -> tuple[float, float]:
    """Returns the milliseconds that have passed, and those of the processor."""
    start = time.perf_counter()
    _, status, usage = os.wait4(os.posix_spawn(command[0], command, {"ETCDCTL_API": "3"}), 0)
    assert status == 0, command
    return 1000 * (time.perf_counter() - start), 1000 * (usage.ru_utime + usage.ru_stime)


def main() -> None:
    holdfast, flock, etcdctl = str(static_command()), str(shutil.which("flock")), str(shutil.which("etcdctl"))
    with tempfile.TemporaryDirectory() as folder, server("redis") as (redis, _), server("etcd") as (etcd, _):
        commands = {
            "flock": [flock, f"{folder}/lock"],
            "holdfast run, SQLite": [holdfast, "run", "--store", f"sqlite://{folder}/locks.db", "name", "--"],
            "holdfast run, Redis": [holdfast, "run", "--store", redis, "name", "--"],
            "holdfast run, etcd": [holdfast, "run", "--store", etcd, "name", "--"],
            "etcdctl lock": [etcdctl, "--endpoints", urlsplit(etcd).netloc, "lock", "other", "--"],
        }
        rounds = [{name: run([*words, "/bin/true"]) for name, words in commands.items()} for _ in range(ROUNDS)]
    print(f"{f'median of {ROUNDS}':22}{'MB':>6}{'ms':>8}{'ms of the processor':>22}")
    for name, words in commands.items():
        passed, processor = (statistics.median(each[name][column] for each in rounds) for column in (0, 1))
        print(f"{name:22}{Path(words[0]).stat().st_size / 1e6:6.2f}{passed:8.1f}{processor:22.1f}")


if __name__ == "__main__":
    main()
