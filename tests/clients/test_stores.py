# SPDX-License-Identifier: MIT
"""The three clients together on every store: in a crowd, and 150 ms away."""
import itertools
import json
import os
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

import faults
from harness.link import distant
from workers import BUILD, COMMANDS, HOLDFAST, LANGUAGES, ROOT

sys.path.append(str(ROOT / "tests/faults/matrix"))
from servers import Servers, ports_in  # noqa: E402

STORES = "sqlite redis redis-sentinel redis-cluster redlock zookeeper etcd mysql postgresql kubernetes".split()


@pytest.fixture(params=STORES)
def urls(request):
    with tempfile.TemporaryDirectory(dir=BUILD) as folder:
        os.chmod(folder, 0o755)
        store = request.param
        servers = Servers(store, BUILD, HOLDFAST, Path(folder))
        url = f"sqlite://{folder}/locks.db" if store == "sqlite" else servers.launch()
        url += "?durable=yes" if store == "redlock" else ""
        servers.ports = ports_in(url)
        if store.startswith("redis-"):
            servers.prepare_redis()
        with distant(url, 0.075, servers.announced) as far:
            yield url, far
        servers.stop()


def test_store(urls, start, tmp_path):
    def crowd(url, each):
        watchdog_ms = 300_000 if url.startswith("kubernetes") else 30_000  # each waiter's renewal rewrites one object
        workers, log = [start(language, url, watchdog_ms) for language in LANGUAGES], tmp_path / str(each)
        for worker in workers:
            worker.send("crowd", f"crowd-{each}", each, log)
        for worker in workers:
            worker.receive(600)
        assert log.read_text() == "()" * 3 * each

    near, far = urls
    crowd(near, 67)
    with ThreadPoolExecutor(4) as threads:
        runs = [threads.submit(faults.run, faults.agent_killed, COMMANDS[language], far, 10) for language in LANGUAGES]
        for run in [threads.submit(crowd, far, 7), *runs]:
            run.result()


def check_kinds(url, prefix):
    """The clients pass kinds and options on unchanged, so this speaks to the agent itself."""
    with subprocess.Popen([HOLDFAST, "serve"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as agent:
        ids = itertools.count(1)

        def call(status, op, *names, **members):
            if names:
                members |= {"names": [prefix + name for name in names], "wait": 2000 if status == "BUSY" else 60_000}
            print(json.dumps({"id": next(ids), "op": op, **members}), file=agent.stdin, flush=True)
            reply = json.loads(agent.stdout.readline())
            assert reply["status"] == f"HF_{status}", reply
            return reply

        def release(*grants, **members):
            for grant in grants:
                call("OK", "release", of=grant["id"], **members)

        call("OK", "hello", version=1, pid=os.getpid(), url=url + "?&"["?" in url] + "server-timeout=20s")
        held = [call("OK", "reader", "rw"), call("OK", "reader", "rw"), call("OK", "mutex", "a", "b", lease=25_000)]
        call("BUSY", "writer", "rw")
        call("BUSY", "mutex", "b", "c")
        release(*held)
        release(call("OK", "writer", "rw"), call("OK", "mutex", "b", "c"))
        if url.startswith("redlock"):
            call("EUNSUPPORTED", "once", "job", keep=60_000)
            return
        held = [call("OK", "semaphore", "permits", limit=3, weight=2), call("OK", "mutex", "fair", fair=True)]
        call("BUSY", "semaphore", "permits", limit=3, weight=2)
        release(*held)
        job = {"every": "day", "period": "2020-02-02", "tries": 2, "keep": 366 * 86_400_000}
        release(call("OK", "once", "job", **job))
        release(call("OK", "once", "job", **job), result="2a")
        assert call("DONE", "once", "job", **job)["result"] == "2a"


def test_kinds(urls):
    with ThreadPoolExecutor(2) as threads:
        list(threads.map(check_kinds, urls, ("near-", "far-")))
