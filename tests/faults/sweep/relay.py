# SPDX-License-Identifier: MIT
"""The network between one client and its servers. It counts the client's messages, and puts a fault into one."""

import collections
import contextlib
import selectors
import socket
import struct
import threading
import time

from harness.link import ANNOUNCED
from store import LOOPBACK, PORT

SPELL = 0.3  # seconds for which a server refuses
PACKET = 1200  # bytes that any network delivers whole or not at all

Fault = collections.namedtuple("Fault", "kind message refusal", defaults=("none", 0, None))


def send(sink, data):
    if data:
        with contextlib.suppress(OSError):
            sink.sendall(data)


def receive(source):
    try:
        return source.recv(1 << 16)
    except OSError:
        return b""


class Connection:
    def __init__(self, relay, client, port):
        self.relay, self.client, self.port = relay, client, port
        self.server, self.protocol = relay.store.connect(port), relay.store.protocol()
        self.held = []  # a late message, and those behind it
        self.drops_replies = self.cuts_at_reply = False
        self.answered = threading.Event()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        relay.watch(client, self.from_client)
        relay.watch(self.server, self.from_server)

    def from_client(self):
        if not (data := receive(self.client)):
            return self.client_has_left()
        if self.relay.has_vanished:
            return
        requests = self.protocol.requests(data)
        is_hit = any(map(self.protocol.asks, requests)) and self.relay.count(self.port, requests)
        kind = self.relay.fault.kind if is_hit else ""
        self.drops_replies |= kind.startswith("drop")
        self.cuts_at_reply |= kind == "cut-reply"
        if kind == "slow":
            time.sleep(0.85 * self.relay.timeout)
        message = self.relay.store.with_login(b"".join(map(self.pass_or_refuse, requests)))
        if kind == "cut":
            self.close()
        elif kind == "cut-behind":
            self.server.setsockopt(socket.IPPROTO_TCP, socket.TCP_CORK, 1)  # the message leaves with the close
            send(self.server, message)
            self.close()
        elif kind.startswith("vanish"):
            self.relay.has_vanished = True
            send(self.server, message if kind == "vanish" else message[: max(PACKET, len(message) - 1)])
        elif self.held or kind.startswith("late"):
            self.held.append(message)
        else:
            send(self.server, message)

    def pass_or_refuse(self, request):
        refusal = self.relay.refusal_now()
        for_server, for_client = refusal and self.protocol.refuse(request, refusal) or (request, b"")
        send(self.client, for_client)
        return for_server

    def from_server(self):
        data = receive(self.server)
        is_reply = self.protocol.answers(data)
        if is_reply or not data:
            self.answered.set()
        if not data or (self.cuts_at_reply and is_reply):
            self.close()
        elif not self.drops_replies and not self.relay.has_vanished:
            send(self.client, self.relay.redirect(self.protocol.replies(data)))

    def client_has_left(self):
        """The server learns of it only after a late message, and never if the client's machine has vanished."""
        self.client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))  # frees the port at once
        self.relay.drop(self.client)
        if not self.held and not self.relay.has_vanished:
            self.close()

    def deliver(self):
        """The late message goes alone, because those behind it may cancel it."""
        with self.relay.mutex:
            if self.server.fileno() < 0:
                return
            self.answered.clear()
            send(self.server, self.held[0])
        self.answered.wait(2)
        time.sleep(0.05)  # for the rest of a pipeline
        with self.relay.mutex:
            send(self.server, b"".join(self.held[1:]))
            self.held = []
            if self.client.fileno() < 0:
                self.close()

    def close(self):
        self.relay.drop(self.client)
        self.relay.drop(self.server)


class Relay:
    def __init__(self, store, fault, timeout, on_hit):
        self.store, self.fault, self.timeout, self.on_hit = store, fault, timeout, on_hit
        self.counting, self.hit_at, self.has_vanished = True, None, False
        self.sent = collections.defaultdict(list)
        self.ports, self.connections = {}, []
        self.selector, self.mutex = selectors.DefaultSelector(), threading.Lock()
        self.url = PORT.sub(lambda port: str(self.port_for(int(port[0]))), store.relayed_url)
        self.lifeline, other_end = socket.socketpair()
        self.watch(other_end, self.drop_all)
        threading.Thread(target=self.serve, daemon=True).start()

    @property
    def messages(self):
        return max(self.sent.values(), key=len, default=[])

    def count(self, port, requests):
        """Returns whether the fault hits this message. On Redlock it hits a majority, each with its own count."""
        majority = self.store.majority
        if not self.counting or (majority and port not in majority):
            return False
        sent = self.sent[port if majority else None]
        sent.append(requests)
        if len(sent) == self.fault.message and not self.hit_at:
            self.hit_at = time.monotonic()
            self.on_hit()
        return len(sent) == self.fault.message

    def refusal_now(self):
        return self.fault.refusal if self.hit_at and time.monotonic() < self.hit_at + SPELL else None

    def deliver(self):
        for connection in [connection for connection in self.connections if connection.held]:
            connection.deliver()

    def redirect(self, reply):
        if self.store.name not in ("redis-sentinel", "redis-cluster"):
            return reply
        return ANNOUNCED.sub(lambda at: b"%s%d" % (at[1], self.port_for(int(at[2]))), reply)

    def port_for(self, port):
        if port not in self.ports:
            listener = socket.create_server((LOOPBACK, 0))
            self.ports[port] = listener.getsockname()[1]
            self.watch(listener, lambda: self.accept(listener, port))
        return self.ports[port]

    def accept(self, listener, port):
        with contextlib.suppress(OSError):
            client = listener.accept()[0]
            if self.has_vanished:
                client.close()
            else:
                self.connections.append(Connection(self, client, port))

    def watch(self, source, on_readable):
        self.selector.register(source, selectors.EVENT_READ, on_readable)

    def drop(self, source):
        if source.fileno() >= 0:
            self.selector.unregister(source)
            source.close()

    def drop_all(self):
        for key in list(self.selector.get_map().values()):
            self.drop(key.fileobj)

    def serve(self):
        with self.selector:
            while self.selector.get_map():
                for key, _ in self.selector.select():
                    with self.mutex:
                        if key.fileobj.fileno() >= 0:
                            key.data()

    def close(self):
        self.lifeline.close()
