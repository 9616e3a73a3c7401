# SPDX-License-Identifier: MIT
"""The shared fair queue is first come, first served, and a dead waiter delays it only for a bounded time."""
import time

import pytest

from agents import LOOP_TIMEOUT, ROUNDS, until
from conftest import milliseconds
from test_kinds import LEASE_MS, LIBRARIES, SOON, pairs

SLACK = 3  # seconds added to each time bound, for a busy machine
HEAD_WAIT = 5  # seconds that a dead Holdfast head may delay the queue


def queue_key(case):
    return f"redisson_lock_queue:{{{case.name}}}"


def timeout_key(case):
    return f"redisson_lock_timeout:{{{case.name}}}"


def queued(case):
    return case.redis.llen(queue_key(case))


def join(case, actor, wait_ms=60000, lease_ms=LEASE_MS):
    """Starts an acquire, and returns once the waiter is in the queue."""
    before = queued(case)
    reply = actor.start(case.name, "fair", wait_ms, lease_ms)
    until(lambda: queued(case) == before + 1 or reply.done(), "the waiter is in the queue")
    assert not reply.done()
    return reply


def assert_acquire_in_order(case, waiters):
    """Asserts that the waiters acquire in this order."""
    for i, (actor, reply) in enumerate(waiters):
        reply.ok(SOON)
        time.sleep(0.03)
        assert not any(later.done() for _, later in waiters[i + 1:]), "a later waiter acquired first"
        actor.unlock(case.name, "fair")


def assert_idle(case):
    until(lambda: not case.redis.exists(case.name), "the lock is free")
    assert case.redis.lrange(queue_key(case), 0, -1) == []
    assert case.redis.zrange(timeout_key(case), 0, -1) == []


@pairs
def test_first_come_first_served(case, first, second):
    """Eight waiters are interleaved across two clients of each library."""
    one, other = [case.client(first) for _ in range(2)], [case.client(second) for _ in range(2)]
    holder = one[0].actor("holder")
    holder.lock(case.name, "fair", 0, LEASE_MS)
    order = [one[0], other[0], other[1], one[1], other[0], one[0], one[1], other[1]]
    waiters = []
    for i, client in enumerate(order):
        actor = client.actor(f"w{i}")
        waiters.append((actor, join(case, actor)))
    released = time.monotonic()
    holder.unlock(case.name, "fair")
    assert_acquire_in_order(case, waiters)
    case.note(f"8 hand-overs in order in {milliseconds(released, time.monotonic()) - 8 * 30} ms")
    assert_idle(case)


@pairs
def test_timed_out_waiter_leaves_the_queue(case, first, second):
    """A waiter that times out leaves no trace in the queue."""
    holder, early, gone, late = (case.actor(library) for library in (first, second, first, second))
    holder.lock(case.name, "fair", 0, LEASE_MS)
    waiters = [(early, join(case, early))]
    leaves = join(case, gone, 2500)
    waiters.append((late, join(case, late)))
    scores = case.redis.zrange(timeout_key(case), 0, -1, withscores=True)
    assert leaves.word() == "busy"
    until(lambda: queued(case) == 2, "the waiter has left the queue")
    after = dict(case.redis.zrange(timeout_key(case), 0, -1, withscores=True))
    assert len(scores) == 3 and len(after) == 2
    holder.unlock(case.name, "fair")
    assert_acquire_in_order(case, waiters)
    assert_idle(case)


@pytest.mark.parametrize("behind", LIBRARIES)
def test_cancelled_waiter_leaves_the_queue(case, behind):
    """A cancelled Holdfast waiter leaves immediately and notifies the new head."""
    a, gone, b = case.actor("redisson"), case.actor("holdfast"), case.actor(behind)
    a.lock(case.name, "fair", 0, LEASE_MS)
    cancelled = join(case, gone)
    waiters = [(b, join(case, b))]
    gone.cancel()
    assert cancelled.word() == "cancelled"
    until(lambda: queued(case) == 1, "the waiter has left the queue")
    a.unlock(case.name, "fair")
    assert_acquire_in_order(case, waiters)
    assert_idle(case)


@pairs
def test_nowait_acquire_does_not_overtake(case, first, second):
    """The lock is free, but the queue has an orphaned entry."""
    a, b = case.actor(first), case.actor(second)
    orphan = "00000000-0000-4000-8000-000000000000:1"
    case.redis.rpush(queue_key(case), orphan)
    start = time.monotonic()
    case.redis.zadd(timeout_key(case), {orphan: (time.time() + 3) * 1000})
    assert a.acquire(case.name, "fair", 0, LEASE_MS) == "busy"
    assert b.acquire(case.name, "fair", 0, LEASE_MS) == "busy"
    b.lock(case.name, "fair", 20000, LEASE_MS)
    case.note(f"free after {milliseconds(start, time.monotonic())} ms of 3000")
    assert 2 < time.monotonic() - start < 3 + 2 * SLACK
    b.unlock(case.name, "fair")
    assert_idle(case)


def test_waiter_does_not_spin_behind_a_dead_head(case):
    """Redisson polls without pausing if the lock is free and the head is dead. Holdfast must not."""
    orphan = "00000000-0000-4000-8000-000000000000:1"
    case.redis.rpush(queue_key(case), orphan)
    case.redis.zadd(timeout_key(case), {orphan: (time.time() + 3) * 1000})
    actor = case.actor("holdfast")
    before = scripts(case)
    start = time.monotonic()
    actor.lock(case.name, "fair", 20000, LEASE_MS)
    seconds = time.monotonic() - start
    calls = scripts(case) - before
    case.note(f"{calls} scripts in {seconds:.1f} s")
    assert calls < 25 * seconds
    actor.unlock(case.name, "fair")


