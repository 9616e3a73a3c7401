# SPDX-License-Identifier: MIT
"""A TCP relay before one server, with hooks that count, delay or hold back what passes.

Each direction of each connection has a thread, in which its hook runs. So a hook that waits holds up only the data
behind it. That data then goes on, even if its sender has left.
"""

from __future__ import annotations

import socket
import threading
from collections.abc import Callable
from contextlib import suppress
from urllib.parse import urlsplit

from .polling import PATIENCE
from .servers import LOOPBACK

Hook = Callable[[bytes], object]


def _start(function: Callable[..., None], *arguments: object) -> threading.Thread:
    thread = threading.Thread(target=function, args=arguments, daemon=True)
    thread.start()
    return thread


def _shut(end: socket.socket, how: int) -> None:
    with suppress(OSError):
        end.shutdown(how)


class Connection:
    """A subclass overrides the hooks if they need a state for each connection, or return other data to send."""

    def __init__(self, relay: Relay, client: socket.socket) -> None:
        self.relay, self.port = relay, relay.target
        self.client, self.server = client, socket.socket()

    def on_request(self, data: bytes) -> bytes | None:
        self.relay.on_request(data)
        return None

    def on_reply(self, data: bytes) -> bytes | None:
        self.relay.on_reply(data)
        return None

    def on_end(self, sink: socket.socket) -> None:
        """Nothing more will come for `sink`."""
        _shut(sink, socket.SHUT_WR)

    def cut(self) -> None:
        _shut(self.client, socket.SHUT_RDWR)
        _shut(self.server, socket.SHUT_RDWR)

    def serve(self) -> None:
        with self.client, self.server, suppress(OSError):
            self.server.connect((LOOPBACK, self.port))
            replies = _start(self._forward, self.server, self.client, self.on_reply)
            self._forward(self.client, self.server, self.on_request)
            replies.join()

    def _forward(self, source: socket.socket, sink: socket.socket, hook: Callable[[bytes], bytes | None]) -> None:
        try:
            with suppress(OSError):
                sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
                while data := source.recv(1 << 16):
                    replacement = hook(data)
                    sink.sendall(data if replacement is None else replacement)
        finally:
            self.on_end(sink)


class Relay:
    """Its `url` leads to the server of the given URL. Set `target` to lead new connections to another port."""

    connection_class = Connection

    def __init__(self, url: str, on_request: Hook = lambda data: None, on_reply: Hook = lambda data: None) -> None:
        self.target, self.on_request, self.on_reply = urlsplit(url).port, on_request, on_reply
        self.connections: list[Connection] = []
        self._listener = socket.create_server((LOOPBACK, 0))
        self.port: int = self._listener.getsockname()[1]
        self.url = url.replace(f":{self.target}", f":{self.port}", 1)
        self._accepting = _start(self._accept)

    def _accept(self) -> None:
        with suppress(OSError):
            while True:
                connection = self.connection_class(self, self._listener.accept()[0])
                self.connections.append(connection)
                _start(connection.serve)

    def cut(self) -> None:
        """Closes the present connections. Data that a hook holds back is lost."""
        for connection in list(self.connections):
            connection.cut()

    def close(self) -> None:
        _shut(self._listener, socket.SHUT_RDWR)  # on Linux, only this ends the accept
        self._listener.close()
        self._accepting.join(PATIENCE)
        self.cut()

    def __enter__(self) -> Relay:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
