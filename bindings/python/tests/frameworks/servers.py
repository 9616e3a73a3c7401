# SPDX-License-Identifier: MIT
"""Runs the modules of apps/ and of the current folder under gunicorn, uvicorn and Celery."""

import os
import re
import signal
import socket
import subprocess
import sys
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import httpx
from celery import Celery

from support import ROOT

TIMEOUT = 60


def write_recipes():
    """Write the files of examples/python/README.md into the current folder."""
    page = (ROOT / "examples/python/README.md").read_text("utf-8")
    for file, code in re.findall(r"^```python\n# (\S+)\n(.*?)^```", page, re.M | re.S):
        Path(file).write_text(code)


def environment(**more):
    """The servers may write bytecode, or each would compile its framework again."""
    path = [str(Path(__file__).with_name("apps")), os.environ.get("PYTHONPATH", ".")]
    return {**os.environ, "PYTHONPATH": os.pathsep.join(path), "PYTHONDONTWRITEBYTECODE": "", **more}


@contextmanager
def running(command, pass_fds=(), **env):
    argv = [sys.executable, "-m", *command.split()]
    with subprocess.Popen(argv, env=environment(**env), pass_fds=pass_fds, start_new_session=True) as process:
        try:
            yield
        finally:
            os.killpg(process.pid, signal.SIGKILL)


@contextmanager
def web_server(command):
    """Yield a client. It connects anew for each request, so the requests spread over the workers."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        fd, url = listener.fileno(), f"http://127.0.0.1:{listener.getsockname()[1]}"
        with running(command.format(fd=fd), [fd]):
            listener.close()
            with httpx.Client(base_url=url, timeout=TIMEOUT, trust_env=False, headers={"Connection": "close"}) as http:
                yield http


def gunicorn(arguments):
    return web_server("gunicorn --bind fd://{fd} --log-level warning --no-control-socket " + arguments)


def uvicorn(arguments):
    return web_server("uvicorn --fd {fd} --log-level warning --timeout-worker-healthcheck 60 " + arguments)


@contextmanager
def celery(module, arguments, broker):
    """Yield a function that sends a task to the worker, and returns its AsyncResult."""
    queue = uuid.uuid4().hex
    command = f"celery --quiet --app {module} worker --queues {queue} --without-mingle --without-gossip {arguments}"
    with running(command, CELERY_BROKER_URL=broker, CELERY_RESULT_BACKEND=broker):
        with Celery(broker=broker, backend=broker, set_as_current=False, fixups=[]) as app:
            yield lambda task, *values: app.send_task(f"{module}.{task}", values, queue=queue)


def result_of(task):
    return task.get(TIMEOUT)


def concurrently(call, times, clients=12):
    with ThreadPoolExecutor(clients) as pool:
        return list(pool.map(lambda _: call(), range(times)))
