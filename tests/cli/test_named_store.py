# SPDX-License-Identifier: MIT
"""What each subcommand does if no store is named, on a plain machine and in a container."""
import json
import os
import subprocess

import pytest

from conftest import HOLDFAST

# The machine has its own /var/lib, in which root's local file is, and no sign of a container.
MACHINE = ("unshare", "--map-root-user", "--mount", "sh", "-euc", """
    mkdir -p lib run
    mount --bind lib /var/lib
    mount --rbind run /run
    [ ! -e /.dockerenv ] || mount --bind /dev/null /.dockerenv
    exec "$@"
""", "machine")
LOCAL = ["run -q n true", "ls", "show n", "break --yes n", "top --once", "metrics", "bench --seconds 1 reentry"]
SHARED = ["once --keep 1h n true", "once --every day job true", "run --standby n true", "wait -n n", "jobs", "forget n",
          "lock --lease 1m n"]

pytestmark = [
    pytest.mark.skipif(os.path.lexists("/etc/holdfast/store"), reason="they would use this machine's store"),
    pytest.mark.skipif(subprocess.run([*MACHINE[:3], "true"]).returncode != 0, reason="they need namespaces"),
]


@pytest.fixture
def run(sandbox):
    def run(*words, input=None, **variables):
        kept = {name: sandbox.env[name] for name in sandbox.env if name.endswith(("PATH", "SAN_OPTIONS", "_MARK"))}
        argv = *MACHINE, HOLDFAST, *words
        process = sandbox.start_other(*argv, env=kept | variables, text=True, stdin=subprocess.PIPE)
        process.code = sandbox.wait(process, input=input)
        return process

    return run


def is_refused(done, cause):
    remedies = "a server's URL", "HOLDFAST_STORE=sqlite:"
    return (done.code, done.out) == (64, "") and all(text in done.err for text in (cause, *remedies))


@pytest.mark.parametrize("line", LOCAL)
def test_the_local_file_needs_no_name_only_on_a_plain_machine(run, line):
    assert is_refused(run(*line.split(), HOLDFAST_STORE=""), "set but empty")
    assert is_refused(run(*line.split(), KUBERNETES_SERVICE_HOST="127.0.0.1"), "container")
    assert run(*line.split()).code == run(*line.split(), container="oci", HOLDFAST_STORE="sqlite:").code == 0


@pytest.mark.parametrize("path, text, code", [
    (".containerenv", "", 64),
    ("secrets/kubernetes.io/serviceaccount/namespace", "default", 64),
    ("systemd/container", "lxc\n", 64),
    ("systemd/container", "wsl\n", 0),
])
def test_a_container_shows_without_its_variables(sandbox, run, path, text, code):
    os.makedirs(os.path.dirname(sandbox.path(f"run/{path}")))
    with open(sandbox.path(f"run/{path}"), "w") as file:
        file.write(text)
    assert run("run", "n", "true").code == code


@pytest.mark.parametrize("line", SHARED)
def test_commands_for_several_hosts_need_a_named_store(sandbox, run, line):
    assert is_refused(run(*line.split()), "no store is named") and os.listdir(sandbox.path("lib")) == []
    assert run(*line.split(), HOLDFAST_STORE="sqlite:").code == (75 if line.startswith("wait") else 0)


def test_the_named_file_is_the_unnamed_one(run):
    assert run("lock", "--lease", "1h", "n", HOLDFAST_STORE="sqlite:").code == 0
    assert run("run", "-n", "n", "true").code == 75


def test_a_run_does_not_name_its_file_for_the_command(run):
    assert run("run", "outer", HOLDFAST, "run", "inner", "true").code == 0
    assert run("run", "outer", HOLDFAST, "run", "outer", "true").code == 76
    assert is_refused(run("run", "outer", HOLDFAST, "once", "--keep", "1h", "inner", "true"), "no store is named")


@pytest.mark.parametrize("variables", [{}, {"HOLDFAST_STORE": ""}])
def test_the_agent_needs_a_named_store(run, variables):
    served = run("serve", input='{"id":1,"op":"hello","version":1}\n', **variables)
    if "unknown command" in served.err or "this build" in served.err:
        pytest.skip("the build has no agent")
    reply = json.loads(served.out)
    assert reply["status"] == "HF_EINVALID" and "HOLDFAST_STORE=sqlite:" in reply["text"]


@pytest.mark.parametrize("line", ["run n echo ran", "run --standby n echo ran", "lock --lease 1m n", "wait n",
                                  "once --keep 1h -q -E 0 -w 1h n echo ran"])
def test_a_local_store_can_be_refused(run, line):
    subcommand, *rest = line.split()
    for store in "sqlite:", "memory:", "SQLite3:locks.db":
        done = run(subcommand, "--require-shared", "--store", store, *rest)
        assert (done.code, done.out) == (69, "") and "a shared store is required" in done.err


def test_doctor_says_what_an_unnamed_store_means(run):
    def origin(*options, **variables):
        done = run("doctor", "--json", *options, **variables)
        (state,) = (each["severity"] for each in json.loads(done.out)["findings"] if each["topic"] == "origin")
        return done.code, state

    assert origin() == (0, "note")
    assert origin(HOLDFAST_STORE="") == origin(container="oci") == (78, "danger")
    assert origin("--store", "sqlite:") == (0, "fine")
    assert origin("--production") == origin("--production", "--store", "sqlite:") == (78, "danger")
    assert origin("--production", "--accept", "origin") == (0, "accepted")
    assert run("doctor", "--production", "--no-store").code == 64
