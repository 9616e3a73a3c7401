# SPDX-License-Identifier: MIT
"""`once`, waits, tokens, --standby and $HOLDFAST_PERMIT when the server stalls, restarts or refuses."""
import contextlib
import os
import signal
import time

import pytest

from conftest import AWAIT_GO, ONCE, SHORT_LEASE, TIMEOUT, TODAY, until
from redis_sandbox import RedisSandbox

IDLE = 11  # seconds without a request, after which a waiter checks the store


@pytest.fixture
def redis():
    with contextlib.closing(RedisSandbox()) as sandbox:
        yield sandbox


@pytest.fixture(params=[(), TODAY], ids=["plain", "periodic"])
def period(request):
    return request.param


@pytest.fixture
def unanswered(redis, period):
    """A `once` whose command has succeeded, and whose completion the stopped server has not answered."""
    with open(redis.path("trace"), "w") as trace:
        once = redis.hold("n", *period, "--result", subcommand="once", script=f"{AWAIT_GO}; echo answer", stderr=trace,
                          env={**redis.env, "HOLDFAST_TRACE": "1"})
    before = len(redis.read("trace"))
    redis.server.process.send_signal(signal.SIGSTOP)
    redis.touch("go")
    until(lambda: "HF_EUNREACHABLE" in redis.read("trace")[before:], "the completion times out")
    return once


def test_a_completion_without_a_reply_is_confirmed_later(redis, period, unanswered):
    redis.server.process.send_signal(signal.SIGCONT)
    assert redis.wait(unanswered) == 0
    assert redis.run(*ONCE, *period, "--result", "n", "false").out == b"answer\n"


def test_a_completion_that_the_server_lost_is_a_loss(redis, unanswered):
    redis.server.stop()
    redis.server.start()
    assert redis.wait(unanswered) == 79


def test_an_unconfirmed_completion_is_no_success(redis, unanswered):
    redis.server.stop()
    unanswered.terminate()
    assert redis.wait(unanswered) == 69 and "may run again" in redis.read("trace")


@pytest.fixture
def replica(redis):
    """A replica whose confirmation the store's URL requires."""
    redis.server.command("CONFIG", "SET", "repl-diskless-sync-delay", 0)
    with contextlib.closing(RedisSandbox("--replicaof", "127.0.0.1", str(redis.server.port))) as other:
        redis.use(redis.server.url("?replicas=1"))
        until(lambda: redis.is_free("warm"), "the replica confirms")
        yield other.server


def test_a_mark_that_no_replica_has_is_no_success(redis, replica):
    done = redis.run(*ONCE, "--watchdog", "6", "n", "redis-cli", "-s", replica.path, "replicaof", "no", "one")
    assert done.code == 69 and b"may run again" in done.err and b"finds no mark later, add it" in done.err


def test_a_renewal_that_no_replica_has_is_no_success(redis, replica):
    token = redis.run("lock", "-w", "10", "--lease", "1m", "n").out
    replica.command("REPLICAOF", "NO", "ONE")
    assert redis.code("renew", "-w", "2", "--lease", "2h", token) == 69


@pytest.fixture
def heir(redis):
    """A stopped waiter whose turn has come."""
    holder = redis.hold("n", script=AWAIT_GO)
    with open(redis.path("log"), "w") as log:
        waiter = redis.start("run", "--watchdog", "10m", "--grace", "1m", "n", "-c", ": >ran; sleep 60", stderr=log)
    redis.await_waiter("n")
    waiter.send_signal(signal.SIGSTOP)
    redis.touch("go")
    assert redis.wait(holder) == 0
    return waiter


def check_full_lease(redis, heir):
    until(lambda: os.path.exists(redis.path("ran")) or heir.poll() is not None, "the command runs")
    assert heir.poll() is None, redis.read("log")
    assert redis.server.command("PTTL", "n") > 500_000


def test_the_command_of_a_waiter_starts_with_the_full_lease(redis, heir):
    heir.send_signal(signal.SIGCONT)
    check_full_lease(redis, heir)


def test_the_wait_goes_on_if_the_server_stalls_after_a_release(redis, heir):
    redis.server.process.send_signal(signal.SIGSTOP)
    heir.send_signal(signal.SIGCONT)
    until(lambda: redis.read("log"), "the outage is reported", IDLE + TIMEOUT)
    redis.server.process.send_signal(signal.SIGCONT)
    assert "still waiting" in redis.read("log")
    check_full_lease(redis, heir)


