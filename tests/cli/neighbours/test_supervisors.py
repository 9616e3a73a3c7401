# SPDX-License-Identifier: MIT
"""supervisord, a container's first process, and nginx."""

import os
import signal
import socket
from pathlib import Path

import pytest
from job import TIMEOUT, happens, is_alive, until
from recipes import get, recipe

CONTAINER = ("unshare", "--pid", "--fork", "--kill-child")


def first_process(container):
    return int(Path(f"/proc/{container.pid}/task/{container.pid}/children").read_text())


@pytest.mark.parametrize("as_group", ["false", "true"])
def test_supervisord_stops_a_wrapper(job, redis, as_group):
    program = f"[program:job]\ncommand=holdfast run n -- {job.wrapper(job.worker)}\nstopasgroup={as_group}\n"
    settings = job.write("supervisord.conf", f"[supervisord]\nnodaemon=true\nchildlogdir={job.dir}\n{program}")
    supervisor = job.start("supervisord", "-c", settings)
    job.await_event("start")
    job.start_successor("n")
    supervisor.terminate()
    job.judge()


@pytest.mark.parametrize("init", ["--mount-proc", "--mount-proc tini --", "--mount-proc tini -g --", "tini --"])
def test_a_container_ends_after_its_job(job, redis, init):
    """The log has the container's pids, which mean nothing here."""
    container = job.start(*CONTAINER, *init.split(), "holdfast", "run", "n", "--", job.wrapper(job.worker))
    job.await_event("start")
    successor = job.start_successor("n")
    os.kill(first_process(container), signal.SIGTERM)
    assert (container.wait(TIMEOUT), successor.wait(TIMEOUT)) == (143, 0)
    assert [line[0] for line in job.events()[-2:]] == ["end", "next"]


@pytest.mark.parametrize(
    "line",
    ["show --follow n", "ls", "break --yes n", "doctor", "top", "metrics", "bench", "renew TOKEN", "unlock TOKEN",
     "run n true", "once --keep 1d n true", "lock --lease 1m n"],
)
def test_each_subcommand_ends_as_the_first_process(job, line):
    token = job.run("holdfast", "lock", "--store", f"sqlite://{job.dir}/locks.db", "--lease", "1m", "n").stdout
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(TIMEOUT)
        job.env["HOLDFAST_STORE"] = f"redis://127.0.0.1:{silent.getsockname()[1]}?server-timeout=5m"
        container = job.start(*CONTAINER, "--mount-proc", "holdfast", *line.replace("TOKEN", token).split())
        with silent.accept()[0]:
            os.kill(first_process(container), signal.SIGTERM)
            assert container.wait(TIMEOUT) == 143


def test_guard_ends_as_the_first_process(job, redis):
    job.env["HOLDFAST_STAMP"] = job.run("holdfast", "run", "n", "printenv", "HOLDFAST_STAMP").stdout.strip()
    container = job.start(*CONTAINER, "holdfast", "guard", "replace", "file", "--", *job.worker.split())
    job.await_event("start")
    os.kill(first_process(container), signal.SIGTERM)
    assert container.wait(TIMEOUT) == 143 and not (job.dir / "file").exists()


@pytest.mark.parametrize("end", [signal.SIGTERM, signal.SIGQUIT, "nginx -s quit"])
def test_nginx_forks_away_and_keeps_the_lock(job, redis, end):
    for folder in "/var/lib/nginx", "/var/log/nginx":
        os.makedirs(folder, exist_ok=True)
    job.write("/etc/nginx/nginx.conf", "events {} http { server { listen 127.0.0.1:8000; return 200 $pid; } }")
    run = job.start(*recipe("-- nginx").split())
    until(get, "nginx answers")
    job.start_successor("leader/proxy")
    old, master = get(), int(Path("/run/nginx.pid").read_text())
    run.send_signal(signal.SIGHUP)
    until(lambda: get() not in (old, None), "a new worker answers")
    assert not happens(lambda: job.pids("next"), 0.3)
    if isinstance(end, str):
        job.run(*end.split())
    else:
        run.send_signal(end)
    job.await_event("next")
    assert not is_alive(master) and run.wait(TIMEOUT) == 0
