# SPDX-License-Identifier: MIT
"""Semaphores that Redisson and Holdfast share."""
import time

import pytest

from agents import LOOP_TIMEOUT, ROUNDS, until
from conftest import milliseconds
from test_kinds import LEASE_MS, LIBRARIES, SOON, pairs

LIMIT = 3


def kind(weight=1, limit=LIMIT):
    return f"semaphore:{limit}:{weight}"


def free(case):
    return int(case.redis.get(case.name) or 0)


def taken(case):
    return case.redis.zcard(f"{{{case.name}}}:timeout")


@pairs
def test_weighted_permits_are_counted(case, first, second):
    """Claims of weight one and two share three permits. A waiter acquires once enough permits are free."""
    a, b, c = case.actor(first), case.actor(second), case.actor(second)
    a.lock(case.name, kind(2), 0, LEASE_MS)
    b.lock(case.name, kind(1), 0, LEASE_MS)
    assert (free(case), taken(case)) == (0, 3)
    assert a.acquire(case.name, kind(1), 0, LEASE_MS) == "busy"
    assert c.acquire(case.name, kind(1), 300, LEASE_MS) == "busy"
    waiting = c.start(case.name, kind(2), 60000, LEASE_MS)
    time.sleep(0.2)
    b.unlock(case.name, kind(1))
    time.sleep(0.3)
    assert not waiting.done(), "only one of two permits is free"
    released = time.monotonic()
    a.unlock(case.name, kind(2))
    waiting.ok(SOON)
    case.note(f"acquired after {milliseconds(released, waiting.received)} ms")
    b.lock(case.name, kind(1), 0, LEASE_MS)
    assert (free(case), taken(case)) == (0, 3)
    c.unlock(case.name, kind(2))
    b.unlock(case.name, kind(1))
    assert (free(case), taken(case)) == (3, 0)


@pairs
def test_release_admits_several_waiters(case, first, second):
    """Three permits are released at once, and three waiters from both libraries acquire."""
    a = case.actor(first)
    waiting = [case.actor(library) for library in (second, first, second)]
    a.lock(case.name, kind(3), 0, LEASE_MS)
    replies = [actor.start(case.name, kind(1), 60000, LEASE_MS) for actor in waiting]
    time.sleep(0.5)
    released = time.monotonic()
    a.unlock(case.name, kind(3))
    for reply in replies:
        reply.ok(SOON)
    case.note(f"3 acquired after {max(milliseconds(released, reply.received) for reply in replies)} ms")
    for actor in waiting:
        actor.unlock(case.name, kind(1))
    assert (free(case), taken(case)) == (3, 0)


@pairs
def test_expired_permits_are_reclaimed(case, first, second):
    """Expired permits go to the waiter, and the late release adds none."""
    a, b = case.actor(first), case.actor(second)
    a.lock(case.name, kind(3), 0, 1500)
    start = time.monotonic()
    b.lock(case.name, kind(2), 20000, LEASE_MS)
    case.note(f"acquired after {milliseconds(start, time.monotonic())} ms of 1500")
    assert a.release(case.name, kind(3)) == "lost"
    assert free(case) + taken(case) == 3
    b.unlock(case.name, kind(2))
    until(lambda: free(case) == 3 and taken(case) == 0, "all permits are back")


def test_permits_of_a_killed_holder_expire(case):
    """The permits of a killed Holdfast client expire. Redisson's permits without a lease never would."""
    dead = case.client("holdfast", own=True, options=(2000,))
    dead.actor().lock(case.name, kind(3))
    b = case.actor("redisson")
    assert b.acquire(case.name, kind(1), 3500, LEASE_MS) == "busy", "the permits must have been renewed"
    killed = time.monotonic()
    dead.kill()
    case.clients.remove(dead)
    b.lock(case.name, kind(3), 20000, LEASE_MS)
    case.note(f"acquired {milliseconds(killed, time.monotonic())} ms after the kill, lease 2000")
    b.unlock(case.name, kind(3))
    assert (free(case), taken(case)) == (3, 0)


def test_other_limit_is_refused(case):
    """While Redisson uses a semaphore with three permits, any other limit is a conflict."""
    a, b = case.actor("redisson"), case.actor("holdfast")
    a.lock(case.name, kind(1), 0, LEASE_MS)
    words = b.start(case.name, kind(1, 5), 0, LEASE_MS).wait()
    assert words[:2] == ["failed", "HF_ECONFLICT"]
    assert (free(case), taken(case)) == (2, 1)
    a.unlock(case.name, kind(1))


@pytest.mark.parametrize("held,wanted",
                         [("mutex", "writer"), ("writer", "mutex"), ("mutex", kind()), (kind(), "mutex")])
@pytest.mark.parametrize("holder", LIBRARIES)
def test_other_kind_is_refused(case, holder, held, wanted):
    """A name that is in use as another kind is left as it is."""
    a, b = case.actor(holder), case.actor("holdfast")
    a.lock(case.name, held, 0, LEASE_MS)
    before = case.redis.dump(case.name)
    words = b.start(case.name, wanted, 0, LEASE_MS).wait()
    assert words[:2] == ["failed", "HF_ECONFLICT"], words
    assert case.redis.dump(case.name) == before
    a.unlock(case.name, held)


@pairs
def test_limit_holds_under_contention(case, first, second):
    """Owners from both libraries, with weight one or two, contend for three permits."""
    one, other = case.client(first), case.client(second)
    folder = case.folder()
    loops = [client.actor(f"t{i}").loop(case.name, kind(weight), -1, LEASE_MS, ROUNDS, 4, folder)
             for i, weight in enumerate((1, 1, 2, 2)) for client in (one, other)]
    for loop in loops:
        assert loop.wait(LOOP_TIMEOUT) == ["ok", str(ROUNDS), "0", "0"]
    assert (free(case), taken(case)) == (3, 0)
