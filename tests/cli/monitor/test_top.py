# SPDX-License-Identifier: MIT
"""`holdfast top` in a pipe."""
from conftest import ONCE
from monitoring import queue_up


def rows(sandbox, *args):
    process = sandbox.run("top", *args)
    assert process.code == 0, process.err
    heading, *lines = (line.split() for line in process.out.decode().splitlines())
    return {line[0]: dict(zip(heading, line, strict=True)) for line in lines}


def test_sorts_and_filters(sandbox):
    leases = {"b1": "3h", "c1": "2h", "a2": "1h"}
    pids = {name: sandbox.hold(name, "--lease", lease).pid for name, lease in leases.items()}
    queue_up(sandbox, "c1")
    assert list(rows(sandbox, "--once")) == list(rows(sandbox)) == ["b1", "c1", "a2"]
    assert list(rows(sandbox, "--sort", "waiters")) == ["c1", "a2", "b1"]
    assert list(rows(sandbox, "--sort", "left")) == ["a2", "c1", "b1"]
    assert list(rows(sandbox, "--sort", "name", "--reverse")) == ["c1", "b1", "a2"]
    assert list(rows(sandbox, "--sort", "holder")) == sorted(pids, key=pids.get)
    assert list(rows(sandbox, "1")) == ["b1", "c1"] and list(rows(sandbox, "[ab]*")) == ["b1", "a2"]
    row = rows(sandbox)["c1"]
    assert (row["WAITERS"], row["LEFT"][:3]) == ("1", "1h5") and row["HOLDER"].endswith(f":{pids['c1']}")


def test_permits_tokens_and_marks(sandbox):
    sandbox.hold("gpus", "--permits", "4", "--weight", "3")
    assert sandbox.code("lock", "--lease", "1h", "deploy") == sandbox.code(*ONCE, "report", "true") == 0
    assert sandbox.code(*ONCE, "--tries", "2", "backup", "false") == 1
    assert list(rows(sandbox)) == ["gpus", "deploy"]
    assert {name: (row["KIND"], row["HELD"]) for name, row in rows(sandbox, "--marks").items()} == {
        "gpus": ("sem", "3/4"), "deploy": ("token", "1"), "report": ("done", "0"), "backup": ("tried", "0")}


def test_usage_errors(sandbox):
    for args in (["--interval", "0.5"], ["--sort", "size"], ["a", "b"], ["--top", "1"]):
        assert sandbox.code("top", *args) == 64, args
