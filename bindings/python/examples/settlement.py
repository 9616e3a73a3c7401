# SPDX-License-Identifier: MIT
"""Settles repeated requests on eight processes, and charges each order once. The locks are in $HOLDFAST_STORE."""

import csv
import sys
from collections import Counter
from multiprocessing import Pool

import holdfast
from ledger import Ledger, StaleFence


def settle(ledger: Ledger, order: str, cents: int) -> str:
    while True:
        try:
            with holdfast.lock(f"settle:{order}", timeout=3) as lock:
                if ledger.status(order, lock.fence):  # from here on, the ledger refuses earlier holders
                    return "already settled"
                return ledger.charge(order, cents, lock.fence)
        except holdfast.Busy:
            return "processing"
        except (holdfast.LockLost, StaleFence):
            continue  # this process stalled beyond its lease; the ledger knows the outcome


def main(requests_path: str, ledger_path: str) -> int:
    ledger = Ledger(ledger_path)
    with open(requests_path, newline="") as file:
        requests = [(ledger, row["order"], int(row["amount_cents"])) for row in csv.DictReader(file)]
    with Pool(8) as pool:
        print(dict(Counter(pool.starmap(settle, requests, chunksize=1))))
    entries = [ledger.entries(order) for order in {order for _, order, _ in requests}]
    print(f"{len(entries)} orders, {entries.count(0)} unsettled, {sum(n > 1 for n in entries)} charged twice")
    return any(n != 1 for n in entries)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit("usage: settlement.py REQUESTS.csv LEDGER.db")
    sys.exit(main(*sys.argv[1:]))
