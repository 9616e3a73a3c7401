# SPDX-License-Identifier: MIT
"""The units of the recipes under a real `systemd --user`."""

import os
import shutil
import signal
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
from job import TIMEOUT, happens, until
from recipes import SHOP, get, recipe

WATCHDOG_S = 4
DAEMON = f"Type=notify\nWatchdogSec={WATCHDOG_S}\nRestart=no\nLimitCORE=0\n"


class Systemd:
    def __init__(self, job):
        self.job = job
        for folder in "units", "runtime":
            (job.dir / folder).mkdir(0o700)
        for name in "default", "basic", "shutdown", "sockets", "timers":
            job.write(f"units/{name}.target", "[Unit]\n")
        for name in "exit.target", "systemd-exit.service":
            shutil.copy(f"/usr/lib/systemd/user/{name}", job.dir / "units")
        job.env |= {"XDG_RUNTIME_DIR": f"{job.dir}/runtime", "SYSTEMD_UNIT_PATH": f"{job.dir}/units"}
        cgroup = Path("/sys/fs/cgroup") / job.name
        cgroup.mkdir()
        manager = "env -u HOLDFAST_STORE /lib/systemd/systemd --user --log-target=console"
        self.process = job.start("sh", "-c", f"echo $$ >{cgroup}/cgroup.procs && exec {manager}")
        until(lambda: job.run("systemctl", "--user", "is-active", "default.target").returncode == 0, "systemd runs")

    def add(self, name, settings="", change=("", "")):
        """Installs a recipe's service."""
        files = f"WorkingDirectory={self.job.dir}\nStandardOutput=append:{self.job.dir}/messages\n"
        self.job.write(f"units/{name}", recipe(f"# {name}\n").replace(*change) + f"[Service]\n{files}{settings}")
        self("daemon-reload")

    def __call__(self, *words):
        done = self.job.run("systemctl", "--user", *words)
        assert done.returncode == 0, done.stderr
        return done.stdout.strip()

    def show(self, unit, key):
        return self("show", "--value", "--property", key, unit)

    def stop_cleanly(self, unit):
        self("stop", unit)
        assert self.show(unit, "ActiveState") == "inactive"


@pytest.fixture
def systemd(job):
    manager = Systemd(job)
    yield manager
    job.write("finish", "")
    job.write("answer", "")
    manager.process.terminate()
    manager.process.wait(TIMEOUT)


@pytest.mark.parametrize("settings", ["", "KillMode=control-group"])
@pytest.mark.parametrize("unit, name", [("mailer", "leader/mailer"), ("nightly", "nightly/report")])
def test_a_stop_waits_for_the_job_and_is_clean(job, redis, systemd, settings, unit, name):
    program = name.partition("/")[2]
    job.wrapper(f"trap 'exit 0' TERM; {job.worker} & wait" if settings else job.worker, f"/usr/local/bin/{program}")
    systemd.add(f"{unit}.service", settings)
    systemd("start", "--no-block", unit)
    job.await_event("start")
    job.start_successor(name)
    systemd.stop_cleanly(unit)
    job.judge()


def test_a_leader_starts_again_after_a_loss(job, redis, systemd):
    job.wrapper(job.worker, "/usr/local/bin/mailer")
    systemd.add("mailer.service")
    systemd("start", "mailer")
    job.await_event("start")
    assert job.run("holdfast", "break", "--yes", "leader/mailer").returncode == 0
    job.await_event("start", 2)
    assert [event for event, *_ in job.events() if event in ("start", "told")] == ["start", "told", "start"]


def test_the_timer_outlasts_a_store_that_is_late_at_boot(job, start_redis, systemd):
    job.wrapper(job.worker, "/usr/local/bin/report")
    job.write("units/nightly.timer", recipe("# nightly.timer"))
    systemd.add("nightly.service")
    last_night = Path.home() / ".local/share/systemd/timers/stamp-nightly.timer"
    last_night.parent.mkdir(parents=True, exist_ok=True)
    last_night.touch()
    os.utime(last_night, (1e9, 1e9))
    systemd("start", "nightly.timer")
    until(lambda: systemd.show("nightly", "ExecMainPID") != "0", "the timer makes up for the night")
    assert not happens(lambda: systemd.show("nightly", "ActiveState") != "activating", 1)
    start_redis()
    job.await_event("start")


