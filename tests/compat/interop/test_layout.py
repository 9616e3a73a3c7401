# SPDX-License-Identifier: MIT
"""Tests the key layout without the other libraries, so it runs offline. The first half writes keys as Redisson and the
SET NX libraries do, and checks how Holdfast treats them. The second half inspects the keys that Holdfast writes."""
import json
import re
import time

import pytest

from agents import TIMEOUT, until

JAVA = "6f1c1b0e-5b1f-4f4e-9f3a-0c8f5a1b2c3d"  # the id of a Redisson client: a UUID of version 4
OTHER = "2b7e9d64-0a55-4c0e-8b8f-7a1d3e5f9b10"
OWNER = re.compile(rb"^[0-9a-f]{8}-[0-9a-f]{4}-8[0-9a-f]{3}-[89ab][0-9a-f]{3}-[0-9a-f]{12}:[0-9]+$")
NEVER = 922337203685477
LEASE_MS = 30000
BUSY, REFUSED = 75, 69


class Published:
    """Records the messages on all channels as [(channel, payload)]."""

    def __init__(self, redis):
        self.redis = redis
        self.pubsub = redis.pubsub()
        self.pubsub.psubscribe("*")
        until(lambda: self.pubsub.get_message(timeout=0.1), "subscribed")
        self.messages = []

    def messages_for(self, name):
        """Returns the messages published so far on Redisson's channels of this name."""
        self.redis.publish("barrier", "")  # arrives after all earlier messages
        while (message := self.pubsub.get_message(timeout=TIMEOUT))["channel"] != b"barrier":
            self.messages.append((message["channel"].decode(), message["data"]))
        return [(channel, data) for channel, data in self.messages
                if channel.startswith("redisson_") and name in channel]


@pytest.fixture
def published(case):
    published = Published(case.redis)
    yield published
    published.pubsub.close()


def prefix(word, name):
    return f"{word}:{name}" if "{" in name else f"{word}:{{{name}}}"


def suffix(name, word):
    return f"{name}:{word}" if "{" in name else f"{{{name}}}:{word}"


def seed_mutex(case, holds=1):
    case.redis.hset(case.name, f"{JAVA}:7", holds)
    case.redis.pexpire(case.name, LEASE_MS)


def seed_readers(case):
    case.redis.hset(case.name, mapping={"mode": "read", f"{JAVA}:7": 2, f"{OTHER}:9": 1})
    for i in (1, 2):
        case.redis.set(suffix(case.name, f"{JAVA}:7:rwlock_timeout:{i}"), 1, px=LEASE_MS)
    case.redis.set(suffix(case.name, f"{OTHER}:9:rwlock_timeout:1"), 1, px=LEASE_MS)
    case.redis.pexpire(case.name, LEASE_MS)


def seed_writer(case):
    case.redis.hset(case.name, mapping={"mode": "write", f"{JAVA}:7:write": 1})
    case.redis.pexpire(case.name, LEASE_MS)


def seed_permits(case, limit=3, taken=2):
    case.redis.set(case.name, limit - taken)
    for i in range(taken):
        ends = time.time() * 1000 + LEASE_MS if i else NEVER
        case.redis.zadd(suffix(case.name, "timeout"), {bytes([0xC3, i] * 8): ends})


def seed_fair(case):
    seed_mutex(case)
    for i, owner in enumerate((f"{JAVA}:8", f"{OTHER}:3")):
        case.redis.rpush(prefix("redisson_lock_queue", case.name), owner)
        case.redis.zadd(prefix("redisson_lock_timeout", case.name), {owner: (time.time() + 300 + 300 * i) * 1000})


def claims(case, query=""):
    shown = case.command("show", "--json", case.name, query=query)
    assert shown.returncode == 0, shown.stderr
    return json.loads(shown.stdout)["claims"]


def listed(case, query=""):
    shown = case.command("ls", "--json", query=query)
    assert shown.returncode == 0, shown.stderr
    return {row["name"]: row for row in next(iter(json.loads(shown.stdout).values()))}


