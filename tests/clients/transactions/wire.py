# SPDX-License-Identifier: MIT
"""Finds the statements in the requests of one connection, and makes one fail.

The server itself raises each error, in a routine of the judge. So the transaction is in the state that the error names.
"""
from __future__ import annotations

import enum
import queue
import re
import struct
from collections.abc import Callable, Iterator
from contextlib import suppress

from harness import Connection


class Fault(enum.Enum):
    DEADLOCK = "deadlock"  # the statement does not run; MySQL rolls back, and PostgreSQL fails the transaction
    CANCEL = "cancel"  # before the statement runs
    LATE_CANCEL = "late-cancel"  # after it has run; only on MySQL, where its effects then stay
    LOST_REQUEST = "lost-request"  # the connection closes
    LOST_REPLY = "lost-reply"


class Wire:
    ROUTINES: tuple[str, ...]  # what the database needs for the faults
    FAULTS: tuple[Fault, ...]
    HEADER_SIZE: int

    def __init__(self, connection: Connection) -> None:
        self._connection, self._unread, self._loses_reply = connection, bytearray(), False

    def on_request(self, data: bytes, on_statement: Callable[[Wire, bytes], Fault | None] | None) -> bytes:
        """Returns what the server gets."""
        self._unread += data
        sent = []
        for message in self._messages():
            text = self._statement_of(message)
            fault = on_statement(self, text) if on_statement and text is not None else None
            sent.append(self._spoil(message, fault) if fault else message)
        return b"".join(sent) if on_statement else data

    def on_reply(self, data: bytes) -> bytes:
        """Returns what the client gets."""
        if self._loses_reply:
            self._connection.cut()
        return data

    def on_end(self) -> None:
        pass

    def _messages(self) -> Iterator[bytes]:
        while len(self._unread) >= self.HEADER_SIZE:
            size = self._size_of(bytes(self._unread[:self.HEADER_SIZE]))
            if len(self._unread) < size:
                return
            message, self._unread = bytes(self._unread[:size]), self._unread[size:]
            yield message

    def _spoil(self, message: bytes, fault: Fault) -> bytes:
        if fault is Fault.LOST_REQUEST:
            self._connection.cut()
        elif fault is Fault.LOST_REPLY:
            self._loses_reply = True
        else:
            return self._failing(message, fault)
        return message

    def _size_of(self, start: bytes) -> int:
        raise NotImplementedError

    def _statement_of(self, message: bytes) -> bytes | None:
        """Returns the text that this message runs."""
        raise NotImplementedError

    def _failing(self, message: bytes, fault: Fault) -> bytes:
        raise NotImplementedError


class Postgresql(Wire):
    """The server checks an array of a domain while it parses. So no other reply comes before the error."""

    ROUTINES = (
        """CREATE FUNCTION judge_raise(state text) RETURNS boolean LANGUAGE plpgsql AS
           $$BEGIN RAISE 'the judge has failed this statement' USING ERRCODE = state; END$$""",
        "CREATE DOMAIN judge_error AS text CHECK (judge_raise(VALUE))",
    )
    FAULTS = tuple(fault for fault in Fault if fault is not Fault.LATE_CANCEL)
    HEADER_SIZE = 5

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._prepared: dict[bytes, bytes] = {}

    def _size_of(self, start: bytes) -> int:
        has_type = start[0] != 0  # the first messages begin with their length
        return has_type + int.from_bytes(start[has_type:has_type + 4], "big")

    def _statement_of(self, message: bytes) -> bytes | None:
        kind, fields = message[:1], message[5:].split(b"\0", 2)
        if kind == b"P":
            self._prepared[fields[0]] = fields[1]
        return fields[0] if kind == b"Q" else self._prepared.get(fields[1]) if kind == b"B" else None

    def _failing(self, message: bytes, fault: Fault) -> bytes:
        text = b"SELECT '{%s}'::judge_error[]\0" % (b"40P01" if fault is Fault.DEADLOCK else b"57014")
        kind, body = (b"Q", text) if message[:1] == b"Q" else (b"P", b"judge\0" + text + b"\0\0")
        return kind + struct.pack(">I", 4 + len(body)) + body


