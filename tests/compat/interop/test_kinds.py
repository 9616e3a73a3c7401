# SPDX-License-Identifier: MIT
"""Every lock kind, for every pairing of Redisson and Holdfast: a holder blocks others, a release wakes a waiter, and an
expired lock is free. Pairing Redisson with itself shows the reference behaviour and validates the agents."""
import time

import pytest

from agents import LOOP_TIMEOUT, ROUNDS, until
from conftest import milliseconds

LIBRARIES = ("redisson", "holdfast")
PAIRS = [(a, b) for a in LIBRARIES for b in LIBRARIES]
# (kind that is held, conflicting kind that is requested)
KINDS = [("mutex", "mutex"), ("fenced", "fenced"), ("fair", "fair"), ("writer", "writer"), ("writer", "reader"),
         ("reader", "writer"), ("semaphore:1", "semaphore:1"), ("semaphore:3:3", "semaphore:3:2")]
LEASE_MS = 30000
SOON = 5  # seconds: far below the lease, far above a hand-over

pairs = pytest.mark.parametrize("first,second", PAIRS, ids=["-".join(pair) for pair in PAIRS])
kinds = pytest.mark.parametrize("held,wanted", KINDS, ids=["+".join(kind) for kind in KINDS])


def query(kind):
    return "?fence=redisson" if kind == "fenced" else ""


def two(case, first, second, kind):
    return case.actor(first, url=query(kind)), case.actor(second, url=query(kind))


@pairs
@kinds
def test_holder_blocks_others(case, first, second, held, wanted):
    a, b = two(case, first, second, held)
    a.lock(case.name, held, 0, LEASE_MS)
    assert b.acquire(case.name, wanted, 0, LEASE_MS) == "busy"
    assert b.acquire(case.name, wanted, 300, LEASE_MS) == "busy"
    a.unlock(case.name, held)
    b.lock(case.name, wanted, 0, LEASE_MS)
    assert a.acquire(case.name, held, 0, LEASE_MS) == "busy"
    b.unlock(case.name, wanted)
    a.lock(case.name, held, 0, LEASE_MS)
    a.unlock(case.name, held)


@pairs
@kinds
def test_release_wakes_the_waiter(case, first, second, held, wanted):
    """The waiter acquires long before the lease expires, so the notification woke it."""
    a, b = two(case, first, second, held)
    took = []
    for _ in range(3):
        a.lock(case.name, held, 10000, LEASE_MS)
        waiting = b.start(case.name, wanted, 60000, LEASE_MS)
        time.sleep(0.3)
        assert not waiting.done()
        released = time.monotonic()
        a.unlock(case.name, held)
        waiting.ok(SOON)
        took.append(milliseconds(released, waiting.received))
        b.unlock(case.name, wanted)
    case.note(f"woken after {sorted(took)[1]} ms")


@pairs
@kinds
def test_expired_lock_is_free(case, first, second, held, wanted):
    """The holder's lease expires, the waiter acquires, and the late release changes nothing."""
    a, b = two(case, first, second, held)
    before = time.monotonic()
    a.lock(case.name, held, 0, 1500)
    waiting = b.start(case.name, wanted, 60000, LEASE_MS)
    waiting.ok(20)
    assert waiting.received - before >= 1.5
    case.note(f"free after {milliseconds(before, waiting.received)} ms of a lease of 1500")
    assert a.release(case.name, held) == "lost"
    assert a.acquire(case.name, held, 0, LEASE_MS) == "busy"
    b.unlock(case.name, wanted)


@pairs
def test_renewal_keeps_the_lock(case, first, second):
    """A lock without a fixed lease is renewed, so it stays held for longer than one lease."""
    one, other = case.client(first, options=(3000,)), case.client(second, options=(3000,))
    kinds = [("mutex", "mutex"), ("fair", "fair"), ("reader", "writer"), ("writer", "writer")]
    waits = []
    for held, wanted in kinds:
        one.actor(held).lock(case.name + held, held)
        waits.append(other.actor(held).start(case.name + held, wanted, 5000, LEASE_MS))
    assert [wait.word() for wait in waits] == ["busy"] * len(kinds)
    for held, wanted in kinds:
        one.actor(held).unlock(case.name + held, held)
        other.actor(held).lock(case.name + held, wanted, 5000, LEASE_MS)
        other.actor(held).unlock(case.name + held, wanted)


