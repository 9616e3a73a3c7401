#!/usr/bin/env python3
# SPDX-License-Identifier: MIT
"""Runs each Lua script directly in each state of a lock: normally, with each command denied, and out of memory.

Every key must keep a TTL, and the only error allowed is the server's refusal.

    scripts.py redis://HOST:PORT FOLDER-OF-SCRIPTS
"""
import functools
import re
import socket
import sys

CLIENTS = ["11111111-1111-8111-8111-111111111111", "22222222-2222-8222-8222-222222222222"]
ONE, TWO, THREE = [f"{CLIENTS[i > 0]}:{i + 1:040d}" for i in range(3)]
SUBSCRIBED = f"33333333-3333-8333-8333-333333333333:{4:040d}"
FAR_US = 10**17
DAY_MS = 86400000
NAME = "n"
KINDS = ("mutex", "fair", "reader", "writer", "permits", "plain")
DENIED = ("set get del hset hget hmget hgetall hkeys hlen hexists hdel exists type pttl pexpire persist incr "
          "incrby decrby zadd zrem zrange zscore zcard zcount zrangebyscore zremrangebyscore lindex lrange lrem "
          "rpush publish pubsub time getrange info").split()


class Refused(Exception):
    pass


class Connection:
    """Returns the server's errors instead of raising them."""

    def __init__(self, host, port):
        self.socket = socket.create_connection((host, port), timeout=10)
        self.file = self.socket.makefile("rb")
        self.loaded = {}

    def __call__(self, *words):
        text = b"*%d\r\n" % len(words)
        for word in words:
            word = str(word).encode()
            text += b"$%d\r\n%s\r\n" % (len(word), word)
        self.socket.sendall(text)
        return self.reply()

    def run(self, name, keys, args):
        if name not in self.loaded:
            self.loaded[name] = self("SCRIPT", "LOAD", script(name)).decode()
        return self("EVALSHA", self.loaded[name], len(keys), *keys, *args)

    def reply(self):
        line = self.file.readline()[:-2]
        kind, rest = line[:1], line[1:]
        if kind == b"-":
            return Refused(rest.decode())
        if kind == b":":
            return int(rest)
        if kind == b"$":
            return None if rest == b"-1" else self.file.read(int(rest) + 2)[:-2]
        if kind == b"*":
            return [self.reply() for _ in range(int(rest))]
        return rest


@functools.lru_cache(None)
def script(name):
    text = open(f"{sys.argv[2]}/{name}.lua", encoding="utf-8").read()
    return re.sub(r"--#include ([a-z_]+)\.lua\n", lambda found: script(found.group(1)), text)


def key(prefix):
    return f"{prefix}:{{{NAME}}}"


TOKEN, WAKE, QUEUE, SCORES, HOLDERS = map(key, ("redisson_lock_token", "holdfast_wake", "redisson_lock_queue",
                                                "redisson_lock_timeout", "holdfast_holders"))
PERMITS = f"{{{NAME}}}:timeout"
MARK = key("holdfast_mark")
INFO, DIGEST = "host\n1\nprogram\nnote", "0" * 64


def tombstone(owner):
    return f"{key('holdfast_dead')}:{owner[-1]}"


def reader(owner):
    return f"{{{NAME}}}:{owner}:rwlock_timeout:1"


class Nesting:
    """Stands in for a connection. It runs each script inside `outer`, if given, and adds keys and arguments."""

    def __init__(self, conn, outer, keys, args):
        self.conn, self.outer, self.keys, self.args = conn, outer, keys, args

    def run(self, name, keys, args):
        nested = [name] if self.outer else []
        return self.conn.run(self.outer or name, keys + self.keys, args + nested + self.args)


class Brief:
    """Stands in for a connection. It leaves out the keys and arguments that have defaults."""

    def __init__(self, conn):
        self.conn = conn

    def run(self, name, keys, args):
        if name.startswith("release"):
            return self.conn.run(name, keys[:-2], args[:2])
        return self.conn.run(name, keys, args[:4] + (args[6:] if name == "attempt_plain" else []))


