# SPDX-License-Identifier: MIT
"""A wallet moves from Redisson as examples/spring/from-redisson.md says.

A version is "redisson", or a list of the patches in wallet/, such as "annotated,one-connection". A plus sign joins the
versions of instances that serve together. Each pool has its default size.
"""

import functools
import itertools
import re
import shutil
import signal
import subprocess
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import psycopg2
import pymysql
import pytest
from workers import BUILD, DIES_WITH_US, FOLDER, PATIENCE, Worker, background, numbers, server, wait_for

SOURCE = Path(__file__).parent / "wallet"
PAGE = (SOURCE.parents[3] / "examples/spring/from-redisson.md").read_text()
SECTION = PAGE.partition("## In Spring Boot")[2].partition("\n## ")[0]
PROJECT = BUILD / "spring-examples/tests/clients/spring/wallet"
JARS = {"hikari": PROJECT / "target/dependency", "druid": PROJECT / "druid/target/dependency"}
URL_PROPERTY = {"hikari": "spring.datasource.url", "druid": "spring.datasource.dynamic.datasource.master.url"}
THREADS = 7  # Druid has 8 connections, and the listener needs one beside its caller's
CROWD = 32
ORDERS = range(1, 161)
REFUNDED = ORDERS[::4]
CALLS = len(ORDERS) + len(REFUNDED)
OPENING_BALANCE = 100_000
TABLES = {
    "wallets": "id bigint PRIMARY KEY, balance bigint, points bigint",
    "orders": "id bigint PRIMARY KEY, wallet bigint, cents bigint, status text",
    "ledger": "id serial PRIMARY KEY, order_id bigint, cents bigint, balance bigint",
}


def lengthen_waits(source):
    """On a busy machine, a crowd's queue takes longer than the default wait. A stalled pool outlasts any wait."""
    source.write_text(re.sub(r"(@Locked|@TransactionLock)\(", r'\1(waitAtMost = "1m", ', source.read_text()))


@functools.cache
def compile_version(version, pool):
    """Returns its class path."""
    folder = shutil.copytree(SOURCE / "src/main", FOLDER / f"wallet-{next(numbers)}")
    patches = [] if version == "redisson" else ["isolation", *version.split(",")]
    for patch in patches:
        subprocess.run(["patch", "-sp1", "-i", SOURCE / f"{patch}.patch"], cwd=folder, check=True)
    if "one-connection" in patches:  # only these versions serve a crowd
        lengthen_waits(folder / "java/wallet/Wallets.java")
    absent = "holdfast" if version.startswith(("redisson", "prepared")) else "redisson"
    jars = [str(jar) for jar in JARS[pool].iterdir() if not jar.name.startswith(absent)]
    path = ":".join([f"{folder}/resources", *jars])
    javac = ["javac", "-J-XX:TieredStopAtLevel=1", "-parameters", "-proc:none", "-cp", path, "-d", folder / "resources"]
    subprocess.run([*javac, *folder.rglob("*.java")], check=True)
    return path


class Database:
    def __init__(self, url):
        at = urlsplit(url)
        self.jdbc_url = f"jdbc:{at.scheme}://{at.hostname}:{at.port}{at.path}?user={at.username}"
        driver = pymysql if at.scheme == "mysql" else psycopg2
        self.connection = driver.connect(host=at.hostname, port=at.port, user=at.username, database=at.path[1:])
        for table, columns in TABLES.items():
            self.rows(f"CREATE TABLE {table} ({columns})")
        [[self.version]] = self.rows("SELECT version()")

    def rows(self, statement):
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            rows = list(cursor.fetchall()) if cursor.description else []
        self.connection.commit()
        return rows

    def new_wallet(self):
        """Each order costs as many cents as its id."""
        wallet = next(numbers)
        for table in TABLES:
            self.rows(f"DELETE FROM {table}")
        self.rows(f"INSERT INTO wallets VALUES ({wallet}, {OPENING_BALANCE}, 0)")
        self.rows("INSERT INTO orders VALUES " + ",".join(f"({order}, {wallet}, {order}, 'open')" for order in ORDERS))
        return wallet

    def count_wrong_rows(self):
        ledger = self.rows("SELECT cents, balance FROM ledger ORDER BY id")
        sums = itertools.accumulate(cents for cents, _ in ledger)
        wrong = sum(balance != OPENING_BALANCE + total for (_, balance), total in zip(ledger, sums, strict=True))
        for order, status in self.rows("SELECT id, status FROM orders"):
            wrong += status != ("refunded" if order in REFUNDED else "paid")
        expected = (OPENING_BALANCE - sum(ORDERS) + sum(REFUNDED), len(ORDERS))
        return wrong + abs(len(ledger) - CALLS) + (self.rows("SELECT balance, points FROM wallets") != [expected])


