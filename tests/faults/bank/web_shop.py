# SPDX-License-Identifier: MIT
"""The shop of web.py: the code of examples/python/README.md with default settings.

Its workers are paused and killed.
"""

import itertools
import json
import os
import random
import re
import signal
import socket
import subprocess
import sys
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager, suppress
from glob import glob
from http.client import HTTPConnection, HTTPException
from pathlib import Path
from typing import NamedTuple

import holdfast
from harness import until
from servers import PATIENCE, connect, execute, unguarded

ROOT = Path(__file__).resolve().parents[3]
PAGE = (ROOT / "examples/python/README.md").read_text("utf-8")
COMMANDS = {
    "Django": "gunicorn --no-control-socket --bind fd://{fd} django.core.wsgi:get_wsgi_application()",
    "FastAPI": "uvicorn --fd {fd} api:app",
}
CLIENTS, ACCOUNTS = 200, 20
WRONG = ["failed", "lost", "doubled", "unbalanced"]  # a request that starves for a connection fails with status 500
COLUMNS = ["pauses", "kills", "sent", "confirmed", "try again", "cut off", "orders", *WRONG]


class Plan(NamedTuple):
    workers: int
    faults: int
    pause: float
    watchdog: float | None


class Answer(NamedTuple):
    cents: int  # each order has its own amount
    outcome: str
    order: int | None = None


class Shop(NamedTuple):
    framework: str
    address: tuple[str, int]
    pid: int

    def order(self, cents: int) -> Answer:
        kind, body = "json", json.dumps({"cents": cents})
        if self.framework == "Django":
            kind, body = "x-www-form-urlencoded", f"cents={cents}"
        headers = {"Content-Type": f"application/{kind}", "Idempotency-Key": f"{self.framework}-{cents}"}
        try:
            with closing(HTTPConnection(*self.address, timeout=2 * PATIENCE)) as http:
                http.request("POST", f"/accounts/{cents % ACCOUNTS + 1}/orders", body, headers)
                reply = http.getresponse()
                if reply.status == 200:
                    return Answer(cents, "confirmed", json.load(reply)["order"])
        except (ConnectionError, HTTPException):
            return Answer(cents, "cut off")
        return Answer(cents, "try again" if reply.status == 503 else "failed")

    def workers(self) -> list[int]:
        """uvicorn has other children too, so take those that renew locks. Django's recipe has no store."""
        found = []
        for status in map(Path, glob("/proc/[0-9]*/status")):
            with suppress(OSError):
                names = (name.read_text() for name in status.parent.glob("task/*/comm"))
                is_worker = self.framework == "Django" or "hf-renewer\n" in names
                if f"\nPPid:\t{self.pid}\n" in status.read_text() and is_worker:
                    found.append(int(status.parent.name))
        return found


def create_tables(url: str) -> None:
    with closing(connect(url)) as db:
        holdfast.install_guards(db)
        with unguarded(db):
            execute(db, "DROP TABLE IF EXISTS orders, account")
            for statement in re.search(r"^```sql\n(.*?)^```", PAGE, re.M | re.S)[1].splitlines():
                execute(db, statement)
            for number in range(2, ACCOUNTS + 1):
                execute(db, "INSERT INTO account VALUES (%s, 0)", number)


def environment(framework: str, url: str, store_url: str) -> dict[str, str]:
    if framework == "FastAPI":
        url = url.replace("postgresql:", "postgresql+asyncpg:").replace("mysql:", "mysql+aiomysql:")
    path = [str(ROOT / "bindings/python/tests/frameworks/apps"), os.environ.get("PYTHONPATH", ".")]
    return os.environ | {
        "DATABASE_URL": url.partition("?")[0],
        "DJANGO_SETTINGS_MODULE": "bank.settings",
        "HOLDFAST_STORE": store_url,
        "PYTHONPATH": os.pathsep.join(path),
    }


@contextmanager
def serving(framework: str, plan: Plan, env: dict[str, str]) -> Iterator[Shop]:
    with tempfile.TemporaryDirectory() as folder, socket.create_server(("127.0.0.1", 0), backlog=2048) as listener:
        for file, code in re.findall(r"^```python\n# (\S+)\n(.*?)^```", PAGE, re.M | re.S):
            Path(folder, file).write_text(f"{code}holdfast.configure(watchdog={plan.watchdog})\n")
        command = f"{COMMANDS[framework].format(fd=listener.fileno())} --workers {plan.workers} --log-level error"
        argv = [sys.executable, "-m", *command.split()]
        with subprocess.Popen(argv, cwd=folder, env=env, pass_fds=[listener.fileno()], start_new_session=True) as main:
            try:
                yield Shop(framework, listener.getsockname(), main.pid)
            finally:
                os.killpg(main.pid, signal.SIGKILL)


def disturb(shop: Shop, plan: Plan) -> Counter[str]:
    counts: Counter[str] = Counter()
    for fault in itertools.islice(itertools.cycle(["pauses", "kills"]), plan.faults):
        workers = until(shop.workers, f"a worker of {shop.framework} serves requests", PATIENCE, pause=0.1)
        with suppress(ProcessLookupError):  # the server replaces a worker that is silent for long
            os.kill(worker := random.choice(workers), signal.SIGSTOP if fault == "pauses" else signal.SIGKILL)
            counts[fault] += 1
            if fault == "pauses":
                time.sleep(plan.pause)
                os.kill(worker, signal.SIGCONT)
        time.sleep(plan.pause / 2)
    return counts


def crowd(shop: Shop, plan: Plan) -> tuple[Counter[str], list[Answer]]:
    """Clients share the copies of an order, so these arrive at the same time as well as after a failure."""
    closed, mutex, amounts, due = threading.Event(), threading.Lock(), itertools.count(1), []

    def next_order() -> int:
        with mutex:
            while len(due) < CLIENTS:
                due.extend([next(amounts)] * random.randint(1, 5))
            return due.pop(random.randrange(len(due)))

    def client() -> list[Answer]:
        return [shop.order(next_order()) for _ in iter(closed.is_set, True)]

    with ThreadPoolExecutor(CLIENTS) as pool:
        clients = [pool.submit(client) for _ in range(CLIENTS)]
        try:
            faults = disturb(shop, plan)
        finally:
            closed.set()
    return faults, [answer for each in clients for answer in each.result()]


def audit(url: str, answers: list[Answer]) -> Counter[str]:
    with closing(connect(url)) as db:
        orders = dict(execute(db, "SELECT id, cents FROM orders").fetchall())
        spent = "SELECT COALESCE(SUM(cents), 0) FROM orders WHERE orders.account = account.id"
        (unbalanced,) = execute(db, f"SELECT COUNT(*) FROM account WHERE balance <> -({spent})").fetchone()
    return Counter(
        (answer.outcome for answer in answers),
        sent=len(answers),
        orders=len(orders),
        lost=sum(answer.outcome == "confirmed" and orders.get(answer.order) != answer.cents for answer in answers),
        doubled=len(orders) - len(set(orders.values())),
        unbalanced=unbalanced,
    )


def run(framework: str, url: str, store_url: str, plan: Plan) -> Counter[str]:
    create_tables(url)
    with serving(framework, plan, environment(framework, url, store_url)) as shop:
        faults, answers = crowd(shop, plan)
    return faults + audit(url, answers)