@pairs
@pytest.mark.parametrize("kind", ["mutex", "fair", "writer", "reader"])
def test_forced_unlock_admits_the_waiter(case, first, second, kind):
    """After a forced unlock, a waiter acquires and the old holder's release reports the loss. A Holdfast waiter behind
    a Holdfast holder gets no message from Redisson's forceUnlock, and retries after a third of its lease."""
    waits_for = "writer" if kind == "reader" else kind
    a, b, c = case.actor(first), case.actor(second), case.actor(first)
    a.lock(case.name, kind, 0, LEASE_MS)
    waiting = c.start(case.name, waits_for, 60000, LEASE_MS)
    time.sleep(0.3)
    forced = time.monotonic()
    assert b.force(case.name, kind) == "ok"
    unnotified = (first, second) == ("holdfast", "redisson") and kind in ("mutex", "fair")
    waiting.ok(LEASE_MS / 3000 + SOON if unnotified else SOON)
    case.note(f"woken after {milliseconds(forced, waiting.received)} ms")
    assert a.release(case.name, kind) == "lost"
    c.unlock(case.name, waits_for)


@pytest.mark.parametrize("kind", ["mutex", "fair", "writer"])
def test_holder_notices_a_forced_unlock(case, kind):
    """A Holdfast holder notices Redisson's forceUnlock at its next renewal."""
    a, b = case.actor("holdfast", options=(3000,)), case.actor("redisson")
    a.lock(case.name, kind)
    time.sleep(1.2)  # past the first renewal
    assert a.left(case.name, kind) > 0
    forced = time.monotonic()
    assert b.force(case.name, kind) == "ok"
    until(lambda: a.left(case.name, kind) == 0, "the holder notices the loss", 5)
    case.note(f"notified after {milliseconds(forced, time.monotonic())} ms, lease 3000")
    assert a.release(case.name, kind) == "lost"


@pytest.mark.parametrize("waiter", LIBRARIES)
@pytest.mark.parametrize("held,wanted", [("mutex", "mutex"), ("fair", "fair"), ("writer", "reader")])
def test_lock_is_free_after_the_minimum_hold(case, waiter, held, wanted):
    """A waiter acquires when the --at-least time ends, not when the lease that it saw would have expired."""
    b = case.actor(waiter)
    options = {"fair": ["--fair"], "writer": ["-x"]}.get(held, [])
    start = time.monotonic()
    run = case.begin("run", *options, "--at-least", "2500ms", case.name, "sleep", "0.5")
    until(lambda: case.redis.exists(case.name), "the lock is held")
    waiting = b.start(case.name, wanted, 60000, LEASE_MS)
    assert run.wait(20) == 0
    assert not waiting.done()
    waiting.ok(15)
    case.note(f"free after {milliseconds(start, waiting.received)} ms of 2500")
    assert 2.3 < waiting.received - start < 8
    b.unlock(case.name, wanted)


@pytest.mark.parametrize("waiter", LIBRARIES)
def test_waiter_acquires_after_a_spin_lock(case, waiter):
    """Redisson's spin lock publishes no release, so the waiter acquires when the lease that it saw expires."""
    a, b = case.actor("redisson"), case.actor(waiter)
    a.lock(case.name, "spin", 0, 3000)
    waiting = b.start(case.name, "mutex", 60000, LEASE_MS)
    time.sleep(0.3)
    a.unlock(case.name, "spin")
    start = time.monotonic()
    waiting.ok(10)
    case.note(f"acquired {milliseconds(start, waiting.received)} ms after an unpublished release, lease 3000")
    assert a.acquire(case.name, "spin", 0, LEASE_MS) == "busy"
    b.unlock(case.name, "mutex")
    a.lock(case.name, "spin", 0, LEASE_MS)
    a.unlock(case.name, "spin")


SPECIAL = ["a{b}c", "{tag}", "colon:{x}:y", "100%-%s", "Gr\u00fc\u00dfe", "quote'\"\\"]


@pytest.mark.parametrize("first,second", [("holdfast", "redisson"), ("redisson", "holdfast")])
@pytest.mark.parametrize("special", SPECIAL, ids=["braces", "tag", "colons", "percents", "utf8", "quotes"])
def test_special_characters_map_to_the_same_keys(case, first, second, special):
    """Both libraries derive the same keys and channels from names with special characters."""
    a, b = case.actor(first), case.actor(second)
    for held, wanted in KINDS:
        name = f"{case.name}-{special}-{held}-{wanted}"
        a.lock(name, held, 10000, LEASE_MS)
        assert b.acquire(name, wanted, 0, LEASE_MS) == "busy"
        waiting = b.start(name, wanted, 60000, LEASE_MS)
        time.sleep(0.15)
        a.unlock(name, held)
        waiting.ok(SOON)
        b.unlock(name, wanted)
        case.redis.delete(name)


