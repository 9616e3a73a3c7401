# SPDX-License-Identifier: MIT
"""A wallet moves from Redisson as docs/guide/migration.md says. Each version but the first is a patch in wallet/."""

import itertools
import re
import shutil
import subprocess
import threading
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.parse import urlsplit

import psycopg2
import pymysql
import pytest
from workers import BUILD, DIES_WITH_US, FOLDER, PATIENCE, Worker, numbers, server

SOURCE = Path(__file__).parent / "wallet"
JARS = BUILD / "spring-examples/tests/clients/spring/wallet/target/dependency"
ABSENT_LIBRARY = {"redisson": "holdfast", "prepared": "holdfast", "as-lock": "redisson", "annotated": "redisson"}
THREADS = 8
ORDERS = range(1, 161)
REFUNDED = ORDERS[::4]
CALLS = len(ORDERS) + len(REFUNDED)
OPENING_BALANCE = 100_000
TABLES = {
    "wallets": "id bigint PRIMARY KEY, balance bigint, points bigint",
    "orders": "id bigint PRIMARY KEY, wallet bigint, cents bigint, status text",
    "ledger": "id serial PRIMARY KEY, order_id bigint, cents bigint, balance bigint",
}


def compile_version(version):
    """Returns its class path."""
    folder = shutil.copytree(SOURCE / "src/main", FOLDER / f"wallet-{version}")
    if version != "redisson":
        subprocess.run(["patch", "-sp1", "-i", SOURCE / f"{version}.patch"], cwd=folder, check=True)
    jars = [str(jar) for jar in JARS.iterdir() if not jar.name.startswith(ABSENT_LIBRARY[version])]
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
    def __init__(self, path, db, redis_url):
        redis = urlsplit(redis_url)
        command = [*DIES_WITH_US, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "-cp", path]
        command += ["wallet.Main", f"--spring.datasource.url={db.jdbc_url}"]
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


@pytest.fixture(scope="module")
def class_paths():
    return {version: compile_version(version) for version in ABSENT_LIBRARY}


@pytest.fixture(scope="module", params=["mysql", "postgresql"])
def deployment(request, class_paths, redis_url):
    with server(request.param) as url, ExitStack() as stack:
        db = Database(url)
        print(f"\nthe wallet on {request.param}: {db.rows('SELECT version()')[0][0][:16]}")
        instances = {}
        for version, path in class_paths.items():
            instances[version] = stack.enter_context(closing(Instance(path, db, redis_url)))
            assert instances[version].ask("balance", db.new_wallet()) == str(OPENING_BALANCE)
        yield db, instances


def pay_and_refund(deployment, versions):
    """Returns the failures, the number of wrong rows, and whether the cache has the row's balance."""
    db, instances = deployment
    serving = [instances[version] for version in versions.split("+")]
    wallet = db.new_wallet()

    def customer(order):
        verbs = ["pay", "refund"] if order in REFUNDED else ["pay"]
        return [serving[(order + i) % len(serving)].ask(verb, order) for i, verb in enumerate(verbs)]

    with ThreadPoolExecutor(THREADS) as threads:
        failures = [reply for replies in threads.map(customer, ORDERS) for reply in replies if reply != "done"]
    wrong = db.count_wrong_rows()
    print(f"  {versions}: {CALLS - len(failures)} of {CALLS} calls succeeded, {wrong} rows are wrong")
    return failures, wrong, db.rows("SELECT balance FROM wallets") == [(int(serving[0].ask("balance", wallet)),)]


@pytest.mark.parametrize("versions", ["as-lock", "annotated", "prepared+as-lock", "prepared+annotated"])
def test_each_call_succeeds_with_exact_rows(deployment, versions):
    assert pay_and_refund(deployment, versions) == ([], 0, True)
    assert [line for line in deployment[1][versions.split("+")[-1]].log if re.search(" (WARN|ERROR) ", line)] == []


@pytest.mark.parametrize("versions", ["redisson", "redisson+annotated"])
def test_no_call_fails_beside_an_early_unlock(deployment, versions):
    """The first version unlocks before its commit. How many rows that spoils depends on a race."""
    assert pay_and_refund(deployment, versions)[0] == []


def test_the_patches_have_the_code_of_the_page():
    page = (SOURCE.parents[3] / "docs/guide/migration.md").read_text()
    section = page.partition("### In Spring Boot")[2].partition("\n## ")[0]
    added = "".join(line for patch in SOURCE.glob("*.patch") for line in re.findall(r"(?m)^\+(.*)", patch.read_text()))
    blocks = re.findall(r"```\w+(.*?)```", section, re.DOTALL)
    assert blocks
    for block in blocks:
        assert "".join(block.split()) in "".join(added.split())
