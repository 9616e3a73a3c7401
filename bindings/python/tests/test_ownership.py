# SPDX-License-Identifier: MIT
"""The rules of ownership, which the docstring of holdfast.Lock states."""

import asyncio
import contextvars
import sqlite3
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing, contextmanager
from typing import Annotated

import fastapi
import httpx
import pytest

import holdfast
from support import PATIENCE, in_loop, is_free, until


def elsewhere(function, *args):
    with ThreadPoolExecutor(1) as pool:
        return pool.submit(contextvars.Context().run, function, *args).result()


def holding(lock):
    with lock as held:
        yield held


def holding_in_a_stack(lock):
    with ExitStack() as stack:
        yield stack.enter_context(lock)


@pytest.mark.parametrize("hold", [holding, holding_in_a_stack])
@pytest.mark.parametrize("kind", ["lock", "reentrant", "once"])
@pytest.mark.parametrize("stale_first", [False, True])
def test_a_block_releases_its_own_grant_on_any_thread(local, name, hold, kind, stale_first):
    lock = local.once(name, keep=3600) if kind == "once" else local.lock(name, reentrant=kind == "reentrant")
    stale, successor = hold(lock), hold(lock)
    with ThreadPoolExecutor(1) as one, ThreadPoolExecutor(1) as two:
        first = one.submit(next, stale).result()
        local.break_lock(name)
        assert two.submit(next, successor).result().fence > first.fence
        if not stale_first:
            one.submit(list, successor).result()
        assert isinstance(two.submit(list, stale).exception(), holdfast.LockLost)
        assert bool(local.holder(name)) == stale_first
        one.submit(list, successor).result()
    assert not local.holder(name)


def test_a_block_that_was_released_leaves_the_next_holder_alone(local, name):
    with pytest.raises(holdfast.NotHeld), local.lock(name) as lock:
        elsewhere(lock.release)
        assert elsewhere(lock.acquire)
    assert local.holder(name)


def test_another_thread_does_not_own_the_lock(local, name):
    with local.lock(name) as lock:
        assert elsewhere(lambda: (lock.acquire(False), lock.owned(), lock.left)) == (False, False, 0)
        with pytest.raises(holdfast.NotHeld, match="another thread"):
            elsewhere(lambda: lock.acquire(False) or lock.fence)
        elsewhere(lock.renew)
        assert elsewhere(lambda: lock.lost) is lock.lost


@in_loop
async def test_helpers_see_the_grant_but_do_not_reenter(local, name):
    async def helper():
        return lock.fence, lock.owned(), await lock.acquire_async(False), lock.left

    async with local.lock(name, reentrant=True) as lock:
        assert await asyncio.create_task(helper()) == (lock.fence, False, False, 0)
        assert await asyncio.to_thread(lambda: lock.stamp) == lock.stamp


def test_requests_on_one_thread_do_not_reenter_each_other(local, name):
    lock = local.lock(name, reentrant=True, timeout=0)
    assert [contextvars.copy_context().run(lock.acquire) for _ in range(2)] == [True, False]
    lock.release()
    with ThreadPoolExecutor(1) as pool:
        first = holding(lock)
        pool.submit(next, first).result()
        assert isinstance(pool.submit(next, holding(lock)).exception(), holdfast.Busy)
        first.close()
        second = holding(lock)
        pool.submit(lambda: next(second)).result()
        assert not pool.submit(lambda: lock.acquire()).result()
        second.close()
        assert pool.submit(lock.acquire).result()
        assert isinstance(pool.submit(lock.acquire).exception(), holdfast.Unsupported)
        pool.submit(lock.release).result()
    with contextmanager(holding)(lock), contextmanager(holding)(lock), lock:
        assert lock.owned()
    assert is_free(local, name)


@pytest.mark.parametrize("reentrant", [False, True])
@in_loop
async def test_a_dependency_of_fastapi(local, name, reentrant):
    app, shared, fences = fastapi.FastAPI(), local.lock(name, reentrant=reentrant, timeout=PATIENCE), []

    def dependency():
        with shared as lock:
            yield lock

    @app.get("/")
    async def view(lock: Annotated[holdfast.Lock, fastapi.Depends(dependency)]):
        with lock.transaction(db):
            fences.append(lock.fence)
            await asyncio.sleep(0.03)
            assert lock.owned() and fences[-1] == lock.fence

    async def get(number):
        await asyncio.sleep(number * 0.01)
        return (await client.get("/")).status_code

    with closing(sqlite3.connect("data.db")) as db:
        holdfast.install_guards(db)
        async with httpx.AsyncClient(transport=httpx.ASGITransport(app), base_url="http://127.0.0.1") as client:
            assert await asyncio.gather(*map(get, range(8))) == [200] * 8
    assert len(set(fences)) == 8 and is_free(local, name)


def test_a_reentrant_lock_ends_with_its_owner(local):
    async def task():
        assert await local.lock("task", reentrant=True).acquire_async()

    assert elsewhere(local.lock("plain").acquire) and local.lock("alive", reentrant=True).acquire()
    assert elsewhere(local.lock("thread", reentrant=True).acquire)
    asyncio.run(task())
    until(lambda: not local.holder("thread") and not local.holder("task"))
    assert local.holder("plain") and local.holder("alive")
    local.lock("alive", reentrant=True).release()


def test_waiting_for_oneself_raises(local):
    with local.lock("m"), local.reader("r"), local.reader("r"), local.semaphore("s", 2), local.semaphore("s", 2):
        for inner in local.lock("m"), local.all("x", "m"), local.writer("r"), local.semaphore("s", 2):
            with pytest.raises(holdfast.Deadlock, match="itself"), inner:
                pytest.fail("entered")


