# SPDX-License-Identifier: MIT
"""Each client's own tests and linter, with its usual tools."""
import glob
import os
import subprocess

import pytest

from workers import CLASSES, CLIENTS, JAVA, QUICK, ROOT

JAVAS = sorted({os.path.realpath(path) for path in glob.glob("/usr/lib/jvm/*/bin/java")}) or ["java"]


@pytest.fixture
def run(tmp_path):
    def run(*argv, cwd=None):
        env = {**os.environ, "HOLDFAST_STORE": f"sqlite://{tmp_path}/locks.db"}
        ended = subprocess.run(argv, cwd=cwd, env=env, capture_output=True, text=True, timeout=900)
        assert ended.returncode == 0, ended.stdout[-8000:] + ended.stderr[-3000:]

    return run


def junit(name):
    return [*JAVA[1:], "-cp", f"{CLASSES}:{CLIENTS}/java/jars/*", "org.junit.platform.console.ConsoleLauncher",
            "execute", "--fail-if-no-tests", "--disable-ansi-colors", "-c", name]


def test_go(run):
    run("go", "vet", ".", "holdfast", cwd=ROOT / "tests/clients/go")
    run("go", "test", "-count=1", *([] if QUICK else ["-race"]), cwd=ROOT / "bindings/go")


def test_node(run):
    run("npm", "run", "lint", cwd=CLIENTS / "node")
    run("npm", "test", cwd=CLIENTS / "node")


@pytest.mark.parametrize("java", JAVAS[-1:] if QUICK else JAVAS)
def test_java(run, java):
    run(java, *junit("holdfast.StoreTest"), "-c", "holdfast.ResultsTest", cwd=ROOT)


if not QUICK:

    @pytest.mark.parametrize("kind", ["postgresql", "mysql"])
    def test_spring(run, database, kind):
        run("java", f"-Durl={database(kind).url}", *junit("SpringTest"))