def attempt(conn, kind, owner, lease_ms=30000, note="a note"):
    terms = [lease_ms, f"{FAR_US}*", 1, DAY_MS, note]  # as if WAIT followed, so that the script needs no INFO
    if kind in ("mutex", "fair"):
        keys = [NAME, TOKEN, tombstone(owner), WAKE, QUEUE, SCORES, PERMITS, HOLDERS]
        return conn.run("attempt_" + kind, keys, [owner, *terms, 5000])
    if kind in ("reader", "writer"):
        keys = [NAME, TOKEN, tombstone(owner), WAKE, reader(owner), PERMITS, HOLDERS, QUEUE, SCORES]
        return conn.run("attempt_rw", keys, [owner, *terms, int(kind == "writer")])
    if kind == "permits":
        keys = [NAME, PERMITS, TOKEN, tombstone(owner), WAKE, HOLDERS, QUEUE, SCORES]
        return conn.run("attempt_permits", keys, [owner, *terms, 2, 3, key("redisson_sc"), owner[-1] * 16])
    keys = [NAME, key("holdfast_fence"), tombstone(owner), WAKE, HOLDERS, PERMITS]
    return conn.run("attempt_plain", keys, ["holdfast:" + owner, *terms, owner])


def release(conn, kind, owner, keep_ms=0, until_us=0, to_shared=0):
    if kind in ("mutex", "fair"):
        keys = [NAME, WAKE, QUEUE, SCORES, HOLDERS, tombstone(owner)]
        return conn.run("release_mutex", keys, [owner, key("redisson_lock__channel"), 5000, until_us, keep_ms])
    if kind in ("reader", "writer"):
        keys = [NAME, WAKE, reader(owner), tombstone(owner), TOKEN]
        return conn.run("release_rw", keys,
                        [owner, key("redisson_rwlock"), int(kind == "writer"), until_us, keep_ms, to_shared, 30000])
    if kind == "permits":
        keys = [NAME, PERMITS, WAKE, HOLDERS, tombstone(owner)]
        return conn.run("release_permits", keys, [owner, key("redisson_sc"), 2, until_us, keep_ms, owner[-1] * 16])
    keys = [NAME, WAKE, HOLDERS, tombstone(owner)]
    return conn.run("release_plain", keys, ["holdfast:" + owner, owner, until_us, keep_ms])


def renew(conn, kind, owner, lease_ms=60000):
    if kind in ("mutex", "fair"):
        return conn.run("renew_mutex", [NAME, tombstone(owner), HOLDERS], [owner, lease_ms])
    if kind in ("reader", "writer"):
        return conn.run("renew_rw", [NAME, tombstone(owner), reader(owner), HOLDERS], [owner, lease_ms])
    if kind == "permits":
        return conn.run("renew_permits", [NAME, PERMITS, tombstone(owner), HOLDERS],
                        [lease_ms, 2, owner[-1] * 16, DAY_MS])
    return conn.run("renew_plain", [NAME, tombstone(owner), HOLDERS], ["holdfast:" + owner, lease_ms])


def refresh_entries(conn, kind, owner):
    del kind
    return conn.run("fair_entries", [QUEUE, SCORES, NAME], [5000, "", owner])


def refresh_places(conn, kind, owner):
    member = owner + {"reader": "", "writer": ":write", "permits": ":2"}[kind]
    return conn.run("fair_places", [SCORES, WAKE] if kind == "permits" else [WAKE, SCORES], [5000, member])


def attempt_briefly(conn, kind, owner):
    return attempt(Brief(conn), kind, owner)


def release_briefly(conn, kind, owner):
    return release(Brief(conn), kind, owner)


def attempt_fairly(conn, kind, owner):
    return attempt(Nesting(conn, None, [], [5000, key("redisson_rwlock")]), kind, owner)


