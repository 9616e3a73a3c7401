# SPDX-License-Identifier: MIT
"""Several languages settle the same orders at once, while their processes are stopped and killed."""
import collections
import random
import signal
import time
import uuid
from concurrent.futures import ThreadPoolExecutor

from trial import Wrong
from worker import Refused

ORDERS = 200
LEASE_MS = 300
TRIES = 50
FAULTS = {"kills": 5, "stops": 10, None: 85}  # of 100 calls


def call_with(fault, worker, words):
    """Returns the outcome, which is None after a kill, and the fault if it has struck: near the start or the commit."""
    worker.start(*words, "pause")
    if random.getrandbits(1):
        if outcome := worker.advance():
            return outcome, None
        worker.resume()
    time.sleep(random.uniform(0, 0.002))
    if fault == "kills":
        worker.kill()
        return None, fault
    if fault == "stops":
        worker.signal(signal.SIGSTOP)
        time.sleep(1.5 * LEASE_MS / 1000)
        worker.signal(signal.SIGCONT)
    return worker.finish(), fault


def settle(bench, order, account, faults):
    """Repeats the call until it has a receipt."""
    for _ in range(TRIES):
        worker, receipt = bench.worker(0), f"{bench.language}-{uuid.uuid4().hex}"
        words = [f"name={account}", f"key=order:{order}", "request=1 EUR", f"lease={LEASE_MS}", f"result={receipt}",
                 f"read={account}", f"sql=INSERT INTO charge VALUES ({order}, '{receipt}')", f"write={account}"]
        outcome, fault = call_with(random.choices(list(FAULTS), FAULTS.values())[0], worker, words)
        faults.append(fault)
        if outcome is None:
            bench.retire(worker)
        elif outcome.ok:
            return outcome.text
    raise Refused(f"{bench.language} cannot settle order {order}: {outcome}")


def settle_together(benches):
    """The benches share one database. Returns a summary."""
    database, faults, told = benches[0].database, [], set()
    database("CREATE TABLE charge (id INT, receipt VARCHAR(64))")
    account = database.new_account()
    with ThreadPoolExecutor(len(benches)) as pool:
        for order in range(ORDERS):
            random.shuffle(benches)
            calls = [pool.submit(settle, bench, order, account, faults) for bench in benches]
            told |= {(order, call.result()) for call in calls}
    rows, balance = database("SELECT id, receipt FROM charge"), database.balance(account)
    winners = collections.Counter(receipt.partition("-")[0] for _, receipt in rows)
    summary = (f"{ORDERS} orders have {len(rows)} rows, {len(told)} receipts and the balance {balance}, after "
               f"{faults.count('kills')} kills and {faults.count('stops')} stops; the rows are by {dict(winners)}")
    if sorted(rows) != sorted(told) or not len(rows) == balance == ORDERS:
        raise Wrong(summary)
    return summary
