# SPDX-License-Identifier: MIT
"""A protected table keeps its rows and its protection through a dump and a live replica."""

import os
from contextlib import contextmanager
from urllib.parse import urlsplit

import pymysql
import pytest
import harness
from database import DIALECT, Session, apply_schema, dump
from protection import DEPOSIT, IS_MYSQL, OWN_LOCK, bypass, doctor, guarded, protect
from support import eventually, refused, stamp
from test_begin_end import begin, commit
from test_scopes import Scope


@contextmanager
def server(*arguments):
    with harness.server(DIALECT, *(f"--argument={each}" for each in arguments)) as url:
        yield Session(url)


@pytest.fixture(scope="module")
def primary():
    with server(*(["--log-bin=log", "--server-id=1"] if IS_MYSQL else ["--wal_level=logical"])) as session:
        yield session


def database(session, name):
    session(f"CREATE DATABASE {name}")
    return Session(f"{session.url.rpartition('/')[0]}/{name}")


def protected(session):
    apply_schema(session.url)
    session("CREATE TABLE account (id INT PRIMARY KEY, balance INT)")
    protect(session, lock=OWN_LOCK, columns=["balance"])
    return session


def open_account(session):
    with bypass(session):
        session("INSERT INTO account VALUES (1, 0)")
    check_protection(session)


def check_protection(session):
    before = session.balance()
    with refused("LK012"):
        session(DEPOSIT)
    with guarded(session, "account:1", key=os.urandom(8).hex()):
        session(DEPOSIT)
    assert session.balance() == before + 10


def test_a_dump_restores(primary):
    source, whole = protected(database(primary, "dumped")), database(primary, "whole")
    open_account(source)
    apply_schema(whole.url, dump(source, *["--routines"] * IS_MYSQL))
    check_protection(whole)
    assert "danger" not in doctor(whole.url)

    only_rows = ["--no-create-info", "--skip-triggers", "account"] if IS_MYSQL else ["--data-only", "--table=account"]
    target, rows = protected(database(primary, "only_rows")), dump(source, *only_rows)
    with refused("LK012"):
        apply_schema(target.url, rows)
    first = "CALL holdfast_bypass(600)" if IS_MYSQL else "BEGIN; SELECT holdfast_bypass()"
    apply_schema(target.url, f"{first};\n{rows}\nCOMMIT;")
    assert (whole.balance(), target.balance()) == (20, 10)
    whole("ALTER TABLE account DROP id CASCADE")
    with refused("is broken"):
        whole("DELETE FROM account")


if IS_MYSQL:

    def follow(replica, primary):
        is_mariadb = "MariaDB" in primary("SELECT version()")[0][0]
        command, word = ("MASTER", "MASTER") if is_mariadb else ("REPLICATION SOURCE", "SOURCE")
        file, position, *_ = primary("SHOW BINARY LOGS")[-1]
        replica(f"CHANGE {command} TO {word}_HOST = '127.0.0.1', {word}_PORT = ?, {word}_USER = 'app', "
                f"{word}_LOG_FILE = ?, {word}_LOG_POS = ?", urlsplit(primary.url).port, file, position)
        replica("START REPLICA")

    def call_the_other_routines(session, key):
        nonce = begin(session, key=key.encode(), request="ab")
        session("guard", stamp(1))
        session("once", f"{key}:größe", "ab", 1)
        session("begin_work", "0" * 32, "0" * 32, "-", 0, 1)
        session("end_work", "0" * 32, 2)
        Scope(session, stamp(1), key=f"{key}:inner".encode()).close()
        commit(session, nonce, leaves_witness=True)
        session.transact("confirm", nonce)
        session("CALL holdfast_prune()")

    def has_arrived(replica):
        cursor = replica.connection.cursor(pymysql.cursors.DictCursor)
        cursor.execute("SHOW REPLICA STATUS")
        status = cursor.fetchone()
        assert not (status["Last_IO_Error"] or status["Last_SQL_Error"])
        return replica("SHOW DATABASES LIKE 'arrived'")

    def test_a_replica_follows_in_each_format_of_the_binary_log(primary):
        with server("--server-id=2") as replica:
            follow(replica, primary)
            source = protected(database(primary, "shop"))
            for log_format in "ROW", "MIXED", "STATEMENT":
                source(f"SET binlog_format = {log_format}")
                with guarded(source, "account:1"):
                    source("DELETE FROM account")
                open_account(source)
                call_the_other_routines(source, log_format)
            source("CREATE DATABASE arrived")
            eventually(lambda: has_arrived(replica))
            replica("STOP REPLICA")
            replica("USE shop")
            for table in "account", "holdfast_guards", "holdfast_done":
                assert replica(f"SELECT * FROM {table}") == source(f"SELECT * FROM {table}")
            check_protection(replica)

else:

    def test_a_logical_replica_follows(primary):
        with server() as replica:
            source = protected(database(primary, "shop"))
            open_account(source)
            source("CREATE PUBLICATION shop FOR ALL TABLES")
            protected(replica)("CREATE SUBSCRIPTION shop CONNECTION ? PUBLICATION shop", source.url)
            eventually(lambda: replica("SELECT bool_and(srsubstate IN ('s', 'r')) FROM pg_subscription_rel")[0][0])
            check_protection(source)
            eventually(lambda: replica.balance() == 20)
            eventually(lambda: "note followers" in doctor(source.url))
            replica("DROP SUBSCRIPTION shop")
            check_protection(replica)
