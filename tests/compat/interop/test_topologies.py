# SPDX-License-Identifier: MIT
"""Exclusion, waking and expiry on several servers: Redisson with RedLock on five servers, with Sentinel and in a
cluster, and node-redlock and redsync on the same five servers."""
import time

import pytest

from agents import LOOP_TIMEOUT, ROUNDS
from conftest import milliseconds

PAIRS = [("redisson", "holdfast"), ("holdfast", "redisson"), ("holdfast", "holdfast")]
MAJORITY_KINDS = [("mutex", "mutex"), ("writer", "reader"), ("reader", "writer")]
KINDS = MAJORITY_KINDS + [("fenced", "fenced"), ("fair", "fair"), ("semaphore:3:3", "semaphore:3:2")]
TOPOLOGIES = ["redlock", "sentinel", "cluster"]
CASES = [(topology, *kinds) for topology in TOPOLOGIES
         for kinds in (MAJORITY_KINDS if topology == "redlock" else KINDS)]
PLAIN_PEERS = ("node-redlock", "redsync")
PLAIN_PAIRS = [pair for peer in PLAIN_PEERS for pair in (("holdfast", peer), (peer, "holdfast"))]
LEASE_MS = 30000
SOON = 5  # seconds: far below the lease, far above a hand-over

pairs = pytest.mark.parametrize("first,second", PAIRS, ids=["-".join(pair) for pair in PAIRS])
plain_pairs = pytest.mark.parametrize("first,second", PLAIN_PAIRS, ids=["-".join(pair) for pair in PLAIN_PAIRS])
cases = pytest.mark.parametrize("topology,held,wanted", CASES,
                                ids=[f"{topology}-{held}+{wanted}" for topology, held, wanted in CASES])


def two(case, topology, first, second, kind):
    at, query = case.shared.topology(topology), "?fence=redisson" if kind == "fenced" else ""
    return case.actor(first, url=query, at=at), case.actor(second, url=query, at=at)


def two_plain(case, first, second):
    at = case.shared.topology("redlock")
    return case.actor(first, url="?layout=plain", at=at), case.actor(second, url="?layout=plain", at=at)


def assert_handover(case, a, b, held, wanted):
    """Asserts that `a` blocks `b`, and that `b` acquires when `a` releases."""
    a.lock(case.name, held, 0, LEASE_MS)
    assert b.acquire(case.name, wanted, 0, LEASE_MS) == "busy"
    waiting = b.start(case.name, wanted, 60000, LEASE_MS)
    time.sleep(0.4)
    assert not waiting.done()
    released = time.monotonic()
    a.unlock(case.name, held)
    waiting.ok(SOON)
    case.note(f"acquired after {milliseconds(released, waiting.received)} ms")
    assert a.acquire(case.name, held, 0, LEASE_MS) == "busy"
    b.unlock(case.name, wanted)


@pairs
@cases
def test_holder_blocks_and_release_wakes(case, topology, first, second, held, wanted):
    a, b = two(case, topology, first, second, held)
    assert_handover(case, a, b, held, wanted)
    a.lock(case.name, held, 10000, LEASE_MS)
    a.unlock(case.name, held)


@pytest.mark.parametrize("topology", TOPOLOGIES)
@pytest.mark.parametrize("first,second", [("redisson", "holdfast"), ("holdfast", "redisson")])
def test_expired_lock_is_free(case, topology, first, second):
    a, b = two(case, topology, first, second, "mutex")
    before = time.monotonic()
    a.lock(case.name, "mutex", 0, 1500)
    waiting = b.start(case.name, "mutex", 60000, LEASE_MS)
    waiting.ok(20)
    assert waiting.received - before >= 1.4
    case.note(f"free after {milliseconds(before, waiting.received)} ms of a lease of 1500")
    a.release(case.name, "mutex")  # Redisson's RedLock does not report a late release
    assert a.acquire(case.name, "mutex", 0, LEASE_MS) == "busy"
    b.unlock(case.name, "mutex")


@pytest.mark.parametrize("topology", TOPOLOGIES)
def test_exclusion_under_contention(case, topology):
    """Six owners from both libraries contend for a mutex."""
    at, folder = case.shared.topology(topology), case.folder()
    one, other = case.client("holdfast", at=at), case.client("redisson", at=at)
    loops = [client.actor(f"t{i}").loop(case.name, "mutex", -1, LEASE_MS, ROUNDS, 4, folder)
             for i in range(3) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOP_TIMEOUT) == ["ok", str(ROUNDS), "0", "0"]


@pytest.mark.parametrize("first,second", [("redisson", "holdfast"), ("holdfast", "redisson")])
@pytest.mark.parametrize("kind", ["mutex", "fair", "writer"])
def test_unsharded_messages_wake_in_a_cluster(case, first, second, kind):
    """Redisson uses PUBLISH if sharded pub/sub is off, as its older versions always do."""
    at = case.shared.topology("cluster")
    clients = {"holdfast": case.client("holdfast", at=at)}
    clients["redisson"] = case.client("redisson", at=at, query="?classic")
    assert_handover(case, clients[first].actor(), clients[second].actor(), kind, kind)


@plain_pairs
def test_plain_holder_blocks_others(case, first, second):
    assert_handover(case, *two_plain(case, first, second), "mutex", "mutex")


@pytest.mark.parametrize("peer", PLAIN_PEERS)
def test_plain_exclusion_under_contention(case, peer):
    at, folder = case.shared.topology("redlock"), case.folder()
    one, other = case.client("holdfast", url="?layout=plain", at=at), case.client(peer, at=at)
    loops = [client.actor(f"t{i}").loop(case.name, "mutex", 60000, LEASE_MS, ROUNDS, 4, folder)
             for i in range(2) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOP_TIMEOUT) == ["ok", str(ROUNDS), "0", "0"]
