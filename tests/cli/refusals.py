# SPDX-License-Identifier: MIT
"""Ways to make the real servers of a store refuse. Each is a generator that yields while they do."""
import contextlib
import json
import os
import re
import signal
import urllib.request

from conftest import CLOSED_ADDRESS, until


def ports(url):
    return [int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", url)]


def on_redis(url, begin, end):
    import redis
    servers = [redis.Redis("127.0.0.1", port, single_connection_client=True) for port in ports(url)]
    for server in servers:
        for command in begin:
            server.execute_command(*command.split())
    yield
    for server in servers:
        server.execute_command(*end.split())


def out_of_memory(url):
    return on_redis(url, ["CONFIG SET maxmemory 1"], "CONFIG SET maxmemory 0")


def replica(url):
    return on_redis(url, [f"REPLICAOF {CLOSED_ADDRESS.replace(':', ' ')}"], "REPLICAOF NO ONE")


def no_replicas(url):
    return on_redis(url, ["CONFIG SET min-replicas-to-write 5"], "CONFIG SET min-replicas-to-write 0")


def max_clients(url):
    return on_redis(url, ["CONFIG SET maxclients 1", "CLIENT KILL TYPE normal", "CLIENT KILL TYPE pubsub"],
                    "CONFIG SET maxclients 1000")


def loading(url):
    import redis
    server, loader = redis.Redis("127.0.0.1", ports(url)[0]), redis.Connection("127.0.0.1", ports(url)[0])
    server.execute_command("DEBUG", "POPULATE", 5000, "ballast", 1024)
    server.execute_command("CONFIG", "SET", "rdbcompression", "no", "key-load-delay", 20000,
                           "loading-process-events-interval-bytes", 1024)
    loader.send_command("DEBUG", "RELOAD")
    until(lambda: server.info("persistence")["loading"], "the server is loading")
    yield
    server.config_set("key-load-delay", 0)
    loader.read_response()


def database_cursor(url):
    """The administrator's."""
    if url.startswith("mysql"):
        import pymysql
        return pymysql.connect(host="127.0.0.1", port=ports(url)[0], user="app", autocommit=True).cursor()
    import psycopg2
    connection = psycopg2.connect(host="127.0.0.1", port=ports(url)[0], user="app", dbname="postgres")
    connection.autocommit = True
    return connection.cursor()


def for_plain_user(url):
    """The databases exempt their administrator from limits, so the store gets a user of its own."""
    grants = {"mysql": "GRANT ALL ON locks.* TO plain", "postgresql": "GRANT ALL ON SCHEMA public TO plain"}
    if grant := grants.get(url.split(":")[0]):
        cursor = database_cursor(url)
        cursor.execute("CREATE USER plain")
        cursor.execute(grant)
    return url.replace("//app@", "//plain@")


def on_database(url, begin, end):
    cursor = database_cursor(url)
    for statement in begin:
        cursor.execute(statement)
    yield
    for statement in end:
        cursor.execute(statement)


def postgresql_read_only(url):
    """The crash of a backend makes the server start again, as a standby."""
    import psycopg2

    def connect_to_standby():
        with contextlib.suppress(psycopg2.Error):
            cursor = database_cursor(url)
            cursor.execute("SELECT pg_is_in_recovery()")
            return cursor.fetchone()[0] and cursor
    victim = database_cursor(url)
    victim.execute("SELECT current_setting('data_directory'), pg_backend_pid()")
    folder, pid = victim.fetchone()
    victim.execute("COPY (SELECT) TO %s", [f"{folder}/standby.signal"])
    os.kill(pid, signal.SIGKILL)
    standby = until(connect_to_standby, "the server is a standby")
    yield
    standby.execute("SELECT pg_promote()")


def postgresql_connections(url):
    cut = "SELECT pg_terminate_backend(pid, 10000) FROM pg_stat_activity WHERE usename = 'plain'"
    return on_database(url, ["ALTER USER plain CONNECTION LIMIT 0", cut], ["ALTER USER plain CONNECTION LIMIT -1"])


def mysql_read_only(url):
    return on_database(url, ["SET GLOBAL read_only = 1"], ["SET GLOBAL read_only = 0"])


def mysql_connections(url):
    crowd = [database_cursor(url) for _ in range(10)]
    yield from on_database(url, [f"SET GLOBAL max_connections = {len(crowd)}", "KILL USER plain"],
                           ["SET GLOBAL max_connections = 500"])


def mysql_user_connections(url):
    limit = "ALTER USER plain WITH MAX_USER_CONNECTIONS "
    return on_database(url, [limit + "-1", "KILL USER plain"], [limit + "0"])


def no_space(url):
    def maintain(call, **body):
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(
                f"http://127.0.0.1:{ports(url)[0]}/v3/maintenance/{call}", json.dumps(body).encode()) as reply:
            return json.load(reply)
    member = maintain("status")["header"]["member_id"]
    maintain("alarm", action="ACTIVATE", alarm="NOSPACE", memberID=member)
    yield
    maintain("alarm", action="DEACTIVATE", alarm="NOSPACE", memberID=member)


def hard_quota(url):
    from kazoo.client import KazooClient
    client, quota = KazooClient(f"127.0.0.1:{ports(url)[0]}"), "/zookeeper/quota/command"
    client.start()
    client.create(f"{quota}/zookeeper_limits", b"count=-1,bytes=-1=;byteHardLimit=1;countHardLimit=1", makepath=True)
    client.create(f"{quota}/zookeeper_stats", b"count=0,bytes=0")
    yield
    client.delete(quota, recursive=True)
    client.stop()


@contextlib.contextmanager
def spell(refusal, url):
    steps = refusal(url)
    next(steps)
    try:
        yield
    finally:
        next(steps, None)


# For each scheme, its refusals and a pattern of the message that a first request gets.
REFUSALS = {
    "redis": {out_of_memory: "memory", replica: "replica", no_replicas: "replicas", max_clients: "clients|connection",
              loading: "loading"},
    "redis-cluster": {out_of_memory: "memory", no_replicas: "replicas"},
    "redlock": {out_of_memory: "majority", replica: "majority|can be used", max_clients: "can be used"},
    "postgresql": {postgresql_read_only: "read.only", postgresql_connections: "too many connections"},
    "mysql": {mysql_read_only: "read.only", mysql_connections: "too many connections",
              mysql_user_connections: "max_user_connections"},
    "etcd": {no_space: "space"},
    "zookeeper": {hard_quota: "quota"},
}