def scripts(case):
    stats = case.redis.info("commandstats")
    return sum(stats.get(f"cmdstat_{name}", {}).get("calls", 0) for name in ("eval", "evalsha"))


@pytest.mark.parametrize("holder", LIBRARIES)
def test_holdfast_skips_a_dead_holdfast_head(case, holder):
    """The head of the queue is killed. The next waiter acquires within 5 s of the release."""
    a, dead, b = case.actor(holder), case.client("holdfast", own=True), case.actor("holdfast")
    a.lock(case.name, "fair", 0, LEASE_MS)
    join(case, dead.actor())
    waiting = join(case, b)
    dead.kill()
    case.clients.remove(dead)
    released = time.monotonic()
    a.unlock(case.name, "fair")
    waiting.ok(HEAD_WAIT + SLACK)
    case.note(f"acquired after {milliseconds(released, waiting.received)} ms")
    b.unlock(case.name, "fair")
    assert_idle(case)


@pytest.mark.parametrize("holder", LIBRARIES)
def test_redisson_skips_a_dead_holdfast_head(case, holder):
    """Behind any dead head, a Redisson waiter sleeps until the lease that it saw expires. The bound is that time or 5
    s, whichever is later."""
    a, dead, b = case.actor(holder), case.client("holdfast", own=True), case.actor("redisson")
    a.lock(case.name, "fair", 0, 8000)
    taken = time.monotonic()
    join(case, dead.actor())
    waiting = join(case, b)
    dead.kill()
    case.clients.remove(dead)
    released = time.monotonic()
    a.unlock(case.name, "fair")
    waiting.ok(20)
    case.note(f"acquired after {milliseconds(released, waiting.received)} ms")
    assert waiting.received - released < HEAD_WAIT + SLACK or waiting.received - taken < 8 + SLACK
    b.unlock(case.name, "fair")
    assert_idle(case)


@pairs
def test_dead_redisson_head_expires(case, first, second):
    """A Redisson client that shuts down leaves its entry behind. The entry blocks the queue until it expires, here 2 s
    after the lease that the client saw. Redisson's own waiters go by that client's watchdog time, here 5 s."""
    a, b = case.actor(first), case.actor(second)
    dead = case.client("redisson", options=(5000, 2000))
    a.lock(case.name, "fair", 0, 3000)
    taken = time.monotonic()
    dead.actor().start(case.name, "fair", -1, LEASE_MS)
    until(lambda: queued(case) == 1, "the head is in the queue")
    waiting = join(case, b)
    dead.close()
    case.clients.remove(dead)
    a.unlock(case.name, "fair")
    waiting.ok(20)
    case.note(f"acquired {milliseconds(taken, waiting.received)} ms after the lock was taken")
    assert waiting.received - taken < 3 + 2 + 2 * SLACK
    b.unlock(case.name, "fair")
    assert_idle(case)


@pytest.mark.parametrize("behind", LIBRARIES)
def test_live_waiter_keeps_its_position(case, behind):
    """A live Holdfast waiter refreshes its entry, so it outlasts the timeout for dead waiters."""
    a, b, c = case.actor("redisson"), case.actor("holdfast"), case.actor(behind)
    a.lock(case.name, "fair", 0, LEASE_MS)
    waiters = [(b, join(case, b)), (c, join(case, c))]
    time.sleep(HEAD_WAIT + 2.5)
    a.unlock(case.name, "fair")
    assert_acquire_in_order(case, waiters)
    assert_idle(case)


@pairs
def test_order_survives_a_long_wait(case, first, second):
    """A Redisson waiter that acquires subtracts its whole wait from the scores behind it. Holdfast's entries survive
    that, even after waiting longer than an entry's lifetime."""
    a = case.actor(first)
    a.lock(case.name, "fair", 0, LEASE_MS)
    waiters = []
    for i in range(6):
        actor = case.actor(second if i % 2 else first)
        waiters.append((actor, join(case, actor)))
    end = time.monotonic() + 11
    while time.monotonic() < end:
        members = case.redis.lrange(queue_key(case), 0, -1)
        scores = [case.redis.zscore(timeout_key(case), member) for member in members]
        assert len(members) == 6 and None not in scores
        assert min(scores) > time.time() * 1000
        time.sleep(0.2)
    a.unlock(case.name, "fair")
    assert_acquire_in_order(case, waiters)
    assert_idle(case)


@pairs
def test_exclusion_under_contention(case, first, second):
    """Ten owners contend, two of them with short waits. Grants never overlap, and the queue ends up empty."""
    one, other = case.client(first), case.client(second)
    folder = case.folder()
    loops = [client.actor(f"t{i}").loop(case.name, "fair", wait_ms, LEASE_MS, ROUNDS, 4, folder)
             for i, wait_ms in enumerate((60000, 60000, 60000, 60000, 25)) for client in (one, other)]
    words = [loop.wait(LOOP_TIMEOUT) for loop in loops]
    assert all(word[0] == "ok" and word[3] == "0" for word in words), words
    assert all(word[1] == str(ROUNDS) for word in words[:8]), words
    grants, busy = (sum(int(word[i]) for word in words) for i in (1, 2))
    case.note(f"{grants} grants, {busy} gave up, 0 violations")
    until(lambda: queued(case) == 0, "the queue is empty", 10)
    assert_idle(case)
