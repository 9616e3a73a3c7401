# SPDX-License-Identifier: MIT
import asyncio
import gc
import os
import random
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing

import pytest

import holdfast
from support import PATIENCE, in_loop, is_free, until, until_async, waiting


async def contend(lock, tasks, inside):
    @lock
    async def work():
        inside.append(None)
        await asyncio.sleep(0)
        assert len(inside) == 1
        inside.pop()

    await asyncio.gather(*(work() for _ in range(tasks)))


@pytest.mark.parametrize("reentrant", [False, True])
@in_loop
async def test_tasks_exclude_each_other(store, name, reentrant):
    await contend(store.lock(name, reentrant=reentrant), 20, [])


def test_loops_of_several_threads_share_a_store(redis_url, name):
    with holdfast.Store(redis_url, server_timeout=10, lazy=True) as store, ThreadPoolExecutor(4) as pool:
        lock, inside = store.lock(name), []
        list(pool.map(lambda _: asyncio.run(contend(lock, 50, inside)), range(12)))


@in_loop
async def test_all_in_opposite_orders(local):
    inside = []
    await asyncio.gather(contend(local.all("a", "b"), 5, inside), contend(local.all("b", "a"), 5, inside))


@in_loop
async def test_cancellation_ends_one_wait_only(store, other, name):
    lock = store.fair(name)
    async with other.fair(name):
        assert not await lock.acquire_async(timeout=0.01)
        first, second = (asyncio.create_task(lock.acquire_async()) for _ in range(2))
        await until_async(lambda: waiting(store) == 2)
        first.cancel()
        await asyncio.wait([first])
        assert first.cancelled()
        assert waiting(store) == 1
    assert await second
    await lock.release_async()
    assert other.fair(name).acquire(False)


@in_loop
async def test_cancellation_at_any_moment_leaves_nothing(store, other, name):
    async def work(lock):
        while True:
            async with lock:
                await asyncio.sleep(0)

    for lock in [store.lock(name), store.all(name, name + "b")] * 20:
        task = asyncio.create_task(work(lock))
        for _ in range(random.randrange(60)):
            await asyncio.sleep(0)
        while task.cancel():
            await asyncio.sleep(0.0001)
        assert task.cancelled()
        assert waiting(store) == 0
        assert not lock.locked()
    assert is_free(other, name)


@in_loop
async def test_a_grant_that_arrives_with_the_cancellation_is_released(store, other, name):
    task = asyncio.create_task(store.lock(name).acquire_async())
    await asyncio.sleep(0)
    until(lambda: other.holder(name))  # blocks the loop, so the task does not see its grant
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled()
    assert is_free(other, name)


@in_loop
async def test_close_ends_waits(store, other, name):
    async with other.lock(name):
        async with store:
            task = asyncio.create_task(store.lock(name).acquire_async())
            await until_async(lambda: waiting(store))
        with pytest.raises(holdfast.Closed):
            await task


@in_loop
async def test_a_failed_open_reaches_every_task(tmp_path):
    lock = holdfast.Store(f"redis+unix://{tmp_path}/absent", lazy=True).lock("a")
    errors = await asyncio.gather(*(lock.acquire_async() for _ in range(50)), return_exceptions=True)
    assert {type(error) for error in errors} == {holdfast.Unreachable}


class LoopWithoutReaders(asyncio.SelectorEventLoop):
    """The default loop of Windows refuses these two methods as well."""

    add_reader = asyncio.AbstractEventLoop.add_reader
    remove_reader = asyncio.AbstractEventLoop.remove_reader


def reader_threads():
    return [thread for thread in threading.enumerate() if thread.name == "holdfast-reader"]


def test_a_loop_without_readers_gets_threads_that_end(local, name):
    async def main():
        cancelled, waiter = (asyncio.create_task(local.wait_async(name + "job")) for _ in range(2))
        await contend(local.lock(name), 20, [])
        assert len(reader_threads()) >= 2
        cancelled.cancel()
        await asyncio.wait([cancelled])
        async with local.once(name + "job", keep=3600):
            assert not waiter.done()
        await waiter
        await until_async(lambda: not reader_threads())

    with closing(LoopWithoutReaders()) as loop:
        loop.run_until_complete(asyncio.wait_for(main(), PATIENCE))


@pytest.mark.parametrize("new_loop", [asyncio.new_event_loop, LoopWithoutReaders])
def test_the_tasks_of_a_closed_loop_leave_nothing(local, name, new_loop):
    async def work():
        async with local.lock(name):
            holders.append(name)
            await asyncio.sleep(3600)

    loop, holders = new_loop(), []
    tasks = [loop.create_task(work()) for _ in range(5)]
    loop.run_until_complete(until_async(lambda: holders and waiting(local) == 4))
    loop.close()
    tasks.clear()

    def is_all_gone():
        gc.collect()  # a thread that is waking a task may still refer to it
        return waiting(local) == 0 and is_free(local, name)

    until(is_all_gone)


@in_loop
async def test_a_thousand_tasks_need_no_threads_or_descriptors(redis_url, name):
    def resources():
        return len(os.listdir("/proc/self/task")) + len(os.listdir("/proc/self/fd"))

    async def work(number):
        async with store.lock(f"{name}:{number % 100}", on_lost=print):
            await proceed.wait()

    with holdfast.Store(redis_url, server_timeout=10) as store:
        proceed, before = asyncio.Event(), resources()
        tasks = asyncio.gather(*map(work, range(1000)))
        await until_async(lambda: waiting(store) == 900)
        assert resources() - before < 15
        proceed.set()
        await tasks
