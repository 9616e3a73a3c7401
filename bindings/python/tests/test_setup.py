# SPDX-License-Identifier: MIT
"""The default store, lazy stores, and use in an application's tests."""

import asyncio
import os
import pickle
import threading
import time
from datetime import datetime

import pytest
from freezegun import freeze_time

import holdfast
from support import PATIENCE


@holdfast.once("made at import", keep=3600)
def first(value):
    return value


@pytest.mark.parametrize("value", [1, 2])
def test_the_fixture_is_a_fresh_store(holdfast_store, value):
    assert first(value) == first(0) == value


@pytest.mark.parametrize("reentrant", [False, True])
def test_existing_locks_follow_the_default_store(holdfast_store, reentrant):
    lock = holdfast.lock("a", reentrant=reentrant)
    with holdfast.configure("sqlite:second.db") as second, lock:
        assert second.holder("a") and not holdfast_store.holder("a")
        assert not pickle.loads(pickle.dumps(lock)).acquire(False)
    holdfast.default_store = holdfast_store
    with lock:
        assert holdfast_store.lock("a", reentrant=reentrant).acquire(False) == reentrant


def test_the_store_file_names_the_default(monkeypatch, tmp_path):
    monkeypatch.setenv("HOLDFAST_STORE", "")
    monkeypatch.setenv("HOLDFAST_STORE_FILE", str(tmp_path / "store"))
    with pytest.raises(holdfast.InvalidArgument, match="store file"):
        holdfast.Store()
    (tmp_path / "store").write_text(f"# ours\nsqlite://{tmp_path}/named.db\n")
    with holdfast.Store() as store:
        assert store.url.endswith("/named.db")


@pytest.mark.skipif(os.path.lexists("/etc/holdfast/store"), reason="it would use this machine's store")
def test_a_store_must_be_named(monkeypatch):
    monkeypatch.setenv("HOLDFAST_STORE", "")
    with pytest.raises(holdfast.InvalidArgument, match="HOLDFAST_STORE is set but empty"):
        holdfast.Store()
    monkeypatch.delenv("HOLDFAST_STORE")
    with pytest.raises(holdfast.InvalidArgument, match="HOLDFAST_STORE=sqlite:"):
        holdfast.Store("", lazy=True).lock("a", timeout=3600).acquire()


@pytest.mark.parametrize("acquire", [lambda lock: lock.acquire(), lambda lock: asyncio.run(lock.acquire_async())])
def test_a_lazy_store_honours_the_timeout(monkeypatch, tmp_path, acquire):
    repair = threading.Timer(0.2, monkeypatch.setenv, ["HOLDFAST_STORE", os.environ["HOLDFAST_STORE"]])
    monkeypatch.setenv("HOLDFAST_STORE", f"redis+unix://{tmp_path}/absent")
    with holdfast.Store(lazy=True) as store:
        begun = time.monotonic()
        with freeze_time("2024-01-01"), pytest.raises(holdfast.Unreachable):
            acquire(store.lock("a", timeout=0.5))
        assert time.monotonic() - begun >= 0.5
        repair.start()
        assert acquire(store.lock("a", timeout=PATIENCE))


def test_a_job_keeps_its_period_while_the_store_is_down(monkeypatch, tmp_path):
    repair = threading.Timer(3, monkeypatch.setenv, ["HOLDFAST_STORE", os.environ["HOLDFAST_STORE"]])
    monkeypatch.setenv("HOLDFAST_STORE", f"redis+unix://{tmp_path}/absent")
    with holdfast.Store(lazy=True) as store:
        begun = time.time()
        repair.start()
        with store.once("a", every=1, timeout=PATIENCE) as job:
            assert abs(datetime.strptime(job.period, "%Y-%m-%dT%H:%M:%S%z").timestamp() - begun) < 2


def test_all_has_its_members_timeout_even_under_freezegun(local):
    both = local.all("a", local.lock("b", timeout=0.1))
    with freeze_time("2024-01-01"), local.lock("b"):
        assert not both.acquire() and not asyncio.run(both.acquire_async())


def test_a_memory_store_cannot_be_pickled():
    with holdfast.Store("memory:") as store, pytest.raises(TypeError, match="no other process"):
        pickle.dumps(store.lock("a"))


def test_a_semaphore_is_locked_without_a_free_permit(store, name):
    with store.semaphore(name, 2) as semaphore:
        assert not semaphore.locked()
        with semaphore:
            assert semaphore.locked()
