# SPDX-License-Identifier: MIT
"""Programs that have their own copies of the libraries below Holdfast."""

import re
from pathlib import Path

import pytest

from support import BUILD, ROOT, output, server

HERE = Path(__file__).parent


def shared():
    return [f"-L{BUILD}/src", "-lholdfast", f"-Wl,-rpath,{BUILD}/src"]


def static():
    libraries = re.search(r"^Libs.private: (.*)", (BUILD / "holdfast.pc").read_text(), re.M)[1]
    return [BUILD / "src/libholdfast.a", *libraries.split()]


@pytest.fixture(scope="module")
def hiredis(tmp_path_factory):
    """The options that compile a program with hiredis 1.x in it."""
    folder = tmp_path_factory.mktemp("own")
    output("tar", "-xf", output(ROOT / "scripts/library-sources", "hiredis") + "/hiredis.tar.gz", "-C", folder)
    output("make", "-C", folder / "hiredis", "static", "OPTIMIZATION=-O0")
    return [f"-I{folder}/hiredis", folder / "hiredis/libhiredis.a"]


@pytest.mark.parametrize("link", [shared, static])
def test_a_cpp_program_with_its_own_hiredis(link, hiredis, tmp_path):
    output("c++", f"-I{ROOT}/include", HERE / "own_hiredis.cpp", *hiredis, *link(), "-o", tmp_path / "program")
    with server("redis") as (url, _):
        assert [output(tmp_path / "program", url) for _ in range(2)] == ["1", "2"]
