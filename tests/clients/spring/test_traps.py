# SPDX-License-Identifier: MIT
"""Each trap does its harm, and the example's classes prevent it. Bank.java has the code."""

from concurrent.futures import ThreadPoolExecutor
from urllib.parse import quote

import pytest
import redis
from workers import Database, JavaWorker, wait_for

DEPOSITS = 200
JOBS = 20


def show(text: str) -> None:
    print(f"\n{text}", end=" ")


def lost_deposits(db: Database, jvm: JavaWorker, way: str) -> int:
    """Eight threads deposit into one account."""
    [account] = db.new_accounts(1)

    def deposit(_: int) -> None:
        reply = wait_for(lambda: (reply := jvm.post(f"/bank/{account}/{way}")).status != 409 and reply)
        assert reply.status == 200, reply.text

    with ThreadPoolExecutor(8) as threads:
        list(threads.map(deposit, range(DEPOSITS)))
    lost = DEPOSITS - db.balance([account])
    show(f"{way}: {lost} of {DEPOSITS} deposits lost")
    return lost


@pytest.mark.parametrize("trap", ["cached-entity", "merged-entity", "lock-inside"])
def test_trap_loses_deposits(db, jvms, trap):
    assert lost_deposits(db, jvms[0], trap) > 0


def test_guards_lose_no_deposit(db, jvms):
    assert lost_deposits(db, jvms[0], "guarded") == 0


def test_guards_refuse_an_open_transaction(db, jvms):
    [account] = db.new_accounts(1)
    assert "call this outside @Transactional" in jvms[0].post(f"/bank/{account}/guards-inside").text
    assert db.balance([account]) == 0


def test_retries_after_a_checked_exception(db, jvms):
    accounts = db.new_accounts(JOBS)
    for account in accounts:
        assert "IOException" in jvms[0].post(f"/bank/{account}/once?fail=true").text
        for jvm in jvms:
            assert "balance 1" in jvm.post(f"/bank/{account}/once?fail=false").text
    assert db.balance(accounts) == JOBS


def test_a_commit_inside_the_work_leaves_no_mark(db, jvms):
    [account] = db.new_accounts(1)
    assert "LK011" in jvms[0].post(f"/bank/{account}/commit-inside").text
    assert jvms[0].post(f"/bank/{account}/once?fail=false") == (200, "balance 1")


@pytest.mark.parametrize("reply", ["", "payé", "\x1eholdfast:bytes\n!"])
def test_a_repeat_gets_the_first_reply(db, jvms, reply):
    [account] = db.new_accounts(1)
    for offered in reply, "another":
        assert jvms[0].post(f"/bank/{account}/echo-once?reply={quote(offered)}") == (200, reply)


@pytest.mark.parametrize(("way", "expected"), [("plain-counter", JOBS), ("guarded", 0)])
def test_redis_loses_the_counter(db, jvms, redis_url, way, expected):
    [account] = db.new_accounts(1)
    path = f"/bank/{account}/{way}"
    for _ in range(JOBS + 1):
        assert jvms[0].post(path).status == 200
    redis.Redis.from_url(redis_url).flushall()
    refused = sum("LK002" in jvms[0].post(path).text for _ in range(JOBS))
    show(f"{way}: {refused} of {JOBS} deposits refused after FLUSHALL")
    assert refused == expected
    assert db.balance([account]) == 2 * JOBS + 1 - refused


def test_redis_loses_the_counter_during_a_wait(db, jvms, redis_url):
    [account] = db.new_accounts(1)
    store, refusals = redis.Redis.from_url(redis_url), jvms[0].refusals()
    assert jvms[0].post(f"/bank/{account}/guarded").status == 200

    def flush_under_a_waiter() -> bool:
        store.hset(account, "another holder", 1)
        store.pexpire(account, 60000)
        channel = f"redisson_lock__channel:{{{account}}}"
        with ThreadPoolExecutor(1) as thread:
            reply = thread.submit(jvms[0].post, f"/bank/{account}/guarded")
            wait_for(lambda: reply.done() or store.pubsub_numsub(channel)[0][1])
            store.flushall()
            store.publish(channel, 0)
        assert reply.result().status in (200, 409)
        return jvms[0].refusals() > refusals and reply.result().status == 200

    wait_for(flush_under_a_waiter)
    assert "LK002" in jvms[0].log.read_text()


def test_a_counter_expires_unless_redisson_made_it(db, jvms, redis_url):
    ours, theirs = db.new_accounts(2)
    for path in f"{ours}/guarded", f"{theirs}/plain-counter", f"{theirs}/guarded":
        assert jvms[0].post(f"/bank/{path}").status == 200
    store = redis.Redis.from_url(redis_url)
    assert store.ttl(f"redisson_lock_token:{{{ours}}}") > 0
    assert store.ttl(f"redisson_lock_token:{{{theirs}}}") == -1


def test_an_interrupted_thread_releases(db, jvms, redis_url):
    [account] = db.new_accounts(1)
    assert jvms[0].post(f"/bank/{account}/interrupted") == (200, "true")
    assert not redis.Redis.from_url(redis_url).exists(account)
