# SPDX-License-Identifier: MIT
"""Which settled tests the gate selects, in a small repository whose first commit stands for the last release."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
SCRIPT = "scripts/suites/settled-pattern"
RELEASE = re.search(r"(?m)^release=(\w+)$", (ROOT / SCRIPT).read_text())[1]
REDIS = {"faults-redis-failover-sentinel", "torture-redlock"}
ALL = REDIS | {"torture-mysql", "torture-postgresql", "torture-zookeeper", "etcd-cluster", "cli-kill"}
OLD_FILE = "src/stores/zookeeper/old.c"


class Tree:
    def __init__(self, folder):
        self.folder = folder
        self.env = {"PATH": os.environ["PATH"], "GIT_CEILING_DIRECTORIES": str(folder.parent)}
        self.write(OLD_FILE)
        (folder / SCRIPT).parent.mkdir(parents=True)
        shutil.copy(ROOT / SCRIPT, folder / SCRIPT)
        self.git("init")
        self.commit()
        self.git("tag", RELEASE)

    def run(self, *command):
        return subprocess.run(command, cwd=self.folder, env=self.env, check=True, stdout=subprocess.PIPE, text=True,
                              timeout=60).stdout

    def git(self, *arguments):
        self.run("git", "-c", "user.name=Nobody", "-c", "user.email=nobody@example.org", *arguments)

    def write(self, name):
        (self.folder / name).parent.mkdir(parents=True, exist_ok=True)
        with open(self.folder / name, "a") as file:
            file.write("a line\n")

    def commit(self):
        self.git("add", "--all")
        self.git("commit", "--allow-empty", "--message", "a change")

    def selected(self):
        pattern = self.run(SCRIPT).strip()
        return {name for name in ALL if pattern and re.search(pattern, name)}


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


@pytest.mark.parametrize("folder, tests", [
    ("docs", set()),
    ("bindings/go", set()),
    ("src/stores/redis/sentinel", REDIS),
    ("tests/stores/redis/failover", REDIS),
    ("src/stores/redlock", {"torture-redlock"}),
    ("src/stores/zookeeper", {"torture-zookeeper"}),
    ("src/stores/etcd", {"etcd-cluster"}),
    ("src/stores/sql/mysql", {"torture-mysql"}),
    ("src/stores/sql/server", {"torture-mysql", "torture-postgresql"}),
    ("cli/run", {"cli-kill"}),
    ("src/stores/net", ALL),
    ("src/core", ALL),
    ("tests/lib", ALL),
])
def test_a_change_selects_the_tests_of_its_folder(tree, folder, tests):
    assert (ROOT / folder).is_dir()
    tree.write(f"{folder}/new.c")
    tree.commit()
    tree.commit()
    assert tree.selected() == tests


def test_the_release_selects_none(tree):
    assert tree.selected() == set()


def test_an_unknown_folder_selects_all(tree):
    tree.write("elsewhere/new.c")
    assert tree.selected() == ALL


def test_changes_count_before_their_commit(tree):
    tree.write(OLD_FILE)
    tree.write("src/stores/etcd/new.c")
    assert tree.selected() == {"torture-zookeeper", "etcd-cluster"}


def test_a_moved_file_counts_in_its_old_folder(tree):
    (tree.folder / "docs").mkdir()
    tree.git("mv", OLD_FILE, "docs")
    tree.commit()
    assert tree.selected() == {"torture-zookeeper"}


def test_a_history_without_the_release_selects_all(tree):
    tree.git("tag", "--delete", RELEASE)
    assert tree.selected() == ALL


def test_a_tree_without_history_selects_all(tree):
    shutil.rmtree(tree.folder / ".git")
    assert tree.selected() == ALL
