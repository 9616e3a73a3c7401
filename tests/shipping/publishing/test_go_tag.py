# SPDX-License-Identifier: MIT
"""What scripts/release/upload publishes on GitHub if the Go module's tag is refused. It needs no build."""

import os
import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest
import registries
from github import GitHub

ROOT = Path(__file__).resolve().parents[3]
PARTS = re.findall(r"run: scripts/release/upload build (.*)", (ROOT / ".github/workflows/release.yml").read_text())[0]
PARTS_ON_GITHUB = [part for part in PARTS.split() if part in ("files", "go")]
UPLOAD = f"PUSHER=workflow scripts/release/upload build {' '.join(PARTS_ON_GITHUB)}"
GO_TAG = "bindings/go/v1.2.3"

# GitHub's rule for the workflow's token. As on GitHub, "git push --dry-run" does not reach it.
PRE_RECEIVE = """#!/bin/sh
read -r _ commit _
[ "$PUSHER" != workflow ] || git diff --quiet main "$commit" -- .github/workflows ||
    { echo 'refusing to allow a GitHub App to create or update workflow' >&2; exit 1; }
"""


class Release:
    """A tagged repository with the release's scripts and one signed file, and GitHub's side of it."""

    def __init__(self, folder: Path, github: GitHub) -> None:
        self.github, self.tree = github, folder / "tree"
        gh = subprocess.check_output([ROOT / "scripts/tools/conda-packages", "gh=2"], text=True, timeout=1800).strip()
        self.env = dict(github.env, PATH=f"{gh}/bin:{os.environ['PATH']}", HOME=str(folder))
        shutil.copytree(ROOT / "scripts/release", self.tree / "scripts/release")
        self.run("""printf 'version=1.2.3\naddress=example.org/holdfast\n' >release.conf
            mkdir -p .github/workflows; echo first >.github/workflows/ci.yml
            git init -q -b main; git config user.name Owner; git config user.email owner@example.org
            git add -A; git commit -q -m release; git tag v1.2.3
            git clone -q --bare . ../origin; git remote add origin ../origin
            mkdir -p build/signed/files; echo agent >build/signed/files/agent; touch build/signed/maven.zip""")
        hook = folder / "origin/hooks/pre-receive"
        hook.write_text(PRE_RECEIVE)
        hook.chmod(0o755)

    def attempt(self, script: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run(["bash", "-ec", script], cwd=self.tree, env=self.env, capture_output=True, text=True,
                              timeout=600)

    def run(self, script: str) -> str:
        ended = self.attempt(script)
        assert ended.returncode == 0, ended.stdout + ended.stderr
        return ended.stdout

    def change_a_workflow_on_main(self) -> None:
        self.run("""echo second >.github/workflows/ci.yml; git commit -q -am change; git push -q origin main
            git checkout -q v1.2.3""")

    def published(self) -> set[str]:
        """The parts that users can fetch."""
        public = {"files": not self.github.release.get("draft", True), "go": self.run(f"git ls-remote origin {GO_TAG}")}
        return {part for part in public if public[part]}


@pytest.fixture
def release(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Release]:
    folder = tmp_path_factory.mktemp("go-tag")  # short enough for the path of a socket
    with registries.in_thread(GitHub(folder / "github")) as github:
        yield Release(folder, github)


def test_the_registries_come_after_github() -> None:
    assert PARTS.split()[:2] == PARTS_ON_GITHUB


def test_a_refused_tag_publishes_nothing_and_the_advice_completes_the_release(release: Release) -> None:
    release.change_a_workflow_on_main()
    refused = release.attempt(UPLOAD)
    assert refused.returncode != 0 and release.published() == set()
    (advice,) = re.findall(r"git push .*", refused.stderr)
    release.run(f"{advice}; {UPLOAD}")
    assert release.published() == {"files", "go"}
    assert release.run(f"git -C ../origin rev-parse {GO_TAG}") == release.run("git rev-parse v1.2.3")


def test_the_tag_waits_until_github_has_the_agent(release: Release) -> None:
    release.github.refused_file = "agent"
    assert release.attempt(UPLOAD).returncode != 0 and release.published() == set()


def test_a_later_change_of_a_workflow_does_not_stop_a_second_run(release: Release) -> None:
    release.run(UPLOAD)
    release.change_a_workflow_on_main()
    assert "go has 1.2.3" in release.run(UPLOAD)
