# SPDX-License-Identifier: MIT
"""Each guide takes a reader from the installation to production, on PostgreSQL and on MySQL."""
import os
import re
import subprocess
import tempfile
import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
import pymysql
import pytest
from pages import ROOT, block_with
from reader import BLOCK, TIMEOUT, Reader, changes_for_mysql, copy_of_tree, path_of

import harness

PAGES = ["django.md", "fastapi.md", "go.md", "node.md", "spring.md"]
BUILD = Path(os.environ["HF_BUILD"])
COMMAND = BUILD / "cli/holdfast"
MAKE = 'make -C "$SOURCE" install PREFIX="$HOME/.local"'
NPM_PACK = 'npm pack "$SOURCE/bindings/node"'
PACKED_COMMAND = '"$SOURCE/bindings/node/dist/bin/holdfast"'
SHORT_CUTS = [] if "HF_FROM_SOURCE" in os.environ else [
    ('pip install "$SOURCE/bindings/python"', f"pip install '{BUILD}'/wheel/*.whl"),
    (MAKE, f"mkdir -p ~/.local/bin && ln -sf '{COMMAND}' ~/.local/bin"),
    (NPM_PACK, f"install -D '{COMMAND}' {PACKED_COMMAND} && HOLDFAST_AGENT='{COMMAND}' {NPM_PACK}"),
]
# The page for FastAPI names another driver of MySQL for Flask.
FLASK = ("flask run", "DATABASE_URL=${DATABASE_URL/aiomysql/pymysql} flask run")


class Database:
    """The database "hotel" on a new server. Its account "web" is no administrator."""

    def __init__(self, url):
        self.address = urlsplit(url)
        self.is_mysql = self.address.scheme == "mysql"
        with closing(self.connect(self.address.path[1:])) as admin, admin.cursor() as cursor:
            if self.is_mysql:
                cursor.execute("CREATE DATABASE hotel")
                for host in "%", "localhost":
                    cursor.execute(f"CREATE USER web@'{host}' IDENTIFIED BY 'secret'")
                    cursor.execute(f"GRANT ALL ON hotel.* TO web@'{host}'")
            else:
                cursor.execute("CREATE USER web PASSWORD 'secret'")
                cursor.execute("CREATE DATABASE hotel OWNER web")

    def connect(self, name="hotel"):
        where = {"host": self.address.hostname, "port": self.address.port, "user": self.address.username}
        if self.is_mysql:
            return pymysql.connect(**where, database=name, autocommit=True)
        return psycopg.connect(**where, dbname=name, autocommit=True)

    def value(self, statement):
        with closing(self.connect()) as connection, connection.cursor() as cursor:
            cursor.execute(statement)
            return cursor.fetchone()[0] if cursor.description else None

    @contextmanager
    def slow_inserts(self, table):
        """Without the lock, several guests would find the room free meanwhile."""
        if self.is_mysql:
            self.value(f"CREATE TRIGGER slow BEFORE INSERT ON {table} FOR EACH ROW SET @slept = SLEEP(0.5)")
        else:
            body = "BEGIN PERFORM pg_sleep(0.5); RETURN NEW; END"
            self.value(f"CREATE OR REPLACE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS '{body}'")
            self.value(f"CREATE TRIGGER slow BEFORE INSERT ON {table} FOR EACH ROW EXECUTE FUNCTION slow()")
        yield
        self.value("DROP TRIGGER slow" if self.is_mysql else f"DROP TRIGGER slow ON {table}")

    @contextmanager
    def holding(self, name):
        with closing(self.connect()) as connection, connection.cursor() as cursor:
            cursor.execute("BEGIN")
            call = "CALL holdfast_lock(JSON_ARRAY(%s), 60000)" if self.is_mysql else "SELECT holdfast_lock(%s, 60000)"
            cursor.execute(call, [name])
            yield


@pytest.fixture(scope="session")
def source(tmp_path_factory):
    return copy_of_tree(ROOT, tmp_path_factory.mktemp("source"))


@pytest.fixture
def server():
    """Returns a function that starts a durable server, and returns its URL."""
    with ExitStack() as stack:
        folder = stack.enter_context(tempfile.TemporaryDirectory(dir=BUILD))
        os.chmod(folder, 0o755)
        yield lambda kind: stack.enter_context(harness.server(kind, "--durable", cwd=folder))


