#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Measures what released names leave in each store, and what idle waiting processes cost its servers.

Each name has 42 bytes, and is locked and released once. Kubernetes gets a hundredth of the names, and `etcdctl lock` a
thousandth. What they leave is the growth of Redis's memory, of a database's tables, of ZooKeeper's data, of etcd's
database before a compaction, or of the list of Leases.

Each waiter is one `holdfast run`, or one process of the other lock. The bytes are those of both directions. The
processor time includes what the servers spend without any client; on SQLite it is that of the clients.

Kubernetes runs only if it is named, and needs $HF_KUBE_APISERVER. See docs/reference/bench.md.
"""

import argparse
import json
import os
import re
import shlex
import ssl
import subprocess
import sys
import time
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from urllib.parse import parse_qsl, urlsplit

import queues
import redis
import servers
import service

import harness

PEERS = {"redis-py": "redis", "etcdctl": "etcd"}
ROWS = [
    "redis",
    "redis-py",
    "redis-cluster",
    "redlock",
    "postgresql",
    "mysql",
    "zookeeper",
    "etcd",
    "etcdctl",
    "sqlite",
]
NAME_DIVISORS = {"kubernetes": 100, "etcdctl": 1000}
REDIS_PY = "import redis, sys\nwith redis.from_url(sys.argv[1]).lock(sys.argv[2], timeout=600): sys.stdin.read()"
BATCH = 50
IDLE_S, PATIENCE_S = 10, 90


def output(*argv: str) -> str:
    return subprocess.check_output(argv, text=True, timeout=PATIENCE_S)


def ports(url: str) -> list[int]:
    return [int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", url)]


def etcdctl(url: str) -> list[str]:
    return ["etcdctl", f"--endpoints=127.0.0.1:{ports(url)[0]}"]


def lease_bytes(url: str) -> int:
    at = urlsplit(url)
    login = dict(parse_qsl(at.query))
    request = urllib.request.Request(
        f"https://{at.netloc}/apis/coordination.k8s.io/v1/namespaces{at.path}/leases",
        headers={"Authorization": f"Bearer {Path(login['token-file']).read_text().strip()}"},
    )
    opener = urllib.request.OpenerDirector()  # without a proxy
    opener.add_handler(urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=login["ca"])))
    with opener.open(request, timeout=PATIENCE_S) as reply:
        return len(reply.read())


def stored_bytes(store: str, url: str) -> int:
    if store == "sqlite":
        return Path(urlsplit(url).path).stat().st_size
    if store == "postgresql":
        return int(output("psql", "-XAt", url, "-c", "SELECT pg_database_size(current_database())"))
    if store == "mysql":
        database, use = servers.Database(url), f"USE {urlsplit(url).path[1:]}"
        analyze = "ANALYZE TABLE " + ", ".join(database.run(f"{use}; SHOW TABLES").split())
        size = "SELECT sum(data_length + index_length) FROM information_schema.tables WHERE table_schema = schema()"
        return int(database.run(f"{use}; {analyze}; {size}").split()[-1])
    if store == "zookeeper":
        return int(servers.ZooKeeper(url).metric("zk_approximate_data_size"))
    if store == "etcd":
        return int(json.loads(output(*etcdctl(url), "endpoint", "status", "-w", "json"))[0]["Status"]["dbSize"])
    if store == "kubernetes":
        return lease_bytes(url)
    return sum(int(servers.Redis(f"redis://127.0.0.1:{port}").info("used_memory")) for port in ports(url))


def lock_with_agent(command: Path, url: str, names: list[str]) -> None:
    with subprocess.Popen([command, "serve"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as agent:

        def ask(requests: list[dict[str, object]]) -> None:
            assert agent.stdout
            print(*map(json.dumps, requests), sep="\n", file=agent.stdin, flush=True)
            for _ in requests:
                if '"HF_OK"' not in (reply := agent.stdout.readline()):
                    sys.exit(f"the agent has failed on {url}: {reply}")

        ask([{"id": 1, "op": "hello", "version": 1, "url": f"{url}{'&' if '?' in url else '?'}server-timeout=20s"}])
        for first in range(0, len(names), BATCH):
            batch = list(enumerate(names[first : first + BATCH], first + 1))
            ask([{"id": 2 * number, "op": "mutex", "names": [name]} for number, name in batch])
            ask([{"id": 2 * number + 1, "op": "release", "of": 2 * number} for number, _ in batch])


def lock_each(command: Path, row: str, url: str, names: list[str]) -> None:
    if row == "redis-py":
        with redis.Redis.from_url(url) as client:
            for name in names:
                with client.lock(name, timeout=30):
                    pass
    elif row == "etcdctl":
        for name in names:
            output(*etcdctl(url), "lock", name, "true")
    else:
        lock_with_agent(command, url, names)


def measure_names(options: argparse.Namespace, row: str, url: str) -> str:
    store, count = PEERS.get(row, row), options.names // NAME_DIVISORS.get(row, 1)
    lock_each(options.command, row, url, ["first"])
    before = stored_bytes(store, url)
    forgets = options.forget_fences and row in ("redis", "redlock")
    own_url = f"{url}{'&' if '?' in url else '?'}forget-fences=yes" if forgets else url
    lock_each(options.command, row, own_url, [f"order:{number:036}" for number in range(count)])
    if row in ("redis-cluster", "redlock"):
        time.sleep(35)  # notes and tombstones last for up to a lease
    return f"{(stored_bytes(store, url) - before) / 1e6:.3f} MB for {count:,}"


def waiter_argv(options: argparse.Namespace, row: str, url: str) -> list[str]:
    """The process holds the lock until its input ends."""
    if row == "redis-py":
        return [sys.executable, "-c", REDIS_PY, url, "leader"]
    if row == "etcdctl":
        return [*etcdctl(url), "lock", "leader", "--", "sh", "-c", "cat /proc/$PPID/fd/0"]  # it passes no input on
    return [str(options.command), "run", "--store", url, "--server-timeout", "20s", *options.run, "leader", "cat"]


@contextmanager
def process_of(argv: list[str]) -> Iterator[subprocess.Popen[bytes]]:
    with subprocess.Popen(argv, stdin=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def pids_of(processes: list[subprocess.Popen[bytes]]) -> set[int]:
    """Includes their children, because a guardian shares its parent's connections."""
    pids = {process.pid for process in processes}
    return pids | {int(child) for pid in pids for child in Path(f"/proc/{pid}/task/{pid}/children").read_text().split()}


