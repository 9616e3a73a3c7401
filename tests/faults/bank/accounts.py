# SPDX-License-Identifier: MIT
"""A balance in each kind of resource, with each kind of protection."""

import fcntl
from contextlib import nullcontext
from pathlib import Path
from urllib.parse import urlsplit

import redis

import holdfast
from servers import connect, execute, unguarded

ALONE, FENCE, GUARD = PROTECTIONS = ["lock alone", "fence on writes", "guard"]


class LowFence(Exception):
    pass


class Account:
    """Methods that get no lock use no protection."""

    def __init__(self, url, name, protection):
        self.name, self.protection = name, protection
        self.open(url)

    def guards(self, lock):
        return lock is not None and self.protection == GUARD

    def transaction(self, lock=None):
        return nullcontext()

    def fence(self, lock):
        """Without the check on writes, all holders have the same fence."""
        return lock.fence if self.protection == FENCE else 0


class SqlAccount(Account):
    def open(self, url):
        self.db = connect(url + self.name if url.startswith("sqlite") else url)  # a stopped writer blocks its file
        if url.startswith("postgresql"):
            self.db.prepare_threshold = None  # PgBouncer may change the session

    def create(self):
        holdfast.install_guards(self.db)
        with self.transaction():
            execute(self.db, f"CREATE TABLE {self.name} (balance BIGINT, fence BIGINT)")
            execute(self.db, f"INSERT INTO {self.name} VALUES (0, 0)")

    def transaction(self, lock=None):
        return lock.transaction(self.db) if self.guards(lock) else unguarded(self.db)

    def read(self, lock=None):
        return execute(self.db, f"SELECT balance FROM {self.name}").fetchone()[0]

    def write(self, lock, balance):
        fence = self.fence(lock)
        update = f"UPDATE {self.name} SET balance = %s, fence = %s WHERE fence <= %s"
        if execute(self.db, update, balance, fence, fence).rowcount == 0:
            raise LowFence


class RedisAccount(Account):
    FENCED = """if tonumber(redis.call('HGET', KEYS[1], 'fence')) > tonumber(ARGV[2]) then return 0 end
                return 1 + redis.call('HSET', KEYS[1], 'balance', ARGV[1], 'fence', ARGV[2])"""

    def open(self, url):
        self.client = redis.Redis.from_url(url, socket_timeout=None)

    def create(self):
        self.client.hset(self.name, mapping={"balance": 0, "fence": 0})

    def read(self, lock=None):
        command = "HGET", self.name, "balance"
        return int(lock.redis(self.client, *command) if self.guards(lock) else self.client.execute_command(*command))

    def write(self, lock, balance):
        if self.guards(lock):
            lock.redis(self.client, "HSET", self.name, "balance", balance)
        elif not self.client.eval(self.FENCED, 1, self.name, balance, self.fence(lock)):
            raise LowFence


class FileAccount(Account):
    def open(self, url):
        self.path = Path(urlsplit(url).path + self.name)

    def create(self):
        self.path.write_text("0 0")

    def read(self, lock=None):
        return int((lock.read(self.path) if self.guards(lock) else self.path.read_bytes()).split()[0])

    def write(self, lock, balance):
        content = f"{balance} {self.fence(lock)}".encode()
        if self.guards(lock):
            lock.replace(self.path, content)
            return
        with self.path.with_suffix(".flock").open("w") as mutex:
            fcntl.flock(mutex, fcntl.LOCK_EX)
            if int(self.path.read_bytes().split()[1]) > self.fence(lock):
                raise LowFence
            self.path.with_suffix(".new").write_bytes(content)
            self.path.with_suffix(".new").replace(self.path)


def open_account(url, name, protection):
    kind = {"redis": RedisAccount, "file": FileAccount}.get(urlsplit(url).scheme, SqlAccount)
    return kind(url, name, protection)
