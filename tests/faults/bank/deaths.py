# SPDX-License-Identifier: MIT
"""A holder's machine dies during a guarded deposit, and never returns. The next deposit must finish all the same."""

import random
import signal
import socket
import threading
from collections import Counter, defaultdict
from contextlib import ExitStack, closing, contextmanager, suppress

import holdfast
from accounts import GUARD, open_account
from machine import lose_power
from servers import BOUND, DATABASES, PATIENCE, connect, execute, server, unguarded
from tellers import ACQUIRED, ENDED, LEASE, READ, WRITTEN, Teller, arrive, deposit, finish, names, start

RESOURCES = [*DATABASES, "pgbouncer", "redis", "file"]
SAME = "the locks' database"
COLUMNS = ["deaths", "confirmed", "lost", "unfinished"]
TAKE_OVER = {"postgresql": "SELECT", "pgbouncer": "SELECT", "mysql": "CALL"}
ANYWHERE = None
MOMENTS = [WRITTEN, ANYWHERE, READ, ANYWHERE, ACQUIRED, ANYWHERE]


def work_until_dead(keeper, moment, store_url, *account_arguments):
    """These deposits are of 0, because nobody learns whether the last has committed. A stale one would still show."""

    def reach(step):
        if step == moment:
            lose_power(keeper)

    account, store = open_account(*account_arguments), holdfast.Store(store_url, server_timeout=10)
    if moment is ANYWHERE:
        threading.Timer(random.random() / 10, lose_power, [keeper]).start()
    while True:
        lock = store.lock(account.name, lease=LEASE)
        with suppress(holdfast.LockLost), lock:
            reach(ACQUIRED)
            deposit(account, lock, True, reach, amount=0)


def allow_take_over(kind, url, silence):
    with closing(connect(url)) as db:
        holdfast.install_guards(db)
        with unguarded(db):
            execute(db, f"{TAKE_OVER[kind]} holdfast_take_over({silence})")


def let_holders_die(stack, keeper, moment, store_url, accounts):
    for holder in [start(stack, work_until_dead, keeper, moment, store_url, *account) for account in accounts]:
        holder.join(PATIENCE)
        assert holder.exitcode == -signal.SIGKILL


def run(store_url, resources, rounds):
    """Return the counts for each resource. Each has an account, a lock, and a teller that survives."""
    counts = defaultdict(Counter)
    accounts = {kind: (url, next(names), GUARD) for kind, url in resources.items()}
    for account in accounts.values():
        open_account(*account).create()
    with ExitStack() as stack:
        keeper, _ = map(stack.enter_context, socket.socketpair())  # the dead connections outlast the tellers
        tellers = [Teller(stack, counts[kind], store_url, *account) for kind, account in accounts.items()]
        assert arrive(tellers)
        for turn in range(rounds):
            let_holders_die(stack, keeper, MOMENTS[turn % len(MOMENTS)], store_url, accounts.values())
            for teller in tellers:
                teller.counts["deaths"] += 1
                teller.begin(PATIENCE, ENDED)
            finish(tellers)
            if any(count["unfinished"] for count in counts.values()):
                break
    for kind, account in accounts.items():
        counts[kind]["lost"] = counts[kind]["confirmed"] - open_account(*account).read()
    return counts


def show(title, counts):
    print(f"{title:32}" + "".join(f"{sum(count[key] for count in counts):12}" for key in COLUMNS), flush=True)


@contextmanager
def prepared_server(kind, silence):
    with server(kind) as url:
        if kind in TAKE_OVER:
            allow_take_over(kind, url, silence)
        yield url


def run_all(stores, rounds, silence):
    """Print the table, and yield what went wrong. `stores` has the query of each store's URL."""
    print("\n" + " " * 32 + "".join(f"{column:>12}" for column in COLUMNS), flush=True)
    results = []
    with ExitStack() as stack:
        resources = {kind: stack.enter_context(prepared_server(kind, silence)) for kind in RESOURCES}
        for kind, query in (stores | ({"pgbouncer": ""} if "postgresql" in stores else {})).items():
            with prepared_server(kind, silence) as url:
                results.append(run(url + query, resources | ({SAME: url} if kind in TAKE_OVER else {}), rounds))
            show(f"locks in {kind}", results[-1].values())
    for kind in *RESOURCES, SAME:
        show(f"balance in {kind}", [counts[kind] for counts in results])
    everything = [count for counts in results for count in counts.values()]
    show("all", everything)
    if any(count["lost"] for count in everything):
        yield "bank: a balance is wrong after a machine has died"
    if any(count["confirmed"] != count["deaths"] for count in everything):
        yield f"bank: a deposit was not confirmed within {BOUND} s after a machine had died"
