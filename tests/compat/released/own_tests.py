# SPDX-License-Identifier: MIT
"""Runs each release's own tests of the API, the command and Python against this build.

    own_tests.py BUILD [TEXT]      only the runs whose titles contain the text

The API and Python tests run on SQLite and Redis. BUILD needs the tests and a wheel. A test may fail only if README.md
lists it. A run with any other failure is repeated once, because the old tests keep their old races.
"""

import os
import re
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import NamedTuple

ROOT = Path(__file__).resolve().parents[3]
BUILD = Path(sys.argv[1]).resolve()
ONLY = "".join(sys.argv[2:])
RELEASES = ("96a061a", "34bf0e5", "a66eb3ff", "631dbfbf", "58983fb7", "0af40c44", "a4a24877", "43d2f4c7", "c59d9212")
WITH_REDIS = [BUILD / "tests/lib/with_store", "redis"]
SKIP_CASE = BUILD / "tests/libskip_case.so"
PATIENCE = 3600  # seconds for one run
NEED_A_SERVER = {"test_driver_urls.py", "test_refusals.py"}
PYTEST = ["-q", "-rfE", "-p", "no:cacheprovider", "--basetemp=tmp"]
LEFT_OUT = ["test_the_migration_and_a_silent_rollback_of_django"]  # later tests would lack the table that it drops
if os.geteuid() == 0:  # this test of a66eb3ff would use root's default store, which no variable moves
    LEFT_OUT += ["test_an_empty_variable_warns"]
PYTEST += ["-k", " and ".join(f"not {test}" for test in LEFT_OUT)]
README = Path(__file__).with_name("README.md").read_text()
LISTED = {
    (release, test)
    for releases, tests in re.findall(r"(?m)^\| ([0-9a-f, ]+) \| (.*?) \|", README)
    for release in releases.split(", ")
    for test in re.findall(r"`(\w+)`", tests)
}


class Run(NamedTuple):
    release: str
    part: str
    title: str
    argv: list
    env: dict


class Result(NamedTuple):
    passed: int
    failed: list
    output: str


def runs_of(release):
    built = subprocess.run([ROOT / "tests/compat/released/build-release", release, "test_api"],
                           stdout=subprocess.PIPE, text=True)
    if built.returncode != 0:
        sys.exit(built.returncode)
    folder = Path(built.stdout.strip())
    api, library = folder / "build/tests/api/test_api", {"LD_LIBRARY_PATH": f"{BUILD}/src:{SKIP_CASE.parent}"}
    assert f"{BUILD}/src/libholdfast" in subprocess.check_output(["ldd", api], env=os.environ | library, text=True)
    if (folder / "bindings/python").exists():
        env = {"HF_BUILD": str(BUILD), "HF_STORES": "sqlite redis", "PYTHONDONTWRITEBYTECODE": "1"}
        argv = [ROOT / "scripts/tools/with-wheel", BUILD, "pytest", *PYTEST, folder / "bindings/python"]
        yield Run(release, "Python", "python", argv, env)
    api = ["env", f"LD_PRELOAD={SKIP_CASE.name}", api]
    yield Run(release, "API", "api-sqlite", [*api, "sqlite:"], library)
    yield Run(release, "API", "api-redis", [*WITH_REDIS, *api, "@URL@"], library)
    for file in sorted(folder.glob("tests/cli/test_*.py")):
        yield command_run(release, file)


def command_run(release, file):
    argv = [sys.executable, "-B", "-m", "pytest", *PYTEST, file]
    if file.name in NEED_A_SERVER:
        argv = [*WITH_REDIS, "env", "HF_STORE=@URL@", *argv]
    env = {
        "HOLDFAST": str(BUILD / "cli/holdfast"),
        "HF_LIBRARY": str(BUILD / "src/libholdfast.so.0"),
        "HF_TEST_PYTHON": sys.executable,
        "HF_SKEW_LIBRARY": str(BUILD / "tests/lib/libtest_skew.so"),
    }
    return Run(release, "command", file.stem, argv, env)


def execute(run):
    with tempfile.TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)  # some tests change their user
        env = os.environ | run.env | {"HF_TEST_DIR": folder, "HOLDFAST_STORE": f"sqlite://{folder}/default.db"}
        argv = ["env", "--default-signal", *run.argv]  # a background job would ignore some
        try:
            done = subprocess.run(argv, cwd=folder, env=env, capture_output=True, errors="replace", timeout=PATIENCE)
        except subprocess.TimeoutExpired as late:
            return Result(0, [f"no end within {PATIENCE} s"], (late.stdout or b"").decode(errors="replace"))
    output = done.stdout + done.stderr
    failed = re.findall(r"(?m)^(?:FAILED|ERROR) \S*?::(\w+)", output)
    failed += dict.fromkeys(re.findall(r"(?m)^\[  FAILED  \] ([a-z]\w+)$", output))
    passed = len(re.findall(r"\[       OK \]", output)) + sum(map(int, re.findall(r"(\d+) passed.* in \d", output)))
    if (done.returncode != 0 and not failed) or done.returncode not in range(128):
        failed.append(f"exit code {done.returncode}")
    return Result(passed, failed, output)


def unlisted(run, result):
    return sorted({test for test in result.failed if (run.release, test) not in LISTED})


def reports_of(tests: list[str], output: str) -> str:
    """Return pytest's reports on these tests. A failure that does not come again leaves no other trace."""
    reports = re.split(r"(?m)^(?=_+ [^_ ].* _+$|=+ .* =+$)", output)
    return "".join(report for report in reports if any(test in report.partition("\n")[0] for test in tests))


def judge(run):
    result = execute(run)
    if unlisted(run, result):
        print(reports_of(unlisted(run, result), result.output))
        print(f"{run.release} {run.title}: repeated after {', '.join(unlisted(run, result))}", flush=True)
        result = execute(run)
    if unlisted(run, result):
        print(f"{result.output[-6000:]}\n{run.release} {run.title}: FAILED: {', '.join(unlisted(run, result))}")
    print(f"{run.release} {run.title}: {result.passed} passed, {len(result.failed)} differ", flush=True)
    return result


def main():
    source = Path(__file__).with_name("skip_case.c")
    subprocess.run(["cc", "-shared", "-fPIC", "-o", SKIP_CASE, source, "-lcmocka"], check=True)
    runs = [run for release in RELEASES for run in runs_of(release) if ONLY in f"{release} {run.title}"]
    runs.sort(key=lambda run: run.part == "command")  # the long ones begin first
    with ThreadPoolExecutor(3 * len(os.sched_getaffinity(0))) as pool:
        results = list(zip(runs, pool.map(judge, runs)))
    print(f"{'release':10}{'tests':9}{'passed':>7}{'differ':>7}")
    for release, part in sorted({(run.release, run.part) for run in runs}, key=lambda key: RELEASES.index(key[0])):
        own = [result for run, result in results if (run.release, run.part) == (release, part)]
        print(f"{release:10}{part:9}{sum(one.passed for one in own):7}{sum(len(one.failed) for one in own):7}")
    sys.exit(not results or any(unlisted(run, result) for run, result in results))


main()
