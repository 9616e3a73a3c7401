# SPDX-License-Identifier: MIT
"""A test that asks for `url`, `store` or `other` runs on each store of $HF_STORES."""

import functools
import gc
import os
import shutil
import subprocess
import sys
import textwrap
import uuid
from contextlib import ExitStack, closing

import pytest

import holdfast
from holdfast._guards.transactions import sweep
from support import server

STORES = os.environ.get("HF_STORES", "sqlite redis postgresql zookeeper mysql etcd").split()


def pytest_collection_finish():
    """Without the freeze, each gc.collect() of a test would walk through all frameworks."""
    if "sqlalchemy" in sys.modules:
        holdfast.setup_sqlalchemy()
    gc.freeze()


@pytest.fixture(autouse=True)
def private_default_store(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    if sys.platform == "win32":  # it has no SQLite store, and child processes must share this one
        monkeypatch.setenv("HOLDFAST_STORE", f"{os.environ['HF_SERVER_REDIS']}?prefix={uuid.uuid4().hex}:")
    else:
        monkeypatch.setenv("HOLDFAST_STORE", f"sqlite://{tmp_path}/locks.db")


@pytest.fixture(autouse=True)
def no_sweep(monkeypatch):
    """It comes at random, and would disturb a test that counts or interrupts statements."""
    monkeypatch.setattr(sweep, "draw", lambda rows: 0)


@pytest.fixture(scope="session")
def redis_url():
    with server("redis") as url:
        yield url


@pytest.fixture(scope="session", params=STORES)
def url(request, tmp_path_factory):
    if request.param == "sqlite":
        yield f"sqlite://{tmp_path_factory.mktemp('store')}/locks.db"
    elif request.param == "memory":
        yield "memory:"
    else:
        with server(request.param) as url:
            yield url


@pytest.fixture
def store(url):
    with holdfast.Store(url, server_timeout=10) as store:
        yield store


@pytest.fixture
def other(url):
    with holdfast.Store(url, note="the other", server_timeout=10) as store:
        yield store


@pytest.fixture
def local():
    """The embedded store, for behaviour that does not depend on the store."""
    with holdfast.Store(server_timeout=10) as store:
        yield store


@pytest.fixture
def name():
    return f"order:{uuid.uuid4().hex}"


@pytest.fixture(scope="session")
def url_of():
    with ExitStack() as stack:
        yield functools.cache(lambda dialect: stack.enter_context(server(dialect)).partition("?")[0])


@pytest.fixture(scope="session")
def installed(url_of, tmp_path_factory):
    """Install the guards once through each way, and return the URL or file."""
    from databases import DIALECTS, Bank

    @functools.cache
    def install(way):
        dialect = DIALECTS[way.split("-")[0]]
        url = str(tmp_path_factory.mktemp("bank") / "bank.db") if dialect == "sqlite" else url_of(dialect)
        with closing(Bank(way, url)) as bank:
            bank.outside("CREATE TABLE IF NOT EXISTS account(id INT PRIMARY KEY, balance INT)")
            holdfast.install_guards(bank.db)
            holdfast.prune_guards(bank.db)  # it raises if a transaction was left open
        return url

    return install


@pytest.fixture
def bank(request, installed):
    """The tests choose its drivers with databases.only()."""
    from databases import Bank

    url = installed(request.param)
    with closing(Bank(request.param, url if "://" in url else shutil.copy(url, "bank.db"))) as bank:
        bank.outside("DELETE FROM account", "INSERT INTO account VALUES(1, 0)")
        yield bank


@pytest.fixture
def python(name, tmp_path):
    """Start a script in which `store` and `name` are defined."""

    def start(url, code):
        script = tmp_path / "script.py"
        script.write_text(
            "import os, signal, sys, threading, time, holdfast\n"
            "signal.signal(signal.SIGINT, signal.default_int_handler)\n"
            f"store, name = holdfast.Store({url!r}, server_timeout=10), {name!r}\n" + textwrap.dedent(code)
        )
        process = subprocess.Popen(
            [sys.executable, "-u", script], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
        )
        stack.enter_context(process)
        stack.callback(process.kill)
        return process

    with ExitStack() as stack:
        yield start
