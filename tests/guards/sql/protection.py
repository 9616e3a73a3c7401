# SPDX-License-Identifier: MIT
"""Protects a table, checks it, and writes to it in the two permitted ways."""

import json
import secrets
from contextlib import contextmanager

from database import DIALECT, apply_schema
from support import HOLDFAST, output, run, stamp

IS_MYSQL = DIALECT == "mysql"
OWN_LOCK = "CONCAT('account:', ROW.id)" if IS_MYSQL else "'account:' || ROW.id"
DEPOSIT = "UPDATE account SET balance = balance + 10 WHERE id = 1"


def quoted(name):
    quote = "`" if IS_MYSQL else '"'
    return quote + name.replace(quote, quote * 2) + quote


def protect(session, table="account", **options):
    """The options are those of holdfast_protect()."""
    if not IS_MYSQL:
        arguments = "".join(f", {name} => ?" for name in options)
        session(f"SELECT holdfast_protect(?{arguments})", quoted(table), *options.values())
        return
    flags = [f"--column={column}" for column in options.pop("columns", [])]
    flags += [f"--{name}={','.join(value) if name == 'operations' else value}" for name, value in options.items()]
    apply_schema(session.url, output(HOLDFAST, "schema", "--protect", table, *flags, "mysql"))


def doctor(url):
    """Returns one line for each finding: its state, topic and text."""
    result = run(HOLDFAST, "doctor", "--json", "--guards", url)
    assert result.returncode in (0, 78), result.stderr
    findings = json.loads(result.stdout)["findings"]
    assert (result.returncode == 78) == any(each["severity"] == "danger" for each in findings)
    return "\n".join("{severity} {topic}: {text}".format(**each) for each in findings)


@contextmanager
def guarded(session, *names, key="-"):
    nonce, stamps = secrets.token_hex(16), ",".join(sorted(stamp(1, name=name) for name in names)) or "-"
    opening = (nonce, stamps, key, "-", 60_000, 60_000)
    session.begin()
    try:
        session(*(("begin", *opening, True) if IS_MYSQL else ("open", *opening)))
        yield
        session(*(("end", nonce, "-", False) if IS_MYSQL else ("close", nonce, key, "-")))
    except BaseException:
        if IS_MYSQL:
            session("clear")
        session.rollback()
        raise
    session("COMMIT")


@contextmanager
def bypass(session):
    session.begin()
    session("CALL holdfast_bypass(600)" if IS_MYSQL else "SELECT holdfast_bypass()")
    yield
    session("COMMIT")
    if IS_MYSQL:
        session("CALL holdfast_bypass(0)")
