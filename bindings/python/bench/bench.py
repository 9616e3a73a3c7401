# SPDX-License-Identifier: MIT
"""Measures the package beside redis-py's Lock and beside C, on a Redis server that has no other clients."""

from __future__ import annotations

import argparse
import asyncio
import ctypes
import multiprocessing
import os
import random
import subprocess
import tempfile
import time
from collections import Counter
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager
from functools import partial
from multiprocessing.connection import Connection
from pathlib import Path
from statistics import median
from typing import Any

import redis

import holdfast

MakeLock = Callable[[str], AbstractContextManager[object]]

ROUNDS, PAIRS, HAND_OVERS, WAITERS, IDLE_SECONDS, TASKS, NAMES = 21, 200, 31, 20, 3, 1000, 100
PAUSES = 51


def with_holdfast(url: str) -> MakeLock:
    return holdfast.Store(url).lock


def with_redis_py(url: str) -> MakeLock:
    return partial(redis.Redis.from_url(url).lock, timeout=30)


def commands(server: Any) -> Counter[str]:
    """Return the server's calls by command. They include the commands inside scripts."""
    stats = server.info("commandstats")
    return Counter({key[len("cmdstat_") :]: stats[key]["calls"] for key in stats if key != "cmdstat_info"})


def run_pairs(lock: AbstractContextManager[object], count: int = PAIRS) -> None:
    for _ in range(count):
        with lock:
            pass


def run_pairs_of_new_locks(make_lock: MakeLock) -> None:
    for _ in range(PAIRS):
        with make_lock("pair"):
            pass


def pair_us(*loops: Callable[[], None]) -> list[float]:
    """The loops take turns, so that a change of load affects all of them."""

    def measure(loop: Callable[[], None]) -> float:
        begun = time.perf_counter()
        loop()
        return (time.perf_counter() - begun) * 1e6 / PAIRS

    return [median(times) for times in zip(*([measure(loop) for loop in loops] for _ in range(ROUNDS)))]


def pair_after_pause_us(*make_locks: MakeLock) -> list[float]:
    """After a pause, Holdfast's main thread acquires through a helper thread."""

    def measure(make_lock: MakeLock) -> float:
        time.sleep(0.015)
        begun = time.perf_counter()
        run_pairs(make_lock("pair"), 1)
        return (time.perf_counter() - begun) * 1e6

    return [median(times) for times in zip(*(list(map(measure, make_locks)) for _ in range(PAUSES)))]


def take_over(library: Callable[[str], MakeLock], url: str, pipe: Connection) -> None:
    lock = library(url)("hand-over")
    while pipe.recv():
        pipe.send(None)
        with lock:
            entered = time.monotonic()
        pipe.send(entered)


def hand_over_us(library: Callable[[str], MakeLock], url: str) -> float:
    """Return the time from the start of a release until the main thread of another process has entered."""
    pipe, far_end = multiprocessing.Pipe()
    waiter = multiprocessing.get_context("spawn").Process(target=take_over, args=(library, url, far_end), daemon=True)
    waiter.start()
    far_end.close()
    lock = library(url)("hand-over")
    times: list[float] = []
    for _ in range(HAND_OVERS):
        with lock:
            pipe.send(True)
            pipe.recv()
            time.sleep(random.uniform(0.01, 0.11))  # any phase of a poll every 100 ms
            released = time.monotonic()
        times.append(pipe.recv() - released)
    pipe.send(False)
    waiter.join()
    return median(times) * 1e6


def idle_cost(library: Callable[[str], MakeLock], url: str) -> tuple[float, float]:
    """Return commands, and microseconds of this process's CPU time, per second. Each waiter has its own client."""
    server = redis.Redis.from_url(url)
    with ThreadPoolExecutor(WAITERS) as pool, library(url)("idle"):
        waits = [pool.submit(run_pairs, library(url)("idle"), 1) for _ in range(WAITERS)]
        time.sleep(1)
        before, cpu = commands(server), time.process_time()
        time.sleep(IDLE_SECONDS)
        cpu, calls = time.process_time() - cpu, commands(server) - before
    for wait in waits:
        wait.result()
    return sum(calls.values()) / IDLE_SECONDS, cpu * 1e6 / IDLE_SECONDS


def row(title: str, *cells: float | str) -> None:
    print(f"{title:44}" + "".join(f"{cell:>12}" if isinstance(cell, str) else f"{cell:12,.1f}" for cell in cells))


def beside_redis_py(url: str) -> None:
    libraries = (with_holdfast, with_redis_py)
    row(f"beside redis-py {redis.__version__}", "holdfast", "redis-py")
    row("pair, us", *pair_us(*(partial(run_pairs_of_new_locks, library(url)) for library in libraries)))
    row("pair after a pause, us", *pair_after_pause_us(*(library(url) for library in libraries)))
    row("hand-over, us", *(hand_over_us(library, url) for library in libraries))
    calls, cpu = zip(*(idle_cost(library, url) for library in libraries))
    row(f"{WAITERS} idle waiters, commands/s", *calls)
    row(f"{WAITERS} idle waiters, us of CPU/s", *cpu)


def compile_c_loop() -> ctypes.CDLL:
    here, library = Path(__file__).resolve().parent, Path(holdfast.__file__).parent / "lib/libholdfast-python.so"
    with tempfile.TemporaryDirectory() as folder:
        options = ["-O2", "-shared", "-fPIC", f"-I{here}/../../../include", "-o", f"{folder}/pairs.so"]
        subprocess.run(["cc", *options, here / "pairs.c", library], check=True)
        return ctypes.CDLL(f"{folder}/pairs.so")


def check(status: int) -> None:
    if status != 0:
        raise RuntimeError("the loop in C has failed")


def beside_c(redis_url: str) -> None:
    c = compile_c_loop()
    row("beside C", "Python", "C", "binding")
    for title, url in ("memory:", "memory:"), ("Redis", redis_url):
        make_lock = with_holdfast(url)
        check(c.pairs_open(url.encode()))
        in_c, reused, new = pair_us(
            lambda: check(c.pairs_run(PAIRS)),
            partial(run_pairs, make_lock("pair")),
            partial(run_pairs_of_new_locks, make_lock),
        )
        c.pairs_close()
        row(f"pair on {title} with one lock object, us", reused, in_c, reused - in_c)
        row(f"pair on {title} with a new object, us", new, in_c, new - in_c)


def resources() -> tuple[int, int]:
    return len(os.listdir("/proc/self/task")), len(os.listdir("/proc/self/fd"))


async def many_tasks(url: str) -> None:
    async def work(number: int) -> tuple[int, int]:
        async with store.lock(f"task:{number % NAMES}"):
            await asyncio.sleep(0.01)
            return resources()

    server = redis.Redis.from_url(url)
    before, at_rest, begun = commands(server), resources(), time.monotonic()
    with holdfast.Store(url) as store:
        threads, descriptors = map(max, zip(*await asyncio.gather(*map(work, range(TASKS)))))
    seconds, calls = time.monotonic() - begun, commands(server) - before
    print(f"{TASKS:,} tasks on {NAMES} names, each holding for 10 ms: {seconds:.2f} s")
    print(f"the store adds {threads - at_rest[0]} threads and {descriptors - at_rest[1]} descriptors")
    print(f"{calls['evalsha'] + calls['eval']:,} script calls; {sum(calls.values()):,} commands with those in scripts")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", help="redis://HOST:PORT")
    url = parser.parse_args().url
    asyncio.run(many_tasks(url))
    print()
    beside_c(url)
    print()
    beside_redis_py(url)


if __name__ == "__main__":
    main()
