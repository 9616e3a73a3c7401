# SPDX-License-Identifier: MIT
"""The exit codes that holdfast(1) documents, one scenario each.

Each scenario uses real processes and signals, and its own store. Several run concurrently, and a table is printed at
the end. A scenario may assert more than the exit code; a failed assertion appears in the last column.
"""
import concurrent.futures
import os
import re
import resource
import signal
import subprocess
import time

from conftest import CASE, CLOSED_ADDRESS, HOLDFAST, PYTHON, Sandbox, now, open_files, state, until

SCENARIOS = []


def scenario(expected, text):
    def add(function):
        SCENARIOS.append((expected, text, function))
        return function
    return add


def simple(expected, text, *args, err=None, **options):
    """Registers a single call of the command. `err` must occur in its message."""
    def function(sandbox):
        process = sandbox.run(*args, **options)
        if err is not None:
            assert err.encode() in process.err, process.err
        return process.code
    SCENARIOS.append((expected, text, function))


# ---------------------------------------------------------------- the command's own code

simple(0, "command ends with 0", "run", "n", "--", "true")
simple(7, "command ends with 7", "run", "n", "--", "sh", "-c", "exit 7")
simple(255, "command ends with 255", "run", "n", "--", "sh", "-c", "exit 255")
simple(5, "without --", "run", "n", "sh", "-c", "exit 5")
simple(3, "-c SCRIPT before the name", "run", "-c", "exit 3", "n")
simple(4, "-c SCRIPT after the name, as flock has it", "run", "n", "-c", "exit 4")
simple(137, "command killed by KILL", "run", "n", "--", "sh", "-c", "kill -KILL $$")
simple(143, "command killed by TERM", "run", "n", "--", "sh", "-c", "kill -TERM $$")
simple(139, "command killed by SEGV", "run", "n", "--", "sh", "-c", "ulimit -c 0; kill -SEGV $$")
simple(127, "command not found", "run", "n", "--", "no-such-command-here", err="No such file")
simple(126, "command not executable", "run", "n", "--", "/etc/passwd", err="Permission denied")
simple(126, "command is a folder", "run", "n", "--", "/usr", err="cannot run /usr")


@scenario(0, "arguments with spaces, quotes and newlines arrive untouched")
def arguments(sandbox):
    wanted = ["a b", "'", '"', "$HOME", "", "x\ny", "*", "\\", "-n", "--", "é\udcff"]
    script = "import os, sys; open('out', 'wb').write(b'\\0'.join(os.fsencode(a) for a in sys.argv[1:]))"
    code = sandbox.code("run", "n", "--", PYTHON, "-c", script, *wanted)
    with open(sandbox.path("out"), "rb") as file:
        assert file.read().split(b"\0") == [os.fsencode(a) for a in wanted]
    return code


@scenario(0, "standard input reaches the command")
def stdin(sandbox):
    process = sandbox.run("run", "n", "cat", input=b"some\0bytes\n")
    assert process.out == b"some\0bytes\n"
    return process.code


@scenario(0, "other open files reach the command")
def descriptors(sandbox):
    with open(sandbox.path("out"), "w") as file:
        code = sandbox.code("run", "n", "-c", f"echo here >/proc/self/fd/{file.fileno()}", pass_fds=[file.fileno()])
    assert sandbox.read("out") == "here\n"
    return code


@scenario(0, "no file of the store reaches the command")
def no_leak(sandbox):
    process = sandbox.run("run", "n", "ls", "-l", "/proc/self/fd")
    links = [line.split(" -> ")[1] for line in process.out.decode().split("\n") if " -> " in line]
    links = [link for link in links if not link.startswith(("/dev/null", "pipe:", "/proc/"))]
    assert links == [], links
    return process.code


def closed(*which):
    return lambda: [os.close(fd) for fd in which]


simple(0, "standard input closed", "run", "n", "cat", preexec_fn=closed(0))
simple(9, "standard output closed", "run", "n", "-c", "echo x; exit 9", preexec_fn=closed(1))
simple(6, "input, output and error closed", "run", "n", "-c", "echo x; exit 6", preexec_fn=closed(0, 1, 2))


@scenario(0, "closed descriptors are not taken by the store")
def closed_not_taken(sandbox):
    code = sandbox.code("run", "n", "-c", "ls -l /proc/self/fd/0 /proc/$PPID/fd/1 >out 2>&1",
                        preexec_fn=closed(0, 1, 2))
    assert "locks.db" not in sandbox.read("out")
    return code


