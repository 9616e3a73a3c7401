# SPDX-License-Identifier: MIT
"""The verdicts of .ci/run, in a tree whose suites do nothing but exit."""
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
STORES = "sqlite redis redlock zookeeper etcd mysql postgresql"


@pytest.fixture
def run_plan(tmp_path):
    """Runs a plan in which a suite exits with this code. Each plan has one of the suites of transactions."""

    def run_plan(code, *options, suite="transactions"):
        scripts = {
            "bin/make": f"printf ' conformance-%s Passed\\n python-package Passed\\n' {STORES} >build/ctest.log",
            "scripts/cache-folder": "pwd",
            "scripts/install-packages": "echo all there",
            "scripts/suites/check-skips": "true",
            "scripts/run-suite": f'[ "$2" != {suite} ] || exit {code}',
        }
        for name, body in scripts.items():
            script = tmp_path / name
            script.parent.mkdir(parents=True, exist_ok=True)
            script.write_text(f"#!/bin/sh\n{body}\n")
            script.chmod(0o755)
        shutil.copytree(ROOT / ".ci", tmp_path / ".ci")
        env = {**os.environ, "PATH": f"{tmp_path}/bin:{os.environ['PATH']}"}
        return subprocess.run([tmp_path / ".ci/run", *options], env=env, capture_output=True, text=True, timeout=300)

    return run_plan


def test_the_gate_passes_if_all_stages_do(run_plan):
    ended = run_plan(0)
    assert ended.returncode == 0 and "0 skipped, 0 failed" in ended.stdout, ended.stdout


@pytest.mark.parametrize("plan", ["", "--full", "--release", "transactions"])
def test_a_skipped_stage_fails_the_run(run_plan, plan):
    ended = run_plan(77, *plan.split())
    assert ended.returncode == 1 and " 0 failed" in ended.stdout and "--allow-skips" in ended.stdout, ended.stdout


@pytest.mark.parametrize("plan", ["", "--all"])
def test_the_option_allows_a_skipped_stage(run_plan, plan):
    ended = run_plan(77, *plan.split(), "--allow-skips")
    assert ended.returncode == 0 and "the end of the skipped stage" in ended.stdout, ended.stdout


def test_the_option_allows_no_failure(run_plan):
    ended = run_plan(1, "--allow-skips")
    assert ended.returncode == 1 and "the end of the failed stage" in ended.stdout, ended.stdout


def test_each_stage_runs_once_although_the_lanes_share_processes(run_plan):
    ended = run_plan(0, "--full")
    begun = re.findall(r"^######## (\w+)$", ended.stdout, re.MULTILINE)
    assert len(begun) == len(set(begun)) and f"stages: {len(begun)} passed, 0 skipped" in ended.stdout, ended.stdout


def test_the_gate_has_the_settled_tests(run_plan):
    ended = run_plan(1, suite="settled")
    assert ended.returncode == 1 and "the end of the failed stage settled" in ended.stdout, ended.stdout


@pytest.mark.parametrize("suite", ["services", "month"])
def test_the_full_run_counts_the_stages_before_its_lanes(run_plan, suite):
    ended = run_plan(1, "--full", suite=suite)
    assert ended.returncode == 1 and f"the end of the failed stage {suite}" in ended.stdout, ended.stdout
