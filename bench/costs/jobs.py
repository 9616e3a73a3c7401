# SPDX-License-Identifier: MIT
"""Measures how soon `holdfast wait` returns after the last mark, and how `holdfast jobs` grows with the jobs.

    jobs.py BUILD URL [JOBS]

The server of the URL must be on 127.0.0.1. The distant waiter has a round trip of 150 ms to it.
"""

import random
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from harness.link import distant

sys.path.append(str(Path(__file__).parents[2] / "tests/faults/sweep"))
from library import Client, Library  # noqa: E402

BUILD, URL, JOBS = Path(sys.argv[1]), sys.argv[2], int(sys.argv[3]) if len(sys.argv) > 3 else 10_000
HOLDFAST = BUILD / "cli/holdfast"
CLIENT = Client(Library(BUILD / "src/libholdfast.so"), URL, 30, 30)


def do(name, kind="job"):
    lock = CLIENT.handle(kind, name)
    CLIENT.acquire(lock, 60)
    CLIENT.finish(lock, kind, "")
    CLIENT.plain("hf_free", lock)


def delay(url, kind, count):
    """All works end together, which is the worst case."""
    stem = random.randbytes(4).hex()
    names = [f"{stem}/{number}" for number in range(count)]
    command = [HOLDFAST, "wait", "--verbose", "-w60", "--store", url, *names]
    with subprocess.Popen(command, stderr=subprocess.PIPE) as waiter:
        waiter.stderr.readline()
        time.sleep(random.random())
        for name in names:
            do(name, kind)
        marked = time.monotonic()
        assert waiter.wait() == 0
    return time.monotonic() - marked


def listing_time(count):
    start = time.monotonic()
    listed = subprocess.run([HOLDFAST, "jobs", "--store", URL, "many/*"], capture_output=True, check=True)
    assert listed.stdout.count(b" done ") == count
    return time.monotonic() - start


def time_with(first, count):
    with ThreadPoolExecutor(8) as pool:
        list(pool.map(do, (f"many/{number}" for number in range(first, count))))
    return min(listing_time(count) for _ in range(5))


store = URL.partition(":")[0]
with distant(URL, 0.075) as distant_url:
    for url, where in {distant_url: "150 ms away", URL: "nearby"}.items():
        delays = sorted(delay(url, kind, count) for kind in ("once", "job") for count in (1, 2, 3, 20))
        print(f"{store}: wait, {where}: median {delays[4]:.2f} s, longest {delays[-1]:.2f} s", flush=True)
few, many = time_with(0, JOBS // 10), time_with(JOBS // 10, JOBS)
print(f"{store}: jobs: {few:.3f} s for {JOBS // 10}, {many:.3f} s for {JOBS}, ratio {many / few:.1f}")
CLIENT.plain("hf_close", CLIENT.pointer, None)
