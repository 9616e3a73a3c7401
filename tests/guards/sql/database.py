# SPDX-License-Identifier: MIT
"""A connection to the database under test. It is in autocommit until begin()."""

import re
import secrets
import sqlite3
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor, wait
from typing import Any
from urllib.parse import urlsplit

import psycopg2
import pymysql
from support import DAY, RESOURCE, ROOT, output, schema

DIALECT = urlsplit(RESOURCE).scheme
LEVELS = ["READ UNCOMMITTED", "READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"]
if DIALECT == "sqlite":
    LEVELS = ["DEFERRED", "IMMEDIATE"]
PARTS = re.split(r"---- (\w+)\n", (ROOT / "src/guards" / DIALECT / "statements.sql").read_text())
STATEMENTS = dict(zip(PARTS[1::2], PARTS[2::2]))


def apply_schema(url: str, text: str = "") -> None:
    at = urlsplit(url)
    shells = {
        "postgresql": ["psql", "-Xq", "-v", "ON_ERROR_STOP=1", url],
        "mysql": ["mariadb", "--no-defaults", "--skip-ssl", f"-h{at.hostname}", f"-P{at.port}", "-uapp", at.path[1:]],
        "sqlite": ["sqlite3", "-bail", "-cmd", ".timeout 60000", at.path],
    }
    output(*shells[DIALECT], input=text or schema(DIALECT))


def blocked(call: Callable[[], Any]) -> Future[Any]:
    """Starts a call that must wait for another transaction."""
    future = ThreadPoolExecutor(1).submit(call)
    assert not wait([future], 0.15).done, future.result()
    return future


class Session:
    def __init__(self, url: str, **options: Any) -> None:
        at = urlsplit(url)
        self.url = url
        self.connection: Any
        if DIALECT == "postgresql":
            self.connection = psycopg2.connect(url)
            self.connection.autocommit = True
        elif DIALECT == "mysql":
            self.connection = pymysql.connect(
                host=at.hostname, port=at.port, user=at.username, database=at.path[1:], autocommit=True, **options
            )
        else:
            self.connection = sqlite3.connect(at.path, timeout=60, isolation_level=None, check_same_thread=False)

    def __call__(self, sql: str, *parameters: object) -> list[Any]:
        """Runs SQL, or the guards' statement of that name."""
        if sql == "once" and DIALECT != "sqlite":
            return self.write_mark(*parameters)
        sql = STATEMENTS.get(sql, sql)
        cursor = self.connection.cursor()
        if DIALECT == "sqlite":
            cursor.execute(sql, parameters)
        else:
            cursor.execute(re.sub(r"\?|\$\d", "%s", sql), parameters or None)
        return list(cursor.fetchall()) if cursor.description else []

    def write_mark(self, key: Any, request: Any, keep_ms: Any) -> list[Any]:
        """A scope without work. It fails with the codes of SQLite's "once", so that tests can serve all three."""
        nonce, hex_key = secrets.token_hex(16), key.encode().hex()
        rows = self("open", nonce, "-", hex_key, request or "-", keep_ms, 60_000)
        state = (self("answer") if DIALECT == "mysql" else rows)[0][0].removeprefix(f"hf1:{nonce}:")
        if state != "run":
            raise RuntimeError(f"{'LK007' if state in ('mismatch', 'unfinished') else 'LK006'}: {state}")
        return self("close", nonce, hex_key, b"paid".hex())

    def begin(self, level: str = "") -> None:
        if level and DIALECT == "mysql":
            self(f"SET TRANSACTION ISOLATION LEVEL {level}")
            level = ""
        self(f"BEGIN ISOLATION LEVEL {level}" if level and DIALECT == "postgresql" else f"BEGIN {level}")

    def rollback(self) -> None:
        if DIALECT != "sqlite" or self.connection.in_transaction:
            self("ROLLBACK")

    def transact(self, sql: str, *parameters: object, level: str = "", deposit: bool = False) -> None:
        """Retries once after a serialization failure."""
        for last in (False, True):
            self.begin(level)
            try:
                self(sql, *parameters)
                if deposit:
                    self.deposit()
                self("COMMIT")
                return
            except Exception as error:
                self.rollback()
                if last or not re.search("could not serialize|Record has changed", str(error)):
                    raise

    def guard(self, stamp: str) -> None:
        self.transact("guard", stamp)

    def balance(self) -> int:
        return int(self("SELECT balance FROM account WHERE id = 1")[0][0])

    def deposit(self) -> None:
        self("UPDATE account SET balance = ? WHERE id = 1", self.balance() + 10)

    def count(self, table: str) -> int:
        return int(self(f"SELECT count(*) FROM {table}")[0][0])

    def age_guards(self, days: float) -> None:
        change = {
            "postgresql": f"used_at = used_at - interval '{days} days'",
            "mysql": f"used_s = used_s - {int(days * DAY)}",
            "sqlite": f"used_at = used_at - {days}",
        }
        self(f"UPDATE holdfast_guards SET {change[DIALECT]}")


def dump(session: Session, *options: str) -> str:
    at = urlsplit(session.url)
    if DIALECT == "sqlite":
        return output("sqlite3", at.path, " ".join([".dump", *options]))
    if DIALECT == "postgresql":
        folder = session("SELECT setting FROM pg_config WHERE name = 'BINDIR'")[0][0]
        return output(f"{folder}/pg_dump", session.url, *options)
    program = session("SELECT @@basedir")[0][0] + "/bin/mysqldump"
    server = [f"-h{at.hostname}", f"-P{at.port}", "-uapp"]
    return output(program, "--no-defaults", "--loose-set-gtid-purged=OFF", *server, at.path[1:], *options)
