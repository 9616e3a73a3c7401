# SPDX-License-Identifier: MIT
"""The bank test: holders are stopped in the middle of a deposit, and continue beside their successors. Then the
machines of other holders die (deaths.py), and so do holders of transaction locks (transaction_locks.py). No guarded
deposit may be lost, and each call must finish within a bound."""

import argparse
import itertools
import os
import random
import signal
import sys
import time
from collections import Counter, defaultdict
from contextlib import ExitStack, nullcontext

import deaths
import transaction_locks
from accounts import ALONE, FENCE, GUARD, PROTECTIONS, open_account
from servers import BOUND, DATABASES, PATIENCE, lost_in_a_failover, server
from tellers import ACQUIRED, ENDED, LEASE, READ, WRITTEN, Teller, arrive, finish, names

RESOURCES = [*DATABASES, "redis", "file"]
STORES = {
    "sqlite": "",
    "redis": "",
    "redis-sentinel": "",
    "redis-cluster": "",
    "redlock": "?durable=yes&fence=majority",
    "zookeeper": "?session=2s",
    "etcd": "?session=2s",
    "mysql": "",
    "postgresql": "",
}
BLOCKED = 0.2  # seconds after which a teller is taken to wait for the other one's row lock


def stop_holders(holders, lease):
    for teller in holders:
        teller.begin(lease, random.choice([ACQUIRED, READ, READ, WRITTEN]))
    assert arrive(holders)
    for teller in holders:
        if teller.step < WRITTEN and random.random() < 0.3:  # this one is stopped somewhere inside its next step
            teller.allow(teller.step + 1)
            time.sleep(random.random() / 2000)
        os.kill(teller.process.pid, signal.SIGSTOP)


def overtake(holders, successors, may_block, seconds):
    """Let the successors read, the old holders finish, and the successors finish. Only an overtaken stop counts.

    With `may_block`, a holder that is stopped within a write may block the store. Return whether all have finished.
    """
    for teller in successors:
        teller.begin(LEASE, ACQUIRED)
    if may_block:
        arrive(successors, 10)
    else:
        finish(successors, seconds)
    for teller in successors:
        teller.counts["stops"] += teller.step == ACQUIRED
        teller.allow(random.choice([READ, READ, READ, ENDED]))
    arrive(successors, BLOCKED)
    for teller in holders:
        teller.allow(ENDED)
        os.kill(teller.process.pid, signal.SIGCONT)
    arrive(holders, BLOCKED)
    for teller in successors:
        teller.allow(ENDED)
    return finish(holders + successors)


def run(kind, query, resources, rounds, failover=False):
    """Return the counts for each resource and protection. Each of them has an account, a lock and two tellers."""
    counts, accounts, first, second = defaultdict(Counter), {}, [], []
    with server(kind) as url, ExitStack() as stack:
        for key in itertools.product(resources, PROTECTIONS):
            arguments = resources[key[0]], next(names), key[1]
            accounts[key] = open_account(*arguments)
            accounts[key].create()
            for tellers in first, second:
                tellers.append(Teller(stack, counts[key], url + query, *arguments))
        assert arrive(first + second)
        for turn in range(rounds):
            fails_over = failover and turn == 1
            with lost_in_a_failover(url) if fails_over else nullcontext():
                stop_holders(first, 10 * PATIENCE if fails_over else LEASE)
            if not overtake(first, second, kind == "sqlite", BOUND + PATIENCE * fails_over):
                break
            first, second = second, first
    for key, account in accounts.items():
        with account.transaction():
            counts[key]["lost"] = counts[key]["confirmed"] - account.read()
    return counts


def show(title, results, resource=None):
    """Print one row, and return its sums by protection."""
    sums = defaultdict(Counter)
    for counts in results:
        for (kind, protection), count in counts.items():
            if resource in (None, kind):
                sums[protection].update(count)
    cells = [f"{sums[protection][key]:10}" for protection in PROTECTIONS for key in ("stops", "confirmed", "lost")]
    unfinished = sum(count["unfinished"] for count in sums.values())
    print(f"{title:26}{''.join(cells)}{unfinished:12}", flush=True)
    return sums


def run_all(options):
    """Print the table, and yield what went wrong."""
    print(" " * 26 + "".join(f"{protection:>30}" for protection in PROTECTIONS))
    print(" " * 26 + "     stops confirmed      lost" * 3 + "  unfinished", flush=True)
    results = []
    with ExitStack() as stack:
        resources = {kind: stack.enter_context(server(kind)) for kind in RESOURCES}
        for kind in options.stores:
            results.append(run(kind, STORES[kind], resources, options.rounds))
            show(f"locks in {kind}", results[-1:])
        for query in itertools.islice(itertools.cycle(["?fence=redisson", ""]), options.failovers):
            results.append(run("redis-sentinel", query, resources, 3, failover=True))
            show("failover" + (", equal fences" if query else ""), results[-1:])
    for kind in RESOURCES:
        show(f"balance in {kind}", results, kind)
    total = show("all", results)
    guarded = [counts[kind, GUARD] for counts in results for kind in RESOURCES]
    if any(count["lost"] != 0 or count["confirmed"] == 0 for count in guarded):
        yield "bank: a guarded balance is wrong, or took no deposit"
    if total[ALONE]["lost"] <= 0 or total[FENCE]["lost"] <= 0:
        yield "bank: a control lost nothing, so this run proves nothing"
    if any(count["unfinished"] for count in total.values()):
        yield f"bank: a call did not finish within {BOUND} s after a stop"


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=22, help="stops for each store, resource and protection")
    parser.add_argument("--failovers", type=int, default=6, help="every second one repeats the fences")
    parser.add_argument("--deaths", type=int, default=8, help="dead machines for each store and resource")
    parser.add_argument("--transaction-locks", type=int, default=5, help="faults of each kind for each database")
    parser.add_argument("--silence", type=int, default=2, help="seconds for holdfast_take_over(); 0 must fail")
    parser.add_argument("--stores", nargs="*", choices=STORES, default=list(STORES))
    options = parser.parse_args()
    faults = list(run_all(options)) if options.rounds else []
    if options.deaths:
        faults += deaths.run_all({kind: STORES[kind] for kind in options.stores}, options.deaths, options.silence)
    if options.transaction_locks:
        faults += transaction_locks.run_all(options.transaction_locks, options.silence)
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main()
