# SPDX-License-Identifier: MIT
"""Counts the requests that pass to a server. It parses them, so the counts do not depend on how TCP splits the data."""

import re
import socket
from collections.abc import Callable
from typing import NamedTuple

from harness import Connection, Relay

HTTP2_PREFACE = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"
HTTP2_HEADERS = b"\1"
MYSQL_QUERY, MYSQL_EXECUTE, MYSQL_CLOSE = b"\x03", b"\x17", b"\x19"
RESP_LENGTH = re.compile(rb"[*$](\d+)\r\n")


class Message(NamedTuple):
    """The first message of some data. It is incomplete if its size is larger than the data's."""

    size: int
    requests: int = 1
    statements: int = 0


def redis(data: bytes) -> Message:
    if not (head := RESP_LENGTH.match(data)):
        return Message(len(data) + 1)
    end = head.end()
    for _ in range(int(head[1])):
        if not (word := RESP_LENGTH.match(data, end)):
            return Message(len(data) + 1)
        end = word.end() + int(word[1]) + 2
    return Message(end)


def statements_in(sql: bytes) -> int:
    return sql.rstrip(b";\0").count(b";") + 1


def postgresql(data: bytes) -> Message:
    """A request is a simple query, or a pipeline up to its Sync. The first messages of a login have no kind."""
    kind = data[:1].strip(b"\0")
    size = len(kind) + max(4, int.from_bytes(data[len(kind) :][:4], "big"))
    if kind == b"Q":
        return Message(size, statements=statements_in(data[5:size]))
    return Message(size, requests=kind == b"S", statements=kind == b"E")


def mysql(data: bytes) -> Message:
    size, command = 4 + int.from_bytes(data[:3], "little"), data[4:5]
    if command == MYSQL_QUERY:
        return Message(size, statements=statements_in(data[5:size]))
    return Message(size, requests=command != MYSQL_CLOSE, statements=command == MYSQL_EXECUTE)


def zookeeper(data: bytes) -> Message:
    return Message(4 + int.from_bytes(data[:4], "big"))


def etcd(data: bytes) -> Message:
    if data.startswith(HTTP2_PREFACE[:3]):
        return Message(len(HTTP2_PREFACE), requests=0)
    return Message(9 + int.from_bytes(data[:3], "big"), requests=data[3:4] == HTTP2_HEADERS)


PARSERS: dict[str, Callable[[bytes], Message]] = {
    "redis": redis,
    "redlock": redis,
    "postgresql": postgresql,
    "mysql": mysql,
    "zookeeper": zookeeper,
    "etcd": etcd,
}


class CountedConnection(Connection):
    relay: "Counter"

    def __init__(self, relay: Relay, client: socket.socket) -> None:
        super().__init__(relay, client)
        self._unparsed = b""

    def on_request(self, data: bytes) -> None:
        self._unparsed += data
        while self._unparsed and (message := self.relay.parse(self._unparsed)).size <= len(self._unparsed):
            self.relay.messages.append(message)
            self._unparsed = self._unparsed[message.size :]


class Counter(Relay):
    """Of a URL with several servers, it counts for the first."""

    connection_class = CountedConnection

    def __init__(self, url: str) -> None:
        self.parse = PARSERS[url.partition(":")[0]]
        self.messages: list[Message] = []
        first, comma, others = url.partition(",")
        super().__init__(first)
        self.url += comma + others
