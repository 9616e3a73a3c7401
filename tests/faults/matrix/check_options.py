# SPDX-License-Identifier: MIT
"""Fails if --help or a table of URL options has an option that the matrix lacks.

check_options.py HOLDFAST DOCS
"""

import re
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path

from factors import COMMANDS, FLAGS, FRAME, MISUSES, REDIS, STORES, URL_OPTIONS, WITH_LOGIN, factors_of

SHARED_PAGES = {"redis-sentinel": "redis", "redis-cluster": "redis", "mysql": "databases", "postgresql": "databases"}


def flags_in_help(holdfast: str, command: str) -> set[str]:
    text = subprocess.run([holdfast, command, "--help"], check=True, capture_output=True, text=True).stdout
    columns = re.findall(r"(?m)^(?:  -\w, | {6})(--[a-z-]+(?:[ A-Z]*, --[a-z-]+)*)", text)
    return set(re.findall(r"--[a-z-]+", " ".join(columns)))


def flags_in_matrix(command: str) -> set[str]:
    texts = (text for factor in FRAME + FLAGS if command in factor.commands for text in factor.values.values())
    return set(re.findall(r"--[a-z-]+", " ".join(texts).replace("{renewed}", "--watchdog")))


def options_in_tables(page: Path, heading: str, store: str) -> set[str]:
    """The options in the first column of each table of a section, except those marked "OTHER-STORE only:"."""
    section = re.search(rf"(?ms)^## {heading}\n(.*?)(?=^## |\Z)", page.read_text())
    rows = re.findall(r"(?m)^\| (.*?) \|(?: (\w+) only:)?", section[1] if section else "")
    columns = [column for column, only in rows if only.lower() in ("", store)]
    options = set(re.findall(r"[`?&]([a-z][a-z_-]*)=", " ".join(columns)))
    if not options:
        sys.exit(f"{page} has no table of options under '{heading}' any more")
    return options


def options_in_docs(docs: Path, store: str) -> set[str]:
    shared = docs / "reference" / "urls.md"
    page = docs / "stores" / f"{SHARED_PAGES.get(store, store)}.md"
    options = options_in_tables(page, "URL", store)
    if store == "redis-sentinel":
        options |= options_in_tables(page, "Sentinel", store)
    options |= set(re.findall(r"`([a-z-]+)=", shared.read_text().partition("\n- ")[0]))  # of every store
    if store in WITH_LOGIN:
        options |= options_in_tables(shared, "Passwords", store) | options_in_tables(shared, "TLS", store)
    return options


def options_in_matrix(store: str) -> set[str]:
    """Those of one Redis server count for all, since some need replicas and others a single server."""
    stores = REDIS if store in ("redis", "redis-cluster") else [store]
    factors = (factor for one in stores for factor in factors_of(one, URL_OPTIONS).values())
    texts = [text for factor in factors for text in factor.values.values()]
    texts += [misuse.option for misuse in MISUSES.values() if store in misuse.stores]
    return set(re.findall(r"([a-z][a-z_-]*)=", " ".join(texts)))


def gaps(holdfast: str, docs: Path) -> Iterator[str]:
    for command in COMMANDS:
        flags = flags_in_help(holdfast, command)
        if "--store" not in flags:
            yield f"'holdfast {command} --help' has changed its form"
        for flag in sorted(flags - flags_in_matrix(command) - {"--help"}):
            yield f"the matrix lacks 'holdfast {command} {flag}'"
    for store in STORES:
        for option in sorted(options_in_docs(docs, store) - options_in_matrix(store)):
            yield f"the matrix lacks {option}= on {store}"


if __name__ == "__main__":
    found = list(gaps(sys.argv[1], Path(sys.argv[2])))
    sys.exit("\n".join([*found, "Add each to tests/faults/matrix/factors.py."]) if found else 0)
