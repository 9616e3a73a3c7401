# SPDX-License-Identifier: MIT
"""Builds the clients and their workers, and runs them under Wine, with Node and Java for Windows."""
import contextlib
import functools
import os
import signal
import subprocess
import tempfile
import uuid
from pathlib import Path

import pytest

from workers import JAVA, PATIENCE, ROOT, Worker, is_gone, name_of

WINE = ROOT / "scripts/tools/wine"
AGENT = Path(os.environ["HF_WINDOWS_AGENT"])
SCRATCH = tempfile.TemporaryDirectory(prefix="holdfast-clients")
FOLDER = Path(SCRATCH.name)


def windows_path(path):
    return "Z:" + str(path).replace("/", "\\")


def prepare(*argv, **env):
    """Runs a step of a build on Linux, and returns its output."""
    ended = subprocess.run(argv, cwd=ROOT, env={**os.environ, **env}, stdout=subprocess.PIPE, text=True, timeout=1800)
    if ended.returncode == 77:
        pytest.skip(f"{argv[0]} lacks a tool or a download")
    assert ended.returncode == 0, ended.stdout
    return ended.stdout.strip()


@functools.cache
def path_with_tools():
    return prepare("scripts/tools/client-tools")


def go(folder, *arguments):
    prepare("go", "-C", folder, *arguments, GOOS="windows", GOARCH="amd64", PATH=path_with_tools())


@functools.cache
def relay():
    go("tests/clients/windows", "build", "-o", FOLDER / "relay.exe", "relay.go")
    return FOLDER / "relay.exe"


@functools.cache
def node():
    """Node 26 cannot reserve its memory under Debian's Wine 8, so version 22 stands in for it."""
    return Path(prepare("scripts/tools/conda-packages", "--platform=win-64", "nodejs=22")) / "node.exe"


@functools.cache
def java():
    return Path(prepare("scripts/tools/windows-java"))


@functools.cache
def built(language):
    """The folder with the client for Node or Java, and its tests."""
    prepare(f"tests/clients/{language}/build", FOLDER, PATH=path_with_tools())
    return FOLDER / "clients" / language


def java_command(*class_path):
    return [windows_path(java()), *JAVA[1:], "-cp", ";".join(map(windows_path, class_path))]


@functools.cache
def worker_command(language):
    if language == "node":
        return [windows_path(node()), windows_path(built("node") / "compiled/worker.mjs")]
    if language == "java":
        return [*java_command(built("java") / "classes", built("java") / "tests"), "Worker"]
    go("tests/clients/go", "build", "-o", FOLDER / "worker.exe", ".")
    return [windows_path(FOLDER / "worker.exe")]


def run(*argv, cwd, **env):
    """Runs a program of Windows that must succeed, and returns its output."""
    with tempfile.TemporaryFile() as output:
        ended = subprocess.run([WINE, relay(), "console", *argv], cwd=cwd, env={**os.environ, **env},
                               stdin=subprocess.DEVNULL, stdout=output, stderr=output, timeout=10 * PATIENCE)
        output.seek(0)
        text = output.read().decode(errors="replace")
    assert ended.returncode == 0, text[-12000:]
    return text


def has_variable(pid, assignment):
    try:
        return assignment.encode() in Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")
    except OSError:
        return False


class WindowsWorker(Worker):
    """Linux does not see Wine's processes as children of each other, so a tag in their environment finds them."""

    def __init__(self, argv, mode="console", **env):
        self.tag = uuid.uuid4().hex
        self.program = argv[0].rpartition("\\")[2]
        env = {"HOLDFAST_AGENT": windows_path(AGENT), **env, "HF_WORKER": self.tag}
        super().__init__([WINE, relay(), mode, *argv], **env)

    def __exit__(self, *error):
        """Wine's services have the tag too, if this worker has started them. They must stay."""
        for pid in self.processes(self.program, "wrapper.exe", "holdfast.exe"):
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGKILL)
        super().__exit__(*error)

    def processes(self, *names):
        pids = [int(entry) for entry in os.listdir("/proc") if entry.isdigit()]
        named = [pid for pid in pids if name_of(pid) in names and not is_gone(pid)]
        return [pid for pid in named if has_variable(pid, f"HF_WORKER={self.tag}")]

    def child(self, name="holdfast.exe"):
        (pid,) = self.processes(name)
        return pid

    def send_signal(self, number):
        """It signals the application, and not the relay before it."""
        for pid in self.processes(self.program):
            os.kill(pid, number)
