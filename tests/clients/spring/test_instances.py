# SPDX-License-Identifier: MIT
"""Three instances of the starter's examples settle the demo's orders, under kills, stops and a rolling restart."""

import csv
import http.client
import itertools
import re
import signal
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from typing import NamedTuple
from urllib.parse import urlsplit

import pymysql
from workers import BUILD, DIES_WITH_US, FOLDER, INPUT, PATIENCE, Worker, numbers, server, wait_for

EXAMPLES = BUILD / "spring-examples/examples/spring"
HOLDFAST = BUILD / "cli/holdfast"
LEASE_S = 2
ZONE = f"Etc/GMT{time.gmtime().tm_hour - 12:+}"  # it is noon there, far from the end of the daily job's period
FINAL = ("settled", "declined")
# If each waiter occupied one of the pool's 10 connections for its 3 s, a request would queue for 18 s, and fail.
WAITERS_PER_INSTANCE = 60
CONNECTION_TIMEOUT_MS = 10_000


class Order(NamedTuple):
    id: int
    account: int
    cents: int


BLOCKED = Order(1, 1000, 1)


class Database:
    def __init__(self, url):
        at = urlsplit(url)
        # Connector/J takes MariaDB for a MySQL whose information_schema has other columns.
        self.jdbc_url = f"jdbc:mysql://{at.hostname}:{at.port}{at.path}?user={at.username}&useInformationSchema=false"
        self.connection = pymysql.connect(
            host=at.hostname, port=at.port, user=at.username, database=at.path[1:], autocommit=True
        )

    def rows(self, statement):
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            return list(cursor.fetchall())

    def create(self, orders):
        """Returns the balances. They cover 80 % of the orders, so each account declines some."""
        schema = re.sub(r"--.*", "", (INPUT.parents[1] / "spring/schema.sql").read_text())
        for statement in schema.split(";")[:-1]:
            self.rows(statement)
        balances = Counter({BLOCKED.account: 1})
        for order in orders:
            balances[order.account] += order.cents * 8 // 10
        with self.connection.cursor() as cursor:
            cursor.executemany("INSERT INTO accounts VALUES (%s, %s)", list(balances.items()))
            cursor.executemany("INSERT INTO orders VALUES (%s, %s, %s, %s)", [(*order, "open") for order in orders])
        # A slow charge makes the faults hit between the reads and the commit.
        self.rows("CREATE TRIGGER slow BEFORE INSERT ON charges FOR EACH ROW DO SLEEP(0.02)")
        return balances


class Instance(Worker):
    def __init__(self, example, db, redis_url):
        target = EXAMPLES / example / "target"
        self.command = [*DIES_WITH_US, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m"]
        self.command += [f"-Duser.timezone={ZONE}", "-cp", f"{target}/classes:{target}/dependency/*"]
        self.command += ["cabinets.Cabinets", "--server.address=127.0.0.1", "--server.port=0"]
        self.command += [f"--holdfast.url={redis_url}", f"--holdfast.watchdog={LEASE_S}s"]
        self.command += [f"--spring.datasource.url={db.jdbc_url}", "--cabinets.statistics=* * * * * *"]
        self.command += [f"--spring.datasource.hikari.connection-timeout={CONNECTION_TIMEOUT_MS}"]
        self.logs, self.replies = [], []
        self.start()

    def start(self):
        self.port = None
        self.logs.append(FOLDER / f"cabinets-{next(numbers)}.log")
        with self.logs[-1].open("w") as log:
            # A session has its own share of the processors, so an instance that starts does not stall the others.
            self.process = subprocess.Popen(self.command, stdout=log, stderr=subprocess.STDOUT, start_new_session=True)

    def wait_until_ready(self):
        def port_in_log():
            assert self.process.poll() is None, self.logs[-1].read_text()
            return re.search(r"Tomcat started on port (\d+) ", self.logs[-1].read_text())

        self.port = int(wait_for(port_in_log)[1])

    def settle(self, order):
        port = self.port
        if port is None:
            return "down"
        try:
            with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE)) as connection:
                connection.request("POST", f"/accounts/{order.account}/orders/{order.id}/settle")
                response = connection.getresponse()
                reply = response.read().decode() if response.status == 200 else f"status {response.status}"
        except (ConnectionError, http.client.HTTPException):
            reply = "no reply"
        self.replies.append(reply)
        return reply

    def replace(self, how, exit_code):
        self.port = None
        self.process.send_signal(how)
        assert self.process.wait(PATIENCE) == exit_code
        self.start()
        self.wait_until_ready()

    def kill(self):
        self.replace(signal.SIGKILL, -signal.SIGKILL)

    def restart(self):
        self.replace(signal.SIGTERM, 143)

    def stop(self):
        self.freeze()
        time.sleep(2 * LEASE_S)
        self.process.send_signal(signal.SIGCONT)


