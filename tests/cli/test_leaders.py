# SPDX-License-Identifier: MIT
"""Probes, --supersede, --follow and cycles of waiters, on the store $HF_STORE (default: SQLite)."""

import fcntl
import json
import os
import signal

from conftest import AWAIT_GO, CLOSED_ADDRESS, HOLDFAST, children, state, until


def probe(box, *words):
    done = box.run("probe", *words)
    return done.code, done.out


def start_waiter(box, *words, **how):
    """Not every store lists the waiters of a plain mutex."""
    waiter = box.start("run", "--verbose", *words, **how)
    assert b"waiting for" in waiter.stderr.readline()
    return waiter


def test_a_standby_is_ready_and_a_leader_runs_the_check(box):
    leader = box.hold(box.name, "--standby", "--probe-file", "a")
    standby = start_waiter(box, "--standby", "--reload-signal", "HUP", "--probe-file", "b", box.name, "sleep", "60")
    standby.send_signal(signal.SIGHUP)
    assert [probe(box, "a"), probe(box, "--leader", "a"), probe(box, "a", "--", "false")] == [
        (0, b"running\n"),
        (0, b"running\n"),
        (1, b""),
    ]
    assert [probe(box, "b", "false"), probe(box, "--leader", "b")] == [(0, b"waiting\n"), (75, b"waiting\n")]
    assert box.code("run", "--probe-file", "b", box.name, "true") == 64
    leader.terminate()
    until(lambda: probe(box, "--leader", "b")[0] == 0, "the standby leads")
    box.wait(leader)
    assert probe(box, "a")[0] == probe(box, "missing")[0] == 69


def test_a_holder_that_has_lost_the_lock_is_no_leader(box):
    box.hold(box.name, "--watchdog", "6", "--on-loss", "ignore", "--probe-file", "a")
    assert box.code("break", "--yes", box.name) == 0
    until(lambda: probe(box, "--leader", "a")[0] == 75, "the probe fails")


def test_a_standby_without_its_store_is_not_ready(box):
    standby = box.start("run", "--standby", "--probe-file", "a", "--store", f"redis://{CLOSED_ADDRESS}", "n", "true")
    assert b"standing by" in standby.stderr.readline()
    assert probe(box, "a")[0] == 69


def test_a_probe_file_replaces_no_other_file(box):
    with open(box.path("notes"), "w") as file:
        file.write("important")
    assert box.code("run", "--probe-file", "notes", box.name, "true") == 64 and box.read("notes") == "important"


def test_a_waiter_reaps_the_children_that_it_has_inherited(box):
    box.hold(box.name)
    script = f'({AWAIT_GO}) & echo $!; exec "$0" run --standby {box.name} true'
    standby = box.start_other("sh", "-c", script, HOLDFAST)
    orphan = int(standby.stdout.readline())
    until(lambda: len(children(standby.pid)) > 1, "the standby waits")
    box.touch("go")
    until(lambda: orphan not in children(standby.pid), "the orphan is reaped")
    assert state(standby.pid) != "Z"


def test_the_newest_waiter_wins(box):
    holder = box.hold(box.name, "--supersede", script=AWAIT_GO)
    waiters = []
    for version in 2, 3, 4:
        waiters.append(box.start("run", "--supersede", box.name, "-c", f"echo {version} >>deployed"))
        place = f"{box.name}#holdfast-queue-0"
        until(lambda place=place: [c["pid"] for c in box.claims(place)] == [waiters[-1].pid], "it has the place")
    box.touch("go")
    assert [box.wait(process) for process in (holder, *waiters)] == [0, 77, 77, 0]
    assert box.lines("deployed") == ["4"] and b"superseded" in waiters[0].err


def test_a_superseded_waiter_leaves_while_the_lock_is_held(box):
    box.hold(box.name)
    old = start_waiter(box, "--supersede", "--watchdog", "6", box.name, "true")
    until(lambda: box.claims(f"{box.name}#holdfast-queue-0"), "the waiter has the place")
    new = box.start("run", "--supersede", box.name, "true")
    assert box.wait(old) == 77 and new.poll() is None


