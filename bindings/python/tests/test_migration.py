# SPDX-License-Identifier: MIT
"""The manual's replacements for flock and for Python's libraries, as its pages spell them."""

import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import redis

import holdfast
from manual import RECIPES, example_with
from support import PATIENCE, ROOT, is_free, until


def replacements(old):
    """Return the pieces of code in the second cell of the row whose first cell contains `old`."""
    rows = re.findall(r"^\| (.*) \| (.*) \|$", (ROOT / RECIPES).read_text("utf-8"), re.M)
    (cell,) = [second for first, second in rows if old in first]
    return re.findall(r"`(.*?)`", cell)


def evaluate(old, store, position=0, **variables):
    """The store stands in for the module, whose functions would use the default store."""
    return eval(replacements(old)[position], {"holdfast": store, "store": store, **variables})


@pytest.fixture(params=["", "?layout=plain"])
def url(request, redis_url):
    return redis_url + request.param


@pytest.fixture
def redis_py(redis_url):
    with redis.Redis.from_url(redis_url) as client:
        yield client


def test_a_lease_excludes_redis_py_and_is_extended(store, redis_py, name):
    with evaluate("blocking_timeout", store, name=name) as lock:
        assert not redis_py.lock(name).acquire(blocking=False) and 0 < redis_py.ttl(name) <= 30
        evaluate("extend", store, lock=lock, n=600)
        evaluate("extend", store, 1, lock=lock)
        assert redis_py.ttl(name) > 300
    assert redis_py.lock(name, timeout=30).acquire(blocking=False)


def test_a_detached_lock_outlives_its_process(python, url, store, redis_py, name):
    def queue():
        code = f"""
            lock = store.lock(name, lease=3600)
            if lock.acquire(blocking=False):
                {replacements("left to expire")[0]}
                print(token)
        """
        return python(url, code).communicate(timeout=PATIENCE)[0].strip()

    token = queue()
    assert token and not queue() and redis_py.ttl(name) > 3000
    evaluate("a release in another process", store, token=token)
    assert queue()


def test_a_minimum_hold_outlives_its_process(python, url, redis_py, name):
    assert python(url, "with store.lock(name, min_hold=3600): pass").wait(PATIENCE) == 0
    assert redis_py.ttl(name) > 3000


def test_a_labelled_lock_is_seen_and_reset(store, other, name):
    busy, lost = (evaluate("LockError", holdfast, position) for position in range(2))
    with pytest.raises(lost), evaluate("get_owner_id", store, name=name, label="worker 1"):
        assert evaluate("get_owner_id", other, 1, name=name) == "worker 1"
        with pytest.raises(busy), other.lock(name, timeout=0):
            pytest.fail("entered")
        evaluate("reset()", other, name=name)
        assert is_free(other, name)


def test_only_the_owner_reenters_a_file_lock(local, name):
    lock = evaluate("FileLock", local, name=name)
    with lock, lock, ThreadPoolExecutor() as pool:
        assert pool.submit(lock.acquire, timeout=0.01).result(PATIENCE) is False


def test_shared_locks_keep_an_exclusive_one_out(local, name):
    first, second, exclusive = (evaluate("LOCK_SH", local, position, name=name) for position in (0, 0, 1))
    with first, second, ThreadPoolExecutor() as pool:
        assert not pool.submit(exclusive.acquire, blocking=False).result(PATIENCE)
    assert exclusive.acquire(blocking=False)


def test_a_semaphore_admits_its_number(local, name):
    admitted = [evaluate("BoundedSemaphore", local, name=name, n=2).acquire(blocking=False) for _ in range(3)]
    assert admitted == [True, True, False]


@pytest.mark.parametrize("rival", ["flock report.lock", "holdfast run nightly/report --"])
def test_a_script_with_both_locks_yields_to_either(rival):
    script = example_with("flock -n", "docs/guide/migration.md", "sh").replace("-- report", "-- echo ran >>log")
    with subprocess.Popen([*rival.split(), "tee", "held"], stdin=subprocess.PIPE):
        until(Path("held").exists)
        assert subprocess.run(script, shell=True, timeout=PATIENCE).returncode != 0
    subprocess.run(script, shell=True, timeout=PATIENCE, check=True)
    assert Path("log").read_text() == "ran\n"
