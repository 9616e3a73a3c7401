# SPDX-License-Identifier: MIT
"""Live Redisson clients write the keys that test_layout.py assumes, and the command can show and break their locks."""
import re
import time

from agents import until
from test_fair import join
from test_kinds import LEASE_MS, SOON
from test_layout import break_lock, claims, listed, prefix, run, suffix

JAVA_OWNER = rb"[0-9a-f]{8}-[0-9a-f]{4}-4[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}:[0-9]+"


def only_owner(case):
    (field, count), = case.redis.hgetall(case.name).items()
    assert re.fullmatch(JAVA_OWNER, field), field
    return count


def test_keys_of_a_mutex(case):
    a = case.actor("redisson")
    a.lock(case.name, "fenced", 0, LEASE_MS)
    assert only_owner(case) == b"1"
    assert case.redis.get(prefix("redisson_lock_token", case.name)) == b"1"
    assert 0 < case.redis.pttl(case.name) <= LEASE_MS
    a.lock(case.name, "fenced", 0, LEASE_MS)
    assert only_owner(case) == b"2"
    assert len(claims(case)) == 1
    a.unlock(case.name, "fenced")
    a.unlock(case.name, "fenced")
    assert claims(case) == []


def test_keys_of_a_fair_queue(case):
    a, b, c = (case.actor("redisson") for _ in range(3))
    a.lock(case.name, "fair", 0, LEASE_MS)
    waiters = [(actor, join(case, actor)) for actor in (b, c)]
    queue = case.redis.lrange(prefix("redisson_lock_queue", case.name), 0, -1)
    times = case.redis.zrange(prefix("redisson_lock_timeout", case.name), 0, -1)
    assert queue == times and all(re.fullmatch(JAVA_OWNER, owner) for owner in queue) and len(queue) == 2
    shown = claims(case)
    assert [(claim["state"], claim["place"]) for claim in shown] == [("held", None), ("waiting", 1), ("waiting", 2)]
    row = listed(case)[case.name]
    assert (row["kind"], row["held"], row["waiting"]) == ("mutex", 1, 2)
    break_lock(case)
    for actor, reply in waiters:
        reply.ok(SOON)
        actor.unlock(case.name, "fair")
    assert a.release(case.name, "fair") in ("lost", "ok"), "Redisson may accept the release of a missing fair lock"


def test_keys_of_readers_and_writer(case):
    a, b = case.actor("redisson"), case.actor("redisson")
    a.lock(case.name, "reader", 0, LEASE_MS)
    a.lock(case.name, "reader", 0, LEASE_MS)
    b.lock(case.name, "reader", 0, LEASE_MS)
    fields = case.redis.hgetall(case.name)
    assert fields.pop(b"mode") == b"read"
    assert sorted(fields.values()) == [b"1", b"2"] and all(re.fullmatch(JAVA_OWNER, owner) for owner in fields)
    for owner, count in fields.items():
        for i in range(1, int(count) + 1):
            assert case.redis.get(suffix(case.name, f"{owner.decode()}:rwlock_timeout:{i}")) == b"1"
    assert [(claim["state"], claim["mode"]) for claim in claims(case)] == [("held", "shared")] * 2
    for actor in (a, a, b):
        actor.unlock(case.name, "reader")
    a.lock(case.name, "writer", 0, LEASE_MS)
    fields = case.redis.hgetall(case.name)
    assert fields.pop(b"mode") == b"write"
    (owner, count), = fields.items()
    assert re.fullmatch(JAVA_OWNER + b":write", owner) and count == b"1"
    assert [(claim["state"], claim["mode"]) for claim in claims(case)] == [("held", "exclusive")]
    break_lock(case)
    assert a.release(case.name, "writer") == "lost"


def test_keys_of_permits(case):
    a, b = case.actor("redisson"), case.actor("redisson")
    a.lock(case.name, "semaphore:3:2", 0, LEASE_MS)
    b.lock(case.name, "semaphore:3:1", 0, 0)
    times = case.redis.zrange(suffix(case.name, "timeout"), 0, -1, withscores=True)
    assert all(len(id) == 16 for id, _ in times) and len(times) == 3
    assert times[-1][1] == 922337203685477, "a permit without a lease"
    row = listed(case)[case.name]
    assert (row["kind"], row["held"], row["limit"]) == ("semaphore", 3, 3)
    waiting = case.actor("redisson")
    reply = waiting.start(case.name, "semaphore:3:3", 60000, LEASE_MS)
    time.sleep(0.3)
    assert not reply.done()
    break_lock(case)
    reply.ok(SOON)
    waiting.unlock(case.name, "semaphore:3:3")
    assert a.release(case.name, "semaphore:3:2") == "lost"


def test_watchdog_does_not_restore_a_broken_lock(case):
    """Redisson's watchdog neither restores a broken lock nor changes the next holder's TTL."""
    a = case.actor("redisson", options=(3000,))
    a.lock(case.name, "mutex")
    assert run(case).returncode == 75
    break_lock(case)
    assert run(case).returncode == 0
    b = case.actor("holdfast")
    b.lock(case.name, "mutex", 0, LEASE_MS)
    time.sleep(1.2)
    assert case.redis.pttl(case.name) > 5000, "Redisson's watchdog shortened Holdfast's lease"
    assert a.release(case.name, "mutex") == "lost"
    assert case.redis.exists(case.name)
    b.unlock(case.name, "mutex")


def test_breaking_one_reader_keeps_the_other(case):
    """One of two readers is broken, and the other stays."""
    a, b = case.actor("redisson"), case.actor("holdfast")
    a.lock(case.name, "reader", 0, LEASE_MS)
    b.lock(case.name, "reader", 0, LEASE_MS)
    theirs, = [claim for claim in claims(case) if not claim["program"]]
    break_lock(case, "--claim", theirs["claim"])
    assert len(claims(case)) == 1
    assert run(case, "-x").returncode == 75
    b.unlock(case.name, "reader")
    until(lambda: run(case, "-x").returncode == 0, "the lock is free", 5)
