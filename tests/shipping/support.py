# SPDX-License-Identifier: MIT
"""The built files, private servers, and a root folder that stands in for an image."""

import os
import platform
import re
import shutil
import subprocess
from contextlib import AbstractContextManager
from pathlib import Path

import harness

ROOT = Path(__file__).resolve().parents[2]
BUILD = Path(os.environ.get("HF_BUILD", ROOT / "build")).resolve()
NATIVE = platform.machine()
NOBODY = 65532
HOST = "locks.test"


def static_command(processor: str = NATIVE) -> Path:
    return BUILD / ("holdfast-static" if processor == NATIVE else f"holdfast-static-{processor}")


def output(*command: object, timeout: int = 300) -> str:
    return subprocess.check_output([str(word) for word in command], text=True, timeout=timeout).strip()


def setting(key: str) -> str:
    return output(ROOT / "scripts/release/setting", key)


def prepare(script: str, *arguments: str) -> Path:
    """Returns the folder of a tool. The first call downloads or builds the tool, which is slow on a busy machine."""
    return Path(output(ROOT / "scripts/tools" / script, *arguments, timeout=3600))


def conda(*packages: str) -> Path:
    return prepare("conda-packages", *packages)


def server(kind: str, *options: str) -> AbstractContextManager[tuple[str, str]]:
    """Yields the URL of a new server, and the path of its kubeconfig if it has one."""
    return harness.server_and_kubeconfig(kind, *options, build=BUILD, cwd=BUILD)


class Image:
    """A folder with only /holdfast in it. For another processor, it also has qemu and the native command as a job."""

    def __init__(self, folder: Path, processor: str = NATIVE) -> None:
        self.folder = folder
        self.command = ["/holdfast"]
        self.job = ["/holdfast", "--version"]
        self.copy(static_command(processor), "/holdfast")
        if processor != NATIVE:
            self._add_qemu(processor)

    def _add_qemu(self, processor: str) -> None:
        qemu = shutil.which(f"qemu-{processor}")
        assert qemu
        libraries = subprocess.run(["ldd", qemu], capture_output=True, text=True).stdout
        self.copy(Path(qemu), qemu)
        # Without its cache, the loader searches only the standard folders.
        for name, file in re.findall(r"(?:(\S+) => )?(/\S+) \(0x", libraries):
            self.copy(Path(file), f"/lib/{name}" if name else file)
        self.copy(static_command(), "/job")
        self.command.insert(0, qemu)
        self.job[0] = "/job"

    def place(self, path: str) -> Path:
        file = self.folder / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        return file

    def copy(self, source: Path, path: str) -> None:
        if source.is_dir():
            shutil.copytree(source, self.place(path), symlinks=True)
        else:
            shutil.copy(source, self.place(path))

    def write(self, path: str, text: str) -> None:
        self.place(path).write_text(text)

    def holdfast(self, *arguments: str) -> subprocess.CompletedProcess[str]:
        """Runs the command as a user without a name, with no environment. /proc is mounted if the folder is there."""
        enter = f'[ ! -d proc ] || mount -t proc proc proc; exec env -i "$0" --userspec={NOBODY}:{NOBODY} . "$@"'
        chroot = shutil.which("chroot", path="/usr/sbin:/usr/bin")
        command = ["unshare", "--mount", "sh", "-ec", enter, str(chroot), *self.command, *arguments]
        return subprocess.run(command, cwd=self.folder, capture_output=True, text=True, timeout=120)

    def run(self, url: str, *options: str) -> subprocess.CompletedProcess[str]:
        return self.holdfast("run", "--store", url, "--server-timeout", "30s", *options, "name", "--", *self.job)
