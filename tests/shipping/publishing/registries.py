# SPDX-License-Identifier: MIT
"""The registries of a rehearsal, on loopback. None of them passes a request on to another."""

import json
import socket
import subprocess
import threading
import time
from contextlib import contextmanager
from pathlib import Path
from urllib.request import Request, urlopen

HERE = Path(__file__).resolve().parent
INSTALL = ("python3 -m venv venv && venv/bin/pip install --quiet -r requirements.txt && "
           "npm install --no-audit --no-fund --ignore-scripts")


def tools():
    fetch = [HERE.parents[2] / "scripts/release/clients/fetched", INSTALL, "requirements.txt", "package.json"]
    return Path(subprocess.check_output(fetch, cwd=HERE, text=True, timeout=1800).strip())


def wait_for(process, port):
    deadline = time.monotonic() + 300
    while process.poll() is None and time.monotonic() < deadline:
        with socket.socket() as probe:
            if probe.connect_ex(("127.0.0.1", port)) == 0:
                return
        time.sleep(0.2)
    raise RuntimeError(f"{process.args[0]} does not listen on port {port}")


@contextmanager
def serving(folder, *command):
    """Runs the command with a free port in place of PORT, and yields its URL."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    words = [str(word).replace("PORT", str(port)) for word in command]
    with open(folder / "log", "w") as log, subprocess.Popen(words, cwd=folder, stdout=log, stderr=log) as process:
        try:
            wait_for(process, port)
            yield f"http://127.0.0.1:{port}/"
        finally:
            process.kill()


def python_index(folder):
    """It accepts a file twice, because twine cannot skip a file on another index than PyPI."""
    (folder / "packages").mkdir(parents=True)
    options = "run --interface 127.0.0.1 --port PORT --disable-fallback --overwrite --authenticate . --passwords ."
    return serving(folder, tools() / "venv/bin/pypi-server", *options.split(), "packages")


def npm_registry(folder):
    folder.mkdir()
    settings = {
        "storage": "./storage",
        "auth": {"htpasswd": {"file": "./users"}},
        "packages": {"**": {"access": "$all", "publish": "$authenticated"}},
        "max_body_size": "100mb",
        "web": {"enable": False},
    }
    (folder / "config.yaml").write_text(json.dumps(settings))
    verdaccio = tools() / "node_modules/.bin/verdaccio"
    return serving(folder, verdaccio, "--config", folder / "config.yaml", "--listen", "127.0.0.1:PORT")


def npm_token(registry):
    user = json.dumps({"name": "rehearsal", "password": "rehearsal"}).encode()
    request = Request(f"{registry}-/user/org.couchdb.user:rehearsal", user, {"Content-Type": "application/json"},
                      method="PUT")
    with urlopen(request, timeout=60) as answer:
        return json.load(answer)["token"]


@contextmanager
def in_thread(server):
    with server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield server
        finally:
            server.shutdown()
