# SPDX-License-Identifier: MIT
"""Threads and tasks on Windows that enter one lock until Redis has the key NAME:stop, and log that in NAME:log.

python contender.py URL NAME lock|no-lock
"""

import asyncio
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import nullcontext

import redis

import holdfast

url, name, mode = sys.argv[1:]
store = holdfast.Store(url, server_timeout=30)
client = redis.Redis.from_url(url, socket_keepalive=False)  # Wine 8 lacks the options for that


def new_lock():
    return store.fair(name) if mode == "lock" else nullcontext()


def log(step, who):
    client.rpush(f"{name}:log", f"{step} {who}")


def in_thread(who):
    while not client.exists(f"{name}:stop"):
        with new_lock():
            log("enter", who)
            time.sleep(0.002)
            log("leave", who)


async def in_task(who):
    assert isinstance(asyncio.get_running_loop(), asyncio.ProactorEventLoop)
    while not client.exists(f"{name}:stop"):
        async with new_lock():
            log("enter", who)
            await asyncio.sleep(0.002)
            log("leave", who)


async def in_loop(who):
    await asyncio.gather(*(in_task(f"{who}-task{number}") for number in range(5)))


with ThreadPoolExecutor(5) as pool:
    jobs = [pool.submit(in_thread, f"thread{number}") for number in range(3)]
    jobs += [pool.submit(asyncio.run, in_loop(f"loop{number}")) for number in range(2)]
    in_thread("main")
for job in jobs:
    job.result()
