# SPDX-License-Identifier: MIT
"""Fixtures for the tests of the command: a sandbox with its own store, and processes that do not outlive it.

Every process of a sandbox has a marker in its environment, so leftovers are found in any process group or session.
"""
import contextlib
import fcntl
import json
import os
import shutil
import signal
import socket
import sqlite3
import struct
import subprocess
import tempfile
import time
import uuid
from urllib.parse import quote

import pytest

from harness import preloading, until

HOLDFAST = os.environ["HOLDFAST"]
PYTHON = os.environ.get("HF_TEST_PYTHON", "python3")
HERE = os.path.dirname(os.path.abspath(__file__))
TIMEOUT = 20  # seconds; generous, for events that take milliseconds on an idle machine
CASE = os.environ.get("HF_CASE", "")

# A lease for tests that wait for a renewal or the expiry. The short grace lets a renewal be almost 2 s late.
SHORT_LEASE = ("--watchdog", "4", "--grace", "0.3")

# A script that runs until the test calls touch("go").
AWAIT_GO = "until [ -e go ]; do sleep 0.05; done"

# Work without a period must say how long it stays done.
ONCE = ("once", "--keep=1d")
DAY_MS = 86_400_000

# A period that is far from its boundaries while the tests run.
TODAY = ("--every", "day", "--zone", f"{12 - time.gmtime().tm_hour:+03}:00")

# An address that refuses connections: the port is reserved, but the socket does not listen.
RESERVED_SOCKET = socket.socket()
RESERVED_SOCKET.bind(("127.0.0.1", 0))
CLOSED_ADDRESS = "%s:%d" % RESERVED_SOCKET.getsockname()

collect_ignore = ["jobs", "monitor", "neighbours"]  # suites with runners of their own


def pytest_collection_modifyitems(config, items):
    """HF_CASE=text selects the cases whose names contain the text. test_exit_codes filters its scenarios itself."""
    deselected = [item for item in items if CASE not in item.name and item.name != "test_exit_codes"]
    if deselected:
        config.hook.pytest_deselected(items=deselected)
        items[:] = [item for item in items if item not in deselected]


def pytest_sessionfinish(session, exitstatus):
    """As in the cmocka programs, it is not a failure if HF_CASE matches no case of this program."""
    if CASE and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK


def now():
    return time.clock_gettime(time.CLOCK_BOOTTIME)


