# SPDX-License-Identifier: MIT
"""`holdfast top` on a pseudo-terminal, whose output the terminal emulator pyte turns into a screen."""
import fcntl
import os
import re
import select
import struct
import termios

import pyte

from conftest import now

DOWN, END, PAGE_UP, ESCAPE = "\x1b[B", "\x1b[4~", "\x1b[5~", "\x1b"
TIMEOUT = 60  # a list that stalls is followed by a pause of nine times its length


class Top:
    def __init__(self, sandbox, *args, lines=24, columns=100, **env):
        self.master, self.slave = os.openpty()
        self.modes = termios.tcgetattr(self.slave)
        self.screen = pyte.Screen(columns, lines)
        self.stream = pyte.ByteStream(self.screen)
        self.resize(lines, columns)
        self.process = sandbox.start(
            "top", *args, stdin=self.slave, stdout=self.slave,
            env={**sandbox.env, "TERM": "linux", "LC_ALL": "C.UTF-8", **env},
            preexec_fn=lambda: fcntl.ioctl(0, termios.TIOCSCTTY, 0))
        self.sandbox = sandbox

    def resize(self, lines, columns):
        self.screen.resize(lines, columns)
        self.screen.erase_in_display(2)
        fcntl.ioctl(self.master, termios.TIOCSWINSZ, struct.pack("4H", lines, columns, 0, 0))

    def read(self):
        while select.select([self.master], [], [], 0.03)[0]:
            self.stream.feed(os.read(self.master, 65536))

    def cells(self, y):
        return [self.screen.buffer[y][x].data for x in range(self.screen.columns)]

    def text(self):
        """The screen, with ' <' after the selected row."""
        return "\n".join("".join(self.cells(y)).rstrip() + " <" * self.screen.buffer[y][0].reverse
                         for y in range(self.screen.lines))

    def shows(self, pattern):
        end = now() + TIMEOUT
        self.read()
        while not re.search(pattern, self.text(), re.MULTILINE):
            assert now() < end and self.process.poll() is None, f"no {pattern} in:\n{self.text()}"
            self.read()

    def press(self, keys):
        os.write(self.master, keys.encode())
        return self

    def ends(self):
        """Returns the exit code. The terminal must be as it was."""
        code = self.sandbox.wait(self.process)
        self.read()
        assert termios.tcgetattr(self.slave) == self.modes and not self.screen.cursor.hidden
        return code
