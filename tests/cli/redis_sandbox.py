# SPDX-License-Identifier: MIT
"""A Redis server for one test, which dies with the test process. The command connects by TCP, and the test inspects
the server through a Unix socket."""
import os
import socket

from conftest import Sandbox
from harness import RedisServer


class RedisError(Exception):
    pass


def read_reply(file):
    kind, rest = (lambda line: (line[:1], line[1:-2]))(file.readline())
    if kind == b"+":
        return rest
    if kind == b"-":
        raise RedisError(rest.decode())
    if kind == b":":
        return int(rest)
    if kind == b"$":
        return None if rest == b"-1" else file.read(int(rest) + 2)[:-2]
    if kind == b"*":
        return [read_reply(file) for _ in range(int(rest))]
    raise AssertionError(f"no RESP: {kind + rest}")


def to_bytes(word):
    return word if isinstance(word, bytes) else str(word).encode()


class Server(RedisServer):
    def __init__(self, dir, *args):
        self.path = os.path.join(dir, "redis.sock")
        super().__init__(dir, "--unixsocket", "redis.sock", *args)

    def open(self):
        connection = socket.socket(socket.AF_UNIX)
        connection.settimeout(10)
        connection.connect(self.path)
        return connection

    def command(self, *words):
        """Sends one command on a new connection."""
        with self.open() as connection:
            return self.command_on(connection, *words)

    def command_on(self, connection, *words):
        words = [to_bytes(word) for word in words]
        connection.sendall(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(w), w) for w in words))
        with connection.makefile("rb") as file:
            return read_reply(file)

    def calls(self, command):
        """How often this command was called since the last CONFIG RESETSTAT."""
        for line in self.command("INFO", "commandstats").decode().split("\r\n"):
            if line.startswith(f"cmdstat_{command}:"):
                return int(line.split("calls=")[1].split(",")[0])
        return 0

    def url(self, options="", user=""):
        return f"redis://{user}127.0.0.1:{self.port}{options}"


class RedisSandbox(Sandbox):
    def __init__(self, *args):
        super().__init__()
        self.server = Server(self.dir, *args)
        self.use(self.server.url())

    def use(self, store):
        self.store = self.env["HOLDFAST_STORE"] = store

    def close(self):
        self.server.close()
        super().close()
