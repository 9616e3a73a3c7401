# SPDX-License-Identifier: MIT
"""The driver for the command, and for flock(1) on a local file. protocol.py describes what it does."""

import os
import re
import subprocess
import tempfile

from protocol import Call, serve

WORK = ("--", "echo", "ran")


def output(*argv: str) -> str:
    return subprocess.check_output(argv, stdin=subprocess.DEVNULL, text=True)


class Operations:
    def __init__(self, store: str, database: str) -> None:
        self.store, self.file = store, tempfile.NamedTemporaryFile()  # noqa: SIM115
        self.close = self.file.close

    def holdfast(self, subcommand: str, *words: str) -> str:
        return output(os.environ["HOLDFAST_AGENT"], subcommand, "--store", self.store, *words)

    def mutex(self, call: Call, *options: str) -> int:
        return self.holdfast("run", *options, call.name, *WORK).count("ran")

    def fair(self, call: Call) -> int:
        return self.mutex(call, "--fair")

    def reader(self, call: Call) -> int:
        return self.mutex(call, "--shared")

    def writer(self, call: Call) -> int:
        return self.mutex(call, "--exclusive")

    def semaphore(self, call: Call) -> int:
        return self.mutex(call, "--permits", "5")

    def peer_mutex(self, call: Call, *options: str) -> int:
        return output("flock", *options, self.file.name, *WORK[1:]).count("ran")

    peer_writer = peer_mutex

    def peer_reader(self, call: Call) -> int:
        return self.peer_mutex(call, "--shared")

    def once(self, call: Call) -> int:
        """The work's result is a new text, which the command prints only if that work has run."""
        text = os.urandom(call.size // 2).hex()
        result = self.holdfast("once", "--quiet", "--keep", "1h", "--result", call.name, "--", "printf", text)
        if len(result) != call.size:
            raise ValueError("the result is wrong")
        return result == text

    def period(self, call: Call) -> int:
        return self.holdfast("once", "--quiet", "--every", "0 3 * * *", "--zone", "UTC", call.name, *WORK).count("ran")

    def holders(self, call: Call) -> int:
        return self.holdfast("ls", "--names", call.name).count(call.name)

    def list_locks(self, call: Call) -> int:
        return self.holdfast("ls", "--no-marks").count("held:")

    def list_marks(self, call: Call) -> int:
        return self.holdfast("ls", "--marks").count("done:")

    def list_jobs(self, call: Call) -> int:
        return self.holdfast("jobs").count("daily:")

    def top(self, call: Call) -> int:
        return self.holdfast("top", "--once").count("held:")

    def metrics(self, call: Call) -> int:
        return sum(map(int, re.findall(r"^holdfast_store_held\S* (\d+)$", self.holdfast("metrics"), re.MULTILINE)))


serve(Operations)