def run(case, *options, query=""):
    return case.command("run", "-n", *options, case.name, "--", "printenv", "HOLDFAST_FENCE", query=query)


def break_lock(case, *options, query=""):
    done = case.command("break", "--yes", *options, case.name, query=query)
    assert done.returncode == 0, done.stderr
    return done


# ---------------------------------------------------------------- Holdfast reads and breaks foreign keys


def test_redisson_mutex_is_listed_and_broken(case, published):
    seed_mutex(case)
    row = listed(case)[case.name]
    assert (row["kind"], row["held"], row["waiting"]) == ("mutex", 1, 0)
    assert 0 < row["left_ms"] <= LEASE_MS
    claim, = claims(case)
    assert (claim["state"], claim["kind"], claim["mode"]) == ("held", "mutex", "exclusive")
    assert run(case).returncode == BUSY
    assert case.redis.hgetall(case.name) == {f"{JAVA}:7".encode(): b"1"}
    break_lock(case)
    assert not case.redis.exists(case.name)
    assert (prefix("redisson_lock__channel", case.name), b"0") in published.messages_for(case.name), \
        "its waiters are notified"
    assert run(case).returncode == 0


def test_reentered_redisson_mutex_is_one_claim(case):
    seed_mutex(case, holds=2)
    assert len(claims(case)) == 1
    assert run(case).returncode == BUSY
    break_lock(case)
    assert run(case).returncode == 0


def test_redisson_mutex_is_broken_by_claim(case):
    seed_mutex(case)
    claim, = claims(case)
    break_lock(case, "--claim", claim["claim"])
    assert not case.redis.exists(case.name)


def test_redisson_mutex_without_ttl_is_held(case):
    """A lock whose TTL was removed with PERSIST still counts as held."""
    seed_mutex(case)
    case.redis.persist(case.name)
    assert run(case).returncode == BUSY
    assert claims(case)[0]["state"] == "held"
    break_lock(case)
    assert run(case).returncode == 0


def test_redisson_token_is_incremented(case):
    case.redis.set(prefix("redisson_lock_token", case.name), 41)
    done = run(case, query="?fence=redisson")
    assert (done.returncode, done.stdout) == (0, b"42\n")
    assert case.redis.get(prefix("redisson_lock_token", case.name)) == b"42"
    assert case.redis.ttl(prefix("redisson_lock_token", case.name)) == -1


def test_redisson_fair_queue_is_listed_and_respected(case, published):
    seed_fair(case)
    row = listed(case)[case.name]
    assert (row["kind"], row["held"], row["waiting"]) == ("mutex", 1, 2)
    shown = claims(case)
    assert [claim["state"] for claim in shown] == ["held", "waiting", "waiting"]
    assert [claim["place"] for claim in shown[1:]] == [1, 2]
    assert run(case, "--fair").returncode == BUSY
    assert case.redis.llen(prefix("redisson_lock_queue", case.name)) == 2, "a no-wait acquire must not queue"
    break_lock(case)
    assert not case.redis.exists(case.name)
    head = prefix("redisson_lock__channel", case.name) + f":{JAVA}:8"
    assert (head, b"0") in published.messages_for(case.name), "the head is notified"
    assert run(case, "--fair").returncode == BUSY, "the queued waiters go first"


def test_redisson_waiter_is_removed_by_claim(case):
    seed_fair(case)
    second = claims(case)[2]
    break_lock(case, "--claim", second["claim"])
    assert case.redis.lrange(prefix("redisson_lock_queue", case.name), 0, -1) == [f"{JAVA}:8".encode()]
    assert case.redis.zscore(prefix("redisson_lock_timeout", case.name), f"{OTHER}:3") is None
    assert case.redis.exists(case.name)


def test_expired_redisson_waiters_are_removed(case):
    """The next attempt removes expired queue entries."""
    seed_fair(case)
    case.redis.delete(case.name)
    for owner in (f"{JAVA}:8", f"{OTHER}:3"):
        case.redis.zadd(prefix("redisson_lock_timeout", case.name), {owner: (time.time() - 1) * 1000})
    assert run(case, "--fair").returncode == 0
    assert not case.redis.exists(prefix("redisson_lock_queue", case.name))
    assert not case.redis.exists(prefix("redisson_lock_timeout", case.name))


