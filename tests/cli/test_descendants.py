# SPDX-License-Identifier: MIT
"""For which of the command's descendants the lock is kept, and which of them get a reload."""
import os
import resource
import signal
import subprocess
import time

import pytest

from conftest import AWAIT_GO, HOLDFAST, ONCE, PYTHON, SHORT_LEASE, TODAY, until
from test_terminal import shell, terminal  # noqa: F401

WAITING = "but not the whole job"
SURVEYS = 2  # seconds in which holdfast looks at the job several times
WORKER = """
import os, signal, sys, time
def log(event):
    with open("log", "a") as file:
        file.write(f"{event}{''.join(sys.argv[1:])}\\n")
for number in signal.SIGTERM, signal.SIGINT, signal.SIGHUP:
    signal.signal(number, lambda *_: log("signal"))
log("start")
while not os.path.exists("go"):
    time.sleep(0.02)
log("end")
"""


def write_programs(box):
    wrapper = "#!/bin/sh\necho $$ >wrapper.pid\n./worker\nexit $?\n"
    for name, text in ("worker", f"#!{PYTHON} -IS{WORKER}"), ("wrapper", wrapper):
        with open(box.path(name), "w") as file:
            file.write(text)
        os.chmod(box.path(name), 0o755)


def start(box, *words, workers=1):
    write_programs(box)
    with open(box.path("err"), "w") as err:
        run = box.start(*words, stdout=subprocess.DEVNULL, stderr=err)
    until(lambda: box.read("log").count("start") == workers, "the workers run")
    return run


def await_drain(box):
    until(lambda: WAITING in box.read("err"), "holdfast says what it waits for")
    assert "worker (pid" in box.read("err") and not box.is_free(box.name)


def finish(box, run):
    box.touch("go")
    code = box.wait(run)
    assert box.lines("log")[-1].startswith("end")
    return code


def test_a_slow_shutdown_outlasts_the_lease_and_precedes_the_hook(box):
    run = start(box, "run", *SHORT_LEASE, "--on-end", "cp log seen", box.name, "./wrapper")
    run.terminate()
    time.sleep(4.5)
    await_drain(box)
    assert finish(box, run) == 143 and box.lines("seen") == ["start", "signal", "end"]


@pytest.mark.parametrize("subcommand", [["run"], ONCE], ids=["run", "once"])
@pytest.mark.parametrize("daemon, age", [("setsid ./worker &", 0), ("(timeout 60 ./worker &);", SURVEYS)])
def test_a_stop_spares_a_daemon(box, subcommand, daemon, age):
    run = start(box, *subcommand, box.name, "-c", f"{daemon} exec sleep 60")
    time.sleep(age)
    run.terminate()
    assert box.wait(run) == 143 and box.is_free(box.name)
    box.touch("go")
    until(lambda: box.lines("log") == ["start", "end"], "the daemon ends by itself")


@pytest.mark.parametrize("script, code", [("./worker &", 0), ("./worker & exit 1", 1), ("timeout 60 ./worker &", 0)])
def test_the_lock_waits_for_work_in_the_background(box, script, code):
    run = start(box, "run", "--kill-leftovers", "--grace=0.1", box.name, "-c", script)
    until(lambda: "start it with setsid" in box.read("err"), "holdfast says what it waits for")
    assert not box.is_free(box.name)
    assert finish(box, run) == code and box.lines("log") == ["start", "end"]


@pytest.mark.parametrize("is_stopped", [False, True])
def test_work_in_the_background_is_done_only_at_its_end(box, is_stopped):
    run = start(box, "once", *TODAY, box.name, "-c", "./worker &")
    await_drain(box)
    assert box.code("wait", "-n", box.name) == 75
    if is_stopped:
        run.terminate()
        until(lambda: "signal" in box.lines("log"), "the stop is forwarded")
    assert (finish(box, run), box.code("wait", "-n", box.name)) == ((143, 75) if is_stopped else (0, 0))


