# SPDX-License-Identifier: MIT
"""The metrics and the log of locks. test_outcomes.py has those of transactions."""

import asyncio
import gc
import json
import pickle
import socket
import uuid
import weakref
from concurrent.futures import ThreadPoolExecutor

import pytest

import holdfast
from holdfast._metrics import throttle
from holdfast._metrics.metric_table import FAMILIES
from holdfast._metrics.prefixes import label_of
from support import PATIENCE, ROOT, by_label, figure, in_loop, until, until_async


@pytest.fixture
def unreachable():
    with socket.socket() as refusing:
        refusing.bind(("127.0.0.1", 0))
        with holdfast.Store(f"redis://127.0.0.1:{refusing.getsockname()[1]}", lazy=True) as store:
            yield store


def test_a_scrape_connects_nothing(unreachable):
    metrics = pickle.loads(pickle.dumps(unreachable.metrics()))
    assert isinstance(metrics, str) and metrics.endswith("\n# EOF\n")
    assert {sample.value for family in metrics.families for sample in family.samples} == {0}
    with pytest.raises(KeyError, match="no series"):
        metrics.value("holdfast_client_acquires_total")


def test_threads_that_wait_show_under_their_prefix(local):
    with ThreadPoolExecutor(5) as pool, local.lock("hot:1"):
        for _ in range(5):
            pool.submit(local.lock("hot:1", timeout=PATIENCE)(lambda: None))
        until(lambda: by_label(local, "prefix_waiting") == {"hot": 5})
        assert figure(local, "waiting") == 5 and figure(local, "held") == 1
    assert by_label(local, "prefix_waits") == {"hot": 6} and not by_label(local, "prefix_waiting")
    assert figure(local, "wait_seconds_bucket", le="1073.741824") == figure(local, "hold_seconds_count") == 6


def test_the_work_of_the_library_shows(url):
    with holdfast.Store(url, watchdog=3, server_timeout=10) as store, holdfast.Store(url, server_timeout=10) as other:
        name, is_redis = f"hot:{uuid.uuid4().hex}", url.startswith("redis:")
        with ThreadPoolExecutor(1) as pool, store.lock(name):
            pool.submit(other.lock(name, timeout=PATIENCE)(lambda: None))
            until(lambda: figure(store, "renewed_total") and figure(other, "waiting"))
            if is_redis:  # a waiter repeats its attempt once it has subscribed
                until(lambda: by_label(other, "requests")["attempt"] > 1)
        assert by_label(store, "requests").keys() == {"attempt", "release", "renew"}
        assert by_label(other, "prefix_wait_seconds")["hot"] > 0
        if is_redis:
            until(lambda: figure(other, "notifications_total"))


def test_each_figure_of_the_library_has_its_metric(local):
    """A figure under another name would leave its metric at 0."""
    with local.lock("hot:1"):
        figures = {family for family, _ in local._connection.client().figures()}
    counted_in_python = {"transactions", "take_overs"}
    assert figures == FAMILIES.keys() - counted_in_python


@in_loop
async def test_a_task_that_waits_and_is_cancelled(local):
    async with local.lock("hot:1"):
        task = asyncio.ensure_future(local.lock("hot:1").acquire_async(timeout=PATIENCE))
        await until_async(lambda: by_label(local, "prefix_waiting") == {"hot": 1})
        task.cancel()
        await asyncio.wait([task])
    assert by_label(local, "acquires") == {"acquired": 1, "cancelled": 1}


def test_one_call_of_the_main_thread_is_one_acquire(local):
    """Right after a grant, that thread makes a separate attempt before it waits."""
    for _ in range(5):
        with local.lock("a", reentrant=True) as lock, lock:
            assert not local.lock("a").acquire(timeout=0.02)
    assert by_label(local, "acquires") == {"acquired": 5, "reentered": 5, "busy": 5}


