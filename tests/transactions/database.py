# SPDX-License-Identifier: MIT
"""Private servers, and the judge's own view of a database."""
import contextlib
import os
import subprocess
import uuid
from urllib.parse import urlsplit

import psycopg
import pymysql

SERVERS = ("postgresql", "mariadb", "mysql")


@contextlib.contextmanager
def serve(build, server, folder):
    """Starts one of SERVERS, and yields its URL. $HF_REAL_MYSQLD names MySQL's program."""
    env = {**os.environ, "HF_MYSQLD": os.environ["HF_REAL_MYSQLD"]} if server == "mysql" else None
    kind = "postgresql" if server == "postgresql" else "mysql"
    argv = [build / "tests/lib/with_store", kind, "sh", "-c", 'echo "$0"; cat', "@URL@"]
    with subprocess.Popen(argv, cwd=folder, env=env, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as child:
        url = child.stdout.readline().strip()
        assert url, f"{server} has not started"
        yield url


def connect(url):
    at = urlsplit(url)
    if at.scheme == "postgresql":
        return psycopg.connect(url, autocommit=True)
    return pymysql.connect(host=at.hostname, port=at.port, user=at.username, database=at.path[1:], autocommit=True,
                           ssl_disabled=True)  # loading the certificates would take most of the judge's time


def execute(connection, statement):
    with connection.cursor() as cursor:
        cursor.execute(statement)
        return list(cursor.fetchall()) if cursor.description else []


class Database:
    """A new database with the table of accounts. Each call uses a new connection, so it sees only what is committed."""

    def __init__(self, server_url):
        name = f"bank_{uuid.uuid4().hex}"
        self.url, self.dialect = server_url, urlsplit(server_url).scheme
        self(f"CREATE DATABASE {name}")
        self.url = f"{server_url.rpartition('/')[0]}/{name}"
        self("CREATE TABLE account (id VARCHAR(64) PRIMARY KEY, balance INT NOT NULL)")

    def __call__(self, *statements):
        """Returns the rows of the last statement."""
        with connect(self.url) as connection:
            return [execute(connection, statement) for statement in statements][-1]

    def apply(self, schema):
        self(*schema.split("\n----\n"))

    def new_account(self):
        account = uuid.uuid4().hex
        self(f"INSERT INTO account VALUES ('{account}', 0)")
        return account

    def balance(self, account):
        return self(f"SELECT balance FROM account WHERE id = '{account}'")[0][0]

    def count_waiters(self):
        """Returns how many statements wait for another transaction's row."""
        if self.dialect == "postgresql":
            query = ("SELECT count(*) FROM pg_stat_activity "
                     "WHERE datname = current_database() AND wait_event_type = 'Lock'")
        else:  # InnoDB's own list is not refreshed while it is being polled
            query = ("SELECT count(*) FROM information_schema.processlist "
                     "WHERE db = DATABASE() AND info REGEXP '^(INSERT|UPDATE)' AND id <> CONNECTION_ID()")
        return self(query)[0][0]
