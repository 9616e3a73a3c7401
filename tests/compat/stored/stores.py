# SPDX-License-Identifier: MIT
"""Dumps and loads each kind of store, without Holdfast. An object is a new and empty store on the server of its URL.

`load` moves each time of the server's clock forward by `age_ms`, so the rows are as fresh as when they were dumped.
`raise_fence` does to the name "fence" what a clock that was set back does, so only the stored fence keeps the order.
"""

import base64
import json
import logging
import re
import sqlite3
import ssl
import time
import urllib.request
import uuid
from datetime import datetime, timedelta
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

AHEAD_US = 2 * 10**15  # 63 years


def new_name():
    return f"stored_{uuid.uuid4().hex}"


def request(url, body=None, method=None, context=None, **headers):
    data = None if body is None else json.dumps(body).encode()
    sent = urllib.request.Request(url, data, {"Content-Type": "application/json", **headers}, method=method)
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}), urllib.request.HTTPSHandler(context=context))
    with opener.open(sent, timeout=60) as reply:
        return json.load(reply)


class Database:
    """A row is a table's name and its values. The release's own script creates the tables."""

    placeholder = "%s"

    def __call__(self, sql, *parameters):
        cursor = self.connection.cursor()
        cursor.execute(sql, *parameters)
        return cursor

    def create(self, script):
        self(script)

    def tables(self):
        return sorted(row[0] for row in self(self.list_tables))

    def raise_fence(self):
        self(f"UPDATE holdfast_lock SET tail = tail + {AHEAD_US} WHERE name = 'fence'")

    def dump(self):
        for table in self.tables():
            for row in self(f"SELECT * FROM {table} ORDER BY 1").fetchall():
                yield table, *(bytes(value) if isinstance(value, memoryview) else value for value in row)

    def load(self, rows, age_ms):
        self("DELETE FROM holdfast_meta")
        for table, *values in rows:
            self(f"INSERT INTO {table} VALUES ({', '.join([self.placeholder] * len(values))})", values)
        self.move_times(age_ms * 1000)

    def move_times(self, by_us):
        for table in self.tables():
            for column, *_ in self(f"SELECT * FROM {table}").description:
                if column.endswith("_us"):
                    self(f"UPDATE {table} SET {column} = {column} + {by_us} WHERE {column} <> 0")


class PostgreSQL(Database):
    list_tables = "SELECT tablename FROM pg_tables WHERE schemaname = 'public'"

    def __init__(self, url):
        import psycopg2

        name = new_name()
        self.url = f"{url.rpartition('/')[0]}/{name}"
        for each in url, self.url:
            self.connection = psycopg2.connect(each)
            self.connection.autocommit = True
            if each == url:
                self(f"CREATE DATABASE {name}")


class MySQL(Database):
    list_tables = "SHOW FULL TABLES WHERE table_type = 'BASE TABLE'"

    def __init__(self, url):
        import pymysql

        at, name = urlsplit(url), new_name()
        self.url = f"{url.rpartition('/')[0]}/{name}"
        self.connection = pymysql.connect(host=at.hostname, port=at.port, user=at.username, autocommit=True)
        self(f"CREATE DATABASE {name}")
        self(f"USE {name}")

    def create(self, script):
        for statement in script.split(";\n")[:-1]:
            self(statement)


class SQLite(Database):
    placeholder = "?"
    list_tables = "SELECT name FROM sqlite_schema WHERE type = 'table'"

    def __init__(self, url):
        path = Path(new_name()).absolute()
        self.url = f"sqlite://{path}"
        self.connection = sqlite3.connect(path, isolation_level=None)

    def create(self, script):
        self.connection.executescript(f"PRAGMA journal_mode = WAL; {script}")

    def raise_fence(self):
        self(f"UPDATE holdfast_meta SET value = value + {AHEAD_US} WHERE key IN ('base_us', 'ceiling')")

    def move_times(self, by_us):
        """The wall clock is the command's own. The file is from another boot, which lasted longer than this one has."""
        longer_us = int(time.clock_gettime(time.CLOCK_BOOTTIME) + 86400) * 10**6
        self(f"UPDATE holdfast_meta SET value = '{uuid.uuid4()}' WHERE key = 'boot'")
        self(f"UPDATE holdfast_meta SET value = value - {longer_us} WHERE key = 'base_us'")
        self("UPDATE holdfast_claim SET expires_us = expires_us + ?1, life_device = life_device - ?1", [longer_us])


class Redis:
    """A row is a key, its TTL in milliseconds, and the command that writes its value."""

    options, fence = "", "redisson_lock_token:{fence}"

    def __init__(self, url):
        import redis

        self.url, self.server = url + self.options, redis.Redis.from_url(url)
        self.server.flushall()

    def raise_fence(self):
        self.server.incrby(self.fence, AHEAD_US)

    def dump(self):
        server = self.server
        writers = {
            b"string": lambda key: ["SET", server.get(key)],
            b"hash": lambda key: ["HSET", *(part for pair in server.hgetall(key).items() for part in pair)],
            b"zset": lambda key: ["ZADD", *(part for name, at in server.zscan_iter(key) for part in (int(at), name))],
        }
        for key in sorted(server.keys()):
            ttl_ms = server.pttl(key)
            if ttl_ms == -1 or ttl_ms > 120_000:  # the others only describe clients that have ended
                yield key, ttl_ms, *writers[server.type(key)](key)

    def load(self, rows, age_ms):
        for key, ttl_ms, command, *values in rows:
            if key.startswith(b"holdfast_mark:"):
                fields = values[0].split(b" ", 4)
                values = [b" ".join([*fields[:3], b"%d" % (int(fields[3]) + age_ms), fields[4]])]
            if command == "ZADD":
                values[::2] = [at + age_ms for at in values[::2]]
            self.server.execute_command(command, key, *values)
            if ttl_ms > 0:
                self.server.pexpire(key, ttl_ms)


