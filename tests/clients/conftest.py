# SPDX-License-Identifier: MIT
"""Private servers, which all tests share."""
import contextlib
import functools
import os
import subprocess
import tempfile
import uuid
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest

import harness
from workers import BUILD, COMMANDS, ROOT, Worker

collect_ignore = ["spring", "transactions"]  # suites with runners of their own


def pytest_configure(config):
    config.addinivalue_line("markers", "slow: --quick leaves it out, because it takes long or needs a large download")


@pytest.fixture(scope="session")
def server():
    """Returns the URL of a kind of store."""
    with contextlib.ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=BUILD))
        os.chmod(folder, 0o755)

        @functools.cache
        def start(kind):
            if kind == "sqlite":
                return f"sqlite://{folder}/locks.db"
            return stack.enter_context(harness.server(kind, build=BUILD, cwd=folder))

        yield start


class Database:
    def __init__(self, url):
        self.url, part = url, urlsplit(url)
        if part.scheme == "postgresql":
            self.connection = psycopg.connect(url, autocommit=True)
        else:
            self.connection = pymysql.connect(host=part.hostname, port=part.port, user=part.username,
                                              database=part.path[1:], autocommit=True)
        join = [ROOT / "scripts/tools/join-sql", ROOT / "src/guards" / part.scheme / "schema.sql"]
        for statement in subprocess.check_output(join, text=True).split("\n----\n"):
            self.value(statement)
        self.value("CREATE TABLE account (id VARCHAR(32) PRIMARY KEY, balance INT)")

    def value(self, statement):
        with self.connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchone()[0] if cursor.description else None


@pytest.fixture(scope="session")
def database(server):
    return functools.cache(lambda kind: Database(server(kind)))


@pytest.fixture
def name():
    return uuid.uuid4().hex


@pytest.fixture
def start():
    """Starts a worker, and opens its store."""
    with contextlib.ExitStack() as stack:

        def start(language, url, watchdog_ms=30000, **env):
            worker = stack.enter_context(Worker(COMMANDS[language], **env))
            worker("open", url, watchdog_ms)
            return worker

        yield start


@pytest.fixture
def run(tmp_path):
    """Runs a command that must succeed, with a store of its own."""

    def run(*argv, cwd=None):
        env = {**os.environ, "HOLDFAST_STORE": f"sqlite://{tmp_path}/locks.db"}
        ended = subprocess.run(argv, cwd=cwd, env=env, capture_output=True, text=True, timeout=1800)
        assert ended.returncode == 0, ended.stdout[-8000:] + ended.stderr[-3000:]

    return run
