# SPDX-License-Identifier: MIT
"""Starts and drives agents. An agent wraps one lock library and reads one command per line from standard input.

    open URL                                opens a client; replies with the library's version
    orders PREFIX THREADS MS                THREADS threads acquire and release new names for MS, each at least once;
                                            replies: ok COUNT NANOSECONDS FAILED LOST (-1 if it holds no other locks)
    sale PREFIX THREADS WARM_UP_MS MS NAMES
                                            THREADS threads hold one of NAMES names for 1 ms, again and again. They
                                            pick the nth name with the weight 1/n (Zipf). Grants are counted for MS;
                                            replies: ok COUNT FAILED LONGEST_WAIT_NS

After an error, the agent replies "failed TEXT" and exits. The drivers of ../features have commands of their own.
"""
import contextlib
import os
import resource
import subprocess
import threading

TIMEOUT_S = 180  # generous, for a busy machine


class Failed(Exception):
    """An agent failed to execute a command."""


def raise_file_limit():
    _, hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))


class Agent:
    def __init__(self, argv, url, log, env=None):
        self.log = open(log, "ab")
        self.process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", *argv], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=self.log, text=True, bufsize=1, env={**os.environ, **(env or {})}, preexec_fn=raise_file_limit)
        self.version = " ".join(self.request("open", url)).removeprefix("v")

    def send(self, *words):
        try:
            self.process.stdin.write(" ".join(map(str, words)) + "\n")
            self.process.stdin.flush()
        except BrokenPipeError as error:
            raise Failed("the agent has ended") from error

    def receive(self):
        """Returns the words after "ok". Kills the agent on a timeout."""
        timer = threading.Timer(TIMEOUT_S, self.process.kill)
        timer.start()
        try:
            words = self.process.stdout.readline().split()
        finally:
            timer.cancel()
        if not words or words[0] != "ok":
            raise Failed(" ".join(words[1:]) or f"the agent exited or hung for {TIMEOUT_S} s (see {self.log.name})")
        return words[1:]

    def request(self, *words):
        self.send(*words)
        return self.receive()

    def close(self):
        with contextlib.suppress(BrokenPipeError):
            self.process.stdin.close()
        try:
            self.process.wait(timeout=10)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.wait()
        self.process.stdout.close()
        self.log.close()
