# SPDX-License-Identifier: MIT
"""A client that falls silent in the middle of a request must leave no row of PostgreSQL locked.

silence.py BUILD postgresql|pgbouncer [PRODUCT]
"""

import socket
import subprocess
import sys
import threading
from pathlib import Path

from harness import PATIENCE, Connection, Relay, happens, server
from library import OK, Client, Library, ms
from protocols import PostgreSQL
from relay import PACKET

TIMEOUT = 120


class Writers:
    """Asks PostgreSQL whether a transaction has written or locked a row."""

    QUERY = "SELECT count(backend_xid) FROM pg_stat_activity WHERE application_name = 'holdfast';"

    def __init__(self, psql):
        self.psql, self.mutex = psql, threading.Lock()

    def are_gone(self):
        with self.mutex:
            print(self.QUERY, file=self.psql.stdin, flush=True)
            return int(self.psql.stdout.readline()) == 0


class Halting(Connection):
    """Halts before the last byte of each message that does not travel in the first packet of its request."""

    def _forward(self, source, sink, hook):
        if source is self.server:
            return super()._forward(source, sink, hook)
        protocol = PostgreSQL()
        sink.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while data := source.recv(1 << 16):
            sent = 0
            for message in protocol.requests(data):
                if (sent := sent + len(message)) <= PACKET:  # PgBouncer refuses a login that comes in parts
                    sink.sendall(message)
                    continue
                sink.sendall(message[:-1])
                hook(message)
                sink.sendall(message[-1:])
        self.on_end(sink)


class HaltingRelay(Relay):
    connection_class = Halting


def use_each_verb(client, name):
    for kind in "mutex", "mutex", "semaphore", "writer", "once", "tries":
        lock = client.handle(kind, name + kind)
        assert client.acquire(lock, TIMEOUT) == OK
        client.call("hf_renew", lock, ms(2 * TIMEOUT))
        if kind == "writer":
            client.call("hf_downgrade", lock)
        if kind == "semaphore":
            client.detach(lock, TIMEOUT)
        else:
            client.finish(lock, kind, name, expect=(OK,))
        client.call("hf_break", client.pointer, (name + kind).encode(), None, None)
        client.plain("hf_free", lock)


def halt_in_each_request(library, url):
    """The names grow, so that each request comes both as one packet and as several."""

    def halt(message):
        halts.append(message)
        if not stuck and not happens(writers.are_gone, PATIENCE):
            stuck.append(b"".join(halts[-4:]))

    halts, stuck, pipe = [], [], subprocess.PIPE
    with subprocess.Popen(["psql", "-AtqX", url], stdin=pipe, stdout=pipe, text=True) as psql:
        writers = Writers(psql)
        with HaltingRelay(url + "?sslmode=disable&gssencmode=disable", halt) as relay:
            client = Client(library, relay.url, TIMEOUT, TIMEOUT)
            for length in 1, 50, 100, 200, 400, 600, 1000:
                use_each_verb(client, "n" * length)
            client.plain("hf_close", client.pointer, ms(TIMEOUT))
    assert halts and not stuck, f"the server keeps rows locked while it waits for the end of {stuck}"


def main(build, kind, product=None):
    library = Library(Path(product or build, "src/libholdfast.so.0"))
    with server(kind, build=build) as url:
        halt_in_each_request(library, url)


if __name__ == "__main__":
    main(*sys.argv[1:])
