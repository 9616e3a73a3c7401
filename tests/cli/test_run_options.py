# SPDX-License-Identifier: MIT
"""$HOLDFAST_PERMIT, --queue, --on-end and --standby."""
import os
import signal

import pytest

from agent import Agent
from conftest import AWAIT_GO, HOLDFAST, SHORT_LEASE, until

LOG_END = ("--on-end", 'echo "$HOLDFAST_NAME $HOLDFAST_LOST" >>ends')


def permit(sandbox, name, *options):
    done = sandbox.run("run", "-n", *options, name, "printenv", "HOLDFAST_PERMIT")
    assert done.code == 0, done.err
    return done.out.decode().strip()


def test_permits_get_the_lowest_free_numbers(sandbox):
    pool = ("--permits", "2000000000")
    holders = [sandbox.hold("n", *pool, script="exec sleep 60") for _ in range(3)]
    assert permit(sandbox, "n", *pool) == "3"
    holders[1].terminate()
    sandbox.wait(holders[1])
    assert permit(sandbox, "n", *pool, "--weight", "2") == "1,3"
    assert permit(sandbox, "n", *pool, "--weight", "17") == ""
    assert permit(sandbox, "inner", *pool, "n", HOLDFAST, "run") == "1"
    assert sandbox.run("ls", "--names").out == b"n\n"


def test_long_names_do_not_share_numbers(sandbox):
    sandbox.hold("x" * 1023 + "a", "--permits", "2")
    assert [permit(sandbox, "x" * 1023 + end, "--permits", "2") for end in "ab"] == ["1", "0"]


def test_break_frees_only_the_number_of_the_broken_permit(sandbox):
    _, second = [sandbox.hold("n", "--permits", "2", "--watchdog", "1h") for _ in range(2)]
    claim, = [claim["claim"] for claim in sandbox.claims("n") if claim["pid"] == second.pid]
    sandbox.run("break", "--yes", "--claim", claim, "n")
    assert permit(sandbox, "n", "--permits", "2") == "1"


def test_break_spares_the_number_of_a_container_with_the_same_host_and_pid(sandbox):
    if sandbox.wait(sandbox.start_other("sh", "-c", "unshare -rpf true")) != 0:
        pytest.skip("no user namespaces")
    for note in "spared", "broken":
        sandbox.start_other("unshare", "-rpf", HOLDFAST, "run", "--permits", "2", "--note", note, "n",
                            "-c", f"echo >{note}; sleep 60")
        until(lambda: sandbox.read(note), "the command runs")
    claim, = [claim["claim"] for claim in sandbox.claims("n") if claim["note"] == "broken"]
    assert sandbox.code("break", "--yes", "--claim", claim, "n") == 0
    assert [claim["note"] for claim in sandbox.claims("n#holdfast-permit-0")] == ["spared"]


def test_the_loss_of_a_number_ends_the_command(sandbox):
    holder = sandbox.hold("n", "--permits", "2", *SHORT_LEASE)
    sandbox.run("break", "--yes", "n#holdfast-permit-0")
    assert sandbox.wait(holder) == 79


def test_a_command_does_not_start_without_its_number(sandbox):
    agent = Agent(sandbox)
    number = agent.call("mutex", names=["n#holdfast-permit-0"], derived=1)["id"]
    assert sandbox.code("run", "-n", "--permits", "1", "n", "true") == 75
    waiter = sandbox.start("run", "--permits", "1", "n", "test", "-e", "go")
    until(lambda: sandbox.claims("n"), "the permit is granted")
    sandbox.touch("go")
    agent.call("release", of=number)
    assert sandbox.wait(waiter) == 0


def test_a_reserved_name_can_be_examined_but_not_taken(sandbox):
    name = "n#holdfast-mine"
    for words in ("run", name, "true"), ("once", "--keep=1d", name, "true"), ("lock", "--lease=1m", name):
        done = sandbox.run(*words)
        assert done.code == 64 and b"reserved" in done.err, done.err
    agent = Agent(sandbox)
    assert agent.call("mutex", names=[name])["status"] == "HF_EINVALID"
    assert agent.call("mutex", names=[name], derived=1)["status"] == "HF_OK"
    assert name.encode() in sandbox.run("ls").out and sandbox.claims(name)
    assert sandbox.code("break", "--yes", name) == 0 and not sandbox.claims(name)