class Sandbox:
    def __init__(self, store=None):
        self.dir = tempfile.mkdtemp(prefix="cli-", dir=os.environ.get("HF_TEST_DIR", "."))
        self.store = store or f"sqlite://{quote(self.dir)}/locks.db"
        self.mark = uuid.uuid4().hex
        self.started = []
        self.env = {k: v for k, v in os.environ.items() if not k.startswith("HOLDFAST")}
        self.env["HOLDFAST_STORE"] = self.store
        self.env["HFTEST_MARK"] = self.mark
        self.env["PATH"] = "/usr/local/bin:/usr/bin:/bin"  # an unsearchable folder would turn 127 into 126
        self.env["SHELL"] = "/bin/sh"  # bash ignores SIGQUIT, whatever it inherited

    def path(self, name):
        return os.path.join(self.dir, name)

    def read(self, name):
        try:
            with open(self.path(name), errors="surrogateescape") as file:
                return file.read()
        except (FileNotFoundError, ProcessLookupError):
            return ""

    def with_clock(self, seconds):
        """Returns an environment whose wall clock is this far ahead. A further call moves the same clock."""
        with open(os.open(self.path("clock"), os.O_WRONLY | os.O_CREAT, 0o600), "wb") as file:
            file.write(struct.pack("q", seconds * 1_000_000))
        return dict(self.env, **preloading(os.environ["HF_SKEW_LIBRARY"]), HF_SKEW=self.path("clock"))

    def touch(self, name):
        """Creates an empty file, which a script may wait for."""
        open(self.path(name), "w").close()

    def lines(self, name):
        return self.read(name).split("\n")[:-1]

    def start(self, *args, **options):
        """Starts holdfast with these arguments."""
        return self.start_other(HOLDFAST, *args, **options)

    def start_other(self, *argv, **options):
        """Starts a program in a new session, detached from the terminal of the test run."""
        options.setdefault("stdin", subprocess.DEVNULL)
        options.setdefault("stdout", subprocess.PIPE)
        options.setdefault("stderr", subprocess.PIPE)
        options.setdefault("env", self.env)
        options.setdefault("start_new_session", True)
        process = subprocess.Popen(argv, cwd=self.dir, **options)
        self.started.append(process)
        return process

    def wait(self, process, input=None, timeout=TIMEOUT):
        """Waits for the process, and returns its exit code as a shell shows it."""
        process.out, process.err = process.communicate(input=input, timeout=timeout)
        code = process.returncode
        return 128 - code if code < 0 else code

    def run(self, *args, input=None, **options):
        if input is not None:
            options["stdin"] = subprocess.PIPE
        process = self.start(*args, **options)
        process.code = self.wait(process, input=input)
        return process

    def code(self, *args, **options):
        return self.run(*args, **options).code

    def hold(self, name="name", *options, script="sleep 60", subcommand="run", **how):
        """Starts a run, and returns it once it holds the lock and its command is running."""
        flag = uuid.uuid4().hex
        if subcommand == "once" and not any(word.startswith(("--every", "--keep")) for word in options):
            options = ("--keep=1d", *options)
        process = self.start(subcommand, *options, name, "-c", f": >{flag}; {script}", **how)
        until(lambda: os.path.exists(self.path(flag)), f"{name} is held")
        return process

    def suspend(self, process):
        """Stops a run outside a write transaction. Inside one, it would block the whole SQLite store."""
        with contextlib.closing(sqlite3.connect(self.path("locks.db"), timeout=TIMEOUT, isolation_level=None)) as db:
            db.execute("BEGIN IMMEDIATE")
            process.send_signal(signal.SIGSTOP)
            os.waitid(os.P_PID, process.pid, os.WSTOPPED | os.WEXITED | os.WNOWAIT)

    def claims(self, name="name"):
        shown = self.run("show", "--json", name)
        assert shown.code == 0, shown.err
        return json.loads(shown.out)["claims"]

    def await_waiter(self, name="name", count=1):
        until(lambda: sum(c["state"] == "waiting" for c in self.claims(name)) == count, f"{count} wait for {name}")

    def is_free(self, name="name"):
        """Returns whether the lock can be acquired without waiting."""
        return self.code("run", "-n", name, "true") == 0

    def processes(self, extra=None):
        """The living processes of this sandbox, or those with `extra` in their environment: {pid: command line}."""
        found = {}
        wanted = (extra or f"HFTEST_MARK={self.mark}").encode()
        for pid in filter(str.isdigit, os.listdir("/proc")):
            try:
                with open(f"/proc/{pid}/environ", "rb") as file:
                    if wanted not in file.read().split(b"\0"):
                        continue
                with open(f"/proc/{pid}/cmdline", "rb") as file:
                    line = file.read().replace(b"\0", b" ").decode(errors="replace")
                with open(f"/proc/{pid}/stat", "rb") as file:
                    state = file.read().rsplit(b")", 1)[1].split()[0]
            except OSError:
                continue
            if state not in (b"Z", b"X"):
                found[int(pid)] = line.strip()
        return found

    def guardian(self, process):
        """Returns the pid of a run's guardian."""
        def find():
            for child in children(process.pid):
                try:
                    with open(f"/proc/{child}/comm") as file:
                        if file.read().strip() == "holdfast-guard":
                            return child
                except OSError:
                    pass
            return None
        return until(find, "the guardian")

    def close(self):
        for pid in self.processes():
            try:
                os.kill(pid, signal.SIGKILL)
            except ProcessLookupError:
                pass
        for process in self.started:
            process.wait(timeout=TIMEOUT)
            for stream in (process.stdin, process.stdout, process.stderr):
                if stream:
                    stream.close()
        shutil.rmtree(self.dir, ignore_errors=True)


def state(pid):
    """Returns the kernel's state letter of a process."""
    with open(f"/proc/{pid}/stat") as file:
        return file.read().rsplit(")", 1)[1].split()[0]


def open_files(pid):
    """The process may close a descriptor while they are read."""
    paths = set()
    for fd in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            paths.add(os.readlink(f"/proc/{pid}/fd/{fd}"))
    return paths


def children(pid):
    try:
        with open(f"/proc/{pid}/task/{pid}/children") as file:
            return [int(word) for word in file.read().split()]
    except OSError:
        return []


@pytest.fixture
def full_pipe():
    """A full pipe: yields its write end and a function that drains it."""
    reader, writer = os.pipe()
    for end in (reader, writer):
        fcntl.fcntl(end, fcntl.F_SETFL, os.O_NONBLOCK)

    def fill():
        try:
            while True:
                os.write(writer, b"." * 4096)
        except BlockingIOError:
            pass

    def read():
        try:
            return os.read(reader, 1 << 20)
        except BlockingIOError:
            return b""
    fill()
    fcntl.fcntl(writer, fcntl.F_SETFL, 0)
    yield writer, read
    os.close(reader)
    os.close(writer)


@pytest.fixture
def sandbox():
    sandbox = Sandbox()
    yield sandbox
    sandbox.close()


@pytest.fixture
def box():
    """A sandbox on the store $HF_STORE (default: SQLite). Its `name` is one that no other test uses."""
    with contextlib.closing(Sandbox(os.environ.get("HF_STORE"))) as sandbox:
        sandbox.name = f"n{sandbox.mark[:8]}"
        yield sandbox
