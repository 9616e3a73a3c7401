# SPDX-License-Identifier: MIT
"""The network between one worker and its database. It records the requests, and can hold one back or fail it."""
import ctypes
import re
import socket
import struct
import threading
from contextlib import contextmanager, suppress

from harness import Connection, Relay
from wire import WIRES

PATIENCE = 120  # seconds for anything that must happen
SWEEP = b"CALL holdfast_sweep"  # follows a call by chance, so no cell sees it
SO_ATTACH_FILTER, BPF_RET = 26, 6
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", BPF_RET, 0, 0, 0))


class Trap:
    """Holds back the first request with a pattern, or its reply. It begins to look at the message with `after`."""

    def __init__(self, pattern, holds_reply, after):
        self.pattern, self.holds_reply, self.after = pattern, holds_reply, after
        self.is_armed = self.has_caught = False
        self.sprung, self.opened = threading.Event(), threading.Event()

    def catches(self, data):
        self.is_armed = self.is_armed or bool(re.search(self.after, data))
        if self.has_caught or not (self.is_armed and re.search(self.pattern, data)):
            return False
        self.has_caught = True
        return True

    def spring(self, link):
        self.sprung.set()
        self.opened.wait(PATIENCE)


class CuttingTrap(Trap):
    def spring(self, link):
        link.cut()


class RoundTrip(bytearray):
    """The bytes of one request."""

    def __init__(self, link):
        super().__init__()
        self.link = link


class Link(Connection):
    trap = None  # that waits for the next reply
    round_trip = None  # that has had no reply yet

    def __init__(self, relay, client):
        super().__init__(relay, client)
        self.wire = WIRES[relay.dialect](self)

    def on_request(self, data):
        if (round_trip := self.round_trip) is None:
            round_trip = self.round_trip = RoundTrip(self)
            if SWEEP not in data:
                self.relay.round_trips.append(round_trip)
        round_trip += data
        trap = self.relay.take_trap(data)
        if trap and trap.holds_reply:
            self.trap = trap
        elif trap:
            trap.spring(self)
        return self.wire.on_request(data, None if SWEEP in data else self.relay.on_statement)

    def on_reply(self, data):
        """A prepared COMMIT has no text in the request, but PostgreSQL's reply names it."""
        self.round_trip = None
        trap, self.trap = self.trap or self.relay.take_trap(data), None
        if trap:
            trap.spring(self)
        return self.wire.on_reply(data)

    def on_end(self, sink):
        self.wire.on_end()
        self.cut()


class Proxy(Relay):
    connection_class = Link

    def __init__(self, url):
        self.dialect, self.round_trips = url.partition(":")[0], []
        self._trap = self.on_statement = None
        super().__init__(url)

    def set_trap(self, pattern, holds_reply, after=b""):
        self._trap = Trap(pattern, holds_reply, after)
        return self._trap

    @contextmanager
    def losing(self, pattern, is_reply, after):
        """Loses one request or its reply, and cuts only that connection."""
        self._trap = CuttingTrap(pattern, is_reply, after)
        try:
            yield self._trap
        finally:
            self._trap = None

    @contextmanager
    def watching(self, on_statement):
        """Calls on_statement(wire, text) before each statement. It returns a fault of wire.py, or None."""
        self.on_statement = on_statement
        try:
            yield
        finally:
            self.on_statement = None

    def take_trap(self, data):
        trap = self._trap
        return trap if trap and trap.catches(data) else None

    def drop_packets(self):
        """From now on, the server does not even get an acknowledgement."""
        program = struct.pack("HP", 1, ctypes.addressof(DROP_ALL))
        for connection in self.connections:
            with suppress(OSError):  # it may be closed
                # The last reply has arrived. Until the server knows that, its keepalive sends no probe.
                connection.server.setsockopt(socket.IPPROTO_TCP, socket.TCP_QUICKACK, 1)
                connection.server.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, program)

    def cut(self):
        super().cut()
        if self._trap:
            self._trap.opened.set()
