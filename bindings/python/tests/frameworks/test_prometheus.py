# SPDX-License-Identifier: MIT
"""The manual's recipe for prometheus_client, in one process and under gunicorn."""

import ctypes
import os
import signal
from concurrent.futures import ThreadPoolExecutor

import httpx
import pytest
from prometheus_client import CollectorRegistry
from prometheus_client.openmetrics import parser as strict_parser
from prometheus_client.parser import text_string_to_metric_families
from servers import gunicorn

import holdfast.prometheus
from support import BUILD, PATIENCE, ROOT, until, variants

SERVICE = f"--pythonpath {ROOT}/tests/clients/monitoring/python service:app"


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The store's file must be elsewhere, because prometheus_client 0.26 takes each *.db here for its own."""
    (folder := tmp_path / "metrics").mkdir()
    monkeypatch.setenv("PROMETHEUS_MULTIPROC_DIR", str(folder))
    return folder


def values_of(families):
    samples = [sample for family in families for sample in family.samples]
    return {(s.name.removeprefix("holdfast_client_"), *s.labels.values()): s.value for s in samples}


def scraper(http):
    """Return a function that reads one series, and checks that no counter has fallen since its last call."""
    last = {}

    def read(*series):
        values = values_of(text_string_to_metric_families(http.get("/metrics").text))
        assert not [key for key in last if key[0].endswith(("_total", "_bucket")) and values[key] < last[key]]
        last.update(values)
        return values.get(series)

    return read


def test_the_text_the_values_and_the_collector_agree(local):
    with local.lock(b'a"b\\\n\xff:1'):
        pass
    metrics, registry = local.metrics(), CollectorRegistry()
    assert values_of(strict_parser.text_string_to_metric_families(metrics)) == values_of(metrics.families)
    registry.register(holdfast.prometheus.Collector())
    name = "holdfast_client_wait_seconds_count"
    assert registry.get_sample_value(name) == holdfast.metrics().value(name) > 0


def without_values(text):
    return sorted(line.rstrip("0123456789") for line in text.splitlines())


def test_the_text_is_that_of_the_c_library():
    library = ctypes.CDLL(str(BUILD / "src/libholdfast.so"), os.RTLD_DEEPBIND)
    text = ctypes.create_string_buffer(65536)
    library.hf_process_metrics(None, ctypes.c_size_t(0), text, ctypes.c_size_t(len(text)))
    assert without_values(holdfast.Store(lazy=True).metrics()) == without_values(text.value.decode())


def test_a_missing_folder_is_refused(monkeypatch):
    monkeypatch.setenv("PROMETHEUS_MULTIPROC_DIR", "missing")
    with pytest.raises(holdfast.InvalidArgument, match="create it"):
        holdfast.prometheus.Collector()


@pytest.mark.parametrize("options", variants("--preload", "--threads 4", "-k gevent", "-k gevent --preload"))
def test_a_worker_that_waits_and_is_killed(folder, local, options):
    with ThreadPoolExecutor() as pool, gunicorn(f"--workers 2 {options} {SERVICE}") as http:
        read = scraper(http)
        with local.lock("hot:1"):
            request = pool.submit(http.get, "/lock?name=hot:1&hold=60000")
            until(lambda: read("prefix_waiting", "hot") == 1)
        until(lambda: read("held") == 1)
        os.kill(local.holder("hot:1").pid, signal.SIGKILL)
        assert isinstance(request.exception(PATIENCE), httpx.TransportError)
        until(lambda: read("held") == 0)
        assert http.get("/lock?name=hot:2").text == "ok"
        until(lambda: read("acquires_total", "acquired") == read("prefix_waits_total", "hot") == 2)


def test_recycled_workers_lose_no_count_and_leave_few_files(folder):
    with gunicorn(f"--workers 2 --preload --max-requests 3 {SERVICE}") as http:
        read = scraper(http)
        for number in range(12):
            assert http.get(f"/lock?name=order:{number}").text == "ok"
            assert read("released_total") <= number + 1
        until(lambda: read("released_total") == read("hold_seconds_count") == 12)
    assert len(list(folder.glob("holdfast-*.json"))) <= 4


def test_a_child_does_not_repeat_the_counts_of_its_parent(folder, python):
    script = """
        import holdfast.prometheus, prometheus_client
        prometheus_client.REGISTRY.register(holdfast.prometheus.Collector())
        with store.lock("parent"):
            if os.fork() == 0:
                store.lock("child").acquire()
                sys.exit()
            os.wait()
            for series in "wait_seconds_count", "held":
                print(prometheus_client.REGISTRY.get_sample_value("holdfast_client_" + series))
    """
    assert python(None, script).stdout.read().split() == ["2", "1"]


def test_the_workers_of_a_process_pool_lose_no_count(folder, python):
    script = """
        import concurrent.futures, multiprocessing, holdfast.prometheus, prometheus_client
        prometheus_client.REGISTRY.register(holdfast.prometheus.Collector())
        def work(number):
            with store.lock(f"order:{number}"):
                pass
        with concurrent.futures.ProcessPoolExecutor(2, multiprocessing.get_context("fork")) as pool:
            list(pool.map(work, range(20)))
        print(prometheus_client.REGISTRY.get_sample_value("holdfast_client_released_total"))
    """
    assert python(None, script).stdout.read().split() == ["20"]
