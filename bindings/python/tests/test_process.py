# SPDX-License-Identifier: MIT
"""Signals, fork and exit."""

import os
import signal
from contextlib import ExitStack, contextmanager, nullcontext, suppress
from pathlib import Path

import pytest
import redis

import holdfast
from support import PATIENCE, is_free, server, until


def is_waiting(process):
    """The main thread leaves a wait to the thread hf-wait."""
    with suppress(FileNotFoundError, ProcessLookupError):
        return any(file.read_text() == "hf-wait\n" for file in Path(f"/proc/{process.pid}/task").glob("*/comm"))


@contextmanager
def frozen(pid):
    os.kill(pid, signal.SIGSTOP)
    try:
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


def test_ctrl_c_ends_a_wait_and_leaves_no_waiter(url, store, name, python):
    code = """
        try:
            store.fair(name).acquire()
        except KeyboardInterrupt:
            print("interrupted")
            input()
        """
    with store.fair(name):
        child = python(url, code)
        until(lambda: is_waiting(child))
        child.send_signal(signal.SIGINT)
        assert child.stdout.readline() == "interrupted\n"
        until(lambda: not is_waiting(child))
    assert store.fair(name).acquire(False)


@pytest.mark.parametrize("busy", [False, True])
def test_ctrl_c_does_not_wait_for_a_frozen_server(name, python, busy):
    code = """
        store = holdfast.Store(store.url, server_timeout=600)
        input("connected\\n")
        try:
            store.fair(name).acquire()
        except KeyboardInterrupt:
            open("interrupted", "w").close()
            input()
        """
    with server("redis") as url, redis.Redis.from_url(url) as client, holdfast.Store(url, server_timeout=10) as store:
        pid, child = client.info()["process_id"], python(url, code)
        assert child.stdout.readline() == "connected\n"
        with store.fair(name) if busy else nullcontext():
            with ExitStack() as stack:
                if not busy:
                    stack.enter_context(frozen(pid))
                print(file=child.stdin, flush=True)
                until(lambda: is_waiting(child))
                if busy:
                    until(lambda: client.pubsub_channels() or client.pubsub_shardchannels())
                    stack.enter_context(frozen(pid))
                child.send_signal(signal.SIGINT)
                until(Path("interrupted").exists)
            until(lambda: not is_waiting(child))
        assert store.fair(name).acquire(timeout=PATIENCE)


def test_a_wait_continues_after_a_handler(local, name, python):
    with local.lock(name):
        child = python(
            None, "signal.signal(signal.SIGUSR1, lambda *_: print('usr1'))\nprint(store.lock(name).acquire())"
        )
        until(lambda: is_waiting(child))
        child.send_signal(signal.SIGUSR1)
        assert child.stdout.readline() == "usr1\n"
    assert child.stdout.readline() == "True\n"


def test_a_grant_that_arrives_with_ctrl_c_is_released(local, name, python):
    code = """
        def interrupt(*_):
            input("in the handler\\n")
            raise KeyboardInterrupt
        signal.signal(signal.SIGINT, interrupt)
        try:
            store.lock(name).acquire()
        except KeyboardInterrupt:
            print(store.holder(name))
        """
    with local.lock(name):
        child = python(None, code)
        until(lambda: is_waiting(child))
        child.send_signal(signal.SIGINT)
        child.stdout.readline()
    until(lambda: not is_waiting(child) and local.holder(name))
    assert child.communicate("\n", PATIENCE)[0] == "None\n"


def test_a_forked_child_reopens_and_leaves_the_parents_lock_alone(url, python):
    code = """
        import asyncio
        with store.lock(name, reentrant=True, on_lost=print) as lock:
            if os.fork() == 0:
                assert not lock.owned() and not lock.acquire(False)
                lost = threading.Event()
                own = store.lock(name + "own", on_lost=lambda _: lost.set())
                assert own.acquire() and not asyncio.run(own.acquire_async(False))
                store.break_lock(own.name)
                try:
                    own.renew()
                except holdfast.LockLost:
                    lost.wait()
                    sys.exit(7)
            assert os.waitstatus_to_exitcode(os.wait()[1]) == 7
            lock.renew()
        """
    assert python(url, code).wait(PATIENCE) == 0


def test_a_child_in_another_directory_opens_the_same_file(python):
    code = """
        with store.lock(name):
            os.mkdir("elsewhere")
            os.chdir("elsewhere")
            if os.fork() == 0:
                sys.exit(store.lock(name).acquire(False))
            assert os.wait()[1] == 0
        """
    assert python("sqlite:relative.db?mode=0660", code).wait(PATIENCE) == 0


@pytest.mark.parametrize("method", ["fork", "forkserver", "spawn"])
def test_a_worker_gets_a_lock_as_an_argument_and_releases_at_its_exit(redis_url, python, method):
    code = f"""
        import multiprocessing
        def work(lock):
            assert lock.acquire(False)
        if __name__ == "__main__":
            worker = multiprocessing.get_context({method!r}).Process(target=work, args=[store.lock(name)])
            worker.start()
            worker.join()
            assert worker.exitcode == 0 and not store.holder(name)
        """
    assert python(redis_url, code).wait(PATIENCE) == 0


def test_exit_releases_beside_daemon_threads(url, store, name, python):
    code = """
        import atexit
        def spin():
            while True:
                with store.lock(name + "spin", on_lost=print):
                    pass
        lock = store.lock(name)
        lock.acquire()
        for target in lock.acquire, spin, spin:
            threading.Thread(target=target, daemon=True).start()
        atexit.register(lambda: print(lock.owned()))
        time.sleep(0.05)
        """
    child = python(url, code)
    assert (child.communicate(timeout=PATIENCE)[0], child.returncode) == ("True\n", 0)
    assert is_free(store, name)
    assert is_free(store, name + "spin")


def test_exit_does_not_wait_for_a_frozen_server(python):
    code = """
        store = holdfast.Store(store.url, server_timeout=3)
        for number in range(200):
            store.lock(str(number)).acquire()
        import asyncio
        async def hold(number):
            async with store.lock(f"task {number % 20}"):
                await asyncio.sleep(3600)
        loop = asyncio.new_event_loop()
        tasks = [loop.create_task(hold(number)) for number in range(40)]
        loop.run_until_complete(asyncio.sleep(0.2))
        with store.lock(name):
            input("holding\\n")
        """
    with server("redis") as url, redis.Redis.from_url(url) as client:
        pid, child = client.info()["process_id"], python(url, code)
        assert child.stdout.readline() == "holding\n"
        with frozen(pid):
            child.communicate("\n", PATIENCE)
    assert child.returncode == 0