class PlainRedis(Redis):
    options, fence = "?layout=plain", "holdfast_fence:{fence}"


class ZooKeeper:
    """A row is a node's path and its data. Fences and times are the server's own."""

    options = ""

    def __init__(self, url):
        from kazoo.client import KazooClient

        at, self.folder = urlsplit(url), f"/{new_name()}"
        self.url = f"zookeeper://{at.netloc}{self.folder}{self.options}"
        self.server = KazooClient(at.netloc, timeout=60, logger=logging.Logger("quiet", logging.ERROR))
        self.server.start(60)

    def dump(self, path=""):
        for child in sorted(self.server.get_children(self.folder + path)):
            yield f"{path}/{child}", self.server.get(f"{self.folder}{path}/{child}")[0]
            yield from self.dump(f"{path}/{child}")

    def load(self, rows, age_ms):
        for path, data in rows:
            self.server.create(self.folder + path, data, makepath=True)


class KazooZooKeeper(ZooKeeper):
    options = "?layout=kazoo"


class Etcd:
    """A row is a key, the TTL of its lease in seconds, and its value. Fences are the server's own revisions."""

    END_MS = re.compile(rb"(?<=\x90\x01)[\x80-\xff]{5}[\x00-\x7f]")  # field 18 of the message, a varint

    def __init__(self, url):
        self.address, self.folder = urlsplit(url).netloc, f"{new_name()}/".encode()
        self.url = f"etcd://{self.address}/{self.folder[:-1].decode()}"

    def __call__(self, path, **body):
        body = {name: base64.b64encode(at).decode() if isinstance(at, bytes) else at for name, at in body.items()}
        return request(f"http://{self.address}/v3/{path}", body)

    def dump(self):
        found = self("kv/range", key=self.folder, range_end=self.folder + b"\xff")["kvs"]
        for entry in sorted(found, key=lambda entry: int(entry["create_revision"])):
            key, value = (base64.b64decode(entry[part]) for part in ("key", "value"))
            yield key.removeprefix(self.folder), int(self("lease/timetolive", ID=entry["lease"])["TTL"]), value

    def load(self, rows, age_ms):
        def moved(varint):
            end_ms = sum((byte & 127) << 7 * place for place, byte in enumerate(varint[0])) + age_ms
            return bytes(end_ms >> 7 * place & 127 | 128 * (place < 5) for place in range(6))

        for key, ttl, value in rows:
            lease = self("lease/grant", TTL=ttl)["ID"]
            self("kv/put", key=self.folder + key, value=self.END_MS.sub(moved, value), lease=lease)


class Kubernetes:
    """A row is a Lease's name, labels, annotations and spec."""

    def __init__(self, url):
        at = urlsplit(url)
        (ca,), (token,) = (parse_qs(at.query)[name] for name in ("ca", "token-file"))
        self.url = re.sub(r"\bca=[^&]*", "tls-verify=none", url)  # the certificate is younger than the command's clock
        self.leases = f"https://{at.netloc}/apis/coordination.k8s.io/v1/namespaces{at.path}/leases"
        self.access = {"context": ssl.create_default_context(cafile=ca)}
        self.access["Authorization"] = f"Bearer {Path(token).read_text().strip()}"
        request(self.leases, method="DELETE", **self.access)

    def raise_fence(self):
        lease = request(f"{self.leases}/fence", **self.access)
        notes = lease["metadata"]["annotations"]
        record = json.loads(notes["holdfast/record"])
        notes["holdfast/record"] = json.dumps(record | {"ticket": record["ticket"] + AHEAD_US})
        request(f"{self.leases}/fence", lease, "PUT", **self.access)

    def dump(self):
        for lease in request(self.leases, **self.access)["items"]:
            yield *(lease["metadata"].get(part, {}) for part in ("name", "labels", "annotations")), lease["spec"]

    def load(self, rows, age_ms):
        def moved(term):
            return f'"term":[{int(term[1]) + age_ms * 1000},{int(term[2]) + age_ms * 1000},'

        for name, labels, notes, spec in rows:
            labels = {label: str(int(end) + age_ms // 1000) for label, end in labels.items()}
            notes["holdfast/record"] = re.sub(r'"term":\[(\d+),(\d+),', moved, notes["holdfast/record"])
            for field in spec.keys() & {"acquireTime", "renewTime"}:
                at = datetime.fromisoformat(spec[field][:-1]) + timedelta(milliseconds=age_ms)
                spec[field] = f"{at.isoformat(timespec='microseconds')}Z"
            metadata = {"name": name, "labels": labels, "annotations": notes}
            request(self.leases, {"metadata": metadata, "spec": spec}, **self.access)


# A name begins with the kind of its server.
STORES = {
    "sqlite": SQLite,
    "redis": Redis,
    "redis-plain": PlainRedis,
    "mysql": MySQL,
    "postgresql": PostgreSQL,
    "zookeeper": ZooKeeper,
    "zookeeper-kazoo": KazooZooKeeper,
    "etcd": Etcd,
    "kubernetes": Kubernetes,
}
