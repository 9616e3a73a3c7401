# SPDX-License-Identifier: MIT
"""gevent, eventlet, Trio and AnyIO."""

import subprocess
import sys
import time

import anyio
import pytest
import redis
import trio

import holdfast
from support import is_free, variants

# Its limit begins after the imports, which take most of the time on a busy machine, above all without bytecode.
SCRIPT = """
import faulthandler, sys, holdfast
faulthandler.dump_traceback_later(40, exit=True)
store, inside, losses = holdfast.Store(sys.argv[1], server_timeout=10), [], []
def join(job):
    return job.get() if hasattr(job, "get") else job.wait()
def work(lock):
    with lock:
        inside.append(None)
        green.sleep(0.002)
        assert len(inside) == 1 and lock.owned() and not lock.lost
        inside.pop()
for lock in store.lock("a"), store.lock("a", reentrant=True), store.all("a", "b"):
    list(map(join, [green.spawn(work, lock) for _ in range(20)]))

with store.fair("f") as lock:
    waiter = green.spawn(lock.acquire)
    try:
        with green.Timeout(0.05):
            lock.acquire(timeout=60)
    except green.Timeout:
        waiter.kill()
    while "holdfast_client_waiting 0" not in store.metrics():
        green.sleep(0.01)
assert lock.acquire(False) and holdfast.metrics().value("holdfast_client_prefix_waits_total", prefix="f") == 4

with store.once("job", force=True, keep=3600):
    forced = green.spawn(store.once("job", force=True, keep=3600)(lambda: "again"))
    green.sleep(0.05)
assert join(forced) == "again"

lock = store.lock("leader", lease=0.3, on_lost=losses.append)
lock.acquire()
other = green.spawn(inside.append, "ran")
assert lock.lost.wait(20)
while not losses:
    green.sleep(0.01)

waiter = green.spawn(store.fair("f").acquire)
green.sleep(0.05)
store.close()
try:
    join(waiter)
except holdfast.Closed:
    print(*inside)
"""


@pytest.mark.parametrize(
    "start",
    [
        "import gevent as green, gevent.monkey; gevent.monkey.patch_all()",
        "import holdfast, gevent as green, gevent.monkey; gevent.monkey.patch_all()",
        "import gevent as green, gevent.monkey; gevent.monkey.patch_all(thread=False)",
        "import gevent as green",
        "import eventlet as green; green.monkey_patch()",
    ],
    ids=["patched", "patched-late", "real-threads", "unpatched", "eventlet"],
)
@pytest.mark.parametrize("kind", variants("redis", "sqlite"))
def test_greenlets(start, kind, redis_url):
    url = redis_url if kind == "redis" else "sqlite:locks.db"
    assert subprocess.check_output([sys.executable, "-c", start + SCRIPT, url], text=True, timeout=140) == "ran\n"


def test_trio_raises_where_it_would_hang(local, name):
    lock = local.lock(name, reentrant=True)

    async def rival():
        assert not lock.acquire(False)
        with pytest.raises(holdfast.Deadlock):
            lock.acquire()
        for wait in lock.acquire_async, lock.lost.wait_async:
            with pytest.raises(holdfast.Unsupported, match="Trio"):
                await wait()

    async def main():
        with lock:
            async with trio.open_nursery() as nursery:
                nursery.start_soon(rival)

    trio.run(main)
    assert is_free(local, name)


def test_a_cancelled_scope_does_not_spin(redis_url, name):
    async def main():
        with anyio.CancelScope() as scope:
            async with store.lock(name):
                client.client_pause(1500)
                begun = time.thread_time()
                scope.cancel()
                await anyio.sleep(60)
        return time.thread_time() - begun

    with holdfast.Store(redis_url, server_timeout=10) as store, redis.Redis.from_url(redis_url) as client:
        assert anyio.run(main) < 0.3
        assert is_free(store, name)
