# SPDX-License-Identifier: MIT
"""Private servers and processes, connections to them, and a failover that loses writes."""

import multiprocessing
import os
import sqlite3
import tempfile
from contextlib import contextmanager
from pathlib import Path
from urllib.parse import urlsplit

import psycopg
import pymysql
import redis

import harness

DATABASES = ["postgresql", "mysql", "sqlite"]
PATIENCE = 60  # seconds for anything that must happen
BOUND = 30  # seconds in which a correct call must finish after a fault; the leases take at most 5 of them
BUILD = Path(os.environ.get("HF_BUILD", "build")).resolve()


@contextmanager
def server(kind, *options):
    """Yield the URL of a new server, or of a new file."""
    with tempfile.TemporaryDirectory(dir=BUILD) as folder:
        os.chmod(folder, 0o755)
        if kind in ("sqlite", "file"):
            yield f"{kind}://{folder}/data"
            return
        with harness.server(kind, *options, build=BUILD, cwd=folder) as url:
            yield url


def login(url):
    part = urlsplit(url)
    return {
        "host": part.hostname,
        "port": part.port,
        "user": part.username,
        "password": part.password or "",
        "database": part.path[1:],
    }


def connect(url):
    part = urlsplit(url)
    if part.scheme == "postgresql":
        return psycopg.connect(url)
    if part.scheme == "mysql":
        return pymysql.connect(**login(url), client_flag=pymysql.constants.CLIENT.FOUND_ROWS)
    db = sqlite3.connect(part.path, timeout=PATIENCE)
    db.execute("PRAGMA journal_mode = WAL")
    return db


def execute(db, statement, *parameters):
    cursor = db.cursor()
    cursor.execute(statement.replace("%s", "?") if isinstance(db, sqlite3.Connection) else statement, parameters)
    return cursor


@contextmanager
def unguarded(db):
    if isinstance(db, sqlite3.Connection):
        db.execute("BEGIN IMMEDIATE")
    try:
        yield
    except BaseException:
        db.rollback()
        raise
    db.commit()


def within_ten_seconds(db, run, *arguments):
    """The servers' routines take a time limit. SQLite has only the connection's, which must be restored."""
    if not isinstance(db, sqlite3.Connection):
        return run(*arguments)
    (own_ms,) = db.execute("PRAGMA busy_timeout").fetchone()
    db.execute("PRAGMA busy_timeout = 10000")
    try:
        return run(*arguments)
    finally:
        db.execute(f"PRAGMA busy_timeout = {own_ms}")


@contextmanager
def lost_in_a_failover(url):
    """Keep the writes of the block from the replicas, and then end the master. The Sentinels do the rest."""
    part = urlsplit(url)
    sentinel = redis.Redis.from_url("redis://" + part.netloc.split(",")[0], protocol=2, decode_responses=True)
    host, port = sentinel.execute_command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", part.path[1:])
    master = redis.Redis.from_url(f"redis://{host}:{port}")
    master.execute_command("ACL", "SETUSER", "default", "-psync", "-sync")
    master.client_kill_filter(_type="slave")
    yield
    master.shutdown(nosave=True)


def processes(*modules):
    """Return a context whose children inherit no connection, and have their modules loaded."""
    context = multiprocessing.get_context("forkserver")
    context.set_forkserver_preload(["holdfast", "psycopg", "pymysql", "redis", *modules])
    return context
