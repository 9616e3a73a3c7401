# SPDX-License-Identifier: MIT
"""The output of ls, show, break and doctor, and the consistency of --help, the manual and the completion."""
import json
import os
import re
import subprocess

from conftest import HERE, HOLDFAST, SHORT_LEASE, until

CONTROL_NAME = b"a\xff\x1b[31m\n\"\\ \xc3\xa9"
ROOT = os.path.dirname(os.path.dirname(HERE))


def table(text):
    """Returns the headings and the rows of a table."""
    lines = text.decode().split("\n")[:-1]
    return lines[0].split() if lines else [], lines[1:]


def test_ls_of_an_empty_store(sandbox):
    shown = sandbox.run("ls")
    assert shown.code == 0 and shown.out == b"" and shown.err == b""
    assert json.loads(sandbox.run("ls", "--json").out) == {"locks": []}


def test_ls_and_show_of_holders_and_waiters(sandbox):
    holder = sandbox.hold("order:1001", "--note", "the note")
    waiter = sandbox.start("run", "order:1001", "true")
    sandbox.await_waiter("order:1001")
    sandbox.hold("pool", "--permits", "3", "--weight", "2")
    sandbox.hold("book", "-s")
    sandbox.hold("book", "-s")

    headings, rows = table(sandbox.run("ls").out)
    assert headings == "NAME KIND HELD WAITING HOST PID PROGRAM NOTE SINCE LEFT".split()
    assert [row.split()[:4] for row in rows] == [
        ["book", "rw", "2", "0"], ["order:1001", "mutex", "1", "1"], ["pool", "semaphore", "1", "0"]]
    assert "the note" in rows[1] and str(holder.pid) in rows[1] and "holdfast" in rows[1]

    locks = {lock["name"]: lock for lock in json.loads(sandbox.run("ls", "--json").out)["locks"]}
    assert set(locks) == {"book", "order:1001", "pool"}
    order = locks["order:1001"]
    assert (order["held"], order["waiting"], order["pid"], order["note"]) == (1, 1, holder.pid, "the note")
    assert order["host"] == os.uname().nodename[:63] and 0 < order["left_ms"] <= 30000 and order["name_hex"] is None
    assert locks["pool"]["limit"] == 3 and order["limit"] is None

    held, waiting = sandbox.claims("order:1001")
    assert (held["state"], held["place"], held["mode"], held["pid"]) == ("held", None, "exclusive", holder.pid)
    assert (waiting["state"], waiting["place"], waiting["fence"]) == ("waiting", 1, None)
    assert waiting["pid"] == waiter.pid and held["fence"] > 0 and held["claim"] != waiting["claim"]
    headings, rows = table(sandbox.run("show", "order:1001").out)
    assert headings == "CLAIM STATE MODE WEIGHT FENCE HOST PID PROGRAM NOTE SINCE LEFT".split()
    assert rows[0].split()[:3] == [held["claim"], "held", "exclusive"]
    assert rows[1].split()[:4] == [waiting["claim"], "waits", "(1)", "exclusive"]


def test_ls_with_a_pattern(sandbox):
    sandbox.hold("order:1")
    sandbox.hold("order:2")
    sandbox.hold("stock")
    assert sandbox.run("ls", "--names").out == b"order:1\norder:2\nstock\n"
    assert sandbox.run("ls", "--names", "order:*").out == b"order:1\norder:2\n"
    assert sandbox.run("ls", "--names", "[r-t]*").out == b"stock\n"
    assert sandbox.run("ls", "nothing*").out == b""


def test_control_bytes_in_names_are_escaped(sandbox):
    sandbox.hold(os.fsdecode(CONTROL_NAME), "--note", os.fsdecode(b"\x1b]0;title\x07\xfe"))
    env = {**sandbox.env, "LC_ALL": "C.UTF-8"}
    for args in (["ls"], ["ls", "--names"], ["show", CONTROL_NAME]):
        shown = sandbox.run(*args, env=env)
        assert shown.code == 0
        assert not re.search(rb"[\x00-\x09\x0b-\x1f\x7f-\x9f\xfe\xff]", shown.out.replace(b"\xc3\xa9", b"")), shown.out
    assert b"a\\xff\\x1b[31m\\x0a\"\\x5c \xc3\xa9\n" == sandbox.run("ls", "--names", env=env).out
    assert b"\\xc3\\xa9" in sandbox.run("ls", "--names", env={**sandbox.env, "LC_ALL": "C"}).out
    lock = json.loads(sandbox.run("ls", "--json").out)["locks"][0]
    assert lock["name"] == "a\ufffd\x1b[31m\n\"\\ é" and bytes.fromhex(lock["name_hex"]) == CONTROL_NAME
    assert lock["note"] == "\x1b]0;title\x07\ufffd"
    assert len(sandbox.claims(os.fsdecode(CONTROL_NAME))) == 1


