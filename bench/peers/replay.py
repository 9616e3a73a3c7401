# SPDX-License-Identifier: MIT
"""Records a library's Redis commands and replays them, to load the server without the cost of the library's client."""
import codecs
import contextlib
import itertools
import re
import socket
import time
from collections import Counter
from collections.abc import Callable, Iterator
from dataclasses import dataclass

Command = list[bytes]

END = b"end-of-batch"
QUOTED = re.compile(rb'"((?:[^"\\]|\\.)*)"')


@dataclass
class Recording:
    commands: list[Command]
    writes: int  # the changes that they made in the server


def connect(port: int) -> socket.socket:
    sock = socket.create_connection(("127.0.0.1", port), timeout=30)
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


def encode(command: Command) -> bytes:
    return b"*%d\r\n" % len(command) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in command)


def batch(commands: list[Command]) -> bytes:
    return b"".join(map(encode, [*commands, [b"ECHO", END]]))


def receive(sock: socket.socket, ending: bytes) -> bytes:
    data = b""
    while not data.endswith(ending):
        piece = sock.recv(65536)
        if not piece:
            raise OSError("the server closed the connection")
        data += piece
    return data


def call(port: int, commands: list[Command]) -> bytes:
    with connect(port) as sock:
        sock.sendall(batch(commands))
        return receive(sock, END + b"\r\n")


def info(port: int) -> dict[str, str]:
    return dict(re.findall(r"^(\w+):(.*)\r", call(port, [[b"INFO", b"all"]]).decode(), re.MULTILINE))


def writes(port: int) -> int:
    return int(info(port)["rdb_changes_since_last_save"])


def monitored(lines: Iterator[bytes]) -> Iterator[Command]:
    """Parses MONITOR's lines up to END. Commands inside scripts are left out."""
    for line in itertools.takewhile(lambda line: END not in line, lines):
        source, _, words = line.partition(b"] ")
        if not source.endswith(b" lua"):
            yield [codecs.decode(word, "unicode_escape").encode("latin-1") for word in QUOTED.findall(words)]


def record(port: int, name: str, action: Callable[[], object]) -> Recording:
    """Returns the commands about the lock `name` that the server receives during the action."""
    before = writes(port)
    with connect(port) as sock, sock.makefile("rb") as lines:
        sock.sendall(b"MONITOR\r\n")
        lines.readline()
        action()
        time.sleep(0.02)  # some libraries release in the background
        written = writes(port) - before
        return Recording([words for words in monitored(lines) if name.encode() in b" ".join(words)], written)


def check_writes(found: int, expected: int) -> None:
    """A refused command is cheap, and must not pass for a fast one."""
    if found < 0.9 * expected:
        raise OSError(f"the replay made {found} writes instead of {expected}")


def script_time_us(port: int, recording: Recording) -> float:
    """Replays the recording in one write. Returns the time of its commands according to INFO commandstats."""
    before = writes(port)
    call(port, [[b"CONFIG", b"RESETSTAT"], *recording.commands])
    check_writes(writes(port) - before, recording.writes)
    stats, total_us = info(port), 0.0
    for name, count in Counter(command[0].lower().decode() for command in recording.commands).items():
        fields = dict(field.split("=") for field in stats["cmdstat_" + name].split(","))
        total_us += count * int(fields["usec"]) / int(fields["calls"])  # scripts may call the same command
    return total_us


def saturate(port: int, name: str, recording: Recording, connections: int, pipelined: bool) -> float:
    """Repeats the recording on many connections, each with a name of its own. Each connection always has a command
    in flight, or the whole recording if it is pipelined. Returns the microseconds per repetition."""
    scripts = [[[word.replace(name.encode(), b"%s%02d" % (name[2:].encode(), i)) for word in command]
                for command in recording.commands] for i in range(connections)]
    steps = list(zip(*([batch(script)] if pipelined else map(encode, script) for script in scripts)))
    ending = END + b"\r\n" if pipelined else b"\r\n"
    with contextlib.ExitStack() as stack:
        socks = [stack.enter_context(connect(port)) for _ in scripts]
        for sock in socks:
            sock.sendall(batch([]))
        before, began, count = writes(port), time.perf_counter(), 0
        while time.perf_counter() < began + 0.1:
            for step in steps:
                for sock, data in zip(socks, step):
                    receive(sock, ending)
                    sock.sendall(data)
            count += connections
        for sock in socks:
            receive(sock, ending)
        took_s = time.perf_counter() - began
    check_writes(writes(port) - before, count * recording.writes)
    return took_s * 1e6 / count
