# SPDX-License-Identifier: MIT
"""The wheel for Windows under Wine, in conda-forge's Python: its tests, and its locks against a rival on Linux."""

import itertools
import os
import re
import subprocess
import time
from contextlib import contextmanager
from pathlib import Path

import pytest
import redis

from python_wheels import BUILD, ROOT, prepare, wheel_for

HERE = Path(__file__).with_name("python")
PATIENCE = 120
CONTENDERS = 14  # the threads and tasks of python/contender.py


def on_drive(path):
    return "Z:" + str(path).replace("/", "\\")


class WindowsPython:
    """A Python that imports the package from the folder `site`."""

    def __init__(self, home, site):
        self.command = [ROOT / "scripts/tools/wine", Path(home, "python.exe")]
        self.site = site

    def install_wheel(self):
        """pip runs on Linux, because on Windows it calls CopyFile2(), which Wine 8 lacks."""
        pip = [prepare("scripts/tools/python-tools") + "/pip", "install", "--no-index", "--no-compile"]
        prepare(*pip, "--platform", "win_amd64", "--target", self.site, "--no-deps", wheel_for("x86_64-windows-gnu"))

    @contextmanager
    def start(self, *arguments, **env):
        """Python takes no other standard streams than pipes from Linux."""
        path = f"{on_drive(self.site)};{on_drive(HERE)}"
        env = {**os.environ, "PYTHONPATH": path, "PYTHONPYCACHEPREFIX": on_drive(BUILD / "windows-bytecode"), **env}
        env.pop("PYTEST_DISABLE_PLUGIN_AUTOLOAD", None)
        env.pop("PYTHONDONTWRITEBYTECODE", None)
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        with subprocess.Popen([*self.command, *arguments], cwd=ROOT, env=env, errors="replace", **pipes) as process:
            try:
                yield process
            finally:
                process.kill()

    def run(self, *arguments, **env):
        with self.start(*arguments, **env) as process:
            return finish(process, 30 * PATIENCE)


def finish(process, timeout):
    said = process.communicate(timeout=timeout)[0]
    assert process.returncode == 0, said[-30000:]
    return said


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    python = WindowsPython(prepare("scripts/tools/other-python", "windows"), tmp_path_factory.mktemp("site"))
    python.install_wheel()
    return python


@pytest.mark.parametrize("tests", ["tests/shipping/laptops/python/on_windows.py", "bindings/python/tests"])
def test_the_tests_pass(python, server, tests):
    options = "-q -rfEs -c bindings/python/pyproject.toml -p no:cacheprovider -p skips_on_windows".split()
    said = python.run(
        *["-m", "pytest", *options, "--confcutdir=tests/shipping/laptops", "-o", "faulthandler_timeout=150", tests],
        HF_QUICK="1",
        HF_STORES="memory redis postgresql",
        HF_SERVER_REDIS=server("redis"),
        HF_SERVER_POSTGRESQL=server("postgresql"),
    )
    passed, *left_out = re.findall(r"(\d+) (?:passed|skipped)", said.splitlines()[-1])
    print(f"\n{tests} under Wine: {passed} pass, and {sum(map(int, left_out))} do not apply")


def overlaps(log):
    """Counts the entries that were made while another contender was inside."""
    inside, count = set(), 0
    for step, who in log:
        count += step == "enter" and bool(inside)
        inside.add(who) if step == "enter" else inside.remove(who)
    return count


def enter_from_linux(url, name):
    job = 'for step in enter leave; do redis-cli -u "$0" rpush "$1:log" "$step linux" >/dev/null; done'
    command = [BUILD / "cli/holdfast", "run", "--store", url, "--server-timeout", "30s", "--fair", name, "--"]
    subprocess.run([*command, "sh", "-ec", job, url, name], check=True, timeout=PATIENCE)


def contend(python, url, name, mode):
    """Returns the log of all contenders. The rival on Linux enters 30 times once those on Windows are all at work."""

    def log():
        return [entry.split() for entry in client.lrange(f"{name}:log", 0, -1)]

    with redis.Redis.from_url(url, decode_responses=True) as client:
        with python.start(on_drive(HERE / "contender.py"), url, name, mode) as process:
            deadline = time.monotonic() + PATIENCE
            while len({who for _, who in log()}) < CONTENDERS and process.poll() is None:
                assert time.monotonic() < deadline
                time.sleep(0.1)
            for _ in range(30):
                enter_from_linux(url, name)
            client.set(f"{name}:stop", 1)
            finish(process, PATIENCE)
        return log()


def test_threads_and_tasks_exclude_a_rival_on_linux(python, server, name):
    log = contend(python, server("redis"), name, "lock")
    turns_of_linux = sum(is_linux for is_linux, _ in itertools.groupby(who == "linux" for _, who in log))
    assert overlaps(log) == 0 and turns_of_linux >= 15 and len({who for _, who in log}) == CONTENDERS + 1
    print(f"\nPython under Wine against Linux: {len(log) // 2} sections, 0 overlaps")


def test_without_the_lock_the_log_shows_overlaps(python, server, name):
    assert overlaps(contend(python, server("redis"), name, "no-lock")) > 0
