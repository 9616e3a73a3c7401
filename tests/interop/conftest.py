# SPDX-License-Identifier: MIT
"""Fixtures of the interop tests: a private Redis server, the agents of the fetched libraries, and a summary table.

Environment: HOLDFAST (the command), HF_INTEROP_AGENT (Holdfast's agent), HF_INTEROP_PEERS (the output directory of
tests/interop/fetch; optional), HF_WITH_STORE (the program that starts several servers), HF_TEST_DIR (the directory for
all files), HF_CASE (runs only the cases whose names contain this text).
"""
import os
import shutil
import socket
import subprocess
import sys
import time
import uuid

import pytest
import redis

from agents import Agent, Client, environment, until

HOLDFAST = os.environ.get("HOLDFAST", "holdfast")
WITH_STORE = os.environ.get("HF_WITH_STORE", "with_store")
AGENT = os.environ.get("HF_INTEROP_AGENT", "interop_agent")
PEERS = os.environ.get("HF_INTEROP_PEERS", "")
DIR = os.environ.get("HF_TEST_DIR", ".")
CASE = os.environ.get("HF_CASE", "")
HERE = os.path.dirname(os.path.abspath(__file__))
ROWS = []  # (test, measurement) for the summary table


def free_port():
    with socket.socket() as s:
        s.bind(("127.0.0.1", 0))
        return s.getsockname()[1]


class Server:
    """A private redis-server on a free port."""

    def __init__(self):
        self.dir = os.path.join(DIR, f"redis-{uuid.uuid4().hex[:8]}")
        os.makedirs(self.dir)
        for _ in range(5):  # another process may take the port first
            self.port = free_port()
            self.process = subprocess.Popen(
                ["setpriv", "--pdeathsig", "KILL", "--", "redis-server", "--port", str(self.port),
                 "--bind", "127.0.0.1", "--dir", self.dir, "--save", "", "--appendonly", "no",
                 "--logfile", os.path.join(self.dir, "log")],
                stdin=subprocess.DEVNULL)
            self.redis = redis.Redis(port=self.port)
            if until(lambda: self.is_ready() or self.process.poll() is not None, "redis-server answers") \
                    and self.process.poll() is None:
                break
        assert self.process.poll() is None, "redis-server does not start"
        self.url = f"redis://127.0.0.1:{self.port}"

    def is_ready(self):
        try:
            return self.redis.info("server")["process_id"] == self.process.pid
        except redis.ConnectionError:
            return False

    def close(self):
        self.redis.close()
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.dir, ignore_errors=True)

    def keys(self, name):
        """Returns {key: TTL in ms, or -1} for every key that contains the name."""
        found = {}
        for key in self.redis.scan_iter(match=f"*{name}*", count=1000):
            ttl = self.redis.pttl(key)
            if ttl != -2:
                found[key.decode(errors="surrogateescape")] = ttl
        return found


class Topology:
    """Several servers that with_store starts and stops."""

    STORES = {"redlock": "redlock", "sentinel": "redis-sentinel", "cluster": "redis-cluster"}

    def __init__(self, name):
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", WITH_STORE, self.STORES[name], "sh", "-c", "echo $1; exec cat",
             "sh", "@URL@"], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=DIR)
        self.url = self.process.stdout.readline().strip()
        assert self.url, f"{name}: the servers do not start"
        # Newly started Redlock servers would not vote otherwise.
        self.query = "?durable=yes" if name == "redlock" else ""

    def close(self):
        self.process.stdin.close()
        self.process.wait(30)


def peer_state(peer):
    """Returns (True, version) for a fetched peer, otherwise (False, reason)."""
    for state in ("ready", "absent"):
        try:
            with open(os.path.join(PEERS, peer, state)) as file:
                return state == "ready", file.read().strip()
        except OSError:
            pass
    return False, "not fetched (tests/interop/fetch)"


# The MySQL tests run only if that server was fetched explicitly. They take minutes and need an idle machine.
collect_ignore = [] if peer_state("mysql")[0] else ["test_mysql.py"]


def peer_path(peer, *rest):
    available, reason = peer_state(peer)
    if not available:
        pytest.skip(f"{peer} is unavailable: {reason}")
    return os.path.join(PEERS, peer, *rest)


