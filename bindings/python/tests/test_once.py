# SPDX-License-Identifier: MIT
import asyncio
import json
import os
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta, timezone
from zoneinfo import ZoneInfo

import pytest

import holdfast
from holdfast._options import Spec
from support import BUILD, PATIENCE, in_loop, until, until_async, waiting


def test_later_callers_get_the_first_result(store, other, name):
    result = bytes(range(256)) * 256
    with store.once(name, request=b"a\0b", keep=3600) as job:
        assert not job.done
        assert job.fence > 0
        job.result = result
    with other.once(name, request=b"a\0b", keep=3600) as job:
        assert (job.done, job.result, job.done_by.pid) == (True, result, os.getpid())
    with pytest.raises(holdfast.Mismatch):
        other.once(name, request=b"a\x00c", keep=3600).__enter__()


@in_loop
async def test_the_next_task_takes_over_after_a_failure(store, name):
    calls = []

    @store.once(name, keep=3600)
    async def work():
        calls.append(None)
        if len(calls) == 1:
            raise KeyError
        return b"paid"

    results = await asyncio.gather(*(work() for _ in range(8)), return_exceptions=True)
    assert (len(calls), results.count(b"paid")) == (2, 7)


def test_threads_share_a_decorator(local, name):
    calls = []
    with ThreadPoolExecutor(8) as pool:
        assert set(pool.map(local.once(name, keep=3600)(calls.append), range(30))) == {b""}
    assert len(calls) == 1


def test_failures_and_exits_count_as_tries(local, name):
    once = local.once(name, tries=2, keep=3600)
    for error in KeyError, SystemExit:
        with pytest.raises(error), once:
            raise error
    with pytest.raises(holdfast.GaveUp):
        once.__enter__()


def test_a_lost_job_is_not_marked(local, name):
    with pytest.raises(holdfast.LockLost), local.once(name, keep=3600):
        local.break_lock(name)
    with local.once(name, keep=3600) as job:
        assert not job.done


@in_loop
async def test_one_success_per_period(store, name):
    once, runs = store.once(name, every=timedelta(seconds=0.5)), []
    while len(runs) < 3:
        async with once as job:
            if not job.done:
                runs.append(job.period)
                job.result = job.period
        assert job.result == job.period
        await asyncio.sleep(0.05)
    assert len(set(runs)) == 3


@pytest.mark.parametrize("zone", [ZoneInfo("Pacific/Kiritimati"), timezone(timedelta(hours=-11.5)), UTC])
def test_the_zone_and_the_offset(local, name, zone):
    now = datetime.now(zone)
    with local.once(name, every="day", zone=zone, offset=timedelta(hours=now.hour - 12)) as job:
        assert job.period == str(now.date())
    with pytest.raises(ValueError, match="every"):
        local.once(name, zone=zone, keep=3600)


def test_force_runs_done_work_again(store, name):
    calls = []

    def work():
        calls.append(None)
        return len(calls)

    async def work_async():
        return work()

    assert [store.once(name, force=force, keep=3600)(work)() for force in (False, False, True, False)] == [1, 1, 2, 2]
    assert asyncio.run(store.once(name, force=True, keep=3600)(work_async)()) == 3


def test_force_ends_no_run(store, other, name):
    with store.once(name, keep=3600), pytest.raises(holdfast.Busy):
        other.once(name, force=True, timeout=0.2, keep=3600).__enter__()


def queued(store):
    """The waiters that the store has. The client's own gauge counts them before their first request."""
    listed = subprocess.check_output([BUILD / "cli/holdfast", "ls", "--json", "--store", store.url])
    return sum(lock["waiting"] for lock in json.loads(listed)["locks"])


@pytest.mark.parametrize("awaited", [False, True])
def test_force_waits_in_line(local, name, awaited):
    async def work():
        return "again"

    forced = local.once(name, force=True, fair=True, timeout=PATIENCE, keep=3600)
    with (
        holdfast.Store(local.url) as other,
        ThreadPoolExecutor() as pool,
        local.once(name, fair=True, keep=3600) as job,
    ):
        job.result = "first"
        first = pool.submit(asyncio.run, forced(work)()) if awaited else pool.submit(forced(lambda: "again"))
        until(lambda: queued(local) == 1)
        later = pool.submit(other.once(name, fair=True, timeout=PATIENCE, keep=3600)(lambda: "not forced"))
        until(lambda: queued(local) == 2)
    assert first.result() == later.result() == "again"


@in_loop
async def test_a_cancelled_force_leaves_the_line_and_the_mark(store, other, name):
    async with store.once(name, keep=3600) as job:
        forced = asyncio.create_task(other.once(name, force=True, keep=3600).__aenter__())
        await until_async(lambda: waiting(other))
        forced.cancel()
        await asyncio.wait([forced])
        assert forced.cancelled() and not waiting(other)
        job.result = "first"
    assert other.once(name, keep=3600)(lambda: "second")() == "first"


def test_a_signal_or_a_close_ends_the_wait_of_force(local, name, python):
    code = """
        def when_waiting(action):
            while "holdfast_client_waiting 0" in store.metrics():
                time.sleep(0.01)
            action()
        for action in lambda: os.kill(os.getpid(), signal.SIGINT), store.close:
            threading.Thread(target=when_waiting, args=[action]).start()
            try:
                store.once(name, force=True, keep=3600).__enter__()
            except BaseException as error:
                print(type(error).__name__)
        """
    with local.once(name, keep=3600):
        assert python(None, code).communicate(timeout=PATIENCE)[0].split() == ["KeyboardInterrupt", "Closed"]


def test_a_named_period_is_made_up_once(store, name, caplog):
    for done in False, True:
        with store.once(name, every="quarter", period="2020-Q2", keep=366 * 86400) as job:
            assert (job.period, job.done) == ("2020-Q2", done)
    assert caplog.text.count("may have been done before") == 1
    with pytest.raises(holdfast.InvalidArgument, match="the current one is"):
        store.once(name, every="quarter", period="2020-04")


def test_closing_waits_for_a_record_that_was_blocked(url, store, name):
    record = Spec("mutex", f"#holdfast-job:{name}".encode(), derived=True)
    blocker = holdfast.Lock([(store._connection, record)], wait_ms=0, on_lost=None, reentrant=False)
    blocker.acquire()
    with holdfast.Store(url) as one_shot, one_shot.once(name, every="day"):
        threading.Timer(2, blocker.release).start()
    listed = subprocess.run([BUILD / "cli/holdfast", "show", "--store", url, name], capture_output=True, text=True)
    assert "last success: period" in listed.stdout
