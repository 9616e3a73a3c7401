# SPDX-License-Identifier: MIT
import asyncio
import gc
import itertools
import os
import pickle
import socket
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import pytest

import holdfast
from support import PATIENCE, is_free, until, waiting


def test_busy_names_the_holder(store, other, name):
    with other.lock(name):
        begun = time.perf_counter()  # on Windows, monotonic() advances in steps of 16 ms
        with pytest.raises(holdfast.Busy, match=f"pid {os.getpid()}.*the other") as busy:
            with store.lock(name, timeout=timedelta(milliseconds=50)):
                pytest.fail("entered")
        assert time.perf_counter() - begun >= 0.05
        assert store.lock(name).locked()
        assert store.holder(name).note == "the other"
    assert pickle.loads(pickle.dumps(busy.value)).holder.pid == os.getpid()
    assert store.holder(name) is None


def test_works_like_a_threading_lock(store, name):
    for lock in threading.Lock(), store.lock(name):
        assert lock.acquire() is True
        assert lock.locked()
        assert lock.acquire(False) is False
        assert lock.acquire(timeout=0.01) is False
        with ThreadPoolExecutor() as pool:
            pool.submit(lock.release).result()
        assert not lock.locked()
        with pytest.raises(RuntimeError):
            lock.release()
        with pytest.raises(ValueError):
            lock.acquire(False, 1)
        with pytest.raises(ValueError):
            lock.acquire(timeout=-2)


def test_serves_a_condition(local, name):
    condition = threading.Condition(local.lock(name))

    def notify():
        with condition:
            condition.notify()

    with ThreadPoolExecutor() as pool, condition:
        pool.submit(notify)
        assert condition.wait(PATIENCE)


def test_threads_that_share_a_lock_exclude_each_other(store, name):
    lock, fences = store.lock(name), []

    @lock
    def work(_):
        before = len(fences)
        time.sleep(0.001)
        assert len(fences) == before
        fences.append(lock.fence)

    with ThreadPoolExecutor(8) as pool:
        list(pool.map(work, range(40)))
    assert len(fences) == 40
    assert fences == sorted(set(fences))


def test_readers_and_writers(store, other, name):
    reader = store.reader(name, timeout=0)
    with reader, reader, other.reader(name, timeout=0):
        assert not other.writer(name).acquire(False)
    with other.writer(name, timeout=0):
        assert not reader.acquire()


def test_one_semaphore_object_gives_several_permits(store, name):
    semaphore = store.semaphore(name, 2)
    assert [semaphore.acquire(False) for _ in range(3)] == [True, True, False]
    semaphore.release()
    assert semaphore.acquire(False)


def test_weight_and_conflict(local, name):
    with local.semaphore(name, 3, weight=2) as semaphore:
        assert not semaphore.acquire(False)
        with pytest.raises(holdfast.Conflict):
            local.semaphore(name, 4).acquire(False)


def test_all_holds_nothing_while_one_member_is_stuck(store, other, name):
    both = store.all(name + "a", name + "b")
    with ThreadPoolExecutor() as pool, other.lock(name + "b"):
        assert not both.acquire(False)
        acquired = pool.submit(both.acquire)
        until(lambda: waiting(store))
        with other.lock(name + "a", timeout=PATIENCE):
            assert not acquired.done()
    assert acquired.result()
    assert all(member.fence > 0 for member in both.members)
    both.release()
    assert not both.locked()


def test_all_waits_for_the_busy_member_and_not_for_its_own_min_hold(local):
    with holdfast.Store(server_timeout=10) as rival, rival.lock("second"), local.lock("a recent grant"):
        both = local.all(local.lock("first", min_hold=60), "second", timeout=1)
        with pytest.raises(holdfast.Busy, match="second"), both:
            pass


def test_all_in_opposite_orders(local):
    def work(names):
        with local.all(list(names), timeout=PATIENCE) as both:
            return both.owned()

    with ThreadPoolExecutor(4) as pool:
        assert all(pool.map(work, ["ab", "ba"] * 50))


def test_reentry(local, name):
    with local.lock(name, reentrant=True) as outer, ThreadPoolExecutor() as pool:
        with local.lock(name, reentrant=True, timeout=0) as inner:
            assert inner.fence == outer.fence
        assert not pool.submit(outer.acquire, False).result()
        assert isinstance(pool.submit(outer.release).exception(), holdfast.NotHeld)
    assert is_free(local, name)


