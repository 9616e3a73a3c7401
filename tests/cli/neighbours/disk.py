# SPDX-License-Identifier: MIT
"""A small private file system, and the ways in which it fails."""

import contextlib
import errno
import itertools
import os
import subprocess

HAS_LOOP_DEVICES = os.access("/dev/loop-control", os.W_OK)


@contextlib.contextmanager
def until_full():
    try:
        yield
    except OSError as error:
        if error.errno != errno.ENOSPC:
            raise


class Disk:
    def __init__(self, folder, kind="tmpfs"):
        self.dir = folder / "disk"
        self.dir.mkdir()
        self.writer = None
        if kind == "tmpfs":
            self.mount("-t", "tmpfs", "-o", "size=8m,nr_inodes=64", "tmpfs")
        else:
            image = folder / "image"
            subprocess.run(["mkfs.ext4", "-q", "-b4096", "-N64", image, "16m"], check=True, stdout=subprocess.DEVNULL)
            self.mount("-o", "loop,errors=remount-ro", image)
            image.unlink()
        self.dir.chmod(0o755)

    def mount(self, *words):
        subprocess.run(["mount", *words, self.dir], check=True)

    def fill(self):
        """After a sync, ext4 finds a few more blocks."""
        with open(self.dir / "filler", "ab", buffering=0) as filler:
            for size in 1 << 18, 4096, 4096:
                with until_full():
                    while True:
                        filler.write(bytes(size))
                os.fsync(filler.fileno())

    def start_runaway_log(self):
        """Takes each block as soon as it is free."""
        self.fill()
        loop = f"while :; do printf %4096s; done >>{self.dir}/filler"
        self.writer = subprocess.Popen(["dash", "-c", loop], stderr=subprocess.DEVNULL)

    def use_up_inodes(self):
        with until_full():
            for number in itertools.count():
                (self.dir / f"filler-{number}").touch()

    def turn_read_only(self):
        """As ext4 does after an error, with files still open."""
        self.mount("-o", "remount,abort")

    def free(self):
        if self.writer:
            self.writer.kill()
            self.writer.wait()
        for file in self.dir.glob("filler*"):
            file.unlink()

    def close(self):
        with contextlib.suppress(OSError):
            self.free()
        subprocess.run(["umount", "--lazy", self.dir], check=True)
