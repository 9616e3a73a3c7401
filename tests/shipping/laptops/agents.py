# SPDX-License-Identifier: MIT
"""Speaks cli/serve/protocol.md to the agent for Windows, or to that for Linux."""
import functools
import itertools
import json
import os
import subprocess

from workers import BUILD, HOLDFAST, ROOT, Worker

WINE = ROOT / "scripts/tools/wine"
EXE = os.environ["HF_WINDOWS_AGENT"]
WINDOWS = [WINE, EXE, "serve"]
LINUX = [HOLDFAST, "serve"]


def windows_path(path):
    return "Z:" + str(path).replace("/", "\\")


@functools.cache
def below_a_parent():
    """The agent as the child of a Windows program, whose first line is its own pid."""
    zig = subprocess.check_output([ROOT / "scripts/tools/cross-tools", "zig"], text=True).strip()
    program = BUILD / "laptops/parent.exe"
    program.parent.mkdir(exist_ok=True)
    source = ROOT / "tests/shipping/laptops/parent_windows.c"
    subprocess.run([f"{zig}/cc", "-target", "x86_64-windows-gnu", "-O2", "-s", source, "-o", program], check=True)
    return [WINE, program, f'"{windows_path(EXE)}" serve']


class Agent(Worker):
    def __init__(self, argv=WINDOWS, **env):
        super().__init__(argv, **env)
        self.ids, self.replies, self.losses = itertools.count(1), {}, []

    def request(self, op, **members):
        """Returns the request's id."""
        number = next(self.ids)
        self.stdin.write(json.dumps({"id": number, "op": op, **members}, ensure_ascii=False).encode() + b"\n")
        return number

    def receive_one(self):
        message = json.loads(self.line())
        if "lost" in message:
            self.losses.append(message["lost"])
        else:
            self.replies[message["id"]] = message

    def reply(self, number):
        while number not in self.replies:
            self.receive_one()
        return self.replies.pop(number)

    def ask(self, op, **members):
        return self.reply(self.request(op, **members))

    def must(self, op, **members):
        reply = self.ask(op, **members)
        assert reply["status"] == "HF_OK", reply
        return reply

    def open(self, url, **members):
        self.must("hello", version=1, url=url, **members)
        return self


def hello(url=None, **env):
    """Returns what a new agent for Windows answers."""
    with Agent(**env) as agent:
        return agent.ask("hello", version=1, **({"url": url} if url else {}))