@scenario(0, "HOLDFAST_NAME and HOLDFAST_FENCE; fences rise; an outer run's values do not leak in")
def environment(sandbox):
    sandbox.env["HOLDFAST_DEADLINE"] = "5"
    script = 'echo "$HOLDFAST_NAME/$HOLDFAST_FENCE/$HOLDFAST_DEADLINE" >>out'
    code = sandbox.code("run", "n", "-c", script) or sandbox.code("run", "n", "-c", script)
    first, second = [line.split("/") for line in sandbox.lines("out")]
    assert first[0] == second[0] == "n" and first[2] == second[2] == ""
    assert 0 < int(first[1]) < int(second[1])
    return code


@scenario(0, "HOLDFAST_DEADLINE with a fixed lease, on CLOCK_BOOTTIME")
def deadline(sandbox):
    before = now()
    code = sandbox.code("run", "--lease", "50", "n", "-c", "echo $HOLDFAST_DEADLINE >out")
    assert before + 45 < float(sandbox.read("out")) <= now() + 50
    return code


@scenario(0, "a password in HOLDFAST_STORE or --store is not seen by the command, nor in /proc")
def password(sandbox):
    sandbox.env["HOLDFAST_STORE"] = "redis://joe:s3cret@host/0?password=s3cret&x=1"
    sandbox.env["HOLDFAST_REDIS_PASSWORD"] = "s3cret"
    script = ("env >env; run=$(awk '/^PPid/ { print $2 }' /proc/$PPID/status);"
              "for p in $PPID $run; do cat /proc/$p/environ; done >environs;"
              "for p in $PPID $run; do cat /proc/$p/cmdline; done >lines")
    code = sandbox.code("run", "--store", "redis://ann:s3cret@host", "--store=redis://bob:s3cret@host",
                      "--store", sandbox.store, "n", "-c", script)
    assert "HOLDFAST_STORE=redis://joe@host/0?password=&x=1\n" in sandbox.read("env")
    assert sandbox.read("environs").count("joe@host") == 2
    assert "s3cret" not in sandbox.read("environs") + sandbox.read("env")
    lines = sandbox.read("lines")
    assert lines.count("ann@host") == lines.count("bob@host") == 2 and "s3cret" not in lines, lines
    return code


@scenario(75, "the busy message names the holder's command without its arguments")
def command_named(sandbox):
    process = sandbox.start("run", "n", "/bin/sleep", "60.5")
    until(lambda: sandbox.claims("n"), "held")
    refused = sandbox.run("run", "-n", "n", "true")
    assert b"(holdfast, sleep)" in refused.err and b"60.5" not in refused.err and process.poll() is None
    return refused.code


@scenario(0, "nohup's ignored HUP stays ignored by both")
def nohup(sandbox):
    process = sandbox.start("run", "n", "-c", ": >up; until [ -e go ]; do sleep 0.02; done; : >done",
                          preexec_fn=lambda: signal.signal(signal.SIGHUP, signal.SIG_IGN))
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    os.killpg(process.pid, signal.SIGHUP)
    time.sleep(0.2)  # time for a wrongly forwarded signal to arrive
    sandbox.touch("go")
    code = sandbox.wait(process)
    assert os.path.exists(sandbox.path("done"))
    return code


@scenario(0, "signal mask and dispositions of the command are those that were given")
def dispositions(sandbox):
    def before():
        signal.signal(signal.SIGUSR2, signal.SIG_IGN)
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        signal.signal(signal.SIGPIPE, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGALRM])
    wanted = subprocess.run(["grep", "^Sig[BI]", "/proc/self/status"], preexec_fn=before, restore_signals=False,
                            stdout=subprocess.PIPE).stdout
    process = sandbox.run("run", "n", "grep", "^Sig[BI]", "/proc/self/status", preexec_fn=before, restore_signals=False)
    assert process.out == wanted and b"2000" in wanted, (process.out, wanted)
    return process.code


# ---------------------------------------------------------------- not acquired

@scenario(75, "busy, -n; the command is not started")
def busy(sandbox):
    holder = sandbox.hold("n", "--note", "the night job")
    process = sandbox.run("run", "-n", "n", "-c", ": >started")
    assert not os.path.exists(sandbox.path("started"))
    assert b"n is held by " in process.err and b"the night job" in process.err, process.err
    assert f":{holder.pid} ".encode() in process.err and sandbox.store.encode() in process.err, process.err
    return process.code


