# SPDX-License-Identifier: MIT
"""Each way into each database, behind one interface."""

import os
import shutil
import socket
import sqlite3
import subprocess
import tempfile
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, contextmanager
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

import django
import MySQLdb.cursors
import psycopg
import psycopg2.extras
import pymysql
import pytest
import sqlalchemy.orm
from django.conf import settings
from django.db import connections
from django.db.transaction import atomic

import holdfast
from support import until

DIALECTS = {
    "sqlite3": "sqlite",
    "psycopg": "postgresql",
    "psycopg2": "postgresql",
    "pymysql": "mysql",
    "mysqldb": "mysql",
}
WAYS = [
    *(f"{driver}-{layer}" for driver in DIALECTS for layer in ("plain", "autocommit", "session")),
    *(f"{driver}-{layer}" for driver in ("sqlite3", "psycopg", "mysqldb") for layer in ("core", "django")),
]


def only(*parts):
    return pytest.mark.parametrize("bank", [way for way in WAYS if any(part in way for part in parts)], indirect=True)


def connect(driver, url, autocommit=False, dicts=False):
    if driver == "sqlite3":
        db = sqlite3.connect(url, timeout=20, isolation_level=None if autocommit else "", check_same_thread=False)
        db.row_factory = (lambda _, row: dict(zip("abc", row))) if dicts else None
        return db
    if driver == "psycopg":
        return psycopg.connect(url, autocommit=autocommit, row_factory=psycopg.rows.dict_row if dicts else None)
    if driver == "psycopg2":
        db = psycopg2.connect(url, cursor_factory=psycopg2.extras.RealDictCursor if dicts else None)
        db.autocommit = autocommit
        return db
    module = pymysql if driver == "pymysql" else MySQLdb
    cursor = module.cursors.DictCursor if dicts else module.cursors.Cursor
    plain = {"ssl_disabled": True} if module is pymysql else {}  # or it loads the system's certificates each time
    return module.connect(**login(url), **plain, autocommit=autocommit, cursorclass=cursor)


def login(url):
    u = urlsplit(url)
    return {
        "host": unquote(u.hostname),
        "port": u.port,
        "user": u.username,
        "password": u.password or "",
        "database": u.path[1:],
    }


@contextmanager
def pgbouncer(url):
    """Yield the URL of a pooler in transaction mode, on a socket in a private folder."""
    server = login(url)
    with tempfile.TemporaryDirectory() as folder:
        server["dbname"] = server.pop("database")
        config = Path(folder, "pgbouncer.ini")
        config.write_text(
            f"[databases]\nbank = {' '.join(f'{key}={value}' for key, value in server.items() if value)}\n"
            f"[pgbouncer]\nunix_socket_dir = {folder}\nauth_type = any\npool_mode = transaction\n"
        )
        command = [shutil.which("pgbouncer") or "/usr/sbin/pgbouncer", config]
        if os.getuid() == 0:
            shutil.chown(folder, "nobody")
            command += ["--user", "nobody"]
        with subprocess.Popen(command) as process:
            try:
                with socket.socket(socket.AF_UNIX) as probe:
                    until(lambda: probe.connect_ex(f"{folder}/.s.PGSQL.6432") == 0)
                yield f"postgresql://app@{quote(folder, safe='')}:6432/bank"
            finally:
                process.kill()


def deadlock(bank):
    """Make MySQL roll back the bank's transaction, which has made a deposit. The lighter of two transactions loses."""
    bank.outside("CREATE TABLE IF NOT EXISTS ballast(id INT PRIMARY KEY)")
    with bank.rival() as rival, ThreadPoolExecutor() as pool:
        rival.run("INSERT INTO ballast VALUES" + ",".join(f"({n})" for n in range(99)))
        pool.submit(lambda: (rival.run("SELECT 1 FROM account FOR UPDATE"), rival.db.rollback()))
        bank.run("INSERT INTO ballast VALUES(1)")


def silence(bank):
    """Return the setting of take-over."""
    is_mysql = bank.dialect == "mysql"
    return bank.outside("SELECT seconds FROM holdfast_take_over" if is_mysql else "SELECT holdfast_silence()")


def waiters(bank):
    """Return how many transactions wait for a transaction lock."""
    if bank.dialect == "postgresql":
        return bank.outside("SELECT count(*) FROM pg_locks WHERE NOT granted")
    waits = "info LIKE '%INSERT INTO holdfast_guards%' OR info LIKE '%SELECT % FROM holdfast_guards % FOR UPDATE'"
    return bank.outside(
        f"SELECT count(*) FROM information_schema.processlist WHERE ({waits}) AND id <> CONNECTION_ID()"
    )


