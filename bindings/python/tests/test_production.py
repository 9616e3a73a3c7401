# SPDX-License-Identifier: MIT
"""The steps of docs/operation/production.md, and a commit that is in doubt."""

import math
import pickle
import re
from contextlib import closing
from pathlib import Path

import pytest

import holdfast
from databases import Bank, only, scratch, silence
from harness import Connection, Relay
from support import by_label


@pytest.mark.parametrize("local_url", [None, "memory:"])
def test_a_local_store_is_refused(local_url):
    with pytest.raises(holdfast.Unsupported, match="no other machine"):
        holdfast.Store(local_url, require_shared=True)
    assert not Path("locks.db").exists()


def test_the_default_store_and_its_pickle_require_a_server(holdfast_store, redis_url, name):
    lock = holdfast.lock(name)
    holdfast.configure(require_shared=True)
    for each in lock, pickle.loads(pickle.dumps(lock)):
        with pytest.raises(holdfast.Unsupported):
            each.acquire()
    with holdfast.configure(redis_url, require_shared=True), lock:
        assert lock.owned()


@only("sqlite3-plain", "psycopg-plain", "pymysql-plain")
@pytest.mark.parametrize("every", [None, "year"])
def test_a_mark_is_kept_for_ever(bank, name, every):
    for is_repeat in False, True:
        with holdfast.once_in(bank.db, name, keep=math.inf, every=every, commit=True) as job:
            assert job.done == is_repeat
        holdfast.prune_guards(bank.db)
    far = "julianday('5000-01-01')" if bank.dialect == "sqlite" else "'5000-01-01'"
    assert bank.outside(f"SELECT count(*) FROM holdfast_done WHERE name LIKE '{name}%' AND expires_at > {far}") == 1


@only("psycopg-plain", "pymysql-session")
def test_the_installer_turns_take_over_on(bank):
    with scratch(bank) as new:
        holdfast.install_guards(new.db, take_over=30)
        holdfast.install_guards(new.db)
        for wrong in 0, 1.5, 86401, True, math.inf:
            with pytest.raises(holdfast.InvalidArgument, match="whole seconds"):
                holdfast.install_guards(new.db, take_over=wrong)
        assert silence(new) == 30


@only("sqlite3-plain")
def test_sqlite_has_no_take_over(bank):
    with pytest.raises(holdfast.Unsupported):
        holdfast.install_guards(bank.db, take_over=30)


class LosingLink(Connection):
    """Loses the reply to the commit that follows an update."""

    sent = b""

    def on_request(self, data):
        self.sent += data

    def on_reply(self, data):
        if re.search(rb"UPDATE account.*COMMIT", self.sent, re.S):
            self.cut()


class LosingRelay(Relay):
    connection_class = LosingLink


@only("psycopg-plain", "psycopg-django", "psycopg2-session", "pymysql-plain", "pymysql-session")
def test_a_lost_reply_leaves_the_commit_in_doubt(bank, local, name):
    with LosingRelay(bank.url) as relay, closing(Bank(f"{bank.driver}-{bank.layer}", relay.url)) as far:
        with pytest.raises(holdfast.InDoubt) as caught, holdfast.once_in(far.db, name, lock=local.lock(name)):
            far.run("UPDATE account SET balance = 5")
    assert holdfast.is_in_doubt(caught.value) and "Error" in type(caught.value.__cause__).__name__
    assert bank.balance == 5 and by_label(local, "transactions") == {"unknown": 1}


@only("psycopg-plain", "psycopg-django", "psycopg2-session")
@pytest.mark.parametrize("work", ["INSERT INTO pair VALUES(1), (1)", "SELECT pg_terminate_backend(pg_backend_pid())"])
def test_a_refused_commit_and_failed_work_are_not_in_doubt(bank, name, work):
    bank.outside("CREATE TABLE IF NOT EXISTS pair(id INT UNIQUE DEFERRABLE INITIALLY DEFERRED)")
    with pytest.raises(Exception, match=r"duplicate|connection") as caught, holdfast.once_in(bank.db, name):
        bank.run(work)
    assert not holdfast.is_in_doubt(caught.value)