def test_a_place_in_the_queue_is_held_only_while_waiting(sandbox):
    sandbox.hold("n", "--queue", "1", script=AWAIT_GO)
    assert sandbox.code("run", "--queue", "0", "n", "true") == 75
    sandbox.start("run", "--queue", "1", "n", "-c", "echo >second; sleep 60")
    sandbox.await_waiter("n")
    refused = sandbox.run("run", "--queue", "1", "n", "true")
    assert refused.code == 75 and b"queue is full" in refused.err
    sandbox.touch("go")
    until(lambda: sandbox.read("second"), "the waiter runs")
    for _ in range(2):
        waiter = sandbox.start("run", "--queue", "1", "n", "true")
        sandbox.await_waiter("n")
        waiter.terminate()
        assert sandbox.wait(waiter) == 143


def test_on_end_runs_under_the_lock_after_an_exit(sandbox):
    holder = sandbox.start("run", "--on-end", f"{LOG_END[1]}; echo noise; {AWAIT_GO}; exit 9", "n", "-c", "exit 3")
    until(lambda: sandbox.lines("ends"), "the script starts")
    assert sandbox.code("run", "-n", *LOG_END, "n", "true") == 75
    sandbox.touch("go")
    assert (sandbox.wait(holder), holder.out) == (3, b"") and b"exited with 9" in holder.err
    assert sandbox.lines("ends") == ["n 0"] and sandbox.processes() == {}


@pytest.mark.parametrize("victims", ["run", "guardian", "run guardian"])
def test_on_end_runs_after_a_kill_of(sandbox, victims):
    holder = sandbox.hold("n", *LOG_END, script="exec sleep 60")
    pids = {"run": holder.pid, "guardian": sandbox.guardian(holder)}
    os.kill(pids["guardian"], signal.SIGSTOP)
    sandbox.suspend(holder)
    for name in "guardian", "run":
        os.kill(pids[name], signal.SIGKILL if name in victims else signal.SIGCONT)
    assert sandbox.run("run", "n", "cat", "ends").out == b"n 1\n"
    until(lambda: sandbox.processes() == {}, "all have exited")


@pytest.mark.parametrize("policy", ["term", "ignore"])
def test_on_end_runs_while_run_is_stopped(sandbox, policy):
    holder = sandbox.hold("n", *SHORT_LEASE, *LOG_END, "--on-loss", policy, script=AWAIT_GO)
    sandbox.suspend(holder)
    until(lambda: sandbox.lines("ends"), "the script runs")
    sandbox.touch("go")
    holder.send_signal(signal.SIGCONT)
    assert sandbox.wait(holder) == 79 and sandbox.lines("ends") == ["n 1"]


def test_standby_waits_again_and_restarts_the_command(sandbox):
    leader = sandbox.start("run", "--standby", *SHORT_LEASE, *LOG_END, "n", "-c",
                           "echo $HOLDFAST_FENCE; [ -e go ] && exit 3; echo >leads; sleep 60")
    until(lambda: sandbox.read("leads"), "the command starts")
    sandbox.start("run", "n", "-c", AWAIT_GO)
    sandbox.await_waiter("n")
    sandbox.run("break", "--yes", "n")
    until(lambda: leader.pid in [claim["pid"] for claim in sandbox.claims("n")], "the leader waits")
    leader.send_signal(signal.SIGWINCH)
    sandbox.touch("go")
    assert sandbox.wait(leader) == 3
    first, second = map(int, leader.out.split())
    assert first < second and sandbox.lines("ends") == ["n 1", "n 0"]


def test_standby_does_not_restart_after_sigterm(sandbox):
    leader = sandbox.hold("n", "--standby", "--watchdog", "1h", script="exec sleep 60")
    sandbox.run("break", "--yes", "n")
    leader.terminate()
    assert sandbox.wait(leader) == 79


@pytest.mark.parametrize("line", ["run --qu", "run --on kill", "run --f", "once --for", "once --reload HUP",
                                  "once --request order"])
def test_a_prefix_of_several_options_is_refused(sandbox, line):
    refused = sandbox.run(*line.split(), "n", "echo", "ran")
    assert (refused.code, refused.out) == (64, b"") and line.split()[1].strip("-").encode() in refused.err


@pytest.mark.parametrize("line", ["run -q -E 1=0 n true", "run --on-loss kill --grace 1 n true", "ls --json --names"])
def test_an_option_without_an_effect_is_reported(sandbox, line):
    done = sandbox.run(*line.split())
    assert done.code == 0 and b"has no effect" in done.err


def test_only_a_mutex_is_revocable(sandbox):
    assert b"--revocable has no effect" in sandbox.run("run", "--revocable", "-s", "n", "true").err


@pytest.mark.parametrize("shell", ["/usr/sbin/nologin", "/bin/false", "/bin/true"])
def test_a_shell_that_refuses_logins_is_replaced(sandbox, shell):
    done = sandbox.run("run", "--on-end", "echo hook", "n", "-c", "echo script", env={**sandbox.env, "SHELL": shell})
    assert (done.out, done.err) == (b"script\n", b"hook\n")
