# SPDX-License-Identifier: MIT
"""Locks that are left to expire do not pile up."""

import gc
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import holdfast
from harness import until

ROUNDS, BATCH, LEASE = 12, 60, 0.1


@pytest.fixture
def memory():
    with holdfast.Store("memory:") as store:
        yield store


def count_grants():
    gc.collect()
    return sum(type(each) is holdfast._grants.Grant for each in gc.get_objects())


def in_thread(lock):
    thread = threading.Thread(target=lock.acquire, kwargs={"timeout": 30})
    thread.start()
    thread.join()


def leave_to_expire(make, acquire=lambda lock: lock.acquire(timeout=30)):
    for number in range(1, ROUNDS * BATCH + 1):
        acquire(lock := make(f"order:{number}"))
        if number % BATCH == 0:
            until(lambda: not lock.held, "the leases end")


@pytest.mark.parametrize("options", [{}, {"reentrant": True}, {"on_lost": id}])
def test_dropped_locks_are_freed_once_they_have_expired(memory, options):
    memory.lock("renewed").acquire()
    kept = memory.lock("kept", lease=LEASE)
    kept.acquire()
    before = count_grants()
    leave_to_expire(lambda name: memory.lock(name, lease=LEASE, **options))
    until(lambda: count_grants() - before < ROUNDS * BATCH / 2, "the losses are reported, and the grants freed")
    assert memory.lock("renewed").locked()
    with pytest.raises(holdfast.LockLost):
        kept.release()


def test_a_set_keeps_the_members_that_have_not_expired(memory):
    memory.all(memory.lock("brief", lease=LEASE), memory.lock("renewed")).acquire()
    before = count_grants()
    leave_to_expire(lambda name: memory.all(*(memory.lock(name + end, lease=LEASE) for end in "ab")))
    assert count_grants() - before < ROUNDS * BATCH
    assert memory.lock("renewed").locked()


@pytest.mark.parametrize("how", [{}, {"acquire": in_thread}])
def test_one_object_stays_small_and_reports_each_loss(memory, how):
    permits = memory.semaphore("rate", 1000, lease=LEASE)
    before = count_grants()
    leave_to_expire(lambda name: permits, **how)
    assert count_grants() - before < ROUNDS * BATCH / 2
    for _ in range(ROUNDS * BATCH):
        with pytest.raises(holdfast.LockLost):
            permits.release()
    with pytest.raises(holdfast.NotHeld):
        permits.release()


@pytest.mark.parametrize("asks", [lambda lock: lock.locked() and lock.owned(), lambda lock: lock.owned()])
def test_a_loss_that_is_never_released_fails_no_later_work(memory, asks):
    lock = memory.lock("order", lease=LEASE, reentrant=True)
    lock.acquire()
    until(lambda: not lock.left and not memory.holder("order"), "the lease ends")
    assert not asks(lock)
    for _ in range(2):
        with memory.lock("order", reentrant=True) as again, memory.lock("order", reentrant=True):
            assert again.owned()
    assert not memory.holder("order")


def test_a_loss_that_is_never_released_is_logged(memory, caplog, monkeypatch):
    monkeypatch.setattr(holdfast._pins, "_RELEASE_MS", 0)
    memory.lock("on purpose", lease=LEASE, lock_only=True).acquire()
    memory.lock("forgotten", lease=LEASE).acquire()
    until(lambda: "'forgotten' was lost" in caplog.text, "the loss is logged")
    assert "on purpose" not in caplog.text


def test_a_loss_that_its_owner_has_not_seen_fails_one_reentry(memory):
    lock = memory.lock("order", lease=LEASE, reentrant=True)
    lock.acquire()
    until(lambda: not lock.left and not memory.holder("order"), "the lease ends")
    with pytest.raises(holdfast.LockLost):
        lock.acquire()
    with memory.lock("order", reentrant=True):
        pass
    with pytest.raises(holdfast.LockLost):
        lock.release()


def test_the_next_job_of_a_pool_does_not_get_the_loss_of_the_last(memory):
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(lambda: memory.lock("order", lease=LEASE, reentrant=True).acquire()).result()
        until(lambda: not memory.holder("order"), "the lease ends")
        assert pool.submit(lambda: memory.lock("order", reentrant=True).acquire()).result()
