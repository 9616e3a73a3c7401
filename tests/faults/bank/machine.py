# SPDX-License-Identifier: MIT
"""Ends a process as if its machine had lost power: no server sees a connection close, or gets another packet."""

import ctypes
import os
import signal
import socket
import stat
import struct
from contextlib import suppress

SO_ATTACH_FILTER = 26
DROP_ALL = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))  # "return 0" in BPF


def connections():
    for fd in map(int, os.listdir("/proc/self/fd")):
        with suppress(OSError):  # another thread may close it
            if stat.S_ISSOCK(os.fstat(fd).st_mode):
                with socket.socket(fileno=os.dup(fd)) as connection:
                    if connection.family != socket.AF_UNIX:
                        yield connection


def lose_power(keeper):
    """The connections stay open as long as the other end of the Unix socket `keeper` does. Local files are unlocked."""
    for connection in connections():
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 0)
        connection.setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(DROP_ALL)))
        socket.send_fds(keeper, [b"."], [connection.fileno()])
    os.kill(os.getpid(), signal.SIGKILL)
