# SPDX-License-Identifier: MIT
"""Private servers, and the judge's own view of a database."""
import contextlib
import os
import subprocess
import uuid
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
import pymysql

import harness
from proxy import PATIENCE

SERVERS = ("postgresql", "mariadb", "mysql")
ROOT = Path(__file__).resolve().parents[3]
LAST_RELEASE = (ROOT / "tests/compat/released/commit").read_text().strip()


@contextlib.contextmanager
def serve(build, server, folder):
    """Starts one of SERVERS, and yields its URL. $HF_REAL_MYSQLD names MySQL's program."""
    if server == "sqlite":
        yield f"sqlite://{folder}/bank"
        return
    env = {**os.environ, "HF_MYSQLD": os.environ["HF_REAL_MYSQLD"]} if server == "mysql" else None
    kind = "postgresql" if server == "postgresql" else "mysql"
    with harness.server(kind, build=build, cwd=folder, env=env) as url:
        yield url


def connect(url):
    at = urlsplit(url)
    if at.scheme == "postgresql":
        return psycopg.connect(url, autocommit=True, options=f"-c statement_timeout={PATIENCE}s")
    return pymysql.connect(host=at.hostname, port=at.port, user=at.username, database=at.path[1:], autocommit=True,
                           read_timeout=PATIENCE,
                           ssl_disabled=True)  # loading the certificates would take most of the judge's time


def execute(connection, statement):
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return list(cursor.fetchall()) if cursor.description else []


class Database:
    """A new database with the table of accounts. On its own connection, the judge sees only what is committed."""

    def __init__(self, server_url, name=None):
        self.name = name = name or f"bank_{uuid.uuid4().hex}"
        self.is_protected, self._keeps, self._kept = False, False, None
        self._installed = set()
        self.dialect = urlsplit(server_url).scheme
        with connect(server_url) as connection:
            execute(connection, f"CREATE DATABASE {name}")
        self.url = f"{server_url.rpartition('/')[0]}/{name}"
        self("CREATE TABLE account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)")

    def __call__(self, *statements):
        """Returns the rows of the last statement."""
        connection, self._kept = self._kept or connect(self.url), None
        with contextlib.ExitStack() as stack:
            stack.enter_context(connection)
            rows = [execute(connection, statement) for statement in statements][-1]
            if self._keeps:
                stack.pop_all()
                self._kept = connection
        return rows

    def on_a_new_connection(self, *statements):
        with connect(self.url) as connection:
            for statement in statements:
                execute(connection, statement)

    @contextlib.contextmanager
    def connected(self):
        """The calls in this block share a connection until one fails, so they must come from one thread."""
        self._keeps = True
        try:
            yield
        finally:
            if self._kept:
                self._kept.close()
            self._keeps, self._kept = False, None

    def install(self, release=None):
        """Installs the schema of a release, or today's."""
        path = f"src/guards/{self.dialect}/schema.sql"
        # A schema's source may include other files. Go's copy is whole, but SQLite has none.
        whole = path if self.dialect == "sqlite" else f"bindings/go/schema/{self.dialect}.sql"
        argv = ["git", "show", f"{release}:{whole}"] if release else ["scripts/tools/join-sql", path]
        self(*subprocess.check_output(argv, cwd=ROOT, text=True).split("\n----\n"))

    def install_once(self, statements):
        if statements not in self._installed:
            self(*statements)
            self._installed.add(statements)

    def take_over(self, seconds):
        self(f"{'CALL' if self.dialect == 'mysql' else 'SELECT'} holdfast_take_over({seconds})")

    def protect(self, holdfast):
        """Each account then needs the lock that is named by its id."""
        self.install()
        if self.dialect == "postgresql":
            self("SELECT holdfast_protect('account', 'ROW.id')")
        else:
            script = subprocess.check_output([holdfast, "schema", "--protect", "account", "--lock", "ROW.id", "mysql"])
            self(*script.decode().split(" //\n")[1:-1])  # without the two lines that set the delimiter
        self.is_protected = True

    @property
    def begin(self):
        """The statements that begin a transaction of the judge, which may write to any account."""
        bypass = "CALL holdfast_bypass(600)" if self.dialect == "mysql" else "SELECT holdfast_bypass()"
        return ["BEGIN", bypass] if self.is_protected else ["BEGIN"]

    def new_account(self, account=None):
        account = account or uuid.uuid4().hex
        self(*self.begin, f"INSERT INTO account VALUES ('{account}', 0)", "COMMIT")
        return account

    def balance(self, account):
        return self(f"SELECT balance FROM account WHERE id = '{account}'")[0][0]

    def routines(self):
        """Returns the name and the body of each routine."""
        here = "current_schema()" if self.dialect == "postgresql" else "DATABASE()"
        columns = "routine_name, routine_definition"
        return set(self(f"SELECT {columns} FROM information_schema.routines WHERE routine_schema = {here}"))

    def await_idle(self):
        """Waits until no transaction has a guard, a mark or an account."""
        tables = ("holdfast_guards", "holdfast_done", "account")
        if self.dialect == "postgresql":
            self("BEGIN", f"LOCK TABLE {', '.join(tables)}", "COMMIT")
        else:
            self(f"LOCK TABLES {' WRITE, '.join(tables)} WRITE", "UNLOCK TABLES")

    def count_waiters(self):
        """Returns how many statements wait for another transaction's row."""
        if self.dialect == "postgresql":
            query = ("SELECT count(*) FROM pg_stat_activity "
                     "WHERE datname = current_database() AND wait_event_type = 'Lock'")
        else:  # InnoDB's own list is not refreshed while it is being polled
            query = ("SELECT count(*) FROM information_schema.processlist "
                     "WHERE db = DATABASE() AND info REGEXP '^(SET STATEMENT|INSERT|UPDATE)|(FOR UPDATE|SHARE MODE)$' "
                     "AND id <> CONNECTION_ID()")
        return self(query)[0][0]