@scenario(42, "busy, -n -E 42")
def busy_code(sandbox):
    sandbox.hold("n")
    return sandbox.code("run", "-n", "-E", "42", "n", "true")


@scenario(0, "a pod's group has a number and no name: group=NUMBER")
def group_number(sandbox):
    def group(value):
        return sandbox.run("run", "--store", f"{sandbox.store}?mode=0660&group={value}", "n", "true")
    for wrong in ("-1", "4294967295", "99999999999999999999", f"{os.getgid()}x", "no-such-group"):
        assert group(wrong).code == 64, wrong
    process = group(os.getgid())
    assert os.stat(sandbox.path("locks.db")).st_gid == os.getgid(), process.err
    return process.code


simple(200, "an unreachable store, with -E 69=200",
       "run", "-E", "69=200", "--store", f"redis://{CLOSED_ADDRESS}", "n", "true")
simple(69, "the command's own 69 stays, with -E 69=200", "run", "-E", "69=200", "n", "--", "sh", "-c", "exit 69")
simple(201, "a command that is not found, with -E 127=201", "run", "-E", "127=201", "n", "no-such-command-here")
simple(127, "the command's own 127 stays, with -E 127=201", "run", "-E", "127=201", "n", "-c", "exit 127")
simple(202, "a fixed lease that is over, with -E 79=202", "run", "-E", "79=202", "--lease", "2", "n", "sleep", "60")
simple(203, "a wrong option behind -E 64=203", "run", "-E", "64=203", "--wait", "x", "n", "true")
simple(64, "-E with more than a number", "run", "-E", "69=x", "n", "true", err="OWN=CODE")


@scenario(0, "busy, -n -E 0 --quiet: silent")
def busy_quiet(sandbox):
    sandbox.hold("n")
    process = sandbox.run("run", "-n", "-E", "0", "--quiet", "n", "true")
    assert process.err == b""
    return process.code


@scenario(75, "busy, -w 0.3: waits so long and not much longer")
def busy_wait(sandbox):
    sandbox.hold("n")
    before = now()
    code = sandbox.code("run", "-w", "0.3", "n", "-c", ": >started")
    assert 0.3 <= now() - before < 15 and not os.path.exists(sandbox.path("started"))
    return code


@scenario(0, "-w 20, and it is released in time")
def wait_in_time(sandbox):
    sandbox.hold("n", script="sleep 0.4")
    return sandbox.code("run", "-w", "20s", "n", "true")


@scenario(0, "waits without a limit, silently where there is no terminal")
def wait_forever(sandbox):
    sandbox.hold("n", script="sleep 0.6")
    process = sandbox.run("run", "n", "true")
    assert process.err == b""
    return process.code


@scenario(0, "waits with --verbose: names the holder and the store")
def wait_verbose(sandbox):
    holder = sandbox.hold("n", script="while [ ! -e go ]; do sleep 0.02; done")
    with open(sandbox.path("messages"), "wb") as messages:
        process = sandbox.start("run", "--verbose", "n", "true", stderr=messages)
    until(lambda: "waiting for n" in sandbox.read("messages"), "it says that it waits")
    sandbox.touch("go")
    code = sandbox.wait(process)
    for text in (f":{holder.pid} ", sandbox.store, "acquired n after", "released n"):
        assert text in sandbox.read("messages"), sandbox.read("messages")
    return code


@scenario(76, "a nested run on the same name fails instead of deadlocking")
def nested(sandbox):
    return sandbox.code("run", "n", "--", HOLDFAST, "run", "n", "-c", ": >started")


@scenario(76, "a nested run on the same name fails even with -n -q -E 0")
def nested_quiet(sandbox):
    process = sandbox.run("run", "n", "--", "sh", "-c", f"'{HOLDFAST}' run -n -q -E 0 n true")
    assert b"n is held by the outer 'holdfast run'" in process.err, process.err
    return process.code


@scenario(76, "a run inside two others, of which the outer one holds the name")
def nested_twice(sandbox):
    return sandbox.code("run", "n", "--", HOLDFAST, "run", "other", "--", HOLDFAST, "run", "n", "true")


@scenario(76, "a third permit of two, inside the runs that have them")
def nested_permits(sandbox):
    inner = ["--", HOLDFAST, "run", "--permits", "2", "n"]
    return sandbox.code("run", "--permits", "2", "n", *inner, *inner, "true")


