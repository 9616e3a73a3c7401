# SPDX-License-Identifier: MIT
"""The wheel, the command, the demo and the manual."""

import importlib.metadata
import os
import re
import sqlite3
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

import holdfast
from manual import examples_of
from support import PATIENCE, ROOT

PAGES = ("docs/guide/python.md", "bindings/python/README.md")
EXAMPLE_PAGES = (*PAGES, "bindings/python/examples/README.md")
EXAMPLE_IDS, EXAMPLES = zip(*(example for page in EXAMPLE_PAGES for example in examples_of(page)))


def output(*command, **options):
    return subprocess.check_output(command, text=True, timeout=120, **options)


def test_metadata():
    assert holdfast.__version__ == importlib.metadata.version("holdfast-locks").partition("rc")[0]
    assert Path(holdfast.__file__).with_name("py.typed").exists()


def test_one_sqlite_in_the_process():
    maps = output(sys.executable, "-c", "import holdfast, sqlite3; print(open('/proc/self/maps').read())")
    assert len(set(re.findall(r"/\S*libsqlite3\S*", maps))) == 1


def test_the_client_libraries_come_from_the_wheel(url):
    maps = output(
        sys.executable, "-c", f"import holdfast; holdfast.Store({url!r}); print(open('/proc/self/maps').read())"
    )
    libraries = re.findall(r"/\S*/lib(?:hiredis|pq|mariadb)\S*", maps)
    assert {Path(library).parent.name for library in libraries} <= {"holdfast_locks.libs", "lib"}
    entry_points = importlib.metadata.distribution("holdfast-locks").entry_points
    if any(entry.group == "console_scripts" for entry in entry_points):
        assert libraries
    else:  # a portable wheel, whose script is the command itself, has them inside its own library
        assert not libraries


def test_the_command_shares_locks(local, name):
    with local.lock(name):
        assert subprocess.run(["holdfast", "run", "-n", name, "--", "true"]).returncode == 75


def test_the_job_inherits_nothing_from_python(name):
    job = ["sh", "-c", 'grep SigIgn /proc/self/status; echo "$LC_CTYPE"']
    env = {key: value for key, value in os.environ.items() if not key.startswith(("LC_", "LANG"))}
    assert output("holdfast", "run", name, "--", *job, env=env) == output(*job, env=env)


@pytest.mark.parametrize("example", EXAMPLES, ids=EXAMPLE_IDS)
def test_example_of_the_manual(example):
    for library in "sqlalchemy", "prometheus_client":
        if library in example:
            pytest.importorskip(library)
    if "def test_" in example:
        Path("test_example.py").write_text(example)
        env = {**os.environ, "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}  # the plugins of the frameworks are slow to load
        output(sys.executable, "-m", "pytest", "-W", "error", "-p", "holdfast.testing", "test_example.py", env=env)
    else:
        output(sys.executable, "-W", "error", "-c", example)


@pytest.mark.parametrize("page", PAGES)
def test_each_block_of_the_guide_is_an_example(page):
    (installation,) = examples_of(page, "sh")
    assert (ROOT / page).read_text("utf-8").count("```") == 2 * len([installation, *examples_of(page)])


def test_a_leader_releases_on_sigterm(python, redis_url, name):
    (handler,) = [example for example in EXAMPLES if "SIGTERM" in example]
    leader = python(redis_url, handler + "with store.lock(name):\n print('leading')\n while True: time.sleep(0.1)")
    assert leader.stdout.readline() == "leading\n"
    leader.terminate()
    with holdfast.Store(redis_url, server_timeout=10) as store:
        assert leader.wait(PATIENCE) == 143 and not store.holder(name)


def test_settlement_on_the_tables_of_the_c_ledger(url, monkeypatch):
    demo = ROOT / "examples/settlement"
    requests = (demo / "requests.csv").read_text().splitlines(keepends=True)[:101]
    Path("requests.csv").write_text("".join(requests))
    schema = re.search(r"schema\[\] = \{(.*?)NULL\};", (demo / "ledger.c").read_text(), re.S)[1]
    monkeypatch.setenv("HOLDFAST_STORE", url)
    with closing(sqlite3.connect("ledger.db")) as db:
        db.executescript(schema.replace('",', ";").replace('"', ""))
        output(sys.executable, ROOT / "bindings/python/examples/settlement.py", "requests.csv", "ledger.db")
        charged = [order for (order,) in db.execute("SELECT id FROM settlement_entries ORDER BY id")]
    assert charged == sorted({line.split(",")[1] for line in requests[1:]})


@pytest.mark.parametrize("imports", ["normal", "all"])
def test_python_loads_its_own_openssl_and_sqlite_first(imports):
    """Otherwise a Python from conda would get the system's older one, and lose ssl and hashlib."""
    code = "import holdfast, sys; holdfast.lock; print(*sys.modules)"
    modules = output(sys.executable, "-X", f"lazy_imports={imports}", "-c", code).split()
    assert max(modules.index("_ssl"), modules.index("_sqlite3")) < modules.index("holdfast._native")


def test_blocking_locks_import_no_asyncio():
    code = "import holdfast, sys\nwith holdfast.lock('a'): print(*sys.modules)"
    assert "asyncio" not in output(sys.executable, "-c", code).split()