class Instance(Worker):
    def __init__(self, path, data_source, redis_url):
        redis = urlsplit(redis_url)
        command = [*DIES_WITH_US, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp", path]
        command += ["wallet.Main", data_source]
        command += [f"--spring.data.redis.host={redis.hostname}", f"--spring.data.redis.port={redis.port}"]
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
        self.replies, self.log = {}, []
        threading.Thread(target=self.read_output, daemon=True).start()

    def read_output(self):
        for line in map(bytes.decode, self.process.stdout):
            if reply := re.match(r"reply (\d+) (.*)", line):
                self.replies.pop(int(reply[1])).set_result(reply[2])
            else:
                self.log.append(line)
        for unanswered in list(self.replies.values()):
            unanswered.set_exception(EOFError("".join(self.log)))

    def ask(self, verb, number):
        ticket = next(numbers)
        reply = self.replies[ticket] = Future()
        self.process.stdin.write(f"{ticket} {verb} {number}\n".encode())
        return reply.result(PATIENCE)


class Deployment:
    def __init__(self, db, pool, redis_url, stack):
        self.db, self.pool, self.redis_url, self.stack = db, pool, redis_url, stack
        self.instances = {}

    def instance(self, version):
        """Starts it at its first use, which empties the tables."""
        if version not in self.instances:
            url = self.db.jdbc_url
            new = Instance(compile_version(version, self.pool), f"--{URL_PROPERTY[self.pool]}={url}", self.redis_url)
            self.instances[version] = self.stack.enter_context(closing(new))
            assert new.ask("balance", self.db.new_wallet()) == str(OPENING_BALANCE)
            assert f"{self.pool.title()}DataSource" in "".join(new.log)
        return self.instances[version]


@contextmanager
def deploy(database, pool, redis_url):
    with server(database) as url, ExitStack() as stack:
        db = Database(url)
        print(f"\nthe wallet with {pool} on {database}: {db.version[:16]}")
        yield Deployment(db, pool, redis_url, stack)


@pytest.fixture(scope="module")
def druid(redis_url):
    with deploy("mysql", "druid", redis_url) as deployment:
        yield deployment


@pytest.fixture(scope="module", params=["mysql", "postgresql", "druid"])
def deployment(request, redis_url):
    if request.param == "druid":
        yield request.getfixturevalue("druid")
    else:
        with deploy(request.param, "hikari", redis_url) as deployment:
            yield deployment


def pay_and_refund(deployment, versions, callers=THREADS):
    """Returns the failures, the number of wrong rows, and whether the cache has the row's balance."""
    db = deployment.db
    serving = [deployment.instance(version) for version in versions.split("+")]
    wallet = db.new_wallet()

    def customer(order):
        verbs = ["pay", "refund"] if order in REFUNDED else ["pay"]
        return [serving[(order + i) % len(serving)].ask(verb, order) for i, verb in enumerate(verbs)]

    with ThreadPoolExecutor(callers) as threads:
        failures = [reply for replies in threads.map(customer, ORDERS) for reply in replies if reply != "done"]
    wrong = db.count_wrong_rows()
    print(f"  {versions}: {CALLS - len(failures)} of {CALLS} calls succeeded, {wrong} rows are wrong")
    return failures, wrong, db.rows("SELECT balance FROM wallets") == [(int(serving[0].ask("balance", wallet)),)]


@pytest.mark.parametrize("versions", ["as-lock", "annotated", "prepared+as-lock", "prepared+annotated"])
def test_each_call_succeeds_with_exact_rows(deployment, versions):
    assert pay_and_refund(deployment, versions) == ([], 0, True)
    log = deployment.instance(versions.split("+")[-1]).log
    assert [line for line in log if re.search(" (WARN|ERROR) ", line)] == []


@pytest.mark.parametrize("versions", ["redisson", "redisson+annotated"])
def test_no_call_fails_beside_an_early_unlock(deployment, versions):
    """The first version reads before it locks, and unlocks before it commits. A race decides what that spoils."""
    assert pay_and_refund(deployment, versions)[0] == []


@pytest.mark.parametrize(
    "versions",
    [
        "as-lock,one-connection",
        "prepared,one-connection+annotated,one-connection",
        "annotated,one-connection+annotated,transaction-lock,one-connection",
    ],
)
def test_more_callers_than_druid_has_connections(druid, versions):
    assert pay_and_refund(druid, versions, CROWD) == ([], 0, True)


def test_a_frozen_instance_with_druid_is_taken_over(druid):
    """The default times apply, so this takes a quarter of a minute."""
    db, frozen, other = druid.db, druid.instance("annotated,one-connection"), druid.instance("annotated")
    db.new_wallet()
    with db.connection.cursor() as cursor:
        cursor.execute("SELECT * FROM wallets FOR UPDATE")
        payment = background.submit(frozen.ask, "pay", 1)
        wait_for(lambda: cursor.execute("SELECT 1 FROM information_schema.processlist WHERE info LIKE 'UPDATE wal%'"))
        frozen.freeze()
    db.connection.commit()
    try:
        wait_for(lambda: other.ask("pay", 2) == "done")
    finally:
        frozen.process.send_signal(signal.SIGCONT)
    assert payment.result() != "done"
    assert db.rows("SELECT order_id, balance FROM ledger") == [(2, OPENING_BALANCE - 2)]


def test_the_patches_have_the_code_of_the_page():
    added = "".join(line for patch in SOURCE.glob("*.patch") for line in re.findall(r"(?m)^\+(.*)", patch.read_text()))
    blocks = re.findall(r"```(?:java|properties)(.*?)```", SECTION, re.DOTALL)
    assert blocks
    for block in blocks:
        assert "".join(block.split()) in "".join(added.split())
