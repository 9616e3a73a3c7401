# SPDX-License-Identifier: MIT
"""Starts and drives agents. An agent wraps one lock library and reads one command per line from standard input.

    SEQ CLIENT open URL [WATCHDOG_MS [FAIR_WAIT_MS]]      opens a client
    SEQ CLIENT close
    SEQ CLIENT/ACTOR acquire NAME KIND WAIT_MS LEASE_MS   WAIT_MS: 0 no wait, -1 forever; LEASE_MS: 0 auto-renew
    SEQ CLIENT/ACTOR release NAME KIND
    SEQ CLIENT/ACTOR left NAME KIND                       the actor's remaining lease, or 0
    SEQ CLIENT/ACTOR force NAME KIND                      frees the lock regardless of its holder
    SEQ CLIENT/ACTOR cancel                               ends a wait of this actor
    SEQ CLIENT/ACTOR loop NAME KIND WAIT_MS LEASE_MS ROUNDS HOLD_MS FOLDER

The reply is SEQ followed by `ok [NUMBER]`, `busy`, `lost` or `failed TEXT`. An actor is a thread and a lock owner. It
runs its commands in order, but actors run concurrently, so replies can arrive in any order. KIND is mutex, fenced,
fair, spin, reader, writer or semaphore:LIMIT[:WEIGHT]. Not every library supports every command and kind.

`loop` acquires and releases the lock ROUNDS times. Each holder creates a marker file in FOLDER (`x.` exclusive, `s.`
shared, `c.` counted) and then checks for conflicting markers. The reply is `ok GRANTS BUSY VIOLATIONS`. If the library
provides a fence, the holder also checks that the number in the file `fence` is lower, and stores its own.
"""
import itertools
import os
import subprocess
import threading
import time

import harness

TIMEOUT = 30  # seconds; generous, for a busy machine
ROUNDS = int(os.environ.get("HF_INTEROP_ROUNDS", "8"))  # acquires per owner in the contention tests
LOOP_TIMEOUT = 60 + 4 * ROUNDS  # seconds for those rounds


class Reply:
    """A future for an agent's reply."""

    def __init__(self, request):
        self.request = request
        self.sent = time.monotonic()
        self.received = None
        self.words = None
        self.event = threading.Event()

    def arrive(self, words):
        self.received = time.monotonic()
        self.words = words
        self.event.set()

    def done(self):
        return self.event.is_set()

    def wait(self, timeout=TIMEOUT):
        assert self.event.wait(timeout), f"no answer in {timeout} s: {self.request}"
        return self.words

    def word(self, timeout=TIMEOUT):
        return self.wait(timeout)[0]

    def ok(self, timeout=TIMEOUT):
        words = self.wait(timeout)
        assert words[0] == "ok", f"{self.request}: {' '.join(words)}"
        return int(words[1]) if len(words) > 1 else None


class Agent:
    """A running agent."""

    def __init__(self, name, argv, log, env=None):
        self.name = name
        self.log = open(log, "ab")
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", *argv],
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self.log, text=True, bufsize=1, env=env)
        self.sequence = itertools.count(1)
        self.pending = {}
        self.mutex = threading.Lock()
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            words = line.split()
            self.log.write(f"< {line}".encode())
            with self.mutex:
                reply = self.pending.pop(words[0], None)
            if reply:
                reply.arrive(words[1:])
        with self.mutex:
            left, self.pending = self.pending, {}
        for reply in left.values():
            reply.arrive(["failed", "the agent has ended"])

    def send(self, id, *words):
        sequence = str(next(self.sequence))
        line = " ".join([sequence, id, *map(str, words)])
        reply = Reply(f"{self.name}: {line}")
        with self.mutex:
            self.pending[sequence] = reply
            self.log.write(f"> {line}\n".encode())
            self.log.flush()
            try:
                self.process.stdin.write(line + "\n")
                self.process.stdin.flush()
            except (BrokenPipeError, ValueError):
                self.pending.pop(sequence, None)
                reply.arrive(["failed", "the agent has ended"])
        return reply

    def kill(self):
        """Ends the agent without any cleanup."""
        self.process.kill()
        self.process.wait()

    def close(self):
        try:
            self.process.stdin.close()
            self.process.wait(timeout=10)
        except (subprocess.TimeoutExpired, OSError):
            self.kill()
        self.reader.join(timeout=5)
        self.log.close()


class Client:
    """A library's client inside an agent. Actors are created on first use."""

    numbers = itertools.count(1)

    def __init__(self, agent, url, *options, own_agent=False):
        self.agent = agent
        self.name = f"c{next(self.numbers)}"
        self.own_agent = own_agent
        agent.send(self.name, "open", url, *options).ok()

    def actor(self, name="a"):
        return Actor(self, name)

    def kill(self):
        assert self.own_agent, "other clients live in this agent too"
        self.agent.kill()

    def close(self):
        if self.agent.process.poll() is None:
            self.agent.send(self.name, "close").word()
        if self.own_agent:
            self.agent.close()


class Actor:
    def __init__(self, client, name):
        self.client = client
        self.id = f"{client.name}/{name}"

    def send(self, *words):
        return self.client.agent.send(self.id, *words)

    def acquire(self, name, kind, wait_ms=0, lease_ms=0):
        """Returns the first word of the reply."""
        return self.start(name, kind, wait_ms, lease_ms).word(TIMEOUT + max(wait_ms, 0) / 1000)

    def start(self, name, kind, wait_ms=60000, lease_ms=0):
        return self.send("acquire", name, kind, wait_ms, lease_ms)

    def lock(self, name, kind, wait_ms=0, lease_ms=0):
        """Asserts that the lock is granted. Returns its fence, or 0 if it has none."""
        return self.start(name, kind, wait_ms, lease_ms).ok(TIMEOUT + max(wait_ms, 0) / 1000)

    def release(self, name, kind):
        return self.send("release", name, kind).word()

    def unlock(self, name, kind):
        """Asserts that the release succeeds."""
        self.send("release", name, kind).ok()

    def left(self, name, kind):
        return self.send("left", name, kind).ok()

    def force(self, name, kind):
        return self.send("force", name, kind).word()

    def cancel(self):
        self.send("cancel")

    def loop(self, name, kind, wait_ms, lease_ms, rounds, hold_ms, folder):
        return self.send("loop", name, kind, wait_ms, lease_ms, rounds, hold_ms, folder)


def until(condition, what, timeout=TIMEOUT):
    return harness.until(condition, what, timeout, pause=0.005)


def environment(**more):
    env = {k: v for k, v in os.environ.items() if not k.startswith("HOLDFAST") and k != "HF_CASE"}
    env.update(more)
    return env
