# SPDX-License-Identifier: MIT
"""A counter under real servers. Each test also runs the control without a lock."""

import re
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import httpx
import pytest
from servers import TIMEOUT, celery, concurrently, gunicorn, result_of, uvicorn

from support import server, until, variants

CALLS = 60


@pytest.fixture(params=variants("redis", "sqlite"))
def each_store(request, monkeypatch):
    if request.param == "sqlite":
        yield
    else:
        with server("redis") as url:
            monkeypatch.setenv("HOLDFAST_STORE", url)
            yield


def check_counts(run):
    def count(way):
        Path(way).write_text(f"{0:8}")  # at its final length, or a read without a lock may see it grow
        run(way)
        return int(Path(way).read_text())

    counts = {way: count(way) for way in ("new", "shared", "none")}
    deadline = time.monotonic() + TIMEOUT
    while counts["none"] == CALLS and time.monotonic() < deadline:  # on a busy machine, the calls may not have met
        counts["none"] = count("none")
    print(counts)
    assert 0 < counts["none"] < counts["new"] == counts["shared"] == CALLS


def check_two_workers(http, path):
    pids, deadline = set(), time.monotonic() + TIMEOUT
    while len(pids) < 2:
        assert time.monotonic() < deadline
        pids.update(concurrently(lambda: int(http.get("/").text), 4))
    check_counts(lambda way: concurrently(lambda: http.post(f"{path}?way={way}").raise_for_status(), CALLS))


@pytest.mark.parametrize("worker", ["sync --preload", "gthread --threads 6 --preload", "gevent", "gevent --preload"])
def test_gunicorn(each_store, worker):
    with gunicorn(f"counter:wsgi --workers 2 --worker-class {worker}") as http:
        check_two_workers(http, "/")


def test_uvicorn(each_store):
    with uvicorn("counter_api:app --workers 2") as http:
        check_two_workers(http, "/sync")
        check_two_workers(http, "/async")


@pytest.mark.parametrize("pool", ["prefork --concurrency 3", "gevent --concurrency 12"])
def test_celery(each_store, pool, redis_url):
    def run(way):
        for task in [send("count", way) for _ in range(CALLS)]:
            result_of(task)

    with celery("counter_tasks", f"--pool {pool}", redis_url) as send:
        check_counts(run)


def test_only_sync_dependencies_fill_the_thread_pool(local):
    def queue_up(path, waiters):
        replies = [clients.submit(http.post, f"{path}?way=new") for _ in range(CALLS)]
        until(lambda: re.search(f"^holdfast_client_waiting {waiters}$", http.get("/metrics").json(), re.M))
        return replies

    Path("new").write_text("0")
    with ThreadPoolExecutor(CALLS) as clients, uvicorn("counter_api:app") as http:
        http.get("/")
        with local.lock("new"):
            replies = queue_up("/async", waiters=CALLS)
            assert http.get("/").is_success
        assert all(reply.result().is_success for reply in replies)
        with local.lock("new"):
            queue_up("/sync", waiters=40)
            with pytest.raises(httpx.ReadTimeout):
                http.get("/", timeout=0.5)
