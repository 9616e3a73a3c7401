# SPDX-License-Identifier: MIT
"""cron and sudo drop the environment, so the store comes from /etc/holdfast/store."""

import os
import pty
import re
import subprocess
from pathlib import Path

import pytest
from job import TIMEOUT, happens, until
from recipes import CRONTABS, recipe

STORE_FILE = Path("/etc/holdfast/store")


@pytest.fixture
def store_file(job):
    assert job.run("sh", "-ec", recipe(">/etc/holdfast/store")).returncode == 0


@pytest.mark.parametrize("number", range(len(CRONTABS)))
def test_a_crontab_locks_in_the_shared_store(job, redis, store_file, number):
    """Only the schedule is replaced."""
    lines = re.sub(r"(?m)^(\S+ +){5}(?=holdfast)", "@reboot root ", CRONTABS[number])
    name = re.search(r"(\w+/\w+) (--|-c) ", lines)[1]
    job.wrapper(job.worker, "/usr/local/bin/report")
    job.write("/etc/crontab", f"PATH={os.environ['PATH']}\nHOME={job.dir}\nMAILTO=\"\"\n{lines}")
    os.makedirs("/var/spool/cron/crontabs", exist_ok=True)
    for state in "/run/crond.reboot", "/run/crond.pid":
        Path(state).unlink(missing_ok=True)
    job.start("cron", "-f")
    job.await_event("start")
    job.start_successor(name)
    job.write("finish", "")
    if "--at-least" in lines:
        job.await_event("end")
        assert not happens(lambda: job.pids("next"), 0.5)
    else:
        job.judge()


@pytest.mark.parametrize("user", ["root", "nobody"])
def test_sudo_finds_the_holder(job, redis, store_file, user):
    assert job.run("holdfast", "run", "n", "sudo", "-u", user, "holdfast", "run", "-n", "n", "true").returncode == 75
    assert f"{STORE_FILE} names the store" in job.run("sudo", "-u", user, "holdfast", "doctor").stdout


@pytest.mark.parametrize("harm", ["chmod 600 store", "chmod 700 .", "ln -sf gone store", ": >store"])
def test_a_store_file_in_doubt_is_an_error(job, redis, store_file, harm):
    subprocess.run(harm, shell=True, cwd=STORE_FILE.parent, check=True)
    done = job.run("sudo", "-u", "nobody", "holdfast", "run", "n", "echo", "ran")
    assert (done.returncode, done.stdout) == (64, "") and str(STORE_FILE) in done.stderr


def test_the_local_default_under_sudo_warns_only_on_a_terminal(job):
    assert job.run("sudo", "holdfast", "run", "n", "true").stderr == ""
    assert "sudo drops" in job.run("script", "-qc", "sudo holdfast run n true", "/dev/null").stdout
    assert "sudo drops" not in job.run("script", "-qc", "sudo holdfast run --store sqlite: n true", "/dev/null").stdout


def test_the_users_of_a_group_share_their_locks(job):
    setup, setting, call = recipe("-g lockers").splitlines()
    job.wrapper(job.worker, "/usr/local/bin/report")
    assert job.run("sh", "-ec", f"echo lockers:x:4711:nobody,daemon >>/etc/group; {setup}").returncode == 0
    job.start("sudo", "-u", "nobody", "sh", "-c", f"{setting}; {call}")
    job.await_event("start")
    successor = "holdfast run --verbose nightly/report -c 'echo next $$ >>log'"
    job.start("sudo", "-u", "daemon", "sh", "-c", f"{setting}; {successor}")
    until(lambda: "waiting for" in job.messages(), "the second user waits")
    job.write("finish", "")
    job.judge()


def test_a_service_account_runs_its_scripts(job, redis, store_file):
    done = job.run("sudo", "-u", "nobody", "holdfast", "run", "--on-end", "echo hook", "n", "-c", "echo $SHELL")
    assert (done.stdout, done.stderr) == ("/usr/sbin/nologin\n", "hook\n")


@pytest.mark.parametrize("end", ["Ctrl-C", "TERM"])
def test_sudo_on_a_terminal_moves_the_job_to_another_session(job, redis, end):
    job.write("/etc/sudoers.d/terminal", "Defaults use_pty\n").chmod(0o440)
    keyboard, terminal = pty.openpty()
    command = f"holdfast run n -- sudo -u nobody {job.wrapper(job.worker + ' & wait')}"
    run = job.start("bash", "-c", f"exec {command} <>{os.ttyname(terminal)} >&0 2>&0")
    job.await_event("tick", 20)
    job.start_successor("n")
    if end == "TERM":
        run.terminate()
    else:
        os.write(keyboard, b"\3")
    until(lambda: job.pids("told"), "the worker is told to stop")
    job.judge()
    run.wait(TIMEOUT)
    os.close(keyboard)
    os.close(terminal)
