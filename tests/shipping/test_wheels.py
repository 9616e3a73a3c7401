# SPDX-License-Identifier: MIT
"""The portable wheels as users install them. ./check-portable-wheels runs the package's own tests on them."""

import shutil

import pytest

from support import BUILD, NATIVE, conda, output, prepare

WHEELS = BUILD / "portable/wheels"
LOCK = """
import holdfast, sys
with holdfast.Store(sys.argv[1], server_timeout=30) as store, store.lock("name", timeout=30):
    print("held")
"""


def make_environment(folder, python):
    """Returns the bin folder of a virtual environment with the wheel that suits this Python."""
    base = prepare("other-python", python) / "python"
    output(base, "-m", "venv", "--without-pip", folder)
    pip = [base, "-m", "pip", "--python", folder / "bin/python"]
    output(*pip, "install", "--quiet", "--no-index", "--find-links", WHEELS, "holdfast-locks")
    return folder / "bin"


@pytest.fixture(scope="module", params=["3.15", "musl"])
def environment(request, tmp_path_factory):
    return make_environment(tmp_path_factory.mktemp("environment"), request.param)


def test_the_script_is_the_native_command(environment):
    assert (environment / "holdfast").read_bytes()[:4] == b"\x7fELF"
    assert output(environment / "python", "-m", "holdfast", "--version").startswith("holdfast ")


def test_the_module_locks_on_a_server(environment, store):
    assert output(environment / "python", "-c", LOCK, store[1]) == "held"


def test_the_module_logs_in_to_mysql_8(environment, mysql8_url):
    assert output(environment / "python", "-c", LOCK, mysql8_url) == "held"


def give_old_sqlite(python, folder):
    """Puts a copy of this Python's extension module into the folder, linked with SQLite 3.26."""
    module = shutil.copy(output(python, "-c", "import _sqlite3; print(_sqlite3.__file__)"), folder)
    patchelf = prepare("python-tools") / "patchelf"
    output(patchelf, "--replace-needed", "libsqlite3.so", "libsqlite3.so.0", module)
    output(patchelf, "--set-rpath", conda("--no-deps", "sqlite=3.26") / "lib", module)
    # That version lacks two functions, which the test does not call.
    (folder / "renamed").write_text("sqlite3_serialize sqlite3_sleep\nsqlite3_deserialize sqlite3_sourceid\n")
    output(patchelf, "--rename-dynamic-symbols", folder / "renamed", module)


def test_the_module_works_with_the_glibc_and_the_sqlite_of_rhel_8(tmp_path):
    python = make_environment(tmp_path, "3.15") / "python"
    sysroot = conda("--no-deps", f"sysroot_linux-{'64' if NATIVE == 'x86_64' else NATIVE}=2.28")
    (glibc,) = sysroot.glob("*/sysroot/lib64")
    (loader,) = glibc.glob("ld-linux-*")
    give_old_sqlite(python, tmp_path)
    program = "import os, sqlite3; print(os.confstr('CS_GNU_LIBC_VERSION'), sqlite3.sqlite_version)" + LOCK
    command = [loader, "--library-path", glibc, python, "-c", program, f"sqlite://{tmp_path}/locks.db"]
    said = output("env", f"PYTHONPATH={tmp_path}", *command)
    assert said.splitlines() == ["glibc 2.28 3.26.0", "held"]


@pytest.mark.parametrize("processor", ["x86_64", "aarch64"])
def test_auditwheel_confirms_the_tag(processor):
    (wheel,) = WHEELS.glob(f"*manylinux*_{processor}.whl")
    report = output(prepare("python-tools") / "auditwheel", "show", wheel)
    assert f'consistent with the following platform tag: "manylinux_2_28_{processor}"' in " ".join(report.split())
