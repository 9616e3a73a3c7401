# SPDX-License-Identifier: MIT
"""What only the package on Windows does. ../test_python_windows.py runs this file under Wine."""

import asyncio
import os
import subprocess
import sys
import threading
import uuid
from datetime import datetime, timedelta
from zoneinfo import ZoneInfo

import pytest

import holdfast


def python(*arguments):
    return subprocess.run([sys.executable, *arguments], input="", capture_output=True, text=True, timeout=120)


@pytest.mark.parametrize("url", ["sqlite:", "sqlite:locks.db"])
def test_without_a_server_the_error_names_the_stores(url):
    with pytest.raises(holdfast.Unsupported) as refusal:
        holdfast.Store(url)
    assert all(store in str(refusal.value) for store in ("memory", "redis", "postgresql"))


def test_the_default_store_falls_back_to_nothing(monkeypatch):
    monkeypatch.delenv("HOLDFAST_STORE", raising=False)
    monkeypatch.setattr(holdfast, "default_store", holdfast.Store(lazy=True))
    with pytest.raises(holdfast.InvalidArgument), holdfast.lock("a"):
        pytest.fail("entered")


def test_a_store_file_may_have_any_name(monkeypatch, tmp_path):
    file = tmp_path / "größe 锁"
    file.write_text(f"# ours\n{os.environ['HF_SERVER_REDIS']}\n")
    monkeypatch.delenv("HOLDFAST_STORE", raising=False)
    monkeypatch.setenv("HOLDFAST_STORE_FILE", str(file))
    with holdfast.Store() as store:
        assert store.url == os.environ["HF_SERVER_REDIS"]


def test_the_command_says_where_it_runs():
    done = python("-m", "holdfast", "--version")
    assert done.returncode == 1 and "needs Linux" in done.stderr and "WSL" in done.stderr


def test_the_file_guard_is_refused(holdfast_store, tmp_path):
    with holdfast.lock("a") as lock:
        for call in lambda: lock.read(tmp_path / "state"), lambda: lock.replace(tmp_path / "state", "new"):
            with pytest.raises(holdfast.Unsupported, match="Windows"):
                call()
    assert not list(tmp_path.iterdir())


def test_the_store_of_the_fixture_serves_this_process_alone(holdfast_store):
    with holdfast.lock("a"), holdfast.Store() as second:
        assert not second.lock("a").acquire(False)
        child = python("-c", "import holdfast; holdfast.lock('a').acquire()")
    assert "holdfast.Unsupported" in child.stderr and "child process" in child.stderr


@pytest.mark.parametrize("key", ["Pacific/Kiritimati", "Pacific/Pago_Pago"])
def test_a_period_has_its_zone(holdfast_store, key):
    """These zones are 25 hours apart. The last seconds of a day count for the next one."""
    zone = ZoneInfo(key)
    with holdfast.once("a", every="day", zone=zone) as job:
        assert job.period in {str((datetime.now(zone) + timedelta(minutes=step)).date()) for step in (-1, 1)}


def test_many_tasks_wait_for_a_job(holdfast_store):
    async def main():
        waits = asyncio.gather(*(holdfast.wait_async("job", timeout=120) for _ in range(50)))
        await asyncio.sleep(0)
        async with holdfast.once("job", keep=3600):
            assert not waits.done()
        await waits

    asyncio.run(main())


def test_a_close_ends_the_wait_for_a_job(holdfast_store):
    holdfast_store.lock("connects now").locked()
    threading.Timer(0.3, holdfast_store.close).start()
    with pytest.raises(holdfast.Closed):
        holdfast.wait("job", timeout=60)


def test_the_selector_loop_works_too():
    """psycopg's async connections need this loop."""

    async def main():
        async with holdfast.Store(os.environ["HF_SERVER_REDIS"]) as store, store.lock("selector") as lock:
            assert not await store.lock("selector").acquire_async(timeout=0.1)
            return lock.fence

    with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
        assert runner.run(main()) > 0


INTERRUPTED = """
import asyncio, ctypes, os, signal, sys, threading, time, holdfast

def press_ctrl_c():
    while "holdfast_client_waiting 0" in store.metrics() and "wait" not in sys.argv[2]:
        time.sleep(0.01)
    time.sleep(0.3)
    os.kill(0, signal.CTRL_C_EVENT)  # the console sends it to its processes, of which this is the only one

ctypes.windll.kernel32.SetConsoleCtrlHandler(None, False)  # a parent may have passed on that Ctrl-C is ignored
store, name = holdfast.Store(os.environ["HF_SERVER_REDIS"], server_timeout=30), sys.argv[1]
threading.Thread(target=press_ctrl_c).start()
try:
    eval(sys.argv[2])
except KeyboardInterrupt:
    print("interrupted", flush=True)
    input()
"""


@pytest.mark.parametrize(
    "call",
    [
        "store.fair(name).acquire()",
        "asyncio.run(store.fair(name).acquire_async())",
        "store.once(name, fair=True, force=True, keep=3600).__enter__()",
        "store.wait(name)",
        "asyncio.run(store.wait_async(name))",
    ],
)
def test_ctrl_c_of_the_console_ends_a_wait_and_leaves_no_waiter(call):
    name, pipes = uuid.uuid4().hex, dict.fromkeys(["stdin", "stdout"], subprocess.PIPE)
    command = [sys.executable, "-c", INTERRUPTED, name, call]
    with holdfast.Store(os.environ["HF_SERVER_REDIS"], server_timeout=30) as store:
        holder = store.fair(name)
        holder.acquire()
        with subprocess.Popen(command, creationflags=subprocess.CREATE_NO_WINDOW, text=True, **pipes) as child:
            deadline = threading.Timer(60, child.kill)
            deadline.start()
            try:
                assert child.stdout.readline() == "interrupted\n"
                holder.release()
                assert store.fair(name).acquire(timeout=10)  # a dead waiter would stay ahead for 30 s
            finally:
                deadline.cancel()
                child.kill()
