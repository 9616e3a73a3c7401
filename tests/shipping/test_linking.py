# SPDX-License-Identifier: MIT
"""Programs that have their own copies of the libraries below Holdfast."""

import re
import subprocess
from contextlib import ExitStack
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from mocks import tls_front
from support import BUILD, ROOT, conda, output, server

HERE = Path(__file__).parent
SELF_CONTAINED = BUILD / "self-contained"
# Some linkers give the command an RPATH, which the loader prefers to LD_LIBRARY_PATH.
REPLACEMENT = f"{SELF_CONTAINED}/libholdfast.so.0"


def shared():
    return [f"-L{BUILD}/src", "-lholdfast", f"-Wl,-rpath,{BUILD}/src"]


def self_contained():
    return [f"-L{SELF_CONTAINED}", "-lholdfast", f"-Wl,-rpath,{SELF_CONTAINED}"]


def static():
    libraries = re.search(r"^Libs.private: (.*)", (BUILD / "holdfast.pc").read_text(), re.M)[1]
    return [BUILD / "src/libholdfast.a", *libraries.split()]


@pytest.fixture(scope="module")
def hiredis(tmp_path_factory):
    """The options that compile a program with hiredis 1.x in it."""
    folder = tmp_path_factory.mktemp("own")
    output("tar", "-xf", output(ROOT / "scripts/release/library-sources", "hiredis") + "/hiredis.tar.gz", "-C", folder)
    output("make", "-C", folder / "hiredis", "static", "OPTIMIZATION=-O0")
    return [f"-I{folder}/hiredis", folder / "hiredis/libhiredis.a"]


@pytest.mark.parametrize("link", [shared, static, self_contained])
def test_a_cpp_program_with_its_own_hiredis(link, hiredis, tmp_path):
    output("c++", f"-I{ROOT}/include", HERE / "own_hiredis.cpp", *hiredis, *link(), "-o", tmp_path / "program")
    with server("redis") as (url, _):
        assert [output(tmp_path / "program", url) for _ in range(2)] == ["1", "2"]


def build_with_own_library(folder, *options):
    output("cc", f"-I{ROOT}/include", HERE / "own_library.c", *options, *self_contained(), "-o", folder / "program")
    return folder / "program"


def test_a_program_with_its_own_boringssl(store, keys, tmp_path):
    kind, url, _ = store
    boringssl = Path("/usr/lib", output("cc", "-print-multiarch"), "android")
    libraries = [boringssl / "libssl.so.0", boringssl / "libcrypto.so.0", f"-Wl,-rpath,{boringssl}"]
    program = build_with_own_library(tmp_path, "-DOWN_BORINGSSL", *libraries)
    with ExitStack() as stack:
        if kind != "kubernetes":  # whose URL has TLS already
            port = urlsplit(url).port
            if kind != "mysql":
                port = stack.enter_context(tls_front(port, *keys, postgresql=kind == "postgresql"))
            url = re.sub(r"127\.0\.0\.1:\d+", f"localhost:{port}", url) + f"?tls=yes&ca={keys[0]}"
        assert output(program, url) == "held"


def test_a_program_with_its_own_libmysqlclient(tmp_path):
    archive = conda("--no-deps", "mysql-devel=8") / "lib/libmysqlclient.a"
    needed = "-lstdc++ -lssl -lcrypto -lz -l:libzstd.so.1 -lresolv -lm"
    program = build_with_own_library(tmp_path, archive, *needed.split())
    with server("mysql") as (url, _):
        assert output(program, url) == "held"


def symbols(which):
    return output("nm", "-D", "--just-symbols", which, SELF_CONTAINED / "libholdfast.so.0").split()


def test_the_self_contained_library_exports_only_the_api():
    headers = "".join(header.read_text() for header in ROOT.glob("include/**/*.h"))
    assert sorted(symbols("--defined-only")) == sorted(re.findall(r"^HF_API .*?\b(hf_\w+)\(", headers, re.M))


def test_the_self_contained_library_imports_only_libc_and_sqlite():
    assert [name for name in symbols("--undefined-only") if not re.search(r"@GLIBC_|^sqlite3_|^_", name)] == []


def test_the_self_contained_library_replaces_the_usual_one(store):
    replaced = ["env", f"LD_PRELOAD={REPLACEMENT}"]
    assert re.findall(r"/\S+/libholdfast\S+", output(*replaced, "ldd", BUILD / "cli/holdfast")) == [REPLACEMENT]
    run = ["run", "--store", store[1], "--server-timeout", "30s", "name", "--", "echo", "held"]
    assert output(*replaced, BUILD / "cli/holdfast", *run) == "held"


def test_an_sqlite_that_is_too_old_is_named(tmp_path):
    env = {"LD_PRELOAD": REPLACEMENT, "LD_LIBRARY_PATH": f"{conda('--no-deps', 'sqlite=3.26')}/lib"}
    run = [BUILD / "cli/holdfast", "run", "--store", f"sqlite://{tmp_path}/locks.db", "name", "--", "true"]
    done = subprocess.run(run, env=env, capture_output=True, text=True, timeout=120)
    assert "needs 3.35" in done.stderr