def test_an_outage_shows_before_the_store_is_open(unreachable):
    with ThreadPoolExecutor() as pool:
        call = pool.submit(unreachable.lock("order:1").acquire, timeout=PATIENCE)
        until(lambda: figure(unreachable, "request_errors_total"))
        assert figure(unreachable, "waiting") == figure(unreachable, "unanswered_acquires") == 1
        assert by_label(unreachable, "prefix_waiting") == {"order": 1}
        unreachable.close()
        assert isinstance(call.exception(), holdfast.Closed)
    assert by_label(unreachable, "acquires") == {"failed": 1} and figure(unreachable, "waiting") == 0


@pytest.mark.parametrize("closes", [True, False])
def test_the_process_keeps_the_counts_of_a_store_that_is_gone(closes):
    gc.collect()
    before, store = figure(holdfast, "released_total"), holdfast.Store(lazy=True)
    with store.lock("a"):
        pass
    if closes:
        store.close()
    assert by_label(store, "prefix_waits") == {"a": 1}
    meter = weakref.ref(store._connection.meter())
    del store
    gc.collect()
    assert figure(holdfast, "released_total") == before + 1 and meter() is None


def test_many_stores_and_names_make_few_series(python):
    script = """
        def report():
            (waits,) = [each.samples for each in holdfast.metrics().families if each.name.endswith("prefix_waits")]
            print(len(waits), waits[0].value, waits[-1].labels["prefix"] == "hot")
        for number in range(100):
            with holdfast.Store("memory:") as brief, brief.lock(f"{number}"):
                pass
        with store.lock("hot"):
            report()
            store.lock("hot").acquire(timeout=1.1)
        report()
    """
    assert python("memory:", script).stdout.read().splitlines() == ["21 81 False", "22 81 True"]


def test_the_labels_are_those_of_all_clients():
    cases = json.loads((ROOT / "tests/clients/vectors/prefixes.json").read_bytes())
    assert [label_of(case["name"].encode()) for case in cases] == [case["label"] for case in cases]


@pytest.mark.parametrize(
    "name", [b"\xc3\xa9\xff\\:1", b"\xed\xa0\x80", b"a" + b"\x80" * 70, b"\xff" * 70], ids=range(4)
)
def test_a_name_that_is_not_text_has_the_label_of_the_c_library(name):
    with holdfast.Store("memory:") as store, store.lock(name):
        assert by_label(store, "prefix_waits") == {label_of(name): 1}


def lose(store, rival, name):
    with pytest.raises(holdfast.LockLost), store.lock(name):
        rival.break_lock(name)


def test_losses_are_logged_without_a_flood(local, caplog, monkeypatch):
    with holdfast.Store(server_timeout=10) as operator:
        for _ in range(13):
            lose(local, operator, "a\nb")
        assert len(caplog.messages) == 10 and r"the lock 'a\nb' was lost" in caplog.messages[0]
        monkeypatch.setattr(throttle, "_PERIOD_MS", 0)
        lose(local, operator, "c")
    assert caplog.messages[-1].endswith("(similar lines left out: 3)")


def test_a_loss_on_purpose_is_not_logged(local, caplog):
    lose(local, local, "a")
    with pytest.raises(holdfast.LockLost), local.all("a", "b"):
        local.break_lock("b")
    losses = figure(local, "lost_total")
    with pytest.raises(holdfast.LockLost), local.lock("a", lease=0.1):
        until(lambda: figure(local, "lost_total") > losses)
    with pytest.raises(holdfast.LockLost), local.lock("b", max_hold=0.1) as lock:
        lock.lost.wait()
    with pytest.raises(holdfast.Closed), local.lock("a"):
        local.close()
    assert not caplog.messages


def test_a_loss_long_before_max_hold_is_logged(local, caplog):
    operator = holdfast.Store(server_timeout=10)
    with operator, pytest.raises(holdfast.LockLost), local.lock("a", max_hold=3600):
        operator.break_lock("a")
    assert "'a' was lost" in caplog.text
