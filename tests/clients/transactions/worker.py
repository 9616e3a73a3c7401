# SPDX-License-Identifier: MIT
"""A process that uses one client with one library, behind its own proxy. README.md describes its commands."""
import contextlib
import os
import select
import signal
import subprocess
import tempfile
import time
from typing import NamedTuple

from proxy import PATIENCE, Proxy


class Refused(Exception):
    """A call that had to succeed has ended with an error."""


class Stuck(Exception):
    """A correct call has not finished within its bound."""


class Outcome(NamedTuple):
    code: str  # "ok", "failed", "other", or such as "HF_BUSY"
    text: str  # the result, or the message
    runs: int  # how often the work began

    @property
    def ok(self):
        return self.code == "ok"

    @property
    def invites_retry(self):
        """These codes promise that nothing is committed."""
        return self.code in ("HF_RETRY", "HF_STALE", "HF_BUSY")

    @property
    def summary(self):
        return f"ok {self.text}".strip() if self.ok else self.code

    def require_ok(self):
        if not self.ok:
            raise Refused(f"{self.code} {self.text}")
        return self


class Worker:
    def __init__(self, program, library, database_url, store_url, form, charset=None):
        self.proxy, self._form = Proxy(database_url), form
        self._errors = tempfile.TemporaryFile()
        argv = [program, library, self.proxy.url, store_url, *filter(None, [charset])]
        self._process = subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=self._errors,
                                         bufsize=0, start_new_session=True)
        self._runs, self._is_ready, self.is_idle = 0, False, True

    def __call__(self, *words, command=None):
        self.start(*words, command=command)
        return self.finish()

    def await_ready(self):
        while not self._is_ready:
            self._is_ready = self._line() == "ready"

    def start(self, *words, command=None):
        self.await_ready()
        self._runs, self.is_idle = 0, False
        self._process.stdin.write("\t".join([command or self._form(), *words]).encode() + b"\n")

    def advance(self):
        """Returns the call's outcome, or None at a pause."""
        while (line := self._line()) != "paused":
            if outcome := self._parse(line):
                return outcome
        return None

    def await_pause(self):
        if outcome := self.advance():
            raise Refused(f"before its pause: {outcome.code} {outcome.text}")

    def await_state(self, condition):
        """Waits for a state that the call in progress must bring about."""
        deadline = time.monotonic() + PATIENCE
        while not condition():
            assert time.monotonic() < deadline, "the call has not reached the expected state"
            if select.select([self._process.stdout], [], [], 0.02)[0] and (outcome := self._parse(self._line())):
                raise Refused(f"too early: {outcome.code} {outcome.text}")

    def resume(self):
        self._process.stdin.write(b"\n")

    def finish(self):
        """Passes over further pauses, as in a repeated work."""
        while not (outcome := self.advance()):
            self.resume()
        return outcome

    def log(self):
        file = self._errors.fileno()
        return os.pread(file, os.fstat(file).st_size, 0).decode(errors="replace")

    def signal(self, number):
        """Reaches the worker's agent too, if that is in its process group."""
        os.killpg(self._process.pid, number)

    def kill(self):
        """The worker's agent notices the death, and frees its locks."""
        self._process.kill()
        self._process.wait()
        self.proxy.close()

    def close(self):
        with contextlib.suppress(ProcessLookupError):
            os.killpg(self._process.pid, signal.SIGKILL)
        self.kill()
        for file in self._process.stdin, self._process.stdout, self._errors:
            file.close()

    def _parse(self, line):
        if line == "began":
            self._runs += 1
            return None
        code, _, text = line.partition(" ")
        self.is_idle = True
        return Outcome(code, text, self._runs)

    def _line(self):
        if not select.select([self._process.stdout], [], [], PATIENCE)[0]:
            raise Stuck(f"the worker has not answered for {PATIENCE} s")
        if not (line := self._process.stdout.readline()):
            raise Refused(f"the worker has crashed: {self.log()[-1500:]}")
        return line.decode(errors="replace").rstrip("\n")
