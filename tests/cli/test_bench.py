# SPDX-License-Identifier: MIT
"""holdfast bench: its results, and that it leaves no locks or processes however it ends."""
import json
import os
import re
import shutil
import signal
import time

import pytest

from conftest import CLOSED_ADDRESS, until
from redis_sandbox import RedisSandbox

SCENARIOS = "mutex fair reader semaphore reentry names renewal threads handoff herd waits".split()
KEYS = {"scenario", "count", "median_us", "p99_us", "per_second", "bytes", "attempts", "cpu_us", "remark", "lacks",
        "threads", "failed", "lost"}


@pytest.fixture
def redis():
    if shutil.which("redis-server") is None:
        pytest.skip("no redis-server")
    sandbox = RedisSandbox()
    yield sandbox
    sandbox.close()


def names(sandbox):
    shown = sandbox.run("ls", "--names")
    assert shown.code == 0, shown.err
    return shown.out.decode().split("\n")[:-1]


def check_statistics(row):
    """The latencies are positive and consistent with the rate."""
    assert row["count"] > 0 and 0 < row["median_us"] <= row["p99_us"]
    if row["scenario"] not in ("handoff", "reentry"):
        assert row["per_second"] > 0
    if row["scenario"] in ("mutex", "fair", "reader", "semaphore", "renewal"):  # one after the other
        assert row["per_second"] < 2.5e6 / row["median_us"]


def check_rows(rows):
    for name, row in rows.items():
        assert set(row) == KEYS
        if name == "waits":
            assert row["count"] == 20 and row["cpu_us"] >= 0 and row["attempts"] >= 0
        else:
            check_statistics(row)
        assert row["lacks"] is None
    assert rows["names"]["count"] > 1
    assert rows["reentry"]["median_us"] < rows["mutex"]["median_us"]


def test_json_of_all_scenarios(sandbox):
    ran = sandbox.run("bench", "--json", "--seconds", "2")
    assert ran.code == 0, ran.err
    rows = {row["scenario"]: row for row in json.loads(ran.out)["bench"]}
    assert list(rows) == SCENARIOS
    check_rows(rows)
    assert b"holdfast-bench-" in ran.err and sandbox.store.encode() in ran.err
    assert names(sandbox) == [] and sandbox.processes() == {}


def test_a_table_of_chosen_scenarios(sandbox):
    ran = sandbox.run("bench", "--seconds=1", "reentry", "mutex")
    lines = ran.out.decode().split("\n")[:-1]
    assert ran.code == 0 and lines[0].split() == "SCENARIO MEDIAN P99 PER SECOND COUNT REMARK".split()
    assert [line.split()[0] for line in lines[1:]] == ["mutex", "reentry"]
    for line in lines[1:]:
        assert re.match(r"\w+ +[0-9.]+ [num]?s +[0-9.]+ [num]?s +[0-9.]+ +[1-9][0-9]*", line), line


def test_a_wait_cancelled_at_the_end_is_not_a_failure(sandbox):
    """Another process acquires one of the benchmark's locks and keeps it."""
    with open(sandbox.path("messages"), "wb") as messages:
        bench = sandbox.start("bench", "--json", "--seconds", "2", "threads", stderr=messages)
    prefix = until(lambda: re.search("'(holdfast-bench-.*)'", sandbox.read("messages")), "bench prints its prefix")[1]
    sandbox.hold(prefix + "thread-3", "--wait", "20s")
    assert sandbox.wait(bench) == 0, sandbox.read("messages")
    assert json.loads(bench.out)["bench"][0]["count"] > 0


def test_all_scenarios_on_redis(redis):
    ran = redis.run("bench", "--json", "--seconds", "2")
    assert ran.code == 0, ran.err
    check_rows({row["scenario"]: row for row in json.loads(ran.out)["bench"]})
    assert names(redis) == [] and redis.processes() == {}


def test_the_service_scenario(sandbox):
    ran = sandbox.run("bench", "--json", "--seconds", "1", "--timeout", "1m", "--threads", "3", "service")
    assert ran.code == 0 and b"100,000 names" in ran.err, ran.err
    (row,) = json.loads(ran.out)["bench"]
    check_statistics(row)
    assert set(row) == KEYS and row["threads"] == 3
    assert row["remark"].startswith(f"threads: 3; failed calls: {row['failed']}; lost locks: {row['lost']} of 100")
    assert names(sandbox) == [] and sandbox.processes() == {}


def test_the_service_scenario_ends_at_its_limit_of_names(sandbox):
    ran = sandbox.run("bench", "--json", "--seconds", "1h", "--store", "memory:", "--threads", "1", "service")
    (row,) = json.loads(ran.out)["bench"]
    assert row["count"] + row["failed"] == 100000 and "limit of names" in row["remark"]


def test_the_sales(sandbox):
    ran = sandbox.run("bench", "--json", "--seconds", "2", "--timeout", "1m", "--threads", "7", "hot", "zipf")
    assert ran.code == 0, ran.err
    for row, count in zip(json.loads(ran.out)["bench"], (1, 100), strict=True):
        check_statistics(row)
        assert set(row) == KEYS and row["threads"] == 7
        assert re.match(rf"waits of 7 threads for {count} names?; [0-9.]+ times the \d+ a second of one", row["remark"])
        assert row["per_second"] <= 1000 * count + 7  # each grant lasts a millisecond
    assert names(sandbox) == [] and sandbox.processes() == {}