def test_redisson_readers_block_only_writers(case, published):
    seed_readers(case)
    row = listed(case)[case.name]
    assert (row["kind"], row["held"]) == ("rw", 2)
    assert [(claim["state"], claim["mode"]) for claim in claims(case)] == [("held", "shared")] * 2
    assert run(case, "-x").returncode == BUSY
    before = case.redis.hgetall(case.name)
    assert run(case, "-s").returncode == 0
    assert case.redis.hgetall(case.name) == before, "the reader must leave no trace"
    assert case.redis.pttl(case.name) > LEASE_MS / 2
    break_lock(case)
    assert not case.redis.exists(case.name)
    assert published.messages_for(case.name)[-1][0] == prefix("redisson_rwlock", case.name)
    assert run(case, "-x").returncode == 0


def test_redisson_readers_are_broken_one_by_one(case):
    seed_readers(case)
    break_lock(case, "--claim", claims(case)[0]["claim"])
    left = case.redis.hgetall(case.name)
    assert len(left) == 2 and left[b"mode"] == b"read"
    assert run(case, "-x").returncode == BUSY
    break_lock(case, "--claim", claims(case)[0]["claim"])
    assert run(case, "-x").returncode == 0


def test_redisson_writer_blocks_all(case, published):
    seed_writer(case)
    claim, = claims(case)
    assert (claim["state"], claim["kind"], claim["mode"]) == ("held", "rw", "exclusive")
    assert run(case, "-s").returncode == BUSY
    assert run(case, "-x").returncode == BUSY
    assert run(case).returncode == REFUSED, "in use as another kind"
    break_lock(case)
    assert (prefix("redisson_rwlock", case.name), b"1") in published.messages_for(case.name), "all readers are notified"
    assert run(case, "-s").returncode == 0


def test_redisson_permits_are_counted_and_broken(case, published):
    seed_permits(case)
    row = listed(case)[case.name]
    assert (row["kind"], row["held"], row["limit"]) == ("semaphore", 2, 3)
    assert {(claim["state"], claim["mode"]) for claim in claims(case)} == {("held", "counted")}
    assert run(case, "--permits", "3").returncode == 0
    assert run(case, "--permits", "3", "--weight", "2").returncode == BUSY
    assert run(case, "--permits", "4").returncode == REFUSED
    assert (case.redis.get(case.name), case.redis.zcard(suffix(case.name, "timeout"))) == (b"1", 2)
    break_lock(case)
    assert (case.redis.get(case.name), case.redis.zcard(suffix(case.name, "timeout"))) == (b"3", 0)
    payloads = [data for channel, data in published.messages_for(case.name)
                if channel == prefix("redisson_sc", case.name)]
    assert payloads and all(re.fullmatch(rb"[0-9]+", data) for data in payloads)


def test_expired_redisson_permits_are_reclaimed(case):
    seed_permits(case, 3, 3)
    case.redis.zadd(suffix(case.name, "timeout"), {bytes([0xC3, 1] * 8): time.time() * 1000 - 1})
    assert run(case, "--permits", "3").returncode == 0
    assert (case.redis.get(case.name), case.redis.zcard(suffix(case.name, "timeout"))) == (b"1", 2)


def test_plain_lock_is_listed_and_broken(case):
    case.redis.set(case.name, "5f0c3a7a9c5f4c0d8e1b", px=LEASE_MS)
    query = "?layout=plain"
    assert listed(case, query)[case.name]["held"] == 1
    claim, = claims(case, query)
    assert claim["state"] == "held" and 0 < claim["left_ms"] <= LEASE_MS
    assert run(case, query=query).returncode == BUSY
    break_lock(case, query=query)
    assert not case.redis.exists(case.name)
    assert run(case, query=query).returncode == 0