@scenario(0, "a reader inside a reader, and another name inside a run, get in")
def nested_fine(sandbox):
    inner = ["--", HOLDFAST, "run", "-s", "n"]
    return sandbox.code("run", "-s", "n", *inner, *inner, "--", HOLDFAST, "run", "other", "true")


@scenario(0, "the same name in another store, inside a run, gets in")
def nested_elsewhere(sandbox):
    other = f"sqlite://{sandbox.path('other.db')}"
    return sandbox.code("run", "n", "--", HOLDFAST, "run", "--store", other, "n", "true")


@scenario(0, "a nested run in the background acquires after the outer run")
def nested_background(sandbox):
    code = sandbox.code("run", "n", "--", "sh", "-c", f"'{HOLDFAST}' run n touch done >/dev/null 2>&1 & sleep 0.5")
    until(lambda: os.path.exists(sandbox.path("done")), "it gets in")
    return code


@scenario(0, "a detached nested run without HOLDFAST_NAME acquires after the outer run")
def nested_follow_up(sandbox):
    inner = ["env", "-u", "HOLDFAST_NAME", HOLDFAST, "run", "n", "touch", "done"]
    follow = f"import subprocess; subprocess.Popen({inner!r})"
    code = sandbox.code("run", "n", "--", "python3", "-c", follow + "; import time; time.sleep(0.5)")
    until(lambda: os.path.exists(sandbox.path("done")), "it gets in")
    return code


def end_waiter(number):
    def function(sandbox):
        holder = sandbox.hold("n")
        waiter = sandbox.start("run", "n", "-c", ": >started")
        sandbox.await_waiter("n")
        waiter.send_signal(number)
        code = sandbox.wait(waiter)
        until(lambda: len(sandbox.claims("n")) == 1, "the waiter leaves the queue")
        assert not os.path.exists(sandbox.path("started")) and holder.poll() is None
        return code
    return function


for number, code in ((signal.SIGTERM, 143), (signal.SIGINT, 130), (signal.SIGHUP, 129), (signal.SIGKILL, 137)):
    scenario(code, f"waiter gets {number.name}: leaves the queue")(end_waiter(number))


# ---------------------------------------------------------------- signals while the command runs

def pass_signal(number):
    def function(sandbox):
        process = sandbox.start("run", "n", "sleep", "60")
        until(lambda: "sleep 60" in sandbox.processes().values(), "start")
        process.send_signal(number)
        code = sandbox.wait(process)
        assert sandbox.is_free("n")
        return code
    return function


for number in (signal.SIGTERM, signal.SIGINT, signal.SIGHUP, signal.SIGQUIT, signal.SIGUSR1, signal.SIGUSR2):
    scenario(128 + number, f"{number.name} to run reaches the command, and ends it")(pass_signal(number))


@scenario(5, "TERM to run; the command catches it once, cleans up and ends with 5")
def caught(sandbox):
    script = "trap 'echo x >>count; exit 5' TERM; : >up; while :; do sleep 0.05; done"
    process = sandbox.start("run", "n", "-c", script)
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    process.send_signal(signal.SIGTERM)
    code = sandbox.wait(process)
    assert sandbox.lines("count") == ["x"]
    return code


@scenario(8, "TERM to run; the command ignores it and goes on, locked, to its own end")
def ignored(sandbox):
    process = sandbox.start("run", "n", "-c", "trap '' TERM; : >up; while [ ! -e go ]; do sleep 0.02; done; exit 8")
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    process.send_signal(signal.SIGTERM)
    assert not sandbox.is_free("n")
    sandbox.touch("go")
    return sandbox.wait(process)


@scenario(143, "TERM to run reaches the whole group of the command")
def whole_group(sandbox):
    script = "sh -c 'trap \"echo in >>got; exit 0\" TERM; : >up; while :; do sleep 0.05; done' & wait"
    process = sandbox.start("run", "n", "-c", script)
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    process.send_signal(signal.SIGTERM)
    code = sandbox.wait(process)
    until(lambda: sandbox.lines("got") == ["in"], "the member of the group got it")
    return code


