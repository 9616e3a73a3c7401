# SPDX-License-Identifier: MIT
"""Small servers on loopback: TLS in front of a store, and DNS with large answers."""

import random
import select
import socket
import socketserver
import ssl
import struct
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

ADDRESSES = 60  # with 16 bytes each, far more than the 512 bytes of an answer by UDP


@contextmanager
def serving(server: socketserver.BaseServer) -> Iterator[None]:
    with server:
        threading.Thread(target=server.serve_forever, args=(0.05,)).start()
        try:
            yield
        finally:
            server.shutdown()


class TcpServer(socketserver.ThreadingTCPServer):
    daemon_threads = True


def relay(client: ssl.SSLSocket, store: socket.socket) -> None:
    while readable := select.select([client, store], [], [], 60)[0]:
        data = readable[0].recv(1 << 16)
        if not data:
            return
        (store if readable[0] is client else client).sendall(data)


@contextmanager
def tls_front(port: int, certificate: Path, key: Path, *, postgresql: bool) -> Iterator[int]:
    """Yields a port that speaks TLS, and passes the plaintext on to `port`."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate, key)
    context.set_alpn_protocols(["h2", "postgresql"])

    class Handler(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            with suppress(OSError), socket.create_connection(("127.0.0.1", port)) as store:
                if postgresql:  # its client asks for TLS first
                    self.request.recv(8, socket.MSG_WAITALL)
                    self.request.sendall(b"S")
                with context.wrap_socket(self.request, server_side=True) as client:
                    relay(client, store)

    front = TcpServer(("127.0.0.1", 0), Handler)
    with serving(front):
        yield front.server_address[1]


def dns_answer(query: bytes, *, by_udp: bool) -> bytes:
    """Each name has many A records, all for 127.0.0.1. By UDP the answer has none, and says that it is truncated."""
    question = query[12 : query.index(0, 12) + 5]
    asks_for_a = question[-4:-2] == b"\0\1"
    count = ADDRESSES if asks_for_a and not by_udp else 0
    flags = 0x8380 if asks_for_a and by_udp else 0x8180
    record = struct.pack("!HHHIH4B", 0xC00C, 1, 1, 60, 4, 127, 0, 0, 1)
    return query[:2] + struct.pack("!5H", flags, 1, count, 0, 0) + question + count * record


@contextmanager
def large_dns() -> Iterator[str]:
    """Yields the address of a name server. resolv.conf cannot name a port, so it has a loopback address of its own."""

    class Udp(socketserver.DatagramRequestHandler):
        def handle(self) -> None:
            self.wfile.write(dns_answer(self.rfile.read(), by_udp=True))

    class Tcp(socketserver.StreamRequestHandler):
        def handle(self) -> None:
            answer = dns_answer(self.rfile.read(int.from_bytes(self.rfile.read(2), "big")), by_udp=False)
            self.wfile.write(len(answer).to_bytes(2, "big") + answer)

    address = (f"127.53.{random.randrange(1, 255)}.{random.randrange(1, 255)}", 53)
    with serving(socketserver.UDPServer(address, Udp)), serving(TcpServer(address, Tcp)):
        yield address[0]