def test_plain_lock_without_ttl_is_broken_by_name(case):
    """A redis-py lock without a timeout can be shown and broken by name. Other strings without a TTL count as data."""
    query = "?layout=plain"
    case.redis.set(case.name, "9f86d081884c11ed9a2feaa0c55ad015")
    assert run(case, query=query).returncode == BUSY
    claim, = claims(case, query)
    assert claim["state"] == "held"
    assert case.command("break", "--yes", case.name).returncode == REFUSED, "in the other layout it may be data"
    break_lock(case, query=query)
    assert not case.redis.exists(case.name)
    case.redis.set(case.name, "ordinary text")
    assert claims(case, query) == []
    assert case.command("break", "--yes", case.name, query=query).returncode == REFUSED
    assert case.redis.exists(case.name)


def test_plain_lock_conflicts_with_the_default_layout(case):
    """In the default layout, an acquire never modifies a value that is not a Redisson lock."""
    case.redis.set(case.name, "5f0c3a7a9c5f4c0d8e1b", px=LEASE_MS)
    assert run(case).returncode == REFUSED
    assert case.redis.get(case.name) == b"5f0c3a7a9c5f4c0d8e1b"


SHAPES = ("list", "set", "zset", "text", "number", "hash")
KINDS = {"mutex": [], "fair": ["--fair"], "reader": ["-s"], "writer": ["-x"], "semaphore": ["--permits", "3"]}
# Excluded, because they are valid locks: a number as a Redisson semaphore, and any string as a plain lock.
DATA = [(shape, kind, "") for shape in SHAPES for kind in KINDS if (shape, kind) != ("number", "semaphore")]
DATA += [(shape, "mutex", "?layout=plain") for shape in SHAPES if shape not in ("text", "number")]


@pytest.mark.parametrize("shape,kind,query", DATA, ids=["-".join(row) for row in DATA])
def test_data_is_not_touched(case, shape, kind, query):
    """Holdfast refuses a key that is not a lock, and leaves it unchanged."""
    {"list": lambda: case.redis.rpush(case.name, "a", "b"), "set": lambda: case.redis.sadd(case.name, "a"),
     "zset": lambda: case.redis.zadd(case.name, {"a": 1}), "text": lambda: case.redis.set(case.name, "hello"),
     "number": lambda: case.redis.set(case.name, 17),
     "hash": lambda: case.redis.hset(case.name, mapping={"user": "jane", "age": "40"})}[shape]()
    before = case.redis.dump(case.name)
    done = run(case, *KINDS[kind], query=query)
    assert done.returncode == REFUSED, done
    assert case.redis.dump(case.name) == before
    assert case.redis.ttl(case.name) == -1
    case.command("break", "--yes", case.name, query=query)
    assert case.redis.dump(case.name) == before, "break removed a key that is not a lock"


def test_redisson_leftovers_are_ignored(case):
    """The keys that Redisson leaves behind block no acquire and are not listed as locks."""
    name = case.name
    case.redis.set(prefix("redisson_unlock_latch", name) + ":4f0c4f0c4f0c4f0c4f0c4f0c4f0c4f0c", 1, px=20000)
    case.redis.set(suffix(name, f"{JAVA}:7:rwlock_timeout:1"), 1, px=20000)
    case.redis.set(prefix("redisson_lock_token", name), 5)
    assert [row for row in listed(case) if name in row] == []
    assert claims(case) == []
    assert run(case).returncode == 0
    assert run(case, "-x").returncode == 0


# ---------------------------------------------------------------- Holdfast's keys, as other libraries read them


NAMES = ["", "a{b}c", "with space", "100%", "a:b", "colon:{tag}:x"]


@pytest.mark.parametrize("special", NAMES, ids=["plain", "tag", "space", "percent", "colon", "tags"])
def test_mutex_has_the_redisson_layout(case, published, special):
    name = case.name = case.name + special
    done = case.command("run", "-n", name, "-c", f"redis-cli -p {case.server.port} hgetall '{name}'; "
                        f"redis-cli -p {case.server.port} pttl '{name}'")
    assert done.returncode == 0, done.stderr
    field, count, ttl = done.stdout.split(b"\n")[:3]
    assert OWNER.match(field) and count == b"1"
    assert 0 < int(ttl) <= LEASE_MS
    assert not case.redis.exists(name)
    assert int(case.redis.get(prefix("redisson_lock_token", name))) > 1_700_000_000_000_000
    assert (prefix("redisson_lock__channel", name), b"0") in published.messages_for(case.name)


