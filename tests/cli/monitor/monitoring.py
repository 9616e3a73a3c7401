# SPDX-License-Identifier: MIT
"""Helpers and fixtures, which pytest loads as a plugin. The parsers are those of the Prometheus project."""
import contextlib
import ctypes
import os
import pathlib
import urllib.request

import pytest
from prometheus_client import parser as text_format
from prometheus_client.openmetrics import parser as openmetrics

from conftest import pytest_collection_modifyitems, pytest_sessionfinish, sandbox  # noqa: F401
from redis_sandbox import RedisSandbox

ROOT = pathlib.Path(__file__).parents[3]
EXAMPLE = ROOT / "examples" / "prometheus"
RUN_FILE = f"metrics/holdfast-run-{os.geteuid()}.prom"

# Names, and their label values.
HOSTILE = {
    b'a"} 1': 'a"} 1',
    b"new\nline": r"new\x0aline",
    b"\x1b[2J\x07": r"\x1b[2J\x07",
    b"\xfe": r"\xfe",
    b"\xff": r"\xff",
    rb"\xff": r"\x5cxff",
    b"(other)": r"\x28other)",
    "注文".encode(): "注文",
}


class Samples:
    """A parsed exposition. It must have no duplicate series."""

    def __init__(self, text, parser=openmetrics):
        self.families = list(parser.text_string_to_metric_families(text))
        self.all = [sample for family in self.families for sample in family.samples]
        assert len({(s.name, *sorted(s.labels.items())) for s in self.all}) == len(self.all)

    def by(self, label, name):
        return {s.labels[label]: s.value for s in self.all if s.name == "holdfast_" + name}

    def __getitem__(self, name):
        (value,) = [s.value for s in self.all if s.name == "holdfast_" + name]
        return value


def scrape(sandbox, *options, code=0):
    process = sandbox.run("metrics", *options)
    assert process.code == code, process.err
    return Samples(process.out.decode())


def run_samples(sandbox):
    return Samples(sandbox.read(RUN_FILE), text_format)


def start_example(sandbox):
    """Returns the URL of its metrics."""
    return sandbox.start_other(os.environ["HF_BUILD"] + "/examples/metrics").stdout.readline().decode().strip()


def get(url):
    with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(url, timeout=20) as response:
        return response.read().decode()


def queue_up(sandbox, name, count=1, *options):
    waiters = []
    for place in range(1, count + 1):
        waiters.append(sandbox.start("run", *options, name, "sleep", "200"))
        sandbox.await_waiter(name, place)
    return waiters


def add_foreign_locks(server, count):
    """Adds locks as Redisson writes them: lock:0001 and following."""
    server.command("EVAL", """for i = 1, ARGV[1] do
        local key = string.format('lock:%04d', i)
        redis.call('HSET', key, '6f1c1b0e-7d5a-4c1e-9b1a-0123456789ab:1', 1)
        redis.call('PEXPIRE', key, 600000) end""", 0, count)


@contextlib.contextmanager
def many_locks(sandbox, count):
    """Holds locks in this process, under 50 prefixes."""
    library = ctypes.CDLL(os.environ["HF_BUILD"] + "/src/libholdfast.so")
    client, lock = ctypes.c_void_p(), ctypes.c_void_p()
    assert library.hf_open(ctypes.byref(client), sandbox.store.encode(), None, None) == 0
    for i in range(count):
        assert library.hf_mutex(ctypes.byref(lock), client, b"shop%d:order:%d" % (i % 50, i), None, None) == 0
        assert library.hf_acquire(lock, ctypes.c_int64(5000), None, None) == 0
    try:
        yield
    finally:
        library.hf_close(client, ctypes.c_int64(1000))


@pytest.fixture
def redis():
    sandbox = RedisSandbox()
    yield sandbox
    sandbox.close()
