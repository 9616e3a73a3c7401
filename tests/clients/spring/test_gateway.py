# SPDX-License-Identifier: MIT
"""Two instances of examples/spring/gateway settle orders under kills, freezes and lost replies.

The example has no hooks. Each instance reaches the database and the gateway through relays, which hold its calls at a
chosen point until the fault has hit. $HF_ORDERS sets the number of orders, which must be at least 100.
"""

import http.client
import http.server
import itertools
import os
import re
import signal
import subprocess
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import pymysql
import pytest
from workers import BUILD, DIES_WITH_US, FOLDER, PATIENCE, Worker, numbers, server, wait_for

import harness

EXAMPLE = BUILD / "spring-examples/examples/spring/gateway"
ORDERS = range(1, int(os.environ.get("HF_ORDERS", "500")) + 1)
POINTS = IN_BEGIN, BEFORE_CALL, IN_REQUEST, IN_REPLY, IN_FINISH = (
    'before the commit of "settling"',
    "between that commit and the call",
    "while the request is on its way",
    "while the reply is on its way",
    "before the commit of the result",
)
HELD_CALLS = 2  # at least so many are at the point when the fault hits
ONE_REPLY_IN = 5  # is lost
CABINET_TIMEOUT_S = 10


def cents_of(order):
    return 100 + order % 1000


def request(port, line, timeout=PATIENCE, headers=()):
    with closing(http.client.HTTPConnection("127.0.0.1", port, timeout=timeout)) as connection:
        connection.request(*line.split(), headers=dict(headers))
        return connection.getresponse().read().decode()


def read_ledger(port):
    return sorted(tuple(map(int, line.split())) for line in request(port, "GET /ledger").splitlines())


class Database:
    def __init__(self, url):
        at = urlsplit(url)
        self.url, self.turn = url, threading.Lock()
        self.connection = pymysql.connect(
            host=at.hostname, port=at.port, user=at.username, database=at.path[1:], autocommit=True
        )
        self.values((EXAMPLE / "schema.sql").read_text())

    def values(self, statement):
        with self.turn, self.connection.cursor() as cursor:
            cursor.execute(statement)
            return [row[0] for row in cursor.fetchall()]

    def add(self, orders):
        self.values("INSERT INTO orders VALUES " + ",".join(f"({each}, {cents_of(each)}, 'open')" for each in orders))

    def orders(self, condition):
        return self.values(f"SELECT id FROM orders WHERE {condition}")


class Trap:
    """Holds all calls that come to one point, until it is opened."""

    def __init__(self, point=None):
        self.point, self.held, self.opened = point, [], threading.Event()

    def reach(self, point):
        if point == self.point and not self.opened.is_set():
            self.held.append(point)
            self.opened.wait(PATIENCE)


class DatabaseConnection(harness.Connection):
    """It holds back replies, so the server has done the statement, and waits for its client."""

    point = None
    has_begun_order = False

    def on_request(self, data):
        self.point = None
        if b"UPDATE orders" in data:
            self.has_begun_order = b"'settling'" in data
            self.point = IN_BEGIN if self.has_begun_order else IN_FINISH
        elif self.has_begun_order and data[-6:].upper() == b"COMMIT":
            self.has_begun_order = False
            self.point = BEFORE_CALL

    def on_reply(self, data):
        if self.point:
            self.relay.trap.reach(self.point)


class GatewayConnection(harness.Connection):
    def on_request(self, data):
        self.relay.trap.reach(IN_REQUEST)

    def on_reply(self, data):
        if not data.startswith(b"HTTP/"):
            return
        is_lost = len(self.relay.losses) % ONE_REPLY_IN == 0
        self.relay.losses.append(is_lost)
        self.relay.trap.reach(IN_REPLY)
        if is_lost:
            self.cut()


class TrapRelay(harness.Relay):
    def __init__(self, url, connection_class):
        self.connection_class, self.trap, self.losses = connection_class, Trap(), []
        super().__init__(url)