def test_the_command_reports_readiness_and_feeds_the_watchdog(job, redis, systemd):
    job.wrapper(f"until [ -e go ]; do sleep 0.05; done; {job.worker} notifies", "/usr/local/bin/mailer")
    systemd.add("mailer.service", DAEMON, (" run ", " run --standby "))
    systemd("start", "--no-block", "mailer")
    until(lambda: job.is_held("leader/mailer"), "the service has the lock")
    assert systemd.show("mailer", "ActiveState") == "activating"
    job.write("go", "")
    assert not happens(lambda: job.pids("told"), WATCHDOG_S + 1)
    until(lambda: systemd.show("mailer", "ActiveState") == "active", "the service is ready")
    job.write("hang", "")
    until(lambda: systemd.show("mailer", "Result") == "watchdog", "systemd notices the hang")


def test_a_standby_is_ready_and_says_what_it_waits_for(job, start_redis, systemd):
    job.wrapper(f"{job.worker} notifies", "/usr/local/bin/mailer")
    systemd.add("mailer.service", DAEMON, (" run ", " run --standby "))
    systemd("start", "mailer")
    assert "waiting for the store" in systemd.show("mailer", "StatusText")
    start_redis()
    job.await_event("start")
    leader = job.start("holdfast", "run", "--note", "the other", "leader/mailer", "sleep", "300")
    job.run("holdfast", "break", "--yes", "leader/mailer")
    until(lambda: "the other" in systemd.show("mailer", "StatusText"), "the status names the new leader")
    assert not happens(lambda: systemd.show("mailer", "ActiveState") != "active", WATCHDOG_S + 1)
    systemd("restart", "mailer")
    starts = len(job.pids("start"))
    leader.send_signal(signal.SIGTERM)
    job.await_event("start", starts + 1)
    systemd.stop_cleanly("mailer")


@pytest.mark.parametrize("access, kill_mode", [("main", "mixed"), ("all", "control-group")])
def test_a_script_notifies_with_a_barrier_and_its_own_pid(job, redis, systemd, access, kill_mode):
    job.wrapper(f"systemd-notify --ready --pid=$$ --status=up && exec {job.worker}", "/usr/local/bin/mailer")
    systemd.add("mailer.service", f"Type=notify\nNotifyAccess={access}\nKillMode={kill_mode}\n")
    systemd("start", "mailer")
    job.await_event("start")
    assert systemd.show("mailer", "StatusText") == "up"
    until(lambda: (int(systemd.show("mailer", "MainPID")) in job.pids("start")) == (access == "all"), "the main pid")
    systemd.stop_cleanly("mailer")
    assert job.pids("end")


def test_gunicorn_takes_its_socket(job, redis, systemd):
    job.write("shop.py", SHOP)
    job.write("units/web.socket", "[Socket]\nListenStream=127.0.0.1:8001\n")
    systemd.add("web.service")
    systemd("start", "web.socket")
    assert get(port=8001) and not get()


@pytest.mark.parametrize("command", ["-- {}", "-c '{} 2>&1 | cat'"])
def test_gunicorn_drops_no_request_in_a_reload_and_a_stop(job, redis, systemd, command):
    gunicorn = "/usr/bin/gunicorn --workers 2 shop:app"
    job.write("shop.py", SHOP)
    systemd.add("web.service", change=(f"-- {gunicorn}", command.format(gunicorn)))
    systemd("start", "web")
    job.start_successor("leader/web")
    with ThreadPoolExecutor() as pool:
        slow = pool.submit(get, "/slow")
        job.await_event("tick")
        old = get()
        systemd("reload", "web")
        until(lambda: int(get()) != int(old), "a new worker answers")
        systemd("stop", "--no-block", "web")
        assert not happens(lambda: job.pids("next"), 1)
        job.write("answer", "")
        assert slow.result()
    systemd.stop_cleanly("web")
    job.judge()
