# SPDX-License-Identifier: MIT
"""A planned move to another server while jobs are at work: freeze the old one, copy it, and move the address.

usage: switchover_by_copy.py postgresql|mysql BUILD

The jobs use an account that may override the freeze. As with a name in the DNS, their open connections stay with the
old server.
"""
import contextlib
import sys
import time
from pathlib import Path

from harness import Relay
from jobs import Jobs, traffic
from servers import PATIENCE_S, Server, tool, until

KIND, BUILD = sys.argv[1:]
HOLDFAST = Path(BUILD, "cli/holdfast").resolve()
SHORT_LEASE_S = 4  # the freeze outlasts it
LONG_LEASE_S = 60  # it outlasts the freeze

FREEZES = {
    "postgresql": [
        ["ALTER SYSTEM SET default_transaction_read_only = on", "SELECT pg_reload_conf()"],
        ["ALTER DATABASE postgres SET default_transaction_read_only = on"],
    ],
    "mysql": [["SET GLOBAL read_only = 1"]],
}


def make_read_only(server, statements):
    """PostgreSQL lets a transaction commit that has begun before the freeze, so the operator waits for those."""
    for statement in statements:
        server.sql(statement)
    if KIND == "postgresql":
        older = f"SELECT count(*) FROM pg_stat_activity WHERE xact_start < '{server.sql('SELECT now()')}'"
        until(lambda: server.sql(older) == "0", "the older transactions end")


def dump(server):
    if KIND == "postgresql":
        return tool("pg_dump", server.url)
    tables = [f"holdfast_{table}" for table in ("lock", "claim", "mark", "meta")]
    return tool("mariadb-dump", *server.mysql_options(), "--single-transaction", "--hex-blob", "locks", *tables)


def start_leader(jobs):
    jobs.may_end.add("leader")
    jobs.start("run", "leader", "--standby", lease_s=SHORT_LEASE_S, until_file="over")


def start_work(jobs, old):
    jobs.call("wait", "invoices", "invoices")
    for _ in range(2):
        start_leader(jobs)
        jobs.start("run", "backup", until_file="over")
        jobs.start("once", "invoices", "--quiet", until_file="copied")
    for name in ("leader", "backup", "invoices", "busy", "order-1"):
        jobs.await_count("begin", name)
    until(lambda: old.sql("SELECT COUNT(*) FROM holdfast_claim WHERE name = 'backup'") == "2", "a waiter queues")


def switch(jobs, address, old, new, freeze):
    make_read_only(old, freeze)
    new.sql(dump(old))
    jobs.finish("copied")  # the mark of this work cannot be in the copy
    jobs.start("once", "reminders", "--quiet")
    time.sleep(SHORT_LEASE_S + 1)
    address.target = new.port


def go_on(jobs):
    """Callers that come after the move never reach the old server."""
    start_leader(jobs)
    jobs.start("run", "backup")
    for key in sorted(jobs.keys - {"invoices"}):
        jobs.start("once", key, "--quiet")
    jobs.start("once", "invoices", "--quiet").wait(PATIENCE_S)
    jobs.await_count("begin", "leader", 2)
    jobs.await_count("begin", "busy", jobs.count("begin", "busy") + 5)


def passes(freeze):
    with contextlib.ExitStack() as stack:
        old, new = Server(stack, BUILD, KIND), Server(stack, BUILD, KIND)
        address = stack.enter_context(Relay(old.url))
        jobs = Jobs(stack, HOLDFAST, address.url, LONG_LEASE_S)
        jobs.start("once", "set-up").wait(PATIENCE_S)
        with traffic(jobs, busy_lease_s=10):  # a release that fails costs the next caller a lease
            start_work(jobs, old)
            switch(jobs, address, old, new, freeze)
            go_on(jobs)
        jobs.finish("over")
        return jobs.report(freeze[0])


if __name__ == "__main__":
    results = [passes(freeze) for freeze in FREEZES[KIND]]
    sys.exit(0 if all(results) else 1)
