# SPDX-License-Identifier: MIT
"""The programs that the benchmark measures. Each repeats one operation on a server, with the code of one version."""

import itertools
import json
import os
import subprocess
import threading
import uuid
from abc import ABC, abstractmethod
from pathlib import Path
from typing import NamedTuple
from urllib.parse import urlsplit

TIMEOUT = 300  # seconds for the whole life of a program


class Version(NamedTuple):
    build: Path
    workers: Path  # those of tests/clients/transactions, with this version's clients


class Subject(ABC):
    def __init__(self, *argv: str | Path, **variables: str) -> None:
        env = {**os.environ, **variables}
        self.process = subprocess.Popen(argv, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
        self.name = uuid.uuid4().hex
        self._watchdog = threading.Timer(TIMEOUT, self.process.kill)
        self._watchdog.daemon = True
        self._watchdog.start()

    @abstractmethod
    def repeat(self, times: int) -> int:
        """Returns the number of operations that it has done."""

    def ask(self, request: str, success: str = "ok") -> str:
        assert self.process.stdin and self.process.stdout
        print(request, file=self.process.stdin, flush=True)
        reply = next((line for line in self.process.stdout if line not in ("ready\n", "began\n")), "")
        if not reply.startswith(success):
            raise SystemExit(f"{self.process.args!r} has answered {request!r} with {reply!r}")
        return reply

    def close(self) -> None:
        self.process.communicate()
        self._watchdog.cancel()


class Pairs(Subject):
    """Today's program in C, on the version's shared library."""

    def __init__(self, program: Path, version: Version, url: str) -> None:
        library = version.build / "src"
        super().__init__(program, url, uuid.uuid4().hex, LD_LIBRARY_PATH=str(library))
        self.repeat(0)
        is_own = program.is_relative_to(version.build)
        if not is_own and f"{library}/libholdfast" not in Path(f"/proc/{self.process.pid}/maps").read_text():
            raise SystemExit(f"{program} has not loaded the library in {library}; use a build that is not static")

    def repeat(self, times: int) -> int:
        self.ask(str(times))
        return times


class AgentPairs(Subject):
    def __init__(self, version: Version, url: str) -> None:
        super().__init__(version.build / "cli/holdfast", "serve")
        self._ids = itertools.count(1)
        self._call(op="hello", version=1, url=url)

    def _call(self, **request: object) -> int:
        number = next(self._ids)
        self.ask(json.dumps({"id": number, **request}), f'{{"id":{number},"status":"HF_OK"')
        return number

    def repeat(self, times: int) -> int:
        for _ in range(times):
            self._call(op="release", of=self._call(op="mutex", names=[self.name]))
        return times


class LanguagePairs(Subject):
    """Today's driver of bench/features, on the version's package and agent. It runs for a millisecond for each time."""

    def __init__(self, language: str, version: Version, url: str) -> None:
        super().__init__(version.workers / f"features/{language}-driver")
        self.ask(f"open {url} -")

    def repeat(self, times: int) -> int:
        return int(self.ask(f"run mutex {self.name} 1 1 {times} -").split()[1])


def run_sql(url: str, sql: str) -> None:
    at = urlsplit(url)
    mariadb = ["mariadb", "--no-defaults", f"-h{at.hostname}", f"-P{at.port}", f"-u{at.username}", at.path[1:], "-e"]
    subprocess.run([*(mariadb if at.scheme == "mysql" else ["psql", "-Xq", url, "-c"]), sql], check=True, timeout=60)


class Transactions(Subject):
    """One UPDATE as the work of a worker's command, with a store in memory and the version's own schema."""

    def __init__(self, worker: str, command: str, version: Version, url: str) -> None:
        database = f"bench_{uuid.uuid4().hex}"
        run_sql(url, f"CREATE DATABASE {database}")
        url = f"{url.rpartition('/')[0]}/{database}"
        run_sql(url, "CREATE TABLE account (id CHAR(1) PRIMARY KEY, balance INT); INSERT INTO account VALUES ('a', 0)")
        language, library = worker.split("/")
        programs = {"HOLDFAST_AGENT": f"{version.build}/cli/holdfast", "LD_LIBRARY_PATH": f"{version.build}/src"}
        super().__init__(version.workers / language / "worker", library, url, "memory:", **programs)
        self._command = command
        self.ask("install")

    def repeat(self, times: int) -> int:
        work = "sql=UPDATE account SET balance = balance + 1 WHERE id = 'a'"
        for _ in range(times):
            self.ask(f"{self._command.format(name=self.name, key=uuid.uuid4().hex)}\t{work}")
        return times
