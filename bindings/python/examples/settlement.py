# SPDX-License-Identifier: MIT
"""Settles repeated requests on eight processes, and charges each order once. The locks are in $HOLDFAST_STORE."""

import csv
import re
import sqlite3
import sys
from collections import Counter
from contextlib import closing
from multiprocessing import Pool

import holdfast

CHARGED, DECLINED, MAX_CENTS = 1, 2, 4000
SCHEMA = """PRAGMA journal_mode = WAL;
CREATE TABLE IF NOT EXISTS settlement_entries(id VARCHAR(24) NOT NULL, answer INTEGER, amount_cents BIGINT);
CREATE INDEX IF NOT EXISTS settlement_entries_by_id ON settlement_entries(id);"""


def read_requests(path: str) -> list[tuple[str, int]]:
    """Two spellings of one order, such as 700001 and 700001.0, would be two charges."""
    requests = []
    with open(path, encoding="utf-8-sig", errors="replace", newline="") as file:
        rows = csv.DictReader(file, restval="", strict=True)
        if not {"order", "amount_cents"} <= set(rows.fieldnames or ()):
            raise ValueError(f"{path}:1: name the columns order and amount_cents, in UTF-8 and with commas")
        for row in rows:
            order, cents = row["order"].strip(), row["amount_cents"].strip()
            if None in row or not re.fullmatch(r"[\w-]+ 0*[1-9]\d{0,17}", f"{order} {cents}", re.ASCII):
                raise ValueError(f"{path}:{rows.line_num}: give each column one value: an id, and whole cents")
            requests.append((order, int(cents)))
    return requests


def settle(ledger: str, order: str, cents: int, tries: int = 3) -> str:
    lock = holdfast.lock(f"settle:{order}", timeout=90)
    try:
        with closing(sqlite3.connect(ledger, timeout=60)) as db, lock.transaction(db):
            entries = db.execute("SELECT * FROM settlement_entries WHERE id = ?", (order,))
            if entries.fetchall():
                return "already settled"
            answer = DECLINED if cents > MAX_CENTS else CHARGED
            row = (order, answer, cents, lock.fence)[: len(entries.description)]  # ledgers of 0.1 have the fence
            db.execute(f"INSERT INTO settlement_entries VALUES({','.join('?' * len(row))})", row)
            return "settled" if answer == CHARGED else "declined"
    except holdfast.Stale:  # this process has stalled beyond its lease
        if tries == 1:
            raise
        return settle(ledger, order, cents, tries - 1)


def main(requests_path: str, ledger: str) -> int:
    requests = [(ledger, order, cents) for order, cents in read_requests(requests_path)]
    with Pool(8) as pool, closing(sqlite3.connect(ledger, timeout=60)) as db:
        db.executescript(SCHEMA)
        holdfast.install_guards(db)
        print(dict(sorted(Counter(pool.starmap(settle, requests, chunksize=1)).items())))
        counts = Counter(order for (order,) in db.execute("SELECT id FROM settlement_entries"))
    entries = [counts[order] for order in {order for _, order, _ in requests}]
    print(f"{len(entries)} orders, {entries.count(0)} unsettled, {sum(n > 1 for n in entries)} charged twice")
    return any(n != 1 for n in entries)


if __name__ == "__main__":
    try:
        sys.exit(main(*sys.argv[1:]) if len(sys.argv) == 3 else "usage: settlement.py REQUESTS.csv LEDGER.db")
    except (OSError, ValueError, csv.Error, sqlite3.Error, holdfast.Error) as error:
        sys.exit(f"settlement: {error}")
