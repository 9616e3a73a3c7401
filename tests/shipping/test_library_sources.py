# SPDX-License-Identifier: MIT
"""The list of the bundled libraries, and their sources from Debian's mirrors."""

import os
import re
import shutil
import subprocess

import pytest

from support import ROOT, output


class Scripts:
    """A copy of the scripts with a cache of its own, whose list has only an outdated line for curl."""

    def __init__(self, folder):
        self.folder = shutil.copytree(ROOT / "scripts", folder / "scripts") / "release"
        self.list, self.sources = self.folder / "libraries.txt", folder / "sources"
        self.list.write_text(f"# a comment\ncurl curl 1.0-1 {'0' * 64} linux curl\n")

    def run(self, code, name, *arguments):
        ended = subprocess.run([self.folder / name, *arguments], env=dict(os.environ, HF_CACHE=self.sources.parent),
                               capture_output=True, text=True, timeout=900)
        assert ended.returncode == code, ended.stderr
        return ended.stdout + ended.stderr


@pytest.fixture
def scripts(tmp_path):
    return Scripts(tmp_path)


def test_an_outdated_list_is_noticed_and_still_builds(scripts):
    assert "curl 1.0-1 -> " in scripts.run(1, "update-libraries", "--check")
    assert "the mirrors lack curl 1.0-1" in scripts.run(0, "library-sources", "curl")
    assert (scripts.sources / "curl.version").read_text() != "1.0-1\n"


def test_the_sources_have_each_patch_and_the_listed_checksum(scripts, tmp_path):
    scripts.run(0, "update-libraries")
    assert "warning" not in scripts.run(0, "library-sources", "curl")
    output("tar", "-xf", scripts.sources / "curl.tar.gz", "-C", tmp_path)
    patches = re.findall(r"^[^#\s]+", (tmp_path / "curl/debian/patches/series").read_text(), re.M)
    undo = ["git", "-C", tmp_path / "curl", "apply", "--reverse", "--include=lib/*.c", "--numstat", "--apply"]
    assert "lib/" in "".join(output(*undo, f"debian/patches/{name}") for name in reversed(patches))

    scripts.list.write_text(re.sub("[0-9a-f]{64}", "0" * 64, scripts.list.read_text()))
    assert "has the checksum" in scripts.run(1, "library-sources", "curl")
