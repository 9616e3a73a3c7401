# SPDX-License-Identifier: MIT
"""Fixtures of the interop tests: a private Redis server, the agents of the fetched libraries, and a summary table.

Environment: HOLDFAST (the command), HF_INTEROP_AGENT (Holdfast's agent), HF_INTEROP_PEERS (the output directory of
tests/compat/interop/fetch; optional), HF_WITH_STORE (the program that starts several servers), HF_TEST_DIR (the
directory for all files), HF_CASE (runs only the cases whose names contain this text).
"""
import contextlib
import os
import shutil
import subprocess
import sys
import time
import uuid

import pytest
import redis

import harness
from agents import Agent, Client, environment

HOLDFAST = os.environ.get("HOLDFAST", "holdfast")
AGENT = os.environ.get("HF_INTEROP_AGENT", "interop_agent")
PEERS = os.environ.get("HF_INTEROP_PEERS", "")
DIR = os.environ.get("HF_TEST_DIR", ".")
CASE = os.environ.get("HF_CASE", "")
HERE = os.path.dirname(os.path.abspath(__file__))
ROWS = []  # (test, measurement) for the summary table


class Server(harness.RedisServer):
    """A private redis-server, and the test's own client of it."""

    def __init__(self):
        folder = os.path.join(DIR, f"redis-{uuid.uuid4().hex[:8]}")
        os.makedirs(folder)
        super().__init__(folder, "--logfile", "log")
        self.redis = redis.Redis(port=self.port)
        self.url = f"redis://127.0.0.1:{self.port}"

    def close(self):
        self.redis.close()
        super().close()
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
        self.servers = contextlib.ExitStack()
        self.url = self.servers.enter_context(harness.server(self.STORES[name], cwd=DIR))
        # Newly started Redlock servers would not vote otherwise.
        self.query = "?durable=yes" if name == "redlock" else ""

    def close(self):
        self.servers.close()


def peer_state(peer):
    """Returns (True, version) for a fetched peer, otherwise (False, reason)."""
    for state in ("ready", "absent"):
        try:
            with open(os.path.join(PEERS, peer, state)) as file:
                return state == "ready", file.read().strip()
        except OSError:
            pass
    return False, "not fetched (tests/compat/interop/fetch)"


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
    """Turns "tests/compat/interop/test_fair.py::test_name[a-b]" into "fair: name[a-b]"."""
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