@scenario(0, "CONT, WINCH, USR1 to run arrive once each")
def others(sandbox):
    script = "for s in CONT WINCH USR1; do trap \"echo $s >>got\" $s; done; "
    script += ": >up; while [ ! -e go ]; do sleep 0.02; done"
    script += "; exit 0"  # not that of a sleep, which USR1 ends
    process = sandbox.start("run", "n", "--", "bash", "-c", script)
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    for count, number in enumerate((signal.SIGCONT, signal.SIGWINCH, signal.SIGUSR1), 1):
        process.send_signal(number)
        until(lambda: len(sandbox.lines("got")) >= count, "arrival")
        time.sleep(0.1)
    sandbox.touch("go")
    code = sandbox.wait(process)
    assert sorted(sandbox.lines("got")) == ["CONT", "USR1", "WINCH"], sandbox.lines("got")
    return code


def is_sleeping(sandbox):
    """Returns whether `sleep 30` has finished its startup, during which it has other files open."""
    return any(line == "sleep 30" and state(pid) == "S" for pid, line in sandbox.processes().items())


@scenario(0, "the command ends and leaves a daemon (setsid): the name is free, run has ended")
def daemon(sandbox):
    process = sandbox.run("run", "n", "-c", "setsid sleep 30 >/dev/null 2>&1 </dev/null & exit 0")
    assert sandbox.is_free("n")
    until(lambda: is_sleeping(sandbox), "the daemon sleeps")
    left = [pid for pid, line in sandbox.processes().items() if line.startswith("sleep")]
    assert len(left) == 1
    until(lambda: open_files(left[0]) == {"/dev/null"}, "the daemon has no other file open")
    return process.code


# ---------------------------------------------------------------- loss

@scenario(79, "fixed lease over: TERM in time, and gone before the next one enters")
def lease_over(sandbox):
    script = "trap 'echo term >>got; exit 0' TERM; : >up; while :; do sleep 0.02; done"
    process = sandbox.start("run", "--lease", "6", "n", "-c", script)
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    sandbox.run("run", "n", "-c", "cp got seen")
    code = sandbox.wait(process)
    assert sandbox.lines("seen") == ["term"] and b"lost or about to expire" in process.err
    return code


@scenario(79, "fixed lease over; the command and its child ignore TERM: killed")
def lease_over_stubborn(sandbox):
    script = "trap '' TERM; sh -c ': >up; while :; do sleep 0.02; done' & wait; while :; do sleep 0.02; done"
    process = sandbox.start("run", "--lease", "4", "--grace", "0.5", "n", "-c", script,
                          env={**sandbox.env, "HFTEST_OLD": sandbox.mark})
    until(lambda: os.path.exists(sandbox.path("up")), "start")
    code = sandbox.wait(process)
    assert sandbox.processes(f"HFTEST_OLD={sandbox.mark}") == {}
    return code


@scenario(79, "fixed lease over, --on-loss=kill: no TERM")
def lease_over_kill(sandbox):
    script = "trap 'echo term >>got; exit 0' TERM; : >up; while :; do sleep 0.02; done"
    code = sandbox.code("run", "--lease", "2", "--on-loss=kill", "n", "-c", script)
    assert sandbox.lines("got") == []
    return code


@scenario(79, "fixed lease over, --on-loss=ignore: it runs to its end")
def lease_over_ignore(sandbox):
    code = sandbox.code("run", "--lease", "2", "--on-loss", "ignore", "n", "-c", "sleep 2.5; : >done")
    assert os.path.exists(sandbox.path("done"))
    return code


@scenario(79, "fixed lease over, --on-loss=stop: stopped; TERM to run then kills it")
def lease_over_stop(sandbox):
    process = sandbox.start("run", "--lease", "3", "--on-loss=stop", "n", "-c",
                            "while :; do echo x >>beat; sleep 0.02; done")
    until(lambda: sandbox.lines("beat"), "start")
    until(lambda: sandbox.is_free("n"), "the lease ends")
    count = len(sandbox.lines("beat"))
    time.sleep(0.3)
    assert process.poll() is None and len(sandbox.lines("beat")) == count > 0
    process.send_signal(signal.SIGTERM)
    return sandbox.wait(process)


@scenario(79, "--max-hold over")
def max_hold(sandbox):
    before = now()
    code = sandbox.code("run", "--max-hold", "2", "n", "sleep", "30")
    assert now() - before < 10
    return code


@scenario(79, "the lock is broken: TERM to the group within the lease")
def broken(sandbox):
    process = sandbox.hold("n", "--watchdog", "6",
                           script="trap 'echo term >>got; exit 0' TERM; while :; do sleep 0.02; done")
    assert sandbox.code("break", "--yes", "n") == 0
    code = sandbox.wait(process)
    assert sandbox.lines("got") == ["term"]
    return code


