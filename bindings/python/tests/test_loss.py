# SPDX-License-Identifier: MIT
import asyncio
import queue
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

import holdfast
from support import PATIENCE, in_loop, until


def test_event_callback_and_exception(store, other, name):
    calls = queue.Queue()
    with pytest.raises(holdfast.LockLost, match=name), store.lock(name, on_lost=calls.put) as lock:
        assert not lock.lost
        assert other.break_lock(name) == 1
        with pytest.raises(holdfast.LockLost):
            lock.renew()
        assert calls.get(timeout=PATIENCE) is lock
        assert lock.lost.wait(PATIENCE)
        assert lock.left == 0
    assert lock.lost.is_set()
    with lock:
        assert not lock.lost
    assert calls.empty()


def test_the_event_may_be_read_before_the_acquire(local, name):
    lock = local.lock(name, lease=0.1)
    lost = lock.lost
    with pytest.raises(holdfast.LockLost), lock:
        assert lost.wait(PATIENCE)


def test_a_loss_that_only_the_release_finds(local, name):
    with pytest.raises(holdfast.LockLost), local.lock(name, lease=600) as lock:
        local.break_lock(name)
    assert lock.lost


def test_the_exception_of_the_block_wins(local, name, caplog):
    with pytest.raises(KeyError), local.lock(name):
        local.break_lock(name)
        raise KeyError
    assert "was lost" in caplog.text


def test_a_stale_holder_leaves_its_successor_alone(local, name):
    lock = local.lock(name)
    with ThreadPoolExecutor(1) as successor:
        with pytest.raises(holdfast.LockLost), lock:
            fence = lock.fence
            local.break_lock(name)
            assert successor.submit(lock.acquire).result()
            assert lock.fence == fence
        assert not successor.submit(lambda: lock.lost).result()
        successor.submit(lock.release).result()


def test_all_is_lost_with_one_member(local):
    with pytest.raises(holdfast.LockLost, match="'a'"), local.all("a", "b") as both:
        local.break_lock("a")
        with pytest.raises(holdfast.LockLost):
            both.renew()
        assert both.lost
        assert [bool(member.lost) for member in both.members] == [True, False]
    assert not both.locked()


def test_a_blocked_callback_delays_no_other(local):
    proceed, calls = threading.Event(), []
    for name in "ab":
        local.lock(name, lease=0.1, on_lost=lambda lock: (calls.append(lock), proceed.wait())).acquire()
    until(lambda: len(calls) == 2)
    local.close()
    proceed.set()


@in_loop
async def test_a_task_hears_of_the_loss_in_its_loop(local, name):
    loops = asyncio.Queue()

    async def on_lost(lock):
        await loops.put(asyncio.get_running_loop())

    with pytest.raises(holdfast.LockLost):
        async with local.lock(name, lease=0.1, on_lost=on_lost) as lock:
            await lock.lost.wait_async()
            assert await loops.get() is asyncio.get_running_loop()


def test_the_callback_runs_even_if_the_holder_notices_first(local, name):
    calls = queue.Queue()
    with pytest.raises(holdfast.LockLost), local.lock(name, lease=0.1, on_lost=calls.put) as lock:
        while not lock.lost:
            pass
    assert calls.get(timeout=PATIENCE) is lock
