# SPDX-License-Identifier: MIT
"""The network between one worker and its database. It records the round trips, and can hold one message back."""
import contextlib
import re
import socket
import threading
from urllib.parse import urlsplit

PATIENCE = 120  # seconds for anything that must happen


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

    def hold(self):
        self.sprung.set()
        self.opened.wait(PATIENCE)


class Link:
    """One connection."""

    def __init__(self, proxy, client, server):
        self.proxy, self.sockets = proxy, (client, server)
        self.trap = None  # that waits for the next reply
        self.round_trip = None  # that has had no reply yet
        for source, sink, inspect in (client, server, self.inspect_request), (server, client, self.inspect_reply):
            source.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            threading.Thread(target=self.forward, args=(source, sink, inspect), daemon=True).start()

    def forward(self, source, sink, inspect):
        with source, contextlib.suppress(OSError):
            try:
                while data := source.recv(1 << 16):
                    inspect(data)
                    sink.sendall(data)
            finally:
                self.cut()

    def inspect_request(self, data):
        if (round_trip := self.round_trip) is None:
            round_trip = self.round_trip = bytearray()
            self.proxy.round_trips.append(round_trip)
        round_trip += data
        trap = self.proxy.take_trap(data)
        if trap and trap.holds_reply:
            self.trap = trap
        elif trap:
            trap.hold()

    def inspect_reply(self, data):
        """A prepared COMMIT has no text in the request, but PostgreSQL's reply names it."""
        self.round_trip = None
        trap, self.trap = self.trap or self.proxy.take_trap(data), None
        if trap:
            trap.hold()

    def cut(self):
        for each in self.sockets:
            with contextlib.suppress(OSError):
                each.shutdown(socket.SHUT_RDWR)


class Proxy:
    def __init__(self, url):
        self.round_trips = []  # the bytes of each request
        self._port, self._links, self._trap = urlsplit(url).port, [], None
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.url = url.replace(f":{self._port}/", f":{self._listener.getsockname()[1]}/")
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with self._listener, contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                self._links.append(Link(self, client, socket.create_connection(("127.0.0.1", self._port))))

    def set_trap(self, pattern, holds_reply, after=b""):
        self._trap = Trap(pattern, holds_reply, after)
        return self._trap

    def take_trap(self, data):
        trap = self._trap
        return trap if trap and trap.catches(data) else None

    def cut(self):
        """Closes the present connections. A message that is held back is lost."""
        for link in self._links:
            link.cut()
        if self._trap:
            self._trap.opened.set()

    def close(self):
        with contextlib.suppress(OSError):
            self._listener.shutdown(socket.SHUT_RDWR)
        self.cut()
