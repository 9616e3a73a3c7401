# SPDX-License-Identifier: MIT
"""A crowd of readers and writers whose statements are cancelled, and whose connections are cut."""

import random
import re
import secrets
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor, wait
from contextlib import closing, suppress
from typing import NamedTuple

import pytest
from database import Session
from protection import IS_MYSQL
from support import RESOURCE, eventually
from test_install import only
from test_lock import digest, locked
from test_shared import RETRY, SNAPSHOT_LEVELS, age, prune, read, share, use_once

EVENTS = range(4)  # the crowd moves from one to the next, and so races for each name's first use
AUDIT, QUOTAS = 0, (1, 2, 3)
COMMITS = 4  # of each member for each event
FAULTS = ["KILL QUERY {}", "KILL {}"]
if not IS_MYSQL:
    FAULTS = ["SELECT pg_cancel_backend({})", "SELECT pg_terminate_backend({})"]
EXPECTED = RETRY + "|cancel|interrupted|terminating|closed|crashed|Lost connection|gone away|was killed"
EXPECTED += "|zero rows fetched"  # MariaDB skips the handler of a cursor's end if the statement is killed just then


class Entry(NamedTuple):
    """`place` counts the earlier entries of its quota. A sale has `seen` so many audits, and an audit so many sales."""

    id: str
    event: int
    quota: int
    place: int
    seen: int


def names_of(event: int) -> list[str]:
    return [f"event:{event}", *(f"quota:{event}:{quota}" for quota in QUOTAS)]


class Member:
    def __init__(self, url: str, level: str, audits: bool) -> None:
        self.session, self.level, self.audits = Session(url), level, audits
        self.process = 0
        self.confirmed: set[str] = set()
        self.faults = 0

    def run(self) -> None:
        deadline = time.monotonic() + 300
        while len(self.confirmed) < COMMITS * len(EVENTS):
            assert time.monotonic() < deadline
            try:
                self.write(len(self.confirmed) // COMMITS, AUDIT if self.audits else random.choice(QUOTAS))
            except Exception as error:
                assert re.search(EXPECTED, str(error)), error
                self.faults += not re.search(RETRY, str(error))
                self.recover()

    def write(self, event: int, quota: int) -> None:
        session, names = self.session, names_of(event)
        session.begin(self.level)
        [(self.process,)] = session("SELECT CONNECTION_ID()" if IS_MYSQL else "SELECT pg_backend_pid()")
        share(session, *names[: quota != AUDIT], exclusive=[names[quota]])
        earlier = Counter(each for (each,) in session("SELECT quota FROM entry WHERE event = ?", event))
        seen = earlier.total() - earlier[AUDIT] if quota == AUDIT else earlier[AUDIT]
        entry = Entry(secrets.token_hex(8), event, quota, earlier[quota], seen)
        time.sleep(random.uniform(0, 0.02))
        session("INSERT INTO entry VALUES (?, ?, ?, ?, ?)", *entry)
        session("COMMIT")
        self.confirmed.add(entry.id)

    def recover(self) -> None:
        """Does what a client does after a lock's error."""
        try:
            if IS_MYSQL:
                self.session("end_work", "-", 0)
            self.session.rollback()
        except Exception:
            with suppress(Exception):
                self.session.connection.close()
            self.session = Session(self.session.url)


def disturb(crowd: list[Member]) -> None:
    """Runs the crowd. Each fault hits a process that has served a member."""
    admin = Session(RESOURCE)
    runs = [ThreadPoolExecutor(1).submit(member.run) for member in crowd]
    while running := [member for member, run in zip(crowd, runs) if not run.done()]:
        with suppress(Exception):  # the connection may have ended
            admin(random.choice(FAULTS).format(random.choice(running).process))
        time.sleep(0.4 / len(running))
    admin.connection.close()
    for run in runs:
        run.result()


def check_order(entries: list[Entry]) -> None:
    for quota in AUDIT, *QUOTAS:
        places = sorted(each.place for each in entries if each.quota == quota)
        assert places == list(range(len(places)))
    for audit in (each for each in entries if each.quota == AUDIT):
        assert audit.seen == sum(sale.quota != AUDIT and sale.seen <= audit.place for sale in entries)


def check_that_no_lock_is_left(session: Session) -> None:
    names = [name for event in EVENTS for name in names_of(event)]
    if IS_MYSQL:
        turnstile = "SELECT IS_FREE_LOCK(CONCAT(?, CRC32(DATABASE()), '_', UPPER(?)))"
        for prefix in "holdfast_", "holdfast_gate_":
            eventually(lambda prefix=prefix: all(session(turnstile, prefix, digest(name))[0][0] for name in names))
    else:
        eventually(lambda: session.count("pg_locks WHERE locktype = 'advisory'") == 0)
    with locked(session, *names):
        pass
    for _ in range(2):
        age(session)
        prune(session)
    assert (session.count("holdfast_guards"), session.count("holdfast_done")) == (0, 0)


@pytest.mark.parametrize("level", ["READ COMMITTED", *SNAPSHOT_LEVELS])
def test_the_rows_are_in_order_and_no_lock_is_left(url: str, new: Session, level: str) -> None:
    new("DROP TABLE IF EXISTS entry")
    new("CREATE TABLE entry (id varchar(16) PRIMARY KEY, event int, quota int, place int, seen int)")
    crowd = [Member(url, level, audits=number < 2) for number in range(8)]
    disturb(crowd)
    entries = [Entry(*row) for row in new("SELECT * FROM entry")]
    assert {each.id for each in entries} >= set().union(*(member.confirmed for member in crowd))
    assert sum(member.faults for member in crowd) > 0
    for event in EVENTS:
        check_order([each for each in entries if each.event == event])
    check_that_no_lock_is_left(new)


@only("mysql")
def test_a_cancelled_reader_reports_no_duplicate_key(url: str, new: Session) -> None:
    """A program may take that error for the sign that its own row exists already."""
    names = [f"event:{event}" for event in range(20)]
    use_once(new, *names)
    reader = Session(url)
    [(process,)] = reader("SELECT CONNECTION_ID()")

    def read_until_cancelled() -> None:
        while True:
            reader("end_work", "-", 0)
            reader.rollback()
            read(reader, *names)("COMMIT")

    with closing(reader.connection), ThreadPoolExecutor(1) as thread:
        for _ in range(300):
            run = thread.submit(read_until_cancelled)
            while not wait([run], timeout=random.uniform(0, 0.01)).done:
                new(f"KILL QUERY {process}")
            assert re.search(EXPECTED, str(run.exception()))
