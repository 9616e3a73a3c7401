# SPDX-License-Identifier: MIT
"""The verdicts of `holdfast doctor --production` on safe and unsafe set-ups, and whether real failures agree."""

import json
import os
import re
import shlex
import signal
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing
from pathlib import Path
from urllib.parse import urlsplit

import harness
import psycopg2
import pytest
from support import HOLDFAST, eventually, output, run, stamp

DURABLE_REDIS = ("--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0")
BINARY_LOG = ("--log-bin=log", "--sync-binlog=1", "--server-id=1")
SEMI_SYNC = ("SET GLOBAL rpl_semi_sync_master_wait_point = AFTER_SYNC,"
             " GLOBAL rpl_semi_sync_master_timeout = 4294967295, GLOBAL rpl_semi_sync_master_enabled = ON")
GUARD = {"postgresql": "SELECT holdfast_guard('{}')", "mysql": "CALL holdfast_guard('{}')",
         "sqlite": "INSERT INTO holdfast_guard VALUES ('{}')"}


def send(url, text):
    at = urlsplit(url)
    shells = {
        "postgresql": ["psql", "-qAtX", "-v", "ON_ERROR_STOP=1", url],
        "mysql": ["mariadb", "--no-defaults", "--skip-ssl", "-N", "-h127.0.0.1", f"-P{at.port}", "-uapp", at.path[1:]],
        "sqlite": ["sqlite3", "-bail", at.path],
    }
    return run(*shells[at.scheme], input=text)


def sql(url, text):
    result = send(url, text)
    assert result.returncode == 0, result.stderr
    return result.stdout.strip()


def guard(url, mine):
    return send(url, f"BEGIN; {GUARD[urlsplit(url).scheme].format(mine)}; COMMIT;").returncode == 0


def redis(port, command):
    return output("redis-cli", "-e", "-p", port, *command.split())


