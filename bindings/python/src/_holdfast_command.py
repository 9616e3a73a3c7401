# SPDX-License-Identifier: MIT
"""Runs the holdfast command of the package. It stands outside the package, whose import would double its start time."""

import os
import signal
import sys


def _original_environment() -> dict[bytes, bytes]:
    """In the C locale, as under cron, Python sets LC_CTYPE. The job must not inherit that."""
    try:
        with open("/proc/self/environ", "rb") as file:
            entries = [entry.partition(b"=") for entry in file.read().split(b"\0")]
    except OSError:
        return dict(os.environb)
    return {name: value for name, _, value in entries if name}


def _program() -> str:
    """The portable wheels have the command as their script. `pip install --target` misreports where it puts that."""
    site = os.path.dirname(__file__)
    for path in (os.path.join(site, "holdfast", "bin", "holdfast"), os.path.join(site, "bin", "holdfast")):
        if os.path.exists(path):
            return path

    from importlib.metadata import files

    for file in files("holdfast-locks") or []:
        if file.name == "holdfast":
            return str(file.locate())
    sys.exit("holdfast: the command is missing; install the package holdfast-locks again")


def main() -> None:
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and exec would pass that on to the job
        signal.signal(number, signal.SIG_DFL)
    program = _program()
    os.execve(program, [program, *sys.argv[1:]], _original_environment())