def deliver(order, instances, first):
    """Repeats the request, on one instance after the other, until it has a final reply."""
    turns = itertools.count(first)
    return wait_for(lambda: (reply := instances[next(turns) % len(instances)].settle(order)) in FINAL and reply)


@contextmanager
def crowd_at_a_held_account(instances, redis_url):
    is_over = threading.Event()

    def ask_again_and_again(instance):
        while not is_over.wait(0.5):
            instance.settle(BLOCKED)

    hold = [HOLDFAST, "run", "--store", redis_url, f"account:{BLOCKED.account}", "--", "sh", "-c", "echo; exec cat"]
    with ThreadPoolExecutor(WAITERS_PER_INSTANCE * len(instances)) as threads:
        with subprocess.Popen(hold, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
            holder.stdout.readline()
            waiters = [threads.submit(ask_again_and_again, each) for each in instances * WAITERS_PER_INSTANCE]
            try:
                yield
            finally:
                is_over.set()
    for waiter in waiters:
        waiter.result()


def settle_under_faults(requests, instances):
    """Each fault hits amid its part of the requests. Returns the final reply to each request."""
    faults = [getattr(instance, fault) for fault in ("kill", "stop", "restart") for instance in instances]
    size = len(requests) // len(faults) + 1
    replies = []
    with ThreadPoolExecutor(24) as threads:
        for start, fault in zip(range(0, len(requests), size), faults, strict=True):
            numbered = enumerate(requests[start : start + size])
            part = [threads.submit(deliver, request, instances, i) for i, request in numbered]
            part[size // 4].result()
            fault()
            replies += [reply.result() for reply in part]
    return replies


def read_requests():
    with INPUT.open() as file:
        rows = csv.DictReader(file)
        return [Order(int(row["order"]), int(row["cabinet"].split("-")[1]), int(row["amount_cents"])) for row in rows]


def test_three_instances(redis_url):
    requests = read_requests()
    orders = {*requests, BLOCKED}
    with server("mysql") as url, ExitStack() as stack:
        db = Database(url)
        balances = db.create(orders)
        examples = ("mybatis", "jpa", "mybatis")
        instances = [stack.enter_context(closing(Instance(example, db, redis_url))) for example in examples]
        for instance in instances:
            instance.wait_until_ready()
        with crowd_at_a_held_account(instances, redis_url):
            replies = settle_under_faults(requests, instances)
        deliver(BLOCKED, instances, 0)

        status = dict(db.rows("SELECT id, status FROM orders"))
        charges = db.rows("SELECT order_id, cents FROM charges")
        final_balances = dict(db.rows("SELECT id, balance FROM accounts"))
        statistics = db.rows("SELECT * FROM statistics")

    settled = [order for order in orders if status[order.id] == "settled"]
    seen = Counter(reply for instance in instances for reply in instance.replies)
    starved = sum(log.read_text().count("Connection is not available") for each in instances for log in each.logs)
    print(f"\nthree instances: {len(requests)} requests, {len(settled) - 1} orders settled,", end=" ")
    print(f"{len(orders) - len(settled)} declined; 3 kills, 3 stops, 3 restarts;")
    print(f"  {len(charges) - len(set(charges))} double charges, {starved} requests starved; replies: {dict(seen)}")
    assert set(status.values()) == set(FINAL)
    assert sorted(charges) == sorted((order.id, order.cents) for order in settled)
    for order in settled:
        balances[order.account] -= order.cents
    assert final_balances == dict(balances)
    assert replies == [status[request.id] for request in requests]
    assert starved == 0
    assert set(seen) == {*FINAL, "processing", "no reply"}
    assert len(statistics) == 1
