# SPDX-License-Identifier: MIT
"""Times the settlement of orders in C, with the locks in Redis and the data in PostgreSQL, each behind a delay.

Each process settles one new order after another: it locks the account, reads and writes its balance, records the order,
commits with fsync, and releases. The version by hand has no guard. It locks with SET NX PX, tries again after 25 to
75 ms, checks the order's status in its transaction, and releases with a script. hf_transact() has the order as its key,
which makes that check needless; one row has the check all the same. The methods take turns, and each figure is the
median of the rounds.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import tempfile
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path
from statistics import median, quantiles
from typing import NamedTuple
from urllib.parse import urlsplit

import servers

METHODS = {
    "by-hand": "by hand, without a guard",
    "key": "`hf_transact()`",
    "fair": "`hf_transact()`, with a fair lock",
    "check": "`hf_transact()`, and the check too",
}
TABLES = """;
CREATE TABLE account (id text PRIMARY KEY, balance bigint NOT NULL);
CREATE TABLE orders (id text PRIMARY KEY, status text NOT NULL);
INSERT INTO account SELECT 'account:' || n, 0 FROM generate_series(0, 99) n;
"""


class Figures(NamedTuple):
    rate: float
    p99_ms: float


@contextmanager
def distant(options: argparse.Namespace, kind: str) -> Iterator[str]:
    with tempfile.TemporaryDirectory(dir=options.build) as folder:
        Path(folder).chmod(0o755)  # the server may run as another user
        with servers.private(options.build, kind, kind != "redis", Path(folder)) as url:
            port, proxy = urlsplit(url).port or 0, f"{options.build}/bench/peers/peers_delay_proxy"
            with servers.delayed(proxy, port, options.delay, sleep=True) as far_port:
                yield url.replace(f":{port}", f":{far_port}")


def psql(url: str, script: str) -> str:
    return subprocess.check_output(["psql", "-XAtq", "-vON_ERROR_STOP=1", url], input=script, text=True, timeout=60)


def times_of(process: subprocess.Popen[str]) -> list[int]:
    output, _ = process.communicate(timeout=600)
    if process.returncode:
        raise SystemExit("a process has failed")
    return [int(line) for line in output.split()]


def measure(options: argparse.Namespace, method: str, urls: list[str], accounts: int) -> Figures:
    program = [f"{options.build}/bench/peers/peers_settle", method, *urls]
    commands = [[*program, f"account:{n % accounts}", str(options.seconds)] for n in range(options.processes)]
    processes = [subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) for argv in commands]
    for process in processes:
        assert process.stdout
        process.stdout.readline()
    with ThreadPoolExecutor(len(processes)) as pool:
        each = list(pool.map(times_of, processes))
    times_us = [time for times in each for time in times]
    p99_us = quantiles(times_us, n=100, method="inclusive")[-1]
    return Figures(1e6 * len(times_us) / max(sum(times) for times in each), p99_us / 1000)


def compare(options: argparse.Namespace, urls: list[str], accounts: int) -> None:
    rounds = [[measure(options, method, urls, accounts) for method in METHODS] for _ in range(options.rounds)]
    medians = [Figures(*map(median, zip(*of_method))) for of_method in zip(*rounds)]
    print(f"\n{'different accounts' if accounts > 1 else 'one account'} | orders/s | ratio | p99, ms | ratio")
    print("--- | --: | --: | --: | --:")
    for title, (rate, p99_ms) in zip(METHODS.values(), medians):
        print(f"{title} | {rate:.0f} | {rate / medians[0].rate:.2f} | {p99_ms:.0f} | {p99_ms / medians[0].p99_ms:.2f}")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("build", type=os.path.abspath)
    parser.add_argument("--processes", type=int, default=8)
    parser.add_argument("--seconds", type=int, default=5, help="of one method in one round")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--delay", type=int, default=1000, help="microseconds in each direction")
    options = parser.parse_args()
    schema = subprocess.check_output([f"{options.build}/cli/holdfast", "schema", "--guards", "postgresql"], text=True)
    print(f"{options.processes} processes, {options.delay} us each way; the machine's load is {os.getloadavg()[0]:.1f}")
    with distant(options, "redis") as redis, distant(options, "postgresql") as database:
        psql(database, schema + TABLES)
        for accounts in options.processes, 1:
            compare(options, [redis, database], accounts)
        if psql(database, "SELECT sum(balance) = (SELECT count(*) FROM orders) FROM account") != "t\n":
            raise SystemExit("the balances do not match the orders")


if __name__ == "__main__":
    main()