def test_release_publishes_one_message(case, published):
    """The lock's channel gets exactly one "0" per release, regardless of the number of Redisson waiters."""
    for _ in range(3):
        assert run(case).returncode == 0
    assert [data for channel, data in published.messages_for(case.name)] == [b"0"] * 3


def test_fair_waiter_has_the_redisson_layout(case):
    """The queue, its scores and the lock are where Redisson's scripts expect them."""
    a, b = case.actor("holdfast"), case.actor("holdfast")
    a.lock(case.name, "fair", 0, LEASE_MS)
    waiting = b.start(case.name, "fair", 60000, LEASE_MS)
    queue, times = prefix("redisson_lock_queue", case.name), prefix("redisson_lock_timeout", case.name)
    owner, = until(lambda: case.redis.lrange(queue, 0, -1), "the waiter is in the queue")
    assert OWNER.match(owner)
    for _ in range(8):
        score = case.redis.zscore(times, owner)
        ahead = case.redis.pttl(case.name)
        assert score - time.time() * 1000 <= ahead + 5000 + 1000, "a dead waiter would block the queue too long"
        assert score > time.time() * 1000
        time.sleep(0.5)
    a.unlock(case.name, "fair")
    waiting.ok()
    assert not case.redis.exists(queue) and not case.redis.exists(times)
    assert list(case.redis.hgetall(case.name).values()) == [b"1"]
    b.unlock(case.name, "fair")


def test_fair_entry_survives_the_redisson_subtraction(case):
    """A Redisson waiter acquires after a long wait and subtracts five minutes from the scores behind it. Holdfast's
    entry does not expire, and returns to its normal lifetime afterwards."""
    queue, times = prefix("redisson_lock_queue", case.name), prefix("redisson_lock_timeout", case.name)
    seed_mutex(case)
    case.redis.rpush(queue, f"{OTHER}:3")
    case.redis.zadd(times, {f"{OTHER}:3": (time.time() + 100) * 1000})
    a = case.actor("holdfast")
    waiting = a.start(case.name, "fair", 60000, LEASE_MS)
    until(lambda: case.redis.llen(queue) == 2, "the waiter is in the queue")
    ours = case.redis.lindex(queue, 1)
    with case.redis.pipeline() as redisson:
        redisson.delete(case.name).lpop(queue).zrem(times, f"{OTHER}:3").zincrby(times, -300000, ours)
        redisson.hset(case.name, f"{OTHER}:3", 1).pexpire(case.name, LEASE_MS).execute()
    assert case.redis.zscore(times, ours) > time.time() * 1000
    until(lambda: case.redis.zscore(times, ours) < (time.time() + 6) * 1000, "the score is lowered again", 10)
    assert case.redis.lrange(queue, 0, -1) == [ours]
    case.redis.delete(case.name)
    case.redis.publish(prefix("redisson_lock__channel", case.name) + ":" + ours.decode(), "0")
    waiting.ok(5)
    a.unlock(case.name, "fair")


def test_dead_head_behind_a_redisson_holder_is_skipped(case):
    """A Redisson holder notifies only the head of the queue, which is dead. The next waiter still acquires."""
    queue, times = prefix("redisson_lock_queue", case.name), prefix("redisson_lock_timeout", case.name)
    dead = "2b7e9d64-0a55-8c0e-8b8f-7a1d3e5f9b10:17"
    seed_mutex(case)
    case.redis.rpush(queue, dead)
    case.redis.zadd(times, {dead: int(time.time() * 1000) + 5000.5})
    a = case.actor("holdfast")
    waiting = a.start(case.name, "fair", 60000, LEASE_MS)
    until(lambda: case.redis.llen(queue) == 2, "the waiter is in the queue")
    time.sleep(0.5)  # lets the waiter subscribe and retry
    case.redis.delete(case.name)
    case.redis.publish(prefix("redisson_lock__channel", case.name) + ":" + dead, "0")
    waiting.ok(8)
    a.unlock(case.name, "fair")


