# SPDX-License-Identifier: MIT
"""Private servers, and the two kinds of worker process."""

import http.client
import itertools
import os
import re
import select
import signal
import subprocess
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import AbstractContextManager, closing, contextmanager
from pathlib import Path
from typing import Any, NamedTuple
from urllib.parse import urlsplit

import psycopg2

import harness

BUILD = Path(os.environ["HF_BUILD"])
FOLDER = BUILD / "spring"
C_WORKER = BUILD / "tests/clients/spring/spring_c_worker"
INPUT = Path(__file__).parents[3] / "examples/settlement/requests.csv"
PATIENCE = 300  # seconds for anything that must happen
DIES_WITH_US = ["setpriv", "--pdeathsig", "KILL"]
background = ThreadPoolExecutor(32)
numbers = itertools.count()


class Request(NamedTuple):
    order: str
    cents: int


class Reply(NamedTuple):
    status: int
    text: str


def wait_for(condition: Callable[[], Any]) -> Any:
    return harness.until(condition, f"the expected state; the logs are in {FOLDER}", PATIENCE, pause=0.02)


def server(kind: str) -> AbstractContextManager[str]:
    return harness.server(kind, build=BUILD, cwd=FOLDER, start_new_session=True)


class Database:
    """The demo's tables, the guards, and a bank."""

    def __init__(self, url: str, jdbc_options: str = "") -> None:
        part = urlsplit(url)
        self.url = url
        self.jdbc_url = f"jdbc:postgresql://{part.hostname}:{part.port}{part.path}?user={part.username}&{jdbc_options}"
        subprocess.run([C_WORKER, "create", url, INPUT], check=True, timeout=PATIENCE)
        self.connection = psycopg2.connect(url)
        self.connection.autocommit = True
        self.rows("CREATE TABLE account (id text PRIMARY KEY, balance bigint NOT NULL DEFAULT 0)")
        self.rows("ALTER TABLE settlement_entries ADD client text DEFAULT current_setting('application_name')")

    def rows(self, statement: str, *parameters: object) -> list[tuple]:
        with self.connection.cursor() as cursor:
            cursor.execute(statement, parameters)
            return cursor.fetchall() if cursor.description else []

    def value(self, statement: str, *parameters: object) -> Any:
        return self.rows(statement, *parameters)[0][0]

    def new_accounts(self, count: int) -> list[str]:
        insert = "INSERT INTO account VALUES (%s) RETURNING id"
        return [self.value(insert, f"account:{next(numbers)}") for _ in range(count)]

    def balance(self, accounts: list[str]) -> int:
        return self.value("SELECT sum(balance)::int FROM account WHERE id = ANY (%s)", accounts)


class Worker:
    process: subprocess.Popen

    def freeze(self) -> None:
        self.process.send_signal(signal.SIGSTOP)
        os.waitid(os.P_PID, self.process.pid, os.WSTOPPED)

    def close(self) -> None:
        with self.process:
            self.process.kill()


class CWorker(Worker):
    def __init__(self, db: Database, redis_url: str) -> None:
        command = [*DIES_WITH_US, C_WORKER, "serve", db.url, redis_url]
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, env={**os.environ, "PGAPPNAME": "C"}
        )
        self.turn = threading.Lock()

    def ask(self, line: str) -> str:
        with self.turn:
            print(line, file=self.process.stdin, flush=True)
            assert select.select([self.process.stdout], [], [], PATIENCE)[0], "the C worker does not reply"
            return self.process.stdout.readline().strip()

    def settle(self, request: Request) -> str:
        return self.ask(f"{request.order} {request.cents} -")

    def settle_until(self, point: str, request: Request) -> None:
        assert self.ask(f"{request.order} {request.cents} {point}") == "paused"

    def finish(self) -> str:
        self.process.send_signal(signal.SIGCONT)
        return self.ask("resume")


class JavaWorker(Worker):
    """The example, with the classes of this folder. It starts in the background."""

    def __init__(self, db: Database, redis_url: str) -> None:
        self.command = [*DIES_WITH_US, "java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx256m", "shop.Shop"]
        self.command += ["--server.address=127.0.0.1", "--server.port=0", "--shop.lease=2s"]
        self.command += [f"--shop.redis={redis_url}", f"--spring.datasource.url={db.jdbc_url}&ApplicationName=Java"]
        self.start()

    def start(self) -> None:
        self.log = FOLDER / f"shop-{next(numbers)}.log"
        with self.log.open("w") as log:
            self.process = subprocess.Popen(self.command, stdout=log, stderr=subprocess.STDOUT)

    def wait_until_ready(self) -> None:
        def port_in_log() -> re.Match | None:
            assert self.process.poll() is None, self.log.read_text()
            return re.search(r"Tomcat started on port (\d+) ", self.log.read_text())

        self.port = int(wait_for(port_in_log)[1])

    def post(self, path: str) -> Reply:
        with closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE)) as connection:
            connection.request("POST", path)
            response = connection.getresponse()
            return Reply(response.status, response.read().decode())

    def post_and_pause(self, paths: list[str]) -> list[Future]:
        replies = [background.submit(self.post, path) for path in paths]
        wait_for(lambda: int(self.post("/paused").text) == len(paths))
        return replies

    def resume(self) -> None:
        self.process.send_signal(signal.SIGCONT)
        self.post("/resume")

    def refusals(self) -> int:
        return self.log.read_text().count("the guard refused")

    def settle(self, request: Request) -> str:
        try:
            return self.post(f"/orders/{request.order}/settle").text
        except (ConnectionError, http.client.HTTPException):
            return "no reply"

    def settle_until(self, point: str, request: Request) -> None:
        [self.paused] = self.post_and_pause([f"/orders/{request.order}/settle?pause={point}&idle=3s"])

    def finish(self) -> str:
        self.resume()
        return self.paused.result().text


@contextmanager
def two_java_workers(db: Database, redis_url: str) -> Iterator[list[JavaWorker]]:
    with closing(JavaWorker(db, redis_url)) as first, closing(JavaWorker(db, redis_url)) as second:
        first.wait_until_ready()
        second.wait_until_ready()
        yield [first, second]
