# SPDX-License-Identifier: MIT
"""An SQLite file in place of a server."""
import contextlib
import sqlite3
import uuid

from database import Database

# These need a proxy, two writers at once, or the routines of a server.
IMPOSSIBLE_CELLS = (r"stale-holder|paused-holder|duplicates|deadlock|kill-|cut-|round-trips|^period|prune|"
                    r"install-unchanged|sorted-stamps|stale-retries|lock-outlasts")


class SqliteFile(Database):
    dialect, is_protected = "sqlite", False

    def __init__(self, url):
        self.url = f"{url}-{uuid.uuid4().hex}"
        self("CREATE TABLE account (id TEXT PRIMARY KEY, balance INT NOT NULL)")

    def connected(self):
        return contextlib.nullcontext()

    def await_idle(self):
        self("BEGIN IMMEDIATE", "COMMIT")

    def __call__(self, *statements):
        path = self.url.removeprefix("sqlite://")
        with contextlib.closing(sqlite3.connect(path, timeout=120, isolation_level=None)) as connection:
            connection.execute("PRAGMA synchronous = OFF")
            return [connection.execute(statement).fetchall() for statement in statements][-1]
