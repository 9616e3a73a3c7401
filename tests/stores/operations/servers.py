# SPDX-License-Identifier: MIT
"""The servers of with_store as an operator reaches them, and the manual's instructions for them."""
import contextlib
import os
import re
import subprocess
from pathlib import Path

import harness

PATIENCE_S = 90
ROOT = Path(__file__).resolve().parents[3]
PAGES = ROOT / "docs/stores"
SCRIPTS = ROOT / "examples/switchover"


def until(condition, what):
    harness.until(condition, what, PATIENCE_S, pause=0.1)


def tool(*command, text="", **options):
    return subprocess.run(command, input=text, stdout=subprocess.PIPE, check=True, encoding="latin-1",
                          timeout=PATIENCE_S, **options).stdout.strip()


def manual(page, heading):
    """Returns the text from this heading to the next."""
    return re.search(rf"^##+ {heading}\n(.*?)(^##|\Z)", (PAGES / page).read_text(), re.M | re.S)[1]


def code_blocks(page, heading):
    return re.findall(r"^```\w*\n(.*?)^```", manual(page, heading), re.M | re.S)


def ports_in(text):
    return [int(port) for port in re.findall(r"127\.0\.0\.1:(\d+)", text)]


def redis(port, command):
    return tool("redis-cli", "-e", "-p", str(port), *command.split())


class Server:
    """The server, or the servers, of one store."""

    def __init__(self, stack, build, kind, *arguments, folder=None, **variables):
        options = [f"--argument={argument}" for argument in arguments]
        own = stack.enter_context(contextlib.ExitStack())
        env = os.environ | variables
        self.url = own.enter_context(harness.server(kind, *options, build=build, cwd=folder, env=env))
        self.kind, self.port, self.stop = kind, ports_in(self.url)[0], own.close

    def mysql_options(self):
        return ["--no-defaults", "--host=127.0.0.1", f"--port={self.port}", "--user=app", "--skip-ssl"]

    def sql(self, text):
        if self.kind == "mysql":
            return tool("mariadb", *self.mysql_options(), "--batch", "--skip-column-names", "locks", text=text)
        return tool("psql", "-qAtX", "-v", "ON_ERROR_STOP=1", self.url, text=text)

    def data_folder(self):
        return Path(self.sql("SELECT @@datadir" if self.kind == "mysql" else "SHOW data_directory"))

    def redis_ports(self):
        """Those of the servers with data. Under Sentinel, the master comes first."""
        if self.kind == "redis-sentinel":
            master = redis(self.port, "SENTINEL GET-MASTER-ADDR-BY-NAME holdfast").split()[1]
            return [int(master), *ports_in(redis(self.port, "SENTINEL REPLICAS holdfast"))]
        return ports_in(redis(self.port, "CLUSTER NODES") if self.kind == "redis-cluster" else self.url)
