# SPDX-License-Identifier: MIT
"""$HOLDFAST_STORE_FILE. tests/cli/neighbours has /etc/holdfast/store."""
import pathlib

import pytest


def use_file(sandbox, text, encoding="utf-8"):
    sandbox.env.pop("HOLDFAST_STORE")
    sandbox.env["HOLDFAST_STORE_FILE"] = sandbox.path("store")
    if text is not None:
        pathlib.Path(sandbox.path("store")).write_bytes(text.replace("URL", sandbox.store).encode(encoding))


@pytest.mark.parametrize("text", ["URL", "\ufeff# ours\r\n\r\n  URL\t\r\n#old\r\n", "URL # ours\n", '"URL" # "ours"\n'])
def test_a_file_as_people_write_it(sandbox, text):
    sandbox.hold("n")
    use_file(sandbox, text)
    assert sandbox.code("run", "-n", "n", "true") == 75


@pytest.mark.parametrize("text, cause", [
    (None, "No such file"),
    ("", "has no URL"),
    ("# URL\n", "has no URL"),
    ("URL\nURL\n", "several lines"),
    ("URL", "UTF-16"),
    ("HOLDFAST_STORE=URL", "variable's name"),
    ("sqlite:locks.db", "relative path"),
    ("memory:", "no other process"),
    ("nosuch://user:secret@host", "no store nosuch"),
    ("URL?nosuch=1", "nosuch"),
])
def test_a_wrong_file_is_an_error(sandbox, text, cause):
    use_file(sandbox, text, "utf-16" if cause == "UTF-16" else "utf-8")
    done = sandbox.run("run", "n", "echo", "ran", text=True)
    assert (done.code, done.out) == (64, "")
    assert cause in done.err and sandbox.path("store") in done.err and "secret" not in done.err


@pytest.mark.parametrize("line", ["run --revocable n true", "once --keep 1d n true", "lock --lease 1m n", "ls",
                                  "doctor", "top", "break --polite --yes n", "metrics", "bench"])
def test_each_subcommand_reads_it(sandbox, line):
    use_file(sandbox, "")
    done = sandbox.run(*line.split())
    assert done.code == 64 and b"has no URL" in done.err


def test_the_option_and_the_variable_come_first(sandbox):
    use_file(sandbox, "URL")
    sandbox.env["HOLDFAST_STORE"] = ""
    done = sandbox.run("doctor", "--json")
    assert (done.code, done.err) == (0, b"") and b"/store names the store" in done.out
    sandbox.touch("store")
    sandbox.env["HOLDFAST_STORE"] = sandbox.store
    assert b"HOLDFAST_STORE names the store" in sandbox.run("doctor", "--json").out
    assert b"--store names the store" in sandbox.run("doctor", "--json", "--store", sandbox.store).out
