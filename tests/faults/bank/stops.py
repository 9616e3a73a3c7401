# SPDX-License-Identifier: MIT
"""The bank test: holders are stopped in the middle of a deposit, and continue beside their successors."""

import argparse
import itertools
import os
import random
import signal
import sys
import time
from collections import Counter, defaultdict
from contextlib import ExitStack, nullcontext, suppress

import holdfast
from accounts import ALONE, FENCE, GUARD, PROTECTIONS, LowFence, open_account
from servers import DATABASES, PATIENCE, lost_in_a_failover, processes, server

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
LEASE = 1
BLOCKED = 0.2  # seconds after which a teller is taken to wait for the other one's row lock
ACQUIRED, READ, WRITTEN, ENDED = range(4)
numbers = itertools.count()


def deposit(account, lock, one_transaction, reach):
    if one_transaction:
        with account.transaction(lock):
            balance = account.read(lock)
            reach(READ)
            account.write(lock, balance + 1)
            reach(WRITTEN)
        return
    with account.transaction(lock):
        balance = account.read(lock)
    reach(READ)
    with account.transaction(lock):
        account.write(lock, balance + 1)
        reach(WRITTEN)


def serve(pipe, store_url, *account_arguments):
    """Make a deposit for each order. Report each step, and wait there if the test has allowed no further step."""

    def reach(step):
        nonlocal allowed
        pipe.send((step, None))
        while allowed <= step:
            allowed = pipe.recv()

    account = open_account(*account_arguments)
    with holdfast.Store(store_url, server_timeout=10) as store:
        pipe.send((ENDED, None))
        while True:
            if not isinstance(order := pipe.recv(), tuple):
                continue  # a permission for a deposit that was refused meanwhile
            lease, one_transaction, allowed = order
            lock = store.lock(account.name, lease=lease)
            lock.acquire()
            reach(ACQUIRED)
            try:
                deposit(account, lock, one_transaction, reach)
                outcome = "confirmed"
            except (holdfast.Stale, LowFence):
                outcome = "refused"
            with suppress(holdfast.LockLost, holdfast.Unreachable):
                lock.release()
            pipe.send((ENDED, outcome))


class Teller:
    """The test's side of a process that runs serve()."""

    def __init__(self, stack, counts, *arguments):
        self.pipe, theirs = processes().Pipe()
        self.process = processes().Process(target=serve, args=(theirs, *arguments))
        self.process.start()
        stack.callback(self.process.join)
        stack.callback(self.process.kill)
        self.counts, self.step, self.allowed = counts, -1, ENDED

    def begin(self, lease, step):
        self.step, self.allowed = -1, step
        self.pipe.send((lease, random.random() < 0.5, step))

    def allow(self, step):
        self.allowed = step
        self.pipe.send(step)

    def arrives(self, deadline):
        while self.step < self.allowed and self.pipe.poll(max(0, deadline - time.monotonic())):
            self.step, outcome = self.pipe.recv()
            self.counts[outcome] += 1
        return self.step >= self.allowed


def arrive(tellers, seconds=PATIENCE):
    deadline = time.monotonic() + seconds
    return all([teller.arrives(deadline) for teller in tellers])


def stop_holders(holders, lease):
    for teller in holders:
        teller.begin(lease, random.choice([ACQUIRED, READ, READ, WRITTEN]))
    assert arrive(holders)
    for teller in holders:
        if teller.step < WRITTEN and random.random() < 0.3:  # this one is stopped somewhere inside its next step
            teller.allow(teller.step + 1)
            time.sleep(random.random() / 2000)
        os.kill(teller.process.pid, signal.SIGSTOP)


def overtake(holders, successors, seconds):
    """Let the successors read, the old holders finish, and the successors finish. Only an overtaken stop counts."""
    for teller in successors:
        teller.begin(LEASE, ACQUIRED)
    overtaken = arrive(successors, seconds)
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
    assert arrive(holders + successors)
    return overtaken


def run(kind, query, resources, rounds, failover=False):
    """Return the counts for each resource and protection. Each of them has an account, a lock and two tellers."""
    counts, accounts, first, second = defaultdict(Counter), {}, [], []
    with server(kind) as url, ExitStack() as stack:
        for key in itertools.product(resources, PROTECTIONS):
            arguments = resources[key[0]], f"account{next(numbers)}", key[1]
            accounts[key] = open_account(*arguments)
            accounts[key].create()
            for tellers in first, second:
                tellers.append(Teller(stack, counts[key], url + query, *arguments))
        assert arrive(first + second)
        for turn in range(rounds):
            fails_over = failover and turn == 1
            with lost_in_a_failover(url) if fails_over else nullcontext():
                stop_holders(first, 10 * PATIENCE if fails_over else LEASE)
            overtaken = overtake(first, second, PATIENCE if fails_over else 10)
            assert overtaken or not fails_over, "the failover kept a lock"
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
    print(f"{title:26}{''.join(cells)}", flush=True)
    return sums


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=22, help="stops for each store, resource and protection")
    parser.add_argument("--failovers", type=int, default=6, help="every second one repeats the fences")
    parser.add_argument("--stores", nargs="*", choices=STORES, default=list(STORES))
    options = parser.parse_args()
    print(" " * 26 + "".join(f"{protection:>30}" for protection in PROTECTIONS))
    print(" " * 26 + "     stops confirmed      lost" * 3, flush=True)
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
        sys.exit("bank: a guarded balance is wrong, or took no deposit")
    if total[ALONE]["lost"] <= 0 or total[FENCE]["lost"] <= 0:
        sys.exit("bank: a control lost nothing, so this run proves nothing")


if __name__ == "__main__":
    main()
