# SPDX-License-Identifier: MIT
"""Fails if a subcommand or a public function has no row in the sweep, or if the table names one that is gone.

check_rows.py HOLDFAST INCLUDE
"""

import re
import subprocess
import sys
from pathlib import Path

from rows import ONLY_REPEAT_OTHER_ROWS, ROWS, SEND_NO_REQUEST


def operations(holdfast, include):
    usage = subprocess.run([holdfast, "--help"], check=True, capture_output=True, text=True).stdout
    yield from re.findall(r"(?m)^(?:Usage:| +) holdfast ([a-z][\w-]*)", usage)
    for header in include.rglob("*.h"):
        yield from re.findall(r"(?m)^HF_API [^(]*\b(hf_\w+)\(", header.read_text())


if __name__ == "__main__":
    public = set(operations(sys.argv[1], Path(sys.argv[2])))
    listed = set().union(SEND_NO_REQUEST, ONLY_REPEAT_OTHER_ROWS, *(row.covers for row in ROWS))
    gaps = [f"tests/faults/sweep/rows.py lacks {name}" for name in sorted(public - listed)]
    gaps += [f"tests/faults/sweep/rows.py has {name}, which is not public" for name in sorted(listed - public)]
    sys.exit("\n".join(gaps) or 0)
