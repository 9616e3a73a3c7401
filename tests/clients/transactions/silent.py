# SPDX-License-Identifier: MIT
"""Holders of all languages go silent, beside transactions that are just as silent but still have their locks."""
import time
from concurrent.futures import ThreadPoolExecutor

import holdfast

from database import connect, execute
from progress import LEASE_S, SILENCE_S, holder_freezes
from trial import Trial, Wrong

SILENT_HOLDERS = 50
SLOW_THREADS, SLOW_CALLS = 25, 40
GATEWAY_S = SILENCE_S + 2.5  # the pause in a healthy transaction


def freeze_holders(bench, count):
    times = []
    for _ in range(count):
        times.append(holder_freezes(Trial(bench)))
        bench.end_cell()
    return times


def deposit_slowly(database, store):
    """Returns the balance. A call whose transaction is ended raises its error."""
    account = database.new_account()
    with connect(database.url) as connection:
        for _ in range(SLOW_CALLS):
            with store.lock(account).transaction(connection):
                balance = execute(connection, f"SELECT balance FROM account WHERE id = '{account}'")[0][0]
                time.sleep(GATEWAY_S)
                execute(connection, f"UPDATE account SET balance = {balance + 1} WHERE id = '{account}'")
    return database.balance(account)


def pass_silent_holders(benches):
    """The benches share one database. Returns a summary."""
    database = benches[0].database
    database.take_over(SILENCE_S)
    with holdfast.Store(benches[0].options.store) as store, ThreadPoolExecutor(SLOW_THREADS + len(benches)) as pool:
        slow = [pool.submit(deposit_slowly, database, store) for _ in range(SLOW_THREADS)]
        times = sum(pool.map(lambda bench: freeze_holders(bench, SILENT_HOLDERS // len(benches)), benches), [])
        committed = sum(each.result() for each in slow)
    summary = (f"{len(times)} silent holders blocked their names for {min(times):.1f} to {max(times):.1f} s, with a "
               f"lease of {LEASE_S} s and a silence of {SILENCE_S} s; {committed} of {SLOW_THREADS * SLOW_CALLS} slow "
               "transactions have committed")
    if committed != SLOW_THREADS * SLOW_CALLS:
        raise Wrong(summary)
    return summary
