# SPDX-License-Identifier: MIT
"""The recorded files, and the command at the time of their recording."""

import ast
import gzip
import os
import struct
import subprocess
import tempfile
import time
from pathlib import Path

from harness import preloading

HERE = Path(__file__).resolve().parent
MOMENT = 1780315200  # 2026-06-01T12:00:00Z, which each release's clock showed while it wrote

# The first release that stored each thing. On ZooKeeper, 0.1.0 had only ephemeral nodes.
SINCE = {"etcd": "0.1.1", "zookeeper": "0.1.1", "kubernetes": "0.2.0"}
SINCE |= {"marks": "0.1.1", "tokens": "0.1.1", "shared tokens": "0.1.1", "jobs": "0.2.0", "guards": "0.2.0"}
SINCE |= {"made-up periods": "0.3.0", "history": "0.4.0", "sequences": "0.4.0", "cron": "0.6.0", "rules": "0.6.0"}
SINCE |= {"scopes": "0.5.0", "take-over": "0.7.0", "transaction locks": "0.8.0"}
LACKS = {
    "sqlite": ["minimum hold", "rules", "scopes", "take-over", "transaction locks"],  # a reboot ends a minimum hold
    "redis-plain": ["shared tokens"],
    "etcd": ["fence"],
    "zookeeper": ["fence", "minimum hold", "tokens", "shared tokens"],
}


def number(release):
    return tuple(map(int, release.split(".")))


def releases(since="0.1.0"):
    return sorted((path.name for path in HERE.glob("[0-9]*") if number(path.name) >= number(since)), key=number)


def has(release, store, thing=""):
    kind = store.split("-")[0]
    is_late_enough = all(number(release) >= number(SINCE.get(each, "0.1.0")) for each in (kind, thing))
    return is_late_enough and thing not in LACKS.get(store, LACKS.get(kind, []))


def script(name, release):
    """Returns a script as the release printed it, or "". A file also serves the later releases that have none."""
    for earlier in reversed(releases()):
        path = HERE / f"schemas/{name}-{earlier}.gz"
        if number(earlier) <= number(release) and path.exists():
            return gzip.decompress(path.read_bytes()).decode()
    return ""


def read(release, name):
    """Returns the facts and the rows of a recording."""
    facts, *rows = map(ast.literal_eval, (HERE / release / f"{name}.txt").read_text().splitlines())
    return facts, rows


class Command:
    """Runs holdfast with a wall clock that starts at `moment`. The servers keep the real time."""

    def __init__(self, program, skew_library, url, moment):
        self.program = program
        self.offset = tempfile.NamedTemporaryFile()
        self.offset.write(struct.pack("q", int((moment - time.time()) * 10**6)))
        self.offset.flush()
        self.env = os.environ | preloading(skew_library)
        self.env |= {"HF_SKEW": self.offset.name, "HF_SKEW_HOST": "writer", "HOLDFAST_STORE": url, "TZ": "UTC"}

    def __call__(self, *words, code=0):
        ended = subprocess.run([self.program, *words], env=self.env, capture_output=True, text=True, timeout=120)
        assert ended.returncode == code, f"{words}: exit code {ended.returncode}: {ended.stdout}{ended.stderr}"
        return ended.stdout