def test_follow_tells_holders_apart(box):
    follower = box.start("show", "--follow", "--json", box.name)

    def next_state():
        line = json.loads(follower.stdout.readline())
        return line["state"], [holder["note"] for holder in line["holders"]]

    assert next_state() == ("free", [])
    first = box.hold(box.name, "--note", 'a "b"\\')
    assert next_state() == ("held", ['a "b"\\'])
    start_waiter(box, "--note", "second", box.name, "sleep", "60")
    first.terminate()
    assert next_state() == ("held", ["second"]) or next_state() == ("held", ["second"])


def test_break_says_how_long_the_old_holder_may_go_on(box):
    box.hold(box.name)
    assert b"may go on beside the next one until its next renewal" in box.run("break", "--yes", box.name).err


def test_a_cycle_of_nested_runs_is_named(box):
    apples, pears = f"{box.name}-apples", f"{box.name}-pears"
    runs = [
        box.hold(mine, "--fair", script=f"{AWAIT_GO}; exec '{HOLDFAST}' run --fair {other} true")
        for mine, other in ((apples, pears), (pears, apples))
    ]
    box.touch("go")
    until(lambda: b"possible deadlock" in box.run("show", apples).out, "show names the cycle")
    for words in ("show", "--json", pears), ("top", "--once"), ("doctor", "--deadlocks"):
        (line,) = (line for line in box.run(*words).out.decode().splitlines() if "possible deadlock" in line)
        assert apples in line and pears in line and all(f":{run.pid} " in line for run in runs), words
    assert b"possible deadlock" not in box.run("doctor").out
    assert b"possible deadlock" in runs[0].stderr.readline()
    assert box.run("ls", "--names", f"{box.name}*").out.split() == [apples.encode(), pears.encode()]


def test_a_chain_of_waiters_is_no_cycle(box):
    box.hold(f"{box.name}-last", "--fair")
    box.hold(box.name, "--fair", script=f"exec '{HOLDFAST}' run --fair {box.name}-last true")
    start_waiter(box, "--fair", box.name, "true")
    box.await_waiter(f"{box.name}-last")
    assert box.name.encode() not in box.run("doctor", "--deadlocks").out


def test_an_older_caller_that_is_slow_gives_way_to_a_newer_one(box):
    """The older one stops at its first message, which comes before it takes the place."""
    box.hold(box.name)
    reader, writer = os.pipe()
    os.write(writer, b"." * fcntl.fcntl(writer, fcntl.F_SETPIPE_SZ, 4096))
    older = box.start("run", "--supersede", "--on-loss=kill", "--grace=1", box.name, "true", stderr=writer)
    until(lambda: state(older.pid) == "S", "its warning blocks")
    newer = start_waiter(box, "--supersede", box.name, "true")
    until(lambda: box.claims(f"{box.name}#holdfast-queue-0"), "the newer one has the place")
    os.read(reader, 4096)
    assert box.wait(older) == 77 and newer.poll() is None
    os.close(reader)
    os.close(writer)


def test_a_stopped_run_does_not_lead_beyond_its_lease(box):
    run = box.hold(box.name, "--watchdog", "4", "--probe-file", "a")
    assert probe(box, "--leader", "a")[0] == 0
    box.suspend(run)
    assert box.code("run", box.name, "true") == 0
    assert probe(box, "--leader", "a")[0] == probe(box, "a")[0] == 69


def test_a_long_wait_lists_only_the_names_that_it_concerns(box):
    box.hold(box.name)
    wait = ("run", "-w", "13", box.name, "true")
    traced = {**box.env, "HOLDFAST_TRACE": "1"}
    waiters = [box.start(*outer, *wait, env=traced) for outer in ((), ("run", f"{box.name}-outer", HOLDFAST))]
    plain, nested = (waiter.communicate(timeout=60)[1] for waiter in waiters)
    assert [waiter.returncode for waiter in waiters] == [75, 75]
    assert b": attempt " in plain and b": list * " not in plain + nested
