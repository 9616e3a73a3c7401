# SPDX-License-Identifier: MIT
"""Fills a private server with marks, by copying one that the command has written. A million take about a minute.

A copy leaves what a `once` leaves: the mark, and the lock's row or the key of its fence.
"""
import base64
import contextlib
import http.client
import json
import socket
import sqlite3
import struct
import subprocess
import urllib.parse
from collections.abc import Iterator

TEMPLATE = "template"
SCRAMBLE = 2654435761


def name_of(number: int) -> str:
    """Names have 40 bytes, and are not written in their order."""
    return f"payments/{number * SCRAMBLE % 10**10:010}-0000-4000-{number:010}"


def chunks(numbers: range, size: int) -> Iterator[range]:
    return (numbers[at:at + size] for at in range(0, len(numbers), size))


class Store:
    def __init__(self, url: str) -> None:
        self.url = url
        self.parts = urllib.parse.urlsplit(url)

    def connect(self) -> socket.socket:
        return socket.create_connection((self.parts.hostname, self.parts.port), timeout=600)

    def copy_template(self, numbers: range) -> None:
        raise NotImplementedError


class Sqlite(Store):
    def copy_template(self, numbers: range) -> None:
        with contextlib.closing(sqlite3.connect(self.parts.path, timeout=60)) as db, db:
            row = db.execute("SELECT * FROM holdfast_mark WHERE name = ?", [TEMPLATE.encode()]).fetchone()
            db.executemany(f"INSERT INTO holdfast_mark VALUES ({','.join('?' * len(row))})",
                           ((name_of(number).encode(), *row[1:]) for number in numbers))


class Database(Store):
    COLUMNS = {"holdfast_mark": "id,digest,done,tries,fence,expires_us,written_us,host,program,note,pid,result",
               "holdfast_lock": "tail"}

    def query(self, sql: str) -> str:
        if self.parts.scheme == "mysql":
            client = ["mariadb", "--no-defaults", f"-h{self.parts.hostname}", f"-P{self.parts.port}",
                      f"-u{self.parts.username}", "-BN", self.parts.path[1:], "-e"]
        else:
            client = ["psql", "-AtqX", self.url, "-c"]
        return subprocess.run([*client, sql], check=True, stdout=subprocess.PIPE, text=True).stdout.strip()

    def copy_template(self, numbers: range) -> None:
        first, last = numbers[0], numbers[-1]
        if self.parts.scheme == "mysql":
            rows, text, cast = f"seq_{first}_to_{last}", "CHAR", ""
            if last > 100000:  # with the tests' 32 MB, a million inserts in random order take many minutes
                self.query(f"SET GLOBAL innodb_buffer_pool_size={1 << 30}")
        else:
            rows, text, cast = f"generate_series({first}::bigint, {last}) seq", "text", "::bytea"
        name = (f"CONCAT('payments/', LPAD(CAST(seq * {SCRAMBLE} % {10**10} AS {text}), 10, '0'), '-0000-4000-',"
                f" LPAD(CAST(seq AS {text}), 10, '0')){cast}")
        for table, columns in self.COLUMNS.items():
            self.query(f"INSERT INTO {table} (name, {columns}) SELECT {name}, {columns} FROM {table}, {rows}"
                       f" WHERE name = '{TEMPLATE}'")


class Redis(Store):
    COPY = """for _, kind in ipairs({'holdfast_mark:{', 'redisson_lock_token:{'}) do
                local value = redis.call('GET', kind .. ARGV[1] .. '}')
                for i = 2, #ARGV do redis.call('SET', kind .. ARGV[i] .. '}', value, 'EX', 86400) end
              end"""

    def command(self, *words: str) -> str:
        client = ["redis-cli", "-e", "-h", str(self.parts.hostname), "-p", str(self.parts.port)]
        return subprocess.run([*client, *words], check=True, stdout=subprocess.PIPE, text=True).stdout

    def copy_template(self, numbers: range) -> None:
        for chunk in chunks(numbers, 10000):
            self.command("EVAL", self.COPY, "0", TEMPLATE, *map(name_of, chunk))


class Etcd(Store):
    def call(self, method: str, request: dict) -> dict:
        with contextlib.closing(http.client.HTTPConnection(self.parts.netloc, timeout=600)) as connection:
            connection.request("POST", "/v3/" + method, json.dumps(request))
            response = connection.getresponse()
            assert response.status == 200, response.read()
            return json.load(response)

    def key(self, name: str) -> str:
        return base64.b64encode(f"{self.parts.path}/_holdfast/once/{name}".lstrip("/").encode()).decode()

    def copy_template(self, numbers: range) -> None:
        mark = self.call("kv/range", {"key": self.key(TEMPLATE)})["kvs"][0]
        for chunk in chunks(numbers, 128):
            puts = [{"key": self.key(name_of(i)), "value": mark["value"], "lease": mark["lease"]} for i in chunk]
            self.call("kv/txn", {"success": [{"requestPut": put} for put in puts]})


class ZooKeeper(Store):
    CREATE, GET, CLOSE = 1, 4, -11

    @staticmethod
    def sized(data: bytes) -> bytes:
        return struct.pack(">i", len(data)) + data

    def path(self, name: str) -> bytes:
        code = 2166136261
        for byte in name.encode():
            code = (code ^ byte) * 16777619 & 0xffffffff
        bucket = f"{self.parts.path}/holdfast%marks/lock-0000000000/{(code ^ code >> 16) % 64:02}"
        return f"{bucket}/{name.replace('/', '%2F')}".encode()

    def create(self, path: bytes, data: bytes) -> bytes:
        anyone = struct.pack(">ii", 1, 31) + self.sized(b"world") + self.sized(b"anyone")
        return struct.pack(">ii", 1, self.CREATE) + self.sized(path) + self.sized(data) + anyone + bytes(4)

    def copy_template(self, numbers: range) -> None:
        with self.connect() as connection, connection.makefile("rb") as replies:
            def exchange(requests: list[bytes]) -> list[bytes]:
                connection.sendall(b"".join(map(self.sized, requests)))
                return [replies.read(struct.unpack(">i", replies.read(4))[0]) for _ in requests]

            exchange([struct.pack(">iqiq", 0, 0, 120000, 0) + self.sized(bytes(16)) + b"\0"])
            mark = exchange([struct.pack(">ii", 1, self.GET) + self.sized(self.path(TEMPLATE)) + b"\0"])[0]
            data = mark[20:20 + struct.unpack_from(">i", mark, 16)[0]]
            folder = self.path(TEMPLATE).rsplit(b"/", 2)[0]
            exchange([self.create(b"%s/%02d" % (folder, bucket), b"") for bucket in range(64)])
            for chunk in chunks(numbers, max(1, 100000 // len(data))):
                for reply in exchange([self.create(self.path(name_of(i)), data) for i in chunk]):
                    assert reply[12:16] == bytes(4), reply
            exchange([struct.pack(">ii", 1, self.CLOSE)])


def store_at(url: str) -> Store:
    kinds = {"sqlite": Sqlite, "mysql": Database, "postgresql": Database, "redis": Redis, "etcd": Etcd,
             "zookeeper": ZooKeeper}
    return kinds[url.split(":")[0]](url)
