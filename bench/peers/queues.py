#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Measures what a short and a long queue cost the server, for each kind of lock on each store.

The waiters of several clients join the queue of one name, one after another. They idle for ten seconds, in which each
renews its place once. Then each takes the lock and releases it at once. Every fourth waiter of a read-write lock is a
writer, a semaphore has four permits, and no waiter completes the work of `once`.

The figures are the processor time of all the server's processes, or on SQLite that of the clients. They include what
the server spends without any client. The benchmark starts its own servers. See bench/README.md.

Kubernetes runs only if it is named. It needs $HF_KUBE_APISERVER, and has room for about 350 waiters.
"""

import argparse
import contextlib
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

sys.dont_write_bytecode = True

import servers  # noqa: E402
import service  # noqa: E402

STORES = ["redis", "redlock", "postgresql", "pgbouncer", "mysql", "zookeeper", "etcd", "sqlite"]
PLAIN = ["mutex", "read-write", "semaphore", "once"]
KINDS = PLAIN + [f"fair-{kind}" for kind in PLAIN]
KINDS_OF = {"redis": KINDS, "redlock": ["mutex", "read-write"]}  # the other stores are always fair


class Reading(NamedTuple):
    wall_s: float
    processor_s: dict[int, float]  # by process

    def since(self, earlier: "Reading") -> float:
        return sum(used - earlier.processor_s.get(pid, 0) for pid, used in self.processor_s.items())


def descendants(root: int) -> list[int]:
    parents = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            parents[int(stat.parent.name)] = int(stat.read_bytes().rpartition(b")")[2].split()[1])
    found = [root]
    for parent in found:
        found += [pid for pid in parents if parents[pid] == parent]
    return found[1:]


def read_clocks(pids: set[int]) -> Reading:
    used = {}
    for pid in pids:
        with contextlib.suppress(OSError):
            used[pid] = time.clock_gettime(~pid << 3 | 2)  # what clock_getcpuclockid() returns on Linux
    return Reading(time.monotonic(), used)


def measure(options: argparse.Namespace, url: str, kind: str, waiters: int) -> list[str]:
    """Returns the idle load, and the times of a grant and of a join."""
    argv = [options.build / "bench/peers/peers_queue", url, f"{kind}-{waiters}", kind, waiters, options.clients]
    readings = []
    with subprocess.Popen(list(map(str, argv)), stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0) as program:
        assert program.stdin
        assert program.stdout
        for _ in program.stdout:
            server = set(descendants(os.getpid())) - {program.pid}
            readings.append(read_clocks({program.pid} if url.startswith("sqlite:") else server))
            program.stdin.write(b"\n")
    if program.returncode != 0:
        sys.exit(f"the measurement of {waiters} waiters failed or took too long: {kind} on {url}")
    held, joined, idled, served = readings
    load = idled.since(joined) / (idled.wall_s - joined.wall_s)
    return [f"{100 * load:.1f}", *(f"{1000 * s / waiters:.2f}" for s in (served.since(idled), joined.since(held)))]


@contextlib.contextmanager
def new_store(build: Path, store: str) -> Iterator[str]:
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        folder.chmod(0o755)  # some servers run as another user
        if store == "sqlite":
            yield f"sqlite://{folder}/locks.db"
            return
        with servers.private(build, store, False, folder) as url:
            yield url


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("build", type=lambda text: service.folder_with("bench/peers/peers_queue", text), help="a build with benchmarks")
    add("--stores", type=lambda text: service.store_names(text, [*STORES, "kubernetes"]), default=STORES)
    add("--kinds", nargs="+", choices=KINDS, help="default: all that differ on the store")
    add("--waiters", nargs="+", metavar="N", type=int, default=[100, 1000], help="default: 100 1000")
    add("--clients", metavar="N", type=int, default=10, help="default: 10")
    return parser.parse_args()


def main() -> None:
    options = parse_options()
    print(f"Each cell is for {' / '.join(map(str, options.waiters))} waiters.\n")
    print("store | kind | idle, % of a core | grant, ms | join, ms\n--- | --- | --: | --: | --:")
    for store in options.stores:
        with new_store(options.build, store) as url:
            for kind in options.kinds or KINDS_OF.get(store, PLAIN):
                columns = zip(*(measure(options, url, kind, waiters) for waiters in options.waiters), strict=True)
                print(store, kind, *(" / ".join(column) for column in columns), sep=" | ", flush=True)


if __name__ == "__main__":
    main()
