# SPDX-License-Identifier: MIT
"""Locks on a server that is far away."""

import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from urllib.parse import urlsplit

import pytest

import holdfast
from support import PATIENCE

DELAY = 0.1  # seconds for each request


def forward(source, sink, delay):
    with source, suppress(OSError):
        while data := source.recv(1 << 16):
            time.sleep(delay)
            sink.sendall(data)
        sink.shutdown(socket.SHUT_WR)


def relay(listener, port):
    with suppress(OSError):
        while True:
            client, _ = listener.accept()
            server = socket.create_connection(("127.0.0.1", port))
            for link in (client, server, DELAY), (server, client, 0):
                threading.Thread(target=forward, args=link, daemon=True).start()


@pytest.fixture
def distant_url(redis_url):
    port = urlsplit(redis_url).port
    with socket.create_server(("127.0.0.1", 0)) as listener:
        relaying = threading.Thread(target=relay, args=(listener, port), daemon=True)
        relaying.start()
        yield redis_url.replace(f":{port}", f":{listener.getsockname()[1]}")
        with suppress(OSError):  # only Linux needs this to end the accept, and only Linux allows it
            listener.shutdown(socket.SHUT_RDWR)
    relaying.join()


@pytest.mark.parametrize("trial", range(3))
def test_rivals_for_the_same_locks_in_opposite_orders_both_get_them(distant_url, name, trial):
    together = threading.Barrier(2)

    def work(names):
        with holdfast.Store(distant_url, server_timeout=10) as store:
            with store.lock(names[0]):
                together.wait(PATIENCE)
            with store.all(names, timeout=PATIENCE) as both:
                return both.owned()

    with ThreadPoolExecutor(2) as pool:
        assert all(pool.map(work, [[name + "a", name + "b"], [name + "b", name + "a"]]))
