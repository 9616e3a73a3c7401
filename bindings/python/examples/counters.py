# SPDX-License-Identifier: MIT
"""Adds one to a counter in a file and to a counter in Redis, each through a guard.

Read through the guard as well as write through it, because the read is what shuts an earlier holder out. Each of these
calls raises Stale if a later holder of the lock has used that file or Redis server. docs/reference/guards.md says how
the Redis server must be set up.
"""

import redis

import holdfast

with holdfast.lock("counter") as lock, redis.Redis.from_url("redis://localhost") as r:
    try:
        count = int(lock.read("counter.txt"))
    except FileNotFoundError:
        count = 0
    lock.replace("counter.txt", str(count + 1))  # atomic and durable

    count = int(lock.redis(r, "GET", "count") or 0)
    lock.redis(r, "SET", "count", count + 1)