@scenario(79, "run is stopped beyond its lease and continued: the command is gone before the next one enters")
def stopped(sandbox):
    process = sandbox.hold("n", "--watchdog", "6",
                           script="while :; do cut -d' ' -f1 /proc/uptime >>beat; sleep 0.02; done")
    until(lambda: sandbox.lines("beat"), "start")
    sandbox.suspend(process)
    entered = sandbox.run("run", "n", "-c", "cut -d' ' -f1 /proc/uptime")
    last = float(sandbox.lines("beat")[-1])
    process.send_signal(signal.SIGCONT)
    code = sandbox.wait(process)
    assert entered.code == 0 and last <= float(entered.out), (last, entered.out)
    assert float(sandbox.lines("beat")[-1]) == last
    return code


@scenario(137, "run is killed -9: the group is gone and the name free long before the lease ends")
def killed(sandbox):
    process = sandbox.hold("n")
    process.send_signal(signal.SIGKILL)
    before = now()
    code = sandbox.wait(process)
    assert sandbox.code("run", "-w", "15", "n", "true") == 0 and now() - before < 15
    return code


@scenario(79, "the guardian is killed -9: the command's group ends, the name is free")
def guardian_killed(sandbox):
    process = sandbox.hold("n", "--grace", "1", script="trap '' TERM; sleep 60 & wait; sleep 60")
    os.kill(sandbox.guardian(process), signal.SIGKILL)
    code = sandbox.wait(process)
    assert sandbox.processes() == {} and sandbox.is_free("n")
    return code


@scenario(79, "the guardian is stopped and a fixed lease ends: ended all the same")
def guardian_stopped(sandbox):
    process = sandbox.hold("n", "--lease", "4")
    os.kill(sandbox.guardian(process), signal.SIGSTOP)
    code = sandbox.wait(process)
    assert sandbox.processes() == {} and sandbox.is_free("n")
    return code


@scenario(71, "the guardian is killed -9 during the wait")
def guardian_killed_waiting(sandbox):
    sandbox.hold("n")
    waiter = sandbox.start("run", "n", "true")
    sandbox.await_waiter("n")
    os.kill(sandbox.guardian(waiter), signal.SIGKILL)
    return sandbox.wait(waiter)


def write_lock(sandbox, seconds):
    """Another process inside a write transaction: all other writers are blocked."""
    script = ("import sqlite3, sys, time\n"
              f"db = sqlite3.connect({sandbox.path('locks.db')!r}, isolation_level=None)\n"
              "db.execute('PRAGMA busy_timeout = 10000')\n"
              "db.execute('BEGIN IMMEDIATE')\n"
              f"open({sandbox.path('blocked')!r}, 'w').close()\n"
              f"time.sleep({seconds})\n")
    blocker = subprocess.Popen([PYTHON, "-c", script], env=sandbox.env, stdin=subprocess.DEVNULL)
    sandbox.started.append(blocker)
    until(lambda: os.path.exists(sandbox.path("blocked")), "the store is blocked")
    return blocker


@scenario(79, "the store cannot be reached for longer than the lease: TERM before the deadline")
def unreachable_while_running(sandbox):
    process = sandbox.hold("n", "--watchdog", "6",
                           script="trap 'echo term >>got; exit 0' TERM; while :; do sleep 0.02; done")
    write_lock(sandbox, 30)
    before = now()
    code = sandbox.wait(process)
    assert sandbox.lines("got") == ["term"] and now() - before < 15
    return code


@scenario(4, "the store cannot be reached for less than the lease: nothing happens to the command")
def unreachable_for_a_while(sandbox):
    process = sandbox.hold("n", "--watchdog", "9", script="sleep 5; exit 4")
    write_lock(sandbox, 2.5)
    return sandbox.wait(process)


@scenario(69, "the store cannot be reached at the start")
def unreachable(sandbox):
    assert sandbox.is_free("n")
    write_lock(sandbox, 30)
    before = now()
    code = sandbox.code("run", "n", "-c", ": >started")
    assert not os.path.exists(sandbox.path("started")) and now() - before < 15
    return code


# ---------------------------------------------------------------- kinds and times

@scenario(75, "--at-least: the name stays taken after a short command")
def at_least(sandbox):
    assert sandbox.code("run", "--at-least", "30", "n", "true") == 0
    return sandbox.code("run", "-n", "n", "true")


@scenario(0, "--at-least over: free")
def at_least_over(sandbox):
    before = now()
    assert sandbox.code("run", "--at-least", "0.7", "n", "true") == 0
    code = sandbox.code("run", "n", "true")
    assert now() - before >= 0.7
    return code


