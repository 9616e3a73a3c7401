# SPDX-License-Identifier: MIT
"""A store that is out of reach just as a job ends."""

import re
import socket
from concurrent.futures import ThreadPoolExecutor
from urllib.parse import urlsplit

import pytest

import holdfast
from support import in_loop, until


@pytest.fixture
def store(redis_url):
    with holdfast.Store(redis_url, server_timeout=1) as store:
        yield store


@pytest.fixture
def begin_outage(redis_url, store):
    """Redis refuses writes until the client has seen a release fail or, if `lasts`, until the test ends."""

    def require_replicas(count):
        with socket.create_connection(("127.0.0.1", urlsplit(redis_url).port)) as redis:
            redis.sendall(b"CONFIG SET min-replicas-to-write %d\r\n" % count)
            assert redis.recv(64) == b"+OK\r\n"

    def end():
        until(lambda: re.search(r"^holdfast_client_undelivered\w* [1-9]", store.metrics(), re.M))
        require_replicas(0)

    def begin(lasts=False):
        require_replicas(1)
        if not lasts:
            pool.submit(end)

    with ThreadPoolExecutor() as pool:
        yield begin
    require_replicas(0)


def test_the_mark_outlasts_a_short_outage(store, begin_outage, name):
    with store.once(name, keep=3600):
        begin_outage()
    with store.once(name, timeout=0, keep=3600) as job:
        assert job.done


@in_loop
async def test_the_mark_of_a_task_outlasts_a_short_outage(store, begin_outage, name):
    async with store.once(name, every="360d"):
        begin_outage()
    async with store.once(name, every="360d") as job:
        assert job.done


def test_the_wait_for_the_mark_ends_with_the_lease(store, begin_outage, name):
    with pytest.raises((holdfast.StoreError, holdfast.LockLost)), store.once(name, lease=1, keep=3600):
        begin_outage(lasts=True)