def test_prefix_maps_to_the_same_keys(case):
    """With ?prefix=, Holdfast's lock is Redisson's lock of the prefixed name."""
    a, b = case.actor("holdfast", url="?prefix=app:"), case.actor("redisson")
    for kind in ("mutex", "fair", "writer", "semaphore:1"):
        name = case.name + kind[:3]
        a.lock(name, kind, 0, LEASE_MS)
        waiting = b.start("app:" + name, kind, 60000, LEASE_MS)
        time.sleep(0.2)
        assert not waiting.done()
        a.unlock(name, kind)
        waiting.ok(SOON)
        assert a.acquire(name, kind, 0, LEASE_MS) == "busy"
        waiting = a.start(name, kind, 60000, LEASE_MS)
        time.sleep(0.2)
        b.unlock("app:" + name, kind)
        waiting.ok(SOON)
        a.unlock(name, kind)


@pairs
def test_reentrant_holder_blocks_until_its_last_release(case, first, second):
    """A holder that acquired twice keeps the lock until its second release."""
    a, b = case.actor(first), case.actor(second)
    a.lock(case.name, "mutex", 0, LEASE_MS)
    a.lock(case.name, "mutex", 0, LEASE_MS)
    waiting = b.start(case.name, "mutex", 60000, LEASE_MS)
    time.sleep(0.3)
    a.unlock(case.name, "mutex")
    time.sleep(0.3)
    assert not waiting.done()
    a.unlock(case.name, "mutex")
    waiting.ok(SOON)
    b.unlock(case.name, "mutex")


@pairs
def test_exclusion_under_contention(case, first, second):
    """Twelve owners from both libraries contend for a mutex."""
    one, other = case.client(first), case.client(second)
    loops = [client.actor(f"t{i}").loop(case.name, "mutex", -1, LEASE_MS, ROUNDS, 5, case.folder())
             for i in range(6) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOP_TIMEOUT) == ["ok", str(ROUNDS), "0", "0"]


@pytest.mark.parametrize("first,second", [("holdfast", "redisson"), ("redisson", "holdfast")])
def test_lock_of_a_killed_holder_expires(case, first, second):
    """A killed holder (for Redisson, a client that was shut down) blocks waiters for at most its lease."""
    a = case.client(first, own=first == "holdfast", options=(2000,))
    b = case.actor(second)
    a.actor().lock(case.name, "mutex")
    waiting = b.start(case.name, "mutex", 60000, LEASE_MS)
    time.sleep(0.3)
    killed = time.monotonic()
    a.kill() if first == "holdfast" else a.close()
    case.clients.remove(a)
    waiting.ok(20)
    case.note(f"free {milliseconds(killed, waiting.received)} ms after the kill, lease 2000")
    assert waiting.received - killed < 10
    b.unlock(case.name, "mutex")


@pairs
def test_leftover_keys_have_a_ttl(case, first, second):
    """All remaining keys have a TTL, except those that Redisson itself leaves without one."""
    a, b = case.actor(first), case.actor(second)
    for held, wanted in KINDS:
        name = f"{case.name}-{held.replace(':', '')}-{wanted.replace(':', '')}"
        a.lock(name, held, 0, LEASE_MS)
        waiting = b.start(name, wanted, 60000, LEASE_MS)
        time.sleep(0.1)
        a.unlock(name, held)
        waiting.ok()
        b.unlock(name, wanted)
    until(lambda: not keys_without_ttl(case), "all remaining keys have a TTL")
    case.note(f"{len(case.server.keys(case.name))} keys left, each with a TTL")


def keys_without_ttl(case):
    """Returns the keys without a TTL, except tokens and semaphore counters, which Redisson keeps forever."""
    return [key for key, ttl in case.server.keys(case.name).items()
            if ttl == -1 and not key.startswith("redisson_lock_token:") and not is_counter(case, key)]


def is_counter(case, key):
    return "semaphore" in key and case.redis.type(key) == b"string"