def test_names_listed_without_a_locale_can_be_passed_back(sandbox):
    """cron has no locale. The names that ls prints to a pipe must work as arguments of show and break."""
    names = ["domain\\user", "m\udcfcnchen", "münchen"]
    env = {key: value for key, value in sandbox.env.items() if not key.startswith(("LC_", "LANG"))}
    for name in names:
        sandbox.hold(name)
    listed = sandbox.run("ls", "--names", env=env).out.split(b"\n")[:-1]
    assert sorted(listed) == sorted(os.fsencode(name) for name in names)
    for name in listed:
        assert b"1 claim removed" in sandbox.run("break", "--yes", name, env=env).out


def test_ls_null_prints_names_unescaped(sandbox):
    sandbox.hold(os.fsdecode(CONTROL_NAME))
    sandbox.hold("plain")
    assert sorted(sandbox.run("ls", "--null").out.split(b"\0")) == sorted([b"", CONTROL_NAME, b"plain"])


def test_show_of_an_idle_name(sandbox):
    shown = sandbox.run("show", "nobody")
    assert shown.code == 0 and b"nobody is idle" in shown.out and sandbox.store.encode() in shown.out
    assert json.loads(sandbox.run("show", "--json", "nobody").out) == {"claims": []}


def test_json_contains_no_terminal_controls(sandbox):
    name = "c1 \x9b31m, del \x7f, bidi \u202e"
    sandbox.hold(name, "--note", "note \x9b")
    for process in (sandbox.run("ls", "--json"), sandbox.run("show", "--json", name)):
        assert process.code == 0 and not any(c in process.out.decode() for c in "\x9b\x7f\u202e"), process.out
    lock = json.loads(sandbox.run("ls", "--json").out)["locks"][0]
    assert lock["name"] == "c1 \ufffd31m, del \ufffd, bidi \ufffd" and lock["note"] == "note \ufffd"
    assert bytes.fromhex(lock["name_hex"]).decode() == name


def test_break_removes_one_claim_or_all(sandbox):
    first = sandbox.hold("n", "--permits", "3", *SHORT_LEASE)
    second = sandbox.hold("n", "--permits", "3", *SHORT_LEASE)
    claim = [c["claim"] for c in sandbox.claims("n") if c["pid"] == first.pid][0]
    broken = sandbox.run("break", "--claim", claim, "--yes", "n")
    assert broken.code == 0 and b"1 claim removed" in broken.out
    assert sandbox.wait(first) == 79
    assert [c["pid"] for c in sandbox.claims("n")] == [second.pid] and second.poll() is None
    broken = sandbox.run("break", "--yes", "n")
    assert broken.code == 0 and b"1 claim removed" in broken.out
    assert sandbox.wait(second) == 79
    broken = sandbox.run("break", "--yes", "n")
    assert broken.code == 0 and b"0 claims removed" in broken.out


def test_a_removed_waiter_exits_with_77(sandbox):
    sandbox.hold("n")
    waiter = sandbox.start("run", "n", "-c", ": >started")
    sandbox.await_waiter("n")
    claim = [c["claim"] for c in sandbox.claims("n") if c["pid"] == waiter.pid][0]
    assert b"1 claim removed" in sandbox.run("break", "--yes", "--claim", claim, "n").out
    assert sandbox.wait(waiter) == 77 and b"n" in waiter.err and b"removed" in waiter.err, waiter.err
    assert [c["state"] for c in sandbox.claims("n")] == ["held"] and not os.path.exists(sandbox.path("started"))


def test_break_without_yes_breaks_nothing(sandbox):
    sandbox.hold("n")
    assert sandbox.code("break", "n") == 64
    assert len(sandbox.claims("n")) == 1


