# SPDX-License-Identifier: MIT
"""A release's npm packages and jars install under Wine as docs/operation/laptops.md says, and take their first lock."""
import contextlib
import json
import re
import shutil

import pytest

from wine_clients import AGENT, WindowsWorker, built, java_command, node, path_with_tools, prepare, run, windows_path
from workers import HOLDFAST, ROOT

VERSION = json.loads((ROOT / "package.json").read_text())["version"]
MANUAL = (ROOT / "docs/operation/laptops.md").read_text()
PROGRAM = "require('holdfast-locks').open().then((store) => store.withLock('a', () => console.log('one at a time')));"


@pytest.fixture(scope="module")
def dist(tmp_path_factory):
    """The real scripts pack the real agent for Windows. The command of this build stands in for the other agents."""
    folder = tmp_path_factory.mktemp("release") / "dist"
    folder.mkdir()
    shutil.copy(AGENT, folder / f"holdfast-{VERSION}-windows-x86_64.exe")
    for platform in ["linux-x86_64", "linux-aarch64", "macos-aarch64", "macos-x86_64"]:
        shutil.copy(HOLDFAST, folder / f"holdfast-{VERSION}-{platform}")
    for notices in ["NOTICES", "NOTICES-windows", "NOTICES-macos"]:
        shutil.copy(ROOT / "LICENSE", folder / notices)
    prepare("scripts/release/pack-clients", folder.parent, VERSION)
    return folder


@pytest.fixture
def project(tmp_path):
    folder = tmp_path / "my shop"
    folder.mkdir()
    (folder / "order.cjs").write_text(PROGRAM)
    return folder


def in_cmd(project, *words, **env):
    return run("cmd.exe", "/c", *words, cwd=project, WINEPATH=windows_path(node().parent), HOLDFAST_AGENT="",
               HOLDFAST_STORE="memory:", npm_config_offline="true", npm_config_update_notifier="false", **env)


def test_node_installs_from_a_release(dist, project):
    (project / "package.json").write_text("{}")
    packages = [windows_path(dist / f"holdfast-locks-{part}{VERSION}.tgz") for part in ["", "win32-x64-"]]
    in_cmd(project, "npm", "install", *packages)
    assert in_cmd(project, "node", "order.cjs").strip() == "one at a time"
    assert VERSION in in_cmd(project, r"node_modules\.bin\holdfast", "--version")


def test_node_installs_from_a_lock_file_that_was_written_on_linux(dist, project):
    (project / "package.json").write_text(re.search(r"```json\n(\{\n  \"dependencies.*?)```", MANUAL, re.S)[1])
    (project / "vendor").mkdir()
    for package in dist.glob("*.tgz"):
        shutil.copy(package, project / "vendor")
    prepare("env", "-C", project, "npm", "install", "--offline", PATH=path_with_tools())
    assert [path.name[:20] for path in project.glob("node_modules/holdfast-locks-*")] == ["holdfast-locks-linux"]
    shutil.rmtree(project / "node_modules")
    in_cmd(project, "npm", "ci")
    assert [path.name for path in project.glob("node_modules/holdfast-locks-*")] == ["holdfast-locks-win32-x64"]
    assert in_cmd(project, "node", "order.cjs").strip() == "one at a time"


def test_node_builds_from_the_source_in_cmd(tmp_path):
    """The compiler is in place, since this Wine reaches no registry."""
    source = tmp_path / "my clone"
    for part in ["bindings/node", "src/guards"]:
        shutil.copytree(ROOT / part, source / part, ignore=shutil.ignore_patterns("dist", "node_modules"))
    shutil.copy(ROOT / "LICENSE", source)
    package = source / "bindings/node"
    prepare("npm", "-C", package, "ci", "--os=win32", "--cpu=x64", "--ignore-scripts", "--no-audit", "--no-fund",
            PATH=path_with_tools())
    in_cmd(package, "npm", "run", "prepare")
    (package / "order.cjs").write_text(PROGRAM)
    output = run(windows_path(node()), "order.cjs", cwd=package, HOLDFAST_AGENT=windows_path(AGENT),
                 HOLDFAST_STORE="memory:")
    assert output.strip() == "one at a time"


def start_java(stack, dist, classifier, temporary, count):
    jars = [dist / f"holdfast-{VERSION}{end}.jar" for end in ["", f"-{classifier}"]]
    argv = [*java_command(*jars, built("java") / "tests"), f"-Djava.io.tmpdir={windows_path(temporary)}", "Worker"]
    workers = [stack.enter_context(WindowsWorker(argv, HOLDFAST_AGENT="")) for _ in range(count)]
    for worker in workers:
        worker.send("open", "memory:", 30000)
    for worker in workers:
        worker.receive()
        worker("lock", "a")


@pytest.mark.parametrize("classifier", ["windows-x86_64", "agents"])
def test_java_unpacks_one_copy(dist, tmp_path, classifier):
    with contextlib.ExitStack() as stack:
        start_java(stack, dist, classifier, tmp_path, 4)
        start_java(stack, dist, classifier, tmp_path, 1)  # while the copy runs
    (folder,) = tmp_path.iterdir()
    (copy,) = folder.iterdir()
    assert folder.stat().st_mode & 0o777 == 0o770  # this is how Wine stores an access list with only its user

    copy.write_bytes(copy.read_bytes()[:4096])
    with contextlib.ExitStack() as stack:
        start_java(stack, dist, classifier, tmp_path, 1)
    assert list(tmp_path.rglob("*")) == [folder, copy]
    assert copy.read_bytes() == AGENT.read_bytes()
