# SPDX-License-Identifier: MIT
"""?layout=plain against the libraries that lock with SET NX PX. All of them poll."""
import time

import pytest

from agents import LOOP_TIMEOUT, ROUNDS, until
from conftest import milliseconds
from test_layout import break_lock, claims, listed

PEERS = ("redis-py", "node-redlock", "redsync", "redislock")
# Holdfast is paired with each library. The libraries are also paired in a ring, to show the reference behaviour.
PAIRS = [pair for peer in PEERS for pair in (("holdfast", peer), (peer, "holdfast"))]
PAIRS += [(peer, PEERS[(i + 1) % len(PEERS)]) for i, peer in enumerate(PEERS)] + [("holdfast", "holdfast")]
LEASE_MS = 30000
PLAIN = "?layout=plain"

pairs = pytest.mark.parametrize("first,second", PAIRS, ids=["+".join(pair) for pair in PAIRS])


def two(case, first, second):
    return (case.actor(library, url=PLAIN) for library in (first, second))


@pairs
def test_holder_blocks_others(case, first, second):
    a, b = two(case, first, second)
    a.lock(case.name, "mutex", 0, LEASE_MS)
    assert case.redis.type(case.name) == b"string"
    assert 0 < case.redis.pttl(case.name) <= LEASE_MS
    assert b.acquire(case.name, "mutex", 0, LEASE_MS) == "busy"
    assert b.acquire(case.name, "mutex", 300, LEASE_MS) == "busy"
    a.unlock(case.name, "mutex")
    assert not case.redis.exists(case.name)
    b.lock(case.name, "mutex", 0, LEASE_MS)
    assert a.acquire(case.name, "mutex", 0, LEASE_MS) == "busy"
    b.unlock(case.name, "mutex")


@pairs
def test_waiter_acquires_after_the_release(case, first, second):
    a, b = two(case, first, second)
    a.lock(case.name, "mutex", 0, LEASE_MS)
    waiting = b.start(case.name, "mutex", 20000, LEASE_MS)
    time.sleep(0.5)
    assert not waiting.done()
    released = time.monotonic()
    a.unlock(case.name, "mutex")
    waiting.ok(10)
    case.note(f"acquired after {milliseconds(released, waiting.received)} ms")
    b.unlock(case.name, "mutex")


@pairs
def test_expired_lock_is_free(case, first, second):
    """The late release of an expired holder does not affect the next holder's lock."""
    a, b = two(case, first, second)
    before = time.monotonic()
    a.lock(case.name, "mutex", 0, 1500)
    waiting = b.start(case.name, "mutex", 20000, LEASE_MS)
    waiting.ok(20)
    assert waiting.received - before >= 1.4
    case.note(f"acquired after {milliseconds(before, waiting.received)} ms of 1500")
    token = case.redis.get(case.name)
    assert a.release(case.name, "mutex") == "lost"
    assert case.redis.get(case.name) == token
    b.unlock(case.name, "mutex")


@pytest.mark.parametrize("peer", PEERS)
def test_renewal_keeps_the_token(case, peer):
    """Holdfast renews a plain lock as well, and a renewal leaves the value alone."""
    a, b = case.actor("holdfast", url=PLAIN, options=(3000,)), case.actor(peer)
    a.lock(case.name, "mutex")
    token = case.redis.get(case.name)
    assert b.acquire(case.name, "mutex", 4000, LEASE_MS) == "busy"
    assert case.redis.get(case.name) == token
    a.unlock(case.name, "mutex")
    b.lock(case.name, "mutex", 2000, LEASE_MS)
    b.unlock(case.name, "mutex")


@pytest.mark.parametrize("peer", PEERS)
def test_foreign_lock_is_listed_and_broken(case, peer):
    """The command recognises their locks by the token's format in both layouts, and can break them."""
    a, b = two(case, peer, "holdfast")
    for query in (PLAIN, ""):
        a.lock(case.name, "mutex", 0, LEASE_MS)
        row = listed(case, query)[case.name]
        assert (row["kind"], row["held"]) == ("mutex", 1)
        claim, = claims(case, query)
        assert claim["state"] == "held" and 0 < claim["left_ms"] <= LEASE_MS
        break_lock(case, query=query)
        assert not case.redis.exists(case.name)
        b.lock(case.name, "mutex", 0, LEASE_MS)
        assert a.release(case.name, "mutex") == "lost"
        b.unlock(case.name, "mutex")


@pytest.mark.parametrize("peer", PEERS)
def test_exclusion_under_contention(case, peer):
    """Six owners from both libraries contend for a mutex."""
    one, other = case.client("holdfast", url=PLAIN), case.client(peer)
    folder = case.folder()
    loops = [client.actor(f"t{i}").loop(case.name, "mutex", 60000, LEASE_MS, ROUNDS, 4, folder)
             for i in range(3) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOP_TIMEOUT) == ["ok", str(ROUNDS), "0", "0"]
    until(lambda: not case.redis.exists(case.name), "the lock is free")
    assert not [key for key, ttl in case.server.keys(case.name).items() if ttl == -1], "a key has no TTL"