def test_break_of_a_claim_that_is_not_there(sandbox):
    sandbox.hold("n")
    broken = sandbox.run("break", "--yes", "--claim", "0" * 32, "n")
    assert broken.code == 0 and b"0 claims removed" in broken.out
    assert len(sandbox.claims("n")) == 1
    assert sandbox.code("break", "--yes", "--claim", "no id", "n") in (0, 64)
    assert len(sandbox.claims("n")) == 1


def findings(sandbox, *args):
    doctor = sandbox.run("doctor", "--json", *args)
    return doctor, {finding["topic"]: finding for finding in json.loads(doctor.out)["findings"]}


def test_doctor_accepts_a_healthy_store(sandbox):
    sandbox.hold("n")
    doctor, found = findings(sandbox)
    assert doctor.code == 0 and doctor.err == b""
    assert found["file"]["text"] == sandbox.path("locks.db") and found["journal mode"]["text"] == "wal"
    assert {finding["severity"] for finding in found.values()} <= {"fine", "note"}
    headings, rows = table(sandbox.run("doctor").out)
    assert headings == "STATE TOPIC WHAT IT MEANS".split() and len(rows) == len(found)
    assert rows[0].split(maxsplit=2) == ["fine", "file", sandbox.path("locks.db")]
    assert len(sandbox.claims("n")) == 1


def test_doctor_says_what_endangers_locks(sandbox):
    assert sandbox.is_free("n")
    os.chmod(sandbox.path("locks.db"), 0o606)
    doctor, found = findings(sandbox)
    assert doctor.code == 78 and found["rights"]["severity"] == "danger"
    assert b"1 finding endangers locks in store " + sandbox.store.encode() in doctor.err
    doctor = sandbox.run("doctor")
    assert doctor.code == 78
    assert [row.split()[1] for row in table(doctor.out)[1] if row.startswith("DANGER")] == ["rights"]


def test_doctor_without_a_store_to_examine(sandbox):
    doctor = sandbox.run("doctor", "--store", "sqlite:///nowhere/at/all.db")
    assert doctor.code == 69 and doctor.out == b"" and b"/nowhere/at" in doctor.err
    assert sandbox.code("doctor", "--store", "nothing://known") == 64
    assert sandbox.code("doctor", "name") == 64
    assert sandbox.code("doctor", "--yes") == 64


def test_doctor_escapes_what_it_shows(sandbox):
    os.mkdir(sandbox.path("odd\x1b[31m\x9b"))
    store = f"sqlite://{sandbox.dir}/odd%1b%5b31m%c2%9b/l.db"
    doctor, found = findings(sandbox, "--store", store)
    assert doctor.code == 0 and found["file"]["text"] == sandbox.path("odd\x1b[31m\ufffd/l.db")
    shown = sandbox.run("doctor", "--store", store, env={**sandbox.env, "LC_ALL": "C.UTF-8"})
    assert b"odd\\x1b[31m\\xc2\\x9b/l.db" in shown.out and not re.search(rb"[\x00-\x09\x0b-\x1f\x7f-\x9f]", shown.out)


def test_output_that_cannot_be_written(sandbox):
    sandbox.hold("n")
    for args in (["ls"], ["ls", "--json"], ["show", "n"], ["doctor"], ["--help"]):
        with open("/dev/full", "w") as full:
            assert sandbox.code(*args, stdout=full) == 71, args


def words(text):
    return set(re.findall(r"--[a-z-]+[a-z]", text))


def test_help_manual_and_completion_agree(sandbox):
    with open(os.path.join(ROOT, "docs", "man", "holdfast.1")) as file:
        manual = file.read()
    with open(os.path.join(ROOT, "cli", "completion", "holdfast.bash")) as file:
        completion = file.read()
    documented = {"--" + name for name in re.findall(r"Fl -([a-z-]+)", manual)} | {"--help", "--version"}
    for subcommand in "run once lock renew unlock ls show break doctor top metrics bench schema".split():
        offered = words(sandbox.run(subcommand, "--help").out.decode())
        assert len(offered) >= 3
        for option in offered:
            assert option in documented | {"--help"}, option
            assert option in completion, option
            assert b"unrecognized option" not in sandbox.run(subcommand, option, "--help").err, option
    for subcommand, expected in (("run", "64 69 71 75 76 77 79 126 127"), ("doctor", "0 64 69 71 78"),
                                 ("once", "0 64 65 69 71 75 76 77 79 80 81 126 127"), ("unlock", "64 69 79")):
        codes = set(re.findall(r"(?m)^  (\d+) ", sandbox.run(subcommand, "--help").out.decode()))
        assert codes == set(expected.split())
        assert codes <= set(re.findall(r"(?m)^\.It (\d+)$", manual))


