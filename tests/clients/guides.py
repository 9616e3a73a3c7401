# SPDX-License-Identifier: MIT
"""Gives a program of the guides a rival for its lock."""
import contextlib
import json
import subprocess

import holdfast

from workers import HOLDFAST, PATIENCE, Worker, until


def has_waiter(url, name):
    listing = subprocess.check_output([HOLDFAST, "ls", "--json", "--store", url, name], timeout=PATIENCE)
    return any(lock["waiting"] for lock in json.loads(listing)["locks"])


@contextlib.contextmanager
def standing_by(argv, url, name):
    """Starts the program, and yields it once it waits for the name. It must not have begun its work."""
    with Worker(argv, HOLDFAST_STORE=url) as program:
        until(lambda: program.has_answered() or has_waiter(url, name), "a wait for the lock")
        assert not program.has_answered(), program.line()
        yield program


def check_first_lock(argv, url):
    with holdfast.Store(url) as store:
        rival = store.lock("order:1001")
        assert rival.acquire(timeout=PATIENCE)
        with standing_by(argv, url, "order:1001") as program:
            rival.release()
            assert program.line() == "one at a time" and program.wait(PATIENCE) == 0