class Session:
    """The servers and agents that all tests share, so that only one JVM is started."""

    def __init__(self):
        self.server = Server()
        self.agents = {}
        self.topologies = {}

    def topology(self, name):
        if name not in self.topologies:
            self.topologies[name] = Topology(name)
        return self.topologies[name]

    def log(self, name):
        return os.path.join(DIR, f"{name}.log")

    def argv(self, name):
        if name == "holdfast":
            return [AGENT], environment()
        if name == "redisson":
            jars, classes = peer_path(name, "jars", "*"), peer_path(name, "classes")
            small = ["-Xmx256m", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]
            return ["java", *small, "-cp", f"{jars}:{classes}", "Agent"], None
        if name == "redis-py":
            available, _ = peer_state(name)  # falls back to Debian's
            env = environment(PYTHONPATH=os.path.join(PEERS, name, "modules")) if available else environment()
            return [sys.executable, "-B", os.path.join(HERE, "peers", name, "agent.py")], env
        if name == "node-redlock":
            return ["node", peer_path(name, "agent.js")], None
        if name in ("redsync", "redislock"):
            return [peer_path("go", "agent"), name], None
        raise KeyError(name)

    def agent(self, name, own=False):
        if own:
            argv, env = self.argv(name)
            return Agent(name, argv, self.log(f"{name}-{uuid.uuid4().hex[:6]}"), env)
        if name not in self.agents or self.agents[name].process.poll() is not None:
            argv, env = self.argv(name)
            self.agents[name] = Agent(name, argv, self.log(name), env)
        return self.agents[name]

    def close(self):
        for agent in self.agents.values():
            agent.close()
        for topology in self.topologies.values():
            topology.close()
        self.server.close()


@pytest.fixture(scope="session")
def shared():
    shared = Session()
    yield shared
    shared.close()


class Case:
    """The state of one test: a unique lock name, a directory, and clients that are closed when the test ends."""

    def __init__(self, shared, test):
        self.shared = shared
        self.server = shared.server
        self.redis = shared.server.redis
        self.test = test
        self.name = f"n{uuid.uuid4().hex[:10]}"
        self.clients = []

    def client(self, library, own=False, url="", options=(), at=None, query=""):
        """Opens a client of a library. `own` gives it a separate process, and `at` selects a Topology. `url` is
        appended to Holdfast's URL, and `query` to the URL of any other library."""
        if library == "redisson" and own:
            raise ValueError("all Redisson clients share one JVM")
        query = url if library == "holdfast" else query
        if at and library == "holdfast":
            query = at.query + (url.replace("?", "&") if at.query else url)
        base = at.url if at else self.server.url
        client = Client(self.shared.agent(library, own), base + query, *options, own_agent=own)
        self.clients.append(client)
        return client

    def actor(self, library, **options):
        return self.client(library, **options).actor()

    def folder(self):
        path = os.path.join(DIR, f"guard-{self.name}")
        os.makedirs(path, exist_ok=True)
        return path

    def command(self, *args, query=""):
        env = environment(HOLDFAST_STORE=self.server.url + query)
        return subprocess.run([HOLDFAST, *args], env=env, stdin=subprocess.DEVNULL, capture_output=True, timeout=30)

    def begin(self, *args, query=""):
        env = environment(HOLDFAST_STORE=self.server.url + query)
        return subprocess.Popen(["setpriv", "--pdeathsig", "KILL", "--", HOLDFAST, *args], env=env,
                                stdin=subprocess.DEVNULL)

    def note(self, figures):
        ROWS.append((self.test, figures))

    def close(self):
        slow = []
        for client in self.clients:
            try:
                client.close()
            except AssertionError as e:
                slow.append(str(e))
        shutil.rmtree(os.path.join(DIR, f"guard-{self.name}"), ignore_errors=True)
        assert not slow, slow


@pytest.fixture
def case(shared, request):
    case = Case(shared, label(request.node.nodeid))
    yield case
    case.close()


def label(nodeid):
    """Turns "tests/interop/test_fair.py::test_name[a-b]" into "fair: name[a-b]"."""
    file, _, test = nodeid.partition("::")
    return f"{os.path.basename(file)[len('test_'):-len('.py')]}: {test.removeprefix('test_')}"


def milliseconds(start, end):
    return round((end - start) * 1000)


def pytest_collection_modifyitems(config, items):
    config.hook.pytest_deselected(items=[item for item in items if CASE not in item.name])
    items[:] = [item for item in items if CASE in item.name]


def pytest_sessionfinish(session, exitstatus):
    """As in the cmocka programs, it is not a failure if HF_CASE matches no case."""
    if CASE and exitstatus == pytest.ExitCode.NO_TESTS_COLLECTED:
        session.exitstatus = pytest.ExitCode.OK


def pytest_terminal_summary(terminalreporter):
    outcome = {}
    for word in ("passed", "failed", "error", "skipped", "xfailed", "xpassed"):
        for report in terminalreporter.stats.get(word, []):
            outcome[label(report.nodeid)] = word
    figures = {}
    for test, text in ROWS:
        figures.setdefault(test, []).append(text)
    terminalreporter.section("interop")
    for peer in ("redisson", "redis-py", "node-redlock", "go") if PEERS else ():
        available, what = peer_state(peer)
        line = what if available else "LEFT OUT: " + " ".join(what.split())
        if peer == "redis-py" and not available:
            line += f"; Debian's {redis.__version__} is used instead"
        terminalreporter.write_line(f"{peer:<14}{line}")
    terminalreporter.write_line("")
    for test, word in outcome.items():
        terminalreporter.write_line(f"{test:<96} | {word:<8} | {'; '.join(figures.get(test, []))}".rstrip(" |"))


def sleep_until(moment):
    time.sleep(max(0, moment - time.monotonic()))
