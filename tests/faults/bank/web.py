# SPDX-License-Identifier: MIT
"""The bank test through FastAPI and Django: workers are stopped inside a request, and continue beside successors."""

import argparse
import os
import re
import signal
import socket
import sys
import threading
from collections import Counter
from concurrent.futures import Future, ThreadPoolExecutor, wait
from contextlib import ExitStack, closing
from http.client import HTTPConnection
from itertools import product

import holdfast
import web_shop
from harness import Relay
from servers import BOUND, PATIENCE, connect, execute, processes, server, unguarded
from web_apps import CONFIRMED, FORMS, REFUSED, serve

DATABASES = ["postgresql", "pgbouncer", "mysql"]
COLUMNS = ["stops", "confirmed", "refused", "lost", "unfinished"]
PRELOADED = ["fastapi", "uvicorn", "sqlalchemy.ext.asyncio", "sqlalchemy.dialects.postgresql", "django.core.asgi"]
BLOCKED = 0.3  # seconds after which a successor is taken to wait for the stopped worker's guard
ACQUIRED = re.compile(rb"hs1-|WHERE .?account.?\..?id")  # the guard's stamp, or the control's second read
READ = re.compile(rb"UPDATE .?account")


class Worker:
    """A uvicorn process. A proxy keeps back the statement at which it is to stop."""

    def __init__(self, stack: ExitStack, form: str, url: str, store_url: str) -> None:
        self.form = form
        self.aim: re.Pattern[bytes] | None = None
        self.arrived, self.may_go = threading.Event(), threading.Event()
        self.requests = stack.enter_context(ThreadPoolExecutor(1))
        with socket.create_server(("127.0.0.1", 0)) as listener:
            self.address = listener.getsockname()
            arguments = listener, form, stack.enter_context(Relay(url, self.watch)).url, store_url
            self.process = processes(*PRELOADED).Process(target=serve, args=arguments)
            self.process.start()
        stack.callback(self.process.join)
        stack.callback(self.process.kill)

    def watch(self, data: bytes) -> None:
        if self.aim and self.aim.search(data):
            self.aim = None
            self.arrived.set()
            self.may_go.wait(PATIENCE)

    def post(self) -> str:
        with closing(HTTPConnection(*self.address, timeout=PATIENCE)) as http:
            http.request("POST", f"/deposit?token={list(FORMS).index(self.form)}")
            status = http.getresponse().status
        assert status in (CONFIRMED, REFUSED), f"{self.form}: a deposit ended with status {status}"
        return "confirmed" if status == CONFIRMED else "refused"

    def deposit_until(self, aim: re.Pattern[bytes]) -> Future[str]:
        self.aim = aim
        self.arrived.clear()
        self.may_go.clear()
        reply = self.requests.submit(self.post)
        reply.add_done_callback(lambda reply: self.arrived.set())
        assert self.arrived.wait(PATIENCE) and not reply.done(), (
            f"{self.form}: {reply.result(0)} before {aim.pattern!r}"
        )
        return reply


def overtake(holder: Worker, successor: Worker, aim: re.Pattern[bytes]) -> list[str]:
    """The holder stays stopped until its lease has ended and the successor has the lock."""
    first = holder.deposit_until(aim)
    os.kill(holder.process.pid, signal.SIGSTOP)
    second = successor.deposit_until(ACQUIRED)
    successor.may_go.set()
    wait([second], BLOCKED)
    os.kill(holder.process.pid, signal.SIGCONT)
    holder.may_go.set()
    unfinished = ["unfinished" for _ in wait([first, second], BOUND).not_done]
    return ["stops", first.result(), second.result(), *unfinished]


def run(workers: list[Worker], rounds: int) -> Counter[str]:
    counts = Counter(worker.post() for worker in workers)
    for turn in range(rounds):
        counts.update(overtake(*workers, ACQUIRED if turn % 3 == 1 else READ))
        workers.reverse()
    return counts


def run_all(url: str, store_url: str, rounds: int) -> dict[str, Counter[str]]:
    """Each form has an account and two workers. The forms run side by side."""
    with closing(connect(url)) as db, ExitStack() as stack:
        holdfast.install_guards(db)
        with unguarded(db):
            execute(db, "CREATE TABLE account (id INTEGER PRIMARY KEY, token VARCHAR(8) UNIQUE, balance BIGINT)")
            for number in range(len(FORMS)):
                execute(db, "INSERT INTO account VALUES (%s, %s, 0)", number, str(number))
        pairs = [[Worker(stack, form, url, store_url) for _ in range(2)] for form in FORMS]
        with ThreadPoolExecutor(len(pairs)) as pool:
            results = list(pool.map(lambda pair: run(pair, rounds), pairs))
        for number, balance in execute(db, "SELECT id, balance FROM account").fetchall():
            results[number]["lost"] = results[number]["confirmed"] - balance
    return dict(zip(FORMS, results))


def run_shops(options: argparse.Namespace) -> list[str]:
    print(" " * 20 + "".join(f"{column:>11}" for column in web_shop.COLUMNS), flush=True)
    plan, faults = web_shop.Plan(options.workers, options.rounds, options.pause, options.watchdog), []
    for kind, framework in product(options.databases or ["postgresql", "mysql"], web_shop.COMMANDS):
        with server(kind) as url, server("redis") as store_url:
            counts = web_shop.run(framework, url, store_url, plan)
        print(f"{kind:12}{framework:8}" + "".join(f"{counts[column]:11}" for column in web_shop.COLUMNS), flush=True)
        if not counts["confirmed"] or any(counts[column] for column in web_shop.WRONG):
            faults.append(f"bank-web: the shop in {framework} has wrong books or failed requests on {kind}")
    return faults


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--rounds", type=int, default=30, help="stops for each database and form")
    parser.add_argument("--databases", nargs="+", choices=DATABASES)
    shop = parser.add_argument_group("the shop", web_shop.__doc__)
    shop.add_argument("--shop", action="store_true", help="run it instead; every second round kills a worker")
    shop.add_argument("--workers", type=int, default=4)
    shop.add_argument("--pause", type=float, default=2, help="seconds for which a worker is stopped")
    shop.add_argument("--watchdog", type=float, help="a shorter lease in seconds, which a pause outlasts")
    options = parser.parse_args()
    if options.shop:
        sys.exit("\n".join(run_shops(options)) or None)
    print(" " * 36 + "".join(f"{column:>11}" for column in COLUMNS), flush=True)
    faults = []
    for kind in options.databases or DATABASES:
        with server(kind) as url, server("redis") as store_url:
            results = run_all(url, store_url, options.rounds)
        for form, counts in results.items():
            print(f"{kind:12}{form:24}" + "".join(f"{counts[column]:11}" for column in COLUMNS), flush=True)
            if counts["unfinished"]:
                faults.append(f"bank-web: {form} did not answer within {BOUND} s after a stop on {kind}")
            if form.endswith("control"):
                if counts["lost"] <= 0:
                    faults.append(f"bank-web: {form} lost nothing on {kind}, so this run proves nothing")
            elif counts["lost"] != 0 or counts["confirmed"] < counts["stops"]:
                faults.append(f"bank-web: {form} has a wrong balance on {kind}, or took too few deposits")
    sys.exit("\n".join(faults) or None)


if __name__ == "__main__":
    main()