class Mysql(Wire):
    ROUTINES = (
        """CREATE PROCEDURE judge_deadlock() BEGIN
               ROLLBACK;
               SIGNAL SQLSTATE '40001' SET MYSQL_ERRNO = 1213,
                   MESSAGE_TEXT = 'Deadlock found when trying to get lock; try restarting transaction';
           END""",
        """CREATE PROCEDURE judge_cancel()
           SIGNAL SQLSTATE '70100' SET MYSQL_ERRNO = 1317, MESSAGE_TEXT = 'Query execution was interrupted'""",
        "CREATE TABLE judge_nothing (id INT PRIMARY KEY)",
        # Only an open transaction refuses SET TRANSACTION, and only a read-only one refuses the DELETE.
        """CREATE PROCEDURE judge_session() BEGIN
               DECLARE found VARCHAR(100) DEFAULT IF(LENGTH(@holdfast_passed) > 0, 'a permission to write', '');
               BEGIN
                   DECLARE EXIT HANDLER FOR 1568 BEGIN
                       DECLARE EXIT HANDLER FOR 1792 SET found = 'a read-only transaction';
                       DELETE FROM judge_nothing;
                   END;
                   SET TRANSACTION READ WRITE;
                   ROLLBACK;
               END;
               SET found = CONCAT('judge:', found, ';');
               SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = found;
           END""",
    )
    FAULTS = tuple(Fault)
    HEADER_SIZE = 4  # a login without a password may send a message that has nothing else
    QUERY, PREPARE, EXECUTE, HAS_ATTRIBUTES = 3, 22, 23, 1 << 27
    CANCELLED = re.compile(rb"(?s).\0\0\x01\xff..#70100")
    FINDING = re.compile(rb"(?s).\0\0\x01\xff..#45000judge:([^;]*);")

    def __init__(self, connection: Connection) -> None:
        super().__init__(connection)
        self._offered: int | None = None  # the server's capabilities
        self._attributes = b""  # what comes before the text of each query
        self._prepared = b""  # only the last one, because the clients keep none
        self._awaits_cancel = self._is_used = False
        self._findings: queue.SimpleQueue[str] = queue.SimpleQueue()

    def on_reply(self, data: bytes) -> bytes:
        if self._offered is None:
            at = data.find(b"\0", 5) + 19  # the greeting has the upper half of the capabilities there
            self._offered = int.from_bytes(data[at:at + 2], "little") << 16
        if self._awaits_cancel:
            if not (error := self.CANCELLED.search(data)):
                return b""
            self._awaits_cancel, data = False, data[error.start():]
        if finding := self.FINDING.search(data):
            self._findings.put(finding[1].decode())
            data = data.replace(finding[0], b"")
        return super().on_reply(data)

    def on_end(self) -> None:
        self._is_used = False
        self._findings.put("")

    def leftover(self, timeout: float) -> str:
        """Asks the session, behind its client's back, what its next user would find there."""
        if self._is_used:
            with suppress(OSError):  # it has just been closed
                self._connection.server.sendall(self._query(b"CALL judge_session()"))
                return self._findings.get(timeout=timeout)
        return ""

    def _size_of(self, start: bytes) -> int:
        return 4 + int.from_bytes(start[:3], "little")

    def _statement_of(self, message: bytes) -> bytes | None:
        number, command = message[3], message[4:5]
        if number == 1 and int.from_bytes(message[4:8], "little") & (self._offered or 0) & self.HAS_ATTRIBUTES:
            self._attributes = b"\0\1"
        if number != 0:  # a part of the login
            return None
        self._is_used = self._is_used or b"holdfast" in message
        if command[0] == self.PREPARE:
            self._prepared = message[5:]
        return {self.QUERY: message[5 + len(self._attributes):], self.EXECUTE: self._prepared}.get(command[0])

    def _failing(self, message: bytes, fault: Fault) -> bytes:
        self._awaits_cancel = fault is Fault.LATE_CANCEL
        call = self._query(b"CALL judge_deadlock()" if fault is Fault.DEADLOCK else b"CALL judge_cancel()")
        return message + call if self._awaits_cancel else call

    def _query(self, text: bytes) -> bytes:
        body = bytes([self.QUERY]) + self._attributes + text
        return struct.pack("<I", len(body)) + body


WIRES: dict[str, type[Wire]] = {"postgresql": Postgresql, "mysql": Mysql}
