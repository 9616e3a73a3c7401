# SPDX-License-Identifier: MIT
"""The simulated payment gateway of examples/settlement/ledger.c, on the same tables.

It refuses a fence below the highest that it has seen for an order. It does not deduplicate: each accepted call charges.
"""

import sqlite3
import time
from collections.abc import Iterator
from contextlib import closing, contextmanager

CHARGED, DECLINED = 1, 2
MAX_CENTS = 4000
LATENCY = 0.002
SCHEMA = """
PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS settlement_seen(id VARCHAR(24) PRIMARY KEY, fence BIGINT NOT NULL);
CREATE TABLE IF NOT EXISTS settlement_entries(
    id VARCHAR(24) NOT NULL, answer INTEGER NOT NULL, amount_cents BIGINT NOT NULL, fence BIGINT NOT NULL);
CREATE INDEX IF NOT EXISTS settlement_entries_by_id ON settlement_entries(id);
CREATE TABLE IF NOT EXISTS settlement_refused(id VARCHAR(24) NOT NULL, fence BIGINT NOT NULL);
"""
RAISE_FENCE = """
INSERT INTO settlement_seen VALUES(?, ?)
ON CONFLICT(id) DO UPDATE SET fence = excluded.fence WHERE fence <= excluded.fence
"""


class StaleFence(Exception):
    pass


class Ledger:
    def __init__(self, path: str) -> None:
        self._path = path
        with self._connect() as db:
            db.executescript(SCHEMA)

    def status(self, order: str, fence: int) -> bool:
        """Return whether the order was charged or declined."""
        with self._fenced(order, fence) as db:
            return bool(db.execute("SELECT 1 FROM settlement_entries WHERE id = ?", (order,)).fetchall())

    def charge(self, order: str, cents: int, fence: int) -> str:
        answer = DECLINED if cents > MAX_CENTS else CHARGED
        with self._fenced(order, fence) as db:
            db.execute("INSERT INTO settlement_entries VALUES(?, ?, ?, ?)", (order, answer, cents, fence))
        return "settled" if answer == CHARGED else "declined"

    def entries(self, order: str) -> int:
        with self._connect() as db:
            return int(db.execute("SELECT count(*) FROM settlement_entries WHERE id = ?", (order,)).fetchone()[0])

    @contextmanager
    def _connect(self) -> Iterator[sqlite3.Connection]:
        with closing(sqlite3.connect(self._path, timeout=60, isolation_level="IMMEDIATE")) as db, db:
            db.execute("PRAGMA synchronous = OFF")
            yield db

    @contextmanager
    def _fenced(self, order: str, fence: int) -> Iterator[sqlite3.Connection]:
        time.sleep(LATENCY)
        with self._connect() as db:
            if db.execute(RAISE_FENCE, (order, fence)).rowcount:
                yield db
                return
            db.execute("INSERT INTO settlement_refused VALUES(?, ?)", (order, fence))
        raise StaleFence(f"the ledger has seen a fence above {fence} for order {order}")