def ports_in(text):
    return [int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", text)]


class Site(ExitStack):
    """The servers of one test. Each method that starts some returns their URL."""

    def folder(self):
        return self.enter_context(tempfile.TemporaryDirectory(dir="."))

    def start(self, kind, *arguments, durable=True, **popen):
        options = ["--durable"] * durable + [f"--argument={each}" for each in arguments]
        return self.enter_context(harness.server(kind, *options, cwd=self.folder(), **popen))

    def file(self):
        return f"sqlite://{Path(self.folder(), 'file.db').resolve()}"

    def redis(self, *arguments):
        self.last_redis = self.enter_context(closing(harness.RedisServer(self.folder(), *arguments)))
        return f"redis://127.0.0.1:{self.last_redis.port}"

    def redis_pair(self, query="", least=1):
        master = self.redis(*DURABLE_REDIS, "--min-replicas-to-write", str(least))
        (port,) = ports_in(master)
        self.replica = self.redis(*DURABLE_REDIS, "--replicaof", "127.0.0.1", str(port))
        eventually(lambda: re.search(r"state=online,offset=[1-9]", redis(port, "INFO replication"))
                   or run("redis-cli", "-p", port, "PUBLISH", "news", "1").returncode)
        self.promote = lambda: redis(ports_in(self.replica)[0], "REPLICAOF NO ONE")
        return master + query

    def sentinels(self, query, detached=0):
        url = self.start("redis-sentinel")
        sentinel = ports_in(url)[0]
        master = redis(sentinel, "SENTINEL GET-MASTER-ADDR-BY-NAME holdfast").split()[1]
        redis(master, "CONFIG SET min-replicas-to-write 1")
        for replica in ports_in(redis(sentinel, "SENTINEL REPLICAS holdfast"))[:detached]:
            redis(replica, "CONFIG SET masterauth wrong")
            redis(replica, "CLIENT KILL TYPE master")
        eventually(lambda: f"connected_slaves:{2 - detached}" in redis(master, "INFO replication"))
        return url + query

    def cluster(self, query):
        url = self.start("redis-cluster")
        for port in ports_in(redis(ports_in(url)[0], "CLUSTER NODES")):
            redis(port, "CONFIG SET min-replicas-to-write 1")
        return url + query

    def database(self, kind, *arguments, then="", **options):
        """It has the schema, and a guard that has seen the fence 1."""
        url = self.file() if kind == "sqlite" else self.start(kind, *arguments, **options)
        sql(url, output(HOLDFAST, "schema", "--guards", *["--take-over", "30s"] * (kind != "sqlite"), kind))
        sql(url, then or "SELECT 1")
        assert guard(url, stamp(1))
        return url

    def used_database(self, kind, store):
        """Its guard has seen a grant of this store."""
        url = self.database(kind)
        assert guard(url, real_stamp(store))
        return url

    def postgresql_pair(self, synchronous):
        url = self.database("postgresql")
        output(HOLDFAST, "run", "--store", url, "tables", "true")
        data = Path(self.folder(), "postgresql").resolve()
        output("pg_basebackup", "-NR", "-c", "fast", "-d", url, "-D", data)
        output("chown", "-R", f"--reference={sql(url, 'SHOW data_directory')}", data)
        self.replica = self.start("postgresql", env=os.environ | {"HF_PREPARED": str(data.parent)})
        sql(url, f"ALTER SYSTEM SET synchronous_standby_names = '{'*' * synchronous}'; SELECT pg_reload_conf()")
        state = "sync" if synchronous else "async"
        eventually(lambda: sql(url, "SELECT sync_state FROM pg_stat_replication WHERE state = 'streaming'") == state)
        self.promote = lambda: sql(self.replica, "SELECT pg_promote()")
        return url

    def mysql_pair(self, synchronous):
        url = self.start("mysql", *BINARY_LOG)
        self.replica = self.start("mysql", "--server-id=2", "--loose-rpl-semi-sync-slave-enabled=ON")
        log, position = sql(url, "SHOW MASTER STATUS").split()[:2]
        sql(self.replica, f"CHANGE MASTER TO MASTER_HOST = '127.0.0.1', MASTER_PORT = {ports_in(url)[0]},"
                          f" MASTER_USER = 'app', MASTER_LOG_FILE = '{log}', MASTER_LOG_POS = {position}")
        sql(url, f"{SEMI_SYNC if synchronous else 'DO 0'}")
        sql(self.replica, "START REPLICA")
        sql(url, output(HOLDFAST, "schema", "--guards", "--take-over", "30s", "mysql"))
        eventually(lambda: "Binlog Dump" in sql(url, "SHOW PROCESSLIST"))
        output(HOLDFAST, "run", "--store", url, "tables", "true")
        sql(self.replica, "SELECT MASTER_POS_WAIT('{}', {}, 60)".format(*sql(url, "SHOW MASTER STATUS").split()))
        self.promote = lambda: sql(self.replica, "STOP REPLICA")
        return url


@pytest.fixture
def site():
    with Site() as servers:
        yield servers


def real_stamp(store):
    return run(HOLDFAST, "run", "-w", "20", "--store", store, "account:7", "printenv", "HOLDFAST_STAMP").stdout.strip()


def findings(store, database, *options):
    words = ["--store", store] if store else ["--no-store"]
    words += ["--guards", database] if database else []
    result = run(HOLDFAST, "doctor", "--production", "--json", *words, *options)
    assert result.returncode in (0, 78), result.stderr
    found = json.loads(result.stdout)["findings"]
    assert (result.returncode == 78) == any(each["severity"] == "danger" for each in found)
    return found


def topics(found, severity):
    return {each["topic"] for each in found if each["severity"] == severity}


def check_verdict(store, database, expected):
    """Each danger has a remedy after its fact, and the options that the dangers name accept them all."""
    found = findings(store, database)
    dangers = [each for each in found if each["severity"] == "danger"]
    assert topics(found, "danger") == set(expected.split()), dangers
    assert all("; " in each["text"] for each in dangers), dangers
    options = [word for each in dangers for word in shlex.split(each["accept"])]
    assert not dangers or not topics(findings(store, database, *options), "danger")


STORES = {
    "sqlite": (lambda site: site.file(), "origin"),
    "redis": (lambda site: site.redis(*DURABLE_REDIS), ""),
    "redis that syncs each second": (lambda site: site.redis("--appendonly", "yes"), "appendfsync"),
    "redis that evicts": (lambda site: site.redis(*DURABLE_REDIS, "--maxmemory", "1gb", "--maxmemory-policy",
                                                  "allkeys-lru") + "?accept-unsafe=yes", "eviction"),
    "redis that renews when cut off": (lambda site: site.redis_pair("?replicas=1", least=0), "min-replicas"),
    "sentinel": (lambda site: site.sentinels(""), ""),
    "sentinel, one replica confirms": (lambda site: site.sentinels("?replicas=1"), "replication"),
    "sentinel, one replica is cut off": (lambda site: site.sentinels("?replicas=1", detached=1), "replication"),
    "cluster": (lambda site: site.cluster(""), ""),
    "cluster, no replica confirms": (lambda site: site.cluster("?replicas=0"), "replication"),
    "redlock": (lambda site: site.start("redlock") + "?durable=yes", ""),
    "redlock that forgets": (lambda site: site.start("redlock", durable=False) + "?durable=yes", "persistence"),
    "postgresql": (lambda site: site.start("postgresql"), ""),
    "postgresql without fsync": (lambda site: site.start("postgresql", durable=False), "durability"),
    "pgbouncer": (lambda site: site.start("pgbouncer"), ""),
    "mysql": (lambda site: site.start("mysql"), ""),
    "mysql with a binary log": (lambda site: site.start("mysql", *BINARY_LOG), ""),
    "mysql without a flush": (lambda site: site.start("mysql", durable=False), "durability"),
    "etcd": (lambda site: site.start("etcd"), ""),
    "zookeeper": (lambda site: site.start("zookeeper"), ""),
}

DATABASES = {
    "sqlite": (lambda site: site.database("sqlite"), ""),
    "sqlite without a trigger": (lambda site: site.database("sqlite", then="DROP TRIGGER holdfast_join;"), "schema"),
    "new sqlite": (lambda site: (url := site.file(), sql(url, "CREATE TABLE account (id);"))[0], "tables"),
    "postgresql": (lambda site: site.database("postgresql"), ""),
    "postgresql without fsync": (lambda site: site.database("postgresql", durable=False), "commits"),
    "postgresql with torn pages": (lambda site: site.database("postgresql", "--full_page_writes=off"), "commits"),
    "new postgresql": (lambda site: site.start("postgresql"), "tables"),
    "mysql": (lambda site: site.database("mysql"), ""),
    "mysql with a binary log": (lambda site: site.database("mysql", *BINARY_LOG), ""),
    "mysql without a flush": (lambda site: site.database("mysql", durable=False), "commits"),
    "mysql with an unsynced log": (lambda site: site.database("mysql", *BINARY_LOG, "--sync-binlog=0"), "commits"),
    "new mysql": (lambda site: site.start("mysql"), "tables"),
}

# A store, the one that the database has used before (None: the same), and the dangers.
PAIRS = {
    "sqlite": (lambda site: site.file(), None, "origin"),
    "redis": (lambda site: site.redis(*DURABLE_REDIS), None, ""),
    "redis after sqlite": (lambda site: site.redis(*DURABLE_REDIS), "sqlite", ""),
    "redis after a higher epoch": (lambda site: site.redis(*DURABLE_REDIS), "epoch", "fences"),
    "redisson's counters": (lambda site: site.redis(*DURABLE_REDIS) + "?fence=redisson", None, ""),
    "redisson's counters after a higher epoch":
        (lambda site: site.redis(*DURABLE_REDIS) + "?fence=redisson", "epoch", "fences"),
    "redlock": (lambda site: site.start("redlock") + "?durable=yes&fence=majority", None, ""),
    "redlock without fences": (lambda site: site.start("redlock") + "?durable=yes", "sqlite", "fences"),
    "postgresql": (lambda site: site.start("postgresql"), None, ""),
    "postgresql after a higher epoch": (lambda site: site.start("postgresql"), "epoch", "fences"),
    "mysql": (lambda site: site.start("mysql"), None, ""),
    "etcd": (lambda site: site.start("etcd"), None, ""),
    "etcd after sqlite": (lambda site: site.start("etcd"), "sqlite", "fences"),
    "etcd after sqlite, with an epoch": (lambda site: site.start("etcd") + "?epoch=1", "sqlite", ""),
    "zookeeper": (lambda site: site.start("zookeeper"), None, ""),
    "zookeeper after sqlite": (lambda site: site.start("zookeeper"), "sqlite", "fences"),
}


@pytest.mark.parametrize("name", STORES)
def test_a_store(site, name):
    start, dangers = STORES[name]
    store = start(site)
    check_verdict(store, None, dangers)
    assert "holdfast-doctor" not in output(HOLDFAST, "ls", "--store", store)


@pytest.mark.parametrize("name", DATABASES)
def test_a_database(site, name):
    start, dangers = DATABASES[name]
    check_verdict(None, start(site), dangers)


@pytest.mark.parametrize("name, kind", [(name, "sqlite") for name in PAIRS] + [
    (name, kind) for name in ("redis", "redlock without fences", "etcd after sqlite")
    for kind in ("postgresql", "mysql")])
def test_a_guarded_write_works_just_where_the_trial_says(site, name, kind):
    start, earlier, dangers = PAIRS[name]
    store = start(site)
    earlier = {None: store, "sqlite": site.file(), "epoch": site.file() + "?epoch=1"}[earlier]
    real_stamp(earlier), real_stamp(earlier)  # a counter of this name is now ahead of the trial's
    database = site.used_database(kind, earlier)
    rows = "SELECT * FROM holdfast_guards ORDER BY name; SELECT * FROM holdfast_done;"
    before = sql(database, rows)
    check_verdict(store, database, dangers)
    assert sql(database, rows) == before
    assert guard(database, real_stamp(store)) == (dangers != "fences")


def test_the_epoch_that_it_names_is_enough(site):
    store, database = site.redis(*DURABLE_REDIS), site.used_database("sqlite", site.file() + "?epoch=6")
    (text,) = (each["text"] for each in findings(store, database) if each["severity"] == "danger")
    store += "?" + re.search(r"epoch=\d+", text)[0]
    check_verdict(store, database, "")
    assert guard(database, real_stamp(store))


def test_a_server_whose_clock_is_a_little_ahead_is_no_danger(site):
    store, database = site.redis(*DURABLE_REDIS), site.database("sqlite")
    assert guard(database, stamp(int((time.time() + 50) * 1e6)))
    found = findings(store, database)
    assert "fences" in topics(found, "note") and not topics(found, "danger")


def test_hosts_may_run_it_together_beside_guarded_work(site):
    store, database = site.redis(*DURABLE_REDIS), site.database("mysql")
    with ThreadPoolExecutor(8) as pool:
        verdicts = [pool.submit(check_verdict, store, database, "") for _ in range(24)]
        while not all(each.done() for each in verdicts):
            assert guard(database, real_stamp(store))
    for each in verdicts:
        each.result()
    output(HOLDFAST, "lock", "--store", store, "--lease", "1h", "holdfast-doctor")
    check_verdict(store, database, "")


def test_a_short_max_lease_is_no_danger(site):
    store = site.start("redlock") + "?max-lease=2s"
    eventually(lambda: "grant" in topics(findings(store, None), "fine"))


def test_an_account_that_is_limited_to_its_own_names_is_no_danger(site):
    (port,) = ports_in(site.redis(*DURABLE_REDIS))
    redis(port, "ACL SETUSER app on >secret &* +@all ~*orders* ~holdfast_client:*")
    found = findings(f"redis://app:secret@127.0.0.1:{port}", None)
    assert "grant" in topics(found, "note") and not topics(found, "danger")


def test_an_account_that_can_only_read_the_locks_is_a_danger(site):
    store = site.start("postgresql")
    output(HOLDFAST, "run", "--store", store, "tables", "true")
    sql(store, "CREATE USER reader; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader")
    check_verdict(store.replace("app@", "reader@"), None, "grant")


def test_a_server_on_this_host_is_noted(site):
    (port,) = ports_in(site.redis(*DURABLE_REDIS, "--unixsocket", "socket"))
    for store in f"redis://localhost:{port}", f"redis://127.0.0.1:{port}/2", f"redis+unix://{site.last_redis.dir}/socket":
        found = findings(store, None)
        assert "origin" in topics(found, "note") and not topics(found, "danger")


def takes_lock(store):
    return run(HOLDFAST, "lock", "--store", store, "-n", "--lease", "1h", "account:7").returncode == 0


@pytest.mark.parametrize("arguments, dangers", [(DURABLE_REDIS, ""), ((), "persistence")])
def test_redis_keeps_a_lock_in_a_crash_just_if_it_is_ready(site, arguments, dangers):
    store = site.redis(*arguments)
    check_verdict(store, None, dangers)
    assert takes_lock(store)
    site.last_redis.stop()
    site.last_redis.start()
    assert takes_lock(store) == bool(dangers)


@pytest.mark.parametrize("level, dangers", [("on", ""), ("off", "commits")])
def test_postgresql_keeps_a_mark_in_a_crash_just_if_it_is_ready(site, level, dangers):
    lazy_writers = "--wal_writer_delay=10s", "--bgwriter_lru_maxpages=0", "--autovacuum=off"
    setting = f"ALTER ROLE app SET synchronous_commit = {level}; CHECKPOINT"
    url = site.database("postgresql", *lazy_writers, then=setting)
    check_verdict(None, url, dangers)

    def loses_a_mark(key):
        with closing(psycopg2.connect(url)) as connection:
            connection.cursor().execute("INSERT INTO holdfast_done VALUES (%s, '', '', '1 h', now() + '1 h')", (key,))
            connection.commit()
            start = sql(url, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
            os.kill(connection.get_backend_pid(), signal.SIGKILL)  # the server then recovers as after a crash
        eventually(lambda: send(url, "SELECT pid FROM pg_stat_activity WHERE backend_type = 'checkpointer'")
                   .stdout.strip() not in ("", start))
        return sql(url, f"SELECT count(*) FROM holdfast_done WHERE name = '{key}'") == "0"

    assert any(loses_a_mark(f"order:{number}") for number in range(5 if dangers else 2)) == bool(dangers)


REPLICATED = {
    "redis": lambda site, safe: site.redis_pair("" if safe else "?replicas=0", least=int(safe)),
    "postgresql": Site.postgresql_pair,
    "mysql": Site.mysql_pair,
}


@pytest.mark.parametrize("safe", [True, False])
@pytest.mark.parametrize("kind", REPLICATED)
def test_a_failover_admits_a_second_holder_just_if_it_is_not_ready(site, kind, safe):
    """The replica is cut off and promoted, while a client still reaches the old server."""
    url = REPLICATED[kind](site, safe)
    check_verdict(url, None, "" if safe else "replication" + " min-replicas" * (kind == "redis"))
    if kind != "redis":
        check_verdict(None, url, "" if safe else "failover")
        assert topics(findings(url, url, "--accept", "replication"), "danger") == (set() if safe else {"failover"})
    site.promote()
    assert takes_lock(site.replica)
    assert takes_lock(url) == (not safe)


def test_a_missing_standby_is_a_danger(site):
    url = site.database("postgresql", then="ALTER SYSTEM SET synchronous_standby_names = '*'")
    sql(url, "SELECT pg_reload_conf()")
    eventually(lambda: sql(url, "SHOW synchronous_standby_names") == "*")
    check_verdict(None, url, "failover")
