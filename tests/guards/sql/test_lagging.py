# SPDX-License-Identifier: MIT
"""A server of MySQL that lags never says with certainty that a committed transaction was rolled back."""

import getpass
import os
import re
import shutil
import subprocess
import tempfile
from contextlib import ExitStack, contextmanager, suppress

import pymysql
import pytest
from database import Session, apply_schema
from harness import reserved_port
from protection import doctor
from support import eventually, output, refused, stamp
from test_begin_end import begin, commit, state
from test_protected_copies import database, follow, has_arrived, server

GALERA = "/usr/lib/galera/libgalera_smm.so"
SMALL = ["--innodb-log-file-size=8M", "--innodb-buffer-pool-size=32M"]
TMP = "/var/tmp"


def witnessed(session):
    nonce = begin(session, stamp(1), key=b"")
    commit(session, nonce, leaves_witness=True)
    return nonce


def check_that_a_rollback_is_certain(session, asked):
    nonce = begin(session, stamp(1), key=b"")
    session("end", nonce, "-", True)
    session("ROLLBACK")
    rows = asked.count("holdfast_done")
    with refused("LK013"):
        asked.transact("confirm", nonce)
    assert asked.count("holdfast_done") == rows


def test_a_single_server_knows_both_outcomes(old, new):
    new.transact("confirm", witnessed(old))
    assert state(new) == "committed"
    assert new.count("holdfast_done") == 0
    check_that_a_rollback_is_certain(old, new)


def test_a_witness_that_cannot_be_deleted_still_proves_the_commit():
    with server() as admin:
        session = database(admin, "shop")
        apply_schema(session.url)
        nonce = witnessed(Session(session.url))
        deadlock = "SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213"
        session(f"CREATE TRIGGER conflict BEFORE DELETE ON holdfast_done FOR EACH ROW {deadlock}")
        session.transact("confirm", nonce)
        assert state(session) == "committed"
        with refused("1213"):
            session.transact("confirm", "0" * 32)


def test_a_replica_gives_no_verdict():
    with server("--log-bin=log", "--server-id=1") as primary, server("--server-id=2") as replica:
        follow(replica, primary)
        source = database(primary, "shop")
        apply_schema(source.url)
        source("CREATE DATABASE arrived")
        eventually(lambda: has_arrived(replica))
        assert "note failover: a replica follows" in doctor(source.url)
        assert "note replica" in doctor(f"{replica.url.rpartition('/')[0]}/shop")
        replica("STOP REPLICA")
        replica("USE shop")
        for is_read_only in 1, 0:
            replica("SET GLOBAL read_only = ?", is_read_only)
            with refused("a replica"):
                replica.transact("confirm", witnessed(source))
        check_that_a_rollback_is_certain(replica, replica)


def test_an_account_that_cannot_see_replicas_is_told_what_to_grant():
    with server("--log-bin=log", "--server-id=1") as admin:
        shop = database(admin, "shop")
        apply_schema(shop.url)
        apply_schema(shop.url, "CREATE USER web; GRANT ALL ON shop.* TO web;")
        url = shop.url.replace("app@", "web@")
        if "MariaDB" not in admin("SELECT VERSION()")[0][0]:
            assert re.search("note followers: .*; grant it PROCESS", doctor(url))
            admin("GRANT PROCESS ON *.* TO web")
        assert "fine failover: no replica follows" in doctor(url)


def is_synced(url):
    with suppress(pymysql.Error):
        return Session(url)("SHOW STATUS LIKE 'wsrep_local_state_comment'")[0][1] == "Synced"


@contextmanager
def galera_node(folder, peer=""):
    """Yields a session, and the address at which the next node joins."""
    with ExitStack() as stack:
        port, gossip, increments, snapshots = (stack.enter_context(reserved_port()) for _ in range(4))
        options = f"gcache.size=32M;gmcast.listen_addr=tcp://127.0.0.1:{gossip};ist.recv_addr=127.0.0.1:{increments}"
        argv = [shutil.which("mariadbd") or "/usr/sbin/mariadbd", "--no-defaults", f"--datadir={folder}", *SMALL,
                f"--user={getpass.getuser()}", "--bind-address=127.0.0.1", f"--port={port}", "--socket=socket",
                "--wsrep-on", f"--wsrep-provider={GALERA}", "--binlog-format=ROW", f"--tmpdir={TMP}",
                "--wsrep-node-address=127.0.0.1", f"--wsrep-cluster-address=gcomm://{peer}",
                f"--wsrep-sst-receive-address=127.0.0.1:{snapshots}", f"--wsrep-provider-options={options}"]
        process = stack.enter_context(subprocess.Popen(["setpriv", "--pdeathsig", "KILL", *argv]))
        stack.callback(process.kill)
        stack.callback(process.wait, 120)
        stack.callback(process.terminate)
        url = f"mysql://root@127.0.0.1:{port}/mysql"
        eventually(lambda: is_synced(url))
        yield Session(url), f"127.0.0.1:{gossip}"


@contextmanager
def galera_cluster():
    """The second node begins as a copy of the first. It joins through rsync, which may run as another user."""
    with tempfile.TemporaryDirectory(dir=TMP) as folder:
        output("mariadb-install-db", "--no-defaults", f"--datadir={folder}/first", "--skip-test-db",
               "--auth-root-authentication-method=normal", f"--tmpdir={TMP}", *SMALL)
        with galera_node(f"{folder}/first"):
            os.chmod(folder, 0o711)
        os.chmod(shutil.copytree(f"{folder}/first", f"{folder}/second"), 0o777)
        with galera_node(f"{folder}/first") as (first, peer), galera_node(f"{folder}/second", peer) as (second, _):
            yield first, second


def check_that_a_migration_ends_no_transaction(session):
    session.begin()
    session("INSERT INTO report VALUES (NULL)")
    Session(session.url)("CALL holdfast_await_table('report')")
    session("COMMIT")


def check_that_no_name_is_shared(session):
    session.begin()
    with refused("LK003.*take these names exclusively"):
        session("CALL holdfast_lock_shared('quota', 'event', 0)")
    session("""CALL holdfast_lock_shared('["quota", "event"]', '[]', 0)""")
    session("COMMIT")


@pytest.mark.skipif(not os.path.exists(GALERA), reason="Galera is not installed")
def test_a_node_of_galera_catches_up():
    with galera_cluster() as (first, second):
        first("CREATE USER app")
        first("GRANT ALL ON *.* TO app")
        source = database(first, "shop")
        apply_schema(source.url)
        source("CREATE TABLE report (id SERIAL PRIMARY KEY)")
        second("CREATE DATABASE arrived")
        second("USE shop")
        assert "note nodes: Galera has 2 nodes" in doctor(source.url)

        def confirms_while_it_lags():
            source("INSERT INTO report SELECT NULL FROM seq_1_to_50000")
            rows = second.count("holdfast_done")
            nonce = witnessed(source)
            has_lagged = second.count("holdfast_done") == rows
            second.transact("confirm", nonce)
            assert state(second) == "committed"
            return has_lagged

        eventually(confirms_while_it_lags)
        check_that_a_rollback_is_certain(source, second)
        check_that_a_migration_ends_no_transaction(source)
        check_that_no_name_is_shared(source)