@pytest.mark.parametrize("inner", ['"$0" run "$1" ./worker &', '(sleep 1; "$0" run "$1" ./worker; :) &'])
def test_a_successor_in_the_background_gets_the_lock(box, inner):
    assert box.wait(start(box, "run", box.name, "sh", "-c", inner, HOLDFAST, box.name)) == 0
    box.touch("go")


@pytest.mark.parametrize("script", ["setsid ./worker &", "bash -c 'set -m; ./worker &'"])
def test_a_daemon_keeps_no_lock(box, script):
    assert box.wait(start(box, "run", "-q", box.name, "-c", script)) == 0 and box.is_free(box.name)
    box.touch("go")
    until(lambda: box.lines("log") == ["start", "end"], "the daemon ends by itself")


@pytest.mark.parametrize("script", ["sh launcher", "cd . && sh launcher 2>&1"])
def test_the_usage_error_of_git_is_no_hangup(box, script):
    with open(box.path("launcher"), "w") as file:
        file.write("nohup ./worker >/dev/null 2>&1 & exit 129")
    run = start(box, "run", "--kill-leftovers", box.name, "-c", script)
    await_drain(box)
    assert finish(box, run) == 129 and box.lines("log") == ["start", "end"]


def test_the_shell_of_a_script_reports_a_killed_wrapper(box):
    run = start(box, "run", box.name, "-c", "cd . && ./wrapper 2>&1")
    os.kill(int(box.read("wrapper.pid")), signal.SIGKILL)
    await_drain(box)
    assert finish(box, run) == 137


@pytest.mark.parametrize("command", [["env", "timeout", "60", "./wrapper"], ["-c", "timeout 60 ./wrapper; exit $?"]])
def test_timeout_ends_before_its_job(box, command):
    run = start(box, "run", box.name, *command)
    time.sleep(SURVEYS)
    os.kill(next(pid for pid, line in box.processes().items() if line.startswith("timeout")), signal.SIGALRM)
    await_drain(box)
    assert finish(box, run) == 124


def test_a_stop_after_a_timeout_waits_for_the_whole_job(box):
    run = start(box, "run", box.name, "-c", "./worker -left & timeout 60 ./wrapper", workers=2)
    time.sleep(SURVEYS)
    timed = os.getpgid(int(box.read("wrapper.pid")))
    os.kill(timed, signal.SIGALRM)
    await_drain(box)
    run.terminate()
    until(lambda: "signal-left" in box.lines("log"), "the stop is forwarded")
    os.killpg(timed, signal.SIGKILL)
    time.sleep(1)
    assert not box.is_free(box.name) and finish(box, run) == 124


def test_a_loss_ends_a_slow_shutdown(box):
    run = start(box, "run", *SHORT_LEASE, box.name, "./wrapper")
    run.terminate()
    await_drain(box)
    box.run("break", "--yes", box.name)
    assert box.wait(run) == 79 and box.processes() == {}


@pytest.mark.parametrize("subcommand", [["run"], ONCE], ids=["run", "once"])
def test_forking_holds_the_lock_for_a_daemon(box, subcommand):
    run = start(box, *subcommand, "--forking", "--verbose", box.name, "setsid", "-f", "./worker")
    await_drain(box)
    assert finish(box, run) == 0


def test_forking_reports_the_death_of_the_daemon(box):
    run = start(box, *ONCE, "--forking", "--verbose", box.name, "setsid", "-f", "./worker")
    await_drain(box)
    os.kill(next(pid for pid, line in box.processes().items() if line.startswith(PYTHON)), signal.SIGKILL)
    assert box.wait(run) == 137 and box.run(*ONCE, box.name, "echo", "again").out == b"again\n"


def test_a_session_that_setsid_waits_for_belongs_to_the_job(box):
    run = start(box, "run", box.name, "setsid", "-w", "./worker")
    time.sleep(SURVEYS)
    run.terminate()
    await_drain(box)
    assert finish(box, run) == 143 and "signal" in box.lines("log")


