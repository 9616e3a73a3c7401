# SPDX-License-Identifier: MIT
"""Each client's own tests under Wine. They skip what cannot apply to Windows, and the names of those are printed."""
import re
import subprocess
from urllib.parse import urlsplit

import pytest

import harness
from wine_clients import AGENT, FOLDER, built, go, java_command, node, run, windows_path
from workers import ROOT

REASONS = "Windows has no (SQLite store|sh|SIGTERM|signals|command sleep)|the command has no break"


@pytest.fixture
def env():
    """The tests share their locks in an empty Redis server, with the password that Go's tests expect."""
    with harness.server("redis", cwd=FOLDER) as url:
        subprocess.run(["redis-cli", "-u", url, "config", "set", "requirepass", "swordfish"], capture_output=True)
        with_password = f"redis://:swordfish@{urlsplit(url).netloc}"
        yield {"HOLDFAST_AGENT": windows_path(AGENT), "HOLDFAST_TEST_REDIS": with_password}


def report(language, passed, skipped):
    print(f"\n{language} under Wine: {passed} tests passed, {len(skipped)} skipped")
    for name, reason in skipped:
        print(f"  {name}: {reason}")
        assert re.fullmatch(REASONS, reason)
    assert passed > 0


def test_go(env):
    go("bindings/go", "test", "-c", "-o", FOLDER / "tests.exe")
    output = run(windows_path(FOLDER / "tests.exe"), "-test.v", "-test.parallel=4", cwd=ROOT / "bindings/go", **env)
    skipped = re.findall(r"--- SKIP: (\S+)", output)
    reasons = [re.search(rf"=== \w+ +{re.escape(name)}\n +\S+: (.*)", output)[1] for name in skipped]
    report("go", output.count("--- PASS: "), list(zip(skipped, reasons)))


def test_node(env):
    output = run("cmd.exe", "/c", "npm", "test", "--", "--test-reporter=tap", cwd=built("node"),
                 WINEPATH=windows_path(node().parent), **env)
    report("node", int(re.search(r"^# pass (\d+)", output, re.M)[1]), re.findall(r"ok \d+ - (.*) # SKIP (.*)", output))


def test_java(env):
    folder = built("java")
    launcher = [*java_command(folder / "classes", folder / "tests", folder / "jars/*"),
                "org.junit.platform.console.ConsoleLauncher"]
    output = run(*launcher, "execute", "--fail-if-no-tests", "--disable-ansi-colors", "-p", "holdfast", cwd=ROOT, **env)
    aborted = re.findall(r"(\w+)\(.*Assumption failed: (.*?)\r?\n", output)
    assert re.search(r"\b0 tests skipped", output) and re.search(rf"\b{len(aborted)} tests aborted", output), output
    report("java", int(re.search(r"(\d+) tests successful", output)[1]), aborted)
