# SPDX-License-Identifier: MIT
"""Read-write locks that Redisson and Holdfast share."""
import itertools
import time

import pytest

from agents import LOOPS, ROUNDS, until
from conftest import milliseconds, sleep_until
from test_kinds import LEASE_MS, LIBRARIES, SOON, pairs


@pytest.mark.parametrize("writer", LIBRARIES)
@pytest.mark.parametrize("last", LIBRARIES)
def test_readers_together(place, writer, last):
    """Four readers hold the lock together. The writer acquires when the last one releases."""
    readers = [place.actor(library) for library in sorted(LIBRARIES * 2, key=lambda library: library == last)]
    w = place.actor(writer)
    for reader in readers:
        reader.take(place.name, "reader", 0, LEASE_MS)
    waiting = w.start(place.name, "writer", 60000, LEASE_MS)
    for reader in readers:
        time.sleep(0.2)
        assert not waiting.done()
        released = time.monotonic()
        reader.give(place.name, "reader")
    waiting.ok(SOON)
    place.note(f"writer acquired after {milliseconds(released, waiting.came)} ms")
    for reader in readers:
        assert reader.acquire(place.name, "reader", 0, LEASE_MS) == "busy"
    w.give(place.name, "writer")
    until(lambda: not place.redis.exists(place.name), "the lock is free")
    assert not [key for key in place.server.keys(place.name) if "rwlock_timeout" in key], "a lease key remains"


@pytest.mark.parametrize("writer", LIBRARIES)
def test_readers_come_in_together(place, writer):
    """When the writer releases, the waiting readers of both libraries acquire."""
    w = place.actor(writer)
    clients = [place.client(library) for library in LIBRARIES]
    readers = [client.actor(f"r{i}") for client, i in itertools.product(clients, range(3))]
    w.take(place.name, "writer", 0, LEASE_MS)
    answers = [reader.start(place.name, "reader", 60000, LEASE_MS) for reader in readers]
    time.sleep(0.5)
    assert not any(answer.done() for answer in answers)
    released = time.monotonic()
    w.give(place.name, "writer")
    for answer in answers:
        answer.ok(SOON)
    place.note(f"6 readers acquired after {max(milliseconds(released, answer.came) for answer in answers)} ms")
    for reader in readers:
        reader.give(place.name, "reader")


@pytest.mark.parametrize("reader", LIBRARIES)
def test_holdfast_downgrades(place, reader):
    """After a Holdfast writer downgrades, readers acquire and writers keep waiting."""
    a, r, w = place.actor("holdfast"), place.actor(reader), place.actor(reader)
    a.take(place.name, "writer", 0, LEASE_MS)
    a.take(place.name, "reader", 0, LEASE_MS)
    wants_read = r.start(place.name, "reader", 60000, LEASE_MS)
    # The reader must wait first, or it would queue behind the writer.
    until(lambda: place.redis.pubsub_numsub(f"redisson_rwlock:{{{place.name}}}")[0][1], "the reader is waiting")
    wants_write = w.start(place.name, "writer", 60000, LEASE_MS)
    time.sleep(0.2)
    assert not wants_read.done()
    released = time.monotonic()
    a.give(place.name, "writer")
    wants_read.ok(SOON)
    place.note(f"reader acquired after {milliseconds(released, wants_read.came)} ms")
    assert not wants_write.done()
    r.give(place.name, "reader")
    time.sleep(0.2)
    assert not wants_write.done()
    a.give(place.name, "reader")
    wants_write.ok(SOON)
    w.give(place.name, "writer")


@pytest.mark.parametrize("reader", LIBRARIES)
def test_redisson_downgrades(place, reader):
    """Redisson publishes no downgrade. A waiting reader acquires by the end of the lease that it saw, and a new reader
    acquires immediately."""
    a, r, late = place.actor("redisson"), place.actor(reader), place.actor(reader)
    a.take(place.name, "writer", 0, 4000)
    a.take(place.name, "reader", 0, 4000)
    waits = r.start(place.name, "reader", 60000, LEASE_MS)
    time.sleep(0.3)
    released = time.monotonic()
    a.give(place.name, "writer")
    late.take(place.name, "reader", 0, LEASE_MS)
    waits.ok(10)
    place.note(f"waiting reader acquired after {milliseconds(released, waits.came)} ms of a lease of 4000")
    assert place.actor("holdfast").acquire(place.name, "writer", 0, LEASE_MS) == "busy"
    r.give(place.name, "reader")
    late.give(place.name, "reader")


@pytest.mark.parametrize("writer", LIBRARIES)
@pairs
def test_dead_reader(place, first, second, writer):
    """A dead reader blocks writers until its own lease expires, not for the longer lease of a reader that has
    released."""
    silent, other, w = place.actor(first), place.actor(second), place.actor(writer)
    taken = time.monotonic()
    silent.take(place.name, "reader", 0, 2500)
    other.take(place.name, "reader", 0, LEASE_MS)
    assert w.acquire(place.name, "writer", 0, LEASE_MS) == "busy"
    other.give(place.name, "reader")
    waiting = w.start(place.name, "writer", 60000, LEASE_MS)
    waiting.ok(15)
    place.note(f"writer in {milliseconds(taken, waiting.came)} ms after a reader with a lease of 2500")
    assert 2.4 <= waiting.came - taken < 10
    w.give(place.name, "writer")


def test_reader_survives_a_shorter_watchdog(place):
    """A Redisson reader's watchdog shortens the TTL of the whole lock. A Holdfast reader with a longer lease restores
    it."""
    ours = place.actor("holdfast")
    theirs = place.client("redisson", options=(6000,))
    w = place.actor("redisson")
    taken = time.monotonic()
    ours.take(place.name, "reader", 0, 12000)
    theirs.actor().take(place.name, "reader")
    sleep_until(taken + 3)
    theirs.close()
    place.clients.remove(theirs)
    sleep_until(taken + 10)
    left = ours.left(place.name, "reader")
    assert left > 0, "the reader lost its lock"
    assert w.acquire(place.name, "writer", 0, LEASE_MS) == "busy"
    w.take(place.name, "writer", 10000, LEASE_MS)
    assert time.monotonic() - taken >= 11.9
    w.give(place.name, "writer")


@pairs
def test_crowd(place, first, second):
    """Readers and writers from both libraries contend, and only readers overlap."""
    one, other = place.client(first), place.client(second)
    folder = place.folder()
    loops = [client.actor(f"{kind}{i}").loop(place.name, kind, -1, LEASE_MS, ROUNDS, 4, folder)
             for kind, count in (("reader", 3), ("writer", 2)) for i in range(count) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOPS) == ["ok", str(ROUNDS), "0", "0"]
