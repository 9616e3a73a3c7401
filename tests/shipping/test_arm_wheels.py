# SPDX-License-Identifier: MIT
"""The wheels for Linux on ARM, under qemu-user."""

import re

import pytest

from support import BUILD, ROOT, conda, output, prepare
from test_wheels import LOCK


def install(folder, tag):
    pip = prepare("python-tools") / "pip"
    output(pip, "install", "--quiet", "--no-index", "--only-binary=:all:", "--target", folder,
           "--platform", f"{tag}_aarch64", "--find-links", BUILD / "portable/wheels", "holdfast-locks")
    return folder


@pytest.fixture(scope="module")
def python(tmp_path_factory):
    """The command of a Python for ARM that has the wheel, on the oldest glibc that the wheel allows."""
    site = install(tmp_path_factory.mktemp("site"), "manylinux_2_28")
    (root,) = conda("--no-deps", "sysroot_linux-aarch64=2.28").glob("*/sysroot")
    interpreter = conda("--platform=linux-aarch64", "python=3.15") / "bin/python"
    return ["env", f"PYTHONPATH={site}", "qemu-aarch64", "-L", root, interpreter]


def test_the_module_locks_in_a_file(python, tmp_path):
    program = "import os; print(os.uname().machine, os.confstr('CS_GNU_LIBC_VERSION'))" + LOCK
    assert output(*python, "-c", program, f"sqlite://{tmp_path}/locks.db") == "aarch64 glibc 2.28\nheld"


def test_the_module_locks_on_a_server(python, store):
    assert output(*python, "-c", LOCK, store[1]) == "held"


def test_the_library_for_musl_locks(tmp_path):
    """Neither Debian nor conda-forge has a Python for musl, so a C program stands in."""
    lib = install(tmp_path / "site", "musllinux_1_2") / "holdfast/lib"
    source, program = tmp_path / "order.c", tmp_path / "order"
    source.write_text((ROOT / "docs/guide/c.md").read_text().partition("```c\n")[2].partition("```")[0])
    output(prepare("cross-tools", "zig") / "cc", "-target", "aarch64-linux-musl", "-O2", "-dynamic", source,
           f"-I{ROOT}/include", f"-L{lib}", "-lholdfast-python", f"-Wl,-rpath,{lib}", "-o", program)
    qemu = ["qemu-aarch64", "-L", prepare("cross-tools", "arm64")]
    assert output("env", f"HOLDFAST_STORE=sqlite://{tmp_path}/locks.db", *qemu, program) == "one at a time"


@pytest.mark.parametrize("tag", ["manylinux_2_28", "musllinux_1_2"])
def test_each_binary_is_for_arm_and_suits_pages_of_64_kib(tmp_path, tag):
    files = [install(tmp_path, tag) / "bin/holdfast", *tmp_path.rglob("*.so*")]
    assert len(files) == 4
    for file in files:
        headers = output("readelf", "--wide", "--file-header", "--segments", file)
        assert "AArch64" in headers, file
        segments = re.findall(r"LOAD +(\S+) (\S+)", headers)
        assert {(int(address, 16) - int(offset, 16)) % 65536 for offset, address in segments} == {0}, file