@contextmanager
def scratch(bank):
    """Yield a bank in a new database that has the guards."""
    database = f"db_{uuid.uuid4().hex}"
    bank.outside(f"CREATE DATABASE {database}")
    with closing(Bank(f"{bank.driver}-{bank.layer}", f"{bank.url.rpartition('/')[0]}/{database}")) as new:
        new.outside("CREATE TABLE account(id INT PRIMARY KEY, balance INT)", "INSERT INTO account VALUES(1, 0)")
        holdfast.install_guards(new.db)
        yield new


def protect(bank):
    """Each change of the account then needs the lock account:1."""
    if bank.dialect == "postgresql":
        bank.outside("SELECT holdfast_protect('account', $$'account:' || ROW.id$$)")
        return
    command = ["holdfast", "schema", "--protect", "account", "--lock", "CONCAT('account:', ROW.id)", "mysql"]
    bank.outside(*subprocess.check_output(command, text=True).split(" //\n")[1:-1])


def django_connection(dialect, url):
    if not settings.configured:
        settings.configure(INSTALLED_APPS=["holdfast.django"])
        django.setup()
    given = {"database": url} if dialect == "sqlite" else login(url)
    given.update(name=given.pop("database"), engine="django.db.backends." + dialect.replace("sqlite", "sqlite3"))
    alias = uuid.uuid4().hex
    connections.settings[alias] = {**connections.settings["default"], **{k.upper(): v for k, v in given.items()}}
    return connections[alias]


class Bank:
    """One account. `db` is what the application would pass to Holdfast."""

    def __init__(self, way, url, pool=sqlalchemy.NullPool):
        self.driver, self.layer = way.split("-")
        self.dialect, self.url = DIALECTS[self.driver], url
        if self.layer in ("session", "core"):
            self.engine = sqlalchemy.create_engine(
                f"{self.dialect}+{self.driver.replace('sqlite3', 'pysqlite')}://",
                creator=lambda: connect(self.driver, url),
                poolclass=pool,
            )
            self.db = (
                self.engine.connect()
                if self.layer == "core"
                else sqlalchemy.orm.Session(self.engine, expire_on_commit=False)
            )
        elif self.layer == "django":
            self.db = django_connection(self.dialect, url)
        else:
            self.db = connect(self.driver, url, self.layer == "autocommit", dicts=True)

    def close(self):
        self.db.close()
        if self.layer in ("session", "core"):
            self.engine.dispose()

    def run(self, sql):
        if self.layer in ("session", "core"):
            self.db.execute(sqlalchemy.text(sql)).close()
        else:
            with closing(self.db.cursor()) as cursor:
                cursor.execute(sql)

    def value(self, sql):
        if self.layer in ("session", "core"):
            return self.db.scalar(sqlalchemy.text(sql))
        with closing(self.db.cursor()) as cursor:
            cursor.execute(sql)
            row = cursor.fetchone()
        return next(iter(row.values() if isinstance(row, dict) else row))

    def rival(self):
        return closing(Bank(f"{self.driver}-plain", self.url))

    @contextmanager
    def begun(self):
        """The application's own transaction."""
        if self.layer in ("session", "core", "django"):
            with atomic(self.db.alias) if self.layer == "django" else self.db.begin():
                yield
            return
        if self.layer == "autocommit" or self.dialect != "postgresql":
            self.run("BEGIN")
        self.run("SELECT 1")
        try:
            yield
        except BaseException:
            self.run("ROLLBACK") if self.layer == "autocommit" else self.db.rollback()
            raise
        self.run("COMMIT") if self.layer == "autocommit" else self.db.commit()

    @contextmanager
    def declared(self):
        """Like begun(), in a way that a driver can tell from a transaction which a statement has begun."""
        if self.layer != "plain":
            with self.begun():
                yield
        elif self.dialect == "postgresql":
            with self.db.transaction() if self.driver == "psycopg" else self.db:
                self.run("SELECT 1")
                yield
        else:
            self._set_autocommit(True)
            try:
                with self.begun():
                    yield
            finally:
                self._set_autocommit(False)

    def _set_autocommit(self, is_on):
        if self.dialect == "sqlite":
            self.db.isolation_level = None if is_on else ""
        elif self.db.open:
            self.db.autocommit(is_on)

    def deposit(self):
        self.run("UPDATE account SET balance = balance + 1")

    def outside(self, *statements):
        """Run statements on another connection, and return the first value of the last."""
        with closing(connect(self.driver, self.url, autocommit=True)) as db, closing(db.cursor()) as cursor:
            for sql in statements:
                cursor.execute(sql)
            return cursor.fetchone()[0] if cursor.description else None

    @property
    def balance(self):
        return self.outside("SELECT balance FROM account")