@scenario(75, "--permits 2: the third is not let in")
def permits(sandbox):
    sandbox.hold("n", "--permits", "2")
    sandbox.hold("n", "--permits", "2")
    return sandbox.code("run", "-n", "--permits", "2", "n", "true")


@scenario(0, "--permits 3: weights 2 and 1 fit")
def weights(sandbox):
    sandbox.hold("n", "--permits", "3", "--weight", "2")
    assert sandbox.code("run", "-n", "--permits", "3", "--weight", "2", "n", "true") == 75
    return sandbox.code("run", "-n", "--permits", "3", "n", "true")


@scenario(69, "--permits 3 beside --permits 2")
def permits_conflict(sandbox):
    sandbox.hold("n", "--permits", "2")
    return sandbox.code("run", "-n", "--permits", "3", "n", "true")


@scenario(0, "-s beside -s")
def readers(sandbox):
    sandbox.hold("n", "-s")
    return sandbox.code("run", "-n", "-s", "n", "true")


@scenario(75, "-x beside -s")
def writer(sandbox):
    sandbox.hold("n", "-s")
    return sandbox.code("run", "-n", "-x", "n", "true")


@scenario(75, "-s beside -x")
def reader_beside_writer(sandbox):
    sandbox.hold("n", "-x")
    return sandbox.code("run", "-n", "-s", "n", "true")


@scenario(69, "a mutex beside -s: says what the name is in use as")
def kinds_conflict(sandbox):
    sandbox.hold("n", "-s")
    process = sandbox.run("run", "-n", "n", "true")
    assert b"holdfast: " in process.err and len(process.err) > 20
    return process.code


@scenario(0, "--fair: three waiters enter in order of arrival")
def fair(sandbox):
    sandbox.hold("n", "--fair", script="while [ ! -e go ]; do sleep 0.02; done")
    waiters = []
    for i in range(3):
        waiters.append(sandbox.start("run", "--fair", "n", "-c", f"echo {i} >>order"))
        sandbox.await_waiter("n", i + 1)
    sandbox.touch("go")
    code = max(sandbox.wait(waiter) for waiter in waiters)
    assert sandbox.lines("order") == ["0", "1", "2"]
    return code


simple(0, "a name of 1,024 bytes", "run", "x" * 1024, "true")
simple(64, "a name of 1,025 bytes", "run", "x" * 1025, "true", err="1024")
simple(64, "an empty name", "run", "", "true", err="name")


@scenario(0, "a name with control bytes: locks, and is escaped where it is shown")
def control_bytes_in_name(sandbox):
    name = b"a\xff\x1b[31m\n\"\\ \xc3\xa9"
    holder = sandbox.hold(os.fsdecode(name))
    process = sandbox.run("run", "-n", name, "true")
    assert process.code == 75 and b"\x1b" not in process.err and b"\xff" not in process.err
    holder.send_signal(signal.SIGTERM)
    sandbox.wait(holder)
    return sandbox.code("run", "-n", name, "true")


# ---------------------------------------------------------------- usage errors

simple(64, "no subcommand", err="missing command")
simple(64, "unknown subcommand", "lock", "n", err="lock")
simple(64, "unknown option", "run", "--no-such", "n", "true")
simple(64, "no name", "run", err="NAME")
simple(64, "no command", "run", "n", err="COMMAND")
simple(64, "no command after --", "run", "n", "--", err="COMMAND")
simple(64, "-c and a command", "run", "-c", "true", "n", "true")
simple(64, "-w without a number", "run", "-w", "soon", "n", "true", err="duration")
simple(64, "-w negative", "run", "-w", "-1", "n", "true")
simple(64, "-E 256", "run", "-E", "256", "n", "true")
simple(64, "-s and -x", "run", "-s", "-x", "n", "true")
simple(64, "--weight without --permits", "run", "--weight", "2", "n", "true")
simple(64, "--weight above --permits", "run", "--permits", "2", "--weight", "3", "n", "true")
simple(64, "--permits 0", "run", "--permits", "0", "n", "true")
simple(64, "--on-loss=perhaps", "run", "--on-loss=perhaps", "n", "true")
simple(64, "--lease 1ms", "run", "--lease", "1ms", "n", "true")
simple(64, "--lease of 9,000,000,000,000,000,000 s", "run", "--lease", "9000000000000000000", "n", "true")
simple(64, "--lease of 400 d", "run", "--lease", "400d", "n", "true")
simple(64, "--grace above a third of the lease", "run", "--lease", "10", "--grace", "4", "n", "true", err="third")
simple(64, "--lease and --watchdog", "run", "--lease", "10", "--watchdog", "4", "n", "true")