class Jvm(Worker):
    def __init__(self, *arguments):
        self.command = [*DIES_WITH_US, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp"]
        self.command += [f"{EXAMPLE}/target/classes:{EXAMPLE}/target/dependency/*", *arguments]
        self.logs = []
        self.start()

    def start(self):
        self.logs.append(FOLDER / f"gateway-{next(numbers)}.log")
        with self.logs[-1].open("w") as log:
            # A session has its own share of the processors, so an instance that starts does not stall the other.
            self.process = subprocess.Popen(self.command, stdout=log, stderr=subprocess.STDOUT, start_new_session=True)

        def port_in_log():
            assert self.process.poll() is None, self.logs[-1].read_text()
            return re.search(r" started on port (\d+) ", self.logs[-1].read_text())

        self.port = int(wait_for(port_in_log)[1])


def example(database_url, redis_url, gateway_url):
    """Returns the arguments of its JVM. The relay can read the statements only without TLS."""
    at = urlsplit(database_url)
    options = f"user={at.username}&sslMode=DISABLED&allowPublicKeyRetrieval=true"
    arguments = ["cabinets.Cabinets", "--server.address=127.0.0.1", "--server.port=0", f"--holdfast.url={redis_url}"]
    arguments += [f"--cabinets.database=jdbc:mysql://{at.hostname}:{at.port}{at.path}?{options}"]
    return [*arguments, f"--cabinets.gateway.url={gateway_url}"]


class Instance(Jvm):
    def __init__(self, stack, db, redis_url, gateway):
        self.database = stack.enter_context(TrapRelay(db.url, DatabaseConnection))
        self.gateway = stack.enter_context(TrapRelay(f"http://127.0.0.1:{gateway.port}", GatewayConnection))
        arguments = example(self.database.url, redis_url, self.gateway.url)
        shorter_times = ["--holdfast.watchdog=4s", "--holdfast.guards.take-over=4s", "--cabinets.recovery=PT1S"]
        super().__init__(*arguments, *shorter_times, "--cabinets.gateway.start=false")
        stack.callback(self.close)

    def hold_calls(self, point):
        trap = self.database.trap = self.gateway.trap = Trap(point)
        return trap

    def kill(self):
        self.port = None
        self.close()

    def revive(self):
        if self.port is None:
            self.start()
        else:
            self.process.send_signal(signal.SIGCONT)

    def settle(self, order):
        port = self.port
        try:
            return port and request(port, f"POST /orders/{order}/settle", CABINET_TIMEOUT_S)
        except (OSError, http.client.HTTPException):
            return None


def deliver(db, order, first, survivor):
    """Gives up as soon as the order is "settling", so that only the scheduled job can finish it."""
    turns = itertools.chain([first], itertools.repeat(survivor))

    def has_begun():
        reply = next(turns).settle(order)
        [status] = db.values(f"SELECT status FROM orders WHERE id = {order}")
        assert reply not in ("settled", "declined", "unknown") or reply == status
        return status != "open"

    wait_for(has_begun)


def settle_under_fault(db, orders, fault, point, instances):
    """The survivor must finish all orders while the victim is away. Every third order goes to both instances."""
    victim, survivor = instances
    db.add(orders)
    trap = victim.hold_calls(point)
    with ThreadPoolExecutor(2 * len(orders)) as threads:
        cabinets = [threads.submit(deliver, db, order, victim, survivor) for order in orders]
        cabinets += [threads.submit(deliver, db, order, survivor, survivor) for order in orders[::3]]
        wait_for(lambda: len(trap.held) >= HELD_CALLS)
        fault(victim)
        began = time.monotonic()
        if point != IN_REQUEST:  # those requests reach the gateway when their orders are long settled
            trap.opened.set()
        wait_for(lambda: not db.orders("status IN ('open', 'settling')"))
        print(f"  {fault.__name__} {point}: {len(trap.held)} calls there, all done in {time.monotonic() - began:.0f} s")
        trap.opened.set()
        victim.revive()
    for cabinet in cabinets:
        cabinet.result()


@pytest.fixture
def mysql():
    with server("mysql") as url:
        yield Database(url)


def test_each_order_is_charged_once(mysql, redis_url):
    print(f"\nthe gateway's example on MySQL {mysql.values('SELECT version()')[0]}:")
    rounds = list(itertools.product([Instance.freeze, Instance.kill], POINTS))
    with closing(Jvm("gateway.Gateway", "0")) as gateway, ExitStack() as stack:
        instances = [Instance(stack, mysql, redis_url, gateway) for _ in range(2)]
        for i, (fault, point) in enumerate(rounds):
            settle_under_fault(mysql, ORDERS[i :: len(rounds)], fault, point, instances)
            instances.reverse()
        ledger = read_ledger(gateway.port)

    charges = Counter(order for order, _ in ledger)
    losses = [is_lost for instance in instances for is_lost in instance.gateway.losses]
    logs = "".join(log.read_text() for instance in instances for log in instance.logs)
    settling = mysql.orders("status = 'settling'")
    print(f"  {sum(charges[order] == 1 for order in ORDERS)} of {len(ORDERS)} orders were charged once,", end=" ")
    print(f"and {len(settling)} are settling; the gateway sent {len(losses)} replies, of which {sum(losses)} were lost")
    assert ledger == [(order, cents_of(order)) for order in ORDERS]
    assert sorted(mysql.orders("status = 'settled'")) == list(ORDERS)
    assert len(losses) > len(ORDERS)
    for proof in ("DruidDataSource", "take-over has ended", r"HoldfastException\$(Stale|Lost)"):
        assert re.search(proof, logs), proof


def test_one_instance_with_its_own_gateway(mysql, redis_url):
    mysql.values("INSERT INTO orders VALUES (1, 350, 'open'), (2, 10001, 'open')")
    with harness.reserved_port() as port, ExitStack() as stack:
        jvm = stack.enter_context(closing(Jvm(*example(mysql.url, redis_url, f"http://127.0.0.1:{port}"))))
        replies = [request(jvm.port, f"POST /orders/{order}/settle") for order in (1, 2, 3) * 2]
        assert replies == ["settled", "declined", "unknown"] * 2
        assert read_ledger(port) == [(1, 350)]
        request(port, "POST /charges?order=1&cents=350", headers={"Idempotency-Key": "another"})
        assert read_ledger(port) == [(1, 350)] * 2, "the ledger would not show a double charge"


class ScriptedGateway(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        status, text = self.server.reply
        self.server.keys.append(self.headers["Idempotency-Key"])
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text.encode())

    def log_message(self, *_):
        pass


@contextmanager
def scripted_gateway():
    """Yields a server that sends its `reply` to each request, and lists their idempotency keys in `keys`."""
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), ScriptedGateway) as gateway:
        gateway.keys = []
        threading.Thread(target=gateway.serve_forever, daemon=True).start()
        try:
            yield gateway
        finally:
            gateway.shutdown()


