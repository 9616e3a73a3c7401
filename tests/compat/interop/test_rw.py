# SPDX-License-Identifier: MIT
"""Read-write locks that Redisson and Holdfast share."""
import itertools
import time

import pytest

from agents import LOOP_TIMEOUT, ROUNDS, until
from conftest import milliseconds, sleep_until
from test_kinds import LEASE_MS, LIBRARIES, SOON, pairs


@pytest.mark.parametrize("writer", LIBRARIES)
@pytest.mark.parametrize("last", LIBRARIES)
def test_writer_waits_for_the_last_reader(case, writer, last):
    """Four readers hold the lock together. The writer acquires when the last one releases."""
    readers = [case.actor(library) for library in sorted(LIBRARIES * 2, key=lambda library: library == last)]
    w = case.actor(writer)
    for reader in readers:
        reader.lock(case.name, "reader", 0, LEASE_MS)
    waiting = w.start(case.name, "writer", 60000, LEASE_MS)
    for reader in readers:
        time.sleep(0.2)
        assert not waiting.done()
        released = time.monotonic()
        reader.unlock(case.name, "reader")
    waiting.ok(SOON)
    case.note(f"writer acquired after {milliseconds(released, waiting.received)} ms")
    for reader in readers:
        assert reader.acquire(case.name, "reader", 0, LEASE_MS) == "busy"
    w.unlock(case.name, "writer")
    until(lambda: not case.redis.exists(case.name), "the lock is free")
    assert not [key for key in case.server.keys(case.name) if "rwlock_timeout" in key], "a lease key remains"


@pytest.mark.parametrize("writer", LIBRARIES)
def test_writer_release_admits_all_readers(case, writer):
    """When the writer releases, the waiting readers of both libraries acquire."""
    w = case.actor(writer)
    clients = [case.client(library) for library in LIBRARIES]
    readers = [client.actor(f"r{i}") for client, i in itertools.product(clients, range(3))]
    w.lock(case.name, "writer", 0, LEASE_MS)
    replies = [reader.start(case.name, "reader", 60000, LEASE_MS) for reader in readers]
    time.sleep(0.5)
    assert not any(reply.done() for reply in replies)
    released = time.monotonic()
    w.unlock(case.name, "writer")
    for reply in replies:
        reply.ok(SOON)
    case.note(f"6 readers acquired after {max(milliseconds(released, reply.received) for reply in replies)} ms")
    for reader in readers:
        reader.unlock(case.name, "reader")


@pytest.mark.parametrize("reader", LIBRARIES)
def test_holdfast_downgrade_admits_readers(case, reader):
    """After a Holdfast writer downgrades, readers acquire and writers keep waiting."""
    a, r, w = case.actor("holdfast"), case.actor(reader), case.actor(reader)
    a.lock(case.name, "writer", 0, LEASE_MS)
    a.lock(case.name, "reader", 0, LEASE_MS)
    wants_read = r.start(case.name, "reader", 60000, LEASE_MS)
    # The reader must wait first, or it would queue behind the writer.
    until(lambda: case.redis.pubsub_numsub(f"redisson_rwlock:{{{case.name}}}")[0][1], "the reader is waiting")
    wants_write = w.start(case.name, "writer", 60000, LEASE_MS)
    time.sleep(0.2)
    assert not wants_read.done()
    released = time.monotonic()
    a.unlock(case.name, "writer")
    wants_read.ok(SOON)
    case.note(f"reader acquired after {milliseconds(released, wants_read.received)} ms")
    assert not wants_write.done()
    r.unlock(case.name, "reader")
    time.sleep(0.2)
    assert not wants_write.done()
    a.unlock(case.name, "reader")
    wants_write.ok(SOON)
    w.unlock(case.name, "writer")


@pytest.mark.parametrize("reader", LIBRARIES)
def test_redisson_downgrade_admits_readers(case, reader):
    """Redisson publishes no downgrade. A waiting reader acquires by the end of the lease that it saw, and a new reader
    acquires immediately."""
    a, r, late = case.actor("redisson"), case.actor(reader), case.actor(reader)
    a.lock(case.name, "writer", 0, 4000)
    a.lock(case.name, "reader", 0, 4000)
    waits = r.start(case.name, "reader", 60000, LEASE_MS)
    time.sleep(0.3)
    released = time.monotonic()
    a.unlock(case.name, "writer")
    late.lock(case.name, "reader", 0, LEASE_MS)
    waits.ok(10)
    case.note(f"waiting reader acquired after {milliseconds(released, waits.received)} ms of a lease of 4000")
    assert case.actor("holdfast").acquire(case.name, "writer", 0, LEASE_MS) == "busy"
    r.unlock(case.name, "reader")
    late.unlock(case.name, "reader")


@pytest.mark.parametrize("writer", LIBRARIES)
@pairs
def test_dead_reader_blocks_only_for_its_lease(case, first, second, writer):
    """A dead reader blocks writers until its own lease expires, not for the longer lease of a reader that has
    released."""
    silent, other, w = case.actor(first), case.actor(second), case.actor(writer)
    taken = time.monotonic()
    silent.lock(case.name, "reader", 0, 2500)
    other.lock(case.name, "reader", 0, LEASE_MS)
    assert w.acquire(case.name, "writer", 0, LEASE_MS) == "busy"
    other.unlock(case.name, "reader")
    waiting = w.start(case.name, "writer", 60000, LEASE_MS)
    waiting.ok(15)
    case.note(f"writer in {milliseconds(taken, waiting.received)} ms after a reader with a lease of 2500")
    assert 2.4 <= waiting.received - taken < 10
    w.unlock(case.name, "writer")


def test_reader_survives_a_shorter_watchdog(case):
    """A Redisson reader's watchdog shortens the TTL of the whole lock. A Holdfast reader with a longer lease restores
    it."""
    ours = case.actor("holdfast")
    theirs = case.client("redisson", options=(6000,))
    w = case.actor("redisson")
    taken = time.monotonic()
    ours.lock(case.name, "reader", 0, 12000)
    theirs.actor().lock(case.name, "reader")
    sleep_until(taken + 3)
    theirs.close()
    case.clients.remove(theirs)
    sleep_until(taken + 10)
    left = ours.left(case.name, "reader")
    assert left > 0, "the reader lost its lock"
    assert w.acquire(case.name, "writer", 0, LEASE_MS) == "busy"
    w.lock(case.name, "writer", 10000, LEASE_MS)
    assert time.monotonic() - taken >= 11.9
    w.unlock(case.name, "writer")


@pairs
def test_exclusion_under_contention(case, first, second):
    """Readers and writers from both libraries contend, and only readers overlap."""
    one, other = case.client(first), case.client(second)
    folder = case.folder()
    loops = [client.actor(f"{kind}{i}").loop(case.name, kind, -1, LEASE_MS, ROUNDS, 4, folder)
             for kind, count in (("reader", 3), ("writer", 2)) for i in range(count) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOP_TIMEOUT) == ["ok", str(ROUNDS), "0", "0"]