def start_service(redis, orders, seconds):
    """The server refuses the orders whose numbers do not match the pattern."""
    redis.server.command("ACL", "SETUSER", "app", "on", "nopass", "+@all", "allchannels", "~holdfast_client:*",
                         "~*-held-*", f"~*-order-{orders}")
    return redis.start("bench", "--json", "--seconds", seconds, "--timeout", "1m", "--threads", "2", "service",
                       "--store", redis.server.url(user="app:any@"))


def test_an_interrupted_service_scenario_leaves_no_locks(redis):
    bench = start_service(redis, "0*", "1h")
    until(lambda: redis.server.command("KEYS", "*-order-0}"), "the orders have begun")
    bench.send_signal(signal.SIGTERM)
    assert redis.wait(bench) == 128 + signal.SIGTERM and bench.out == b""
    assert names(redis) == [] and redis.processes() == {}


def test_the_service_scenario_fails_if_no_order_succeeds(redis):
    bench = start_service(redis, "none", "1")
    assert redis.wait(bench) == 69 and bench.out == b"", bench.err
    assert names(redis) == []


def test_the_service_scenario_counts_failed_calls_and_lost_locks(redis):
    """The server refuses the first order, and the test deletes a held lock."""
    bench = start_service(redis, "[1-9]*", "1")
    fence = until(lambda: redis.server.command("KEYS", "redisson_lock_token:*-held-7}"), "bench holds a lock")[0]
    deleted = redis.server.command("DEL", fence.split(b"{")[1][:-1])  # 0 if this test stood still for the whole run
    assert redis.wait(bench) == 0, bench.err
    (row,) = json.loads(bench.out)["bench"]
    assert row["count"] > 0 and row["failed"] >= 1 and row["lost"] >= deleted and "first failure: " in row["remark"]


def test_an_unsupported_scenario_is_reported(sandbox):
    sandbox.env["HOLDFAST_STORE"] = "memory:"
    ran = sandbox.run("bench", "--seconds", "1", "--json", "handoff", "mutex")
    mutex, handoff = json.loads(ran.out)["bench"]
    assert ran.code == 0 and mutex["median_us"] > 0
    assert handoff["median_us"] is None and handoff["count"] is None and "process" in handoff["lacks"]
    ran = sandbox.run("bench", "--seconds", "1", "handoff", env={**sandbox.env, "LC_ALL": "C"})
    assert re.search(rb"^handoff +- +- +- +- memory: ", ran.out, re.M), ran.out


@pytest.mark.parametrize("scenario", ["renewal", "handoff", "herd", "waits", "threads", "hot"])
@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_bench_leaves_no_locks(sandbox, scenario, number):
    bench = sandbox.start("bench", "--seconds", "30", scenario)
    until(lambda: names(sandbox), "bench holds a lock")
    bench.send_signal(number)
    assert sandbox.wait(bench) == 128 + number
    assert bench.out == b"" and b"interrupted" in bench.err
    assert names(sandbox) == [] and sandbox.processes() == {}


def test_the_locks_of_a_killed_bench_expire(sandbox):
    bench = sandbox.start("bench", "--seconds", "30", "waits")
    until(lambda: names(sandbox), "bench holds a lock")
    bench.kill()
    sandbox.wait(bench)
    until(lambda: names(sandbox) == [] and sandbox.processes() == {}, "all of it is gone")


def test_an_interrupt_for_the_whole_group(sandbox):
    """Ctrl-C signals the whole process group."""
    bench = sandbox.start("bench", "--seconds", "30", "handoff")
    until(lambda: names(sandbox), "bench holds a lock")
    time.sleep(0.2)
    os.killpg(bench.pid, signal.SIGINT)
    assert sandbox.wait(bench) == 128 + signal.SIGINT
    assert names(sandbox) == [] and sandbox.processes() == {}


@pytest.mark.parametrize("args, code, messages", [
    (["nonsense"], 64, b"nonsense"),
    (["--seconds", "0"], 64, b"--seconds"),
    (["--seconds", "2h"], 64, b"--seconds"),
    (["--threads", "0", "service"], 64, b"1 to 900"),
    (["--threads", "901", "service"], 64, b"1 to 900"),
    (["--threads", "8x", "service"], 64, b"8x"),
    (["--threads", "8"], 64, b"only to the scenario 'service'"),
    (["--bogus"], 64, b"option"),
    (["--store"], 64, b"argument"),
    (["--store", ""], 64, b"--store is empty"),
    (["--store", "nowhere://x"], 64, b"nowhere"),
    (["--store", f"redis://{CLOSED_ADDRESS}"], 69, CLOSED_ADDRESS.encode()),
])
def test_invalid_arguments_are_rejected(sandbox, args, code, messages):
    ran = sandbox.run("bench", *args)
    assert ran.code == code and messages in ran.err and ran.out == b"", ran.err
    assert sandbox.processes() == {}


def test_a_password_is_not_shown(sandbox):
    ran = sandbox.run("bench", "--store", f"redis://user:s3cret@{CLOSED_ADDRESS}")
    assert ran.code == 69 and b"s3cret" not in ran.err