@pytest.fixture
def environment(source, tmp_path):
    """The reader has a home folder of their own, but shares the caches of the package managers."""
    cache = Path(os.environ["HF_CACHE"], "paths")
    go = subprocess.check_output(["go", "env", "GOCACHE", "GOMODCACHE"], text=True).split()
    env = {name: value for name, value in os.environ.items() if not name.startswith(("HOLDFAST", "PYTHON"))}
    (tmp_path / "hotel").mkdir()
    return env | {
        "HOME": str(tmp_path), "SOURCE": str(source), "HF_NO_INSTALL": "1", "GOCACHE": go[0], "GOMODCACHE": go[1],
        "PIP_CACHE_DIR": f"{cache}/pip", "npm_config_cache": f"{cache}/npm",
        "MAVEN_OPTS": f"-XX:TieredStopAtLevel=1 -XX:+UseSerialGC -Dmaven.repo.local={cache}/maven",
    }


def check_bookings(database, port, table):
    def book(room, key):
        with closing(HTTPConnection("localhost", port, timeout=TIMEOUT)) as http:
            target = f"/bookings?guest=Ben&day=2030-06-01&room={room}"
            http.request("POST", target, headers={"Idempotency-Key": f"{run}-{key}"})
            return http.getresponse().read().decode()

    run = uuid.uuid4().hex
    database.value(f"DELETE FROM {table}")
    with database.slow_inserts(table), ThreadPoolExecutor(6) as pool:
        assert Counter(pool.map(book, [1] * 6, range(6))) == {"booked": 1, "taken": 5}
        assert Counter(pool.map(book, [2] * 6, ["repeated"] * 6)) == {"booked": 6}
    assert book(3, "repeated") == "this key was used for another request"
    with database.holding("room:3:2030-06-01"):
        assert book(3, "late") == "try again"
    assert book(3, "late") == "booked"
    assert database.value(f"SELECT count(*) FROM {table}") == 3


def follow(page, kind, environment, server, tmp_path, *other_changes):
    database = Database(server(kind))
    with harness.reserved_port() as port:
        changes = [*changes_for_mysql(page), FLASK] if kind == "mysql" else []
        changes += [("3306" if kind == "mysql" else "5432", "<database>"), ("8000", str(port)),
                    ("<database>", str(database.address.port)), *SHORT_CUTS, *other_changes]
        table = "hotel_booking" if page == "django.md" else "booking"
        with Reader(tmp_path / "hotel", environment, port, changes) as reader:
            reader.follow(page, lambda: check_bookings(database, port, table))
            if page == "go.md":
                reader.run("go mod vendor && go build")


@pytest.mark.parametrize("kind", ["postgresql", "mysql"])
@pytest.mark.parametrize("page", PAGES)
def test_a_hotel_goes_to_production(page, kind, environment, server, tmp_path):
    follow(page, kind, environment, server, tmp_path)


def test_the_oldest_spring_boot_goes_to_production(environment, server, tmp_path):
    parent = "spring-boot-starter-parent</artifactId><version>"
    (shown,) = re.findall(rf"{parent}[^<]+", path_of("spring.md"))
    follow("spring.md", "postgresql", environment, server, tmp_path, (shown, f"{parent}3.4.4"))


def test_a_script_goes_to_production(environment, server, tmp_path):
    """run_guide.py runs the other blocks of that page."""
    (check,) = (text for _, _, text, _ in BLOCK.findall(path_of("shell.md")) if "doctor" in text)
    environment["HOLDFAST_STORE"] = server("redis")
    with Reader(tmp_path / "hotel", environment, None, SHORT_CUTS) as reader:
        reader.run(reader.changed(block_with("shell.md", MAKE)))
        assert reader.run("command -v holdfast") == f"{tmp_path}/.local/bin/holdfast\n"
        reader.run(check)


@pytest.mark.parametrize("page", PAGES)
def test_a_path_has_only_transaction_locks(page):
    prose = re.sub(r"(?s)```.*?```|`[^`]*`|\]\([^)]*\)", "", path_of(page))
    assert not re.findall(r"(?i)\b(?:store|agent|fenc|guard|lease)\w*", prose)
