# SPDX-License-Identifier: MIT
"""Locks on a server that is far away."""

import asyncio
import threading
import time
from concurrent.futures import ThreadPoolExecutor

import pytest

import holdfast
from harness import Relay
from support import PATIENCE

DELAY = 0.1  # seconds for each request


@pytest.fixture
def distant_url(redis_url):
    with Relay(redis_url, on_request=lambda data: time.sleep(DELAY)) as relay:
        yield relay.url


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


@pytest.mark.parametrize("awaited", [False, True])
def test_a_large_set_shares_its_round_trips(redis_url, name, awaited):
    requests = []

    def delay(data):
        requests.append(data)
        time.sleep(DELAY)

    async def hold(locks):
        async with locks:
            pass

    with Relay(redis_url, on_request=delay) as relay, holdfast.Store(relay.url, server_timeout=30) as store:
        locks = store.all([f"{name}:{number}" for number in range(100)])
        if awaited:
            asyncio.run(hold(locks))
        else:
            with locks:
                pass
        assert len(requests) < 50
        assert store.holder(name + ":0") is None
