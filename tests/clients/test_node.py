# SPDX-License-Identifier: MIT
"""The Node client's own tests and linter; its manual; and the client with servers, test runners and bundlers."""
import json
import os
import re
import shutil
import subprocess

import pytest

from guides import check_first_lock, standing_by
from workers import CLIENTS, HOLDFAST, PATIENCE, ROOT, Worker

PACKAGE = CLIENTS / "node"
TOOLS = ROOT / "tests/clients/node/tools"
slow = pytest.mark.slow


def test_node(run):
    run("npm", "run", "lint", cwd=PACKAGE)
    run("npm", "test", cwd=PACKAGE)


def test_node_has_one_description():
    """The package.json at the root serves git URLs."""
    package = (ROOT / "bindings/node/package.json").read_text()
    own = json.loads(re.sub(r"\bdist\b", "bindings/node/dist", package))
    at_root = json.loads((ROOT / "package.json").read_text())
    for member in at_root.keys() - {"//", "scripts"}:
        assert at_root[member] == own[member]


@pytest.mark.parametrize("page", ["docs/guide/node.md", "bindings/node/README.md"])
def test_node_manual_shows_programs_that_are_run(page):
    programs = [path.read_text() for path in [*ROOT.glob("bindings/node/examples/*"), TOOLS / "orders.test.mjs"]]
    blocks = re.findall(r"```js\n(.*?)```", (ROOT / page).read_text(), re.S)
    assert blocks
    for block in blocks:
        is_on_the_path = re.match(r"// \w+\.mjs\n", block)  # tests/examples/paths runs these
        assert is_on_the_path or any(block in program for program in programs), block


def test_node_example_of_a_test(run):
    """Vitest is a large download, so the gate runs the manual's test with node:test, which lacks only `expect`."""
    imports = """
        import assert from 'node:assert/strict';
        import { afterEach, beforeEach, test } from 'node:test';
        const expect = (value) => ({ toBeUndefined: () => assert.equal(value, undefined) });
    """
    program = re.sub(r"import .* from 'vitest';", imports, (TOOLS / "orders.test.mjs").read_text())
    run("node", "--input-type=module", "-e", program, cwd=PACKAGE)


def test_node_first_lock_waits_for_a_rival(server):
    check_first_lock(["node", PACKAGE / "examples/first-lock.mjs"], server("sqlite"))


def test_node_leader_hands_over_at_sigterm(server):
    service, url = ["node", PACKAGE / "examples/service.mjs"], server("redis")
    with Worker(service, HOLDFAST_STORE=url) as leader:
        assert leader.line() == "sending the queued mail"
        with standing_by(service, url, "mailer") as successor:
            leader.terminate()
            assert leader.wait(PATIENCE) == 0 and successor.line() == "sending the queued mail"


def test_node_synchronous_work_keeps_a_rival_out(run):
    """The backup is a rival that waits in vain for longer than the default lease, which is shortened here."""
    program = (PACKAGE / "examples/synchronous-work.mjs").read_text()
    rival = '"$HOLDFAST_AGENT" run -w 4 backup true; test $? = 75'
    for old, new in ("open()", "open(undefined, { watchdog: 3000 })"), ("sleep 1", rival):
        assert old in program
        program = program.replace(old, new)
    run("node", "--input-type=module", "-e", program, cwd=PACKAGE)


def test_node_example_books_a_room_once(run, database):
    """Each insert takes a while, so that without the lock several guests would find the room free."""
    db = database("postgresql")
    db.value("CREATE TABLE booking (room INT, day DATE, guest TEXT, pause TEXT DEFAULT pg_sleep(0.3)::text)")
    run("env", f"DATABASE_URL={db.url}", "node", "examples/transaction-lock.mjs", cwd=PACKAGE)
    assert db.value("SELECT count(*) FROM booking") == 1
    db.value("DROP TABLE booking")


def test_node_example_deposits_a_payment_once(database, name):
    db = database("postgresql")
    db.value(f"INSERT INTO account VALUES ('{name}', 100)")

    def deposit(payment, cents):
        env = {**os.environ, "DATABASE_URL": db.url, "HOLDFAST_STORE": db.url}
        argv = ["node", PACKAGE / "examples/transaction.mjs", name + payment, name, str(cents)]
        return subprocess.run(argv, env=env, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                              timeout=PATIENCE).stdout

    assert [deposit(payment, 10) for payment in "aba"] == [f"{{ balance: {total} }}\n" for total in (110, 120, 110)]
    assert db.value(f"SELECT balance FROM account WHERE id = '{name}'") == 120


@slow
def test_node_with_failing_servers(run, server):
    run("env", f"HF_REDIS={server('redis')}", f"HF_ETCD={server('etcd')}", "node", "--test", "servers.test.mjs",
        cwd=PACKAGE)


@pytest.fixture
def project(tmp_path):
    """An application that has installed the tools, and the package with its own agent."""
    install = "npm ci --no-audit --no-fund --ignore-scripts"
    files = [TOOLS / "package.json", TOOLS / "package-lock.json"]
    fetched = subprocess.run([ROOT / "scripts/release/clients/fetched", install, *files], stdout=subprocess.PIPE,
                             text=True)
    if fetched.returncode == 77:
        pytest.skip("the tools cannot be fetched")
    fetched.check_returncode()
    shutil.copytree(TOOLS, tmp_path / "app")
    (tmp_path / "node_modules").symlink_to(f"{fetched.stdout.strip()}/node_modules")
    installed = tmp_path / "app/node_modules/holdfast-locks"
    shutil.copytree(PACKAGE / "dist", installed / "dist")
    shutil.copy(PACKAGE / "package.json", installed)
    (installed / "dist/bin").mkdir()
    (installed / "dist/bin/holdfast").symlink_to(HOLDFAST)
    return tmp_path / "app"


def output_in(project, *argv, **more):
    env = {name: value for name, value in os.environ.items() if name != "HOLDFAST_AGENT"}
    env.update(more, HOLDFAST_STORE="memory:")
    ended = subprocess.run(argv, cwd=project, env=env, capture_output=True, text=True, timeout=5 * PATIENCE)
    assert ended.returncode == 0, ended.stdout + ended.stderr
    return ended.stdout


@slow
@pytest.mark.parametrize("is_early", [False, True])
def test_node_under_jest(project, is_early):
    config = {"testRegex": r"jest\.test\.js", "transform": {}, "fakeTimers": {"enableGlobally": is_early},
              "cacheDirectory": "cache"}
    output_in(project, "../node_modules/.bin/jest", "--runInBand", "--config", json.dumps(config))


@slow
@pytest.mark.parametrize(("pool", "early"), [("forks", ""), ("threads", "1")])
def test_node_under_vitest(project, pool, early):
    output_in(project, "../node_modules/.bin/vitest", "run", f"--pool={pool}", "--testTimeout=120000",
              "--hookTimeout=120000", ".test.mjs", FAKE_EARLY=early)


@slow
def test_node_in_bundles(project):
    output_in(project, "node", "bundle.mjs")
    for bundle in ["esbuild.cjs", "esbuild.mjs", "webpack.cjs", "webpack.mjs"]:
        assert output_in(project, "node", f"bundles/{bundle}") == "HF_WOULD_DEADLOCK\n"
    shutil.rmtree(project / "node_modules")
    for bundle in (project / "bundles").iterdir():
        path = f"{HOLDFAST.parent}:{os.environ['PATH']}"
        assert output_in(project, "node", bundle, PATH=path) == "HF_WOULD_DEADLOCK\n"
