# SPDX-License-Identifier: MIT
"""A service whose metrics come from the manual's recipe."""

import logging
import os
import re
import time
from contextlib import closing
from pathlib import Path
from urllib.parse import parse_qsl

import holdfast

PAGE = Path(__file__).resolve().parents[4] / "docs/guide/python.md"

logging.basicConfig()
holdfast.configure(os.environ["HOLDFAST_STORE"], watchdog=5)
recipe = {}
exec(re.search(r"## Metrics.*?```python\n(.*?)```", PAGE.read_text("utf-8"), re.S)[1], recipe)


def lock(name, hold=0):
    try:
        with holdfast.lock(name, timeout=10):
            time.sleep(int(hold) / 1000)
    except holdfast.Busy:
        return "busy"
    except holdfast.LockLost:
        return "lost"
    except holdfast.Error:
        return "failed"
    return "ok"


def settle(name, key, hold=0):
    import psycopg

    account = holdfast.lock(name)
    try:
        with closing(psycopg.connect(os.environ["DATABASE_URL"].partition("?")[0])) as db:
            with holdfast.once_in(db, key, lock=account, within=10) as job:
                if not job.done:
                    time.sleep(int(hold) / 1000)
                    db.execute("SELECT 1")
            return "repeated" if job.done else "committed"
    except holdfast.Busy:
        return "busy"
    except holdfast.LockLost:
        return "stale"
    except (holdfast.Error, psycopg.Error):
        return "stale" if account.lost else "failed"


VIEWS = {"/lock": lock, "/settle": settle}


def app(environ, start_response):
    path, status, body, headers = environ["PATH_INFO"], "200 OK", b"", {}
    if path == "/metrics":
        body, headers = recipe["scrape"]()
    elif path in VIEWS:
        body = VIEWS[path](**dict(parse_qsl(environ["QUERY_STRING"]))).encode()
    else:
        status = "404 Not Found"
    start_response(status, list(headers.items()))
    return [body]
