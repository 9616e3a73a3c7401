# SPDX-License-Identifier: MIT
"""Prints a screen of top under load, and the cost of metrics for bench/README.md."""
import re
import statistics
import time

import pytest

from conftest import HOLDFAST, now
from emulator import Top
from monitoring import Samples, many_locks, queue_up

KEYS, LOCKS, ROUNDS = 100_000, 1000, 3


@pytest.fixture
def loaded(redis):
    """A Redis on which this process holds LOCKS locks."""
    with many_locks(redis, LOCKS):
        yield redis


def server_seconds(server):
    return sum(map(float, re.findall(rb"used_cpu_(?:sys|user):([\d.]+)", server.command("INFO", "cpu"))))


def measure(sandbox):
    """Returns the seconds of one scrape: elapsed, of the server's processor, and of its longest command."""
    server = sandbox.server
    server.command("SLOWLOG", "RESET")
    used, began = server_seconds(server), now()
    process = sandbox.run("metrics", "--no-jobs")
    figures = now() - began, server_seconds(server) - used
    assert process.code == 0, process.err
    assert sum(Samples(process.out.decode()).by("prefix", "store_held").values()) == LOCKS
    return *figures, max(entry[2] for entry in server.command("SLOWLOG", "GET", 1000)) / 1e6


@pytest.mark.parametrize("kind, command", [
    ("none", "'PING'"),
    ("strings", "'SET', key, string.rep('x', 100)"),
    ("strings with a TTL", "'SET', key, string.rep('x', 100), 'EX', 3600"),
    ("hashes", "'HSET', key, 'user', i, 'cart', 'empty'")])
def test_cost_of_metrics(loaded, kind, command):
    loaded.server.command("EVAL", f"for i = 1, {KEYS} do local key = 'cache:' .. i redis.call({command}) end", 0)
    loaded.server.command("CONFIG", "SET", "slowlog-log-slower-than", 100, "slowlog-max-len", 1000)
    medians = (statistics.median(column) * 1000 for column in zip(*(measure(loaded) for _ in range(ROUNDS))))
    print("\n%d locks, other keys: %s (%d keys in all): %.0f ms, server %.0f ms, longest command %.1f ms"
          % (LOCKS, kind, loaded.server.command("DBSIZE"), *medians))


def test_screen_under_load(loaded):
    loaded.hold("nightly/report", "--note", "report.sh")
    queue_up(loaded, "nightly/report", 2)
    for count, arguments in ((8, "--note checkout stock:1001"), (6, "--note curl --permits 3 downloads")):
        for _ in range(count):
            loaded.start_other("sh", "-c", f'while "$0" run {arguments} sleep 0.5; do :; done', HOLDFAST)
    time.sleep(3)
    top = Top(loaded, "--sort", "waiters", lines=12)
    top.shows(f"{LOCKS + 3} names(.*\n)+Up")
    print("\n" + top.text())
    top.press("\r").shows("Queue of(.*\n)+Up.*back")
    print("\n" + top.text())