def test_a_second_acquire_warns_and_waits_for_another_thread(local, name, caplog):
    lock = local.lock(name)
    with ThreadPoolExecutor() as pool:
        pool.submit(lambda: (until(lambda: name in caplog.text), lock.release()))
        assert lock.acquire() and lock.acquire()


@in_loop
async def test_a_blocking_wait_for_another_task_raises(local, name):
    async def blocking():
        lock.acquire()

    async with local.lock(name) as lock:
        with pytest.raises(holdfast.Deadlock, match="async with"):
            await asyncio.create_task(blocking())


def test_a_condition_gives_up_all_levels(local, name):
    condition = threading.Condition(lock := local.lock(name, reentrant=True, timeout=PATIENCE))
    with ThreadPoolExecutor() as pool, condition:
        with condition:
            pool.submit(lock(condition.notify))
            assert condition.wait(PATIENCE)
        assert lock.owned()
    assert is_free(local, name)


def test_the_options_of_a_reentry_are_not_ignored(local, name):
    lost = threading.Event()
    inner = local.lock(name, reentrant=True, on_lost=lambda _: lost.set())
    with pytest.raises(holdfast.LockLost), local.lock(name, reentrant=True):
        with pytest.raises(holdfast.InvalidArgument, match="lease"):
            local.lock(name, reentrant=True, lease=5).acquire()
        inner.acquire()
        local.break_lock(name)
        inner.renew()
    assert lost.wait(PATIENCE)


def test_a_failed_request_does_not_affect_the_next_on_its_thread(local, name):
    with local.lock(name) as lock, ThreadPoolExecutor(1) as pool:
        assert not lock.acquire(False)
        assert not pool.submit(contextvars.Context().run, lock.acquire, False).result()
        assert pool.submit(contextvars.copy_context().run, lambda: lock.fence).result() == lock.fence


def test_the_tasks_of_a_loop_inside_a_generator_do_not_reenter(local, name):
    lock = local.lock(name, reentrant=True)

    async def task():
        return await lock.acquire_async(False)

    def generator():
        with lock:
            yield asyncio.run(task())

    assert list(generator()) == [False]


def test_a_job_of_a_pool_does_not_reenter_an_earlier_job(local, name):
    lock = local.lock(name, reentrant=True)
    with ThreadPoolExecutor(1) as pool:
        assert pool.submit(lock(lock(lock.owned))).result()
        assert pool.submit(lambda: lock.acquire()).result()
        assert isinstance(pool.submit(lambda: lock.acquire()).exception(), holdfast.Unsupported)
        pool.submit(lambda: lock.release()).result()
    assert is_free(local, name)


def test_an_acquire_in_a_block_or_an_expression_ends_with_its_owner(local):
    first, second = local.lock("a", reentrant=True), local.lock("b", reentrant=True)
    assert elsewhere(first(first.acquire))
    assert elsewhere(lambda: all(lock.acquire() for lock in [second]))
    until(lambda: not local.holder("a") and not local.holder("b"))


def test_a_block_may_wait_for_a_release_as_a_signal(local, name, caplog):
    with ThreadPoolExecutor() as pool, local.lock(name) as lock:
        pool.submit(lambda: (until(lambda: name in caplog.text), lock.release()))
        assert lock.acquire()
    assert is_free(local, name)


def test_a_stale_holder_does_not_see_the_grant_of_its_successor(local, name):
    with pytest.raises(holdfast.LockLost), local.lock(name) as lock:
        local.break_lock(name)
        assert elsewhere(lock.acquire)
    assert lock.left == 0


@pytest.mark.parametrize("reentrant", [False, True])
def test_a_thread_that_never_contends_sees_the_sole_grant(local, name, reentrant, caplog):
    def contend_and_look():
        assert not lock.acquire(blocking=False)
        return lock.left

    with local.lock(name, reentrant=reentrant) as lock, ThreadPoolExecutor(1) as worker:
        seen = worker.submit(lambda: (lock.left > 1, lock.fence, lock.stamp, lock.held, lock.owned(), lock.owned()))
        assert seen.result() == (True, lock.fence, lock.stamp, True, False, False)
        assert worker.submit(contend_and_look).result() == 0
    assert not lock.held and caplog.text.count("read lock.held") == 1


def test_a_former_holder_does_not_see_its_successor(local, name):
    lock = local.lock(name)
    with ThreadPoolExecutor(1) as former:
        former.submit(lambda: (lock.acquire(), lock.release())).result()
        with lock:
            assert former.submit(lambda: lock.left).result() == 0


def test_a_thread_that_has_only_inherited_a_context_is_no_helper(name):
    script = """
import asyncio, contextvars, sys, holdfast
from concurrent.futures import ThreadPoolExecutor

def is_helper():
    return lock._held_by(holdfast._caller.runner()) is not None

async def in_task():
    return is_helper()

async def main():
    with ThreadPoolExecutor(1) as pool:
        async with lock:
            own.set("inherited")
            print(pool.submit(is_helper).result(), pool.submit(asyncio.run, in_task()).result())
            print(pool.submit(own.get).result(), pool.submit(contextvars.copy_context().run, is_helper).result())
            print(await asyncio.to_thread(is_helper), lock.owned())

lock, own = holdfast.lock(sys.argv[1]), contextvars.ContextVar("own")
asyncio.run(main())
"""
    output = subprocess.check_output([sys.executable, "-X", "thread_inherit_context=1", "-c", script, name], text=True)
    assert output.split() == ["False", "False", "inherited", "True", "True", "True"]