def release_fairly(conn, kind, owner):
    return release(Nesting(conn, None, [SCORES], []), kind, owner)


def attempt_once(conn, kind, owner):
    args = [key("redisson_lock__channel"), DIGEST, 1, DAY_MS, INFO, 1]
    return attempt(Nesting(conn, "attempt_once", [MARK], args), kind, owner)


def release_once(conn, kind, owner, outcome="done"):
    return release(Nesting(conn, "release_once", [MARK], [DIGEST, 1, DAY_MS, INFO, "result", outcome, ""]), kind, owner)


def detach(conn, kind, owner):
    return renew(Nesting(conn, "detach", [], [INFO, 1, ""]), kind, owner)


# Each step: the calls that prepare the state, the call under test, and its options. ONLY limits steps to some kinds.
STEPS = {
    "granted": ([], attempt, {}),
    "granted again": ([(attempt, ONE, {"lease_ms": 1000})], attempt, {}),
    "waits": ([(attempt, TWO, {})], attempt, {}),
    "waits, third": ([(attempt, TWO, {}), (attempt, THREE, {})], attempt, {}),
    "waits again": ([(attempt, TWO, {}), (attempt, ONE, {})], attempt, {}),
    "granted after waiting": ([(attempt, TWO, {}), (attempt, ONE, {}), (release, TWO, {})], attempt, {}),
    "renewed": ([(attempt, ONE, {})], renew, {}),
    "released": ([(attempt, ONE, {}), (attempt, TWO, {})], release, {}),
    "gives up": ([(attempt, TWO, {}), (attempt, ONE, {}), (attempt, THREE, {})], release, {"until_us": 10**16}),
    "released, unknown": ([], release, {"until_us": 10**16}),
    "kept": ([(attempt, ONE, {}), (attempt, TWO, {})], release, {"keep_ms": 5000}),
    "downgraded": ([(attempt, ONE, {})], release, {"to_shared": 1}),
    "entries refreshed": ([(attempt, TWO, {}), (attempt, ONE, {})], refresh_entries, {}),
    "wakes a waiter": ([(attempt, ONE, {}), (attempt, SUBSCRIBED, {}), (attempt, TWO, {})], release, {}),
    "granted once": ([], attempt_once, {}),
    "completed": ([(attempt_once, ONE, {})], release_once, {}),
    "failed": ([(attempt, ONE, {})], release_once, {"outcome": "failed"}),
    "unused": ([(attempt_once, ONE, {})], release_once, {"outcome": "unused"}),
    "found done": ([(attempt_once, TWO, {}), (attempt_once, ONE, {}), (release_once, TWO, {})], attempt_once, {}),
    "detached": ([(attempt, ONE, {"note": ""})], detach, {}),
}
BRIEF_STEPS = {
    "granted, brief": ([], attempt_briefly, {}),
    "waits, brief": ([(attempt, TWO, {})], attempt_briefly, {}),
    "released, brief": ([(attempt, ONE, {}), (attempt, SUBSCRIBED, {})], release_briefly, {}),
}
FAIR_WAITERS = [(attempt, TWO, {}), (attempt_fairly, ONE, {}), (attempt_fairly, THREE, {})]
FAIR_STEPS = {
    "waits, fair": ([(attempt, TWO, {})], attempt_fairly, {}),
    "granted, fair": ([*FAIR_WAITERS, (release, TWO, {})], attempt_fairly, {}),
    "places refreshed": (FAIR_WAITERS, refresh_places, {}),
    "gives up, fair": (FAIR_WAITERS, release_fairly, {}),
}
STEPS.update(**BRIEF_STEPS, **FAIR_STEPS)
ONLY = {"downgraded": ("writer",), "entries refreshed": ("fair",),
        **dict.fromkeys(FAIR_STEPS, ("reader", "writer", "permits")),
        **dict.fromkeys(("granted once", "completed", "failed", "unused", "found done", *BRIEF_STEPS),
                        ("mutex", "fair", "plain"))}