def test_a_killed_guardian_leaves_no_other_process_group(box):
    run = start(box, "run", "--grace", "0.3", box.name, "-c", "timeout 60 ./wrapper; :")
    os.kill(box.guardian(run), signal.SIGKILL)
    assert box.wait(run) == 79 and box.processes() == {}


def test_the_group_dies_with_both_processes_of_holdfast(box):
    run = start(box, "run", box.name, "./wrapper")
    guardian = box.guardian(run)
    run.send_signal(signal.SIGSTOP)
    os.kill(guardian, signal.SIGKILL)
    run.kill()
    until(lambda: box.processes() == {}, "the worker is gone")


@pytest.mark.parametrize("script, workers", [
    ("./worker -master | ./worker -logger", 2),
    ("setsid ./worker -agent & ./worker -master; :", 2),
    ("trap 'echo signal-master >>log' HUP; ./worker & until wait; do :; done", 1),
])
def test_only_the_master_is_reloaded(box, script, workers):
    run = start(box, *ONCE, "--reload-master", "HUP", box.name, "-c", script, workers=workers)
    run.send_signal(signal.SIGHUP)
    until(lambda: "signal-master" in box.lines("log"), "the master reloads")
    assert finish(box, run) == 0 and box.read("log").count("signal") == 1


def test_a_reload_kills_no_job_that_is_starting(box):
    run = box.hold(box.name, "--reload-master", "HUP", script="read line", stdin=subprocess.PIPE)
    run.send_signal(signal.SIGHUP)
    assert b"nothing is reloaded" in run.stderr.readline()
    assert box.wait(run, input=b"\n") == 0


def test_a_terminal_gets_a_hint_at_forking(shell):
    shell.type(f"\"$HOLDFAST\" run n -c 'setsid sh -c \"{AWAIT_GO}\" &'\n")
    shell.expect("add --forking")


def test_ctrl_c_and_ctrl_z_during_a_slow_shutdown(sandbox, shell):
    write_programs(sandbox)
    shell.type("\"$HOLDFAST\" run n -c 'trap \"exit 3\" INT; ./worker & ./worker & wait'\n")
    until(lambda: sandbox.lines("log") == ["start", "start"], "the workers run")
    shell.type("\x03")
    shell.expect(WAITING)
    shell.type("\x1a")
    shell.expect("Stopped")
    assert not sandbox.is_free("n")
    sandbox.touch("go")
    shell.type("fg; echo code $?\n")
    shell.expect("code 3")


def test_the_advice_ends_a_child_that_ignores_ctrl_c(sandbox, shell):
    shell.type("\"$HOLDFAST\" run n -c '(echo started; exec sleep 60) & wait'\n")
    shell.expect("started")
    shell.type("\x03")
    shell.expect("press Ctrl-Z and type 'kill %'")
    shell.type("\x1a")
    shell.expect("Stopped")
    shell.type("kill %\n")
    until(lambda: sandbox.is_free("n"), "the job has ended")


def test_ctrl_c_reaches_a_daemon_under_forking(sandbox, shell):
    write_programs(sandbox)
    shell.type("\"$HOLDFAST\" run --forking --verbose n setsid -f ./worker\n")
    shell.expect(WAITING)
    until(lambda: sandbox.lines("log"), "the daemon runs")
    shell.type("\x03")
    until(lambda: "signal" in sandbox.lines("log"), "the daemon is told to stop")


def test_the_end_is_noticed_under_a_lowered_limit_of_descriptors(box):
    box.env["LSAN_OPTIONS"] = "detect_leaks=0"  # that check needs a descriptor
    run = box.hold(script=AWAIT_GO)
    resource.prlimit(run.pid, resource.RLIMIT_NOFILE, (3, 3))
    run.send_signal(signal.SIGCONT)  # it polls anew
    time.sleep(0.2)
    box.touch("go")
    assert box.wait(run) == 0 and box.is_free()
