# SPDX-License-Identifier: MIT
"""What has begun outlasts a spell in which the server refuses all writes."""

import contextlib
import os
import time

import pytest
from conftest import AWAIT_GO, ONCE, SHORT_LEASE, until
from redis_sandbox import RedisSandbox

PAST_DRAIN = 1.5  # seconds; a release with a short lease is given up sooner


@pytest.fixture
def redis():
    with contextlib.closing(RedisSandbox("--save", "3600 1")) as sandbox:
        yield sandbox


@contextlib.contextmanager
def failed_snapshot(redis):
    os.mkdir(redis.path("dump.rdb"))
    redis.server.command("BGSAVE")
    until(lambda: not redis.server.responds(), "the server answers MISCONF")
    yield
    redis.server.command("CONFIG", "SET", "stop-writes-on-bgsave-error", "no")


def test_a_completion_a_release_and_a_wait_go_on(redis):
    once = redis.hold("work", subcommand="once", script=AWAIT_GO)
    holder = redis.hold("n", "--lease", "2h", script=AWAIT_GO)
    waiter = redis.start("run", *SHORT_LEASE, "n", "true")
    redis.await_waiter("n")
    with failed_snapshot(redis):
        assert redis.code("run", "first", "true") == 69
        redis.touch("go")
        time.sleep(PAST_DRAIN)
    assert [redis.wait(process) for process in (once, holder, waiter)] == [0, 0, 0]
    assert redis.code(*ONCE, "work", "false") == 0


def test_a_leader_that_lost_its_lock_stands_by(redis):
    with open(redis.path("messages"), "w") as messages:
        redis.hold("n", "--standby", *SHORT_LEASE, script="echo led >>log; sleep 60", stderr=messages)
    with failed_snapshot(redis):
        until(lambda: "MISCONF" in redis.read("messages").partition("standing by")[2], "a turn is refused")
    until(lambda: len(redis.lines("log")) >= 2, "it leads again")


def test_a_standby_that_is_stopped_between_two_refused_turns_exits_by_its_signal(redis):
    with failed_snapshot(redis), open(redis.path("messages"), "w") as messages:
        standby = redis.start("run", "--standby", "n", "true", stderr=messages)
        until(lambda: "standing by" in redis.read("messages"), "a turn is refused")
        time.sleep(0.2)  # into the pause, although any other moment must give the same code
        standby.terminate()
        assert redis.wait(standby) == 143