def test_an_idle_waiter_reports_a_stalled_server(redis):
    redis.hold("n", "--watchdog", "10m")
    with open(redis.path("log"), "w") as log:
        redis.start("run", "--watchdog", "10m", "n", "true", stderr=log)
    until(lambda: redis.server.command("PUBSUB", "CHANNELS"), "the waiter listens")
    time.sleep(0.5)  # one more attempt follows the subscription
    redis.server.process.send_signal(signal.SIGSTOP)
    until(lambda: "does not answer" in redis.read("log"), "the outage is reported", IDLE + TIMEOUT)
    redis.server.process.send_signal(signal.SIGCONT)
    until(lambda: "answers again" in redis.read("log"), "the recovery is reported")


def test_standby_outlasts_an_outage(redis):
    with open(redis.path("log"), "w") as log:
        leader = redis.hold("n", "--standby", "--queue", "1", *SHORT_LEASE, script=AWAIT_GO, stderr=log)
    redis.server.stop()
    until(lambda: "standing by" in redis.read("log"), "the loss")
    until(lambda: "does not answer; still waiting" in redis.read("log"), "the outage is reported")
    redis.touch("go")
    redis.server.start()
    assert redis.wait(leader) == 0


def test_standby_waits_for_a_store_that_is_down_at_the_start(redis):
    redis.server.stop()
    assert redis.code("run", "--standby", "-w", "0.1", "n", "true") == 69
    with open(redis.path("log"), "a") as log:
        leader, stopped = (redis.start("run", "--standby", "n", "echo", "ran", stderr=log) for _ in range(2))
    until(lambda: redis.read("log").count("standing by") == 2, "both wait")
    stopped.terminate()
    assert redis.wait(stopped) == 143
    redis.server.start()
    assert (redis.wait(leader), leader.out) == (0, b"ran\n")


def test_a_wait_for_the_store_does_not_move_a_call_to_a_later_period(redis):
    redis.server.stop()
    with open(redis.path("log"), "w") as log:
        job = redis.start("once", "--every", "1s", "-w", "25", "-E", "1=1", "n", "-c", 'date -d "$HOLDFAST_PERIOD" +%s',
                          stderr=log)
    until(lambda: "warning" in redis.read("log"), "the call has begun, and warns of its -E")
    begun = time.time()
    time.sleep(1.2)
    redis.server.start()
    assert redis.wait(job) == 0 and int(job.out) <= begun + 0.1


@pytest.mark.parametrize("paused", ["ALL", "WRITE"])
def test_renew_and_unlock_outlast_a_stall(redis, paused):
    token = redis.run("lock", "--lease", "1h", "n").out
    for subcommand in "renew", "unlock":
        redis.server.command("CLIENT", "PAUSE", 1200, paused)
        assert redis.code(subcommand, "--timeout", "0.5", "-w", "15", token) == 0
    assert redis.is_free("n")


def test_only_unlock_retries_by_default(redis):
    token = redis.run("lock", "--lease", "1h", "n").out
    redis.server.command("SAVE")
    redis.server.stop()
    unlock = redis.start("unlock", token)
    for one_try in ("renew",), ("unlock", "-w", "0"), ("unlock", "--timeout", "1"):
        assert redis.code(*one_try, token) == 69
    redis.server.start()
    assert redis.wait(unlock) == 0 and redis.is_free("n")


def test_the_codes_of_renew_and_unlock_can_be_replaced(redis):
    token = redis.run("lock", "--lease", "1h", "n").out
    assert [redis.code("unlock", "-w", "1h", "-E", "3", token) for _ in range(2)] == [0, 3]
    redis.server.stop()
    assert redis.code("unlock", "-w", "0.3", "-E", "0", token) == 69
    assert redis.code("renew", "-w", "0.3", "-E", "69=4", token) == 4


def test_an_account_without_access_to_slots_still_gets_its_permit(redis):
    redis.server.command("ACL", "SETUSER", "joe", "on", ">s3cret", "~pool", "~*{pool}*", "~holdfast_*", "&*", "+@all")
    redis.use(redis.server.url(user="joe:s3cret@"))
    done = redis.run("run", "--permits", "2", "pool", "printenv", "HOLDFAST_PERMIT")
    assert (done.code, done.out) == (0, b"\n") and b"stays empty" in done.err