def test_only_a_success_or_a_refusal_finishes_an_order(mysql, redis_url):
    """The gateway is charging order 1 all the while, and says so only at the end."""
    mysql.add([1, 2])
    with scripted_gateway() as gateway:
        arguments = example(mysql.url, redis_url, f"http://127.0.0.1:{gateway.server_port}")
        with closing(Jvm(*arguments, "--cabinets.gateway.start=false")) as jvm:

            def settle(order, *reply):
                gateway.reply = reply
                answer = request(jvm.port, f"POST /orders/{order}/settle")
                return [answer, *mysql.values(f"SELECT status FROM orders WHERE id = {order}")]

            for reply in (409, "in progress"), (429, ""), (402, "?"), (500, "declined"), (200, "pending"):
                assert settle(1, *reply) == ["processing", "settling"], reply
            assert settle(1, 200, "charged") == ["settled"] * 2
            assert len(gateway.keys) >= 6 and set(gateway.keys) == {"settle-1"}
            assert settle(2, 402, "declined") == ["declined"] * 2


def test_the_example_has_the_code_of_the_page():
    page = (Path(__file__).parents[3] / "examples/spring/README.md").read_text()
    section = page.partition("## With a payment gateway")[2].partition("\n## ")[0]
    blocks = re.findall(r"```java(.*?)```", section, re.DOTALL)
    for block, name in zip(blocks, ["Settlement", "Payments"], strict=True):
        source = (EXAMPLE / f"src/main/java/cabinets/{name}.java").read_text()
        assert "".join(block.split()) in "".join(source.split())
