# SPDX-License-Identifier: MIT
"""The servers of bench/peers: their start, version, request count and round-trip time, and the delaying proxy."""
import contextlib
import os
import re
import socket
import statistics
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import harness


def query(port, request, until=None):
    """Sends the request and returns the reply, read to EOF or until it contains `until`."""
    with socket.create_connection(("127.0.0.1", port), timeout=5) as sock:
        sock.sendall(request)
        reply = b""
        while until is None or until not in reply:
            piece = sock.recv(65536)
            if not piece:
                break
            reply += piece
        return reply.decode("utf-8", "replace")


class Redis:
    def __init__(self, url):
        self.port = int(url.rsplit(":", 1)[1])
        self.about = f"Redis {self.info('redis_version')}, nothing is written to disk"

    def info(self, key):
        rows = query(self.port, b"INFO\r\n", b"# Keyspace").splitlines()
        return next(row.split(":", 1)[1] for row in rows if row.startswith(key + ":"))

    def requests(self):
        return int(self.info("total_reads_processed"))

    OWN_REQUESTS = 1  # reading the counter is itself a request

    def trip_us(self):
        with socket.create_connection(("127.0.0.1", self.port)) as sock:
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            return trips_us(lambda: (sock.sendall(b"PING\r\n"), sock.recv(64)))


class ZooKeeper:
    def __init__(self, url):
        self.port = int(url.removeprefix("zookeeper://").split("/")[0].rsplit(":", 1)[1])
        self.about = f"ZooKeeper {self.metric('zk_version').split('-')[0]}, one server"

    def metric(self, key):
        rows = query(self.port, b"mntr").splitlines()
        return next(row.split("\t", 1)[1] for row in rows if row.startswith(key + "\t"))

    def requests(self):
        return int(self.metric("zk_packets_received"))

    OWN_REQUESTS = 1

    def trip_us(self):
        return trips_us(lambda: query(self.port, b"ruok"))


class Database:
    """Counts statements with the database's own client. PostgreSQL has pg_stat_statements only if it is durable."""

    def __init__(self, url: str) -> None:
        at = urlsplit(url)
        if at.scheme == "mysql":
            self.OWN_REQUESTS = 2  # leaving counts too
            server = [f"-h{at.hostname}", f"-P{at.port}", f"-u{at.username}"]
            self.client = ["mariadb", "--no-defaults", *server, "-Ne"]
            self.counter = "SHOW GLOBAL STATUS LIKE 'Questions'"
        else:
            self.OWN_REQUESTS = 1
            self.client = ["psql", "-XAt", url, "-c"]
            self.counter = "SELECT sum(calls) FROM pg_stat_statements"
            self.run("CREATE EXTENSION pg_stat_statements")
        self.about = f"version {self.run('SELECT version()').removeprefix('PostgreSQL ').split()[0]}, with fsync"

    def run(self, sql: str) -> str:
        return subprocess.run([*self.client, sql], check=True, stdout=subprocess.PIPE, text=True, timeout=60).stdout

    def requests(self) -> int:
        return int(self.run(self.counter).split()[-1])


def pin_redis(url: str, cores: set[int]) -> None:
    """Confines every server of the URL to these cores."""
    for port in re.findall(r":(\d+)", url):
        os.sched_setaffinity(int(Redis(f"redis://127.0.0.1:{port}").info("process_id")), cores)


@contextlib.contextmanager
def private(build: Path | str, store: str, fsync: bool, folder: Path) -> Iterator[str]:
    """Yields the URL of a new server."""
    with harness.server(store, *(["--durable"] if fsync else []), build=build, cwd=folder) as url:
        # Otherwise Redlock's new servers would not vote for a while.
        yield url + ("?durable=yes" if store == "redlock" else "")


@contextlib.contextmanager
def delayed(proxy: str, port: int, delay_us: int, sleep: bool = False) -> Iterator[int]:
    """Yields a port that leads to `port` with a delay in each direction. c/delay_proxy.c explains `sleep`."""
    argv = ["setpriv", "--pdeathsig", "KILL", "--", proxy, str(port), str(delay_us), *(["sleep"] if sleep else [])]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as process:
        assert process.stdout
        try:
            yield int(process.stdout.readline())
            if process.poll() is not None:
                raise SystemExit("the proxy ended during the measurement")
        finally:
            process.kill()


def trips_us(trip):
    took = []
    for _ in range(200):
        began = time.perf_counter_ns()
        trip()
        took.append((time.perf_counter_ns() - began) / 1000)
    return statistics.median(took)
