# SPDX-License-Identifier: MIT
"""The benchmarks' servers: their start, version and request count, and the delaying proxy."""
import contextlib
import socket
import subprocess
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
