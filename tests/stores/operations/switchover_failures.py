# SPDX-License-Identifier: MIT
"""Obstructs a script of examples/switchover. It must fail, leave the old server writable, and succeed afterwards.

usage: switchover_failures.py postgresql|mysql|redis-sentinel BUILD
"""
import contextlib
import subprocess
import sys
from pathlib import Path

from servers import redis, tool, until
from switchover import STORES


@contextlib.contextmanager
def query(*command):
    with subprocess.Popen(command) as process:
        try:
            yield process
        finally:
            process.kill()


def obstruct_postgresql(store, must_fail):
    store.old.sql("CREATE TABLE stock (id int)")
    until(lambda: store.new.sql("SELECT to_regclass('stock')"), "the standby catches up")
    store.new.sql("SELECT pg_wal_replay_pause()")  # it falls behind only after the script's checks
    must_fail()
    store.new.sql("SELECT pg_wal_replay_resume()")
    with query("psql", "-qX", "-c", "SELECT pg_sleep(600)", store.old.url) as reader:
        until(lambda: store.old.sql("SELECT 1 FROM pg_stat_activity WHERE wait_event = 'PgSleep'"), "the query runs")
        loaded = store.old.sql("SELECT pg_conf_load_time()")
        must_fail()
        assert reader.poll() is None and store.old.sql("SELECT pg_conf_load_time()") == loaded
        store.switch(END_TRANSACTIONS="yes")
        until(reader.poll, "the query fails")


def obstruct_mysql(store, must_fail):
    store.new.sql("STOP REPLICA")
    store.old.sql("CREATE TABLE stock (id int PRIMARY KEY); INSERT INTO stock VALUES (1)")
    must_fail()
    store.new.sql("START REPLICA")
    store.await_replica()
    sleeper = "SELECT id FROM information_schema.processlist WHERE state = 'User sleep'"
    for sql in "LOCK TABLES stock WRITE; DO SLEEP(600)", "SELECT SLEEP(600) FROM stock FOR UPDATE":
        with query("mariadb", *store.old.mysql_options(), "-e", sql, "locks") as writer:
            until(lambda: store.old.sql(sleeper), "the statement runs")
            must_fail()
            must_fail()  # by now, the statement is old
            assert writer.poll() is None
            store.old.sql(f"KILL {store.old.sql(sleeper)}")
    store.switch()


def obstruct_sentinel(store, must_fail):
    master, *replicas = store.servers.redis_ports()

    def set_priority(number):
        for port in replicas:
            redis(port, f"CONFIG SET replica-priority {number}")
        until(lambda: redis(store.servers.port, "SENTINEL REPLICAS holdfast").count(f"priority\n{number}\n") == 2,
              "the Sentinel sees the priorities")

    redis(master, "CONFIG SET min-replicas-to-write 1")
    set_priority(0)
    must_fail()
    set_priority(100)
    store.switch()
    assert redis(master, "CONFIG GET min-replicas-to-write").split()[1] == "1"


OBSTACLES = {"postgresql": obstruct_postgresql, "mysql": obstruct_mysql, "redis-sentinel": obstruct_sentinel}


def main(kind, build):
    def take_lock():
        tool(Path(build, "cli/holdfast").resolve(), "run", "--store", url, "-w", "60", "job", "true")

    def must_fail():
        with contextlib.suppress(subprocess.CalledProcessError):
            store.switch(LIMIT="5")
            raise AssertionError("the script has succeeded")
        take_lock()

    with contextlib.ExitStack() as servers:
        store = STORES[kind](servers, Path(build))
        url = store.prepare(1)
        OBSTACLES[kind](store, must_fail)
        take_lock()


main(*sys.argv[1:])