def test_show_accepts_options_after_the_name(sandbox):
    assert json.loads(sandbox.run("show", "n", "--json").out) == {"claims": []}


def complete(sandbox, *typed):
    """Returns bash's completions for this line."""
    script = """
        . /usr/share/bash-completion/bash_completion; . "$1"; shift
        COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); COMP_LINE="$*"; COMP_POINT=${#COMP_LINE}
        compopt() { :; }
        _holdfast "$1" "${COMP_WORDS[COMP_CWORD]}" "${COMP_WORDS[COMP_CWORD-1]}"
        printf '%s\\n' "${COMPREPLY[@]}"
    """
    env = {**sandbox.env, "PATH": os.path.dirname(HOLDFAST) + ":" + sandbox.env["PATH"]}
    completion = os.path.join(ROOT, "cli", "completion", "holdfast.bash")
    done = subprocess.run(["bash", "--norc", "-c", script, "bash", completion, *typed], env=env, cwd=sandbox.dir,
                          stdout=subprocess.PIPE, stdin=subprocess.DEVNULL, timeout=20)
    return done.stdout.decode().split()


def test_timeout_is_a_duration_within_bounds(sandbox):
    for good in ("10ms", "1.5", "10m"):
        assert sandbox.code("ls", "--timeout", good) == 0
    for bad in ("9ms", "0", "11m", "-1", "soon", ""):
        wrong = sandbox.run("doctor", "--timeout", bad)
        assert wrong.code == 64 and b"--timeout" in wrong.err


def test_completion(sandbox):
    sandbox.hold("stock")
    sandbox.hold("store")
    assert complete(sandbox, "holdfast", "br") == ["break"]
    assert complete(sandbox, "holdfast", "do") == ["doctor"]
    assert complete(sandbox, "holdfast", "doctor", "--j") == ["--json"]
    assert complete(sandbox, "holdfast", "doctor", "st") == []
    assert complete(sandbox, "holdfast", "run", "--at") == ["--at-least"]
    assert complete(sandbox, "holdfast", "run", "--on-loss", "k") == ["kill"]
    assert complete(sandbox, "holdfast", "show", "st") == ["stock", "store"]
    assert complete(sandbox, "holdfast", "break", "--yes", "sto") == ["stock", "store"]
    assert complete(sandbox, "holdfast", "run", "-w", "5", "stoc") == ["stock"]
    assert "mktemp" in complete(sandbox, "holdfast", "run", "-w", "5", "stock", "--", "mktem")
    assert "mktemp" in complete(sandbox, "holdfast", "run", "stock", "mktem")
    assert "mktemp" in complete(sandbox, "holdfast", "once", "--keep", "1h", "--result", "stock", "mktem")
    assert complete(sandbox, "holdfast", "once", "--ke") == ["--keep"]
    assert complete(sandbox, "holdfast", "unlock", "st") == []


def test_completion_gives_the_names_of_jobs_and_of_the_named_store(sandbox):
    other = sandbox.env["OTHER"] = f"sqlite://{sandbox.dir}/other.db"
    sandbox.run("once", "--every", "day", "nightly", "true")
    sandbox.run("lock", "--store", other, "--lease", "1m", "order:$1")
    for line, expected in ((["once", "--every", "day", "nigh"], "nightly"),
                           (["show", "--store", other, "ord"], r"order:\$1"),
                           (["show", f"--store='{other}'", "order:"], r"\$1"),
                           (["show", "--store", "$OTHER", "ord"], r"order:\$1")):
        until(lambda: complete(sandbox, "holdfast", *line) == [expected], f"{line} gives {expected}")
    assert complete(sandbox, "holdfast", "show", "--store", other, '"ord') == []