DENIALS = "can't run this command|ACL failure|NOPERM"  # the wording depends on the version
# No other step may need memory.
NEEDS_MEMORY = {"granted", "granted, fair", "granted, brief", "granted once", "granted after waiting"}


class Runner:
    def __init__(self, host, port):
        self.admin, self.user = Connection(host, port), Connection(host, port)
        self.listener = Connection(host, port)
        self.listener("SUBSCRIBE", "holdfast_news:" + SUBSCRIBED[:36])
        self.runs, self.failures = 0, []

    def allow(self, denied):
        rules = [f"-{word}" for word in denied]
        self.admin("ACL", "SETUSER", "tried", "reset", "on", ">pw", "~*", "&*", "+@all", *rules)
        self.user("AUTH", "tried", "pw")

    def step(self, kind, name, denied=(), full=False):
        before, do, options = STEPS[name]
        self.admin("FLUSHALL")
        self.allow(denied)
        for first, owner, arguments in before:
            first(self.admin, "writer" if kind == "reader" and owner != ONE else kind, owner, **arguments)
        self.admin("CONFIG", "SET", "maxmemory", int(full))
        reply = do(self.user, kind, ONE, **options)
        self.admin("CONFIG", "SET", "maxmemory", 0)
        self.runs += 1
        permanent = [k for k in self.admin("KEYS", "*") if self.admin("PTTL", k) == -1]
        what = f"{kind}, {name}, without {' '.join(denied) or 'memory' if full or denied else 'nothing'}"
        if permanent:
            self.failures.append(f"{what}: no TTL: {permanent}")
        if isinstance(reply, Refused):
            expected = DENIALS if denied else "OOM" if full and name in NEEDS_MEMORY else "^$"
            if not re.search(expected, str(reply)):
                self.failures.append(f"{what}: {reply}")

    def without_set_options(self):
        """A server before 6.2 rejects the options of the fence's SET, as this one rejects an unknown option."""
        source = script("attempt_mutex").replace("'KEEPTTL'", "'UNKNOWN'")
        self.admin.loaded["attempt_mutex"] = self.admin("SCRIPT", "LOAD", source).decode()
        for last in (0, 10**15, 8 * 10**15):
            self.admin("FLUSHALL")
            if last:
                self.admin("SET", TOKEN, last, "PX", 60000)
            fence = attempt(self.admin, "mutex", ONE)
            if fence != self.admin("GET", TOKEN) or int(fence) <= last or self.admin("PTTL", TOKEN) < DAY_MS / 2:
                self.failures.append(f"without the options of SET: {fence} after {last}")
        del self.admin.loaded["attempt_mutex"]

    def without_fence_key(self):
        """The key expires or is evicted between a grant and its repeated attempt."""
        for kind in KINDS:
            self.admin("FLUSHALL")
            first = int(attempt(self.admin, kind, ONE))
            self.admin("DEL", TOKEN, key("holdfast_fence"), HOLDERS)
            repeated = attempt(self.admin, kind, ONE)[2]
            release(self.admin, kind, ONE)
            if not first <= repeated < int(attempt(self.admin, kind, TWO)):
                self.failures.append(f"{kind}, without the fence's key: {repeated} after {first}")

    def all(self):
        self.without_fence_key()
        self.without_set_options()
        for kind in KINDS:
            for name in STEPS:
                if kind not in ONLY.get(name, KINDS):
                    continue
                self.step(kind, name)
                self.step(kind, name, full=True)
                for word in DENIED:
                    self.step(kind, name, denied=(word,))


def main():
    host, port = re.match(r"redis://([^:/]+):(\d+)", sys.argv[1]).groups()
    runner = Runner(host, int(port))
    runner.all()
    for failure in runner.failures:
        print(failure)
    print(f"{runner.runs} steps, {len(runner.failures)} failures")
    return 1 if runner.failures or runner.runs < 1000 else 0


if __name__ == "__main__":
    sys.exit(main())