def traffic(pids: set[int]) -> dict[str, int]:
    """Returns the bytes of each connection that these processes have open."""
    sockets = re.findall(r"(\S+ +\S+) +users:.*?pid=(\d+).*\n(.*)", output("ss", "-Htinp", "state", "established"))
    return {
        " ".join(ends.split()): sum(map(int, re.findall(r"bytes_(?:acked|received):(\d+)", details)))
        for ends, pid, details in sockets
        if int(pid) in pids
    }


def measure_idling(clients: set[int], server: set[int]) -> list[str]:
    bytes_before, before = traffic(clients), queues.read_clocks(server)
    time.sleep(IDLE_S)
    bytes_after, after = traffic(clients), queues.read_clocks(server)
    seconds = after.wall_s - before.wall_s
    moved = sum(total - bytes_before.get(ends, 0) for ends, total in bytes_after.items())
    return [str(len(bytes_after)), f"{moved / seconds / 1000:.1f}", f"{100 * after.since(before) / seconds:.1f}"]


def serve_all(processes: list[subprocess.Popen[bytes]]) -> str:
    began = time.monotonic()
    for process in reversed(processes):
        assert process.stdin
        process.stdin.close()
    while any(process.poll() is None for process in processes) and time.monotonic() < began + PATIENCE_S:
        time.sleep(0.1)
    served = sum(process.poll() == 0 for process in processes)
    return f"{served} in {time.monotonic() - began:.1f} s"


def measure_waiters(options: argparse.Namespace, row: str, url: str, count: int) -> list[str]:
    with ExitStack() as stack:
        processes = []
        for _ in range(count):
            processes.append(stack.enter_context(process_of(waiter_argv(options, row, url))))
            time.sleep(options.stagger)
        if row != "sqlite":
            harness.until(lambda: len(traffic(pids_of(processes))) >= count, "the processes connect", PATIENCE_S)
        time.sleep(20 if row == "kubernetes" else 3)  # there, a waiter stops watching at its first renewal
        clients = pids_of(processes)
        server = clients if row == "sqlite" else set(queues.descendants(os.getpid())) - clients
        return [*measure_idling(clients, server), serve_all(processes)]


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    add = parser.add_argument
    add("build", type=lambda text: service.folder_with("tests/lib/with_store", text), help="a build with the tests")
    add("--stores", type=lambda text: service.store_names(text, [*ROWS, "kubernetes"]), default=ROWS)
    add("--names", metavar="N", type=int, default=100_000, help="default: 100000")
    add("--processes", nargs="*", metavar="N", type=int, default=[10, 100], help="with the holder; default: 10 100")
    add("--stagger", metavar="SECONDS", type=float, default=0.1, help="between their starts; default: 0.1")
    add("--forget-fences", action="store_true", help="give Redis and Redlock that option")
    add("--run", metavar="OPTIONS", type=shlex.split, default=[], help="for `holdfast run`, as in --run=--fair")
    options = parser.parse_args()
    options.command = options.build / "cli/holdfast"
    return options


def main() -> None:
    options = parse_options()
    print(f"The last four cells are for {' / '.join(map(str, options.processes))} processes.\n")
    print("lock | left by names | connections | kB/s | % of a core | served\n--- | --: | --: | --: | --: | --:")
    for row in options.stores:
        with queues.new_store(options.build, PEERS.get(row, row)) as url:
            cells = [measure_waiters(options, row, url, count) for count in options.processes]
            columns = map(" / ".join, zip(*cells, strict=True))
            print(row, measure_names(options, row, url), *columns, sep=" | ", flush=True)


if __name__ == "__main__":
    main()