def test_collecting_a_held_lock_does_not_release_it(local, name):
    assert holdfast.Store().lock(name).acquire()
    gc.collect()
    assert not is_free(local, name)


def test_a_dropped_store_closes(local, name):
    def use():
        with holdfast.Store().lock(name):
            pass
        gc.collect()
        return len(os.listdir("/proc/self/fd"))

    assert use() >= use() >= use()


def test_close_ends_waits_and_releases(store, other, name):
    store.lock(name + "held").acquire()
    with ThreadPoolExecutor() as pool, other.lock(name):
        acquired = pool.submit(store.lock(name).acquire)
        until(lambda: waiting(store))
        store.close()
        with pytest.raises(holdfast.Closed):
            acquired.result()
    assert is_free(other, name + "held")
    with pytest.raises(holdfast.Closed):
        store.lock(name)


def test_renew_and_min_hold(local, name):
    with local.lock(name, lease=60, min_hold=60) as lock:
        assert 30 < lock.left <= 60
        lock.renew(600)
        assert lock.left > 500
    assert lock.left == 0
    assert not is_free(local, name)


@pytest.mark.parametrize("name", ["größe/锁", b"\xff\xfe", "\udcff"])
def test_names(local, name):
    with local.lock(name) as lock:
        assert not is_free(local, lock.name)


@pytest.mark.parametrize(
    ("call", "error", "message"),
    [
        (lambda s: s.lock(""), ValueError, "name"),
        (lambda s: s.lock("a\0b"), ValueError, "null"),
        (lambda s: s.lock("a" * 2000), ValueError, "name"),
        (lambda s: s.lock(1001), TypeError, "str or bytes"),
        (lambda s: s.lock("a", lease=0), ValueError, "lease"),
        (lambda s: s.lock("a", lease=float("inf")), ValueError, "lease"),
        (lambda s: s.lock("a", timeout=float("nan")), ValueError, "timeout"),
        (lambda s: s.lock("a", timeout="3s"), TypeError, "timeout"),
        (lambda s: s.lock("a", expire=3), TypeError, "expire.*lease"),
        (lambda s: s.lock("a", on_lost=3), TypeError, "on_lost"),
        (lambda s: s.lock("a").fence, holdfast.NotHeld, "'a'"),
        (lambda s: s.lock("a")(lambda: (yield)), TypeError, "generator"),
        (lambda s: s.semaphore("a", 0), ValueError, "limit"),
        (lambda s: s.all(), ValueError, "at least one"),
        (lambda s: s.all("a", "a"), ValueError, "twice"),
        (lambda s: s.attach("nonsense"), ValueError, "token"),
        (lambda s: holdfast.Store("nonsense:"), ValueError, "nonsense"),
        (lambda s: holdfast.Store(f"redis+unix://{os.getcwd()}/absent"), ConnectionError, "absent"),
    ],
)
def test_bad_input(local, call, error, message):
    with pytest.raises(error, match=message):
        call(local)


@pytest.mark.parametrize("step", range(1, 12))
def test_an_interrupted_exit_still_releases(local, name, step):
    calls = itertools.count()

    def interrupt(frame, event, arg):
        if next(calls) == step:
            raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt), local.lock(name) as lock:
        sys.settrace(interrupt)  # Python removes it when it raises
    assert not lock.locked()


def test_watch_reports_each_holder(store, other, name):
    states = iter(other.watch(name, interval=0.01))
    assert next(states) == holdfast.LockState(known=True)
    with store.lock(name, note="first"):
        first = next(states)
    with store.lock(name, note="first"):
        second = next(states)
    assert first.holder.note == second.holder.note == "first" and first.claims != second.claims
    assert next(states).holder is None


def test_watch_reports_a_silent_store_as_unknown():
    async def first_state(states):
        async for state in states:
            return state

    with socket.socket() as reserved:
        reserved.bind(("127.0.0.1", 0))
        store = holdfast.Store(f"redis://127.0.0.1:{reserved.getsockname()[1]}", lazy=True)
        assert not asyncio.run(first_state(store.watch("leader"))).known
