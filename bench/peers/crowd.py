#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Measures one client with thousands of waiters, or with very many held locks, on each store.

A proxy delays each direction. The benchmark starts its own servers. See bench/README.md.

On MySQL and behind a pooler, these waiters poll every 300 ms while their queues stand still. A client that cannot renew
more locks refuses further ones. ZooKeeper's limit for the size of a session is reached at about 24,000.
"""

import argparse
import subprocess
import sys

sys.dont_write_bytecode = True

import service  # noqa: E402

STORES = ["redis", "redlock", "postgresql", "pgbouncer", "mysql", "zookeeper", "etcd"]
AT_ONCE = 10**9  # releases per second


def run(options: argparse.Namespace, store: str, *arguments: object) -> list[int]:
    with service.distant_server(options, store, False) as url:
        argv = [f"{options.build}/bench/peers/peers_crowd", url, *map(str, arguments)]
        done = subprocess.run(argv, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"the measurement failed on {store}")
    return [int(word) for word in done.stdout.split()]


def waiters(options: argparse.Namespace, store: str) -> str:
    failed, median_us, p99_us = run(options, store, "waiters", options.waiters, options.rate)
    return f"{failed} failed requests; hand-over: median {median_us / 1000:.0f} ms, p99 {p99_us / 1000:.0f} ms"


def held(options: argparse.Namespace, store: str) -> str:
    refused, lost, stayed = run(options, store, "held", options.held, options.seconds)
    return f"{refused} refused, {lost} lost, {stayed} stayed after the close"


def main() -> None:
    parser = service.server_options(__doc__, STORES)
    load = parser.add_mutually_exclusive_group(required=True)
    load.add_argument("--waiters", metavar="N", type=int, help="wait for N names that another client then releases")
    load.add_argument("--held", metavar="N", type=int, help="hold N locks, and then close the client")
    parser.add_argument("--rate", type=int, default=AT_ONCE, help="releases per second (default: all at once)")
    parser.add_argument("--seconds", type=int, default=150, help="for which to hold (default: 150, or five leases)")
    options = parser.parse_args()
    service.prepare_servers(options, "crowd")
    for store in options.stores:
        print(f"{store}: {(held if options.waiters is None else waiters)(options, store)}", flush=True)


if __name__ == "__main__":
    main()
