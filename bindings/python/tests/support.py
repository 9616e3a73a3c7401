# SPDX-License-Identifier: MIT
import asyncio
import functools
import os
import re
from collections import Counter
from contextlib import contextmanager, suppress
from pathlib import Path

import harness
import holdfast

ROOT = Path(__file__).resolve().parents[3]
BUILD = Path(os.environ.get("HF_BUILD", ROOT / "build"))
PATIENCE = 20  # seconds; below the default lease, so that an expiry cannot pass for a release


def forget(store, name, **options):
    """Remove a mark by a forced run that fails."""
    with suppress(ZeroDivisionError), store.once(name, force=True, keep=60, **options):
        raise ZeroDivisionError


def variants(first, *others):
    """For a parameter that hardly interacts with the test's others. With HF_QUICK=1, only its first value is tried."""
    return [first] if os.environ.get("HF_QUICK") else [first, *others]


@contextmanager
def server(kind):
    """Start a private server as the C tests do.

    Under Wine no server can be started, so tests/shipping/laptops passes one in a variable such as $HF_SERVER_REDIS.
    """
    if url := os.environ.get(f"HF_SERVER_{kind.upper()}"):
        yield url
        return
    with harness.server(kind, build=BUILD) as url:
        yield url


def until(condition):
    harness.until(condition, timeout=PATIENCE, pause=0.005)


async def until_async(condition):
    while not condition():
        await asyncio.sleep(0.005)


def in_loop(test):
    @functools.wraps(test)
    def run(**fixtures):
        asyncio.run(asyncio.wait_for(test(**fixtures), 3 * PATIENCE))

    return run


def waiting(store):
    return int(re.search(r"^holdfast_client_waiting (\d+)", store.metrics(), re.M)[1])


def figure(source, name, **labels):
    """`source` is a store, or the module holdfast."""
    return source.metrics().value(f"holdfast_client_{name}", **labels)


def by_label(source, name):
    """Return the series of a family with one label, except those that are 0."""
    (family,) = [family for family in source.metrics().families if family.name == f"holdfast_client_{name}"]
    return +Counter({label: sample.value for sample in family.samples for label in sample.labels.values()})


def is_free(store, name):
    lock = store.lock(name)
    acquired = lock.acquire(blocking=False)
    if acquired:
        lock.release()
    return acquired


@contextmanager
def superseded(store, name):
    """Yield a holder that has lost the name without knowing it, and its successor."""
    stale = store.lock(name, lease=600)
    stale.acquire()
    store.break_lock(name)
    with store.lock(name, timeout=PATIENCE) as successor:
        yield stale, successor
    with suppress(holdfast.LockLost):
        stale.release()
