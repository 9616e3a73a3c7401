# SPDX-License-Identifier: MIT
"""Processes that make deposits, one step at a time."""

import itertools
import random
import time
from contextlib import suppress

import holdfast
from accounts import LowFence, open_account
from servers import BOUND, PATIENCE, processes

LEASE = 1
ACQUIRED, READ, WRITTEN, ENDED = range(4)
names = (f"account{number}" for number in itertools.count())


def deposit(account, lock, one_transaction, reach, amount=1):
    if one_transaction:
        with account.transaction(lock):
            balance = account.read(lock)
            reach(READ)
            account.write(lock, balance + amount)
            reach(WRITTEN)
        return
    with account.transaction(lock):
        balance = account.read(lock)
    reach(READ)
    with account.transaction(lock):
        account.write(lock, balance + amount)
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
            except holdfast.Busy:
                outcome = "unfinished"
            with suppress(holdfast.LockLost, holdfast.Unreachable):
                lock.release()
            pipe.send((ENDED, outcome))


def start(stack, target, *arguments):
    process = processes().Process(target=target, args=arguments)
    process.start()
    stack.callback(process.join)
    stack.callback(process.kill)
    return process


class Teller:
    """The test's side of a process that runs serve()."""

    def __init__(self, stack, counts, *arguments):
        self.pipe, theirs = processes().Pipe()
        self.process = start(stack, serve, theirs, *arguments)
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


def finish(tellers, seconds=BOUND):
    """Count the calls that do not reach their step within the bound. Return whether all have."""
    in_time = arrive(tellers, seconds)
    for teller in tellers:
        teller.counts["unfinished"] += teller.step < teller.allowed
    return in_time