def test_reader_release_shortens_the_lock_ttl(case):
    """The lock's TTL drops to that of the remaining readers, because Redisson's writers sleep for that time."""
    case.redis.hset(case.name, mapping={"mode": "read", f"{JAVA}:7": 1})
    case.redis.set(suffix(case.name, f"{JAVA}:7:rwlock_timeout:1"), 1, px=9000)
    case.redis.pexpire(case.name, 9000)
    a = case.actor("holdfast")
    a.lock(case.name, "reader", 0, LEASE_MS)
    assert case.redis.pttl(case.name) > 20000
    a.unlock(case.name, "reader")
    assert 0 < case.redis.pttl(case.name) <= 9000


def test_read_write_lock_has_the_redisson_layout(case, published):
    a, b = case.actor("holdfast"), case.actor("holdfast")
    a.lock(case.name, "reader", 0, LEASE_MS)
    b.lock(case.name, "reader", 0, LEASE_MS)
    fields = case.redis.hgetall(case.name)
    assert fields.pop(b"mode") == b"read"
    assert len(fields) == 2 and set(fields.values()) == {b"1"}
    for owner in fields:
        assert OWNER.match(owner)
        lease_key = suffix(case.name, f"{owner.decode()}:rwlock_timeout:1")
        assert 0 < case.redis.pttl(lease_key) <= LEASE_MS
    assert 0 < case.redis.pttl(case.name) <= LEASE_MS
    a.unlock(case.name, "reader")
    assert published.messages_for(case.name) == []
    b.unlock(case.name, "reader")
    assert not case.redis.exists(case.name)
    channel = prefix("redisson_rwlock", case.name)
    assert published.messages_for(case.name) == [(channel, b"0")]
    a.lock(case.name, "writer", 0, LEASE_MS)
    fields = case.redis.hgetall(case.name)
    assert fields.pop(b"mode") == b"write"
    (owner, count), = fields.items()
    assert OWNER.match(owner.removesuffix(b":write")) and owner.endswith(b":write") and count == b"1"
    a.unlock(case.name, "writer")
    assert published.messages_for(case.name) == [(channel, b"0"), (channel, b"1")]


def test_semaphore_has_the_redisson_layout(case, published):
    a, b = case.actor("holdfast"), case.actor("holdfast")
    a.lock(case.name, "semaphore:3:2", 0, LEASE_MS)
    b.lock(case.name, "semaphore:3:1", 0, LEASE_MS)
    ids = case.redis.zrange(suffix(case.name, "timeout"), 0, -1, withscores=True)
    assert len({id for id, _ in ids}) == 3 and all(len(id) == 16 for id, _ in ids)
    assert all(0 < score - time.time() * 1000 <= LEASE_MS + 1000 for _, score in ids)
    assert case.redis.get(case.name) == b"0"
    a.unlock(case.name, "semaphore:3:2")
    assert case.redis.get(case.name) == b"2"
    b.unlock(case.name, "semaphore:3:1")
    assert case.redis.get(case.name) == b"3"
    assert [(channel, data) for channel, data in published.messages_for(case.name)] == [
        (prefix("redisson_sc", case.name), b"2"), (prefix("redisson_sc", case.name), b"3")]


def test_plain_lock_has_a_unique_token(case):
    a = case.actor("holdfast", url="?layout=plain")
    a.lock(case.name, "mutex", 0, LEASE_MS)
    first = case.redis.get(case.name)
    assert first and 0 < case.redis.pttl(case.name) <= LEASE_MS
    a.unlock(case.name, "mutex")
    assert not case.redis.exists(case.name)
    a.lock(case.name, "mutex", 0, LEASE_MS)
    assert case.redis.get(case.name) != first, "each grant needs a new token"
    case.redis.set(case.name, "another token", px=LEASE_MS)
    assert a.release(case.name, "mutex") == "lost"
    assert case.redis.get(case.name) == b"another token"
