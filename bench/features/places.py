# SPDX-License-Identifier: MIT
"""The private servers of one store, with their tables, on loopback and behind proxies that delay and count."""

import subprocess
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

import servers
from table import REPLICATED, ROWS

DISTANCES = ("loopback", "1ms")


class Place(NamedTuple):
    store: str
    database: str  # "-" if there is none
    proxies: tuple[subprocess.Popen[bytes], ...] = ()

    def requests(self) -> int:
        total = 0
        for proxy in self.proxies:
            assert proxy.stdin and proxy.stdout
            proxy.stdin.write(b"?")
            total += int(proxy.stdout.readline())
        return total


def run_sql(url: str, script: str) -> str:
    at = urlsplit(url)
    mariadb = ["mariadb", "--no-defaults", "-N", f"-h{at.hostname}", f"-P{at.port}", f"-u{at.username}", at.path[1:]]
    client = mariadb if at.scheme == "mysql" else ["psql", "-XAtq", "-v", "ON_ERROR_STOP=1", url]
    return subprocess.check_output(client, input=script, text=True, timeout=300)


def sum_of_balances(url: str) -> int:
    return int(run_sql(url, "SELECT (SELECT sum(balance) FROM account) + sum(balance) FROM protected_account"))


def create_tables(url: str, holdfast: Path) -> None:
    dialect = urlsplit(url).scheme
    script = subprocess.check_output([holdfast, "schema", "--guards", dialect], text=True)
    for table in "account", "protected_account":
        script += f"\nCREATE TABLE {table} (id INT PRIMARY KEY, owner INT, balance BIGINT);"
        script += f"\nINSERT INTO {table} VALUES {', '.join(f'({n + 1}, 0, 0)' for n in range(ROWS))};\n"
    if dialect == "mysql":
        rule = ["--protect", "protected_account", "--lock", "CONCAT('owner:', ROW.owner)"]
        script += subprocess.check_output([holdfast, "schema", *rule, dialect], text=True)
    else:
        script += "SELECT holdfast_protect('protected_account', $$'owner:' || ROW.owner$$);"
    run_sql(url, script)


@contextmanager
def started(store: str, with_database: bool, build: Path, holdfast: Path, folder: Path) -> Iterator[Place]:
    """If the store is a database, it also has the data. Beside Redis, the data is in PostgreSQL."""
    server = "redis" if store == REPLICATED else store
    with ExitStack() as stack:
        url, database = stack.enter_context(servers.private(build, server, False, folder)), "-"
        if with_database:
            database = (
                stack.enter_context(servers.private(build, "postgresql", False, folder)) if store == "redis" else url
            )
            create_tables(database, holdfast)
        yield Place(url, database)


@contextmanager
def replica_of(url: str, distance: str, build: Path, folder: Path) -> Iterator[None]:
    master = link = servers.Redis(url).port
    with ExitStack() as stack:
        replica = servers.Redis(stack.enter_context(servers.private(build, "redis", False, folder)))
        if distance == "1ms":
            link = stack.enter_context(servers.delayed(f"{build}/bench/peers/peers_delay_proxy", master, 1000, True))
        servers.query(master, b"CONFIG SET repl-diskless-sync-delay 0\r\n", b"\r\n")
        servers.query(replica.port, f"REPLICAOF 127.0.0.1 {link}\r\n".encode(), b"\r\n")
        give_up = time.monotonic() + 60
        while ":1" not in servers.query(master, b"SET replicated 1\r\nWAIT 1 200\r\n", b":"):
            if time.monotonic() > give_up:
                raise SystemExit("the replica has not confirmed a write within a minute")
        yield


@contextmanager
def at_distance(near: Place, store: str, distance: str, build: Path, folder: Path) -> Iterator[Place]:
    with ExitStack() as stack:
        if store == REPLICATED:
            stack.enter_context(replica_of(near.store, distance, build, folder))
        urls, proxies = {near.store: near.store, near.database: near.database}, []
        for url in sorted(urls.keys() - {"-"}) if distance == "1ms" else ():
            port = urlsplit(url).port
            argv = [f"{build}/bench/peers/peers_delay_proxy", str(port), "1000", "count"]  # it ends with its input
            proxy = stack.enter_context(
                subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
            )
            assert proxy.stdout
            urls[url] = url.replace(f":{port}", f":{int(proxy.stdout.readline())}")
            proxies.append(proxy)
        yield Place(urls[near.store], urls[near.database], tuple(proxies))