# ---------------------------------------------------------------- the store

# An unset variable must not select the local default store.
simple(64, "an empty --store", "run", "--store", "", "n", "true", err="--store is empty")
simple(64, "ls with an empty --store", "ls", "--store=", err="--store is empty")
# Both spellings add revoke=heed to the URL, which only zookeeper: accepts.
simple(64, "--heed on a store without revocation", "run", "--heed", "n", "true", err="revoke")
simple(64, "--revocable is an alias of --heed", "run", "--revocable", "n", "true", err="revoke")
simple(64, "unknown scheme", "run", "--store", "gopher://host", "n", "true", err="gopher")
simple(64, "unknown option in the URL", "run", "--store", "sqlite:///tmp/x.db?colour=red", "n", "true", err="colour")


@scenario(69, "a scheme that is known but not in this build")
def not_built(sandbox):
    schemes = sandbox.run("--version").out.decode()
    found = re.search(r"[(\[]([\w+-]+)", schemes)
    if found is None:  # this build has them all
        assert "postgresql" in schemes and "zookeeper" in schemes
        return 69
    missing = found.group(1)
    process = sandbox.run("run", "--store", f"{missing}://localhost", "n", "true")
    assert missing.encode() in process.err
    return process.code


simple(69, "store below a file", "run", "--store", "sqlite:///dev/null/locks.db", "n", "true")
simple(69, "store in a folder that is not there", "run", "--store", "sqlite:///no-such-folder/locks.db", "n", "true")
simple(69, "store is a folder", "run", "--store", "sqlite:///usr", "n", "true")
simple(69, "store on a file system that cannot hold it", "run", "--store", "sqlite:///proc/locks.db", "n", "true")


@scenario(69, "store is a file that is no database, which is left as it was")
def no_database(sandbox):
    with open(sandbox.path("text"), "w") as file:
        file.write("this is no database, and longer than a header would be. " * 100)
    os.chmod(sandbox.path("text"), 0o600)
    before = sandbox.read("text")
    code = sandbox.code("run", "--store", f"sqlite://{sandbox.path('text')}", "n", "true")
    assert sandbox.read("text") == before
    return code


@scenario(71, "any small number of descriptors: an answer, never a hang")
def few_descriptors(sandbox):
    assert sandbox.is_free("n")
    codes = [sandbox.code("run", "n", "true", preexec_fn=lambda: resource.setrlimit(resource.RLIMIT_NOFILE, (n, n)))
             for n in range(5, 28)]
    assert set(codes) == {0, 69, 71} and codes[-1] == 0, codes
    return max(codes)


# ---------------------------------------------------------------- the other subcommands

simple(0, "--help", "--help")
simple(0, "--version", "--version")
simple(0, "--notices", "--notices")
simple(0, "run --help", "run", "--help")
simple(0, "ls of an empty store", "ls")
simple(64, "ls --no-such", "ls", "--no-such")
simple(64, "show without a name", "show")
simple(0, "show of an idle name", "show", "n")
simple(64, "break without a terminal and without --yes", "break", "n", err="--yes")
simple(0, "break of an idle name", "break", "--yes", "n")


def run_scenario(function):
    sandbox = Sandbox()
    try:
        return function(sandbox), ""
    except Exception as problem:
        return None, f"{type(problem).__name__}: {problem}"
    finally:
        sandbox.close()


def test_exit_codes():
    selected = [s for s in SCENARIOS if CASE in f"test_exit_codes {s[1]} {s[2].__name__}"]
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        results = list(pool.map(lambda s: run_scenario(s[2]), selected))
    rows, wrong = [], 0
    for (expected, text, _), (code, problem) in zip(selected, results):
        good = code == expected and not problem
        wrong += not good
        rows.append(f"{'ok   ' if good else 'WRONG'}  {expected:>8}  {code if code is not None else '-':>4}  {text}"
                    + (f"   <- {problem}" if problem else ""))
    print("\n       expected  seen  scenario")
    print("\n".join(rows))
    print(f"{len(rows)} scenarios, {wrong} wrong")
    assert len(SCENARIOS) >= 40 and wrong == 0
