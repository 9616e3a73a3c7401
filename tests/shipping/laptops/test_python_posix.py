# SPDX-License-Identifier: MIT
"""The Python package as macOS has it, run on Linux: with condition variables and pipes, over the POSIX library."""

import subprocess
import zipfile

import pytest

from python_wheels import BUILD, prepare

POSIX = BUILD / "posix-wheel"
FILES = "asyncio downgrade green interruption lock loss once process setup stdlib tokens wait".split()


@pytest.fixture(scope="module")
def wheel():
    prepare("scripts/release/make-wheel", POSIX, CMAKE_ARGS="-DHF_POSIX=ON -DHF_WERROR=ON -DHF_STORES=sqlite;redis")
    (file,) = POSIX.glob("wheel/*.whl")
    return file


def test_the_module_calls_nothing_that_macos_lacks(wheel, tmp_path):
    with zipfile.ZipFile(wheel) as archive:
        module = archive.extract("holdfast/_native.abi3.so", tmp_path)
    imports = subprocess.check_output(["nm", "-D", "-u", "--without-symbol-versions", module], text=True).split()
    assert {"pipe", "pthread_cond_timedwait"} <= set(imports)
    assert not [name for name in imports if name.startswith(("sem_", "eventfd"))]


def test_the_tests_of_waits_signals_and_forks_pass(wheel):
    files = [f"bindings/python/tests/test_{name}.py" for name in FILES]
    env = ["env", "--default-signal", "--unset=PYTEST_DISABLE_PLUGIN_AUTOLOAD"]  # the package's own plugin is tested
    command = [*env, "scripts/tools/with-wheel", POSIX, "pytest", "-q", "-p", "no:cacheprovider", *files]
    said = prepare(*command, HF_BUILD=str(BUILD), HF_STORES="sqlite redis", HF_QUICK="1", PYTHONDONTWRITEBYTECODE="1")
    print(said.splitlines()[-1])
